/** Applies a group of commands to streams. Like `command-group.ts`, it works without any I/O. */

import { keyText } from '../keys.ts'
import type { KvDatabaseOperation } from '../leveldb/database.ts'
import { addChecksum, encodeStored, recordCrc, takeChecksum } from '../record.ts'
import {
  addRecord,
  deadlineOfHead,
  decodeHead,
  encodeHead,
  firstOffset,
  newHead,
  type StreamHead,
  trim,
} from '../streams/stream-head.ts'
import { decodeContent, encodeContent, headKey, recordKeys, streamOfHead } from '../streams/stream-keys.ts'
import type {
  KvResult,
  StreamCommand,
  StreamLimits,
  StreamName,
  StreamOperation,
  StreamRecord,
} from '../types.ts'
import type { StreamChange } from './stored-streams.ts'
import type { TouchedKey } from './touched-key.ts'

/** The log entry that makes a change. */
export interface StreamMoment {
  readonly index: number
  /** Log time. */
  readonly nowMs: number
}

export class StreamUpdates {
  readonly #touch: (storedKey: Uint8Array) => TouchedKey
  readonly #streams = new Map<string, OpenStream>()
  /** New records by stored key. */
  readonly #added = new Map<string, { readonly key: Uint8Array; readonly value: Uint8Array }>()
  readonly #removed: Uint8Array[] = []
  #sum = 0

  constructor(touch: (storedKey: Uint8Array) => TouchedKey) {
    this.#touch = touch
  }

  /** Opens a stream for this command group. Call this before it runs; the stream is usable once its head is read. */
  open(name: StreamName): OpenStream {
    const storedKey = headKey(name)
    const text = keyText(storedKey)
    const known = this.#streams.get(text)
    if (known !== undefined) return known
    const stream = new OpenStream(this.#touch(storedKey), {
      add: (offset, index, content) => this.#add(keyOf(offset), index, content),
      remove: (from, to, checksum) => {
        for (let offset = from; offset < to; offset++) this.#remove(keyOf(offset))
        this.#sum = takeChecksum(this.#sum, checksum)
      },
    })
    // Compute the record keys lazily. Every command group opens its namespace's key history stream, but that stream
    // rarely exists.
    let keys: ReturnType<typeof recordKeys> | undefined
    const keyOf = (offset: number): Uint8Array => {
      keys ??= recordKeys(name)
      return keys(offset)
    }
    this.#streams.set(text, stream)
    return stream
  }

  openHead(storedKey: Uint8Array): OpenStream {
    return this.open(streamOfHead(storedKey))
  }

  /** Describes how the command group has changed each stream. Call this after `writes`. */
  changes(): StreamChange[] {
    return [...this.#streams].flatMap(([name, stream]) => {
      const change = stream.change
      return change === undefined ? [] : [{ name, ...change }]
    })
  }

  #add(key: Uint8Array, index: number, content: Uint8Array): number {
    const value = encodeStored(key, { revision: index, value: content }, undefined)
    this.#added.set(keyText(key), { key, value })
    this.#sum = addChecksum(this.#sum, recordCrc(value))
    return recordCrc(value)
  }

  #remove(key: Uint8Array): void {
    // A record that this command group added is not stored yet, so dropping the pending write is enough.
    if (!this.#added.delete(keyText(key))) this.#removed.push(key)
  }

  /**
   * Returns the writes and deletes of stream records, and the resulting change in the sum of all checksums. Stream
   * heads are not included: they are written with the command group's other touched keys.
   */
  writes(): { readonly operations: KvDatabaseOperation[]; readonly sum: number } {
    for (const stream of this.#streams.values()) stream.finish()
    const operations: KvDatabaseOperation[] = this.#removed.map((key) => ({ type: 'del', key }))
    for (const { key, value } of this.#added.values()) operations.push({ type: 'put', key, value })
    return { operations, sum: this.#sum }
  }
}

interface Records {
  /** Adds a record, and returns its checksum. */
  add(offset: number, index: number, content: Uint8Array): number
  remove(from: number, to: number, checksum: number): void
}

export class OpenStream {
  readonly #touched: TouchedKey
  readonly #records: Records
  #head: StreamHead | undefined
  #isRead = false
  /** The index of the last log entry in this command group that changed the stream, or 0. */
  #changed = 0
  #added: StreamRecord[] = []

  constructor(touched: TouchedKey, records: Records) {
    touched.compared = true // so that the head's value is loaded
    this.#touched = touched
    this.#records = records
  }

  get #current(): StreamHead | undefined {
    if (!this.#isRead) {
      const { entry } = this.#touched
      this.#head = entry && decodeHead(entry.value)
      this.#isRead = true
    }
    return this.#head
  }

  /** How the command group has changed the stream. */
  get change(): Omit<StreamChange, 'name'> | undefined {
    return this.#changed === 0 ? undefined : { head: this.#head, added: this.#added }
  }

  get exists(): boolean {
    return this.#current !== undefined
  }

  /** Creates the stream, or changes its limits. Without limits, deletes it with all its records. */
  keep(limits: StreamLimits | undefined, moment: StreamMoment): void {
    const head = this.#current
    if (limits === undefined) {
      this.dropGroups(Infinity, moment)
      this.#head = undefined
      this.#added = []
      return
    }
    if (head === undefined) this.#head = newHead(limits, moment.index)
    else head.limits = limits
    this.trim(moment)
  }

  /** Removes the oldest groups of records. */
  dropGroups(count: number, { index }: StreamMoment): void {
    const head = this.#current
    if (head === undefined) return
    this.#changed = index
    const removed = head.groups.splice(0, count)
    for (const [i, { first, checksum, lastIndex }] of removed.entries()) {
      this.#records.remove(first, removed[i + 1]?.first ?? firstOffset(head), checksum)
      head.since = lastIndex
    }
  }

  /**
   * Deletes the whole stream if it has at most `recordsMax` records. Otherwise deletes only its oldest group of
   * records.
   */
  shrink(recordsMax: number, moment: StreamMoment): void {
    const head = this.#current
    if (head !== undefined && head.next - firstOffset(head) > recordsMax) this.dropGroups(1, moment)
    else this.keep(undefined, moment)
  }

  /** Appends a record with the timestamp `timeMs`. Does nothing if the stream does not exist. */
  append(data: Uint8Array, timeMs: number, moment: StreamMoment): void {
    const head = this.#current
    if (head === undefined) return
    const { index, nowMs } = moment
    const content = encodeContent(timeMs, data)
    const checksum = this.#records.add(head.next, index, content)
    this.#added.push({ index, offset: head.next, ...decodeContent(content) })
    addRecord(head, { index, nowMs, checksum, bytes: data.byteLength })
    this.trim(moment)
  }

  /** Removes the records that exceed the stream's retention limits. */
  trim({ index, nowMs }: StreamMoment): void {
    const head = this.#current
    if (head === undefined) return
    this.#changed = index
    for (const { first, end, checksum } of trim(head, nowMs)) this.#records.remove(first, end, checksum)
  }

  /** Writes the stream's head if it has changed. Call this once, after the last change. */
  finish(): void {
    if (this.#changed === 0) return
    const head = this.#head
    if (head === undefined) this.#touched.write(undefined, this.#changed)
    else this.#touched.write(encodeHead(head), this.#changed, deadlineOfHead(head))
  }
}

interface PlannedStream {
  readonly operation: StreamOperation
  readonly stream: OpenStream
}

/** Plans a command of a durable topic, before the command group runs. Returns a function that runs the command. */
export function planStreams(
  updates: StreamUpdates,
  { namespace, operations }: StreamCommand,
): (moment: StreamMoment, timeMs: number) => KvResult {
  const plan = operations.map((operation): PlannedStream => {
    return { operation, stream: updates.open({ namespace, name: operation.stream }) }
  })
  return (moment, timeMs) => runStreamCommand(plan, moment, timeMs)
}

function runStreamCommand(plan: readonly PlannedStream[], moment: StreamMoment, timeMs: number): KvResult {
  for (const { operation, stream } of plan) {
    if (operation.kind === 'append' && operation.orKeep === undefined && !stream.exists) {
      const message = 'the topic is not kept; nothing was stored'
      return { kind: 'invalid', code: 'PUBSUB_NOT_KEPT', message }
    }
  }
  for (const { operation, stream } of plan) {
    if (operation.kind === 'keep') stream.keep(operation.limits, moment)
    else {
      if (!stream.exists) stream.keep(operation.orKeep, moment)
      stream.append(operation.data, timeMs, moment)
    }
  }
  return { kind: 'applied', revision: moment.index, existed: [] }
}
