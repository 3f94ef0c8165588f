/**
 * Encodes a batch's outcome as a list of request results. The first result holds the outcome, and the errors of the
 * steps follow as ordinary error results, so that they get the same hints and timeout checks as other errors. If the
 * whole request was rolled back, the list holds only that error.
 */

import { noteGarbage } from '../../base/garbage/index.ts'
import { detailsOf, type SqlReason } from '../../base/index.ts'
import { type AppliedStep, AppliedSteps, type StepColumn } from '../../wire/steps/index.ts'
import { ByteReader } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import { readParameter, writeParameter } from '../bytes/packed-statement.ts'
import { errorResult } from '../errors.ts'
import {
  type ResultColumn,
  rowsBytes,
  type SqlBatch,
  type StatementDescription,
  type StepError,
  type StepResult,
  type TypedValue,
} from '../portable/index.ts'
import type { AnySqlResult, SqlErrorResult, SqlResult } from '../types.ts'
import { decodeLegacyOutcome } from './legacy/batch-format.ts'
import { stateFromWire, stateToWire } from './plan.ts'
import type { AppliedBatch } from './types.ts'

/** The protobuf tag (field number and wire type) of a value in a `BatchRow`. */
const VALUE = 0x0a
const MANY_ROWS = 1_000
const NOT_ENCODED = new Uint8Array()
/** The codes of errors that roll back a whole request. */
const CODES: Partial<Record<SqlReason, string>> = {
  'database-full': 'SQLITE_FULL',
  conflict: 'SQLITE_BUSY',
  'results-too-large': 'RESPONSE_TOO_LARGE',
  timeout: 'SQL_TIMEOUT',
}

const writer = new ByteWriter()

/**
 * The plans whose outcome need not be encoded if the batch runs on this thread. Another thread gets a copy of the plan,
 * which is not in its set. Only for reads whose results go straight to {@link batchOutcomeOf}.
 */
export const localPlans = new WeakSet<Uint8Array>()

export function localOutcome(applied: AppliedBatch, time: number): SqlResult[] {
  return [{ kind: 'batch', outcome: NOT_ENCODED, applied, time }] as unknown as SqlResult[] // see `SqlBatchResult`
}

/**
 * Encodes a batch's outcome as request results. `errors` lists the errors in `results`, in order, followed by the
 * errors of steps that have no result.
 */
export function packOutcome(
  { results, state, openAt }: AppliedBatch,
  errors: readonly StepError[],
  time: number,
): SqlResult[] {
  const isOpen = openAt !== undefined
  return pack({ results: results.map(stepToWire), state: stateToWire(state), isOpen }, errors, time)
}

export function packDescription(found: StatementDescription | StepError): SqlResult[] {
  if (found.kind === 'error') return pack({ results: [stepToWire(found)] }, [found], 0)
  return pack({ description: { ...found, parameters: found.parameters.map((name) => name ?? '') } }, [], 0)
}

function pack(wire: Partial<AppliedSteps>, errors: readonly StepError[], time: number): SqlResult[] {
  const encoded = AppliedSteps.encode(wire)
  // A small one is copied out of the buffer pool, see `encodePlan`.
  const outcome =
    encoded.length === encoded.buffer.byteLength ? new Uint8Array(encoded.buffer) : new Uint8Array(encoded)
  collectAfter(outcome)
  return [{ kind: 'batch', outcome, time }, ...errors.map(withoutCode)] as SqlResult[] // see `SqlBatchResult`
}

/** A large outcome leaves several copies of its rows behind, which a thread that is then idle would keep. */
function collectAfter(outcome: Uint8Array): void {
  if (outcome.length >= 32 * 2 ** 20) noteGarbage(outcome.length)
}

export function withoutCode({ message, details }: StepError): SqlErrorResult {
  return { kind: 'error', message, details }
}

/**
 * Decodes a batch's outcome from request results. If the whole request was rolled back, every step gets the request's
 * error.
 */
export function batchOutcomeOf(all: readonly SqlResult[], { steps, state }: SqlBatch): AppliedBatch {
  const [first] = all as readonly AnySqlResult[]
  // A retry can get the outcome that was remembered at feature level 5.
  if (first?.kind === 'rows') return decodeLegacyOutcome(first.values[0]?.[0] as Uint8Array, all[1])
  if (first?.kind !== 'batch') return { results: Array(steps.length).fill(errorOf(all[0])), state }
  if ('applied' in first) return first.applied as AppliedBatch // see `localOutcome`
  const wire = AppliedSteps.decode(first.outcome)
  collectAfter(first.outcome)
  let failed = 0
  const results = wire.results.map((step) =>
    step.errorCode ? errorOf(all[++failed], step.errorCode) : stepFromWire(step),
  )
  return { results, state: stateFromWire(wire.state), ...(wire.isOpen && { openAt: results.length }) }
}

/** Whether these are the results of a batch that left a transaction open, which was then rolled back. */
export function leftOpen([first]: readonly AnySqlResult[]): boolean {
  return first?.kind === 'batch' && AppliedSteps.decode(first.outcome).isOpen
}

/** Decodes the results of a `describeRequest`. */
export function descriptionOf(all: readonly SqlResult[]): StatementDescription | StepError {
  const [first] = all as readonly AnySqlResult[]
  if (first?.kind !== 'batch') return errorOf(all[0])
  const { description, results } = AppliedSteps.decode(first.outcome)
  if (description === undefined) return errorOf(all[1], results[0]?.errorCode)
  const parameters = description.parameters.map((name) => name || undefined)
  return { kind: 'description', ...description, parameters, columns: description.columns.map(columnOf) }
}

function errorOf(result: SqlResult | undefined, code?: string): StepError {
  const error = result?.kind === 'error' ? result : errorResult('the batch has no result')
  const details = detailsOf(error)
  return { ...error, code: code ?? (details.reason && CODES[details.reason]) ?? 'SQL_FAILED', details }
}

function stepToWire(result: StepResult): AppliedStep {
  if (result.kind !== 'done') return result.kind === 'error' ? { errorCode: result.code } : {}
  const { columns, rowsAffected, lastInsertId } = result
  // Growing would leave copies behind, whereas memory that is never written costs nothing.
  const bytes = result.values.length < MANY_ROWS ? 0 : 2 * rowsBytes(result.values)
  const to = bytes === 0 ? writer : new ByteWriter()
  to.begin(bytes)
  for (const row of result.values) for (const value of row) writeParameter(to, VALUE, value)
  return { done: { columns, packedRows: bytes === 0 ? to.take() : to.written, rowsAffected, lastInsertId } }
}

function stepFromWire({ done }: AppliedStep): StepResult {
  if (done === undefined) return { kind: 'skipped' }
  const { rowsAffected, lastInsertId } = done
  const columns = done.columns.map(columnOf)
  const values: TypedValue[][] = []
  const reader = new ByteReader(done.packedRows)
  while (!reader.isAtEnd) values.push(columns.map(() => readValue(reader)))
  return { kind: 'done', columns, values, rowsAffected, lastInsertId }
}

function readValue(reader: ByteReader): TypedValue {
  reader.skip(1) // the field tag
  return readParameter(reader)
}

function columnOf({ name, declaredType }: StepColumn): ResultColumn {
  return { name, declaredType }
}
