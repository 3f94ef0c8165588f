/**
 * Stores a replica in IndexedDB, for browser windows without OPFS. IndexedDB cannot be read synchronously, so the files
 * are held in memory, and `flush` writes the dirty blocks of all files in one transaction.
 */
import {
  DEVICE_FILES,
  type DeviceFile,
  type DeviceFileName,
  type DeviceStorage,
  deviceFiles,
  storageFailure,
} from '../device-storage.ts'

const BLOCK_BYTES = 32 * 1024
/** The object store for blocks, keyed by file and block number. */
const BLOCKS = 'blocks'
/** The object store for file sizes, keyed by file. */
const SIZES = 'sizes'

type Block = Uint8Array<ArrayBuffer>
type BlockKey = [DeviceFileName, number]

const databaseName = (name: string): string => `debros/${name}`

/** Whether IndexedDB already holds a replica with this name, stored by an earlier window. */
export async function hasIndexedFiles(name: string): Promise<boolean> {
  const databases = await globalThis.indexedDB?.databases?.().catch(() => [])
  return databases?.some((one) => one.name === databaseName(name)) ?? false
}

export async function openIndexedFiles(name: string, onCleared = (): void => {}): Promise<DeviceStorage> {
  try {
    const opening = indexedDB.open(databaseName(name), 1)
    opening.onupgradeneeded = () => {
      opening.result.createObjectStore(BLOCKS)
      opening.result.createObjectStore(SIZES)
    }
    const database = await done(opening)
    // The browser closes the database when site data is cleared, but also after an I/O error. `onCleared` deletes the
    // replica with its pending writes, so call it only if the database is really gone.
    database.onclose = async () => {
      const databases = await indexedDB.databases().catch(() => undefined)
      if (databases?.every((one) => one.name !== databaseName(name))) onCleared()
    }
    const storage = new IndexedFiles(database)
    await storage.load()
    return {
      files: storage.files,
      close: async () => database.close(),
      remove: async () => {
        database.close()
        await done(indexedDB.deleteDatabase(databaseName(name)))
      },
    }
  } catch (error) {
    throw storageFailure(error)
  }
}

class IndexedFiles {
  readonly #database: IDBDatabase
  readonly files = deviceFiles(() => new BlockMap(() => this.#flush()))
  /** The flush in flight, and the one queued behind it. All callers that arrive during a flush share the queued one. */
  #storing: Promise<void> = Promise.resolve()
  #next: Promise<void> | undefined

  constructor(database: IDBDatabase) {
    this.#database = database
  }

  async load(): Promise<void> {
    const transaction = this.#database.transaction([BLOCKS, SIZES])
    const [blocks, sizes] = [transaction.objectStore(BLOCKS), transaction.objectStore(SIZES)]
    for (const name of DEVICE_FILES) {
      const range = IDBKeyRange.bound([name, 0], [name, Number.POSITIVE_INFINITY])
      const [size, keys, values] = await Promise.all([
        done(sizes.get(name) as IDBRequest<number | undefined>),
        done(blocks.getAllKeys(range) as unknown as IDBRequest<BlockKey[]>),
        done(blocks.getAll(range) as IDBRequest<Block[]>),
      ])
      this.files[name].load(size ?? 0, new Map(keys.map(([, number], i) => [number, values[i] as Block])))
    }
  }

  #flush(): Promise<void> {
    this.#next ??= this.#storing
      .catch(() => {}) // the previous flush's callers got the error
      .then(() => {
        this.#next = undefined
        this.#storing = this.#store()
        return this.#storing
      })
    return this.#next
  }

  async #store(): Promise<void> {
    const taken = DEVICE_FILES.map((name) => ({ name, changed: this.files[name].take() }))
    try {
      if (taken.every(({ changed }) => changed === undefined)) return
      const transaction = this.#database.transaction([BLOCKS, SIZES], 'readwrite', { durability: 'strict' })
      const [blocks, sizes] = [transaction.objectStore(BLOCKS), transaction.objectStore(SIZES)]
      const stored = new Promise<void>((resolve, reject) => {
        transaction.oncomplete = () => resolve()
        transaction.onabort = () => reject(transaction.error)
      })
      for (const { name, changed } of taken) {
        if (changed === undefined) continue
        sizes.put(changed.size, name)
        for (const [number, block] of changed.blocks) {
          if (block === undefined) blocks.delete([name, number])
          else blocks.put(block, [name, number])
        }
      }
      await stored
    } catch (error) {
      for (const { name, changed } of taken) if (changed !== undefined) this.files[name].giveBack(changed)
      throw storageFailure(error)
    }
  }
}

interface Changed {
  readonly size: number
  /** The changed blocks with their numbers. Undefined marks a deleted block. */
  readonly blocks: readonly (readonly [number, Block | undefined])[]
}

class BlockMap implements DeviceFile {
  readonly flush: () => Promise<void>
  #size = 0
  /** The file's blocks, by block number. Missing blocks read as zeros. */
  #blocks = new Map<number, Block>()
  readonly #changed = new Set<number>()
  #hasNewSize = false

  constructor(flush: () => Promise<void>) {
    this.flush = flush
  }

  load(size: number, blocks: Map<number, Block>): void {
    this.#size = size
    this.#blocks = blocks
  }

  get size(): number {
    return this.#size
  }

  read(target: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(target.length, this.#size - position))
    for (const { number, at, from, bytes } of spans(position, count)) {
      const part = target.subarray(at, at + bytes)
      const block = this.#blocks.get(number)
      if (block === undefined) part.fill(0)
      else part.set(block.subarray(from, from + bytes))
    }
    return count
  }

  write(source: Uint8Array, position: number): void {
    for (const { number, at, from, bytes } of spans(position, source.length)) {
      let block = this.#blocks.get(number)
      if (block === undefined) {
        block = new Uint8Array(BLOCK_BYTES)
        this.#blocks.set(number, block)
      }
      block.set(source.subarray(at, at + bytes), from)
      this.#changed.add(number)
    }
    if (source.length > 0 && position + source.length > this.#size) this.#resize(position + source.length)
  }

  truncate(size: number): void {
    const kept = Math.ceil(size / BLOCK_BYTES)
    for (const number of this.#blocks.keys()) {
      if (number < kept) continue
      this.#blocks.delete(number)
      this.#changed.add(number)
    }
    // Zero the tail of the last block, so that it reads as zeros if the file grows again.
    const last = this.#blocks.get(kept - 1)
    if (last !== undefined && size < this.#size && size % BLOCK_BYTES > 0) {
      last.fill(0, size % BLOCK_BYTES)
      this.#changed.add(kept - 1)
    }
    if (size !== this.#size) this.#resize(size)
  }

  #resize(size: number): void {
    this.#size = size
    this.#hasNewSize = true
  }

  /** Takes the changes made since the last call. The caller must persist them, or give them back on failure. */
  take(): Changed | undefined {
    if (this.#changed.size === 0 && !this.#hasNewSize) return undefined
    const blocks = [...this.#changed].map((number) => [number, this.#blocks.get(number)] as const)
    this.#changed.clear()
    this.#hasNewSize = false
    return { size: this.#size, blocks }
  }

  giveBack({ blocks }: Changed): void {
    for (const [number] of blocks) this.#changed.add(number)
    this.#hasNewSize = true
  }
}

/** Splits a byte range at block boundaries. `at` is each span's offset in the range. */
function* spans(position: number, length: number) {
  for (let at = 0; at < length; ) {
    const from = (position + at) % BLOCK_BYTES
    const bytes = Math.min(BLOCK_BYTES - from, length - at)
    yield { number: Math.floor((position + at) / BLOCK_BYTES), at, from, bytes }
    at += bytes
  }
}

function done<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })
}
