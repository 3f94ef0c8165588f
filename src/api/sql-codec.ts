/** Converts SQL statements and results to and from their wire form. */
import { assertNever } from '../base/index.ts'
import type {
  AnySqlResult,
  DeviceUpload,
  EncodedPlan,
  SqlMode,
  SqlParameter,
  SqlParts,
  SqlResult,
  SqlStatement,
  SqlValue,
  SqlWriteLimits,
} from '../sql/index.ts'
import {
  asTyped,
  isTyped,
  type RowCaller,
  rowCallerFromWire,
  rowCallerToWire,
} from '../sql/portable/index.ts'
import {
  errorDetailsFromWire,
  errorDetailsToWire,
  SqlMode as WireMode,
  type SqlRequest as WireRequest,
  type SqlResult as WireResult,
  type SqlStatement as WireStatement,
  type SqlValue as WireValue,
} from '../wire/index.ts'

export interface SqlRequest extends SqlWriteLimits {
  readonly namespace: string
  readonly mode: SqlMode
  readonly transaction: boolean
  readonly statements: readonly SqlStatement[]
  /** The budget of SQLite VM instructions. See `SqlCommand`. */
  readonly stepsMax?: number
  readonly qualifyColumns?: boolean
  /** The caller to whom row-level security applies. See `SqlCommand`. */
  readonly caller?: RowCaller | undefined
  /**
   * Set if the caller may see all rows, but is subject to the same resource limits as a restricted caller (see
   * `SqlQueryOptions`). Each node derives this field from the principal.
   */
  readonly publicCaller?: RowCaller | undefined
  /**
   * Whether the request is exempt from the namespace's limits. Each node derives this from the principal: see {@link
   * MAINTAINER}.
   */
  readonly isMaintenance?: boolean
  /** Set if the statements are a sync client's writes. See `SqlCommand`. */
  readonly device?: DeviceUpload | undefined
  /** The batch plan, if the statements are the steps of a batch. See `SqlCommand`. */
  readonly batch?: EncodedPlan | undefined
  /** Set if the statements are several queued requests. See `SqlCommand`. */
  readonly parts?: SqlParts | undefined
  /** The command's feature level, set by the leader. See `SqlCommand`. */
  readonly featureLevel?: number
}

export const MODES = { execute: WireMode.EXECUTE, query: WireMode.QUERY, request: WireMode.REQUEST } as const

export function sqlRequestToWire(request: SqlRequest): WireRequest {
  return {
    namespace: request.namespace,
    mode: MODES[request.mode],
    transaction: request.transaction,
    statements: request.statements.map((statement, i) =>
      statementToWire(statement, request.statements[i - 1]?.sql ?? ''),
    ),
    stepsMax: request.stepsMax ?? 0,
    qualifyColumns: request.qualifyColumns ?? false,
    ...(request.caller !== undefined && { caller: rowCallerToWire(request.caller) }),
    ...(request.device !== undefined && {
      device: { ...request.device, writes: [...request.device.writes] },
    }),
    ...(typeof request.batch === 'string'
      ? { batch: request.batch }
      : request.batch && { plan: request.batch }),
    ...(request.parts && {
      parts: { ...request.parts, counts: [...request.parts.counts] },
    }),
    ...writeLimitsIn(request),
  }
}

export function sqlRequestFromWire(wire: WireRequest): SqlRequest {
  const batch = wire.plan ?? wire.batch
  return {
    namespace: wire.namespace,
    mode: modeFromWire(wire.mode),
    transaction: wire.transaction,
    stepsMax: wire.stepsMax,
    qualifyColumns: wire.qualifyColumns,
    statements: statementsFromWire(wire.statements),
    ...(wire.caller !== undefined && { caller: rowCallerFromWire(wire.caller) }),
    ...(wire.device !== undefined && { device: wire.device }),
    ...(batch !== undefined && { batch }),
    ...(wire.parts && { parts: wire.parts }),
    ...writeLimitsIn(wire),
  }
}

/**
 * Like `sqlRequestToWire`, but marks typed statements. Request ids are hashes of the unmarked form, so that a write is
 * applied once even if it is retried on an older member.
 */
export function forwardedSqlToWire(request: SqlRequest): WireRequest {
  const wire = sqlRequestToWire(request)
  if (!request.statements.some(isTyped)) return wire
  const marks = request.statements.map(isTyped)
  return {
    ...wire,
    statements: wire.statements.map((one, i) => (marks[i] ? { ...one, isTyped: true } : one)),
  }
}

export function forwardedSqlFromWire(wire: WireRequest): SqlRequest {
  const request = sqlRequestFromWire(wire)
  if (!wire.statements.some(isTyped)) return request
  const statements = request.statements.map((one, i) => (wire.statements[i]?.isTyped ? asTyped(one) : one))
  return { ...request, statements }
}

function writeLimitsIn({
  countsWork,
  valueBytesMax,
  databaseBytesMax,
  diskBytesMax,
  changedBytesMax,
  isTrial,
  isProvisional,
}: SqlWriteLimits) {
  return {
    ...(countsWork === true && { countsWork }),
    ...(isTrial === true && { isTrial }),
    ...(isProvisional === true && { isProvisional }),
    ...(valueBytesMax !== undefined && { valueBytesMax }),
    ...(databaseBytesMax !== undefined && { databaseBytesMax }),
    ...(diskBytesMax !== undefined && { diskBytesMax }),
    ...(changedBytesMax !== undefined && { changedBytesMax }),
  }
}

export function statementsFromWire(wire: readonly WireStatement[]): SqlStatement[] {
  let before = ''
  return wire.map(({ sql: own, sameSql, positional, named }) => {
    const sql = sameSql ? before : own
    before = sql
    return {
      sql,
      positional: positional.map(parameterFromWire),
      named: Object.fromEntries(
        named.map(({ name, value }) => [name, value === undefined ? null : parameterFromWire(value)]),
      ),
    }
  })
}

export function modeFromWire(mode: WireMode): SqlMode {
  switch (mode) {
    case WireMode.EXECUTE:
      return 'execute'
    case WireMode.QUERY:
      return 'query'
    case WireMode.REQUEST:
      return 'request'
  }
}

/**
 * Encodes a statement. Its SQL is omitted if it equals `before`, the previous statement's SQL, as in most bulk
 * requests.
 */
export function statementToWire({ sql, positional, named }: SqlStatement, before: string): WireStatement {
  const sameSql = sql !== '' && sql === before
  return {
    sql: sameSql ? '' : sql,
    positional: positional.map(parameterToWire),
    named: Object.entries(named).map(([name, value]) => ({ name, value: parameterToWire(value) })),
    sameSql,
  }
}

export function parameterToWire(value: SqlParameter): WireValue {
  if (typeof value === 'boolean') return { integer: value ? 1n : 0n }
  // Only safe integers become INTEGER: a whole number such as 1e300 would not fit in 64 bits.
  if (typeof value === 'number')
    return Number.isSafeInteger(value) ? { integer: BigInt(value) } : { real: value }
  if (value !== null && typeof value === 'object' && 'real' in value) return { real: value.real }
  return valueToWire(value)
}

function valueToWire(value: Exclude<SqlValue, number>): WireValue {
  if (value === null) return {}
  if (typeof value === 'bigint') return { integer: value }
  if (typeof value === 'string') return { text: value }
  return { blob: value }
}

export function parameterFromWire(wire: WireValue): Exclude<SqlParameter, boolean> {
  if (wire.real !== undefined) return Number.isSafeInteger(wire.real) ? { real: wire.real } : wire.real
  return integerOrOther(wire)
}

function integerOrOther(wire: WireValue): Exclude<SqlValue, never> {
  if (wire.integer !== undefined) {
    const number = Number(wire.integer)
    return Number.isSafeInteger(number) ? number : wire.integer
  }
  return wire.text ?? wire.blob ?? null
}

export function sqlResultToWire(result: AnySqlResult): WireResult {
  switch (result.kind) {
    case 'write': {
      const { lastInsertId, rowsAffected, time } = result
      return { write: { lastInsertId: BigInt(lastInsertId), rowsAffected, time } }
    }
    case 'rows':
      return {
        rows: {
          columns: [...result.columns],
          types: [...result.types],
          rows: result.values.map((row) => ({ values: row.map(parameterToWire) })),
          time: result.time,
        },
      }
    case 'empty':
      return { empty: { time: result.time } }
    case 'batch':
      return { batch: result }
    case 'error':
      return { error: result.message, errorDetails: result.details && errorDetailsToWire(result.details) }
    default:
      return assertNever(result)
  }
}

export function sqlResultFromWire(wire: WireResult): SqlResult {
  if (wire.write !== undefined) {
    const { lastInsertId, rowsAffected, time } = wire.write
    const id = Number(lastInsertId)
    return { kind: 'write', lastInsertId: Number.isSafeInteger(id) ? id : lastInsertId, rowsAffected, time }
  }
  if (wire.rows !== undefined) {
    const { columns, types, rows, time } = wire.rows
    // Only a typed statement gets a whole number as a REAL, see `typed-statement.ts`.
    const values = rows.map((row) => row.values.map(parameterFromWire) as SqlValue[])
    return { kind: 'rows', columns, types, values, time }
  }
  // The cast is needed because `SqlBatchResult` is deliberately not in the public `SqlResult` union.
  if (wire.batch !== undefined) return { kind: 'batch', ...wire.batch } as AnySqlResult as SqlResult
  const details = wire.errorDetails && errorDetailsFromWire(wire.errorDetails)
  if (wire.error !== undefined) return { kind: 'error', message: wire.error, ...(details && { details }) }
  return { kind: 'empty', time: wire.empty?.time ?? 0 }
}
