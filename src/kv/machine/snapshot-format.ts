/**
 * A snapshot as a stream of bytes. Integers are big-endian.
 *
 *    8  magic "DBKV" and the format as four digits: 0002, or 0003 once a key was made to expire. Then log time is the
 *       first key
 *    for each key of the history of outcomes and of the namespaces, in key order:
 *      4  length of the key
 *      4  length of the stored value
 *      …  key, stored value (as in the database)
 *    at the end:
 *      4  0xffffffff
 *      4  0
 *      8  number of keys
 *
 * Equal states produce equal bytes. Chunk boundaries have no meaning. The stream has no checksum: the
 * snapshot that contains it has one.
 */
import { ChunkReader, DebrosError } from '../../base/index.ts'
import { encodeUint64, readUint64, writeUint32 } from '../bytes.ts'
import { ALL_NAMESPACES, CLOCK_KEY, HISTORY, isInRange, isNamespacedKey } from '../keys.ts'
import type { KvDatabasePut } from '../leveldb/database.ts'
import { addChecksum, deadlineOf, isStored, makeRecord, recordCrc } from '../record.ts'
import type { KvClock } from '../types.ts'
import { putExpiry } from './expiry.ts'
import { CLOCK_BYTES, decodeClock, encodeClock } from './log-clock.ts'
import { StoredHistory } from './stored-history.ts'

const CHUNK_BYTES = 64 * 1024

const MAGIC = new TextEncoder().encode('DBKV0002')
const TIMED_MAGIC = new TextEncoder().encode('DBKV0003')
const LENGTHS_BYTES = 8
const END_MARK = 0xffff_ffff
const REVISION_BYTES = 8
/** A sanity limit for field lengths, far above any valid size, so that a corrupt length cannot cause a huge allocation. */
const FIELD_BYTES_MAX = 64 * 1024 * 1024

/** A few records of the database, in key order. */
export type RecordStep = readonly (readonly [Uint8Array, Uint8Array])[]

/** Encodes a snapshot, in chunks of at most 64 KiB. */
export async function* encodeKvSnapshot(
  steps: AsyncIterable<RecordStep>,
  clock: KvClock | undefined,
): AsyncGenerator<Uint8Array, void> {
  const packer = new Packer()
  packer.add(clock === undefined ? MAGIC : TIMED_MAGIC)
  let count = 0
  if (clock !== undefined) {
    packer.addLengths(CLOCK_KEY.byteLength, CLOCK_BYTES)
    packer.add(CLOCK_KEY)
    packer.add(encodeClock(clock))
    count++
  }
  for await (const step of steps) {
    for (const [key, value] of step) {
      packer.addLengths(key.byteLength, value.byteLength)
      packer.add(key)
      packer.add(value)
    }
    count += step.length
    yield* packer.full()
  }
  packer.addLengths(END_MARK, 0)
  packer.add(encodeUint64(count))
  yield* packer.full()
  yield* packer.rest()
}

/** Collects bytes into full chunks. */
class Packer {
  readonly #lengths = new Uint8Array(LENGTHS_BYTES)
  #full: Uint8Array[] = []
  #chunk = new Uint8Array(CHUNK_BYTES)
  #filled = 0

  addLengths(keyBytes: number, valueBytes: number): void {
    writeUint32(this.#lengths, keyBytes, 0)
    writeUint32(this.#lengths, valueBytes, 4)
    this.add(this.#lengths)
  }

  add(bytes: Uint8Array): void {
    const end = this.#filled + bytes.byteLength
    if (end < CHUNK_BYTES) {
      this.#chunk.set(bytes, this.#filled)
      this.#filled = end
      return
    }
    for (let from = 0; from < bytes.byteLength; ) {
      const part = bytes.subarray(from, from + CHUNK_BYTES - this.#filled)
      this.#chunk.set(part, this.#filled)
      this.#filled += part.byteLength
      from += part.byteLength
      if (this.#filled === CHUNK_BYTES) this.#next()
    }
  }

  /** Returns the full chunks. */
  full(): readonly Uint8Array[] {
    const full = this.#full
    this.#full = []
    return full
  }

  /** Returns the final partial chunk, if there is one. Call this after taking all full chunks. */
  rest(): readonly Uint8Array[] {
    return this.#filled === 0 ? [] : [this.#chunk.subarray(0, this.#filled)]
  }

  #next(): void {
    this.#full.push(this.#chunk)
    this.#chunk = new Uint8Array(CHUNK_BYTES)
    this.#filled = 0
  }
}

/** The parts of a snapshot besides the keys. */
interface SnapshotParts {
  readonly history: StoredHistory
  clock?: KvClock
}

/**
 * Yields a snapshot's records, including its request outcomes, and collects its other contents in `parts`. Throws
 * `KV_SNAPSHOT_INVALID` if the snapshot is incomplete or invalid.
 */
async function* decodeKvSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  parts: SnapshotParts,
): AsyncGenerator<readonly [Uint8Array, Uint8Array], void> {
  const input = new ChunkReader(chunks, () => invalidSnapshot('it ends too early'))
  try {
    const magic = await input.take(MAGIC.byteLength)
    const isTimed = Buffer.compare(magic, TIMED_MAGIC) === 0
    if (!isTimed && Buffer.compare(magic, MAGIC) !== 0) throw invalidSnapshot('it does not begin as one')
    let count = 0
    let previous: Uint8Array | undefined
    for (;;) {
      const lengths = new DataView((await input.take(LENGTHS_BYTES)).buffer)
      const keyBytes = lengths.getUint32(0)
      const valueBytes = lengths.getUint32(4)
      if (keyBytes === END_MARK && valueBytes === 0) break
      if (keyBytes > FIELD_BYTES_MAX || valueBytes > FIELD_BYTES_MAX || valueBytes < REVISION_BYTES) {
        throw invalidSnapshot(`key ${count + 1} has a length out of range`)
      }
      const key = await input.take(keyBytes)
      if (isTimed && count === 0) {
        const clock = await input.take(valueBytes)
        if (Buffer.compare(key, CLOCK_KEY) !== 0 || valueBytes !== CLOCK_BYTES) {
          throw invalidSnapshot('it does not begin with log time')
        }
        parts.clock = decodeClock(clock)
        previous = key
        count++
        continue
      }
      const isOfHistory = isInRange(key, HISTORY)
      if (!isOfHistory && !isNamespacedKey(key)) {
        throw invalidSnapshot(`key ${count + 1} belongs to no namespace`)
      }
      if (previous !== undefined && Buffer.compare(previous, key) >= 0) {
        throw invalidSnapshot(`key ${count + 1} is out of order`)
      }
      const value = await input.take(valueBytes)
      if (isOfHistory && !parts.history.addRecord(key, value)) {
        throw invalidSnapshot(`key ${count + 1} holds no outcome of a request`)
      }
      if (!isOfHistory && !isStored(value)) throw invalidSnapshot(`key ${count + 1} has no value`)
      yield [key, value]
      previous = key
      count++
    }
    const announced = readUint64(await input.take(8))
    if (announced !== count) throw invalidSnapshot(`${count} keys arrived where ${announced} were written`)
    if (!(await input.isAtEnd())) throw invalidSnapshot('it continues after its end')
  } finally {
    await input.close()
  }
}

function invalidSnapshot(reason: string): DebrosError {
  return new DebrosError('KV_SNAPSHOT_INVALID', `the key-value part of a snapshot is not one: ${reason}`)
}

/** The size of each write batch during a restore. */
const STEP_BYTES = 256 * 1024

/**
 * Writes a snapshot to an empty database. The returned `entriesSum` is the sum of the checksums of all namespaces'
 * records.
 */
export async function restoreState(
  chunks: AsyncIterable<Uint8Array>,
  write: (operations: KvDatabasePut[]) => Promise<void>,
): Promise<SnapshotParts & { readonly entriesSum: number }> {
  const parts: SnapshotParts = { history: new StoredHistory() }
  let entriesSum = 0
  let operations: KvDatabasePut[] = []
  let sizeBytes = 0
  for await (const operation of writesOf(chunks, parts)) {
    if (isInRange(operation.key, ALL_NAMESPACES)) {
      entriesSum = addChecksum(entriesSum, recordCrc(operation.value))
    }
    operations.push(operation)
    sizeBytes += operation.key.byteLength + operation.value.byteLength
    if (sizeBytes < STEP_BYTES) continue
    await write(operations)
    operations = []
    sizeBytes = 0
  }
  await write(operations)
  return { ...parts, entriesSum }
}

/** Yields the database writes that restore a snapshot. The request outcomes are collected in `parts` and written last. */
async function* writesOf(
  chunks: AsyncIterable<Uint8Array>,
  parts: SnapshotParts,
): AsyncGenerator<KvDatabasePut> {
  for await (const [key, value] of decodeKvSnapshot(chunks, parts)) {
    if (isInRange(key, HISTORY)) continue
    yield { type: 'put', key, value: makeRecord(key, value) }
    const deadlineMs = deadlineOf(value)
    if (deadlineMs !== undefined) yield putExpiry({ deadlineMs, storedKey: key })
  }
  yield* parts.history.writes()
}
