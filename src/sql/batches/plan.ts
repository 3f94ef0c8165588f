/**
 * A batch travels as an ordinary request: its statements, and a plan with everything else, as JSON. So it is forwarded,
 * logged and split into pieces like any other. Only these functions create plans, and replicas trust them.
 */
import { DebrosError } from '../../base/index.ts'
import { CONDITION_DEPTH_MAX } from '../limits.ts'
import { NEW_SESSION, type SessionState, type SqlBatch, type StepCondition } from '../portable/index.ts'
import type { SqlCommand, SqlStatement } from '../types.ts'

/** The settings that outlast a batch, with their defaults. All are 0 or 1. */
export const SESSION_SETTINGS: ReadonlyMap<string, number | undefined> = new Map([
  ['automatic_index', 1],
  ['case_sensitive_like', 0],
  ['defer_foreign_keys', 0],
  ['foreign_keys', undefined], // configured
  ['ignore_check_constraints', 0],
  ['legacy_alter_table', 0],
  ['recursive_triggers', 0],
  ['reverse_unordered_selects', 0],
  ['strict_quotes', 0], // the only one that is no PRAGMA
])

/** The digest is that of the step's result, or empty if that may differ between replicas. */
export type StepRecord = readonly [timeMs: number, digest: string]
export type RecordedStep = SqlStatement & { readonly record: StepRecord }

/** An interactive transaction as its draft has run it, from BEGIN on. */
export interface RecordedTransaction {
  /** Before the transaction. */
  readonly state: SessionState
  readonly seed: number
  readonly salt: string
  readonly steps: readonly RecordedStep[]
}

export interface BatchPlan {
  readonly state: SessionState
  /** By position. Absent if no step has a condition or drops its rows. */
  readonly steps?: readonly { readonly condition?: StepCondition; readonly wantsRows?: boolean }[]
  readonly replay?: { readonly seed: number; readonly salt: string; readonly records: readonly StepRecord[] }
  /** The only statement is compiled, but does not run. */
  readonly describes?: boolean
}

export interface BatchRequest {
  readonly statements: readonly SqlStatement[]
  readonly batch: string
}

/** Throws `REQUEST_INVALID`. */
export function batchRequest({ steps, state }: SqlBatch): BatchRequest {
  if (steps.every(({ condition, wantsRows }) => condition === undefined && wantsRows !== false))
    return requestOf(steps, state, {})
  const planned = steps.map(({ condition, wantsRows }) => ({
    condition: condition === undefined ? undefined : checked(condition, 0),
    wantsRows: wantsRows === false ? false : undefined,
  }))
  return requestOf(steps, state, { steps: planned })
}

/** Its outcome has only the result of the last step, which commits. */
export function commitRequest({ state, seed, salt, steps }: RecordedTransaction): BatchRequest {
  return requestOf(steps, state, { replay: { seed, salt, records: steps.map(({ record }) => record) } })
}

export function describeRequest(sql: string): BatchRequest {
  return requestOf([{ sql, positional: [], named: {} }], NEW_SESSION, { describes: true })
}

function requestOf(steps: readonly SqlStatement[], state: SessionState, rest: object): BatchRequest {
  checkState(state)
  const counters = `${state.lastInsertId} ${state.changes} ${state.totalChanges}`
  return {
    statements: steps.map(({ sql, positional, named }) => ({ sql, positional, named })),
    batch: JSON.stringify({ counters, settings: { ...state.settings }, ...rest }),
  }
}

/** Throws `REQUEST_INVALID`. */
export function checkState({ lastInsertId, changes, totalChanges, settings }: SessionState): void {
  for (const counter of [lastInsertId, changes, totalChanges]) {
    if (typeof counter !== 'bigint' || BigInt.asIntN(64, counter) !== counter)
      throw invalid("a session's counters must be bigints of 64 bits")
  }
  for (const [name, value] of Object.entries(settings)) {
    if (!SESSION_SETTINGS.has(name) || (value !== 0 && value !== 1))
      throw invalid(
        `a session's settings must be 0 or 1, and among ${[...SESSION_SETTINGS.keys()].join(', ')}`,
      )
  }
}

/** A copy without unknown fields. */
function checked(condition: StepCondition, depth: number): StepCondition {
  if (depth >= CONDITION_DEPTH_MAX) throw invalid(`conditions can be nested ${CONDITION_DEPTH_MAX} deep`)
  const type = condition?.type
  if (type === 'is_autocommit') return { type }
  if (type === 'not') return { type, cond: checked(condition.cond, depth + 1) }
  if ((type === 'ok' || type === 'error') && Number.isSafeInteger(condition.step))
    return { type, step: condition.step }
  if ((type === 'and' || type === 'or') && Array.isArray(condition.conds))
    return { type, conds: Array.from(condition.conds, (one) => checked(one, depth + 1)) }
  throw invalid('a condition must be ok or error with a step, not, and, or, or is_autocommit')
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}

/** A plan is needed several times in a row, and those of new sessions are equal. */
let last: { readonly batch: string; readonly plan: BatchPlan } | undefined

export function planOf(batch: string): BatchPlan {
  if (last?.batch === batch) return last.plan
  const { counters, settings, ...rest } = JSON.parse(batch)
  const [lastInsertId, changes, totalChanges] = counters.split(' ').map(BigInt)
  last = { batch, plan: { ...rest, state: { lastInsertId, changes, totalChanges, settings } } }
  return last.plan
}

/** The settings that only a connection of its own can have. */
export function pragmasOf({ settings }: SessionState): string[] {
  return Object.keys(settings).filter((name) => name !== 'foreign_keys' && name !== 'strict_quotes')
}

export function hasSettings({ batch }: Pick<SqlCommand, 'batch'>): boolean {
  return batch !== undefined && pragmasOf(planOf(batch).state).length > 0
}

/**
 * Undefined: as configured for the database. Restricted callers have no choice, because enforced keys reveal hidden rows
 * and cascade without rules, and unenforced ones can be broken.
 */
export function foreignKeysOf({ batch, caller }: Pick<SqlCommand, 'batch' | 'caller'>): boolean | undefined {
  const value = batch === undefined || caller ? undefined : planOf(batch).state.settings.foreign_keys
  return value === undefined ? undefined : value === 1
}
