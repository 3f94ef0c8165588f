/** Reads the current state of the keys that a group of commands uses: from a cache, or from the database. */
import { describeKey } from '../keys.ts'
import type { KvDatabase } from '../leveldb/database.ts'
import { Damage } from '../record.ts'
import type { KnownHeads } from './stored-streams.ts'
import type { KnownRecord, TouchedKey } from './touched-key.ts'

/** How many values are read at a time. At the maximum value size, they take 32 MiB. */
const STEP_KEYS = 32

/** Loads the current state of a command group's keys, from the caches or the database. Throws {@link Damage}. */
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
