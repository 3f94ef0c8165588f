/** One user at one device: the open rooms, and all commands. Independent of the user interface. */
import {
  type ClientStatus,
  DebrosError,
  type NetworkClient,
  type NetworkDatabase,
  type NetworkSubscription,
  sql,
  type TopicMember,
} from 'debros/client'
import { NetworkRoomLog } from '../network-log.ts'
import { fromBase64, toBase64, utf8 } from './bytes.ts'
import { ChatError } from './errors.ts'
import { Names, type Person, textOf } from './names.ts'
import { type Bookmark, type Item, NICK_LENGTH_MAX, Room, type RoomInit } from './room.ts'
import { Saver } from './saver.ts'
import { decrypt, encrypt, ownKey } from './seal.ts'
import { harmless, harmlessLine } from './text.ts'
import { isAddress, isSignedBy, safetyNumber, type Wallet } from './wallet.ts'

const DESCRIPTION_LENGTH_MAX = 200
/** How many old messages to show when a room is opened, in addition to new ones. */
const OLD_SHOWN = 15
const NEW_SHOWN_MAX = 500
const PAGE = 50
/** The most rooms that are opened again at the start. */
const ROOMS_KEPT = 20
const RETRY_MS = 1_000
const INBOX = 'SELECT room FROM inbox WHERE wallet = ?'
const SAVE_MS = 2_000
const SAVE_TIMEOUT_MS = 30_000
/** The last save must not delay quitting for long. */
const LAST_SAVE_TIMEOUT_MS = 3_000

export interface Line {
  readonly kind: 'message' | 'action' | 'event' | 'notice' | 'error' | 'divider'
  /** The room in which it happened. Undefined if it is not about a room. */
  readonly room: string | undefined
  /** Where in the room. Undefined for notices of this program. */
  readonly place?: Item['place']
  readonly from?: Person
  readonly text: string
  readonly timeMs: number
}

export interface SessionInit {
  readonly client: NetworkClient
  readonly wallet: Wallet
  /** @default the previous one, or the beginning of the address */
  readonly nick?: string | undefined
  readonly onLine: (line: Line) => void
  /** Called when the current room, its members or the unread messages have changed. */
  readonly onChange?: () => void
  /** Where to also show messages that have been read before. @default 'current': in a room that the user opens */
  readonly showsOld?: 'all' | 'current' | 'none'
}

interface OpenRoom {
  readonly room: Room
  readonly closing: AbortController
  /** The number of the oldest message shown. */
  oldest: number
  unread: number
  hasOlder: boolean
  /** Whether old messages have been shown, if they should be. */
  isShown: boolean
  presence: NetworkSubscription | undefined
  /** Updates the presence data, because the name or the key has changed. */
  card: () => Promise<void>
}

/** The presence data of somebody who has a room open. */
interface Card {
  readonly proof: string
  /** Only readable for members. */
  readonly nick: string
}

/** Stored on the cluster, encrypted for this wallet. */
interface Settings {
  readonly nick: string
  readonly current: string | undefined
  readonly rooms: Readonly<Record<string, Bookmark>>
}

export const HELP: readonly (readonly [command: string, what: string])[] = [
  ['/list', 'rooms on this cluster'],
  ['/join ROOM', 'enter a room, or go back to it'],
  ['/create ROOM [DESCRIPTION]', 'make a room that anybody may join'],
  ['/private ROOM [DESCRIPTION]', 'make a room by invitation'],
  ['/invite USER', 'invite somebody to this room'],
  ['/kick USER', 'remove somebody; only for the longest-standing member'],
  ['/leave', 'leave this room for good'],
  ['/msg USER [TEXT]', 'write to one person; without a text, switch to a chat with them'],
  ['/me ACTION', 'say what you do'],
  ['/users', 'who belongs to this room, and who is here'],
  ['/who [USER]', 'the address, and the number to compare with them'],
  ['/nick NAME', 'change your name'],
  ['/back', 'show older messages'],
  ['/debug', 'state of the connection and the encryption'],
  ['/quit', 'close Anchat'],
]

export class Session {
  readonly names = new Names()
  readonly #init: SessionInit
  readonly #rooms = new Map<string, OpenRoom>()
  readonly #closing = new AbortController()
  readonly #key: Uint8Array
  readonly #database: NetworkDatabase
  readonly #saver = new Saver({
    save: (timeoutMs) => this.#save(timeoutMs),
    pauseMs: SAVE_MS,
    timeoutMs: SAVE_TIMEOUT_MS,
  })
  #nick = ''
  #current: string | undefined
  #last: Promise<unknown> = Promise.resolve()
  #bookmarks: Record<string, Bookmark> = {}

  constructor(init: SessionInit) {
    this.#init = init
    this.#database = init.client.database()
    this.#key = ownKey(init.wallet, 'settings')
  }

  get nick(): string {
    return this.#nick
  }

  get address(): string {
    return this.#init.wallet.address
  }

  /** In the stored form: `@…` for a conversation of two. */
  get current(): string | undefined {
    return this.#current
  }

  get rooms(): readonly { readonly name: string; readonly title: string; readonly unread: number }[] {
    return [...this.#rooms].map(([name, { unread }]) => ({ name, title: this.titleOf(name), unread }))
  }

  /** Whether the current room has older messages. */
  get hasOlder(): boolean {
    return this.#current !== undefined && this.#rooms.get(this.#current)?.hasOlder === true
  }

  titleOf(name: string): string {
    const other = this.#otherIn(name)
    return other === undefined ? `#${name}` : `@${textOf(this.names.person(other))}`
  }

  #otherIn(name: string): string | undefined {
    if (!name.startsWith('@')) return undefined
    return (
      name
        .slice(1)
        .split('+')
        .find((address) => address !== this.address) ?? this.address
    )
  }

  /** Connects, and opens the rooms of the last session. */
  async start(): Promise<void> {
    const { wallet } = this.#init
    await this.#connect()
    const settings = await this.#load()
    this.#nick = checkNick(this.#init.nick ?? settings?.nick ?? wallet.address.slice(0, 6))
    this.names.learn(wallet.address, this.#nick)
    this.#bookmarks = { ...settings?.rooms }
    this.#current = settings?.current
    for (const name of Object.keys(this.#bookmarks).slice(-ROOMS_KEPT)) {
      await this.#open(name).catch((error: Error) => this.#fail(error))
    }
    if (this.#current !== undefined && !this.#rooms.has(this.#current)) this.#current = undefined
    void this.#watchInbox()
    this.#changed()
  }

  /** Signs in with the wallet, unless the client has access already. */
  async #connect(): Promise<void> {
    const { client, wallet } = this.#init
    const probe = () => client.database().query('SELECT 1 FROM appends')
    try {
      await probe().catch(async (error: unknown) => {
        if (!isUnauthorized(error)) throw error
        await client.logIn({ address: wallet.address, sign: (text) => wallet.signText(text) })
        await probe()
      })
    } catch (error) {
      if (!isUnauthorized(error) && !(error instanceof DebrosError && error.code === 'SQL_FAILED'))
        throw error
      const advice =
        'Anchat is not set up on this cluster, or not for you. Its operator can run: anchat --setup'
      throw new ChatError('NOT_SET_UP', `${advice} (${errorText(error)})`)
    }
  }

  /** Call this with the client's `onStatus`. */
  showStatus(status: ClientStatus): void {
    this.#say(status === 'connected' ? 'connected again' : `waiting for the network (${status})`)
  }

  #changed(): void {
    this.#init.onChange?.()
  }

  #say(text: string, kind: Line['kind'] = 'notice', room?: string): void {
    this.#init.onLine({ kind, room, text, timeMs: Date.now() })
  }

  #fail(error: Error): void {
    this.#say(errorText(error), 'error')
  }

  // Settings

  async #load(): Promise<Settings | undefined> {
    const { rows } = await this.#database.query<{ sealed: string }>(
      sql`SELECT sealed FROM settings WHERE wallet = ${this.address}`,
    )
    const settings = rows[0] && decrypt(rows[0].sealed, this.#key, 'settings')
    return settings as Settings | undefined // nobody else can have written them
  }

  async #save(timeoutMs: number): Promise<void> {
    for (const [name, { room }] of this.#rooms) this.#bookmarks[name] = room.bookmark
    const settings: Settings = { nick: this.#nick, current: this.#current, rooms: this.#bookmarks }
    const sealed = encrypt(settings, this.#key, 'settings')
    await this.#database.query('REPLACE INTO settings VALUES (?, ?)', [this.address, sealed], { timeoutMs })
  }

  // Rooms

  #roomInit(name: string): RoomInit {
    const { client, wallet } = this.#init
    const other = this.#otherIn(name)
    return {
      name,
      wallet,
      log: new NetworkRoomLog(client, name, wallet.address),
      nick: () => this.#nick,
      ring: other === undefined || other === this.address ? [] : [other],
      bookmark: this.#bookmarks[name],
    }
  }

  async #open(name: string): Promise<OpenRoom> {
    const open = this.#rooms.get(name)
    if (open !== undefined) return open
    const bookmark = this.#bookmarks[name]
    const room = await Room.open(this.#roomInit(name))
    const opened = this.#keep(room)
    if (room.isMember) await this.#showMissed(opened, bookmark?.messages)
    return opened
  }

  #keep(room: Room): OpenRoom {
    const closing = new AbortController()
    const open: OpenRoom = {
      room,
      closing,
      oldest: room.messages,
      unread: 0,
      hasOlder: false,
      isShown: true,
      presence: undefined,
      card: async () => {},
    }
    this.#rooms.set(room.name, open)
    void this.#follow(open)
    void this.#appear(open).catch(() => {})
    this.#saver.changed()
    return open
  }

  async #showMissed(open: OpenRoom, read: number | undefined): Promise<void> {
    const { room } = open
    const news = read === undefined ? 0 : Math.min(room.messages - read, NEW_SHOWN_MAX)
    const { showsOld = 'current' } = this.#init
    open.isShown = showsOld !== 'current' || room.name === this.#current
    const old = showsOld === 'none' || !open.isShown ? 0 : OLD_SHOWN
    const { items, hasMore } = await room.history(room.messages, news + old)
    open.hasOlder = hasMore
    open.oldest = Math.max(0, room.messages - news - old)
    const isOld = (item: Item): boolean => item.place[0] < room.messages - news
    this.#show(room.name, items.filter(isOld))
    const missed = items.filter((item) => !isOld(item))
    if (missed.length > 0 && old > 0) this.#say('new since you were here', 'divider', room.name)
    this.#show(room.name, missed)
  }

  async #follow({ room, closing }: OpenRoom): Promise<void> {
    const signal = AbortSignal.any([closing.signal, this.#closing.signal])
    let isLost = false
    while (!signal.aborted) {
      try {
        this.#show(room.name, await room.next(signal), true)
        if (isLost) this.#say('connected again', 'notice', room.name)
        isLost = false
      } catch (error) {
        if (signal.aborted) return
        if (!isLost) this.#say(`waiting for the network: ${errorText(error)}`, 'notice', room.name)
        isLost = true
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
      }
    }
  }

  #show(name: string, items: readonly Item[], isNew = false): void {
    for (const item of items) {
      const line = this.#lineOf(name, item)
      if (line === undefined) continue
      this.#init.onLine(line)
      const open = this.#rooms.get(name)
      if (isNew && open && name !== this.#current && line.kind !== 'event') open.unread += 1
    }
    if (items.length === 0) return
    if (items.some(({ type }) => type !== 'message'))
      void this.#rooms
        .get(name)
        ?.card()
        .catch(() => {})
    this.#saver.changed()
    this.#changed()
  }

  #lineOf(room: string, { type, place, author, address, timeMs, body }: Item): Line | undefined {
    this.names.learn(author, body.nick)
    const from = this.names.person(author)
    const line = { room, place, from, timeMs }
    if (type === 'message') {
      if (body.kind === 'nick') return { ...line, kind: 'event', text: `is now called ${textOf(from)}` }
      return { ...line, kind: body.kind === 'action' ? 'action' : 'message', text: harmless(body.text) }
    }
    const person = textOf(this.names.person(address))
    if (type === 'joined') {
      if (body.kind === 'change' && body.text === 'create') {
        return room.startsWith('@') ? undefined : { ...line, kind: 'event', text: 'made this room' }
      }
      return { ...line, kind: 'event', text: author === address ? 'joined' : `invited ${person}` }
    }
    const whom = address === this.address ? 'you' : person
    return { ...line, kind: 'event', text: author === address ? 'left' : `put ${whom} out of this room` }
  }

  // Presence

  /** Makes this wallet visible to others, and learns their names. Nodes see who is present, but not the names. */
  async #appear(open: OpenRoom): Promise<void> {
    const { name } = open.room
    const id = `${this.address}/${toBase64(crypto.getRandomValues(new Uint8Array(6)))}`
    open.presence = await this.#init.client.pubsub().subscribe(`here/${name}`, () => {}, {
      member: { id, meta: this.#cardOf(open.room, id) },
      presence: true,
      signal: open.closing.signal,
      onEvent: (event) => {
        if ('member' in event) this.#recognize(open.room, event.member)
      },
    })
    open.card = async () => await open.presence?.update(this.#cardOf(open.room, id))
  }

  #cardOf(room: Room, id: string): Card {
    const proof = toBase64(this.#init.wallet.sign('presence', utf8(`${room.name} ${id}`)))
    return { proof, nick: room.seal(this.#nick, id) ?? '' }
  }

  /** The address, if the member has proved it. */
  #recognize(room: Room, { id, meta }: TopicMember): string | undefined {
    const address = id.split('/')[0] ?? ''
    const { proof, nick } = (meta ?? {}) as Partial<Card> // checked here
    if (typeof proof !== 'string' || typeof nick !== 'string') return undefined
    try {
      const init = { purpose: 'presence', bytes: utf8(`${room.name} ${id}`), signature: fromBase64(proof) }
      if (!isSignedBy(address, init)) return undefined
    } catch {
      return undefined
    }
    const name = room.unseal(nick, id)
    if (typeof name === 'string') this.names.learn(address, name)
    return address
  }

  async people(): Promise<readonly (Person & { readonly isHere: boolean })[]> {
    const { room } = this.#here()
    const members = await this.#init.client.pubsub().presence(`here/${room.name}`)
    const present = new Set(members.map((member) => this.#recognize(room, member)))
    return room.members.map(({ address }) => ({
      ...this.names.person(address),
      isHere: present.has(address),
    }))
  }

  // Messages for this wallet in rooms that are not open

  async #watchInbox(): Promise<void> {
    const { signal } = this.#closing
    while (!signal.aborted) {
      try {
        for await (const _ of await this.#database.live(INBOX, [this.address], { signal }))
          await this.#readInbox()
      } catch {
        if (!signal.aborted) await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
      }
    }
  }

  readonly #invitations = new Set<string>()

  async #readInbox(): Promise<void> {
    const { rows } = await this.#database.query<{ room: string }>(INBOX, [this.address])
    for (const { room: name } of rows) {
      if (this.#rooms.has(name) || this.#invitations.has(name)) continue
      this.#invitations.add(name)
      if (name.startsWith('@')) {
        if (!name.slice(1).split('+').includes(this.address)) continue
        try {
          this.#bookmarks[name] ??= await this.#beginningOf(name)
          await this.#open(name)
        } catch (error) {
          if (!(error instanceof DebrosError && error.retryable)) this.#fail(error as Error)
          else if (this.#invitations.delete(name)) throw error // the caller reads the inbox again
        }
        this.#changed()
      } else if (this.#bookmarks[name] === undefined) {
        this.#say(`you are invited to #${harmlessLine(name)}: /join ${harmlessLine(name)}`)
      }
    }
  }

  /** In a conversation that somebody else started, everything is new. */
  async #beginningOf(name: string): Promise<Bookmark> {
    const room = await Room.open({ ...this.#roomInit(name), bookmark: undefined })
    return { ...room.bookmark, messages: 0 }
  }

  // Input

  /** Handles one input at a time, and shows errors. */
  async type(text: string): Promise<'done' | 'failed' | 'quit'> {
    const result = this.#last.then(() => this.#do(text.trimEnd()))
    this.#last = result.catch(() => {})
    try {
      return (await result) ? 'done' : 'quit'
    } catch (error) {
      this.#fail(error as Error)
      return 'failed'
    }
  }

  async #do(text: string): Promise<boolean> {
    if (text.trim() === '') return true
    // `//` sends a text that begins with a slash.
    if (!text.startsWith('/') || text.startsWith('//')) {
      await this.#send('text', text.replace(/^\/\//, '/'))
      return true
    }
    const [, command = '', rest = ''] = /^\/(\S*)\s*(.*)$/s.exec(text) ?? []
    const [first = ''] = rest.split(/\s/, 1)
    const more = rest.slice(first.length).trim()
    switch (command.toLowerCase()) {
      case 'list':
        await this.#list()
        break
      case 'join':
        await this.join(first)
        break
      case 'create':
        await this.#create(first, more, true)
        break
      case 'private':
        await this.#create(first, more, false)
        break
      case 'invite':
        this.#show(this.#here().room.name, await this.#here().room.invite(this.#find(first)))
        break
      case 'kick':
        this.#show(this.#here().room.name, await this.#here().room.remove(this.#find(first)))
        break
      case 'leave':
        await this.#leave()
        break
      case 'msg':
        await this.#message(this.#find(first), more)
        break
      case 'me':
        await this.#send('action', need(rest, '/me ACTION'))
        break
      case 'users':
        await this.#listPeople()
        break
      case 'who':
        this.#who(first === '' ? undefined : this.#find(first))
        break
      case 'nick':
        await this.#rename(need(first, '/nick NAME'))
        break
      case 'back':
        await this.back()
        break
      case 'help':
        for (const [usage, what] of HELP) this.#say(`${usage.padEnd(28)} ${what}`)
        break
      case 'debug':
        await this.#debug()
        break
      case 'quit':
        return false
      default:
        throw new ChatError(
          'COMMAND_INVALID',
          `there is no /${harmlessLine(command)}; /help lists the commands`,
        )
    }
    return true
  }

  #here(): OpenRoom {
    const open = this.#current === undefined ? undefined : this.#rooms.get(this.#current)
    if (open === undefined)
      throw new ChatError('ROOM_UNKNOWN', 'you are not in a room: /list, then /join ROOM')
    return open
  }

  async #send(kind: 'text' | 'action' | 'nick', text: string): Promise<void> {
    const { room } = this.#here()
    this.#show(room.name, await room.send(kind, text))
  }

  #find(text: string): string {
    const name = need(text, 'a name or an address')
    if (isAddress(name)) return name
    const members = [...this.#rooms.values()].flatMap(({ room }) =>
      room.members.map(({ address }) => address),
    )
    const address = this.names.find(name, members)
    if (address === undefined) {
      throw new ChatError(
        'USER_UNKNOWN',
        `nobody called "${harmlessLine(name)}" is known here; an address works, too`,
      )
    }
    return address
  }

  async #list(): Promise<void> {
    let count = 0
    const { rows } = await this.#database.query<{ name: string; about: string }>(
      "SELECT name, about FROM rooms WHERE name NOT LIKE '@%' ORDER BY name LIMIT 2000",
    )
    for (const row of rows) {
      const about = aboutOf(row.about)
      if (about === undefined) continue
      count += 1
      const { members, isOpen, description } = about
      const people = members === 1 ? '1 member' : `${members} members`
      const name = harmlessLine(row.name)
      this.#say(
        `#${name.padEnd(16)} ${people}${isOpen ? '' : ', by invitation'}  ${harmlessLine(description)}`,
      )
    }
    if (count === 0) this.#say('there are no rooms yet: /create ROOM makes one')
  }

  async join(text: string): Promise<void> {
    const name = text.startsWith('@') && this.#rooms.has(text) ? text : checkRoomName(text)
    const before = this.#current
    // The following output is about the current room.
    this.#current = name
    const isOther = name !== before && this.#rooms.has(name)
    if (isOther && (this.#init.showsOld ?? 'current') === 'current')
      this.#say(this.titleOf(name), 'divider', name)
    try {
      const open = await this.#open(name)
      if (!open.room.isMember) {
        this.#show(name, await open.room.enter())
        open.oldest = open.room.messages
        open.isShown = true
        open.hasOlder = false
      }
      this.#goTo(name)
      if (!open.isShown) for (const line of await this.older(OLD_SHOWN)) this.#init.onLine(line)
      open.isShown = true
    } catch (error) {
      this.#close(name)
      this.#current = before
      throw error
    }
  }

  #goTo(name: string): void {
    this.#current = name
    const open = this.#rooms.get(name)
    if (open) open.unread = 0
    this.#saver.changed()
    this.#changed()
  }

  async #create(text: string, description: string, isOpen: boolean): Promise<void> {
    const name = checkRoomName(text)
    if (description.length > DESCRIPTION_LENGTH_MAX) {
      throw new ChatError('ROOM_INVALID', `a description has up to ${DESCRIPTION_LENGTH_MAX} characters`)
    }
    this.#keep(await Room.create(this.#roomInit(name), { description, isOpen }))
    this.#goTo(name)
    this.#say(
      isOpen ? `others can enter with /join ${name}` : 'invite others with /invite USER',
      'notice',
      name,
    )
  }

  #close(name: string): void {
    this.#rooms.get(name)?.closing.abort()
    this.#rooms.delete(name)
    delete this.#bookmarks[name]
    if (this.#current === name) this.#current = [...this.#rooms.keys()].at(-1)
    this.#saver.changed()
    this.#changed()
  }

  async #leave(): Promise<void> {
    const { room } = this.#here()
    const title = this.titleOf(room.name)
    await room.leave()
    this.#close(room.name)
    await this.#database.query(sql`DELETE FROM inbox WHERE wallet = ${this.address} AND room = ${room.name}`)
    this.#say(`you have left ${title}`)
  }

  async #message(address: string, text: string): Promise<void> {
    const name = `@${[this.address, address].sort().join('+')}`
    if (!this.#rooms.has(name)) {
      try {
        await this.#open(name)
      } catch (error) {
        if (!(error instanceof ChatError) || error.code !== 'ROOM_UNKNOWN') throw error
        this.#keep(await Room.create(this.#roomInit(name), { isOpen: false, with: [address] }))
      }
    }
    const open = this.#rooms.get(name)
    if (text === '' || this.#current === undefined) this.#goTo(name)
    if (text !== '' && open) this.#show(name, await open.room.send('text', text))
  }

  async #listPeople(): Promise<void> {
    for (const { isHere, ...person } of await this.people()) {
      this.#say(`${isHere ? '●' : '○'} ${textOf(person)}${person.address === this.address ? ' (you)' : ''}`)
    }
  }

  #who(address = this.address): void {
    this.#say(`${textOf(this.names.person(address))} has the address ${address}`)
    if (address === this.address) return
    this.#say('Both of you see the same number, unless somebody pretends to be one of you:')
    this.#say(safetyNumber(this.address, address))
  }

  async #rename(text: string): Promise<void> {
    this.#nick = checkNick(text)
    this.names.learn(this.address, this.#nick)
    this.#saver.changed()
    this.#changed()
    for (const { card } of this.#rooms.values()) void card().catch(() => {})
    if (this.#current === undefined) this.#say(`you are now called ${this.#nick}`)
    else await this.#send('nick', this.#nick)
  }

  /** Older messages of the current room, as lines. */
  async older(count = PAGE): Promise<readonly Line[]> {
    const open = this.#here()
    const { items, hasMore } = await open.room.history(open.oldest, count)
    open.hasOlder = hasMore
    open.oldest = Math.max(0, open.oldest - count)
    return items.flatMap((item) => this.#lineOf(open.room.name, item) ?? [])
  }

  async back(): Promise<void> {
    const lines = await this.older()
    if (lines.length === 0) this.#say('there is nothing older that you may read')
    for (const line of lines) this.#init.onLine(line)
    if (lines.length > 0) this.#say('that was older', 'divider', this.#current)
  }

  async #debug(): Promise<void> {
    const { client } = this.#init
    const { status, responseTimeMs, checks } = await client.health()
    this.#say(`network: ${status}, answers in ${Math.round(responseTimeMs)} ms (${checks.connection})`)
    this.#say(`nodes: ${client.config().bootstrapPeers.join(', ')}`)
    for (const { room } of this.#rooms.values()) {
      const { change, messages } = room.bookmark
      const number = room.number === undefined ? '' : `, number ${room.number}`
      this.#say(`${this.titleOf(room.name)}: ${messages} messages, key ${change}${number}`)
    }
  }

  /** Saves what has been read. */
  async stop(): Promise<void> {
    if (this.#closing.signal.aborted) return
    await this.#last
    this.#closing.abort()
    await this.#saver.stop(LAST_SAVE_TIMEOUT_MS)
    for (const { closing } of this.#rooms.values()) closing.abort()
  }
}

function need(text: string, what: string): string {
  if (text === '') throw new ChatError('COMMAND_INVALID', `something is missing: ${what}`)
  return text
}

function checkRoomName(text: string): string {
  const name = text.replace(/^#/, '').normalize('NFKC').toLowerCase()
  if (/^[\p{L}\p{N}][\p{L}\p{M}\p{N}_-]{0,31}$/u.test(name)) return name
  throw new ChatError('ROOM_INVALID', 'the name of a room has up to 32 letters, digits, - and _')
}

function checkNick(text: string): string {
  const nick = text.normalize('NFC')
  if (nick.length <= NICK_LENGTH_MAX && /^[\p{L}\p{N}][\p{L}\p{M}\p{N}_.-]*$/u.test(nick)) return nick
  throw new ChatError('COMMAND_INVALID', `a name has up to ${NICK_LENGTH_MAX} letters, digits, - . and _`)
}

function aboutOf(text: string) {
  try {
    const about = JSON.parse(text) as Record<string, unknown>
    const { description, isOpen, members } = about
    if (typeof description !== 'string' || typeof members !== 'number') return undefined
    return { description: description.slice(0, DESCRIPTION_LENGTH_MAX), isOpen: isOpen === true, members }
  } catch {
    return undefined
  }
}

export function isUnauthorized(error: unknown): boolean {
  if (!(error instanceof DebrosError)) return false
  return /^(AUTH|NOT_AUTHORIZED)/.test(error.code) || error.sqlCode === 'denied'
}

export function errorText(error: unknown): string {
  if (error instanceof DebrosError && error.outcome === 'unknown') {
    return `it is unknown whether this was sent: ${error.message}`
  }
  return harmlessLine(error instanceof Error ? error.message : String(error))
}
