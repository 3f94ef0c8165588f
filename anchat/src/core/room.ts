/**
 * One room, from the point of view of one device. All devices read the same log and apply the same rules, so they agree
 * on the members, the key of each epoch, and the validity of entries. Invalid entries are skipped.
 */
import { fromBase64, toBase64 } from './bytes.ts'
import { ChatError } from './errors.ts'
import { decodeDoorway, Group } from './group.ts'
import type { Append, Head, RoomLog } from './log.ts'
import {
  type Change,
  goodbyeOf,
  isGoodbye,
  isIn,
  type Member,
  type Membership,
  membershipAfter,
  whyNot,
} from './membership.ts'
import { type ChangeRecord, decodeRecord, encodeRecord, hashOf } from './records.ts'
import { decrypt, encrypt, openSeal, sealKey } from './seal.ts'
import type { Wallet } from './wallet.ts'

export const TEXT_LENGTH_MAX = 8_000
export const NICK_LENGTH_MAX = 24
/**
 * How many of the latest changes a new device reads. It trusts the state before these. A returning device checks all
 * changes since it left.
 */
const CHANGES_READ = 30
/** How often to try a change, because another device may be faster. */
const TRIES = 50

/** The encrypted part of a message. */
export interface Body {
  readonly nick: string
  readonly kind: 'text' | 'action' | 'nick' | 'goodbye' | 'change'
  /** For `nick`, the name before. */
  readonly text: string
}

export interface Item {
  readonly type: 'message' | 'joined' | 'left'
  /** The order of items. */
  readonly place: readonly [messages: number, changes: number]
  readonly author: string
  readonly timeMs: number
  /** The person who joined or left, if somebody else made the change. */
  readonly address: string
  readonly body: Body
  /** The id of its {@link Post}. */
  readonly id?: string | undefined
}

/** Something to add to a room. It is added once, however often and by whichever device it is tried. */
export interface Post {
  readonly id: string
  readonly kind: Exclude<Body['kind'], 'change'> | 'enter' | 'invite' | 'remove'
  /** For `invite` and `remove`, an address. */
  readonly text: string
  /** The room's end when it was made, which no attempt can precede. Undefined: the room's beginning. */
  readonly after?: Bookmark | undefined
}

/** Where a device has stopped reading. */
export interface Bookmark {
  readonly change: number
  readonly hash: string
  readonly messages: number
}

export interface RoomInit {
  readonly name: string
  readonly log: RoomLog
  readonly wallet: Wallet
  /** The name that others see. */
  readonly nick: () => string
  /** In a direct chat, the other person, who is notified of each message. */
  readonly partner?: string | undefined
  /** Gets what happens after the room was opened, once and in order. */
  readonly onItem: (item: Item) => void
  readonly bookmark?: Bookmark | undefined
}

export interface RoomOptions {
  /** With the same id, a retry opens the room that an earlier attempt has created. */
  readonly id?: string
  readonly description?: string
  /** @default true */
  readonly isOpen?: boolean
  readonly with?: readonly string[]
}

interface Epoch {
  readonly number: number
  readonly hash: string
  readonly record: ChangeRecord
  /** Undefined if this wallet was not a member. */
  readonly key: Uint8Array | undefined
}

export class Room {
  readonly name: string
  readonly #init: RoomInit
  #head: Head = { changes: 0, messages: 0 }
  /** The valid epochs, without gaps. The current one is the last. */
  #epochs: Epoch[] = []
  #group: Group | undefined
  /** The members who want to leave, with their signatures. */
  readonly #goodbyes = new Map<string, string>()
  /** The ids of all of this wallet's records from `#idsFrom` on. */
  readonly #ids = new Set<string | undefined>()
  #idsFrom: Head = { changes: 0, messages: 0 }
  #last: Promise<unknown> = Promise.resolve()

  private constructor(init: RoomInit) {
    this.#init = init
    this.name = init.name
  }

  /** Rejects with `ROOM_EXISTS`. */
  static async create(init: RoomInit, options: RoomOptions = {}): Promise<Room> {
    const room = new Room(init)
    const { description = '', isOpen = true } = options
    const group = await Group.create(init.name, init.wallet)
    const change: Change = { type: 'create', description, isOpen, with: options.with ?? [] }
    if (await room.#appendChange(change, { group, commit: new Uint8Array() }, options.id)) return room
    const [first] = await init.log.changes(0, 1)
    const record = decodeRecord(first, { type: 'change', room: init.name, number: 0 })
    if (record?.author === init.wallet.address && options.id && record.id === options.id)
      return await Room.open(init)
    throw new ChatError('ROOM_EXISTS', `there is a room "${init.name}" already`)
  }

  /** Reads the room's current state. Rejects with `ROOM_UNKNOWN`. */
  static async open(init: RoomInit): Promise<Room> {
    const head = await init.log.head()
    if (head === undefined) throw new ChatError('ROOM_UNKNOWN', `there is no room "${init.name}"`)
    const room = new Room(init)
    await room.#begin(head)
    return room
  }

  async #begin(head: Head): Promise<void> {
    const { log, bookmark } = this.#init
    const from = Math.min(
      bookmark?.change ?? Number.POSITIVE_INFINITY,
      Math.max(0, head.changes - CHANGES_READ),
    )
    const all = await log.changes(from, head.changes)
    for (const [i, bytes] of all.entries()) {
      const number = from + i
      const isKnown = number === bookmark?.change && bytes !== undefined && hashOf(bytes) === bookmark.hash
      if (this.#epochs.length === 0) this.#trust(bytes, number)
      else {
        const epoch = this.#checkChange(bytes, number)
        if (epoch !== undefined) await this.#applyChange(epoch)
      }
      if (number === bookmark?.change && !isKnown) {
        throw replaced(this.name)
      }
    }
    if (this.#epochs.length === 0) throw new ChatError('ROOM_INVALID', `"${this.name}" cannot be read`)
    this.#head = head
    this.#idsFrom = head
  }

  /** Accepts a change without knowing the previous ones. */
  #trust(bytes: Uint8Array | undefined, number: number): void {
    const record = decodeRecord(bytes, { type: 'change', room: this.name, number })
    if (record === undefined || bytes === undefined || !isIn(record.membership, record.author)) return
    this.#epochs.push(this.#epochOf(record, bytes))
  }

  #epochOf(record: ChangeRecord, bytes: Uint8Array): Epoch {
    const { number, seals } = record
    const key = openSeal(this.#init.wallet, seals, `${this.name} ${number}`)
    return { number, record, key, hash: hashOf(bytes) }
  }

  get #epoch(): Epoch {
    const last = this.#epochs.at(-1)
    if (last === undefined) throw new Error('the room is empty')
    return last
  }

  get membership(): Membership {
    return this.#epoch.record.membership
  }

  get isMember(): boolean {
    return isIn(this.membership, this.#init.wallet.address)
  }

  /** Whether this wallet has left by its own wish. It stays a member until somebody else removes it. */
  get hasLeft(): boolean {
    if (this.isMember) return this.#goodbyes.has(this.#init.wallet.address)
    const change = this.#removal?.record.change
    return change?.type === 'remove' && change.goodbye !== undefined
  }

  /** The change that has ended this wallet's last stay, if it is over. */
  get #removal(): Epoch | undefined {
    const last = this.#epochs.findLastIndex(({ key }) => key !== undefined)
    return last === -1 || this.isMember ? undefined : this.#epochs[last + 1]
  }

  /** The number of the last change that this device has read. */
  get lastChange(): number {
    return this.#epoch.number
  }

  /** Where the part that this wallet can read ends. */
  get bookmark(): Bookmark {
    const removal = this.#removal?.record
    const { number, hash } = removal?.before ?? this.#epoch
    return { change: number, hash, messages: (removal ?? this.#head).messages }
  }

  /** The names under which the latest changes were made, oldest first. */
  get authors(): readonly { readonly address: string; readonly nick: string; readonly timeMs: number }[] {
    return this.#epochs.map((epoch) => {
      const { author, timeMs } = epoch.record
      return { address: author, nick: this.#bodyOfChange(epoch)?.nick ?? '', timeMs }
    })
  }

  /** Encrypts a value for the current members. Undefined if this wallet is not one of them. */
  seal(value: unknown, context: string): string | undefined {
    const { key, number } = this.#epoch
    return key && `${number} ${encrypt(value, key, `${this.name} ${context}`)}`
  }

  /** Undefined if it was sealed before this wallet joined, or not by a member. */
  unseal(text: string, context: string): unknown {
    const [number = '', sealed = ''] = text.split(' ')
    const epoch = this.#epochs.find((one) => String(one.number) === number)
    return epoch?.key && decrypt(sealed, epoch.key, `${this.name} ${context}`)
  }

  /** Two people see the same number only if MLS gave them the same key. Undefined until this device has entered. */
  get number(): string | undefined {
    return this.#group?.number
  }

  /** Runs one task at a time. */
  async #run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task)
    this.#last = result.catch(() => {})
    return await result
  }

  /** Waits for something new, and reads it. May return early. */
  async next(signal: AbortSignal): Promise<void> {
    const head = await this.#init.log.changed(this.#head, signal)
    await this.#run(async () => await this.#readTo(head))
  }

  async #catchUp(): Promise<void> {
    await this.#readTo((await this.#init.log.head()) ?? this.#head)
  }

  async #readTo(head: Head): Promise<void> {
    const { log } = this.#init
    const before = this.#head
    if (head.changes <= before.changes && head.messages <= before.messages) return
    const [changes, messages] = await Promise.all([
      log.changes(before.changes, head.changes),
      log.messages(before.messages, head.messages),
    ])
    const items: Item[] = []
    let at = before.messages
    const readMessages = (to: number): void => {
      for (; at < to; at += 1) items.push(...this.#applyMessage(messages[at - before.messages], at))
    }
    for (const [i, bytes] of changes.entries()) {
      const epoch = this.#checkChange(bytes, before.changes + i)
      if (epoch === undefined) continue
      readMessages(Math.min(epoch.record.messages, head.messages))
      items.push(...(await this.#applyChange(epoch)))
    }
    readMessages(head.messages)
    this.#advance(head, items)
  }

  #advance(head: Head, items: readonly Item[]): void {
    this.#head = head
    for (const item of items) this.#init.onItem(item)
  }

  #applyMessage(bytes: Uint8Array | undefined, number: number): readonly Item[] {
    const item = this.#messageOf(bytes, number, this.#epoch)
    if (item === undefined) return []
    this.#noteId(item)
    if (item.body.kind === 'goodbye') this.#noteGoodbye(item)
    return [item]
  }

  #noteId(record: Pick<Item, 'author' | 'id'> | undefined): void {
    if (record?.author === this.#init.wallet.address) this.#ids.add(record.id)
  }

  /** A member who enters again takes the goodbye back. Nobody leaves a direct chat, where it would be for good. */
  #noteGoodbye({ author, place, body }: Item): void {
    const member = this.members.find(({ address }) => address === author)
    const isBack = this.#epochs.some(
      ({ record }) =>
        record.change.type === 'enter' && record.author === author && record.messages > place[0],
    )
    if (this.#init.partner !== undefined || isBack || !member || !isGoodbye(this.name, member, body.text))
      return
    this.#goodbyes.set(author, body.text)
    // So that this device has to enter, if it joins again.
    if (author === this.#init.wallet.address) this.#group = undefined
  }

  #messageOf(bytes: Uint8Array | undefined, number: number, epoch: Epoch): Item | undefined {
    const record = decodeRecord(bytes, { type: 'message', room: this.name, number })
    if (record === undefined || epoch.key === undefined || record.epoch !== epoch.number) return undefined
    const { author, timeMs, id } = record
    if (!isIn(epoch.record.membership, author)) return undefined
    const body = bodyOf(decrypt(record.body, epoch.key, this.#context(author, 'message', number)))
    return (
      body && { type: 'message', place: [number, epoch.number], author, timeMs, address: author, body, id }
    )
  }

  #context(author: string, type: string, number: number): string {
    return `${this.name} ${author} ${type} ${number}`
  }

  /** Undefined if it is not a valid successor of the current epoch. */
  #checkChange(bytes: Uint8Array | undefined, number: number): Epoch | undefined {
    const record = decodeRecord(bytes, { type: 'change', room: this.name, number })
    if (record === undefined || bytes === undefined) return undefined
    const { author, change, before, messages } = record
    if (typeof change?.type !== 'string') return undefined
    const last = this.#epoch
    if (before?.number !== last.number || before.hash !== last.hash) return undefined
    if (!(messages >= last.record.messages)) return undefined
    const membership = membershipAfter(last.record.membership, { room: this.name, number, author, change })
    return membership && this.#epochOf({ ...record, membership }, bytes)
  }

  async #applyChange(epoch: Epoch): Promise<readonly Item[]> {
    return this.#beginEpoch(epoch, await this.#follow(epoch))
  }

  #beginEpoch(epoch: Epoch, group: Group | undefined): readonly Item[] {
    const { membership, change, author } = epoch.record
    this.#group = group
    this.#epochs.push(epoch)
    this.#noteId(epoch.record)
    const isBack = change.type === 'enter' && this.#goodbyes.delete(author)
    for (const address of this.#goodbyes.keys()) {
      if (!isIn(membership, address)) this.#goodbyes.delete(address)
    }
    return this.#itemsOf(epoch, isBack)
  }

  /**
   * The author of the change has sealed the key for us. This device also computes it by MLS. If the results differ, or
   * the device was removed, it continues with the sealed key, and enters again before it sends something.
   */
  async #follow({ record, key }: Epoch): Promise<Group | undefined> {
    if (this.#group === undefined || key === undefined) return undefined
    try {
      const commit = fromBase64(record.commit)
      const { author, isEntering, removed } = this.#group.describe(commit)
      const { change } = record
      const target = change.type === 'remove' ? change.address : change.type === 'enter' ? author : undefined
      const devices = this.#group.devices.filter((one) => one === target)
      const isRight =
        author === record.author &&
        isEntering === (change.type === 'enter') &&
        removed.every((owner) => owner === target) &&
        (change.type !== 'remove' || removed.length === devices.length)
      const group = isRight ? await this.#group.follow(commit) : undefined
      return group && toBase64(await group.key()) === toBase64(key) ? group : undefined
    } catch {
      return undefined
    }
  }

  #bodyOfChange({ number, record, key }: Epoch): Body | undefined {
    return key && bodyOf(decrypt(record.body, key, this.#context(record.author, 'change', number)))
  }

  /** `isBack`: the change takes its author's goodbye back. */
  #itemsOf(epoch: Epoch, isBack: boolean): readonly Item[] {
    const { number, record, key } = epoch
    const { author, change, timeMs, messages, membership } = record
    const address = 'address' in change ? change.address : author
    const joined =
      isBack || membership.members.some((member) => member.address === address && member.since === number)
    if (key === undefined && address !== this.#init.wallet.address) return []
    // After a goodbye, that is the item.
    if (!joined && (change.type !== 'remove' || change.goodbye !== undefined)) return []
    const body = this.#bodyOfChange(epoch)
    const nobody: Body = { nick: '', kind: 'change', text: '' }
    const place = [messages, number] as const
    return [{ type: joined ? 'joined' : 'left', place, author, timeMs, address, body: body ?? nobody }]
  }

  /**
   * Returns up to `count` messages before this one, and who joined and left around them, so adjacent pages overlap.
   * Goes back to where this wallet joined.
   */
  async history(before: number, count: number): Promise<{ items: readonly Item[]; hasMore: boolean }> {
    return await this.#run(async () => {
      const from = Math.max(0, before - count)
      while ((this.#epochs[0]?.record.messages ?? 0) > from && (await this.#readBack())) {}
      const messages = await this.#init.log.messages(from, before)
      const items: Item[] = []
      const leavers = new Set<string>()
      let isReadable = (this.#epochs[0]?.record.messages ?? 0) <= from
      for (const [i, epoch] of this.#epochs.entries()) {
        const to = Math.min(before, this.#epochs[i + 1]?.record.messages ?? before)
        const start = Math.max(from, epoch.record.messages)
        if (epoch.record.messages >= from && epoch.record.messages <= before)
          items.push(
            ...this.#itemsOf(
              epoch,
              epoch.record.change.type === 'enter' && leavers.delete(epoch.record.author),
            ),
          )
        if (epoch.key === undefined && start < to) isReadable = false
        for (let number = start; number < to; number += 1) {
          const item = this.#messageOf(messages[number - from], number, epoch)
          if (item !== undefined) items.push(item)
          if (item?.body.kind !== 'goodbye') continue
          this.#noteGoodbye(item)
          leavers.add(item.author)
        }
      }
      return { items, hasMore: from > 0 && isReadable }
    })
  }

  /** Goes back one epoch. Returns false where this wallet's stay begins. */
  async #readBack(): Promise<boolean> {
    const [first] = this.#epochs
    const before = first?.record.before
    if (before === undefined || first?.key === undefined) return false
    const [bytes] = await this.#init.log.changes(before.number, before.number + 1)
    const record = decodeRecord(bytes, { type: 'change', room: this.name, number: before.number })
    if (record === undefined || bytes === undefined || hashOf(bytes) !== before.hash) return false
    this.#epochs.unshift(this.#epochOf(record, bytes))
    return true
  }

  /** Becomes a member of an open room. Rejects with `NOT_ALLOWED`. */
  async enter(): Promise<void> {
    await this.post({ id: crypto.randomUUID(), kind: 'enter', text: '', after: this.bookmark })
  }

  /**
   * An append succeeds only at the end that this device has read. So if the post is not among the records up to there,
   * no earlier attempt has succeeded, and at most one that is still under way can.
   */
  async post(post: Post): Promise<void> {
    await this.#run(async () => {
      await this.#readIds(post.after)
      for (let i = 0; i < TRIES; i += 1) {
        await this.#catchUp()
        if (this.#ids.has(post.id) || (await this.#step(post))) return
      }
      throw new ChatError('ROOM_INVALID', `"${this.name}" is too busy`)
    })
  }

  /** Reads this wallet's ids back to a bookmark. Rejects if that is from another room of this name. */
  async #readIds(after: Bookmark | undefined): Promise<void> {
    const { log, wallet } = this.#init
    const { change = 0, messages = 0, hash } = after ?? {}
    if (hash !== undefined && !this.#epochs.some((epoch) => epoch.hash === hash)) {
      const [bytes] = await log.changes(change, change + 1)
      if (bytes === undefined || hashOf(bytes) !== hash) throw replaced(this.name)
    }
    const to = this.#idsFrom
    const from = { changes: Math.min(change, to.changes), messages: Math.min(messages, to.messages) }
    for (const type of ['change', 'message'] as const) {
      const table = `${type}s` as const
      for (const [i, bytes] of (await log[table](from[table], to[table])).entries()) {
        // Checking everybody's signatures would take long.
        if (!new TextDecoder().decode(bytes).includes(wallet.address)) continue
        this.#noteId(decodeRecord(bytes, { type, room: this.name, number: from[table] + i }))
      }
    }
    this.#idsFrom = from
  }

  /** Appends the post, or else the next record that must precede it. Returns whether the post is done. */
  async #step({ id, kind, text }: Post): Promise<boolean> {
    const { wallet, partner } = this.#init
    const member = this.members.find(({ address }) => address === wallet.address)
    if (kind === 'goodbye' && (member === undefined || this.hasLeft)) return true
    if (kind !== 'enter' && partner === undefined && this.hasLeft)
      throw new ChatError('NOT_ALLOWED', `you have left "${this.name}"`)
    const group = this.#group
    if (group === undefined) return (await this.#tryEnter()) && kind === 'enter'
    if (kind === 'enter') return true
    // A member who leaves cannot invalidate its own key, so others do that before they send anything.
    const [leaver] = this.#goodbyes
    if (leaver !== undefined)
      await this.#tryChange(group, { type: 'remove', address: leaver[0], goodbye: leaver[1] })
    // Stored direct chats can lack one side, who would never get the message.
    else if (partner !== undefined && !isIn(this.membership, partner))
      await this.#tryChange(group, { type: 'invite', address: partner })
    else if (kind === 'invite' || kind === 'remove')
      return await this.#tryChange(group, { type: kind, address: text }, id)
    else if (kind !== 'goodbye') return await this.#tryMessage(id, kind, text)
    else if (member) return await this.#tryMessage(id, kind, toBase64(goodbyeOf(this.name, member, wallet)))
    return false
  }

  /** This and the next three methods return false if another device was faster. */
  async #tryMessage(id: string, kind: Body['kind'], text: string): Promise<boolean> {
    const { wallet, log, partner, nick } = this.#init
    const { number: epoch, key } = this.#epoch
    if (key === undefined) throw notAMember(this.name)
    const { changes, messages: number } = this.#head
    const { address: author } = wallet
    const body = encrypt(
      { nick: nick(), kind, text } satisfies Body,
      key,
      this.#context(author, 'message', number),
    )
    const message = encodeRecord(
      { type: 'message', room: this.name, number, author, id, timeMs: Date.now(), epoch, body },
      wallet,
    )
    const ring = partner === undefined || partner === author ? [] : [partner]
    if (!(await log.append(this.#head, { message, ring }))) return false
    this.#advance({ changes, messages: number + 1 }, this.#applyMessage(message, number))
    return true
  }

  /** Adds this device to the group. */
  async #tryEnter(): Promise<boolean> {
    const change = { type: 'enter' } as const
    this.#expectAllowed(change)
    const door = (await this.#init.log.door(this.#epoch.number)) ?? new Uint8Array()
    // Otherwise it is forged.
    const doorway = hashOf(door) === this.#epoch.record.door ? decodeDoorway(door) : undefined
    return (
      doorway !== undefined &&
      (await this.#appendChange(change, await Group.enter(doorway, this.#init.wallet)))
    )
  }

  async #tryChange(group: Group, change: Change, id?: string): Promise<boolean> {
    this.#expectAllowed(change)
    return await this.#appendChange(
      change,
      await group.commit(change.type === 'remove' ? change.address : undefined),
      id,
    )
  }

  async #appendChange(
    change: Change,
    { group, commit }: { readonly group: Group; readonly commit: Uint8Array },
    id?: string,
  ): Promise<boolean> {
    const { wallet, log, nick } = this.#init
    const last = this.#epochs.at(-1)
    const { changes: number, messages } = this.#head
    const author = wallet.address
    const membership = membershipAfter(last?.record.membership, { room: this.name, number, author, change })
    if (membership === undefined) throw notAMember(this.name)
    const key = await group.key()
    const body: Body = { nick: nick(), kind: 'change', text: change.type }
    const addresses = membership.members.map(({ address }) => address)
    const door = await group.doorway()
    const record: ChangeRecord = {
      type: 'change',
      room: this.name,
      number,
      author,
      id,
      timeMs: Date.now(),
      change,
      membership,
      messages,
      before: last && { number: last.number, hash: last.hash },
      commit: toBase64(commit),
      door: hashOf(door),
      seals: sealKey(key, addresses, `${this.name} ${number}`),
      body: encrypt(body, key, this.#context(author, 'change', number)),
    }
    const bytes = encodeRecord(record, wallet)
    const append: Append = {
      change: bytes,
      door,
      about: aboutOf(membership),
      ring: change.type === 'create' ? change.with : change.type === 'invite' ? [change.address] : [],
    }
    if (!(await log.append(last && this.#head, append))) return false
    this.#advance({ changes: number + 1, messages }, this.#beginEpoch(this.#epochOf(record, bytes), group))
    return true
  }

  #expectAllowed(change: Change): void {
    const init = { room: this.name, number: this.#head.changes, author: this.#init.wallet.address, change }
    if (membershipAfter(this.membership, init) === undefined)
      throw new ChatError('NOT_ALLOWED', whyNot(this.membership, init))
  }

  /** The members who have not said goodbye. */
  get staying(): readonly Member[] {
    return this.members.filter(({ address }) => !this.#goodbyes.has(address))
  }

  get members(): readonly Member[] {
    return this.membership.members
  }
}

export function aboutOf({ description, isOpen, members }: Membership): string {
  return JSON.stringify({ description, isOpen, members: members.length })
}

function bodyOf(value: unknown): Body | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  const { nick, kind, text } = value as Partial<Body> // checked here
  if (typeof nick !== 'string' || typeof text !== 'string' || typeof kind !== 'string') return undefined
  return { nick: nick.slice(0, NICK_LENGTH_MAX), kind, text: text.slice(0, TEXT_LENGTH_MAX) }
}

function replaced(room: string): ChatError {
  return new ChatError('ROOM_INVALID', `the history of "${room}" was changed since you were here`)
}

export function notAMember(room: string): ChatError {
  return new ChatError('NOT_ALLOWED', `"${room}" is by invitation, and you have none`)
}
