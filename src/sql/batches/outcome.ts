/**
 * The results of a request with a batch: one BLOB with the outcome, followed by the last error of a step, if any. So they are
 * forwarded, deduplicated and checked for timeouts like others. A request that was undone as a whole has only its error.
 */
import { createHash } from 'node:crypto'
import { ByteReader } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import { readResultValue, writeResultValue } from '../bytes/values.ts'
import { CONFLICT, DATABASE_FULL, TIMEOUT } from '../errors.ts'
import {
  type BatchOutcome,
  parseDescription,
  type SqlBatch,
  type StatementDescription,
  type StepError,
  type StepResult,
  type TypedValue,
} from '../portable/index.ts'

import { RESULTS_TOO_LARGE } from '../statements/statement-runner.ts'
import type { SqlResult } from '../types.ts'

export interface AppliedBatch extends BatchOutcome {
  /**
   * The step that began a transaction which was still open at the end, and was rolled back. `results` and `state` are
   * those before that step.
   */
  readonly openAt?: number | undefined
}

const KINDS = ['skipped', 'error', 'done'] as const
const DIGEST_BYTES = 16
/** Not the first byte of a step. */
const ROW = Uint8Array.of(KINDS.length)
/** Of the errors that undo a whole request. */
const CODES = [
  [DATABASE_FULL, 'SQLITE_FULL'],
  [CONFLICT, 'SQLITE_BUSY'],
  [RESULTS_TOO_LARGE, 'RESPONSE_TOO_LARGE'],
] as const

const writer = new ByteWriter()

/** `failure`: the message of the last error, including those of steps from `openAt` on. */
export function packBatchOutcome(
  outcome: AppliedBatch,
  time: number,
  failure: string | undefined,
): SqlResult[] {
  const { lastInsertId, changes, totalChanges, settings } = outcome.state
  writer.begin()
  writer.byte(Number(outcome.openAt !== undefined))
  for (const counter of [lastInsertId, changes, totalChanges]) writeInteger(counter)
  writer.text(JSON.stringify(settings))
  writer.count(outcome.results.length)
  for (const result of outcome.results) writeStep(result)
  const rows: SqlResult = { kind: 'rows', columns: [''], types: [''], values: [[writer.take()]], time }
  return failure === undefined ? [rows] : [rows, { kind: 'error', message: failure }]
}

/** If the request was undone as a whole, every step has its error. */
export function batchOutcomeOf([result]: readonly SqlResult[], { steps, state }: SqlBatch): AppliedBatch {
  if (result?.kind !== 'rows') return { results: steps.map(() => errorOf(result)), state }
  const reader = new ByteReader(result.values[0]?.[0] as Uint8Array) // see `packBatchOutcome`
  const isOpen = reader.byte() === 1
  const integer = (): bigint => BigInt(readResultValue(reader) as number | bigint)
  const counters = { lastInsertId: integer(), changes: integer(), totalChanges: integer() }
  const settings = JSON.parse(reader.text())
  const results = reader.list(() => readStep(reader))
  return { results, state: { ...counters, settings }, ...(isOpen && { openAt: results.length }) }
}

/** For the results of a `describeRequest`. */
export function descriptionOf([result]: readonly SqlResult[]): StatementDescription | StepError {
  return result?.kind === 'rows' ? parseDescription(result.values[0]?.[0] as string) : errorOf(result)
}

function errorOf(result: SqlResult | undefined): StepError {
  const message = result?.kind === 'error' ? result.message : 'the batch has no result'
  const code = CODES.find(([start]) => message.startsWith(start))?.[1] ?? 'SQL_FAILED'
  return { kind: 'error', code: TIMEOUT.test(message) ? 'SQL_TIMEOUT' : code, message }
}

/** Covers everything that a caller can learn from the result of a step. Takes its rows one by one, so none is kept. */
export class StepDigest {
  #hash = createHash('sha256')

  add(row: readonly TypedValue[]): void {
    writer.begin()
    for (const value of row) writeResultValue(writer, value)
    this.#hash.update(ROW).update(writer.take())
  }

  /** Starts the next step. */
  end(result: StepResult): string {
    const hash = result.kind === 'done' ? this.#hash : createHash('sha256') // nobody sees the rows before an error
    this.#hash = createHash('sha256')
    writer.begin()
    writeStep(result.kind === 'done' ? { ...result, values: [] } : result)
    return hash.update(writer.take()).digest().toString('base64url', 0, DIGEST_BYTES)
  }
}

function writeStep(result: StepResult): void {
  writer.byte(KINDS.indexOf(result.kind))
  if (result.kind === 'error') for (const text of [result.code, result.message]) writer.text(text)
  if (result.kind !== 'done') return
  writer.count(result.columns.length)
  for (const { name, declaredType } of result.columns) {
    writer.text(name)
    writeResultValue(writer, declaredType ?? null)
  }
  writer.count(result.values.length)
  for (const row of result.values) for (const value of row) writeResultValue(writer, value)
  writer.count(result.rowsAffected)
  writeInteger(result.lastInsertId)
}

/** Small numbers take fewer bytes. */
function writeInteger(integer: bigint | undefined): void {
  writeResultValue(writer, Number.isSafeInteger(Number(integer)) ? Number(integer) : (integer ?? null))
}

function readStep(reader: ByteReader): StepResult {
  const kind = KINDS[reader.byte()]
  if (kind === 'error') return { kind, code: reader.text(), message: reader.text() }
  if (kind !== 'done') return { kind: 'skipped' }
  const optional = <T extends TypedValue>(): T | undefined =>
    (readResultValue(reader) ?? undefined) as T | undefined
  const columns = reader.list(() => ({ name: reader.text(), declaredType: optional<string>() }))
  const values = reader.list(() => columns.map(() => readResultValue(reader)))
  const rowsAffected = reader.count()
  const id = optional<number | bigint>()
  return { kind, columns, values, rowsAffected, lastInsertId: id === undefined ? id : BigInt(id) }
}
