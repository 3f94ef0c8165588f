/** Applies log entries to the replicated state: each request once, and several in one transaction where possible. */

import {
  assert,
  DebrosError,
  FAILURES_LEVEL,
  FIRST_LEVEL,
  SALT_LEVEL,
  SYSTEM_NAMESPACE,
  WRITE_EFFECTS_LEVEL,
  withFailedPart,
} from '../../base/index.ts'
import type { RequestOutcome } from '../../raft/dedup/index.ts'
import { EVENT } from '../changes/captured-changes.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { errorResult, hasInternalError } from '../errors.ts'
import type { BlockFile } from '../pages/block-file.ts'
import { normalizeHeader } from '../pages/database-image.ts'
import { usedBytes } from '../pages/free-pages.ts'
import { VISITOR } from '../portable/index.ts'
import { RowKeeper } from '../statements/row-keeper.ts'
import { devicesIn, recordingUndone } from '../sync/restored-devices.ts'
import type { SqlCommand, SqlLoad, SqlResult } from '../types.ts'
import { type Database, TRIAL_STOPPED } from './database.ts'
import type { Databases } from './databases.ts'
import { crashedPartOf } from './entry-parts.ts'
import { HeldResults } from './held-results.ts'
import type { SqlState } from './replicated-state.ts'
import { decodeBranch, decodeSqlParts } from './request-codec.ts'
import type { EngineItem, Sharing, SharingItem } from './sharing.ts'
import { exceededSpace, spaceLimitsOf, watchGrowth } from './space-limits.ts'

export type SqlOutcome = RequestOutcome<readonly SqlResult[]>
type LoadCommit = Extract<SqlLoad, { step: 'commit' }>
type Run<T> = (keeper: RowKeeper) => T

export class SqlApplier {
  readonly #state: SqlState
  readonly #sharing: Sharing
  readonly #onEntry: ((index: number) => void) | undefined
  /** The databases that the current call of `apply` has used. */
  readonly #touched = new Set<Database>()
  #memory = new HeldResults()

  constructor(state: SqlState, sharing: Sharing, onEntry?: (index: number) => void) {
    this.#onEntry = onEntry
    this.#state = state
    this.#sharing = sharing
  }

  /**
   * See `SqlMachine.apply`. Items that share a transaction belong to one namespace, and each is charged an equal part
   * of the transaction's time.
   */
  apply(items: readonly EngineItem[], timesMs?: number[], memory = new HeldResults()): SqlOutcome[] {
    this.#memory = memory
    const outcomes: SqlOutcome[] = []
    let lapMs = performance.now()
    const add = (applied: readonly SqlOutcome[]): void => {
      const startedMs = lapMs
      lapMs = performance.now()
      outcomes.push(...applied)
      for (const _ of applied) timesMs?.push((lapMs - startedMs) / applied.length)
    }
    while (outcomes.length < items.length) {
      const from = outcomes.length
      const taken = this.#sharing.take(items, from, this.#state.pragmaMarks)
      if ('together' in taken) add(this.#applyTogether(taken.together))
      else for (const item of taken.alone) add([this.#applyOnce(item)])
      assert(outcomes.length > from, 'each step applies an item')
    }
    assert(outcomes.length === items.length, 'each item has one outcome')
    for (const database of this.#touched) database.trim()
    this.#touched.clear()
    return outcomes
  }

  /**
   * Applies a non-empty prefix of `items`, in one SQLite transaction if possible, and returns the outcomes of that
   * prefix. If an item fails in the shared transaction, the prefix ends with that item.
   */
  #applyTogether(items: readonly SharingItem[]): SqlOutcome[] {
    // Apply the items one by one if a row history expires partway through them. Expiry changes the set of watched
    // tables, and must take effect at the same entry on every replica, however the entries were grouped.
    const expiresHistory = this.#state.captures.rowHistories.endsDuring(
      items.map(({ command }) => command.timeMs),
    )
    const outcomes = expiresHistory ? undefined : this.#share(items)
    if (outcomes === undefined) return this.#applyEach(items)
    if (outcomes.length === items.length) {
      this.#sharing.succeeded(items)
      return outcomes
    }
    const before = items.slice(0, outcomes.length)
    this.#sharing.failed(before)
    const again = before.length > 1 ? this.#share(before) : undefined
    const isDone = again !== undefined && again.length === before.length
    const failing = items[before.length] as SharingItem // `before` is shorter than `items`
    return [...(isDone ? again : this.#applyEach(before)), this.#applyOnce(failing)]
  }

  /**
   * Applies the items in one transaction, and returns one outcome per item. If item N (zero-based) fails, the whole
   * transaction is rolled back, and the returned list has only N elements. Returns undefined if the items cannot share
   * a transaction.
   */
  #share(items: readonly SharingItem[]): SqlOutcome[] | undefined {
    const { index, command } = items[0] as SharingItem // known to exist
    const database = this.#state.databases.get(command.namespace)
    const transaction =
      database && this.#orFail(index, () => database.share(items.map((item) => item.command)))
    if (database === undefined || transaction === undefined) return undefined
    this.#touched.add(this.#state.databases.obtain(command.namespace))
    this.#state.history.outcomes.try()
    const { left } = this.#memory
    const outcomes: SqlOutcome[] = []
    for (const item of items) {
      const outcome = this.#deduplicated(item, (keeper) =>
        this.#state.captures.try(item.command, item.index, (recorder) =>
          transaction.run(item.command, keeper, recorder),
        ),
      )
      if (outcome === undefined) break
      outcomes.push(outcome)
    }
    const haveAllRun = outcomes.length === items.length
    if (haveAllRun && this.#orFail(index, () => transaction.commit())) {
      this.#state.history.outcomes.settle()
      this.#state.captures.settle()
      return outcomes
    }
    this.#orFail(index, () => transaction.undo())
    this.#state.history.outcomes.takeBack()
    this.#state.captures.takeBack()
    this.#memory.left = left
    return haveAllRun ? [] : outcomes
  }

  #applyEach(items: readonly EngineItem[]): SqlOutcome[] {
    return items.map((item) => this.#applyOnce(item))
  }

  /** Applies one item, unless it is a duplicate. Its namespace is only created if the command actually runs. */
  #applyOnce(item: EngineItem): SqlOutcome {
    const { command, index, isAbandoned } = item
    if (command.mode === 'load' && command.step === 'commit' && command.content === 'request') {
      return this.#applyStaged(item, command)
    }
    return this.#deduplicated(item, (keeper) => {
      if (command.mode === 'load') return this.#load(command, index)
      const database = this.#state.databases.obtain(command.namespace)
      this.#touched.add(database)
      if (command.mode === 'query') return database.reads.readLogged(command, keeper, isAbandoned)
      const marked = this.#state.pragmaMarks.apply(command)
      if ('kind' in marked) return [marked]
      const { namespace, caller, databaseBytesMax } = command
      const before = caller && databaseBytesMax !== undefined ? usedBytes(database.file) : undefined
      const results = this.#state.captures.during(command, index, (recorder) =>
        database.apply(marked, keeper, recorder),
      )
      if (hasInternalError(results)) {
        this.#state.databases.internalErrors.push(namespace)
        database.dropSession() // before feature level 7, that error can follow a heap overflow
      }
      const bytes = before === undefined ? 0 : usedBytes(database.file) - before
      if (caller && bytes > 0) this.#state.databases.growth.push({ namespace, caller, bytes })
      return results
    })
  }

  /** Applies a request that was split across several log entries. If a chunk is missing, no outcome is recorded. */
  #applyStaged(item: EngineItem, load: LoadCommit): SqlOutcome {
    const { timeMs, seed, featureLevel = FIRST_LEVEL } = load
    this.#state.loads.forget(timeMs)
    const content = this.#state.loads.finish(load)
    if (typeof content === 'string') {
      return (
        (item.request && this.#state.history.recall(item.request, item.wantResults, featureLevel)) ?? {
          kind: 'forgotten',
        }
      )
    }
    const entry = new Uint8Array(content.size)
    content.read(entry, 0)
    content.discard()
    const { command } = this.#orFail(item.index, () => decodeSqlParts(entry))
    const salt = featureLevel < SALT_LEVEL ? undefined : item.request?.id
    // Compiling the caller's rules may be what has failed.
    const skipped = load.rejection && { rejection: load.rejection, caller: undefined }
    return this.#applyOnce({
      ...item,
      command: { ...command, timeMs, seed, featureLevel, salt, ...spaceLimitsOf(load), ...skipped },
    })
  }

  /**
   * Runs a request unless it was applied before. If `run` returns undefined, so does this, and no outcome is recorded.
   */
  #deduplicated(item: EngineItem, run: Run<SqlResult[]>): SqlOutcome
  #deduplicated(item: EngineItem, run: Run<SqlResult[] | undefined>): SqlOutcome | undefined
  #deduplicated(item: EngineItem, run: Run<SqlResult[] | undefined>): SqlOutcome | undefined {
    const { command, index, wantResults } = item
    this.#state.loads.forget(command.timeMs)
    this.#state.captures.endHistories(index, command.timeMs)
    this.#state.index = index
    this.#onEntry?.(index)
    const request = command.mode === 'query' ? undefined : item.request
    const earlier = request && this.#state.history.recall(request, wantResults, command.featureLevel)
    if (earlier !== undefined) return earlier

    const rememberBytesMax = request && this.#state.history.bytesMax
    // Every node updates its keys and grants from the results of the system database.
    const memoryMax = command.namespace === SYSTEM_NAMESPACE ? undefined : this.#memory.available
    const keeper = new RowKeeper({
      isWanted: wantResults,
      rememberBytesMax,
      memoryMax,
      isRead: command.mode === 'query',
    })
    const result = this.#orFail(index, () => run(keeper), command.mode === 'load' ? undefined : command)
    if (result === undefined) return undefined
    // The low-budget trial run was stopped. Record no outcome, so that the request can be proposed again under the same
    // id.
    if (result === TRIAL_STOPPED) return { kind: 'forgotten' }
    const isRepeated = command.mode !== 'load' && command.isProvisional && exceededSpace(result) === 'disk'
    if (request !== undefined && !isRepeated) {
      const { featureLevel = FIRST_LEVEL } = command
      const remembered = featureLevel < FAILURES_LEVEL ? result.map(withoutDetails) : result
      this.#state.history.remember(request, index, remembered, {
        hasAllRows: keeper.canRemember,
        featureLevel,
      })
    }
    return {
      kind: 'done',
      index,
      ...(wantResults ? this.#memory.take(result, keeper, command) : { result: [] }),
    }
  }

  #load(load: SqlLoad, index: number): SqlResult[] {
    switch (load.step) {
      case 'stage':
        return errorOrNothing(this.#state.loads.add(load))
      case 'abort':
        this.#state.loads.abort(load.loadId)
        return []
      case 'commit': {
        const content = this.#state.loads.finish(load)
        if (typeof content === 'string') return errorOrNothing(content)
        return this.#state.captures.during(load, index, (recorder) => this.#commit(load, content, recorder))
      }
    }
  }

  /**
   * Commits an import. An import can rewind a sync client's last applied write number in `debros_devices`. So this also
   * records which writes the import undid, to reject them if the client resends them (see `restored-devices.ts`).
   */
  #commit(load: LoadCommit, content: BlockFile, recorder: ChangeRecorder | undefined): SqlResult[] {
    const { databases } = this.#state
    const { namespace, timeMs, seed, featureLevel = FIRST_LEVEL } = load
    const present = featureLevel >= WRITE_EFFECTS_LEVEL ? databases.get(namespace) : undefined
    const devices = present === undefined ? [] : devicesIn(present.open().connection)
    const results = loadContent({ ...load, databases, recorder }, content)
    if (devices.length === 0 || results.some(({ kind }) => kind === 'error')) return results
    const database = databases.obtain(namespace)
    // Files and SQL scripts are treated differently in two ways. First, sync clients missing from `debros_devices` are
    // re-registered only after a file import; a script that deletes a client's row is an ordinary deletion, not a
    // restore. Second, the updates to that table are captured for subscribers only after a script; after a file import,
    // subscribers reread everything anyway.
    const isText = load.content === 'text'
    const undone = recordingUndone(database.open().connection, devices, { timeMs, registers: !isText })
    if (undone.statements.length === 0) return results
    // This fails only if the imported `debros_devices` has a different schema, in which case no client can write.
    const command = { ...undone, namespace, mode: 'execute', timeMs, seed, featureLevel } as const
    database.apply(command, new RowKeeper({ isWanted: false }), isText ? recorder : undefined)
    return results
  }

  /** Runs `run`, and marks the engine as failed if it throws, because the entry may be half applied. */
  #orFail<T>(index: number, run: () => T, command?: SqlCommand): T {
    try {
      return run()
    } catch (error) {
      const caller = command?.caller ? ` of the caller ${JSON.stringify(command.caller.id ?? VISITOR)}` : ''
      const failure = this.#state.fail(`cannot apply log entry ${index}${caller}`, error)
      throw withFailedPart(failure, command && crashedPartOf(command, error))
    }
  }
}

function withoutDetails(result: SqlResult): SqlResult {
  return result.kind === 'error' ? { kind: 'error', message: result.message } : result
}

function errorOrNothing(message: string | undefined): SqlResult[] {
  return message === undefined ? [] : [errorResult(message)]
}

interface Target extends LoadCommit {
  readonly databases: Databases
  readonly recorder: ChangeRecorder | undefined
}

function loadContent(target: Target, content: BlockFile): SqlResult[] {
  if (target.content === 'file') return replaceDatabase(target, content)
  if (target.content === 'branch') return branchDatabase(target, content)
  const results = target.databases.obtain(target.namespace).load(content, target, target.recorder)
  content.discard()
  return results
}

/** Replaces a namespace's database with a file. Returns an error if the file is rejected. */
function replaceDatabase(target: Target, file: BlockFile): SqlResult[] {
  const { databases, namespace, recorder } = target
  try {
    normalizeHeader(file)
    const lack = watchGrowth(target, databases.get(namespace)?.file)(file)
    if (lack !== undefined) throw new DebrosError('LIMIT_EXCEEDED', lack)
  } catch (error) {
    file.discard()
    if (!(error instanceof DebrosError)) throw error
    return [errorResult(error.message, error.code === 'LIMIT_EXCEEDED' ? 'database-full' : undefined)]
  }
  databases.replace(namespace, file)
  recorder?.note(EVENT.json, JSON.stringify({ error: 'the whole database was replaced: read it anew' }))
  recorder?.note(EVENT.reset, 'a file was loaded in place of the database')
  return []
}

/** Replaces a namespace's database with a copy of another database. `content`: see `encodeBranch`. */
function branchDatabase(target: Target, content: BlockFile): SqlResult[] {
  const bytes = new Uint8Array(content.size)
  content.read(bytes, 0)
  content.discard()
  const { from, replace } = decodeBranch(bytes)
  const { databases, namespace } = target
  const original = databases.get(from)?.file
  if (original === undefined || original.size === 0) return [errorResult(`namespace ${from} has no database`)]
  const present = databases.get(namespace)?.file.size ?? 0
  if (present > 0 && !replace) return [errorResult(`namespace ${namespace} already has a database`)]
  return replaceDatabase(target, original.copy())
}
