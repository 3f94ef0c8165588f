/**
 * The state of a local replica, without connections and timers.
 *
 * - The **confirmed state** is the cluster's data, up to a cursor. It is persisted, unlike the view.
 * - The **optimistic view** is a branch of the confirmed state with the pending writes on top. Apps read the view.
 *
 * Events from the cluster change the confirmed state. If writes are still pending, the next read rebases them: it
 * branches the new state and runs them again. A write's outcome arrives in the same event as the rows it changed, so
 * the view shows each write exactly once.
 *
 * A catch-up after a long time offline is only consistent once complete, so it is staged in a branch of the confirmed
 * state. If interrupted, it resumes from the digests of the staged rows. The first download is also persisted as it
 * arrives.
 *
 * A table that is added, or gets another filter, is fetched by a **side load**: a second subscription stages it, while
 * the main subscription keeps the other tables live in both the confirmed and the staged state. The next subscription
 * brings all tables to one cursor, so no transaction is torn.
 */
import type {
  ClosedTable,
  CopiedTable,
  Cursor,
  DeviceState,
  FileRef,
  ReplicaEvent,
  ReplicaRequest,
  ReplicaSchema,
} from '../../../api/index.ts'
import { isJoinable } from '../../../api/index.ts'
import { DebrosError, errorMessage, hasErrorCode, type SqlFailure, sqlFailed } from '../../../base/index.ts'
import { DEVICE_DAYS_MAX, type LocalDatabase, namesIn, type SqliteBinary } from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement } from '../../../sql/index.ts'
import type { RowCaller, RowPartsInit } from '../../../sql/portable/index.ts'
import type { Binding } from '../bound-cluster.ts'
import type { DeviceStorage } from '../device-storage.ts'
import type { ReplicaProgress, ReplicaStatus } from '../replica-status.ts'
import { type CacheEntry, type FetchedFile, FileCache, type FoundFile, isPartial } from './file-cache.ts'
import { LocalSchema, writeLocally } from './local-schema.ts'
import { LocalTables } from './local-tables.ts'
import { OptimisticView, type ViewContext } from './optimistic-view.ts'
import { areEqual, RecordFile } from './record-file.ts'
import { ReplicaStore, type StoredReplica } from './replica-store.ts'
import { firstToLoad, named, TableSet } from './table-set.ts'
import {
  QUEUE_LIMITS,
  REGISTRATION,
  type ReplicaWrite,
  ReplicaWriteQueue,
  type WriteOutcome,
} from './write-queue.ts'
import { asRetry, checkRetry, notRetryable, retryableWrite } from './write-retry.ts'

/** How long the cluster retains an idle sync client's row. */
const DEVICE_MS = DEVICE_DAYS_MAX * 24 * 60 * 60_000

export interface ReplicaStateInit {
  readonly storage: DeviceStorage
  readonly sqlite: SqliteBinary
  readonly tables: readonly CopiedTable[]
  /** CREATE statements for local-only objects. See `ReplicaOptions`. */
  readonly schema?: readonly string[] | undefined
  /** The replica's owner. */
  readonly owner: string
  /** Milliseconds since the epoch. @default Date.now */
  readonly now?: () => number
  /** Generates the random bytes that seed new primary keys and random values. @default the system's generator */
  readonly randomBytes?: (count: number) => Uint8Array
  /** Called when the replica is corrupt and has to be fetched again. */
  readonly onDamaged?: () => void
  /** Creates the SHA-256 hash for row digests. See `RowParts`. */
  readonly createHash?: RowPartsInit['createHash']
}

/** Lower-case names of the tables that may have changed. May include other identifiers. */
export type Touched = ReadonlySet<string> | 'all'

/** A database with the description of its tables. */
interface Branch {
  readonly database: LocalDatabase
  readonly tables: LocalTables
}

export interface NewWrite {
  readonly id: string
  readonly statements: readonly SqlStatement[]
  /** The id of the rejected write that this one retries. */
  readonly replaces?: string
}

const NOTHING_DECIDED: DeviceState = { last: 0, mark: '', refused: [] }

export class ReplicaState {
  readonly #init: ReplicaStateInit
  readonly #store: ReplicaStore
  readonly #local: LocalSchema
  readonly queue: ReplicaWriteQueue
  #confirmed: Branch
  #cursor: Cursor | undefined
  #cursorMs = 0
  #device = NOTHING_DECIDED
  /** A database branch that collects incoming rows while the replica catches up, until the catch-up is complete. */
  #staged: Branch | undefined
  /** Lower-case names of the staged tables that are being downloaded from scratch. */
  readonly #filling = new Set<string>()
  /** Whether the subscription has yet to reach the cluster's present state. */
  #isBehind = true
  #progress: ReplicaProgress | undefined
  #caller: RowCaller | undefined
  #closed: readonly ClosedTable[] = []
  /** The identifiers in the pending writes' statements. A rebase may change any table named here. */
  #pendingNames: Set<string> | undefined
  readonly #view = new OptimisticView()
  #tables: TableSet
  /** The tables of the current subscription. */
  #subscribed: readonly CopiedTable[]
  /**
   * The side load in progress: a second subscription that downloads `tables` into the staged state. `cursor` is set
   * once the download is complete.
   */
  #side: { readonly tables: readonly CopiedTable[]; cursor?: Cursor } | undefined
  /** Whether the subscription is catching up the staged tables, which may be at different cursors, to one common cursor. */
  #isJoining = false
  /** Whether the confirmed state has changed since it was stored. */
  #isChanged = false
  /** Whether there is a complete replica of these tables on the device. */
  #isStored = false
  #saving: Promise<void> | undefined

  /** Loads the stored replica. May throw `REPLICA_VERSION_NEWER` or `REPLICA_OWNER_OTHER`, leaving the files untouched. */
  constructor(init: ReplicaStateInit) {
    this.#init = init
    const { files } = init.storage
    this.#store = new ReplicaStore(init)
    const stored = this.#store.load()
    this.#local = new LocalSchema(init.schema ?? [], () => this.#store.scratch())
    this.queue = new ReplicaWriteQueue(new RecordFile([files['writes-0'], files['writes-1']]))
    this.#tables = new TableSet(stored?.state.tables ?? firstToLoad(init.tables), [])
    this.#subscribed = this.#tables.loaded
    this.want(init.tables)
    const restored = stored && this.#restored(stored)
    this.#confirmed = restored ?? branchOf(this.#store.create())
    if (stored === undefined) return
    const { cursor, cursorMs, device, deviceId = this.queue.device, caller, closed = [] } = stored.state
    if (restored !== undefined) {
      this.#cursor = cursor
      this.#cursorMs = cursorMs
      this.#caller = caller
      this.#closed = closed
      this.#isStored = this.isComplete
    }
    // The state and the write queue are saved separately, each with the sync client id. If only the queue was saved
    // after the id changed, the stored write outcomes belong to the old id, so ignore them.
    if (deviceId === this.queue.device) this.#decide(device)
  }

  /** Sets the tables for later requests. The caller must also end the current subscription. */
  want(tables: readonly CopiedTable[]): void {
    const both = tables.find((table) => this.#local.has(table))
    if (both) throw new DebrosError('REQUEST_INVALID', `${both.name} is in both \`tables\` and \`schema\``)
    this.#tables = new TableSet(this.#tables.loaded, tables)
  }

  get hasAllTables(): boolean {
    return this.#tables.isComplete
  }

  get #missing(): readonly string[] {
    return this.#tables.missing.map(({ name }) => name)
  }

  get status(): Pick<ReplicaStatus, 'progress' | 'missingTables' | 'closedTables' | 'problem'> {
    const [code, message] =
      this.#store.hasStartedOver && this.#local.has()
        ? ['REPLICA_DAMAGED', 'the local replica was corrupt, and its local-only tables have lost their rows']
        : ['SQL_FAILED', this.#local.problem]
    const isDue = message !== undefined && this.isComplete && this.#missing.length === 0
    return {
      ...(isDue && { problem: { code, message, retryable: false } }),
      ...(this.#progress !== undefined && { progress: this.#progress }),
      ...(this.#missing.length > 0 && { missingTables: this.#missing }),
      ...(this.#closed.length > 0 && { closedTables: this.#closed }),
    }
  }

  /** Restores the confirmed state from storage. Returns undefined if the stored database is corrupt. */
  #restored({ database, state }: StoredReplica): Branch | undefined {
    try {
      if (database === undefined) return undefined
      // Drop synced tables that the app now declares local-only, so that writes to them are not sent.
      const synced = state.schema.filter((table) => !this.#local.has(table)).map(({ name }) => name)
      const tables = new LocalTables(database, state.schema).keepOnly(synced)
      this.#local.install(database, tables.schema)
      return { database, tables }
    } catch (error) {
      if (hasErrorCode(error, 'REQUEST_INVALID') && !this.#store.isDamaged) throw error
      this.#store.startOver()
      return undefined
    }
  }

  #randomSeed(): Uint8Array {
    return this.#init.randomBytes?.(16) ?? crypto.getRandomValues(new Uint8Array(16))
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

  /** The write outcomes that the confirmed state reflects. */
  get device(): DeviceState {
    return this.#device
  }

  /**
   * Binds the replica to its first caller, and rejects other callers with `REPLICA_OWNER_OTHER`. A replica stored by an
   * older version has no recorded caller, so this returns its sync client id instead. Ask the cluster whether the
   * caller owns that id, then call again with `isProven`.
   */
  async bind({ caller, isProven }: Binding): Promise<string | undefined> {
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

  /** Runs statements read-only against the optimistic view, so the results reflect all writes of this device. */
  read(statements: readonly SqlStatement[]): readonly SqlResult[] {
    if (!this.isComplete) throw notComplete()
    const results = this.#checked(() =>
      this.#view.read(this.#confirmed.database, this.queue.waiting, statements, this.#context),
    )
    for (const result of results) if (result.kind === 'error') this.#checkTable(result)
    return results
  }

  file(ref: FileRef): FoundFile {
    if (!this.isComplete) throw notComplete()
    return this.#checked(() => {
      const view = this.#view.database(this.#confirmed.database, this.queue.waiting, this.#context)
      return filesIn(this.#confirmed).find(ref, view)
    })
  }

  /** Caches a downloaded file, unless its value has changed since the lookup that caused the download. */
  keepFile(file: FetchedFile): void {
    const now = this.file(file.ref)
    if (!('place' in now) || now.id !== file.id) return
    this.#checked(() => this.#cache([file]))
  }

  /**
   * Caches files only if that leaves room on the device for pending writes. Files share a checkpoint with the rows, so
   * if they did not fit, no rows could be stored either.
   */
  #cache(files: readonly CacheEntry[]): void {
    const needed = files.reduce<number>(
      (sum, { bytes }) => sum + (bytes?.length ?? 0),
      QUEUE_LIMITS.waitingBytesMax,
    )
    const hasRoom = this.#init.storage.files.pages.hasRoom?.(needed) !== false
    for (const branch of [this.#confirmed, this.#staged])
      if (branch) filesIn(branch)[hasRoom ? 'put' : 'forget'](files)
    this.#isChanged = true
  }

  /** The files that this client uploaded in its newly confirmed writes. Caching them saves downloading them back. */
  #uploadedFiles({ last, refused }: DeviceState): readonly CacheEntry[] {
    const { database, tables } = this.#confirmed
    const partial = new Set(tables.schema.filter(isPartial).map(({ name }) => name.toLowerCase()))
    if (partial.size === 0) return []
    const done = this.queue.waiting.filter(
      ({ number }) => number <= last && !refused.some((one) => one.number === number),
    )
    if (touchedBy(done.flatMap(({ statements }) => statements)).isDisjointFrom(partial)) return []
    const view = new OptimisticView()
    try {
      return filesIn(this.#confirmed).written(view.database(database, done, this.#context))
    } finally {
      view.invalidate()
    }
  }

  /** If SQLite reports a missing table or column that the replica should have, throws an error that explains why. */
  #checkTable({ message, details }: SqlFailure): void {
    // A table keeps its earlier columns until it has been downloaded again. The message is from device-writes.c.
    const column = /^(.*) is not synced, /s.exec(message.toLowerCase())?.[1]
    if (this.#missing.some((table) => column?.startsWith(`${table.toLowerCase()}.`)))
      throw notComplete(`the values of ${column}`)
    if (details?.reason !== 'no-such-table') return
    // The table name is only available in the error message.
    const name = /: (?:main\.)?(.*)/s.exec(message.toLowerCase())?.[1]
    if (this.#missing.some((table) => table.toLowerCase() === name)) throw notComplete(`the rows of ${name}`)
    const closed = this.#closed.find(({ table }) => table.toLowerCase() === name)
    if (closed) throw new DebrosError('SQL_FAILED', `${closed.table} is not synced: ${closed.reason}`)
  }

  /**
   * Runs `use`, and resets the replica if it turns out to be corrupt. Synced rows are then refetched. Pending writes
   * survive, because they are in a separate file.
   */
  #checked<T>(use: () => T): T {
    try {
      const result = use()
      if (!this.#store.isDamaged) return result
    } catch (error) {
      if (!this.#store.isDamaged) throw error
    }
    this.#store.startOver()
    this.#confirmed = branchOf(this.#store.create())
    this.#staged = undefined
    this.#side = undefined
    this.#view.invalidate({ isLost: true })
    this.#cursor = undefined
    this.#isStored = false
    this.#init.onDamaged?.()
    const message = 'the local replica is corrupt and is being downloaded again'
    throw new DebrosError('REPLICA_DAMAGED', message, { retryable: true })
  }

  /**
   * Applies a write locally, immediately. `stored` resolves once the write is durable; if `stored` rejects, the write
   * is rolled back. A retried call with the same id does nothing. If a statement fails, throws `SQL_FAILED` and changes
   * nothing.
   */
  write({ id, statements, replaces }: NewWrite): {
    /** The queued write. Undefined for local-only tables, whose writes are never sent. */
    readonly write?: ReplicaWrite
    readonly results: readonly SqlResult[]
    readonly stored: Promise<void>
  } {
    const known = this.queue.find(id)
    if (known !== undefined) return { write: known, results: [], stored: this.queue.save() }
    if (!this.isComplete) throw notComplete()
    const original = replaces === undefined ? undefined : retryableWrite(this.queue, replaces)
    if (this.#local.isLocal(statements, this.#confirmed.tables.schema)) {
      if (original) throw notRetryable('its tables are no longer synced')
      return this.#writeLocally({ id, statements })
    }
    if (!original) this.queue.checkRoom() // a retry takes its original's room
    const timeMs = this.#now
    const seed = this.queue.seedFor(timeMs, this.#randomSeed())
    const pending = { statements, timeMs, seed }
    const { results, effects } = this.#checked(() =>
      this.#view.add(this.#confirmed.database, this.queue.waiting, { ...pending, ...this.#context }),
    )
    const failed = results.find((result) => result.kind === 'error')
    if (failed !== undefined) {
      this.#checkTable(failed)
      throw sqlFailed(failed)
    }
    try {
      const conflict = original && this.#view.columnConflict(this.#confirmed.database, original)
      if (conflict !== undefined) throw notRetryable(conflict)
      if (original) checkRetry(this.queue, original, effects)
    } catch (error) {
      this.#view.invalidate()
      throw error
    }
    for (const name of touchedBy(statements)) this.#pendingNames?.add(name)
    const retry = original && asRetry(this.queue, original, effects)
    const { write, stored } = this.queue.add({ id, ...pending, effects, ...retry }, replaces)
    return { write, results, stored: this.#keep(id, stored, original) }
  }

  #writeLocally({ id, statements }: NewWrite): ReturnType<ReplicaState['write']> {
    const write = { statements, timeMs: this.#now, seed: 0, deviceSeed: { bytes: this.#randomSeed() } }
    const results = this.#checked(() => writeLocally(this.#confirmed.database, id, write))
    this.#isChanged = true
    // Apply the write directly to the view and the staged state too. No rebase is needed, because pending writes cannot
    // use local-only tables.
    for (const branch of [this.#view.current, this.#staged?.database])
      this.#checked(() => branch && writeLocally(branch, id, write))
    const stored = this.save().catch((error: unknown) => {
      if (hasErrorCode(error, 'REPLICA_REMOVED')) throw error
      const message = `the write is visible, but not stored yet: ${errorMessage(error)}`
      if (hasErrorCode(error, 'REPLICA_STORAGE_FAILED'))
        throw new DebrosError('REPLICA_STORAGE_FAILED', message, { outcome: 'unknown' })
      throw new DebrosError('REPLICA_STORAGE_FULL', message, { outcome: 'unknown' })
    })
    return { results, stored }
  }

  async #keep(id: string, stored: Promise<void>, replaced: ReplicaWrite | undefined): Promise<void> {
    try {
      await stored
    } catch (error) {
      this.queue.takeBack(id, replaced)
      this.#view.invalidate()
      throw error
    }
    await this.saveNew()
  }

  get #context(): ViewContext {
    return { caller: this.#caller, tables: this.#tables.loaded, schema: this.#confirmed.tables.schema }
  }

  /**
   * The pending writes. `isShown` is false for a write that fails locally and is hidden from reads; it may still
   * succeed in the cluster.
   */
  waiting(): readonly (ReplicaWrite & { readonly isShown: boolean })[] {
    if (this.isComplete) this.read([]) // forces a rebase, which updates `isShown`
    return this.queue.waiting.map((write) => ({
      ...write,
      isShown: this.isComplete && this.#view.isShown(write.id),
    }))
  }

  /**
   * Builds the request for the next subscription. Set `isCompared` to sync by comparing digests, as when the cluster no
   * longer has the changes since the cursor. Set `isNew` to fetch the replica from scratch.
   */
  request({ isCompared = false, isNew = false } = {}): ReplicaRequest {
    const { loaded, missing, wanted } = this.#tables
    const from = this.#cursor
    this.#isBehind = true
    this.#isJoining = false
    if (isNew || !this.#tables.mayKeepLoading(this.#side?.tables ?? [])) this.#unstage()
    // Resuming from the cursor is impossible after an interrupted catch-up, because its staged rows reflect no single
    // point in time. Rows staged by a side load do not prevent resuming.
    const resumes = from !== undefined && !isCompared && !isNew && (this.#side !== undefined || !this.#staged)
    if (!resumes || !(this.hasAllTables || isJoinable(from))) {
      this.#side = undefined
      this.#subscribed = this.isComplete ? wanted : firstToLoad(wanted)
      if (isNew) this.#reshape((tables) => tables.keepOnly([]))
      return this.#digestRequest(this.#subscribed)
    }
    const { tables: arrived = [], cursor } = this.#side ?? {}
    this.#isJoining = !this.hasAllTables && (cursor !== undefined || missing.length === 0)
    this.#subscribed = this.#isJoining ? this.#tables.with(arrived) : loaded
    if (!this.#isJoining) return { ...this.#requestFor(loaded, this.#confirmed), from }
    const cursors = this.#subscribed.map(({ name }) => (named(arrived, name) && cursor) ?? from)
    const request = this.#requestFor(this.#subscribed, this.#staged ?? this.#confirmed)
    return { ...request, from, cursors }
  }

  #requestFor(wanted: readonly CopiedTable[], { tables: { schema } }: Branch): ReplicaRequest {
    const tables = wanted.map((table) => {
      const known = named(schema, table.name)
      return { ...table, ...(known && { schema: known.digest }) }
    })
    // Tolerate unavailable tables only after the first sync. Before it, a missing table is most likely a typo.
    const acceptsClosed = this.#cursorMs > 0 || this.queue.sentThrough > 0
    return { device: this.queue.device, tables, acceptsClosed }
  }

  /** A request with digests, so that the cluster sends only the rows that differ. */
  #digestRequest(wanted: readonly CopiedTable[]): ReplicaRequest {
    const branch = this.#staged ?? this.#confirmed
    const present = branch.tables.schema.filter(({ name }) => named(wanted, name))
    const tables = this.#checked(() => branch.tables.digests(present, this.#init.createHash)).map((table) => {
      const isPrefix = !this.isComplete || this.#filling.has(table.name.toLowerCase())
      return isPrefix ? table : { ...table, rows: 0 }
    })
    return { ...this.#requestFor(wanted, branch), ...(tables.length > 0 && { have: { tables } }) }
  }

  /**
   * Builds the request for a side load: a second subscription that fetches missing tables. Call this when the main
   * subscription is live but lacks tables. If this returns undefined, resubscribe instead.
   */
  sideRequest(): ReplicaRequest | undefined {
    if (!isJoinable(this.#cursor) || this.#missing.length === 0) return undefined
    this.#side ??= { tables: this.#tables.next }
    this.#staging()
    return this.#digestRequest(this.#side.tables)
  }

  /**
   * Applies an event of the side load, the second subscription that fetches missing tables. Its first `live` event
   * completes the load, and the caller must then resubscribe.
   */
  receiveSide(event: Exclude<ReplicaEvent, { readonly type: 'reset' | 'changes' }>): void {
    if (event.type !== 'live') this.#checked(() => this.#receive(event))
    else if (this.#side !== undefined) this.#side.cursor = event.cursor
  }

  /**
   * Whether this event cannot be applied, because it needs the staged state, which a side load (a download of missing
   * tables) is using. If so, resubscribe with `isCompared`.
   */
  isBlocked({ type }: ReplicaEvent): boolean {
    return this.#side !== undefined && !this.#isJoining && !['live', 'changes', 'progress'].includes(type)
  }

  #unstage(): void {
    this.#staged?.database.discard()
    this.#staged = undefined
    this.#side = undefined
    this.#filling.clear()
  }

  /**
   * Applies an event from the cluster. If that changes the sync client id (`queue.device`), resubscribe. Throws
   * `REPLICA_DIFFERS` if the event conflicts with the local rows; then resubscribe with `isCompared`.
   */
  receive(event: Exclude<ReplicaEvent, { readonly type: 'reset' }>): Touched {
    return this.#checked(() => this.#receive(event))
  }

  #receive(event: Exclude<ReplicaEvent, { readonly type: 'reset' }>): Touched {
    if (event.type === 'changes' && this.#isJoining) {
      this.#side = undefined // these changes make the side load's cursor stale
      this.#staging().tables.apply(event.changes)
      return NOTHING
    }
    if (event.type === 'live' || event.type === 'changes') return this.#advance(event)
    const { rows = 0, rowsTotal } = this.#progress ?? {}
    const total = event.type === 'size' ? rows + event.rows : rowsTotal
    this.#progress = {
      rows: rows + (event.type === 'rows' ? event.rows.length : 0),
      ...(total !== undefined && { rowsTotal: total }),
      receivedMs: this.#now,
    }
    this.#isChanged ||= !this.isComplete
    if (event.type === 'schema') this.#reshape((tables) => tables.define(event.tables))
    if (event.type === 'rows') this.#staging().tables.insert(event.table, event.columns, event.rows)
    if (event.type === 'parts') {
      this.#staging().tables.removeParts(event.table, event.parts, event.differing)
      if (event.differing.length === event.parts) this.#filling.add(event.table.toLowerCase())
    }
    return NOTHING
  }

  #reshape(change: (tables: LocalTables) => LocalTables): void {
    const { database, tables } = this.#staging()
    this.#local.remove(database, tables.schema)
    this.#staged = { database, tables: change(tables) }
  }

  #staging(): Branch {
    this.#staged ??= branchOf(this.#confirmed.database.branch(), this.#confirmed.tables.schema)
    return this.#staged
  }

  /** Advances the confirmed state to the event's cursor. */
  #advance(event: Extract<ReplicaEvent, { readonly type: 'live' | 'changes' }>): Touched {
    const { cursor, device } = event
    const changes = event.type === 'changes' ? event.changes : []
    const uploaded = device && this.queue.isOwn(device) ? this.#uploadedFiles(device) : []
    if (this.#isJoining) this.#side = undefined
    this.#isJoining = false
    const side = this.#side
    const hasOtherTables = this.#subscribed !== this.#tables.loaded
    const staged = hasOtherTables ? this.#staging() : side ? undefined : this.#staged
    if (side) this.#staging().tables.apply(changes.filter(({ table }) => !named(side.tables, table)))
    ;(staged ?? this.#confirmed).tables.apply(changes)
    if (staged !== undefined) {
      const tables = staged.tables.keepOnly(this.#subscribed.map(({ name }) => name))
      this.#local.install(staged.database, tables.schema)
      this.#confirmed.database.discard()
      this.#confirmed = { database: staged.database, tables }
      this.#staged = undefined
      this.#filling.clear()
      this.#isStored &&= !hasOtherTables
      this.#tables = new TableSet(this.#subscribed, this.#tables.wanted)
      filesIn(this.#confirmed).prune()
    }
    filesIn(this.#confirmed).follow(changes)
    if (uploaded.length > 0) this.#cache(uploaded)
    const isAllNew =
      staged !== undefined || (event.type === 'live' && !areEqual([event.caller], [this.#caller]))
    if (event.type === 'live') {
      this.#isBehind = false
      this.#caller = event.caller
      this.#closed = event.closed ?? []
    }
    if (side === undefined) this.#progress = undefined
    this.#cursor = cursor
    this.#cursorMs = this.#now
    this.#isChanged = true
    const isSame = !isAllNew && changes.length === 0
    if (isSame && (device === undefined || areEqual(device, this.#device))) return NOTHING
    this.#view.invalidate()
    this.#pendingNames ??= touchedBy(this.queue.waiting.flatMap(({ statements }) => statements))
    const names = new Set([...this.#pendingNames, ...changes.map(({ table }) => table.toLowerCase())])
    const touched = isAllNew ? 'all' : names
    if (device === undefined) return touched
    if (device.last > Math.max(this.queue.sentThrough, REGISTRATION) || !this.queue.isOwn(device)) {
      if (this.#isBehind) return touched // catch up first: a clone may have sent more of the pending writes
      const reason = 'a clone or a later state of this local replica has written under the same id'
      return this.renew(reason, { through: this.queue.sharedThrough(device) })
    }
    if (device.last >= this.#device.last) {
      this.#decide(device)
      return touched
    }
    // The cluster reports fewer of this client's writes than before. Either it was restored from a backup, or it
    // deleted this sync client's record. A restore is only suspected if rows differed too, in which case they were
    // staged.
    const mayBeRestored = staged !== undefined
    if (device.last === 0)
      return this.renew('the cluster no longer knows this sync client', { mayBeRestored })
    // The cluster was restored to an earlier point in time.
    this.#device = device
    this.#pendingNames = undefined
    this.queue.rewind(device.last, this.#now)
    return 'all'
  }

  #decide(device: DeviceState): void {
    this.#device = device
    this.queue.decide(device)
    if (this.queue.waiting.length === 0) this.#pendingNames = undefined
  }

  /**
   * Switches to a new sync client id. Pending writes that were sent under the old id, or are numbered up to `through`,
   * get the outcome `unknown`.
   *
   * Set `mayBeRestored` if the cluster may have been restored to a time before this client registered. That would have
   * undone confirmed writes, so they become `unknown` too. Writes older than {@link DEVICE_MS} stay confirmed, because
   * after that long the cluster may simply have expired this client's record.
   */
  renew(reason: string, { through = 0, mayBeRestored = false } = {}): Touched {
    this.#view.invalidate()
    this.#device = NOTHING_DECIDED
    this.#isChanged = true
    this.queue.renew(reason, { through, ...(mayBeRestored && { doubtsAfterMs: this.#now - DEVICE_MS }) })
    return 'all'
  }

  /** Rejects a pending write that the cluster has not applied. */
  reject(number: number, outcome: WriteOutcome): Touched {
    this.#view.invalidate()
    this.queue.reject(number, outcome)
    return 'all'
  }

  /** Persists newly downloaded tables. Otherwise, a thread that takes over while offline would have nothing to show. */
  async saveNew(): Promise<void> {
    if (this.isComplete && !this.#isStored) await this.save().catch(() => {}) // the host retries, and reports it
  }

  get isChanged(): boolean {
    return this.#isChanged
  }

  /** Persists the confirmed state. A crash loses only changes since the last save, and those are refetched. */
  async save(): Promise<void> {
    while (this.#saving !== undefined) await this.#saving
    this.#saving = this.#save().finally(() => {
      this.#saving = undefined
    })
    await this.#saving
  }

  async #save(): Promise<void> {
    if (this.#isChanged) {
      this.#isChanged = false
      const [device, name] = [this.#device, this.queue.device]
      const { database, tables } = this.isComplete ? this.#confirmed : (this.#staged ?? this.#confirmed)
      const state = {
        owner: this.#init.owner,
        tables: this.#tables.loaded,
        schema: tables.schema,
        cursor: this.#cursor,
        cursorMs: this.#cursorMs,
        device,
        deviceId: name,
        caller: this.#caller,
        closed: this.#closed,
      }
      try {
        await this.#store.save(database, state)
      } catch (error) {
        this.#isChanged = true
        throw error
      }
      this.#isStored = state.cursor !== undefined && state.tables === this.#tables.loaded
      const isSame = name === this.queue.device && this.#device.last >= device.last
      if (isSame) await this.queue.settle(device.last)
    }
    await this.queue.save()
  }
}

const NOTHING: Touched = new Set<string>()

function branchOf(database: LocalDatabase, schema: readonly ReplicaSchema[] = []): Branch {
  return { database, tables: new LocalTables(database, schema) }
}

function filesIn({ database, tables }: Branch): FileCache {
  return new FileCache(database, tables.schema)
}

/** All identifiers in the statements: a superset of the tables that they write. */
export function touchedBy(statements: readonly SqlStatement[]): Set<string> {
  return new Set(statements.flatMap(({ sql }) => [...namesIn(sql)]))
}

function notComplete(tables = 'the tables'): DebrosError {
  const message = `${tables} have not arrived on this device yet; wait for \`synced()\`, which needs a connection`
  return new DebrosError('REPLICA_NOT_COMPLETE', message, { retryable: true })
}
