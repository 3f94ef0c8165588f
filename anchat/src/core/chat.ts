/** One room as its user sees it: the lines, the draft, and how far it has been read. */
import { NetworkRoomLog } from '../network-log.ts'
import type { Device } from './device.ts'
import { ChatError, errorText } from './errors.ts'
import { type Line, lineOf } from './lines.ts'
import { textOf } from './names.ts'
import { Presence, type PresenceInit } from './presence.ts'
import { type Patience, pause, persist } from './retry.ts'
import type { Bookmark, Item, Room, RoomInit } from './room.ts'

/** The name of the chat that is shown outside of all rooms. */
export const LOBBY = ''
export const DRAFT = 'draft '
/** How many old messages are read when a room is opened, in addition to new ones. */
const OLD_SHOWN = 15
const NEW_SHOWN_MAX = 500
const PAGE = 50
const LINES_MAX = 5_000

export interface ChatInit extends PresenceInit {
  readonly device: Device
  readonly patience: Patience
  /** Resolves once the client has signed in. */
  readonly connected: Promise<void>
  /** Gets each line once. `isOld`: it was read in an earlier session. */
  readonly onLine: (line: Line, isOld: boolean) => void
  /** Called when a post of this wallet is seen in the room. */
  readonly onArrived: (id: string) => void
  readonly onChange: () => void
}

interface Opening {
  /** Is repeated until the network is there. */
  readonly get: (init: RoomInit) => Promise<Room>
  /** How far the room was read. */
  readonly read: () => Bookmark | undefined
  readonly onOpen: (room: Room) => void
}

export class Chat {
  /** In the stored form: `@…` for a direct chat. */
  readonly name: string
  /** In a direct chat, the other person. */
  readonly partner: string | undefined
  lines: Line[] = []
  hasOlder = false
  /** The number of the first unread message. */
  read = 0
  /** Set once the room is open. */
  room: Room | undefined
  presence: Presence | undefined
  /** Set from the first attempt to open the room. */
  opened: Promise<Room> | undefined
  isOpening = false
  readonly #init: ChatInit
  readonly #closing = new AbortController()
  readonly #signal: AbortSignal
  #draft: string
  #failure: string | undefined
  /** The number of the oldest message that has been loaded. */
  #oldest = 0
  /** The changes among the lines, each with the number of earlier messages. Pages of history overlap in them. */
  readonly #changes = new Map<number, number>()
  #paging: Promise<readonly Line[]> | undefined

  constructor(name: string, init: ChatInit) {
    const self = init.wallet.address
    this.name = name
    this.partner = name.startsWith('@') ? (peopleIn(name).find((one) => one !== self) ?? self) : undefined
    this.#init = init
    this.#signal = AbortSignal.any([this.#closing.signal, init.patience.signal])
    this.#draft = init.device.get<string>(DRAFT + name) ?? ''
  }

  get title(): string {
    if (this.partner !== undefined) return `@${textOf(this.#init.names.person(this.partner))}`
    return this.name === LOBBY ? 'no room' : `#${this.name}`
  }

  get draft(): string {
    return this.#draft
  }

  set draft(text: string) {
    this.#draft = text
    this.#init.device.cache(DRAFT + this.name, text || undefined)
  }

  get unread(): number {
    if (this.room === undefined) return 0
    const start = this.lines.findLastIndex(({ place }) => place !== undefined && place[0] < this.read) + 1
    const self = this.#init.wallet.address
    return this.lines
      .slice(start)
      .filter(({ kind, from }) => kind !== 'event' && from && from.address !== self).length
  }

  /** Why the user cannot write here. */
  get problem(): string | undefined {
    if (this.room === undefined) return this.#failure
    if (this.room.hasLeft) return 'You have left this room.'
    return this.room.isMember ? undefined : 'You were removed from this room. /leave takes it off your list.'
  }

  say(text: string, kind: Line['kind'] = 'notice'): void {
    this.#append({ kind, room: this.name || undefined, text, timeMs: Date.now() })
    this.#init.onChange()
  }

  /** Shows lines from the device until the room is open. */
  recall(lines: readonly Line[]): void {
    if (this.room === undefined) this.lines = [...lines, ...this.#notices]
  }

  open({ get, read, onOpen }: Opening): Promise<Room> {
    const { client, wallet, nick, connected, patience } = this.#init
    const { name, partner } = this
    const log = new NetworkRoomLog(client, name, wallet.address)
    const attempt = async (): Promise<Room> => {
      await connected
      const room = await get({
        name,
        wallet,
        nick,
        partner,
        log,
        bookmark: read(),
        onItem: (item) => this.#add(item),
      })
      await this.#load(room, read())
      onOpen(room)
      return room
    }
    this.isOpening = true
    this.#failure = undefined
    this.opened = persist(attempt, { ...patience, signal: this.#signal })
      .catch((error: unknown) => {
        this.#failure = `This room is not open: ${errorText(error)}`
        throw error
      })
      .finally(() => {
        this.isOpening = false
      })
    // After those who wait for it, so that they decide whether a chat that has failed stays.
    void Promise.allSettled([this.opened]).then(this.#init.onChange)
    return this.opened
  }

  /** Resolves once the room is open. */
  async whenOpen(): Promise<Room> {
    if (this.opened !== undefined) return await this.opened
    throw this.notOpen
  }

  get notOpen(): ChatError {
    const text =
      this.name === LOBBY ? 'a room: /list, then /join ROOM' : `${this.title}: join or create it first`
    return new ChatError('ROOM_UNKNOWN', `you are not in ${text}`)
  }

  /** Adds a page of history, and resolves with it. Calls that overlap share one page. */
  older(): Promise<readonly Line[]> {
    this.#paging ??= this.#older().finally(() => {
      this.#paging = undefined
      this.#init.onChange()
    })
    return this.#paging
  }

  close(): void {
    this.#closing.abort()
  }

  get #notices(): readonly Line[] {
    return this.lines.filter(({ place }) => place === undefined)
  }

  async #older(): Promise<readonly Line[]> {
    const [room, before] = [await this.whenOpen(), this.#oldest]
    const { items, hasMore } = await room.history(before, PAGE)
    // New messages have pushed out the lines that would follow this page.
    if (before !== this.#oldest) return []
    const lines = items.flatMap((item) => this.#lineOf(item) ?? [])
    this.lines = [...lines, ...this.lines]
    this.hasOlder = hasMore
    this.#oldest = Math.max(0, before - PAGE)
    return lines
  }

  async #load(room: Room, read: Bookmark | undefined): Promise<void> {
    const { messages: end } = room.bookmark
    const { messages = end, change = room.bookmark.change - 1 } = read ?? {}
    const count = Math.min(Math.max(0, end - messages), NEW_SHOWN_MAX) + OLD_SHOWN
    const { items, hasMore } = await room.history(end, count)
    this.#signal.throwIfAborted()
    for (const { address, nick, timeMs } of room.authors) this.#init.names.learn(address, nick, timeMs)
    const notices = this.#notices
    Object.assign(this, { room, lines: [], hasOlder: hasMore, read: messages })
    this.#oldest = Math.max(0, end - count)
    const firstNew = items.findIndex(({ type, place }) =>
      type === 'message' ? place[0] >= messages : place[1] > change,
    )
    for (const [i, item] of items.entries()) {
      if (i === firstNew && i > 0 && read !== undefined)
        this.#append(
          { kind: 'divider', room: this.name, text: 'new since you were here', timeMs: item.timeMs },
          true,
        )
      this.#append(this.#lineOf(item), firstNew === -1 || i < firstNew)
    }
    this.lines.push(...notices)
    this.presence = new Presence(this.#init, room, this.#signal)
    void this.#follow(room)
  }

  async #follow(room: Room): Promise<void> {
    while (!this.#signal.aborted) {
      try {
        await room.next(this.#signal)
        this.#init.onChange()
      } catch {
        // The session shows the state of the connection.
        await pause(this.#init.patience.pauseMs, this.#signal)
      }
    }
  }

  #add(item: Item): void {
    // What happens while the room is being opened is part of its history.
    if (this.room === undefined) return
    this.#append(this.#lineOf(item))
    if (item.type !== 'message') this.presence?.update()
    if (this.lines.length > LINES_MAX) this.#trim()
    this.#init.onChange()
  }

  /** Drops the older half of the lines, which can be loaded again. */
  #trim(): void {
    const start = this.lines.findIndex(({ place }, i) => i >= LINES_MAX / 2 && place !== undefined)
    const [oldest = 0] = this.lines[start]?.place ?? []
    this.lines = this.lines.filter(({ place }, i) => (place === undefined ? i >= start : place[0] >= oldest))
    for (const [change, before] of this.#changes) if (before < oldest) this.#changes.delete(change)
    this.#oldest = oldest
    this.hasOlder = true
  }

  #append(line: Line | undefined, isOld = false): void {
    if (line === undefined) return
    this.lines.push(line)
    this.#init.onLine(line, isOld)
  }

  #lineOf(item: Item): Line | undefined {
    const { names, wallet, onArrived } = this.#init
    if (item.type !== 'message') {
      if (this.#changes.has(item.place[1])) return undefined
      this.#changes.set(item.place[1], item.place[0])
    }
    if (item.id !== undefined && item.author === wallet.address) onArrived(item.id)
    return lineOf(this.name, item, names, wallet.address)
  }
}

export function directChatOf(one: string, other: string): string {
  return `@${[one, other].sort().join('+')}`
}

export function peopleIn(directChat: string): readonly string[] {
  return directChat.slice(1).split('+')
}
