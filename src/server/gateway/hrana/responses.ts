/** Results and errors in Hrana's JSON. */

import { DebrosError, errorMessage, exactInteger } from '../../../base/index.ts'
import type {
  ResultColumn,
  StatementDescription,
  StepError,
  StepResult,
  TypedValue,
} from '../../../sql/portable/index.ts'
import { toBase64 } from '../parameters.ts'
import type { GatewayContext } from '../route.ts'

export interface HranaError {
  readonly message: string
  readonly code: string
}

type Done = Extract<StepResult, { kind: 'done' }>

const LAZY_ROWS_MIN = 10_000

const CODES: ReadonlyMap<string, string> = new Map([
  ['SQLITE_ERROR', 'SQLITE_UNKNOWN'],
  ['TRANSACTION_EXPIRED', 'STREAM_EXPIRED'],
])

/** Applications written for Turso compare messages, so these are sqld's. Ours follows those that end with a colon. */
const MESSAGES: ReadonlyMap<string, string> = new Map([
  ['SQL_PARSE_ERROR', 'SQL string could not be parsed: '],
  ['SQL_NO_STATEMENT', 'SQL string does not contain any statement'],
  ['SQL_MANY_STATEMENTS', 'SQL string contains more than one statement'],
  ['ARGS_INVALID', 'Arguments do not match SQL parameters: '],
  ['TRANSACTION_TIMEOUT', 'Transaction timed out: '],
  ['TRANSACTION_BUSY', 'Server cannot handle additional transactions: '],
  ['RESPONSE_TOO_LARGE', 'Response is too large: '],
])

function sqldMessage(code: string, message: string): string {
  const start = code.startsWith('SQLITE_') ? 'SQLite error: ' : MESSAGES.get(code)
  // The error that aborted a transaction is converted again for each later statement.
  if (start === undefined || message.startsWith(start)) return message
  return start.endsWith(': ') ? start + message : start
}

export function asThrown({ code, message, details }: Omit<StepError, 'kind'>): DebrosError {
  return new DebrosError(code, message, { details })
}

function errorToJson({ code, message, details }: Omit<StepError, 'kind'>): HranaError {
  const { extendedCode, reason, keptChanges, foreignKey } = details ?? {}
  // Callers must not learn the addresses of nodes.
  return {
    message: code === 'PEER_UNREACHABLE' ? 'no node is responding' : sqldMessage(code, message),
    code: CODES.get(code) ?? code,
    // These fields extend Hrana's specification. That is safe, because clients ignore unknown fields.
    ...(details && { sqlite_extended_code: extendedCode, reason, kept_changes: keptChanges }),
    ...(foreignKey && { foreign_key: foreignKey }),
  }
}

/**
 * Converts the failure of a whole request to a Hrana error. If the outcome is unknown, the cause's code and message are
 * withheld, because clients and ORMs retry automatically on certain codes and phrases.
 */
export function hranaErrorOf(error: unknown, { logger }: Pick<GatewayContext, 'logger'>): HranaError {
  if (error instanceof DebrosError && error.outcome === 'not-applied') return errorToJson(error)
  if (error instanceof DebrosError && error.code === 'REQUEST_ANSWER_LOST' && error.outcome === 'applied')
    return errorToJson(error)
  const level = error instanceof DebrosError ? 'debug' : 'error'
  logger[level](
    { error: errorMessage(error) },
    'a libSQL request failed and may have been applied; the client gets OUTCOME_UNKNOWN',
  )
  const message = 'the request may have been applied; check its effects before you send it again'
  return errorToJson(new DebrosError('OUTCOME_UNKNOWN', message, { outcome: 'unknown' }))
}

function valueToJson(value: TypedValue): object {
  if (value === null) return { type: 'null' }
  if (typeof value === 'string') return { type: 'text', value }
  // Strip the base64 padding, because the Go client reads a padded blob as NULL.
  if (value instanceof Uint8Array) return { type: 'blob', base64: toBase64(value).replace(/==?$/, '') }
  if (typeof value === 'bigint' || Number.isSafeInteger(value))
    return { type: 'integer', value: String(value) }
  const real = typeof value === 'number' ? value : value.real
  // JSON has no infinity, but parsers read a number beyond the largest float as infinity.
  const json = Number.isFinite(real) ? real : exactInteger(BigInt(Math.sign(real)) * 10n ** 309n)
  return { type: 'float', value: json }
}

function columnsToJson(columns: readonly ResultColumn[]): object {
  return columns.map(({ name, declaredType }) => ({ name, decltype: declaredType ?? null }))
}

function countsToJson({ rowsAffected, lastInsertId }: Done): object {
  return { affected_row_count: rowsAffected, last_insert_rowid: lastInsertId?.toString() ?? null }
}

/** A row of a large result, whose values would take several times its memory if they were all converted first. */
class LazyRow {
  readonly #values: readonly TypedValue[]

  constructor(values: readonly TypedValue[]) {
    this.#values = values
  }

  toJSON(): object {
    return this.#values.map(valueToJson)
  }
}

function rowsToJson({ values }: Done): object[] {
  return values.map((row) => (values.length < LAZY_ROWS_MIN ? row.map(valueToJson) : new LazyRow(row)))
}

function resultToJson(result: Done): object {
  const rows = rowsToJson(result)
  const unmeasured = { rows_read: 0, rows_written: 0, query_duration_ms: 0 }
  return { cols: columnsToJson(result.columns), rows, ...countsToJson(result), ...unmeasured }
}

/**
 * Builds the response from the step results. A `batch` response includes step errors; for `execute` and `sequence`, the
 * first error is thrown.
 */
export function responseOf(type: 'execute' | 'batch' | 'sequence', results: readonly StepResult[]): object {
  const done = results.map((result) => (result.kind === 'done' ? resultToJson(result) : null))
  const errors = results.map((result) => (result.kind === 'error' ? errorToJson(result) : null))
  if (type === 'batch') return { type, result: { step_results: done, step_errors: errors } }
  const failed = results.find((result) => result.kind === 'error')
  if (failed !== undefined) {
    // A `sequence` request can fail midway, so its error must say whether earlier statements wrote anything. A write is
    // recognized by its `lastInsertId`, which reads lack.
    const keptChanges = results.some((result) => result.kind === 'done' && result.lastInsertId !== undefined)
    throw asThrown(keptChanges ? { ...failed, details: { ...failed.details, keptChanges } } : failed)
  }
  return type === 'execute' ? { type, result: done[0] } : { type }
}

export function descriptionToJson(of: StatementDescription): object {
  const params = of.parameters.map((name) => ({ name: name ?? null }))
  return { params, cols: columnsToJson(of.columns), is_explain: of.isExplain, is_readonly: of.isReadOnly }
}

export function cursorEntries(results: readonly StepResult[]): object[] {
  return results.flatMap((result, step): object[] => {
    if (result.kind === 'skipped') return []
    if (result.kind === 'error') return [{ type: 'step_error', step, error: errorToJson(result) }]
    const begin = { type: 'step_begin', step, cols: columnsToJson(result.columns) }
    const rows = rowsToJson(result).map((row) => ({ type: 'row', row }))
    return [begin, ...rows, { type: 'step_end', ...countsToJson(result) }]
  })
}
