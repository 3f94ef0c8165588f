/** The keys that a batch of commands uses, and how their current state is read: from a cache, or from the database. */
import { describeKey } from '../keys.ts'
import type { KvDatabase } from '../leveldb/database.ts'
import { Damage, deadlineOf, entryOf, openStored, recordCrc } from '../record.ts'
import type { KnownHeads } from '../streams/stored-streams.ts'
import type { KvEntry } from '../types.ts'
import { countedBytes } from './sizes.ts'

/** How many values are read at a time. At the maximum value size, they take 32 MiB. */
const STEP_KEYS = 32

/** A key that a batch of commands uses. {@link readTouched} reads its current value before the batch runs. */
export class TouchedKey {
  readonly key: Uint8Array
  /** The full key in the database, including the namespace prefix. */
  readonly storedKey: Uint8Array
  /** `storedKey` as a string. */
  readonly name: string
  /** Whether the key's value must be loaded, as for a comparison. A plain write only needs the old record's metadata. */
  compared = false
  /**
   * Metadata of the stored record: its checksum, its expiry deadline if any, and the bytes that it counts against the
   * quota.
   */
  record: number | 'absent' = 'absent'
  recordDeadlineMs: number | undefined
  recordBytes = 0
  present = false
  /** The key's current value. Only available if `compared` is set, or after the batch has written the key. */
  entry: KvEntry | undefined
  deadlineMs: number | undefined
  written = false

  constructor(key: Uint8Array, storedKey: Uint8Array, name: string) {
    this.key = key
    this.storedKey = storedKey
    this.name = name
  }

  know(record: KnownRecord): void {
    const isPresent = record !== 'absent'
    this.record = isPresent ? record.checksum : record
    this.recordDeadlineMs = isPresent ? record.deadlineMs : undefined
    this.recordBytes = isPresent ? record.bytes : 0
    this.present = isPresent
    this.deadlineMs = this.recordDeadlineMs
  }

  /** The stored record's metadata, in the form that {@link KnownKeys} caches. */
  get known(): KnownRecord {
    const { record: checksum, recordDeadlineMs: deadlineMs, recordBytes: bytes } = this
    return checksum === 'absent' ? checksum : { checksum, deadlineMs, bytes }
  }

  /**
   * Loads the record that was read from the database. Throws {@link Damage} if it is corrupt, or does not match the
   * cached checksum.
   */
  find(stored: Uint8Array | undefined): void {
    const content = stored && openStored(this.storedKey, stored)
    const entry = content && entryOf(this.key, content)
    if (this.compared) this.entry = entry
    const found = stored === undefined ? 'absent' : recordCrc(stored)
    if (this.present && found !== this.record) {
      throw new Damage(`what was written last under ${describeKey(this.storedKey)} is gone`)
    }
    const deadlineMs = content && deadlineOf(content)
    const bytes = entry === undefined ? 0 : countedBytes(this.name, entry.value)
    this.know(found === 'absent' ? found : { checksum: found, deadlineMs, bytes })
  }

  write(value: Uint8Array | undefined, revision: number, deadlineMs?: number): void {
    this.written = true
    this.present = value !== undefined
    this.entry = value === undefined ? undefined : { key: this.key, value, revision }
    this.deadlineMs = value === undefined ? undefined : deadlineMs
  }

  /** Changes only the TTL, keeping the value and revision. The value must have been loaded. */
  live(deadlineMs: number | undefined): void {
    if (this.entry === undefined) return // the same command has deleted the key
    this.written = true
    this.deadlineMs = deadlineMs
  }
}

/** Loads the current state of a batch's keys, from the caches or the database. Throws {@link Damage}. */
export async function readTouched(
  db: KvDatabase,
  touched: Iterable<TouchedKey>,
  { keys, heads }: { readonly keys: KnownKeys; readonly heads: KnownHeads },
): Promise<void> {
  const unread: TouchedKey[] = []
  for (const each of touched) {
    const record = keys.record(each.name)
    if (record !== undefined) each.know(record)
    if (each.present) each.entry = heads.entry(each.name)
    if (record === undefined || (each.compared && each.present && each.entry === undefined)) unread.push(each)
  }
  for (let at = 0; at < unread.length; at += STEP_KEYS) {
    const step = unread.slice(at, at + STEP_KEYS)
    const stored = await db.getMany(step.map(({ storedKey }) => storedKey))
    for (const [i, each] of step.entries()) each.find(stored[i])
  }
  // Corruption can make an existing key look absent. For a key that is overwritten, a mismatch in the sum of all
  // checksums reveals this later. But a compare-and-swap would silently give the wrong result, so confirm now that the
  // compared keys really are absent.
  const missing = unread.filter(({ compared, present }) => compared && !present)
  await checkMissing(db, missing)
}

/** Confirms that keys are missing. `get` relies on LevelDB's Bloom filters, which may be corrupt; `hasMany` does not. */
async function checkMissing(db: KvDatabase, missing: readonly TouchedKey[]): Promise<void> {
  if (missing.length === 0) return
  const present = await db.hasMany(missing.map(({ storedKey }) => storedKey))
  const missed = missing.find((_, i) => present[i])
  if (missed !== undefined) throw new Damage(`${describeKey(missed.storedKey)} is there and is not found`)
}

/** What a write needs to know about the record that it replaces. */
type KnownRecord =
  | 'absent'
  | { readonly checksum: number; readonly deadlineMs: number | undefined; readonly bytes: number }

/** The memory overhead of a cache entry, on top of one byte per character of its name. */
const ENTRY_BYTES = 64

/**
 * Caches the record metadata of recently used keys. A command's result depends on whether its keys exist, and looking
 * that up in the database costs more than the write itself. The cache has two generations, and evicts the older when
 * the younger is full.
 */
export class KnownKeys {
  readonly #bytesMax: number
  #young = new Map<string, KnownRecord>()
  /** The current size of the cache's younger generation. */
  #bytes = 0
  #old = new Map<string, KnownRecord>()

  /**
   * `bytesMax` limits each generation, so the cache uses up to twice that. The limit is in bytes, because keys may be
   * long.
   */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** The key's cached record metadata, or undefined on a cache miss. */
  record(name: string): KnownRecord | undefined {
    return this.#young.get(name) ?? this.#old.get(name)
  }

  see(name: string, record: KnownRecord): void {
    const { size } = this.#young
    this.#young.set(name, record)
    if (this.#young.size === size) return
    this.#bytes += name.length + ENTRY_BYTES
    if (this.#bytes < this.#bytesMax) return
    this.#old = this.#young
    this.#young = new Map()
    this.#bytes = 0
  }

  clear(): void {
    this.#young = new Map()
    this.#bytes = 0
    this.#old = new Map()
  }
}
