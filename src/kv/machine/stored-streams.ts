/** The streams of a machine: which ones exist, their cached heads and records, and reading them. */

import { keyText } from '../keys.ts'
import { readStream } from '../streams/read-stream.ts'
import { firstOffset, type StreamHead } from '../streams/stream-head.ts'
import { headKey, isHeadKey, isHeadOf, kindOfHead, streamOfHead } from '../streams/stream-keys.ts'
import type { KvEntry, KvStreams, StreamName, StreamPage, StreamQuery, StreamRecord } from '../types.ts'
import type { KeyWatchers } from './key-watchers.ts'
import type { RunningDatabase } from './running-database.ts'
import type { TouchedKey } from './touched-key.ts'

export class StoredStreams implements KvStreams {
  readonly knownHeads = new KnownHeads()
  /** Whether a namespace is deleted, and so reads as empty. See `KvMachineComponents`. */
  isDeleted: ((namespace: string) => boolean) | undefined
  readonly #database: RunningDatabase
  readonly #watchers: KeyWatchers
  readonly #appliedIndex: () => number
  /** The stored key of every stream's head (its summary record), as strings. */
  #heads = new Set<string>()
  /** The number of streams of each namespace and kind. */
  readonly #kinds = new Map<string, number>()
  readonly #recent = new RecentRecords()

  constructor(database: RunningDatabase, watchers: KeyWatchers, appliedIndex: () => number) {
    this.#database = database
    this.#watchers = watchers
    this.#appliedIndex = appliedIndex
  }

  has(stream: StreamName): boolean {
    return this.#heads.has(keyText(headKey(stream)))
  }

  hasAny(namespace: string, kind: string): boolean {
    return this.#kinds.has(`${namespace}:${kind}`)
  }

  names(namespace: string): readonly string[] {
    if (this.isDeleted?.(namespace)) return []
    const prefix = keyText(headKey({ namespace, name: '' }))
    const keys = [...this.#heads].filter((key) => key.startsWith(prefix))
    return keys.map((key) => streamOfHead(Buffer.from(key, 'latin1')).name)
  }

  size(prefix?: string): number {
    if (prefix === undefined) return this.#heads.size
    return [...this.#heads].filter((key) => isHeadOf(key, prefix)).length
  }

  read(stream: StreamName, query: StreamQuery): Promise<StreamPage | undefined> {
    return this.#database.read(async (db, restoring) => {
      if (this.isDeleted?.(stream.namespace)) return undefined
      // During a restore, reads see the previous state, whose index is no longer known.
      const appliedIndex = restoring === undefined ? this.#appliedIndex() : 0
      const recent =
        restoring === undefined && this.#recent.read(keyText(headKey(stream)), query, appliedIndex)
      if (recent) return recent
      const { snapshot, release } = this.#database.hold(db)
      try {
        return await readStream({ db, snapshot, appliedIndex }, stream, query)
      } finally {
        release()
      }
    })
  }

  watch(stream: StreamName, wake: () => void): () => void {
    return this.#watchers.add(keyText(headKey(stream)), wake)
  }

  /** Call this when a command group has been written to the database. */
  changed(changes: readonly StreamChange[]): void {
    for (const change of changes) this.#recent.changed(change)
  }

  /** Call this for every key of a command group that has been written to the database. */
  see(touched: TouchedKey): void {
    this.knownHeads.see(touched)
    const { name, written, present } = touched
    if (!written || !isHeadKey(name) || present === this.#heads.has(name)) return
    if (present) this.#heads.add(name)
    else this.#heads.delete(name)
    this.#count(name, present ? 1 : -1)
  }

  #count(head: string, change: number): void {
    const kind = kindOfHead(head)
    const count = (this.#kinds.get(kind) ?? 0) + change
    if (count === 0) this.#kinds.delete(kind)
    else this.#kinds.set(kind, count)
  }

  /** Call this after the database's content was replaced. `heads` are the keys of all stream heads, from `readHeads`. */
  replaced(heads: Set<string>): void {
    this.#heads = heads
    this.#kinds.clear()
    for (const head of heads) this.#count(head, 1)
    this.knownHeads.clear()
    this.#recent.clear()
  }
}

const HEADS_MAX = 1_000

/** Caches each stream's head (its summary record), which every append needs. */
export class KnownHeads {
  /** The cached heads, by stored key as a string. Most recently used last. */
  readonly #entries = new Map<string, KvEntry>()

  entry(name: string): KvEntry | undefined {
    return this.#entries.get(name)
  }

  /** Call this for every key of a command group that has been written to the database. */
  see({ name, entry }: TouchedKey): void {
    if (!isHeadKey(name)) return
    this.#entries.delete(name)
    if (entry === undefined) return
    this.#entries.set(name, entry)
    evictOldest(this.#entries, HEADS_MAX)
  }

  clear(): void {
    this.#entries.clear()
  }
}

/** The most records cached per stream. Subscribers that are further behind read from the database. */
const RECORDS_MAX = 4_000
const BYTES_MAX = 256 * 1024
const STREAMS_MAX = 64

/** How a group of commands has changed a stream. */
export interface StreamChange {
  /** The stored key of the stream's head, as a string. */
  readonly name: string
  /** The stream's new head, or undefined if the stream was deleted. */
  readonly head: StreamHead | undefined
  readonly added: readonly StreamRecord[]
}

interface Recent {
  head: StreamHead | undefined
  /** All records added after index `after`. */
  records: StreamRecord[]
  bytes: number
  /** The log index after which the cache has every record. */
  after: number
}

/**
 * Caches the newest records of streams that are being read, so that subscribers need not read them from the database,
 * which takes several steps.
 */
class RecentRecords {
  /** Each stream's cached records, by its head's key as a string. Most recently read last. */
  readonly #streams = new Map<string, Recent>()

  /**
   * Reads a page from the cache. On a miss, returns undefined and starts caching the stream's new records. Everything
   * up to `appliedIndex` must be applied.
   */
  read(name: string, { after, limit, bytesMax }: StreamQuery, appliedIndex: number): StreamPage | undefined {
    if (after === undefined) return undefined
    const recent = this.#streams.get(name) ?? { head: undefined, records: [], bytes: 0, after: appliedIndex }
    this.#streams.delete(name)
    this.#streams.set(name, recent)
    evictOldest(this.#streams, STREAMS_MAX)
    const { head, records } = recent
    if (head === undefined || after.offset !== undefined) return undefined
    if (after.index < recent.after || after.index < head.since) return undefined
    const page: StreamRecord[] = []
    let bytes = 0
    for (const record of laterThan(records, after.index)) {
      // Never split the records of one log entry across pages.
      if ((page.length >= limit || bytes >= bytesMax) && record.index !== page.at(-1)?.index) break
      page.push(record)
      bytes += record.data.byteLength
    }
    const last = page.at(-1)
    const isAll = last === undefined || last.offset === head.next - 1
    return {
      records: page,
      first: firstOffset(head),
      next: head.next,
      since: head.since,
      limits: head.limits,
      isComplete: true,
      through: isAll ? Math.max(appliedIndex, last?.index ?? 0) : last.index,
    }
  }

  /** Call this when a command group has been written to the database. */
  changed({ name, head, added }: StreamChange): void {
    const recent = this.#streams.get(name)
    if (recent === undefined) return
    if (head === undefined) {
      this.#streams.delete(name)
      return
    }
    recent.head = head
    for (const record of added) {
      recent.records.push(record)
      recent.bytes += record.data.byteLength
    }
    if (recent.records.length <= RECORDS_MAX && recent.bytes <= BYTES_MAX) return
    // Evict the older half of the records, so that eviction is rare. Records of one log entry stay together.
    const { index } = recent.records[Math.floor(recent.records.length / 2)] as StreamRecord // not empty
    recent.records = [...laterThan(recent.records, index)]
    recent.bytes = recent.records.reduce((sum, { data }) => sum + data.byteLength, 0)
    recent.after = index
  }

  clear(): void {
    this.#streams.clear()
  }
}

function* laterThan(records: readonly StreamRecord[], index: number): Generator<StreamRecord, void> {
  let low = 0
  let high = records.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((records[middle] as StreamRecord).index <= index) low = middle + 1
    else high = middle
  }
  for (let at = low; at < records.length; at++) yield records[at] as StreamRecord
}

function evictOldest(cache: Map<string, unknown>, sizeMax: number): void {
  if (cache.size > sizeMax) cache.delete(cache.keys().next().value as string)
}
