/**
 * The state of a local replica, without connections and timers.
 *
 * - The **confirmed state** is the cluster's, up to a cursor. Only it is stored.
 * - The **optimistic view** is a branch of it with the pending writes on top. Apps read the view.
 *
 * Events from the cluster change the confirmed state. If writes are still pending, the next read rebases them: it branches
 * the new state and runs them again. The event that decides a write also has the rows that it changed, so a write is never
 * missing, and never there twice.
 *
 * A catch-up after a long time is first staged in a branch of the confirmed state, because it is only consistent at its end.
 */
import type {
  CopiedSchema,
  CopiedTable,
  CopyChange,
  CopyEvent,
  CopyRequest,
  Cursor,
  DeviceState,
} from '../../../api/index.ts'
import { DebrosError } from '../../../base/index.ts'
import { type LocalDatabase, namesIn, type SqliteBinary } from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement } from '../../../sql/index.ts'
import type { RowPartsInit } from '../../../sql/portable/index.ts'
import type { DeviceStorage } from '../device-storage.ts'
import { LocalTables } from './local-tables.ts'
import { OptimisticView } from './optimistic-view.ts'
import { encodeRecord, RecordFile } from './record-file.ts'
import { ReplicaStore, type StoredReplica } from './replica-store.ts'
import { REGISTRATION, type ReplicaWrite, ReplicaWriteQueue, type WriteOutcome } from './write-queue.ts'

/** The cluster keeps the history of changes for so long. Later, digests are compared. */
const HISTORY_MS = 10 * 60_000

export interface ReplicaStateInit {
  readonly storage: DeviceStorage
  readonly sqlite: SqliteBinary
  readonly tables: readonly CopiedTable[]
  /** Whose copy it is. */
  readonly owner: string
  /** Milliseconds since the epoch. @default Date.now */
  readonly now?: () => number
  /** Bytes for new keys and random values. @default from the system */
  readonly randomBytes?: (count: number) => Uint8Array
  /** Called when the replica has to be fetched again. */
  readonly onDamaged?: () => void
  /** See `RowParts`. */
  readonly createHash?: RowPartsInit['createHash']
}

/** Tables whose rows may have changed, in lower case, and more names. */
export type Touched = ReadonlySet<string> | 'all'

export interface ReplicaUpdate {
  /** The tables that apps may see differently now. */
  readonly touched: Touched
  /** Writes that have an outcome now. */
  readonly decided: readonly ReplicaWrite[]
}

/** A database with the description of its tables. */
interface Copied {
  readonly database: LocalDatabase
  readonly tables: LocalTables
}

export interface NewWrite {
  readonly id: string
  readonly statements: readonly SqlStatement[]
}

const NOTHING_DECIDED: DeviceState = { last: 0, mark: '', refused: [] }

export class ReplicaState {
  readonly #init: ReplicaStateInit
  readonly #store: ReplicaStore
  readonly queue: ReplicaWriteQueue
  #confirmed: Copied
  #cursor: Cursor | undefined
  #cursorMs = 0
  #device = NOTHING_DECIDED
  /** The catch-up since the last subscription, until it is complete. */
  #staged: Copied | undefined
  readonly #view = new OptimisticView()
  /** The tables that were asked for when the confirmed state came. */
  #tables: readonly CopiedTable[]
  /** Whether the confirmed state has changed since it was stored. */
  #isChanged = false
  /** Whether there is a complete replica on the device. */
  #isStored = false
  #saving: Promise<void> | undefined

  /** Throws `REPLICA_VERSION_NEWER` and `REPLICA_OWNER_OTHER`, and leaves the files as they are then. */
  constructor(init: ReplicaStateInit) {
    this.#init = init
    const { files } = init.storage
    this.#store = new ReplicaStore(init)
    const stored = this.#store.load()
    this.queue = new ReplicaWriteQueue(new RecordFile([files['writes-0'], files['writes-1']]))
    this.#tables = stored?.state.tables ?? init.tables
    const restored = stored && this.#restored(stored)
    this.#confirmed = restored ?? this.#copied()
    if (stored === undefined) return
    const { cursor, cursorMs, device } = stored.state
    if (restored !== undefined) {
      this.#cursor = cursor
      this.#cursorMs = cursorMs
      this.#isStored = true
    }
    this.#decide(device)
  }

  /** Undefined if the device has corrupted it. */
  #restored({ database, state }: StoredReplica): Copied | undefined {
    try {
      return database && this.#copied(database, state.schema)
    } catch {
      this.#store.startOver()
      return undefined
    }
  }

  /** `database`: has these tables. @default an empty one */
  #copied(database?: LocalDatabase, schema: readonly CopiedSchema[] = []): Copied {
    if (database !== undefined) return { database, tables: new LocalTables(database, schema) }
    const empty = this.#store.create()
    return { database: empty, tables: new LocalTables(empty, []) }
  }

  get #now(): number {
    return (this.#init.now ?? Date.now)()
  }

  /** Whether there is a complete replica, however old. */
  get isComplete(): boolean {
    return this.#cursor !== undefined
  }

  /** When the replica was last in sync, in milliseconds since the epoch. 0: never. */
  get syncedMs(): number {
    return this.#cursorMs
  }

  /** The cluster's decisions that the confirmed state reflects. */
  get device(): DeviceState {
    return this.#device
  }

  /**
   * Ties the replica to the first caller, and rejects all others with `REPLICA_OWNER_OTHER`. Earlier versions did not note the
   * caller, but the cluster knows who has registered a device. Then this returns the device, until the caller `isProven`.
   */
  async bind({
    caller,
    isProven,
  }: {
    readonly caller: string
    readonly isProven: boolean
  }): Promise<string | undefined> {
    const { queue } = this
    if (queue.caller === caller) return undefined
    if (queue.caller !== undefined) {
      const message = 'this local replica belongs to another caller; give each user an `owner` of their own'
      throw new DebrosError('REPLICA_OWNER_OTHER', message)
    }
    if (!isProven && queue.sentThrough >= REGISTRATION) return queue.device
    queue.caller = caller
    await queue.save()
    return undefined
  }

  /** Changes nothing, whatever the statements are. The results show all writes of this device. */
  read(statements: readonly SqlStatement[]): readonly SqlResult[] {
    if (!this.isComplete) throw notComplete()
    return this.#checked(() => this.#current.read(statements))
  }

  /** The cluster still has everything but the pending writes, which are in another file. */
  #checked<T>(use: () => T): T {
    try {
      const result = use()
      if (!this.#store.isDamaged) return result
    } catch (error) {
      if (!this.#store.isDamaged) throw error
    }
    this.#store.startOver()
    this.#confirmed = this.#copied()
    this.#staged = undefined
    this.#view.invalidate({ isLost: true })
    this.#cursor = undefined
    this.#isStored = false
    this.#init.onDamaged?.()
    const message = 'the local replica is corrupt and is being downloaded again'
    throw new DebrosError('REPLICA_DAMAGED', message, { retryable: true })
  }

  /**
   * Applies a write immediately. `stored` resolves when it will survive a crash; if it rejects, the write is taken back. A
   * retried call with the same id does nothing. Throws `SQL_FAILED` if a statement fails, and nothing has happened then.
   */
  write({ id, statements }: NewWrite): {
    readonly write: ReplicaWrite
    readonly results: readonly SqlResult[]
    readonly stored: Promise<void>
  } {
    const known = this.queue.find(id)
    if (known !== undefined) return { write: known, results: [], stored: this.queue.save() }
    if (!this.isComplete) throw notComplete()
    this.queue.checkRoom()
    const seed = (this.#init.randomBytes ?? randomBytes)(16)
    const pending = { statements, timeMs: this.#now, seed }
    const { results } = this.#checked(() => this.#view.add(this.#confirmed.database, this.queue.waiting, pending))
    const failed = results.find((result) => result.kind === 'error')
    if (failed !== undefined) throw new DebrosError('SQL_FAILED', failed.message)
    const { write, stored } = this.queue.add({ id, ...pending })
    return { write, results, stored: this.#keep(id, stored) }
  }

  async #keep(id: string, stored: Promise<void>): Promise<void> {
    try {
      await stored
      // Without the tables, the write could not be shown after a crash.
      if (!this.#isStored) await this.save()
    } catch (error) {
      this.queue.takeBack(id)
      this.#view.invalidate()
      throw error
    }
  }

  /** The database that apps see. */
  get #current(): LocalDatabase {
    return this.#view.of(this.#confirmed.database, this.queue.waiting)
  }

  /** The pending writes. `isShown`: whether reads show it. One that fails now may still succeed in the cluster. */
  waiting(): readonly (ReplicaWrite & { readonly isShown: boolean })[] {
    void this.#current // rebases
    return this.queue.waiting.map((write) => ({ ...write, isShown: this.#view.isShown(write.id) }))
  }

  /**
   * The request for the next subscription. `isCompared`: the cluster does not have the changes since the cursor. `isNew`: the replica is
   * fetched from scratch.
   */
  request({ isCompared = false, isNew = false } = {}): CopyRequest {
    const { device } = this.queue
    const whole = { device, tables: this.#init.tables }
    if (isNew) {
      this.#staged?.database.discard()
      this.#staged = this.#copied()
      return whole
    }
    const { tables: copied } = this.#staged ?? this.#confirmed
    if (copied.schema.length === 0) return whole
    const tables = this.#init.tables.map((table) => {
      const known = copied.schema.find(({ name }) => name.toLowerCase() === table.name.toLowerCase())
      return { ...table, ...(known && { schema: known.digest }) }
    })
    // Staged rows are from no single point in time.
    const from = this.#staged === undefined && !this.#hasOtherTables && !isCompared ? this.#cursor : undefined
    if (from !== undefined && this.#now - this.#cursorMs < HISTORY_MS) return { device, tables, from }
    const have = { tables: copied.digests(this.#init.createHash) }
    return { device, tables, ...(from !== undefined && { from }), have }
  }

  get #hasOtherTables(): boolean {
    return !areTablesEqual(this.#tables, this.#init.tables)
  }

  /**
   * Takes an event of the cluster. If the queue has another `device` afterwards, subscribe again. Throws `REPLICA_DIFFERS` if the
   * event does not fit; ask again with `isCompared`.
   */
  receive(event: Exclude<CopyEvent, { readonly type: 'reset' }>): ReplicaUpdate {
    return this.#checked(() => this.#receive(event))
  }

  #receive(event: Exclude<CopyEvent, { readonly type: 'reset' }>): ReplicaUpdate {
    switch (event.type) {
      case 'schema': {
        const { database, tables } = this.#staging()
        this.#staged = { database, tables: tables.define(event.tables) }
        return NOTHING
      }
      case 'parts':
        this.#staging().tables.removeParts(event.table, event.parts, event.differing)
        return NOTHING
      case 'rows':
        this.#staging().tables.insert(event.table, event.columns, event.rows)
        return NOTHING
      case 'size':
        return NOTHING
      case 'live':
        return this.#reach(event, [])
      case 'changes':
        return this.#reach(event, event.changes)
    }
  }

  #staging(): Copied {
    if (this.#staged === undefined) {
      this.#staged = this.#copied(this.#confirmed.database.branch(), this.#confirmed.tables.schema)
    }
    return this.#staged
  }

  /** The names in the statements of all pending writes, whose effects may change with a rebase. */
  #touchedByPending(): Set<string> {
    return touchedBy(this.queue.waiting.flatMap(({ statements }) => statements))
  }

  /** The replica now has the state of the cluster at the cursor. */
  #reach(
    { cursor, device }: { readonly cursor: Cursor; readonly device?: DeviceState },
    changes: readonly CopyChange[],
  ): ReplicaUpdate {
    const staged = this.#hasOtherTables ? this.#staging() : this.#staged
    const names = new Set(changes.map(({ table }) => table.toLowerCase()))
    ;(staged ?? this.#confirmed).tables.apply(changes)
    if (staged !== undefined) {
      this.#confirmed.database.discard()
      const tables = staged.tables.keepOnly(this.#init.tables.map(({ name }) => name))
      this.#confirmed = { database: staged.database, tables }
      this.#staged = undefined
      this.#tables = this.#init.tables
    }
    this.#cursor = cursor
    this.#cursorMs = this.#now
    this.#isChanged = true
    const isSame = staged === undefined && changes.length === 0
    if (isSame && (device === undefined || device.last === this.#device.last)) return NOTHING
    this.#view.invalidate()
    for (const name of this.#touchedByPending()) names.add(name)
    const touched = staged === undefined ? names : 'all'
    if (device === undefined) return { touched, decided: [] }
    const before = this.#device.last
    const isForeign = device.last > Math.max(this.queue.sentThrough, REGISTRATION)
    if (isForeign || !this.queue.isOwn(device)) {
      const reason = 'a clone of this local replica has written under the same id'
      return this.renew(reason, isForeign ? device.last : 0)
    }
    if (device.last >= before) return { touched, decided: this.#decide(device) }
    if (device.last === 0) return this.renew('the cluster no longer knows this sync client')
    // The cluster was restored to an earlier point in time.
    this.#device = device
    this.queue.rewind(device.last)
    return { touched: 'all', decided: [] }
  }

  #decide(device: DeviceState): readonly ReplicaWrite[] {
    this.#device = device
    return this.queue.decide(device)
  }

  /**
   * Continues as a device that the cluster does not know. Writes that may have reached it under the old name have an unknown
   * outcome: those that were sent, and those up to `through`.
   */
  renew(reason: string, through = 0): ReplicaUpdate {
    this.#view.invalidate()
    this.#device = NOTHING_DECIDED
    this.#isChanged = true
    return { touched: 'all', decided: this.queue.renew(reason, through) }
  }

  /** The cluster rejects this write outright. */
  refuse(number: number, outcome: WriteOutcome): ReplicaUpdate {
    const touched = this.#touchedByPending()
    this.#view.invalidate()
    return { touched, decided: this.queue.refuse(number, outcome) }
  }

  get isChanged(): boolean {
    return this.#isChanged
  }

  /** Stores the confirmed state. Later changes would be fetched again after a crash. */
  async save(): Promise<void> {
    while (this.#saving !== undefined) await this.#saving
    this.#saving = this.#save().finally(() => {
      this.#saving = undefined
    })
    await this.#saving
  }

  async #save(): Promise<void> {
    if (this.#isChanged && this.isComplete) {
      this.#isChanged = false
      const [device, name] = [this.#device, this.queue.device]
      const state = {
        owner: this.#init.owner,
        tables: this.#tables,
        schema: this.#confirmed.tables.schema,
        cursor: this.#cursor,
        cursorMs: this.#cursorMs,
        device,
      }
      try {
        await this.#store.save(this.#confirmed.database, state)
      } catch (error) {
        this.#isChanged = true
        throw error
      }
      this.#isStored = true
      const isSame = name === this.queue.device && this.#device.last >= device.last
      if (isSame) await this.queue.settle(device.last)
    }
    await this.queue.save()
  }
}

const NOTHING: ReplicaUpdate = { touched: new Set<string>(), decided: [] }

/** The tables that the statements write are among these names. */
export function touchedBy(statements: readonly SqlStatement[]): Set<string> {
  const names = new Set<string>()
  for (const { sql } of statements) for (const name of namesIn(sql)) names.add(name)
  return names
}

/** Whether these ask for the same rows. */
export function areTablesEqual(a: readonly CopiedTable[], b: readonly CopiedTable[]): boolean {
  const [first, second] = [encodeRecord(a), encodeRecord(b)]
  return first.length === second.length && first.every((byte, i) => byte === second[i])
}

function randomBytes(count: number): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(count))
}

function notComplete(): DebrosError {
  const message = 'the tables have not arrived on this device yet; connect it once'
  return new DebrosError('REPLICA_NOT_COMPLETE', message, { retryable: true })
}
