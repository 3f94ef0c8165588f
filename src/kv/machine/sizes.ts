/**
 * The size of each namespace's keys and durable topics, for storage quotas. It is derived from the data, so snapshots
 * and digests do not contain it, and no entry's effect depends on it.
 *
 * The first request for the sizes scans a snapshot of the database while writes continue. From then on, every write
 * updates them. From feature level 5, they are also persisted with each write, so that a restart needs no scan. Below
 * that level, an older version could write to the database and leave the persisted sizes stale.
 */
import { ALL_NAMESPACES, concat, keyText, SIZES, splitStoredKey } from '../keys.ts'
import { type KvDatabase, type KvDatabaseOperation, readRange } from '../leveldb/database.ts'
import type { KvOperation } from '../operations/index.ts'
import { decodeStored, makeRecord, openStored } from '../record.ts'
import { decodeHead, firstOffset } from '../streams/stream-head.ts'
import { isHeadKey, isHeadOf, streamOfHead } from '../streams/stream-keys.ts'
import type { KvCommand, KvMachine, KvSizes, StreamCommand, StreamOperation } from '../types.ts'
import type { HeldSnapshot } from './running-database.ts'

/** The overhead charged for each key, topic and message on top of its content, so that empty ones are not free. */
const ENTRY_BYTES = 64

const NAMESPACE_AT = ALL_NAMESPACES.gte.byteLength
const STEP_ENTRIES = 256

/**
 * The bytes that a record counts against the storage quota. `name` is its stored key as a string. A topic's head record
 * accounts for all the topic's messages.
 */
export function countedBytes(name: string, value: Uint8Array): number {
  if (name[NAMESPACE_AT] !== '_') {
    const keyBytes = name.length - name.indexOf(':', NAMESPACE_AT) - '::'.length
    return ENTRY_BYTES + keyBytes + value.byteLength
  }
  if (!isHeadKey(name) || !isHeadOf(name, 'topic:')) return 0
  const head = decodeHead(value)
  const entries = 1 + head.next - firstOffset(head)
  return head.groups.reduce((sum, { bytes }) => sum + bytes, entries * ENTRY_BYTES)
}

/** The bytes that a command adds to storage, assuming that it overwrites nothing. Counter values are tiny, and ignored. */
export function writtenBy({ operations }: KvCommand | StreamCommand): number {
  return operations.reduce((sum, operation) => sum + bytesOf(operation), 0)
}

function bytesOf(operation: KvOperation | StreamOperation): number {
  if (operation.kind === 'keep') return operation.limits === undefined ? 0 : ENTRY_BYTES
  if (operation.kind === 'append') return ENTRY_BYTES + operation.data.length
  if (operation.kind === 'increment') return ENTRY_BYTES + operation.key.length
  return 'value' in operation && operation.value
    ? ENTRY_BYTES + operation.key.length + operation.value.length
    : 0
}

/**
 * Like {@link writtenBy}, minus the size of the values that the command overwrites. A value that shrinks counts as zero
 * growth, not negative, because another command may free the same space.
 */
export async function growthOf(command: KvCommand | StreamCommand, kv: KvMachine): Promise<number> {
  const puts = command.operations.flatMap((one) => ('key' in one && bytesOf(one) > 0 ? one : []))
  let growth = puts.length === 0 ? writtenBy(command) : 0
  for (const put of new Map(puts.map((one) => [keyText(one.key), one])).values()) {
    const replaced = await kv.get(command.namespace, put.key)
    growth += Math.max(0, bytesOf(put) - (replaced ? bytesOf({ kind: 'put', ...replaced }) : 0))
  }
  return growth
}

export class NamespaceSizes {
  /** The sizes of the non-empty namespaces. Undefined until counting has begun. */
  #sizes: Map<string, KvSizes> | undefined
  #counted: Promise<ReadonlyMap<string, KvSizes>> | undefined
  /**
   * The namespaces whose sizes the next write must persist. Undefined until persisting is enabled. All namespaces are
   * then added, because the database must hold either all sizes or none.
   */
  #unsaved: Set<string> | undefined
  #writing: Promise<void> | undefined

  /** Loads the persisted sizes. Throws `Damage` if they are corrupt. */
  async load(db: KvDatabase): Promise<this> {
    for await (const step of readRange(db, { ...SIZES, snapshot: undefined }, STEP_ENTRIES)) {
      this.#sizes ??= new Map()
      for (const [key, record] of step)
        this.#sizes.set(keyText(key.subarray(SIZES.gte.length)), JSON.parse(keyText(openStored(key, record))))
    }
    this.#counted = this.#sizes && Promise.resolve(this.#sizes)
    this.#unsaved = this.#sizes && new Set()
    return this
  }

  /** Returns the size of each namespace. See {@link KvMachine.sizes}. */
  async all(
    db: KvDatabase,
    hold: () => HeldSnapshot,
    maySave: boolean,
  ): Promise<ReadonlyMap<string, KvSizes>> {
    this.#counted ??= this.#count(db, hold).catch((error: unknown) => {
      this.#counted = undefined
      throw error
    })
    const sizes = await this.#counted
    if (maySave) this.#unsaved ??= new Set(sizes.keys())
    return sizes
  }

  async #count(db: KvDatabase, hold: () => HeldSnapshot): Promise<ReadonlyMap<string, KvSizes>> {
    // Wait for writes in flight, so that each write is counted exactly once: earlier ones by scanning the snapshot,
    // and later ones by their calls to `add`.
    for (let written: unknown; written !== this.#writing; await written) written = this.#writing
    const sizes = new Map<string, KvSizes>()
    this.#sizes = sizes
    const { snapshot, release } = hold()
    const options = { ...ALL_NAMESPACES, snapshot, highWaterMarkBytes: 256 * 1024 }
    try {
      for await (const step of readRange(db, options, STEP_ENTRIES)) {
        for (const [key, record] of step)
          this.add(key, countedBytes(keyText(key), decodeStored(key, key, record).value))
      }
      return sizes
    } finally {
      release()
    }
  }

  /**
   * Adds a record's change in size to its namespace. Call this for each changed record, and then call {@link write}
   * with no `await` in between.
   */
  add(storedKey: Uint8Array, bytes: number): void {
    if (bytes === 0 || this.#sizes === undefined) return
    const owner = splitStoredKey(storedKey).namespace
    const isTopic = owner.startsWith('_')
    const namespace = isTopic ? streamOfHead(storedKey).namespace : owner
    const { keys = 0, topics = 0 } = this.#sizes.get(namespace) ?? {}
    const size = isTopic ? { keys, topics: topics + bytes } : { keys: keys + bytes, topics }
    if (size.keys === 0 && size.topics === 0) this.#sizes.delete(namespace)
    else this.#sizes.set(namespace, size)
    this.#unsaved?.add(namespace)
  }

  /** Stores the operations and the updated namespace sizes in one atomic write. */
  write(db: KvDatabase, operations: KvDatabaseOperation[]): Promise<void> {
    for (const namespace of this.#unsaved ?? []) {
      const key = concat(SIZES.gte, Buffer.from(namespace))
      const size = this.#sizes?.get(namespace)
      const value = size && makeRecord(key, Buffer.from(JSON.stringify(size)))
      operations.push(value === undefined ? { type: 'del', key } : { type: 'put', key, value })
    }
    this.#unsaved?.clear()
    this.#writing = db.batch(operations, { sync: false })
    return this.#writing
  }
}
