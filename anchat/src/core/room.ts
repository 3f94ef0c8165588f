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
  /** People to notify of each message, even if they do not have the room open. */
  readonly ring?: readonly string[]
  readonly bookmark?: Bookmark | undefined
}

export interface RoomOptions {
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
    if (!(await room.#appendChange(change, { group, commit: new Uint8Array() }))) {
      throw new ChatError('ROOM_EXISTS', `there is a room "${init.name}" already`)
    }
    return room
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
    let from = Math.min(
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
        throw new ChatError('ROOM_INVALID', `the history of "${this.name}" was changed since you were here`)
      }
    }
    from = head.messages
    if (this.#epochs.length === 0) throw new ChatError('ROOM_INVALID', `"${this.name}" cannot be read`)
    this.#head = { changes: head.changes, messages: from }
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

  get messages(): number {
    return this.#head.messages
  }

  get bookmark(): Bookmark {
    const { number, hash } = this.#epoch
    return { change: number, hash, messages: this.#head.messages }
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

  /** Returns everything that has happened since the last call, in order. */
  async read(): Promise<readonly Item[]> {
    return await this.#run(async () => {
      const head = await this.#init.log.head()
      return head === undefined ? [] : await this.#readTo(head)
    })
  }

  /** Waits for something new. May return nothing. */
  async next(signal: AbortSignal): Promise<readonly Item[]> {
    const head = await this.#init.log.changed(this.#head, signal)
    return await this.#run(async () => await this.#readTo(head))
  }

  async #readTo(head: Head): Promise<readonly Item[]> {
    const { log } = this.#init
    const before = this.#head
    if (head.changes <= before.changes && head.messages <= before.messages) return []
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
    this.#head = head
    return items
  }

  #applyMessage(bytes: Uint8Array | undefined, number: number): readonly Item[] {
    const item = this.#messageOf(bytes, number, this.#epoch)
    if (item?.body.kind === 'goodbye') {
      const member = this.membership.members.find(({ address }) => address === item.author)
      if (member && isGoodbye(this.name, member, item.body.text))
        this.#goodbyes.set(item.author, item.body.text)
      return []
    }
    return item === undefined ? [] : [item]
  }

  #messageOf(bytes: Uint8Array | undefined, number: number, epoch: Epoch): Item | undefined {
    const record = decodeRecord(bytes, { type: 'message', room: this.name, number })
    if (record === undefined || epoch.key === undefined || record.epoch !== epoch.number) return undefined
    const { author, timeMs } = record
    if (!isIn(epoch.record.membership, author)) return undefined
    const body = bodyOf(decrypt(record.body, epoch.key, this.#context(author, 'message', number)))
    return body && { type: 'message', place: [number, epoch.number], author, timeMs, address: author, body }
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
    const { membership } = epoch.record
    this.#group = await this.#follow(epoch)
    this.#epochs.push(epoch)
    for (const address of this.#goodbyes.keys()) {
      if (!isIn(membership, address)) this.#goodbyes.delete(address)
    }
    return this.#itemsOf(epoch)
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

  #itemsOf({ number, record, key }: Epoch): readonly Item[] {
    const { author, change, timeMs, messages, membership } = record
    const address = 'address' in change ? change.address : author
    const joined = membership.members.some((member) => member.address === address && member.since === number)
    if (key === undefined && address !== this.#init.wallet.address) return []
    if (!joined && change.type !== 'remove') return []
    const body = key && bodyOf(decrypt(record.body, key, this.#context(author, 'change', number)))
    const nobody: Body = { nick: '', kind: 'change', text: '' }
    const place = [messages, number] as const
    // The member who left is not the author of this change.
    if (change.type === 'remove' && change.goodbye !== undefined) {
      return [{ type: 'left', place, author: address, timeMs, address, body: nobody }]
    }
    return [{ type: joined ? 'joined' : 'left', place, author, timeMs, address, body: body ?? nobody }]
  }

  /** Returns up to `count` messages before this one, and who joined and left. Goes back to where this wallet joined. */
  async history(before: number, count: number): Promise<{ items: readonly Item[]; hasMore: boolean }> {
    return await this.#run(async () => {
      const from = Math.max(0, before - count)
      while ((this.#epochs[0]?.record.messages ?? 0) > from && (await this.#readBack())) {}
      const messages = await this.#init.log.messages(from, before)
      const items: Item[] = []
      let isReadable = true
      for (const [i, epoch] of this.#epochs.entries()) {
        const to = Math.min(before, this.#epochs[i + 1]?.record.messages ?? before)
        const start = Math.max(from, epoch.record.messages)
        if (epoch.record.messages >= from && epoch.record.messages < before)
          items.push(...this.#itemsOf(epoch))
        if (epoch.key === undefined && start < to) isReadable = false
        for (let number = start; number < to; number += 1) {
          const item = this.#messageOf(messages[number - from], number, epoch)
          if (item !== undefined && item.body.kind !== 'goodbye') items.push(item)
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

  /** Resolves with everything that has happened meanwhile, up to this message. */
  async send(kind: Body['kind'], text: string): Promise<readonly Item[]> {
    if (text.length > TEXT_LENGTH_MAX) {
      throw new ChatError('MESSAGE_TOO_LARGE', `a message has up to ${TEXT_LENGTH_MAX} characters`)
    }
    return await this.#run(async () => {
      const items = [...(await this.#enter())]
      for (let i = 0; i < TRIES; i += 1) {
        items.push(...(await this.#finishGoodbyes()))
        const sent = await this.#appendMessage({ nick: this.#init.nick(), kind, text })
        // The message is sent even if it cannot be read back now. `next` then returns it.
        if (sent) return [...items, ...(await this.#readTo(sent).catch(() => []))]
        items.push(...(await this.#catchUp()))
      }
      throw busy(this.name)
    })
  }

  async #appendMessage(body: Body): Promise<Head | undefined> {
    const { wallet, log, ring = [] } = this.#init
    const { number: epoch, key } = this.#epoch
    if (key === undefined) throw notAMember(this.name)
    const { changes, messages: number } = this.#head
    const { address: author } = wallet
    const context = this.#context(author, 'message', number)
    const message = encodeRecord(
      {
        type: 'message',
        room: this.name,
        number,
        author,
        timeMs: Date.now(),
        epoch,
        body: encrypt(body, key, context),
      },
      wallet,
    )
    const isSent = await log.append(this.#head, { message, ring })
    return isSent ? { changes, messages: number + 1 } : undefined
  }

  async #catchUp(): Promise<readonly Item[]> {
    const head = await this.#init.log.head()
    return head === undefined ? [] : await this.#readTo(head)
  }

  /** Becomes a member of an open room. Rejects with `NOT_ALLOWED`. */
  async enter(): Promise<readonly Item[]> {
    return await this.#run(async () => await this.#enter())
  }

  /** Adds this device to the group, unless it is already there. */
  async #enter(): Promise<readonly Item[]> {
    const { log, wallet } = this.#init
    const items: Item[] = []
    for (let i = 0; i < TRIES && this.#group === undefined; i += 1) {
      items.push(...(await this.#catchUp()))
      const { membership } = this.#epoch.record
      const init = { room: this.name, number: this.#head.changes, author: wallet.address }
      if (membershipAfter(membership, { ...init, change: { type: 'enter' } }) === undefined) {
        throw notAMember(this.name)
      }
      const door = (await log.door(this.#epoch.number)) ?? new Uint8Array()
      // Otherwise it is forged.
      const doorway = hashOf(door) === this.#epoch.record.door ? decodeDoorway(door) : undefined
      if (doorway === undefined) continue
      const entered = await Group.enter(doorway, wallet)
      items.push(...((await this.#appendChange({ type: 'enter' }, entered)) ?? []))
    }
    if (this.#group === undefined) throw busy(this.name)
    return items
  }

  async invite(address: string): Promise<readonly Item[]> {
    return await this.#change({ type: 'invite', address })
  }

  async remove(address: string): Promise<readonly Item[]> {
    return await this.#change({ type: 'remove', address })
  }

  async #change(change: Change): Promise<readonly Item[]> {
    return await this.#run(async () => {
      const items = [...(await this.#enter())]
      for (let i = 0; i < TRIES; i += 1) {
        const done = await this.#tryChange(change)
        if (done !== undefined) return [...items, ...done]
        items.push(...(await this.#catchUp()), ...(await this.#enter()))
      }
      throw busy(this.name)
    })
  }

  /** Undefined if another device was faster. */
  async #tryChange(change: Change): Promise<readonly Item[] | undefined> {
    const init = { room: this.name, number: this.#head.changes, author: this.#init.wallet.address, change }
    if (membershipAfter(this.membership, init) === undefined) throw notAllowed(change, this.membership)
    const made = await this.#group?.commit(change.type === 'remove' ? change.address : undefined)
    return made && (await this.#appendChange(change, made))
  }

  /** A member who leaves cannot invalidate its own key, so others do that before they send anything. */
  async #finishGoodbyes(): Promise<readonly Item[]> {
    const items: Item[] = []
    for (const [address, goodbye] of this.#goodbyes) {
      if (address === this.#init.wallet.address) continue
      items.push(...((await this.#tryChange({ type: 'remove', address, goodbye })) ?? []))
    }
    return items
  }

  async leave(): Promise<void> {
    const { wallet } = this.#init
    const member = this.membership.members.find(({ address }) => address === wallet.address)
    if (member === undefined) return
    await this.send('goodbye', toBase64(goodbyeOf(this.name, member, wallet)))
  }

  /** Undefined if another device was faster. */
  async #appendChange(
    change: Change,
    { group, commit }: { readonly group: Group; readonly commit: Uint8Array },
  ): Promise<readonly Item[] | undefined> {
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
    if (!(await log.append(last && this.#head, append))) return undefined
    const epoch = this.#epochOf(record, bytes)
    this.#epochs.push(epoch)
    this.#group = group
    this.#head = { changes: number + 1, messages }
    if (change.type === 'remove') this.#goodbyes.delete(change.address)
    return this.#itemsOf(epoch)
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

function busy(room: string): ChatError {
  return new ChatError('ROOM_INVALID', `"${room}" is too busy; nothing was sent`)
}

export function notAMember(room: string): ChatError {
  return new ChatError('NOT_ALLOWED', `"${room}" is by invitation, and you have none`)
}

function notAllowed(change: Change, { members }: Membership): ChatError {
  if (change.type === 'invite' && members.some(({ address }) => address === change.address)) {
    return new ChatError('NOT_ALLOWED', 'they are in this room already')
  }
  return new ChatError('NOT_ALLOWED', 'only the member who has been in the room longest can do this')
}
