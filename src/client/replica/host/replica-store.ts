/** The databases of a local replica, and how its confirmed state is stored on the device. */
import type { ClosedTable, CopiedTable, Cursor, DeviceState, ReplicaSchema } from '../../../api/index.ts'
import { assert, DebrosError } from '../../../base/index.ts'
import {
  type DurableDisk,
  type LocalDatabase,
  LocalDatabases,
  type SqliteBinary,
} from '../../../sql/embedded.ts'
import type { RowCaller } from '../../../sql/portable/index.ts'
import { type DeviceFile, type DeviceStorage, MemoryFile } from '../device-storage.ts'
import { decodeRecord, encodeRecord, RecordFile } from './record-file.ts'

/** The format that this version writes. Add a migration when it changes. */
const FORMAT = 1
const CACHE_BYTES = 64 * 1024 * 1024

interface StoredState {
  readonly owner: string
  readonly tables: readonly CopiedTable[]
  readonly schema: readonly ReplicaSchema[]
  /** The change feed position that the stored rows reflect. Undefined during the first download. */
  readonly cursor: Cursor | undefined
  /** The time at which the replica reached `cursor`. */
  readonly cursorMs: number
  readonly device: DeviceState
  /**
   * The id of the sync client that `device` describes. Files written by earlier versions lack this field and the ones
   * below.
   */
  readonly deviceId?: string
  readonly caller?: RowCaller | undefined
  readonly closed?: readonly ClosedTable[]
}

export interface StoredReplica {
  readonly state: StoredState
  /** The stored database, or undefined if it is corrupt. */
  readonly database: LocalDatabase | undefined
}

interface ReplicaStoreInit {
  readonly storage: DeviceStorage
  readonly sqlite: SqliteBinary
  readonly owner: string
}

export class ReplicaStore {
  readonly #init: ReplicaStoreInit
  readonly #file: RecordFile
  #disk: DeviceDisk
  #databases: LocalDatabases
  #scratch: LocalDatabases | undefined
  hasStartedOver = false

  constructor(init: ReplicaStoreInit) {
    this.#init = init
    const { files } = init.storage
    this.#file = new RecordFile([files['state-0'], files['state-1']])
    this.#disk = new DeviceDisk(files.pages)
    this.#databases = this.#empty()
  }

  #empty(disk = this.#disk): LocalDatabases {
    return new LocalDatabases({ binary: this.#init.sqlite, disk, cacheBytes: CACHE_BYTES })
  }

  /** An empty database in memory, which works even if the files are corrupt. */
  scratch(): LocalDatabase {
    this.#scratch ??= this.#empty(new DeviceDisk(new MemoryFile()))
    return this.#scratch.create()
  }

  /** Loads the last stored state. May throw `REPLICA_VERSION_NEWER` or `REPLICA_OWNER_OTHER`, without changing anything. */
  load(): StoredReplica | undefined {
    const [header, pages] = this.#file.first
    if (header === undefined || pages === undefined) return undefined
    const { format, ...state } = decodeRecord(header) as StoredState & { readonly format: number } // written by `save`
    if (format > FORMAT) {
      const message = 'the local replica was written by a newer version of this app; load that version'
      throw new DebrosError('REPLICA_VERSION_NEWER', message)
    }
    if (state.owner !== this.#init.owner) {
      throw new DebrosError('REPLICA_OWNER_OTHER', 'the local replica belongs to another owner')
    }
    try {
      return { state, database: this.#databases.restore(pages) }
    } catch {
      this.startOver()
      return { state, database: undefined }
    }
  }

  /** An empty database. */
  create(): LocalDatabase {
    return this.#databases.create()
  }

  /** Whether a corrupt page was read. If so, no stored data can be trusted. */
  get isDamaged(): boolean {
    return this.#disk.damagedSlot !== undefined
  }

  /** Abandons all databases, including their local-only tables. Later databases start with a fresh page file. */
  startOver(): void {
    // A read error does not prove corruption, so do not discard pages that may be intact.
    if (!this.isDamaged && this.#disk.readError !== undefined) throw this.#disk.readError
    this.hasStartedOver = true
    this.#disk = new DeviceDisk(this.#init.storage.files.pages)
    this.#databases = this.#empty()
  }

  async save(database: LocalDatabase, state: StoredState): Promise<void> {
    const header = encodeRecord({ format: FORMAT, ...state })
    await this.#databases.checkpoint(database, (pages) => this.#file.replace([header, pages]))
  }
}

const ID_BYTES = 16
/** Size of the page file's header, and thus the offset of the first slot. */
const PAGES_HEADER_BYTES = 4096
const USES_MAX = 255

/**
 * The page store's file on the device. As in `sql/pages/page-disk.ts`, it begins with a header page that identifies it, so
 * that a checkpoint cannot be used with the pages of another file.
 */
export class DeviceDisk implements DurableDisk {
  readonly #file: DeviceFile
  readonly #uses = new Map<number, number>()
  #id: Uint8Array | undefined
  damagedSlot: number | undefined
  readError: unknown

  constructor(file: DeviceFile) {
    this.#file = file
  }

  read(target: Uint8Array, position: number): void {
    try {
      target.fill(0, this.#file.read(target, PAGES_HEADER_BYTES + position))
    } catch (error) {
      this.readError = error
      throw error
    }
  }

  write(bytes: Uint8Array, position: number): void {
    this.#begin()
    this.#file.write(bytes, PAGES_HEADER_BYTES + position)
  }

  async writeLater(bytes: Uint8Array, position: number): Promise<void> {
    this.write(bytes, position)
  }

  async sync(): Promise<void> {
    await this.#file.flush()
  }

  truncate(size: number): boolean {
    if (this.#id !== undefined) this.#file.truncate(PAGES_HEADER_BYTES + size)
    return false // the file was truncated in one step, so no work remains
  }

  noteUse(slab: number): void {
    const uses = this.usesOf(slab)
    if (uses < USES_MAX) this.#uses.set(slab, uses + 1)
  }

  usesOf(slab: number): number {
    return this.#uses.get(slab) ?? 0
  }

  forgetUses(slab: number): void {
    this.#uses.delete(slab)
  }

  noteDamage(slot: number): void {
    this.damagedSlot = slot
  }

  get id(): Uint8Array {
    return this.#begin()
  }

  #begin(): Uint8Array {
    if (this.#id !== undefined) return this.#id
    const id = crypto.getRandomValues(new Uint8Array(ID_BYTES))
    const header = new Uint8Array(PAGES_HEADER_BYTES)
    header.set(id)
    this.#file.truncate(0)
    this.#file.write(header, 0)
    this.#id = id
    return id
  }

  adopt(id: Uint8Array): void {
    const header = new Uint8Array(ID_BYTES)
    this.read(header, -PAGES_HEADER_BYTES)
    assert(
      id.every((byte, i) => header[i] === byte),
      'the pages belong to the state',
    )
    this.#id = id
  }
}
