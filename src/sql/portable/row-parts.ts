/**
 * Lets a local replica and the cluster find differing rows by comparing digests instead of sending the rows. Rows are
 * hashed by primary key into buckets, called parts. A part's digest is a truncated SHA-256 over its encoded rows
 * (`row-bytes.ts`), in key order.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { quoteIdentifier, quoteString } from './quote.ts'
import { RowEncoder, type RowValue } from './row-bytes.ts'

export const PART_DIGEST_BYTES = 16
/**
 * The target number of rows per hash bucket. Small, because one changed row causes its whole bucket to be sent. For
 * 1,000 changes in 100,000 rows, this value minimises the total of upload and download.
 */
const ROWS_PER_PART = 8
export const PARTS_MAX = 65_536

interface RowHash {
  update(bytes: Uint8Array): unknown
  digest(): Uint8Array
}

export interface RowPartsInit {
  /** The number of hash buckets, at most {@link PARTS_MAX}. */
  readonly parts: number
  /** The positions of the key's columns in each row. */
  readonly key: readonly number[]
  /** Creates a SHA-256 hasher. Node's `createHash` is ten times as fast as the portable default. */
  readonly createHash?: () => RowHash
}

/**
 * The most bytes that one hash bucket buffers before hashing them. Rows are buffered because the overhead of a hash
 * call equals that of hashing a few hundred bytes.
 */
const COLLECTED_BYTES_MAX = 2 * 1024
/** The limit on buffered bytes across all hash buckets. */
const ALL_COLLECTED_BYTES_MAX = 8 * 1024 * 1024

/** The number of hash buckets for a table with this many rows. A power of two, so that it seldom changes. */
export function partsFor(rows: number): number {
  let parts = 1
  while (parts < PARTS_MAX && parts * ROWS_PER_PART < rows) parts *= 2
  return parts
}

/**
 * Returns the SQL terms (column and collation) that compare and order rows as the table's primary key does. The key's
 * collations can differ from the columns' own. `ask` runs a PRAGMA and returns its rows.
 */
export function keyTermsOf(
  { name, key }: { readonly name: string; readonly key: readonly string[] },
  ask: (sql: string) => readonly (readonly unknown[])[],
): { readonly column: string; readonly sql: string }[] {
  const [, index] = ask(`PRAGMA main.index_list(${quoteString(name)})`).find((row) => row[3] === 'pk') ?? []
  const termOf = (column: unknown, collation: unknown = 'BINARY') => ({
    column: String(column),
    sql: `${quoteIdentifier(String(column))} COLLATE ${quoteIdentifier(String(collation))}`,
  })
  if (index === undefined) return key.map((column) => termOf(column)) // the key is the rowid
  return ask(`PRAGMA main.index_xinfo(${quoteString(String(index))})`)
    .filter(([, , , , , isKey]) => Number(isKey) === 1)
    .map(([, , column, , collation]) => termOf(column, collation))
}

/** Computes a digest for each hash bucket (part) of a table. Add all rows in key order, then call `digests`. */
export class RowParts {
  readonly parts: number
  readonly #key: readonly number[]
  readonly #createHash: () => RowHash
  readonly #hashes: (RowHash | undefined)[] = []
  /** The buffer for bytes not hashed yet, with `#room` bytes for each hash bucket. */
  readonly #collected: Uint8Array
  readonly #room: number
  readonly #lengths: Uint16Array
  readonly #encoder = new RowEncoder()

  constructor({ parts, key, createHash = () => sha256.create() }: RowPartsInit) {
    if (!Number.isInteger(parts) || parts < 1 || parts > PARTS_MAX) throw new RangeError(`${parts} parts`)
    this.parts = parts
    this.#key = key
    this.#createHash = createHash
    this.#room = Math.min(COLLECTED_BYTES_MAX, Math.floor(ALL_COLLECTED_BYTES_MAX / parts))
    this.#collected = new Uint8Array(this.#room * parts)
    this.#lengths = new Uint16Array(parts)
  }

  /** Returns the index of the row's hash bucket. */
  partOf(row: readonly RowValue[]): number {
    const encoder = this.#encoder
    encoder.clear()
    for (const column of this.#key) encoder.add(row[column] as RowValue)
    return hashOf(encoder.bytes, encoder.length) % this.parts
  }

  add(row: readonly RowValue[]): void {
    const part = this.partOf(row)
    const encoder = this.#encoder
    encoder.clear()
    encoder.addRow(row)
    const { length } = encoder
    const bytes = encoder.bytes.subarray(0, length)
    if ((this.#lengths[part] as number) + length > this.#room) this.#hash(part)
    if (length > this.#room) {
      this.#hashOf(part).update(bytes)
      return
    }
    const before = this.#lengths[part] as number
    this.#collected.set(bytes, part * this.#room + before)
    this.#lengths[part] = before + length
  }

  /** The digests of all hash buckets, in order, with zeros for empty buckets. The object cannot be used afterwards. */
  digests(): Uint8Array {
    const digests = new Uint8Array(this.parts * PART_DIGEST_BYTES)
    for (let part = 0; part < this.parts; part++) {
      this.#hash(part)
      const digest = this.#hashes[part]?.digest()
      if (digest !== undefined) digests.set(digest.subarray(0, PART_DIGEST_BYTES), part * PART_DIGEST_BYTES)
    }
    return digests
  }

  #hash(part: number): void {
    const length = this.#lengths[part] as number
    if (length === 0) return
    const from = part * this.#room
    this.#hashOf(part).update(this.#collected.subarray(from, from + length))
    this.#lengths[part] = 0
  }

  #hashOf(part: number): RowHash {
    const known = this.#hashes[part]
    if (known !== undefined) return known
    const hash = this.#createHash()
    this.#hashes[part] = hash
    return hash
  }
}

/** The indexes of the hash buckets whose digests differ, in order. Throws a `RangeError` if the bucket counts differ. */
export function differingParts(a: Uint8Array, b: Uint8Array): number[] {
  if (a.length !== b.length) throw new RangeError('the digests are for different numbers of parts')
  const differing: number[] = []
  for (let from = 0; from < a.length; from += PART_DIGEST_BYTES) {
    let at = from
    while (at < from + PART_DIGEST_BYTES && a[at] === b[at]) at++
    if (at < from + PART_DIGEST_BYTES) differing.push(from / PART_DIGEST_BYTES)
  }
  return differing
}

/**
 * FNV-1a, followed by MurmurHash's finalizer. The hash is taken modulo a power of two, so its low bits must be well
 * mixed.
 */
function hashOf(bytes: Uint8Array, length: number): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < length; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
