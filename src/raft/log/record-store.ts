/** A sorted store for the few small records that a node has besides its log. */
import { assert, viewOf } from '../../base/index.ts'
import { IF_ALONE, RaftStorageError } from './errors.ts'
import { openRecord, sealRecord } from './record.ts'
import { type LogFiles, readWhole } from './segments/files.ts'

export type StoreOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }
  /** Deletes every key in `[from, to)`. */
  | { readonly type: 'delete-range'; readonly from: Uint8Array; readonly to: Uint8Array }

export interface StoreRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/**
 * A key-value store whose keys sort bytewise. Calls must not overlap. After an error, it is unknown whether the batch
 * was written, and the store must not be written again.
 */
export interface OrderedStore {
  /** The store's directory or another name, for messages. */
  readonly location: string
  /** Applies the operations in order, as one atomic step that is on disk when it resolves. */
  batch(operations: readonly StoreOperation[]): Promise<void>
  /** All records with keys in `[from, to)`, in key order.  */
  scan(from: Uint8Array, to: Uint8Array): Promise<readonly StoreRecord[]>
}

export function putRecord(key: Uint8Array, value: Uint8Array): StoreOperation {
  return { type: 'put', key, value }
}

/** Record values by key. Keys are strings with one character per byte, so they sort in byte order. */
type Records = ReadonlyMap<string, Uint8Array>

/**
 * All records in one file with one checksum. Every batch replaces the whole file, so no record can be lost unnoticed.
 */
export class SealedStore implements OrderedStore {
  readonly location: string
  readonly #files: LogFiles
  readonly #name: string
  #records: Records | undefined

  constructor(files: LogFiles, name: string) {
    this.location = files.location
    this.#files = files
    this.#name = name
  }

  /**
   * Loads the records; must be called first. Returns false if the file does not exist yet. Rejects with
   * `RAFT_LOG_DAMAGED`.
   */
  async open(): Promise<boolean> {
    this.#records = new Map()
    if (!(await this.#files.names()).includes(this.#name)) return false
    const file = await this.#files.open(this.#name)
    try {
      this.#records = decodeRecords(await readWhole(file))
    } catch (cause) {
      if (cause instanceof RaftStorageError && cause.code === 'RAFT_STORAGE_FAILED') throw cause
      const path = this.location
      const message =
        `the file ${this.#name} in ${path} is damaged, which says whose data this is and what the node has promised. ` +
        `Move the data directory away, and start the node with an empty one and the address of a member to join. ${IF_ALONE}`
      throw new RaftStorageError('RAFT_LOG_DAMAGED', message, { path, cause })
    } finally {
      await file.close()
    }
    return true
  }

  async batch(operations: readonly StoreOperation[]): Promise<void> {
    const records = new Map(this.#read())
    for (const operation of operations) apply(records, operation)
    await this.#files.replace(this.#name, encodeRecords(records))
    this.#records = records
  }

  async scan(from: Uint8Array, to: Uint8Array): Promise<readonly StoreRecord[]> {
    return [...this.#read()]
      .filter(([key]) => key >= textOf(from) && key < textOf(to))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value]) => ({ key: bytesOf(key), value: value.slice() }))
  }

  #read(): Records {
    assert(this.#records !== undefined, 'a store is opened before it is used')
    return this.#records
  }
}

function apply(records: Map<string, Uint8Array>, operation: StoreOperation): void {
  if (operation.type === 'put') {
    records.set(textOf(operation.key), operation.value.slice())
  } else if (operation.type === 'delete') {
    records.delete(textOf(operation.key))
  } else {
    const [from, to] = [textOf(operation.from), textOf(operation.to)]
    for (const key of [...records.keys()]) if (key >= from && key < to) records.delete(key)
  }
}

/** Encodes each record as key length (4 bytes), value length (4 bytes), key, value. */
function encodeRecords(records: Records): Uint8Array {
  const parts = [...records].flatMap(([key, value]) => {
    const lengths = new Uint8Array(8)
    viewOf(lengths).setUint32(0, key.length)
    viewOf(lengths).setUint32(4, value.byteLength)
    return [lengths, bytesOf(key), value]
  })
  return sealRecord('records', 0, 0, Buffer.concat(parts))
}

function decodeRecords(bytes: Uint8Array): Records {
  const { kind, payload } = openRecord(bytes, 'file of records')
  if (kind !== 'records') throw new Error(`it is of kind ${kind}`)
  const records = new Map<string, Uint8Array>()
  const view = viewOf(payload)
  for (let at = 0; at < payload.byteLength; ) {
    const keyEnd = at + 8 + view.getUint32(at)
    const end = keyEnd + view.getUint32(at + 4)
    records.set(textOf(payload.subarray(at + 8, keyEnd)), payload.slice(keyEnd, end))
    at = end
  }
  return records
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}
