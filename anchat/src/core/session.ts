/**
 * One user at one device: the state that a user interface draws. It exists before the network does.
 *
 * Only the user changes the current chat, and it changes at once. Input is bound to that chat when it is typed, so
 * nothing that happens later can redirect it.
 */
import type { ClientStatus, NetworkClient } from 'debros/client'
import { Chat, type ChatInit, DRAFT, directChatOf, LOBBY } from './chat.ts'
import { type Outcome, run } from './commands.ts'
import { CURRENT, Device, type DeviceStore } from './device.ts'
import { ChatError, errorText } from './errors.ts'
import { Inbox } from './inbox.ts'
import type { Line } from './lines.ts'
import { checkNick, Names } from './names.ts'
import { inputOf, Outbox } from './outbox.ts'
import { type Patience, pause } from './retry.ts'
import { type Bookmark, type Post, Room, type RoomInit, type RoomOptions } from './room.ts'
import { Settings, VERSION } from './settings.ts'
import { signIn } from './sign-in.ts'
import { harmless, harmlessLine } from './text.ts'
import type { Wallet } from './wallet.ts'

const RETRY_MS = 1_000
/** How long a pipe waits for the network before it reports a line as failed. */
const PIPE_PATIENCE_MS = 60_000
/** The last posts and the last save must not delay quitting for long. */
const STOP_MS = 3_000
/** Changes with the wallet's settings, its inbox, and the rooms in that. */
const NEWS = `SELECT ${VERSION} FROM settings WHERE wallet = ?1
  UNION ALL SELECT room || ' ' || (changes + messages) FROM inbox JOIN rooms ON name = room WHERE wallet = ?1`

export interface SessionInit {
  readonly client: NetworkClient
  readonly wallet: Wallet
  /**
   * A page shows one room at a time. A screen prints the lines of all rooms, so all count as read. So does a pipe,
   * which also omits old lines, and gives up on a lost network.
   */
  readonly display: 'page' | 'screen' | 'pipe'
  /** @default in memory */
  readonly store?: DeviceStore | undefined
  /** A new name. */
  readonly nick?: string | undefined
  /** The name of a wallet that has none yet. @default the beginning of the address */
  readonly defaultNick?: string | undefined
  /** Gets each line once. */
  readonly onLine?: (line: Line) => void
  /** Called when anything has changed that the interface may show. */
  readonly onChange?: () => void
  /** Whether there is input that is not in a chat's `draft`. */
  readonly isTyping?: () => boolean
  readonly retryMs?: number
}

export class Session {
  readonly client: NetworkClient
  readonly names: Names
  readonly outbox: Outbox
  status: ClientStatus | 'connecting' = 'connecting'
  readonly #init: SessionInit
  readonly #device: Device
  readonly #settings: Settings
  readonly #patience: Patience
  readonly #chatInit: ChatInit
  readonly #chats = new Map<string, Chat>()
  readonly #closing = new AbortController()
  readonly #connected = Promise.withResolvers<void>()
  /** On a screen, the old lines of the rooms that the user has not visited yet. */
  readonly #unshown = new Map<string, Line[]>()
  #current: Chat
  #isStarted = false

  constructor(init: SessionInit) {
    const { client, wallet, display, retryMs = RETRY_MS } = init
    const device = new Device(init.store ?? new Map<string, string>(), wallet)
    const totalMs = display === 'pipe' ? PIPE_PATIENCE_MS : Number.POSITIVE_INFINITY
    const patience = { signal: this.#closing.signal, pauseMs: retryMs, totalMs }
    const onChange = (): void => this.#changed()
    this.client = client
    this.#init = init
    this.#device = device
    this.#patience = patience
    this.#settings = new Settings(client.database(), device, wallet)
    this.names = new Names((address, name) =>
      this.#settings.change(`name ${address}`, { names: { [address]: name } }),
    )
    this.outbox = new Outbox({ device, patience, onChange, send: (post) => this.#send(post.room, post) })
    this.#chatInit = {
      client,
      wallet,
      device,
      patience,
      onChange,
      names: this.names,
      connected: this.#connected.promise,
      nick: () => this.nick,
      onLine: (line, isOld) => this.#show(line, isOld),
      onArrived: (id) => this.outbox.remove(id),
    }
    if (init.nick !== undefined) this.#settings.change('nick', { nick: checkNick(init.nick) })
    this.#current = this.#chatOf(LOBBY)
    for (const name of device.names(DRAFT)) this.#chatOf(name)
    this.#adopt()
    this.#current = this.#chats.get(device.get<string>(CURRENT) ?? LOBBY) ?? this.#current
    if (this.#current.name !== LOBBY) device.cache(CURRENT, this.#current.name)
  }

  get address(): string {
    return this.#init.wallet.address
  }

  get nick(): string {
    return this.#settings.values.nick ?? this.#init.defaultNick ?? this.address.slice(0, 6)
  }

  /** The chat that input goes to. Its name is empty outside of all rooms. */
  get current(): Chat {
    return this.#current
  }

  get rooms(): readonly Chat[] {
    return [...this.#chats.values()].filter(({ name }) => name !== LOBBY)
  }

  titleOf(name: string): string {
    return (this.#chats.get(name) ?? new Chat(name, this.#chatInit)).title
  }

  /** Connects, and opens the wallet's rooms. Call it again after a retryable error. */
  async start(): Promise<void> {
    await signIn(this.client, this.#init.wallet)
    if (await this.#settings.load()) this.outbox.failAll('Not sent: it was typed for another cluster')
    const { nick, current = LOBBY } = this.#settings.values
    if (nick === undefined) this.#settings.change('nick', { nick: this.nick })
    const isUntouched =
      this.#device.get(CURRENT) === undefined && this.#current.draft === '' && !this.#init.isTyping?.()
    if (isUntouched && this.#settings.listed.includes(current)) this.#current = this.#chatOf(current)
    this.#device.cache(CURRENT, this.#current.name)
    this.#isStarted = true
    this.status = 'connected'
    this.#connected.resolve()
    this.#adopt()
    this.outbox.start()
    await Promise.allSettled(this.rooms.map(({ opened }) => opened))
    void this.#watch()
  }

  /** Gives waiting posts a moment, and saves what has been read. */
  async stop(): Promise<void> {
    const endMs = Date.now() + STOP_MS
    while (
      this.outbox.posts.some(({ failure }) => !failure) &&
      this.status === 'connected' &&
      Date.now() < endMs
    )
      await pause(20)
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    await this.#settings.stop(STOP_MS)
  }

  /** Call this with the client's `onStatus`. */
  showStatus(status: ClientStatus): void {
    if (!this.#isStarted) return
    this.status = status
    if (this.#init.display === 'page') this.#changed()
    else this.#current.say(status === 'connected' ? 'connected again' : `waiting for the network (${status})`)
  }

  /** Call this when another tab has changed the store. */
  reload(): void {
    this.outbox.reload()
    this.#refresh()
  }

  /** Shows a room's lines from the device, until it is open. */
  recall(name: string, lines: readonly Line[]): void {
    for (const { from, timeMs } of lines) if (from) this.names.learn(from.address, from.name, timeMs)
    if (!this.#isStarted || this.#chats.has(name)) this.#chatOf(name).recall(lines)
    this.#changed()
  }

  // Input

  /** Handles input for the current chat, and shows errors there. Undefined if it was rejected at once. */
  submit(text: string): Promise<Outcome> | undefined {
    const chat = this.#current
    const fail = (error: unknown): 'failed' => {
      if (!this.#closing.signal.aborted)
        (this.#chats.get(chat.name) ?? this.#current).say(errorText(error), 'error')
      return 'failed'
    }
    try {
      return run(this, chat, text).catch(fail)
    } catch (error) {
      fail(error)
      return undefined
    }
  }

  async type(text: string): Promise<Outcome> {
    return (await this.submit(text)) ?? 'failed'
  }

  select(chat: Chat): void {
    const isOther = chat !== this.#current
    this.#current = chat
    this.#device.cache(CURRENT, chat.name)
    this.#settings.change('current', { current: chat.name })
    if (isOther && chat.room !== undefined && this.#init.display === 'screen') chat.say(chat.title, 'divider')
    for (const line of this.#unshown.get(chat.name) ?? []) this.#init.onLine?.(line)
    this.#unshown.delete(chat.name)
    this.#changed()
  }

  /** Puts a post into the outbox, or throws. Resolves with whether it was sent. */
  post(chat: Chat, kind: Post['kind'], text = ''): Promise<boolean> {
    const what = { room: chat.name, kind, text }
    const known = this.#bookmarkOf(chat)
    // A direct chat is named after its two people, so there is no other room of its name.
    if (known !== undefined || chat.partner !== undefined) return this.outbox.add(what, known)
    if (!chat.isOpening) throw chat.notOpen
    const opened = chat.whenOpen().then(({ bookmark }) => bookmark)
    return this.outbox.add(what, opened)
  }

  /** Sends a failed post again. */
  retry(chat: Chat, id: string): void {
    const known = this.#bookmarkOf(chat)
    if (known !== undefined || chat.partner !== undefined) this.outbox.retry(id, known)
    else chat.say(chat.notOpen.message, 'error')
  }

  /** Prints a page of history, unless the display shows the chat's lines itself. */
  async back(chat: Chat): Promise<void> {
    const lines = await chat.older()
    if (lines.length === 0) return chat.say('there is nothing older that you may read')
    if (this.#init.display === 'page') return
    for (const line of lines) this.#init.onLine?.(line)
    chat.say('that was older', 'divider')
  }

  rename(nick: string): void {
    this.#settings.change('nick', { nick })
    this.names.learn(this.address, nick, Number.MAX_SAFE_INTEGER)
    for (const { presence } of this.rooms) presence?.update()
  }

  // Rooms

  /** Switches to a room at once, and resolves with whether this wallet is in it. */
  join(name: string, { mayCreate = false } = {}): Promise<boolean> {
    const chat = this.#chatOf(name)
    if (chat.room === undefined && !chat.isOpening) {
      return this.#visit(chat, async (init) => {
        const room = await (mayCreate ? openOrCreate(init, {}) : Room.open(init))
        // Somebody who has left may still be a member, and must take the goodbye back.
        if (!room.isMember || (room.number === undefined && init.bookmark === undefined)) await room.enter()
        return room
      })
    }
    this.select(chat)
    const isLeaving = this.outbox.postsIn(name).some(({ kind }) => kind === 'goodbye')
    if (isLeaving || chat.problem !== undefined) return this.post(chat, 'enter')
    return chat.whenOpen().then(() => true)
  }

  create(name: string, options: RoomOptions): Promise<boolean> {
    const chat = this.#chatOf(name)
    if (chat.isOpening || this.#bookmarkOf(chat) !== undefined)
      throw new ChatError('ROOM_EXISTS', `there is a room "${name}" already`)
    const id = crypto.randomUUID()
    return this.#visit(chat, (init) => Room.create(init, { ...options, id }))
  }

  /** Begins to open the direct chat with somebody, and creates it if necessary. */
  directChat(address: string): Chat {
    const chat = this.#chatOf(directChatOf(this.address, address))
    const closed = this.#settings.room(chat.name)
    if (closed !== undefined) this.#list(chat.name, closed)
    this.#open(chat).then(
      ({ bookmark }) => closed ?? this.#list(chat.name, bookmark),
      () => {},
    )
    return chat
  }

  /** Switches to no room, so that further input goes nowhere unintended. A direct chat is only hidden. */
  leave(chat: Chat): Promise<boolean> {
    const { name, partner, room, isOpening } = chat
    const known = this.#bookmarkOf(chat)
    const isMember =
      partner === undefined && (room?.isMember ?? (isOpening || (known !== undefined && !this.#isStarted)))
    const left = isMember ? this.post(chat, 'goodbye') : Promise.resolve(true)
    if (partner !== undefined && known !== undefined) this.#list(name, known, true)
    else if (!isMember) this.#unlist(name, room)
    this.select(this.#chatOf(LOBBY))
    return left
  }

  #chatOf(name: string): Chat {
    const chat = this.#chats.get(name) ?? new Chat(name, this.#chatInit)
    this.#chats.set(name, chat)
    return chat
  }

  #bookmarkOf({ name, room }: Chat): Bookmark | undefined {
    return room?.bookmark ?? this.#settings.room(name)
  }

  #list(name: string, read: Bookmark, isClosed = false): void {
    this.#settings.change(`list ${name}`, { rooms: { [name]: { ...read, isClosed } } })
  }

  #unlist(name: string, room: Room | undefined): void {
    const change = room?.lastChange ?? this.#settings.room(name)?.change ?? 0
    this.#settings.change(`list ${name}`, { rooms: { [name]: change } })
  }

  async #visit(chat: Chat, get: (init: RoomInit) => Promise<Room>): Promise<boolean> {
    const before = this.#current.name
    const opened = this.#open(chat, get)
    this.select(chat)
    try {
      await opened
    } catch (error) {
      // Whoever has begun to write for this room stays, because the rest of it would go to the other one.
      const isWriting =
        chat.draft !== '' || this.outbox.postsIn(chat.name).length > 0 || this.#init.isTyping?.()
      if (this.#current === chat && !isWriting) this.select(this.#chats.get(before) ?? this.#chatOf(LOBBY))
      throw error
    }
    return true
  }

  /** Opens a chat's room unless that is done or under way. With `get`, the room is also listed. */
  #open(chat: Chat, get?: (init: RoomInit) => Promise<Room>): Promise<Room> {
    if (chat.room !== undefined || chat.isOpening) return chat.whenOpen()
    const { partner } = chat
    const getKnown = (init: RoomInit): Promise<Room> =>
      partner === undefined ? Room.open(init) : openOrCreate(init, { isOpen: false, with: [partner] })
    return chat.open({
      get: get ?? getKnown,
      read: () => this.#settings.room(chat.name),
      onOpen: (room) => get && this.#list(chat.name, room.bookmark),
    })
  }

  async #send(name: string, post: Post): Promise<void> {
    const room = await this.#open(this.#chatOf(name))
    await room.post(post)
    if (post.kind === 'goodbye') this.#unlist(name, room)
    else if (this.#settings.room(name) === undefined) this.#list(name, room.bookmark)
  }

  // Keeping the state together

  /** Follows the wallet's other devices, and the people who write to it. */
  async #watch(): Promise<void> {
    const { signal, pauseMs } = this.#patience
    const inbox = new Inbox({
      client: this.client,
      wallet: this.#init.wallet,
      settings: this.#settings,
      onInvitation: (name) =>
        this.#current.say(`you are invited to #${harmlessLine(name)}: /join ${harmlessLine(name)}`),
      onDirectChat: (name, read) => {
        this.#list(name, read)
        this.#refresh()
      },
    })
    for (; !signal.aborted; await pause(pauseMs, signal)) {
      try {
        for await (const _ of await this.client.database().live(NEWS, [this.address], { signal })) {
          await this.#settings.load()
          this.#refresh()
          await inbox.read()
        }
      } catch {
        // `status` tells of the connection.
      }
    }
  }

  #refresh(): void {
    this.#adopt()
    this.#changed()
  }

  /** Adds the chats and names that the settings and the outbox have. */
  #adopt(): void {
    this.names.restore(this.#settings.values.names ?? {})
    if (this.#isStarted || this.#settings.values.nick || this.#init.defaultNick)
      this.names.learn(this.address, this.nick, Number.MAX_SAFE_INTEGER)
    for (const { room } of this.outbox.posts) this.#chatOf(room)
    const listed = this.#settings.listed.map((name) => this.#chatOf(name))
    for (const chat of listed.toSorted((a, b) => Number(b === this.#current) - Number(a === this.#current))) {
      if (!this.#isStarted || chat.opened !== undefined) continue
      this.#open(chat).catch(
        (error: unknown) => this.#init.display === 'page' || chat.say(errorText(error), 'error'),
      )
    }
  }

  #show(line: Line, isOld: boolean): void {
    const { display, onLine } = this.#init
    const { room = LOBBY } = line
    if (!isOld || display === 'page' || (display === 'screen' && room === this.#current.name)) onLine?.(line)
    else if (display === 'screen') this.#unshown.set(room, [...(this.#unshown.get(room) ?? []), line])
  }

  #changed(): void {
    if (this.#closing.signal.aborted) return
    if (this.#init.display !== 'page') this.#printFailures()
    const needed = new Set([...this.#settings.listed, ...this.outbox.posts.map(({ room }) => room)])
    for (const chat of this.rooms) {
      this.#noteProgress(chat)
      const isInUse = chat === this.#current || chat.isOpening || chat.draft !== ''
      if (!this.#isStarted || isInUse || needed.has(chat.name)) continue
      chat.close()
      this.#chats.delete(chat.name)
      this.#unshown.delete(chat.name)
    }
    this.#init.onChange?.()
  }

  /** A terminal cannot keep a failed post on display, so it prints it. A pipe repeats its input itself. */
  #printFailures(): void {
    const post = this.outbox.posts.find(({ failure }) => failure)
    if (post === undefined) return
    const typed = this.#init.display === 'pipe' ? '' : `\n${harmless(inputOf(post))}`
    const text = `${this.titleOf(post.room)}: ${post.failure}${typed}`
    this.#show({ kind: 'error', room: post.room, text, timeMs: Date.now() }, false)
    this.outbox.remove(post.id) // which comes back here for the next one
  }

  #noteProgress(chat: Chat): void {
    const { name, room } = chat
    const listed = this.#settings.room(name)
    if (room === undefined || listed === undefined || listed.isClosed) return
    if (room.hasLeft) {
      // Otherwise another device has joined again, which this one has yet to read.
      if (listed.change <= room.lastChange) this.#unlist(name, room)
      return
    }
    const { bookmark } = room
    const isPage = this.#init.display === 'page'
    if (chat === this.#current) chat.read = bookmark.messages
    else if (isPage) chat.read = Math.max(chat.read, listed.messages)
    const messages = isPage ? chat.read : bookmark.messages
    if (messages > listed.messages || bookmark.change > listed.change)
      this.#settings.change(`read ${name}`, { rooms: { [name]: { ...bookmark, messages } } })
  }
}

async function openOrCreate(init: RoomInit, options: RoomOptions): Promise<Room> {
  if ((await init.log.head()) !== undefined) return await Room.open(init)
  return await Room.create(init, options).catch(async (error: unknown) => {
    if (!(error instanceof ChatError)) throw error
    return await Room.open(init) // somebody else was faster
  })
}
