/**
 * Saves round trips to the database, each of which costs as much as the rest of a command:
 * - Writes are buffered. Nothing depends on them being stored immediately: the Raft log has every command, and replays
 * them if the process ends first. Reads and snapshots include buffered writes.
 * - Concurrent reads of single keys are batched, and small values are cached until their key is written.
 * - A Bloom filter knows which keys may exist, so a new key needs no lookup.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { assert } from '../../base/index.ts'
import { ALL_NAMESPACES, isInRange, type KeyRange, keyText } from '../keys.ts'
import type { FreeSpaceStep } from '../types.ts'
import {
  eraseDatabase,
  type KvCheckpoint,
  type KvCheckpoints,
  type KvDatabase,
  type KvDatabaseIteratorOptions,
  type KvDatabaseOperation,
  type KvDatabaseReadOptions,
  type KvDatabaseSnapshot,
} from './database.ts'

const BUFFERED_KEYS_MAX = 256
const BUFFERED_BYTES_MAX = 256 * 1024
/** During a checkpoint, up to this many bytes are buffered before writers block. */
const HELD_BYTES_MAX = 16 * 1024 * 1024

const CACHED_KEYS_MAX = 4_096
/** The size limit for a cached key and its value together. */
const CACHED_ENTRY_BYTES_MAX = 2_048

/** Sentinel keys that sort before and after all others. */
const BOUNDS = [Uint8Array.of(0), Uint8Array.of(0xff)] as const
const IDLE_POLL_MS = 5

/** The last operation on each key, by the key as text. */
type WriteBuffer = Map<string, KvDatabaseOperation>

interface BatchedRead {
  readonly keys: Uint8Array[]
  readonly values: Promise<(Uint8Array | undefined)[]>
}

export function buffered(database: () => KvDatabase): () => KvDatabase {
  return () => new BufferedDatabase(database())
}

class BufferedSnapshot implements KvDatabaseSnapshot {
  readonly taken: Promise<KvDatabaseSnapshot>

  readonly #users: Map<object, number>

  constructor(taken: Promise<KvDatabaseSnapshot>, users: Map<object, number>) {
    this.#users = users.set(this, performance.now())
    this.taken = taken
    taken.catch(() => {}) // readers of the snapshot get the error
  }

  async close(): Promise<void> {
    await (await this.taken).close()
    this.#users.delete(this)
  }
}

class BufferedDatabase implements KvDatabase {
  readonly #db: KvDatabase
  #buffer: WriteBuffer = new Map()
  #bufferBytes = 0
  /** The buffers that are being written, oldest first. */
  readonly #flushing: WriteBuffer[] = []
  /** Resolves when the buffers in `#flushing` are written, and all requested snapshots are taken. */
  #settled: Promise<unknown> = Promise.resolve()
  /** The number of checkpoints in progress. */
  #copying = 0
  /** The error of a failed write, after which no write is attempted. */
  #failure: unknown
  /** The open snapshots and iterators, and when each was opened. They would not survive reopening. */
  readonly #users = new Map<object, number>()
  #reopening: Promise<unknown> | undefined

  readonly #keys = new KeyFilter()
  /** Whether the Bloom filter contains every key of all namespaces. */
  #knowsKeys = false
  /** The pending batch of single-key reads. */
  #read: BatchedRead | undefined
  /**
   * The read cache, keyed by the key as a string. It includes reads in flight, so that a concurrent write invalidates
   * them too.
   */
  readonly #cache = new Map<string, Promise<Uint8Array | undefined>>()

  constructor(db: KvDatabase) {
    this.#db = db
  }

  open(): Promise<void> {
    return this.#db.open()
  }

  async close(): Promise<void> {
    await this.#flush().catch(() => {}) // replaying the Raft log restores any lost writes
    await this.#db.close()
    this.#cache.clear()
  }

  async destroy(): Promise<void> {
    this.#buffer = new Map()
    await eraseDatabase(this.#db)
  }

  async checkFiles(): Promise<void> {
    await this.#db.checkFiles?.()
  }

  /**
   * Forces LevelDB to rewrite every file. A compaction only rewrites a file if a file in the level above overlaps its
   * key range. So this writes the sentinel keys in {@link BOUNDS} and reopens the database, which flushes them into a
   * top-level file that overlaps all others. It does so for two compactions: the first merges all levels, and the
   * second rewrites the whole last level.
   */
  async rewrite(signal: AbortSignal): Promise<void> {
    for (const type of ['put', 'put', 'del'] as const) {
      await this.batch(
        BOUNDS.map((key) => ({ type, key, value: key })),
        { sync: false },
      )
      while (this.#users.size > 0) await sleep(IDLE_POLL_MS, undefined, { signal })
      this.#reopening = this.#flush().then(() => this.#db.reopen?.())
      this.#settled = this.#reopening
      await this.#reopening
      this.#reopening = undefined
      if (type === 'put') await this.#db.compact?.(...BOUNDS)
    }
  }

  async freeSpace(step: FreeSpaceStep, sinceMs: number): Promise<boolean> {
    // A snapshot holds values, but no files.
    const users = [...this.#users].filter(
      ([user]) => step === 'compact' || !(user instanceof BufferedSnapshot),
    )
    if (users.some(([, openedMs]) => openedMs <= sinceMs)) return false
    await this.#flush() // the latest deletions are still in the buffer
    // Every compaction ends by deleting unused files, even one of an empty range.
    await this.#db.compact?.(BOUNDS[0], BOUNDS[step === 'compact' ? 1 : 0])
    return true
  }

  get checkpoints(): KvCheckpoints | undefined {
    const { checkpoints } = this.#db
    return checkpoints && { ...checkpoints, take: (index) => this.#take(checkpoints, index) }
  }

  /**
   * Takes a checkpoint. The database blocks writes while it is being copied, so the write buffer may grow larger
   * meanwhile.
   */
  #take(checkpoints: KvCheckpoints, index: number): KvCheckpoint {
    const taken = this.#flush().then(() => checkpoints.take(index))
    this.#settled = taken
    this.#copying++
    const copied = taken
      .then((checkpoint) => checkpoint.copied)
      .finally(() => {
        this.#copying--
      })
    copied.catch(() => {}) // `durable` reports the error
    return { copied, durable: taken.then((checkpoint) => checkpoint.durable) }
  }

  async batch(operations: KvDatabaseOperation[], options: { sync: boolean }): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    if (options.sync) {
      for (const { key } of operations) this.#keys.add(keyText(key))
      await this.#flush()
      await this.#db.batch(operations, options)
      this.#cache.clear()
      return
    }
    for (const operation of operations) {
      const name = keyText(operation.key)
      this.#buffer.set(name, operation)
      this.#cache.delete(name)
      this.#bufferBytes += name.length
      if (operation.type === 'del') continue
      this.#bufferBytes += operation.value.byteLength
      this.#keys.add(name)
    }
    if (this.#buffer.size < BUFFERED_KEYS_MAX && this.#bufferBytes < BUFFERED_BYTES_MAX) return
    if (this.#copying > 0 && this.#bufferBytes < HELD_BYTES_MAX) return
    // Backpressure: the database may be slower than its writers.
    await this.#settled
    void this.#flush()
  }

  async get(key: Uint8Array, { snapshot }: KvDatabaseReadOptions): Promise<Uint8Array | undefined> {
    if (snapshot !== undefined) return await this.#db.get(key, { snapshot: await takenOf(snapshot) })
    const name = keyText(key)
    const value = await (this.#cache.get(name) ?? this.#readAndCache(key, name))
    return value && new Uint8Array(value) // copied, because callers may mutate it
  }

  #readAndCache(key: Uint8Array, name: string): Promise<Uint8Array | undefined> {
    this.#read ??= this.#batchReads()
    const at = this.#read.keys.push(key) - 1
    const reading = this.#read.values.then((values) => values[at])
    if (this.#cache.size >= CACHED_KEYS_MAX) this.#cache.clear()
    this.#cache.set(name, reading)
    const evict = (): boolean => this.#cache.delete(name)
    reading.then((value) => name.length + (value?.length ?? 0) > CACHED_ENTRY_BYTES_MAX && evict(), evict)
    return reading
  }

  /**
   * Collects single-key reads until the next microtask. Reads that waited for the same event, such as a read index,
   * arrive back to back, and so share a batch.
   */
  #batchReads(): BatchedRead {
    const keys: Uint8Array[] = []
    const values = Promise.resolve().then(() => {
      this.#read = undefined
      return this.getMany(keys)
    })
    return { keys, values }
  }

  getMany(keys: Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#lookUp(
      keys,
      // A copy, because callers may change what they have read.
      (operation) => (operation?.type === 'put' ? new Uint8Array(operation.value) : undefined),
      (rest) => this.#db.getMany(rest),
    )
  }

  hasMany(keys: Uint8Array[]): Promise<boolean[]> {
    return this.#lookUp(
      keys,
      (operation) => operation?.type === 'put',
      (rest) => this.#db.hasMany(rest),
    )
  }

  /**
   * Looks up keys in memory first, and calls `read` for the rest. For a key that is resolved in memory, `know` computes
   * the result. Its argument is the key's last buffered operation, or undefined if the key is known to be absent.
   */
  async #lookUp<T>(
    keys: Uint8Array[],
    know: (operation: KvDatabaseOperation | undefined) => T,
    read: (keys: Uint8Array[]) => Promise<T[]>,
  ): Promise<T[]> {
    const unknown: Uint8Array[] = []
    const known = keys.map((key) => {
      const name = keyText(key)
      const operation = this.#buffer.get(name) ?? this.#lastFlushing(name)
      if (operation !== undefined || this.#isMissing(key, name)) return { value: know(operation) }
      unknown.push(key)
      return undefined
    })
    if (this.#reopening !== undefined) await this.#reopening
    const stored = unknown.length > 0 ? (await read(unknown)).values() : undefined
    return known.map((each) => (each === undefined ? (stored?.next().value as T) : each.value))
  }

  #lastFlushing(name: string): KvDatabaseOperation | undefined {
    return this.#flushing.findLast((buffer) => buffer.has(name))?.get(name)
  }

  #isMissing(key: Uint8Array, name: string): boolean {
    return this.#knowsKeys && !this.#keys.has(name) && isInRange(key, ALL_NAMESPACES)
  }

  async clear(range: KeyRange): Promise<void> {
    await this.#flush()
    await this.#db.clear(range)
    this.#cache.clear()
    if (range === ALL_NAMESPACES) this.#knowsKeys = true
  }

  /** Takes a snapshot that includes the buffered writes. Later writes are not flushed until it has been taken. */
  snapshot(): KvDatabaseSnapshot {
    const taken = this.#flush().then(() => this.#db.snapshot())
    this.#settled = taken
    return new BufferedSnapshot(taken, this.#users)
  }

  iterator(options: KvDatabaseIteratorOptions): ReturnType<KvDatabase['iterator']> {
    const { gt, gte, lt, limit } = options
    const isFullScan = gt === undefined && gte === ALL_NAMESPACES.gte && lt === ALL_NAMESPACES.lt
    const learns = isFullScan && limit === undefined && !this.#knowsKeys
    let opened: Promise<ReturnType<KvDatabase['iterator']>> | undefined
    const user = {}
    this.#users.set(user, performance.now())
    return {
      nextv: async (size) => {
        opened ??= this.#iterate(options)
        const step = await (await opened).nextv(size)
        if (learns) this.#learn(step)
        return step
      },
      close: async () => {
        await (await opened)?.close()
        this.#users.delete(user)
      },
    }
  }

  async #iterate(options: KvDatabaseIteratorOptions): Promise<ReturnType<KvDatabase['iterator']>> {
    const { snapshot } = options
    if (snapshot !== undefined) return this.#db.iterator({ ...options, snapshot: await takenOf(snapshot) })
    await this.#flush()
    return this.#db.iterator(options)
  }

  /**
   * Adds the keys from one step of a full scan to the Bloom filter. Writes add their keys too, so the filter is
   * complete when the scan ends.
   */
  #learn(step: readonly (readonly [Uint8Array, Uint8Array])[]): void {
    for (const [key] of step) this.#keys.add(keyText(key))
    if (step.length === 0) this.#knowsKeys = true
  }

  /** Resolves when everything buffered so far is written. */
  #flush(): Promise<unknown> {
    if (this.#buffer.size === 0) return this.#settled
    const buffer = this.#buffer
    this.#buffer = new Map()
    this.#bufferBytes = 0
    this.#flushing.push(buffer)
    const written = this.#settled.then(async () => {
      await this.#db.batch([...buffer.values()], { sync: false })
      const oldest = this.#flushing.shift()
      assert(oldest === buffer, 'buffers are written in order')
    })
    written.catch((error: unknown) => {
      this.#failure = error
    })
    this.#settled = written
    return written
  }
}

async function takenOf(snapshot: KvDatabaseSnapshot): Promise<KvDatabaseSnapshot> {
  return snapshot instanceof BufferedSnapshot ? await snapshot.taken : snapshot
}

const BITS_MIN = 2 ** 17
/**
 * The size limit of all Bloom filters together: enough for 50 million keys. Beyond it, every key counts as possibly
 * present.
 */
const BITS_MAX = 2 ** 29
const BITS_PER_KEY = 20
const HASHES = 5

interface Filter {
  readonly words: Uint32Array
  /** Reduces a hash to a bit position. */
  readonly mask: number
  /** Remaining capacity, in keys. */
  left: number
}

/**
 * The set of keys that may exist, in a few bytes per key: a list of Bloom filters, each twice as large as the one
 * before. It has no false negatives, and one false positive in a thousand.
 */
export class KeyFilter {
  /** The Bloom filters, newest first. */
  #filters: Filter[] = []
  #isFull = false

  /** Whether the key may exist. False positives are possible, but false negatives are not. */
  has(name: string): boolean {
    if (this.#isFull) return true
    const [hash, step] = hashesOf(name)
    return this.#filters.some((filter) => isIn(filter, hash, step))
  }

  add(name: string): void {
    if (this.#isFull || this.has(name)) return
    const filter = this.#room()
    if (filter === undefined) return
    const [hash, step] = hashesOf(name)
    for (let i = 0; i < HASHES; i++) {
      const bit = (hash + i * step) & filter.mask
      filter.words[bit >>> 5] = (filter.words[bit >>> 5] as number) | (1 << (bit & 31)) // in bounds
    }
    filter.left--
  }

  #room(): Filter | undefined {
    const [newest] = this.#filters
    if (newest !== undefined && newest.left > 0) return newest
    const bits = newest === undefined ? BITS_MIN : 2 * (newest.mask + 1)
    if (bits > BITS_MAX) {
      this.#isFull = true
      this.#filters = []
      return undefined
    }
    const filter = {
      words: new Uint32Array(bits / 32),
      mask: bits - 1,
      left: Math.floor(bits / BITS_PER_KEY),
    }
    this.#filters.unshift(filter)
    return filter
  }
}

function isIn({ words, mask }: Filter, hash: number, step: number): boolean {
  for (let i = 0; i < HASHES; i++) {
    const bit = (hash + i * step) & mask
    if ((((words[bit >>> 5] as number) >>> (bit & 31)) & 1) === 0) return false
  }
  return true
}

/**
 * Returns the two hashes for double hashing; both depend on every character. The second is the stride, and is odd so
 * that it can reach every bit.
 */
function hashesOf(name: string): readonly [number, number] {
  let hash = 0x811c_9dc5
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x0100_0193)
  return [mixed(hash, 0x85eb_ca6b), mixed(hash, 0xc2b2_ae35) | 1]
}

function mixed(value: number, factor: number): number {
  const hash = Math.imul(value ^ (value >>> 16), factor)
  return Math.imul(hash ^ (hash >>> 13), 0x27d4_eb2f) ^ (hash >>> 16)
}
