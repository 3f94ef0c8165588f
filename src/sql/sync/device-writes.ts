/**
 * Applies the offline writes of sync clients (devices). Each write is a transaction with its own outcome. It is applied
 * exactly once and in order, however late or often it arrives, because `debros_devices` records each client's last
 * write. A failed write changes nothing, except that its reason is recorded in that table.
 *
 * The client has already applied the write optimistically. The write runs here with the same time and random values, so
 * that it produces the same rows. If it no longer has the effects that the user saw, it is rejected, see
 * `conflicts/write-run.ts`.
 *
 * A client registers by sending an empty write, and waits for its outcome. Only that idempotent write is accepted from
 * an unregistered client, so a client that was evicted from the table cannot apply anything twice.
 */

import {
  DETERMINISM_LEVEL,
  FAILURES_LEVEL,
  LOST_COPIES_LEVEL,
  type SqlErrorDetails,
  WRITE_EFFECTS_LEVEL,
} from '../../base/index.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { type CurrentColumns, columnConflict } from '../conflicts/column-conflicts.ts'
import type { ScopedCommand } from '../conflicts/device-scope.ts'
import { ALL_COLUMNS, isColumn, mergeColumns, missedBy, updatedColumns } from '../conflicts/missed-columns.ts'
import { REMOVES_OTHERS, type RemovedRows, removesOthers, withoutLost } from '../conflicts/removed-rows.ts'
import { parseEffects, tagOf, type WriteEffects, WriteRun } from '../conflicts/write-run.ts'
import { crashedIn, replicatedDetails, resultOfError, SKIPPED, StatementError } from '../errors.ts'
import { inspectLevel4Request } from '../legacy/index.ts'
import { stepsOfTexts } from '../limits.ts'
import { namesIn, quoteString, type RowCaller } from '../portable/index.ts'
import { forbiddenVerb, inspectCallerRequest } from '../row-security/caller-request.ts'
import { type ClaimUse, changedClaims, replacedClaims } from '../row-security/changed-claims.ts'
import type { SqliteSession } from '../session/session.ts'
import type { AnalysisCache } from '../text/analysis-cache.ts'
import { RULES_TABLE } from '../text/sql-filter.ts'
import type { DeviceUpload, SqlCommand, SqlResult, SqlStatement } from '../types.ts'
import { blindCascadeCheck } from './blind-cascades.ts'
import { columnHistoryOf } from './column-history.ts'
import {
  DEVICES_TABLE,
  findDevice,
  isFull,
  registration,
  type StoredDevice,
  saving,
  shortened,
} from './devices-table.ts'
import { lostCopyConflict } from './lost-copies.ts'
import type { DeviceRow, RejectionRecord } from './replica-read.ts'
import { undoneRejection } from './restored-devices.ts'

/** The database that the writes are for. */
export interface DeviceTarget {
  session(caller: RowCaller | undefined): SqliteSession
  readonly analyses: AnalysisCache
  apply(command: ScopedCommand, recorder: ChangeRecorder | undefined): SqlResult[]
}

/**
 * Why an upload ended early, leaving its remaining writes unprocessed.
 * - `unknown`: the client is not registered;
 * - `taken`: another caller, or a clone of the client, uses the client's id;
 * - `gap`: earlier writes are missing;
 * - `full`: the client has to acknowledge earlier rejections first.
 */
export type DeviceProblem = 'unknown' | 'taken' | 'gap' | 'full'

/** The result of an upload. */
interface DeviceAnswer {
  readonly problem: DeviceProblem | undefined
  /**
   * The sequence number of the client's last processed write. If the upload has later writes and `problem` is
   * undefined, they would have made the log entry take too long, and the client must resend them.
   */
  readonly last: number
}

type Write = DeviceUpload['writes'][number]

/** Why a write is rejected. */
interface Problem extends Omit<RejectionRecord, 'number'> {
  readonly details?: SqlErrorDetails
  /** The position of the statement that failed. */
  readonly at?: number
}

/** A rejection as reported in the request log. The client itself learns of rejections from its row in `debros_devices`. */
type RejectedWrite = RejectionRecord & Pick<SqlErrorDetails, 'reason'> & { readonly at: number }
const REPORTED_MAX = 5

const INVALID = { code: 'SQL_REFUSED', message: 'the effects of this write are invalid' }
const REHEARSED = 'this was only a rehearsal'
/** Stands in `StoredDevice.lost` for a write that missed some rows. Its tag would disown the rows that it did insert. */
const PARTIAL = 'partial'
const MARK_BYTES = 8
/** The maximum number of rejected writes that `StoredDevice.lost` remembers per client. */
const LOST_MAX = 200
/**
 * The maximum number of tables whose column layouts are checked. A limit is needed because these lookups are not
 * charged to the work budget. A local replica has at most 100 tables at a time.
 */
const LAYOUTS_MAX = 200
const TIMEOUT = 'execute timeout'
const TOO_SLOW: Problem = {
  code: 'SQL_FAILED',
  message: TIMEOUT,
  details: { reason: 'timeout', keptChanges: false },
}
const TOO_BIG = 18
/**
 * The minimum instruction budget per write. A lower budget would require exact counting, which needs a new connection
 * for each write.
 */
const SHARE_STEPS_MIN = 1_000_000
/**
 * The minimum budget per write when `countsWork` is set. It can be lower than {@link SHARE_STEPS_MIN}, because that
 * mode rarely needs exact instruction counts.
 */
export const SHARE_WORK_MIN = 100_000
const RAISE = 'see `debros namespace show`, and ask an administrator to raise it'

/**
 * The maximum number of writes that one log entry applies, so that their individual budgets fit within the entry's
 * budget.
 */
export function deviceWritesMax({
  stepsMax = 0,
  countsWork,
}: Pick<SqlCommand, 'stepsMax' | 'countsWork'>): number {
  return countsWork ? Math.max(1, Math.floor(stepsMax / SHARE_WORK_MIN)) : Number.POSITIVE_INFINITY
}

export function applyDeviceWrites(
  target: DeviceTarget,
  command: SqlCommand & { readonly device: DeviceUpload },
  recorder: ChangeRecorder | undefined,
): SqlResult[] | undefined {
  try {
    const writes = new DeviceWrites(target, command, recorder)
    const answer = writes.apply()
    // A low-budget trial run (`isTrial`) that exhausts its budget is normally discarded. But if it has already applied
    // or rejected a write, it has changed the database, so its result must be returned.
    const isUndecided = answer.problem === undefined && answer.last < (command.device.writes[0]?.number ?? 0)
    const rejected = (command.featureLevel ?? 0) >= FAILURES_LEVEL ? writes.rejected : []
    return command.isTrial === true && isUndecided ? undefined : [resultOf(answer, rejected)]
  } catch (error) {
    // A user has altered `debros_devices`.
    if (error instanceof StatementError) return [resultOfError(error)]
    throw error
  }
}

class DeviceWrites {
  readonly #target: DeviceTarget
  readonly #command: SqlCommand
  readonly #upload: DeviceUpload
  /** The writes that an operator has skipped. */
  readonly #skipped: ReadonlySet<Write>
  readonly #recorder: ChangeRecorder | undefined
  /**
   * Whether the entry is at {@link WRITE_EFFECTS_LEVEL} or later. If so, each write's effects are checked, and writes
   * that a restore undid are rejected.
   */
  readonly #isChecked: boolean
  #sharesLeft: number
  readonly rejected: RejectedWrite[] = []
  readonly #columns = new Map<string, CurrentColumns>()

  constructor(
    target: DeviceTarget,
    { device, rejection, skippedParts, ...command }: SqlCommand & { readonly device: DeviceUpload },
    recorder: ChangeRecorder | undefined,
  ) {
    this.#target = target
    this.#command = { ...command, mode: 'execute', transaction: true, qualifyColumns: false }
    this.#upload = device
    this.#skipped = new Set(
      device.writes.filter((_, i) => rejection !== undefined || skippedParts?.includes(i + 1)),
    )
    this.#recorder = recorder
    this.#isChecked = (command.featureLevel ?? 0) >= WRITE_EFFECTS_LEVEL
    this.#sharesLeft = deviceWritesMax(command)
  }

  apply(): DeviceAnswer {
    const { id, owner, known, writes } = this.#upload
    let row = findDevice(this.#session.connection, id)
    const before = row?.last
    let from = 0
    for (const write of writes) {
      const statements = this.#command.statements.slice(from, from + write.count)
      from += write.count
      if (row === undefined) {
        // Registration requires an upload without statements. Otherwise an evicted client could re-register and replay
        // a write in one step.
        if (write.number !== 1 || this.#command.statements.length > 0 || this.#skipped.has(write)) {
          return { problem: 'unknown', last: 0 }
        }
        row = this.#register({ device: id, owner, last: 1, mark: markOf(write), refused: [] })
        continue
      }
      const { last } = row
      const isClone = write.number === last && markOf(write) !== row.mark
      if (row.owner !== owner || isClone) return { problem: 'taken', last }
      if (write.number <= last) continue
      if (write.after !== last) return { problem: 'gap', last }
      // Drop the outcomes that the client has acknowledged. But keep a rejection whose number is above `last`, because
      // it records the highest write number that a database restore undid.
      const isNew = ({ number }: { number: number }) =>
        number > (this.#isChecked ? Math.min(known, last) : known)
      const { counts = [], lost = [] }: Partial<StoredDevice> = this.#isChecked ? row : {}
      row = { ...row, refused: row.refused.filter(isNew), counts: counts.filter(isNew), lost }
      if (isFull(row)) return { problem: 'full', last }
      if (this.#sharesLeft-- <= 0) break
      try {
        row = this.#write(row, write, { statements, isFirst: last === before })
      } catch (error) {
        throw crashedIn(statements[0], error)
      }
      if (row === undefined) return { problem: undefined, last }
    }
    return { problem: undefined, last: row?.last ?? 0 }
  }

  get #session(): SqliteSession {
    return this.#target.session(this.#command.caller)
  }

  #register(row: DeviceRow): DeviceRow {
    const { timeMs } = this.#command
    const texts = registration(this.#session.connection, row, timeMs)
    const statements = texts.map((sql) => ({ sql, positional: [], named: {} }))
    this.#runOrThrow({ ...this.#command, caller: undefined, statements })
    return row
  }

  /**
   * Applies the write, or records why it was rejected. An upload blocks other writers, so only its first write may use
   * the full instruction budget, and later writes get a fraction. If a later write exceeds that fraction, nothing
   * changes and this returns undefined. With `countsWork`, the first write also starts with a fraction; if it needs
   * more, it is rerun with the full budget, and the upload ends after it.
   */
  #write(
    before: StoredDevice,
    write: Write,
    { statements, isFirst }: { readonly statements: readonly SqlStatement[]; readonly isFirst: boolean },
  ): StoredDevice | undefined {
    const { timeMs, stepsMax: allMax = 0, countsWork } = this.#command
    const share = countsWork
      ? Math.floor(allMax / Math.min(this.#upload.writes.length, deviceWritesMax(this.#command)))
      : Math.max(SHARE_STEPS_MIN, Math.ceil(allMax / this.#upload.writes.length))
    const getsAll = isFirst && (!countsWork || this.#sharesLeft < 0)
    const stepsMax = getsAll ? allMax : Math.min(share, allMax)
    const { number } = write
    const isSkipped = this.#skipped.has(write)
    const json = this.#isChecked ? write.effects : undefined
    const isTooLong = countsWork && stepsOfTexts(statements) + (json?.length ?? 0) > stepsMax
    const effects = parseEffects(json ?? '{}', this.#command.featureLevel ?? 0)
    const lost = effects?.followsPending === true ? (before.lost ?? []) : []
    const done = { ...before, last: number, mark: markOf(write), lost }
    const checksRemovals = (this.#command.featureLevel ?? 0) >= DETERMINISM_LEVEL
    const removable = checksRemovals
      ? effects?.removed && withoutLost(effects.removed, new Set(lost))
      : undefined
    const claims = isTooLong || isSkipped ? {} : this.#changeOfClaims(effects ?? {}, statements)
    const checksCopies = (this.#command.featureLevel ?? 0) >= LOST_COPIES_LEVEL
    const own = { statements, effects }
    const updated = (): readonly string[] =>
      isTooLong || isSkipped ? [ALL_COLUMNS] : (checksCopies ? missedBy : updatedColumns)([own])
    const missed = ({ isPartial }: Pick<WriteRun, 'isPartial'>): readonly string[] =>
      mergeColumns([...lost.filter(isColumn), ...(isPartial ? updated() : [])], effects?.missedColumns)
    const conflict = (): string | undefined =>
      this.#layoutConflict(effects ?? {}, statements) ??
      (checksCopies ? lostCopyConflict(this.#session, own, missed({ isPartial: false })) : undefined)
    const run = new WriteRun({
      expected: effects,
      changedClaim: claims.changedClaim,
      isConfined: lost.length > 0 || effects?.followsRejected === true,
      check:
        removable &&
        blindCascadeCheck(this.#session, {
          statements,
          removed: removable,
          claims: claims.different ?? [],
          missed: this.#command.caller && missed,
        }),
      rehearsed: removable && new Set(removable.tables),
      lost,
      conflict: isTooLong || isSkipped ? undefined : conflict(),
    })
    const applied = (): StoredDevice => {
      const { counts } = run.effects
      const isSame = counts.every((count, at) => count === (effects?.counts?.[at] ?? count))
      const row =
        checksRemovals && run.isPartial
          ? { ...done, lost: withMissed(lost.length > 0 ? lost : [PARTIAL], updated()) }
          : done
      return isSame ? row : { ...row, counts: [...(done.counts ?? []), { number, counts }] }
    }
    const problem: Problem | undefined =
      (isSkipped ? { code: 'SQL_REFUSED', message: SKIPPED } : undefined) ??
      (this.#isChecked && statements.length > 0 ? undoneRejection(before, number) : undefined) ??
      (effects === undefined ? INVALID : undefined) ??
      (isTooLong ? TOO_SLOW : this.#rejectionOf(statements)) ??
      claims.problem ??
      this.#runWrite(
        {
          ...this.#command,
          ...this.#timeAndSeedOf(write, statements),
          statements,
          stepsMax,
          scope: this.#isChecked ? { parts: effects?.parts ?? [], write: run } : undefined,
          closing: () => saving(applied(), timeMs),
        },
        run,
        removable,
      )
    if (problem === undefined) return applied()
    // Compare the message too: before feature level 6, a longer message raised by a trigger can also be classified as
    // `timeout`.
    const isSlow = problem.details?.reason === 'timeout' && problem.message === TIMEOUT
    if (isSlow && stepsMax < allMax) {
      this.#sharesLeft = -1
      return isFirst ? this.#write(before, write, { statements, isFirst }) : undefined
    }
    if (isSlow && this.#command.isTrial === true) return undefined
    const limit = this.#limitHint(isSlow, problem.details?.extendedCode === TOO_BIG)
    const { code, details } = problem
    const hasDetails = details && code === 'SQL_FAILED' && (this.#command.featureLevel ?? 0) >= FAILURES_LEVEL
    const why = hasDetails && { extendedCode: details.extendedCode ?? 0, reason: details.reason }
    const rejection = { number, code, message: shortened(problem.message + limit), ...why }
    const hadKeys = effects?.segments?.flat().some(({ keys, sum }) => (keys ?? sum) !== undefined)
    // One entry is enough to tell later writes that they follow a rejection.
    const isLost = hadKeys || (checksRemovals && lost.length === 0)
    const tagged = isLost ? [...lost, tagOf(write.seed)] : lost
    const released = isLost ? tagged.slice(-LOST_MAX) : lost
    const rejected = {
      ...done,
      refused: [...done.refused, rejection],
      lost: checksRemovals ? withMissed(tagged, updated()) : released,
    }
    this.#runOrThrow({ ...this.#command, statements: [], closing: () => saving(rejected, timeMs) })
    if (this.rejected.length < REPORTED_MAX) this.rejected.push({ ...rejection, at: problem.at ?? 0 })
    return rejected
  }

  #limitHint(isSlow: boolean, isTooBig: boolean): string {
    const { stepsMax, countsWork, valueBytesMax } = this.#command
    if (valueBytesMax && isTooBig) return ` (the limit for values; ${RAISE})`
    if (!isSlow) return ''
    const limit = countsWork ? `the limit for write time; ${RAISE}` : 'database.write_timeout'
    return `: a write may take ${stepsMax} of SQLite's instructions (${limit})`
  }

  #rejectionOf(statements: readonly SqlStatement[]): Problem | undefined {
    const { caller } = this.#command
    const rejected = (message: string) => ({ code: 'SQL_REFUSED', message })
    for (const { sql } of statements) {
      const { refusal, segments } = this.#target.analyses.get(sql)
      if (refusal !== undefined) return rejected(refusal)
      const what = segments.map(forbiddenVerb).find((verb) => verb !== undefined)
      if (what !== undefined)
        return rejected(`devices can only SELECT, INSERT, UPDATE and DELETE, not ${what}`)
      const own = [...namesIn(sql)].find((name) => name === DEVICES_TABLE || name === RULES_TABLE)
      if (own !== undefined) return rejected(`devices cannot use the table ${own}`)
    }
    const inspect = this.#session.connection.hasRowSecurity ? inspectCallerRequest : inspectLevel4Request
    const refusal = caller && inspect(statements).refusal
    return refusal === undefined ? undefined : rejected(refusal)
  }

  #layoutConflict(
    { layouts = [], columnIds }: Partial<WriteEffects>,
    statements: readonly SqlStatement[],
  ): string | undefined {
    if ((this.#command.featureLevel ?? 0) < FAILURES_LEVEL) return undefined
    if (layouts.length > LAYOUTS_MAX) return INVALID.message
    const hasIds = (this.#command.featureLevel ?? 0) >= DETERMINISM_LEVEL
    return columnConflict({ layouts, columnIds: hasIds ? columnIds : undefined }, statements, (table) => {
      const known = this.#columns.get(table)
      if (known !== undefined || this.#columns.size >= LAYOUTS_MAX) return known ?? { columns: [] }
      const columns = {
        columns: this.#columnsOf(table),
        recorded: hasIds ? columnHistoryOf(this.#session.connection, table) : undefined,
      }
      this.#columns.set(table, columns)
      return columns
    })
  }

  #columnsOf(table: string): readonly string[] {
    try {
      return this.#session.connection
        .texts(`PRAGMA main.table_xinfo(${quoteString(table)})`)
        .map(([, name = '']) => name)
    } catch (error) {
      if (error instanceof StatementError) return [] // a broken view
      throw error
    }
  }

  /**
   * What the claims that differ from the device's mean for a write: a conflict, or a check of its rows. The device's
   * claims are only compared. Running SQL under them would reveal other users' rows.
   */
  #changeOfClaims(
    { claims, removed, ignoredClaims }: Partial<WriteEffects>,
    statements: readonly SqlStatement[],
  ): {
    readonly problem?: Problem
    readonly changedClaim?: string | undefined
    readonly different?: readonly string[]
  } {
    const { caller, featureLevel = 0 } = this.#command
    if (!caller || !claims || featureLevel < FAILURES_LEVEL) return {}
    const firstUsed = (names: readonly string[], use: ClaimUse): string | undefined => {
      if (names.length === 0) return undefined
      const used = this.#session.reliesOn.claimsOf?.(
        statements.map(({ sql }) => sql),
        use,
      )
      return names.find((one) => used === undefined || used.has(one) || used.has(undefined))
    }
    const hasRows = featureLevel >= DETERMINISM_LEVEL && removed !== undefined
    const ignored = new Set(hasRows ? ignoredClaims : [])
    const changed = changedClaims(claims, caller).filter((one) => !ignored.has(one))
    const replaced = hasRows && changed.length > 0 ? replacedClaims(claims, caller) : new Set(changed)
    const known = new Set(claims.map(([one]) => one))
    const reordered = changed.filter((one) => known.has(one) && !replaced.has(one))
    const different = changed.filter((one) => replaced.has(one))
    const name = firstUsed(different, hasRows ? 'value' : 'any') ?? firstUsed(reordered, 'order')
    // A new claim counts here too: with a first role, `DELETE FROM notes` could reach everybody's notes.
    if (name === undefined) return hasRows ? { changedClaim: firstUsed(changed, 'any'), different } : {}
    const message = `the claim ${JSON.stringify(name)} has changed since this write was made. Redo it if it still applies`
    return { problem: { code: 'WRITE_CONFLICT', message } }
  }

  /**
   * Runs a write. If it may only remove certain rows, and removes any, this first run is a rehearsal: see
   * `conflicts/removed-rows.ts`.
   */
  #runWrite(command: ScopedCommand, run: WriteRun, removable: RemovedRows | undefined): Problem | undefined {
    const { closing, scope } = command
    if (!removable || !closing || !scope) return this.#run(command)
    let isRehearsal = false
    const problem = this.#run({
      ...command,
      closing: () => {
        isRehearsal = run.removedKeys.length > 0
        if (isRehearsal) throw new StatementError(REHEARSED)
        return closing()
      },
    })
    if (!isRehearsal || problem?.message !== REHEARSED) return problem
    this.#sharesLeft -= 2 // for the two runs below
    const write = new WriteRun({
      isConfined: true,
      check: (counter) => (removesOthers(run.removedKeys, removable, counter) ? REMOVES_OTHERS : undefined),
    })
    const statements = [{ sql: 'SELECT 1', positional: [], named: {} }]
    const { closing: _, ...lookup } = { ...command, statements, scope: { ...scope, write } }
    return this.#run(lookup) ?? this.#run(command)
  }

  #run(command: ScopedCommand): Problem | undefined {
    const results = this.#target.apply({ ...command, isTrial: false }, this.#recorder)
    const last = results.at(-1)
    if (last?.kind !== 'error') return undefined
    const details = replicatedDetails(last, command)
    const isConflict = this.#isChecked && details.reason === 'write-conflict'
    return {
      code: isConflict ? 'WRITE_CONFLICT' : 'SQL_FAILED',
      message: last.message,
      details,
      at: Math.min(results.length, command.statements.length) - 1,
    }
  }

  #runOrThrow(command: ScopedCommand): void {
    const problem = this.#run({ ...command, stepsMax: 0, databaseBytesMax: undefined })
    if (problem !== undefined) throw new StatementError(problem.message)
  }

  /**
   * Chooses the time and random seed with which a write runs. Normally these are the client's. But they are not trusted
   * if they are used by a rule, a trigger, or a column default of a table that callers cannot read. Generated primary
   * keys always come from the client's seed, since a caller could choose its keys anyway.
   */
  #timeAndSeedOf(
    { number, timeMs, seed }: Write,
    statements: readonly SqlStatement[],
  ): Pick<SqlCommand, 'timeMs' | 'seed' | 'deviceSeed'> {
    const { caller, timeMs: nowMs, seed: own } = this.#command
    const { time = false, random = false, randomIn } = caller === undefined ? {} : this.#session.reliesOn
    const reaches = ({ sql }: SqlStatement): boolean => randomIn?.isDisjointFrom(namesIn(sql)) !== true
    if (this.#isChecked ? random && statements.some(reaches) : random || time) {
      // Each write of the upload gets its own seed.
      const ownSeed = (own ^ Math.imul(number, 0x9e3779b1)) >>> 0
      return { timeMs: nowMs, seed: ownSeed, deviceSeed: { bytes: seed, isForAll: false } }
    }
    return { timeMs: time ? nowMs : Math.min(timeMs, nowMs), seed: own, deviceSeed: { bytes: seed } }
  }
}

/** Adds columns to `StoredDevice.lost`, and evicts only tags. */
function withMissed(lost: readonly string[], columns: readonly string[]): readonly string[] {
  return [
    ...lost.filter((one) => !isColumn(one)).slice(-LOST_MAX),
    ...mergeColumns(lost.filter(isColumn), columns),
  ]
}

function markOf({ seed }: Write): string {
  return Buffer.from(seed.buffer, seed.byteOffset, MARK_BYTES).toString('hex')
}

const COLUMNS = { columns: ['last', 'problem'], types: ['integer', 'text'] }

function resultOf({ last, problem }: DeviceAnswer, rejected: readonly RejectedWrite[]): SqlResult {
  const reports = rejected.map((one) => [one.number, JSON.stringify(one)])
  return { kind: 'rows', ...COLUMNS, values: [[last, problem ?? ''], ...reports], time: 0 }
}

/** The first few rejections in the result of an upload. Empty before feature level 6. */
export function rejectedWritesOf(result: SqlResult | undefined): RejectedWrite[] {
  return result?.kind === 'rows' ? result.values.slice(1).map(([, json]) => JSON.parse(String(json))) : []
}

const PROBLEMS: ReadonlySet<unknown> = new Set<DeviceProblem>(['unknown', 'taken', 'gap', 'full'])

/** Decodes the result of an upload. Undefined for other results. */
export function deviceAnswerOf(result: SqlResult | undefined): DeviceAnswer | undefined {
  if (result?.kind !== 'rows') return undefined
  const [last, problem] = result.values[0] ?? []
  if (typeof last !== 'number') return undefined
  return { last, problem: PROBLEMS.has(problem) ? (problem as DeviceProblem) : undefined }
}
