/**
 * The node's state machine: SQL and key-value store under one log. Each command belongs to one of them, and
 * both are at the same index whenever a snapshot is taken.
 */

import type { IntegrityReport } from '../../api/index.ts'
import {
  assert,
  DebrosError,
  FIRST_LEVEL,
  hasErrorCode,
  OWN_SNAPSHOT_LEVEL,
  revised,
  toError,
} from '../../base/index.ts'
import type { KvApplyItem, KvMachine, KvResult } from '../../kv/index.ts'
import type { RequestOutcome } from '../../raft/dedup/index.ts'
import type { Callback, Entry, SnapshotMeta, StateMachine, StateSnapshot } from '../../raft/index.ts'
import type { SqlMachine, SqlResult } from '../../sql/index.ts'
import { NamespaceAction } from '../../wire/index.ts'
import { type Command, readCommand } from '../codec/command-codec.ts'
import { bothSnapshots } from './both-snapshots.ts'
import { type Effects, effectsOf, type LogCommand } from './effects.ts'
import { MessageOutcomes } from './kv-origin.ts'
import {
  aboutFrame,
  framed,
  frameHeader,
  type OpenSnapshot,
  SectionReader,
  type SnapshotAbout,
} from './snapshot-sections.ts'
import { StateDigests } from './state-digests.ts'
import { Tombstones } from './tombstones.ts'

/**
 * How many entries the key-value store's applied index may lag behind while no entry affects the store. This bounds the
 * replay after a restart.
 */
const KV_INDEX_LAG_MAX = 1_000

/** Errors that mean local corruption, which can be repaired with another member's data. */
const REPLACEABLE = ['SQL_DATABASE_DAMAGED', 'KV_DAMAGED', 'RAFT_SNAPSHOT_DAMAGED', 'RAFT_SNAPSHOT_MISSING']

interface NodeStateMachineComponents {
  readonly sql: SqlMachine
  readonly kv: KvMachine
  readonly openSnapshot: OpenSnapshot
  /** Wall clock, milliseconds since the epoch; nothing replicated depends on it. @default Date.now */
  readonly now?: () => number
}

interface NodeStateMachineInit {
  /** Whether a caller on this node waits for the entry's result. */
  readonly awaited: (entry: Entry) => boolean
  /**
   * Called with the result of a consistency check. Called again with old results when the log is
   * replayed.
   */
  readonly onIntegrityReport?: (report: IntegrityReport) => void
  /** Called when the databases may have changed. */
  readonly onSqlApplied?: () => void
  /** Called with the results of each entry for the database `_system`, before the entry counts as applied. */
  readonly onSystemApplied?: (results: readonly SqlResult[]) => void
  /**
   * Called after entries have changed the databases. The entries count as applied only once the returned promise
   * resolves.
   */
  readonly beforeApplied?: () => Promise<void> | undefined
  /** Called when log time has advanced, or keys have been given a TTL. */
  readonly onLogTime?: () => void
  /** Called when the key-value store has applied its entries of a batch. The databases may still be applying theirs. */
  readonly onKeysApplied?: () => void
  /** Called when everything up to this index can be read. */
  readonly onApplied?: (index: number) => void
  /** Called when a namespace is deleted or reopened, before `onSystemApplied` is called for that entry. */
  readonly onTombstoneChanged?: (namespace: string) => void
  /** Called before any of a snapshot's data can be read. `restored` settles when the restore has ended. */
  readonly onRestoring?: (restored: Promise<void>) => void
  /** Called when an entry or a snapshot has set the feature level. */
  readonly onFeatureLevel?: () => void
  /** Called after a snapshot has replaced all data. */
  readonly onRestored?: () => void
}

/** The result of `apply` for an entry. Undefined for entries without a command. */
export type CommandResult =
  | {
      readonly kind: 'sql'
      readonly outcome: RequestOutcome<readonly SqlResult[]>
      readonly applyMs?: number | undefined
    }
  | { readonly kind: 'kv'; readonly outcome: RequestOutcome<KvResult> }
  /** The entry was skipped: its namespace is deleted, or it is a stale request to delete or reopen one. */
  | { readonly kind: 'deleted' }
  | { readonly kind: 'digest' }
  | { readonly kind: 'report' }
  | { readonly kind: 'changes' }
  | { readonly kind: 'level' }
  | { readonly kind: 'requests' }
  | { readonly kind: 'kv-expiry' | 'kv-followed' }

/** The fixed result of each kind of housekeeping command. */
const RESULTS: { readonly [K in LogCommand['kind']]?: CommandResult } = {
  'kv-expiry': { kind: 'kv-expiry' },
  'kv-followed': { kind: 'kv-followed' },
  'requests-forgotten': { kind: 'requests' },
  report: { kind: 'report' },
  digest: { kind: 'digest' },
  'changes-configure': { kind: 'changes' },
  'changes-delivered': { kind: 'changes' },
  'rows-followed': { kind: 'changes' },
  'rules-raised': { kind: 'level' },
}

/** Commands that must see the state exactly as of their own log index. */
const STATE_COMMANDS = [
  'digest',
  'changes-configure',
  'changes-delivered',
  'requests-forgotten',
  'rows-followed',
  'rules-raised',
] as const
type AboutState = Extract<Command, { kind: (typeof STATE_COMMANDS)[number] }>

function isAboutState(command: LogCommand | undefined): command is AboutState {
  return (STATE_COMMANDS as readonly unknown[]).includes(command?.kind)
}

interface Decoded {
  readonly entry: Entry
  readonly command: LogCommand | undefined
}

/** An entry that is being applied. */
interface Step extends Omit<Effects, 'isRequest'> {
  readonly entry: Entry
  result: CommandResult | undefined
}

export class NodeStateMachine implements StateMachine {
  readonly #sql: SqlMachine
  readonly #kv: KvMachine
  readonly #openSnapshot: OpenSnapshot
  readonly #now: () => number
  readonly #init: NodeStateMachineInit
  /** This replica's state digests, taken at the most recent `digest` log entries. */
  readonly digests: StateDigests
  /** Records which outbox messages were stored, which is needed to rebuild the key-value store. */
  readonly messages = new MessageOutcomes()
  tombstones = new Tombstones()
  #appliedIndex = 0
  /**
   * The index of the latest stored snapshot if it is local-only, meaning that it refers to this node's checkpoints
   * instead of containing the data.
   */
  #ownIndex: number | undefined
  /** Whether the key-value store is beyond repair, so that a snapshot must replace it regardless of its applied index. */
  #isKvLost = false
  /** `#changing` is the apply, snapshot or restore in progress. `#paused` is set while a reader has paused applying. */
  #changing: Promise<unknown> = Promise.resolve()
  #paused: Promise<void> | undefined
  /**
   * Whether foreign keys are enforced. From feature level 5, the log records this setting; `#olderForeignKeys` applies
   * to earlier entries.
   */
  #loggedForeignKeys: boolean | undefined
  #olderForeignKeys: boolean | undefined

  /** Index of the last entry that may have changed a database. */
  dbAppliedIndex = 0
  /** The wall clock when the last SQL command was proposed, and when it was applied here. */
  lastCommandTimeMs = 0
  lastAppliedTimeMs = 0
  /** The feature level for new log entries, see `upgrade/feature-level.ts`. */
  featureLevel = FIRST_LEVEL
  /** The last entry that raised the level of existing data, among those that this process has applied. 0: none. */
  raisedAt = 0
  /**
   * The bounds of the deduplication window, as far as this process knows. `last` is the log index of the newest stored
   * request outcome. Outcomes up to `forgottenThrough` have expired.
   */
  readonly requests = { last: 0, forgottenThrough: 0 }
  /** The latest restore of a snapshot, which may be in progress. */
  lastRestore: Promise<void> | undefined
  /** The result of the last consistency check. */
  integrity: IntegrityReport | undefined

  constructor(components: NodeStateMachineComponents, init: NodeStateMachineInit) {
    this.#sql = components.sql
    this.#kv = components.kv
    this.#openSnapshot = components.openSnapshot
    this.#now = components.now ?? Date.now
    this.#init = init
    this.digests = new StateDigests(components)
  }

  /** Whether the next entry enforces foreign keys. */
  get foreignKeys(): boolean {
    return this.#loggedForeignKeys ?? this.#olderForeignKeys ?? false
  }

  /** Sets whether entries below feature level 5 enforce foreign keys. Until this is called, the SQL machine decides. */
  async useOlderForeignKeys(foreignKeys: boolean): Promise<void> {
    this.#olderForeignKeys = foreignKeys
    await this.#useFeatureLevel(this.featureLevel)
  }

  #useFeatureLevel(featureLevel: number): Promise<void> {
    return this.#sql.useFeatureLevel(featureLevel, this.#loggedForeignKeys ?? this.#olderForeignKeys)
  }

  apply(entries: readonly Entry[], done: Callback<readonly unknown[]>): void {
    callBack(
      this.#change(() => this.#apply(entries)),
      done,
    )
  }

  #change<T>(change: () => Promise<T>): Promise<T> {
    // While applying is paused, defer the change, but do not record it in `#changing` yet. Otherwise a second pause
    // could wait for this change while the change waits for that pause to end, which is a deadlock.
    if (this.#paused !== undefined) return this.#paused.then(() => this.#change(change))
    const changing = change()
    this.#changing = changing
    return changing
  }

  /**
   * Pauses applying and calls `look` with the applied index, so that everything it reads is as of that index. `look`
   * must be quick, because it blocks the log. Call this only after the node has applied everything that was committed
   * at its startup. Rejects if the last change of the state has failed.
   */
  async withApplyPaused<T>(look: (index: number) => Promise<T>): Promise<T> {
    while (this.#paused !== undefined) await this.#paused
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#paused = promise
    try {
      await this.#changing // after a failure, the state belongs to no index until a snapshot has replaced it
      const index = this.#appliedIndex
      const found = await look(index)
      assert(this.#appliedIndex === index, 'nothing is applied during a pause')
      return found
    } finally {
      this.#paused = undefined
      resolve()
    }
  }

  async #apply(entries: readonly Entry[]): Promise<readonly unknown[]> {
    const results: (CommandResult | undefined)[] = []
    let batch: Decoded[] = []
    for (const entry of entries) {
      const command = entry.kind === 'command' ? readCommand(entry.data) : undefined
      // Apply earlier entries before a namespace command, so that its tombstone does not take effect ahead of them.
      if (command?.kind === 'namespace' && batch.length > 0)
        results.push(...(await this.#applyBatch(batch.splice(0))))
      batch.push({ entry, command })
      // An entry for `_system` ends its batch, so that a withdrawn right is gone before later entries' data can be read.
      if (command?.kind === 'namespace' || (command?.kind === 'sql-entry' && command.head.isSystem))
        results.push(...(await this.#applyBatch(batch.splice(0))))
      // A command that must see the state as of its own index ends the batch, and takes effect before later entries.
      if (!isAboutState(command)) continue
      results.push(...(await this.#applyBatch(batch)))
      await this.#applyToState(command, entry.index)
      batch = []
    }
    if (batch.length > 0) results.push(...(await this.#applyBatch(batch)))
    assert(results.length === entries.length, 'every entry has a result')
    return results
  }

  async #applyToState(command: AboutState, index: number): Promise<void> {
    switch (command.kind) {
      case 'digest':
        this.digests.take(index)
        return
      case 'changes-configure':
        await this.#sql.configureChanges(command.settings, index)
        this.#init.onSqlApplied?.()
        return
      case 'changes-delivered':
        await this.#sql.trimChanges(command.through)
        return
      case 'rows-followed':
        await this.#sql.followRows(command.namespace, index, command.timeMs)
        return
      case 'requests-forgotten':
        await this.#sql.forgetRequests(command.through)
        return
      case 'rules-raised':
        this.#loggedForeignKeys = command.foreignKeys ?? this.#loggedForeignKeys
        await this.#useFeatureLevel(this.featureLevel)
        this.#init.onFeatureLevel?.()
    }
  }

  async #applyBatch(batch: readonly Decoded[]): Promise<(CommandResult | undefined)[]> {
    assert((batch[0]?.entry.index ?? 0) > this.#appliedIndex, 'entries are applied once, in log order')
    const steps = batch.map((decoded) => this.#begin(decoded))
    const last = (batch.at(-1) as Decoded).entry.index
    const change = steps[0]?.kv?.change
    if (change && change.action !== NamespaceAction.ERASE) this.#init.onTombstoneChanged?.(change.namespace)
    if (change) await this.#sql.changeNamespace(change.namespace, change.action, last, change.keepsFailures)
    const inDatabases = steps.filter((step) => step.sql !== undefined)
    const applyingSql = this.#applySql(inDatabases)
    // Outbox messages are only stored if their SQL request succeeds, so wait for the SQL outcomes first.
    if (inDatabases.some(({ kv }) => kv !== undefined)) await applyingSql
    const inStore = steps.filter((step) => step.kv !== undefined)
    const items = inStore.map((step) => this.#itemOf(step))
    this.messages.applied(last)
    const advancesKv = items.length > 0 || last - this.#kv.appliedIndex > KV_INDEX_LAG_MAX
    if (advancesKv && items.at(-1)?.index !== last) items.push({ index: last, command: undefined })
    // During replay after a restart, the key-value store skips items that it has already applied, regardless of their
    // SQL outcome.
    const applyingKv = items.length > 0 ? this.#kv.apply(items) : undefined
    if (inDatabases.length > 0) applyingKv?.then(this.#init.onKeysApplied, () => {}) // awaited below
    // Wait for both even if one fails: a restore may follow the failure, and must not overlap the other.
    await Promise.allSettled([applyingKv, applyingSql])
    const [outcomes = []] = await Promise.all([applyingKv, applyingSql])
    if (items.some(({ stamp }) => stamp !== undefined)) this.#init.onLogTime?.()
    for (const [i, step] of inStore.entries()) {
      const outcome = outcomes[i]
      // A replayed entry's outcome may have expired. That is harmless, because no caller in this process is waiting for
      // it.
      if (step.kv?.request !== undefined && outcome !== undefined) step.result = { kind: 'kv', outcome }
    }
    for (const { entry, sql, result } of inDatabases) {
      if (!sql?.isSystem || result?.kind !== 'sql' || result.outcome.kind !== 'done') continue
      // Do not notify the listener of a deduplicated retry. Its result repeats the first attempt's rows, which may
      // refer to a namespace that has since been deleted.
      if (result.outcome.index === entry.index) this.#init.onSystemApplied?.(result.outcome.result)
    }
    const settling = this.#init.beforeApplied?.()
    if (settling !== undefined) await settling
    this.#appliedIndex = last
    this.#noteSql(inDatabases)
    this.#init.onApplied?.(last)
    return steps.map(({ result }) => result)
  }

  /**
   * Applies the entry to the node's own bookkeeping, and returns the work that it requires of the SQL and key-value
   * state machines.
   */
  #begin({ entry, command }: Decoded): Step {
    if (!this.tombstones.admit(entry, command)) return { entry, result: { kind: 'deleted' } }
    const { sql, kv, isRequest } = effectsOf(entry, command, this.featureLevel)
    if (isRequest) this.requests.last = entry.index
    if (command?.kind === 'rules-raised' && command.featureLevel > this.featureLevel) {
      this.featureLevel = command.featureLevel
      if (this.requests.last > 0) this.raisedAt = entry.index
    }
    if (command?.kind === 'report') this.#noteReport(command.report)
    if (command?.kind === 'requests-forgotten') {
      this.requests.forgottenThrough = Math.max(this.requests.forgottenThrough, command.through)
    }
    return { sql, kv, entry, result: command && RESULTS[command.kind] }
  }

  async #applySql(steps: readonly Step[]): Promise<void> {
    if (steps.length === 0) return
    const timesMs: number[] = []
    const outcomes = await this.#sql.apply(
      steps.map(({ entry, sql, kv }) => {
        assert(sql !== undefined, 'it is for the databases')
        const { item, isRead, isSystem } = sql
        const wantResults = !isRead && (kv !== undefined || isSystem || this.#init.awaited(entry))
        return Object.assign(item, { wantResults })
      }),
      timesMs,
    )
    for (const [i, step] of steps.entries()) {
      const outcome = outcomes[i]
      assert(outcome !== undefined, 'every SQL command has an outcome')
      step.result = { kind: 'sql', outcome, applyMs: timesMs[i] }
    }
  }

  /** The item to apply to the key-value store. For the outbox messages of a failed SQL request, it is a no-op. */
  #itemOf({ entry: { index }, sql, kv, result }: Step): KvApplyItem {
    assert(kv !== undefined, 'it is for the store')
    if (sql === undefined || sql.isSystem) return kv
    const isStored = result?.kind === 'sql' && isDone(result.outcome, index)
    this.messages.note(index, isStored)
    return isStored ? kv : { index, command: undefined }
  }

  #noteReport(report: IntegrityReport): void {
    this.integrity = report
    this.#init.onIntegrityReport?.(report)
  }

  #noteSql(steps: readonly Step[]): void {
    const last = steps.at(-1)?.sql
    if (last === undefined) return
    this.dbAppliedIndex =
      steps.findLast(({ sql }) => sql?.mayChangeDatabase)?.entry.index ?? this.dbAppliedIndex
    this.lastCommandTimeMs = last.timeMs
    this.lastAppliedTimeMs = this.#now()
    this.#init.onSqlApplied?.()
  }

  snapshot(isForAll: boolean, done: Callback<StateSnapshot>): void {
    callBack(
      this.#change(async () => {
        if (this.#kv.appliedIndex < this.#appliedIndex) {
          await this.#kv.apply([{ index: this.#appliedIndex, command: undefined }])
        }
        return isForAll || !this.hasOwnSnapshots ? await this.#snapshotForAll() : await this.#ownSnapshot()
      }),
      done,
    )
  }

  get hasOwnSnapshots(): boolean {
    return this.#sql.hasCheckpoints && this.featureLevel >= OWN_SNAPSHOT_LEVEL
  }

  get staleBytes(): number {
    return this.#sql.staleBytes ?? 0
  }

  readonly isOwn = ({ index }: SnapshotMeta): boolean => index === this.#ownIndex

  /**
   * Takes a local-only snapshot, which refers to the databases' pages and the key-value store's checkpoint instead of
   * copying them.
   */
  async #ownSnapshot(): Promise<StateSnapshot> {
    const index = this.#appliedIndex
    const storing = this.#kv.checkpoint()
    storing.catch(() => {}) // whoever reads the chunks gets the error
    const about = { ...this.about(this.#kv.appliedIndex), isOwn: true }
    const sql = await this.#sql.checkpoint()
    return {
      isOwn: true,
      get writtenBytes() {
        return sql.writtenBytes
      },
      async *chunks() {
        yield* aboutFrame(about)
        yield* framed('sql', sql.chunks())
        await storing
        yield frameHeader('end', 0)
      },
      saved: () => {
        this.#ownIndex = index
        sql.saved()
      },
      release: () => sql.release(),
    }
  }

  async #snapshotForAll(): Promise<StateSnapshot> {
    const index = this.#appliedIndex
    const [sql, kv] = await bothSnapshots(this.#sql.snapshot(), this.#kv.snapshot())
    // Record the key-value store's own applied index. The store persists across restarts, so it may be ahead of the
    // databases while the node replays its log.
    const about = this.about(kv.appliedIndex)
    return {
      async *chunks() {
        yield* aboutFrame(about)
        yield* framed('sql', sql.chunks())
        yield* framed('kv', kv.chunks())
        yield frameHeader('end', 0)
      },
      saved: () => {
        if (this.#ownIndex === index) this.#ownIndex = undefined
      },
      release: () => {
        sql.release()
        kv.release()
      },
    }
  }

  /** The metadata of a snapshot of the current state. */
  about(kvAppliedIndex: number): SnapshotAbout {
    const { featureLevel: rules, revision } = revised(this.featureLevel)
    return {
      ...(rules === FIRST_LEVEL ? { version: 1 } : { version: 2, rules, revision }),
      foreignKeys: this.#loggedForeignKeys,
      ...(this.tombstones.records.size > 0 && { namespaces: [...this.tombstones.records] }),
      dbAppliedIndex: this.dbAppliedIndex,
      kvAppliedIndex,
      ...(this.requests.last === 0 && { hasNoRequests: true }),
      ...(this.integrity && { integrity: this.integrity }),
    }
  }

  isReplaceable(error: Error): boolean {
    return REPLACEABLE.some((code) => hasErrorCode(error, code))
  }

  /** Call this when the key-value store is corrupt, and cannot repair itself. */
  kvLost(): void {
    this.#isKvLost = true
  }

  /** The key-value store never goes back. While it is intact, it stays ahead of an older snapshot instead. */
  get replaceableFrom(): number {
    return this.#isKvLost ? this.#kv.appliedIndex : 0
  }

  restore(snapshot: SnapshotMeta, done: Callback): void {
    const restoring = this.#change(() => {
      this.lastRestore = this.#restore(snapshot)
      this.#init.onRestoring?.(this.lastRestore)
      return this.lastRestore
    })
    callBack(restoring, done)
  }

  async #restore(snapshot: SnapshotMeta): Promise<void> {
    const stored = await this.#openSnapshot(snapshot)
    const reader = new SectionReader(stored.chunks())
    try {
      const about = await reader.about()
      const { dbAppliedIndex, kvAppliedIndex, integrity, featureLevel, isOwn = false } = about
      if (!isOwn) this.#checkReplaces(kvAppliedIndex)
      await this.#sql.restore(reader.section('sql'))
      this.#loggedForeignKeys = about.foreignKeys
      await this.#useFeatureLevel(featureLevel)
      // At startup, the key-value store may already be at or past the snapshot's index. It then needs no restore, and
      // skips the replayed entries that it has already applied.
      if (this.#kv.appliedIndex < kvAppliedIndex || this.#isKvLost) {
        if (isOwn) throw storeLost(this.#kv.appliedIndex, kvAppliedIndex)
        this.#checkReplaces(kvAppliedIndex) // again, because the store may have been lost meanwhile
        await this.#kv.restore(reader.section('kv'), kvAppliedIndex)
        this.#isKvLost = false
      }
      this.#ownIndex = isOwn ? snapshot.index : undefined
      this.dbAppliedIndex = dbAppliedIndex
      this.#appliedIndex = snapshot.index
      this.messages.restored(snapshot.index)
      this.digests.passed(snapshot.index)
      this.featureLevel = featureLevel
      this.requests.last = about.hasNoRequests ? 0 : snapshot.index
      if (integrity !== undefined) this.#noteReport(integrity)
      const before = this.tombstones.records
      this.tombstones = new Tombstones(about.namespaces)
      for (const [name, { index }] of this.tombstones.records)
        if (index !== before.get(name)?.index) this.#init.onTombstoneChanged?.(name)
      this.#init.onFeatureLevel?.()
      this.#init.onRestored?.()
      this.#init.onApplied?.(snapshot.index)
    } finally {
      await reader.close()
    }
  }

  /** A snapshot may have been on its way before the store was lost. This error makes Raft request a newer one. */
  #checkReplaces(kvAppliedIndex: number): void {
    if (kvAppliedIndex >= this.replaceableFrom) return
    const message = `the key-value store had reached index ${this.replaceableFrom}, so a snapshot at ${kvAppliedIndex} cannot replace it`
    throw new DebrosError('KV_DAMAGED', message, { retryable: true })
  }
}

/** Whether the request was applied without errors by the entry at `index`, rather than by an earlier attempt. */
function isDone(outcome: RequestOutcome<readonly SqlResult[]>, index: number): boolean {
  if (outcome.kind !== 'done' || outcome.index !== index) return false
  return outcome.result.every(({ kind }) => kind !== 'error')
}

function storeLost(found: number, expected: number): DebrosError {
  return new DebrosError(
    'KV_DAMAGED',
    `the key-value store is at index ${found}, and the snapshot needs it at ${expected}: its files are corrupt or ` +
      'missing',
  )
}

/** Adapts a state machine's promise to the Raft driver's callback style. */
function callBack<T>(promise: Promise<T>, done: Callback<T>): void {
  promise.then(
    (value) => done(undefined, value),
    (error: unknown) => done(toError(error), undefined as never),
  )
}
