/**
 * A batch is sent as an ordinary request, so it is forwarded, logged and split into chunks like any other. The request
 * holds the statements, and a "plan" with everything else, such as session state and step conditions. Only this module
 * creates plans, and replicas trust them.
 *
 * Old entries can hold a plan in the encoding of feature level 5, which then also determines the encoding of the batch's
 * outcome and result digests.
 */

import { DebrosError } from '../../base/index.ts'
import { type BatchCondition, type BatchState, StepsPlan } from '../../wire/steps/index.ts'
import { CONDITION_DEPTH_MAX } from '../limits.ts'
import { NEW_SESSION, type SessionState, type SqlBatch, type StepCondition } from '../portable/index.ts'
import type { EncodedPlan, SqlCommand, SqlStatement } from '../types.ts'
import { decodeLegacyPlan } from './legacy/batch-format.ts'
import type { BatchPlan, RecordedTransaction } from './types.ts'

/**
 * The PRAGMAs that apply to a libSQL client's other streams, see pragma-marks.ts. A batch starts
 * with `setting` 0, which the client's mark raises to 1. The setting is removed when the batch's own PRAGMA takes effect.
 */
export const CARRIED = [
  { pragma: 'foreign_keys', setting: 'keeps_children' },
  { pragma: 'legacy_alter_table', setting: 'legacy_renames' },
] as const

/** The settings that outlast a batch, with their defaults. All are 0 or 1. */
export const SESSION_SETTINGS: ReadonlyMap<string, number | undefined> = new Map([
  ['automatic_index', 1],
  ['case_sensitive_like', 0],
  ['defer_foreign_keys', 0],
  ['foreign_keys', undefined], // the default comes from the configuration
  ['ignore_check_constraints', 0],
  ['legacy_alter_table', 0],
  ['recursive_triggers', 0],
  ['reverse_unordered_selects', 0],
  ['strict_quotes', 0], // libSQL's dialect, see `SessionState`
  ['lost_temporary', 0], // set once a temporary table that shadowed a real one has been discarded
  ...CARRIED.map(({ setting }): [string, number] => [setting, 0]),
])
const WITHOUT_PRAGMA = new Set([
  'foreign_keys',
  'strict_quotes',
  'lost_temporary',
  ...CARRIED.map(({ setting }) => setting),
])

export interface BatchRequest {
  readonly statements: readonly SqlStatement[]
  readonly batch: Uint8Array
}

/** Encodes a batch as a request. Throws `REQUEST_INVALID`. */
export function batchRequest(batch: SqlBatch, client?: string): BatchRequest {
  return requestOf(batch.steps, { ...checkedPlan(batch), client })
}

/** The request that sets or removes a client's mark. */
export function markRequest(client: string, setting: string, isMarked: boolean): BatchRequest {
  const state = { ...NEW_SESSION, settings: { [setting]: Number(isMarked) } }
  return { statements: [], batch: encodePlan({ state, client, marks: setting }) }
}

/** Validates a batch's session state and step conditions, and returns its plan. Throws `REQUEST_INVALID`. */
export function checkedPlan({ steps, state }: SqlBatch): BatchPlan {
  checkState(state)
  if (steps.every(({ condition, wantsRows }) => condition === undefined && wantsRows !== false))
    return { state }
  const planned = steps.map(({ condition, wantsRows }) => ({
    condition: condition === undefined ? undefined : checked(condition, 0),
    wantsRows: wantsRows === false ? false : undefined,
  }))
  return { state, steps: planned }
}

/**
 * Builds the request that replays and commits a recorded transaction. Its outcome holds only the result of the final,
 * committing step.
 */
export function commitRequest({ state, seed, salt, steps }: RecordedTransaction): BatchRequest {
  const replay = { seed, salt, records: steps.map(({ record }) => record) }
  return requestOf(steps, { state, replay })
}

export function describeRequest(sql: string): BatchRequest {
  return requestOf([{ sql, positional: [], named: {} }], { state: NEW_SESSION, describes: true })
}

function requestOf(steps: readonly SqlStatement[], plan: BatchPlan): BatchRequest {
  return {
    statements: steps.map(({ sql, positional, named }) => ({ sql, positional, named })),
    batch: encodePlan(plan),
  }
}

/** Throws `REQUEST_INVALID` if the session state has an invalid counter or setting. */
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

/** Validates a condition, and returns a copy without unknown fields. */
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

/** Caches the last decoded plan: a plan is used several times in a row, and new sessions have identical plans. */
let last: { readonly batch: EncodedPlan; readonly plan: BatchPlan } | undefined
/** The commits that share a transaction each have their own plan, and take turns. */
const plans = new WeakMap<Uint8Array, BatchPlan>()

export function planOf(batch: EncodedPlan): BatchPlan {
  if (last !== undefined && isSame(last.batch, batch)) return last.plan
  if (typeof batch === 'string') last = { batch, plan: decodeLegacyPlan(batch) }
  else {
    last = { batch, plan: plans.get(batch) ?? decodePlan(batch) }
    plans.set(batch, last.plan)
  }
  return last.plan
}

function isSame(a: EncodedPlan, b: EncodedPlan): boolean {
  return a === b || (typeof a !== 'string' && typeof b !== 'string' && Buffer.compare(a, b) === 0)
}

export function encodePlan({
  state,
  steps = [],
  replay,
  describes = false,
  client,
  marks,
}: BatchPlan): Uint8Array {
  const pooled = StepsPlan.encode({
    state: stateToWire(state),
    steps: steps.map(({ condition, wantsRows }) => ({
      condition: condition ? conditionToWire(condition, []) : [],
      omitsRows: wantsRows === false,
    })),
    replay: replay && { ...replay, records: replay.records.map(([timeMs, digest]) => ({ timeMs, digest })) },
    describes,
    client,
    marks,
  })
  // Copy out of the buffer pool, or posting the plan to another thread would clone the whole pool.
  return new Uint8Array(pooled)
}

function decodePlan(bytes: Uint8Array): BatchPlan {
  const { state, steps, replay, describes, client, marks } = StepsPlan.decode(bytes)
  const records = replay?.records.map(({ timeMs, digest }) => [timeMs, digest] as const) ?? []
  return {
    state: stateFromWire(state),
    steps: steps.map(({ condition, omitsRows }) => ({
      condition: condition.length > 0 ? conditionFromWire(condition.values()) : undefined,
      wantsRows: !omitsRows,
    })),
    ...(replay && { replay: { ...replay, records } }),
    describes,
    client,
    marks,
  }
}

function conditionToWire(condition: StepCondition, wire: BatchCondition[]): BatchCondition[] {
  const conds = 'cond' in condition ? [condition.cond] : 'conds' in condition ? condition.conds : []
  wire.push({ type: condition.type, value: 'step' in condition ? condition.step : conds.length })
  for (const one of conds) conditionToWire(one, wire)
  return wire
}

function conditionFromWire(wire: Iterator<BatchCondition>): StepCondition {
  const { type: name, value } = wire.next().value as BatchCondition // no operand is missing
  const type = name as StepCondition['type'] // see `conditionToWire`
  const operand = () => conditionFromWire(wire)
  if (type === 'not') return { type, cond: operand() }
  if (type === 'and' || type === 'or') return { type, conds: Array.from({ length: value }, operand) }
  return type === 'is_autocommit' ? { type } : { type, step: value }
}

export function stateToWire(state: SessionState): BatchState {
  return { ...state, settings: Object.entries(state.settings).map(([name, value]) => ({ name, value })) }
}

export function stateFromWire(wire: BatchState | undefined): SessionState {
  if (wire === undefined) return NEW_SESSION
  return { ...wire, settings: Object.fromEntries(wire.settings.map(({ name, value }) => [name, value])) }
}

/** The settings that PRAGMAs restore. */
export function pragmasOf({ settings }: SessionState): string[] {
  return Object.keys(settings).filter((name) => !WITHOUT_PRAGMA.has(name))
}

/** Whether the command has settings that require a dedicated connection. */
export function hasSettings({ batch }: Pick<SqlCommand, 'batch'>): boolean {
  return batch !== undefined && !hasDefaultSettings(planOf(batch).state)
}

/** Whether the session can share a connection with others. */
export function hasDefaultSettings(state: SessionState): boolean {
  return CARRIED.every(({ setting }) => state.settings[setting] !== 1) && pragmasOf(state).length === 0
}

/**
 * The batch's `foreign_keys` setting, or undefined to use the database's. Restricted callers cannot override it:
 * turning it on could reveal hidden rows and cascade past row-level security, and turning it off would let them violate
 * constraints.
 */
export function foreignKeysOf({ batch, caller }: Pick<SqlCommand, 'batch' | 'caller'>): boolean | undefined {
  const value = batch === undefined || caller ? undefined : planOf(batch).state.settings.foreign_keys
  return value === undefined ? undefined : value === 1
}
