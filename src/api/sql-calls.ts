/**
 * Convenience wrappers for SQL calls. They reject if a statement fails, because an error in a list of results is easily
 * overlooked.
 */
import { detailsOf, isRejection, REJECTED_OUTCOME, type SqlFailure, sqlFailed } from '../base/index.ts'
import type { SqlParameter, SqlResult, SqlStatement, SqlValue } from '../sql/index.ts'
import { SEMICOLON, SqlTokens, type StepResult } from '../sql/portable/index.ts'
import type { RowValues, StatementInput, StatementParameters } from './database.ts'
import { ownValue, rowIdFromWire } from './feed-codec.ts'
import { statementOf, toStatements } from './statements.ts'

/**
 * The result of one statement. `Values` is the tuple type of each row in `values`: `query<object, [number,
 * string]>(…)`.
 */
export interface QueryResult<Row = RowValues, Values extends readonly unknown[] = readonly SqlValue[]> {
  readonly columns: readonly string[]
  /** Rows keyed by column name. If columns share a name, only the last is included: see `values`. */
  readonly rows: readonly Row[]
  /** The same rows as arrays, in the order of `columns`, including columns that share a name. */
  readonly values: readonly Values[]
  /** Rows changed by a write; 0 for other statements. */
  readonly rowsAffected: number
  /**
   * The row id of the last inserted row. Undefined if the statement does not write. May also be undefined for a write
   * with RETURNING.
   */
  readonly lastInsertId: number | bigint | undefined
}

const NOTHING: QueryResult = Object.freeze({
  columns: [],
  rows: [],
  values: [],
  rowsAffected: 0,
  lastInsertId: undefined,
})

/** The part of `DatabaseService` that {@link SqlCalls} needs, over any transport. */
interface SqlBackend<Options> {
  request(
    statements: readonly SqlStatement[],
    options: Options & { readonly transaction?: boolean },
  ): Promise<{ readonly results: readonly SqlResult[] }>
  /** The error for a failed statement. @default `SQL_FAILED` */
  readonly failure?: (failed: SqlFailure, outcome: 'not-applied' | 'unknown') => Error
}

/** Implements `query` and `transaction` for the embedded node, the client library and the HTTP client. */
export class SqlCalls<
  Options extends {
    readonly transaction?: boolean
    readonly messages?: readonly unknown[]
    readonly requestId?: string | undefined
  },
> {
  readonly #backend: SqlBackend<Options>

  constructor(backend: SqlBackend<Options>) {
    this.#backend = backend
  }

  async query<Row, Values extends readonly unknown[]>(
    input: StatementInput,
    parameters: StatementParameters | undefined,
    options: Options,
  ): Promise<QueryResult<Row, Values>> {
    const statement = statementOf(input, parameters)
    const { results } = await this.#backend.request([statement], options)
    const text = options.transaction === true ? undefined : statement.sql
    const result: unknown = queryResultsOf(results, text, [statement], this.#failureFor(options))[0]
    return result as QueryResult<Row, Values> // the caller declares the types of the columns
  }

  async transaction(inputs: readonly StatementInput[], options: Options): Promise<readonly QueryResult[]> {
    const statements = toStatements(inputs).map((input) => statementOf(input))
    if (statements.length === 0 && (options.messages ?? []).length === 0) return []
    const { results } = await this.#backend.request(statements, { ...options, transaction: true })
    return queryResultsOf(results, undefined, statements, this.#failureFor(options))
  }

  #failureFor({ requestId }: Options): SqlBackend<Options>['failure'] {
    const { failure = sqlFailed } = this.#backend
    return (failed, outcome) =>
      failure(failed, requestId !== undefined && isRejection(failed) ? REJECTED_OUTCOME : outcome)
  }
}

/** Flattens the batches of a streamed result into single rows. */
export async function* rowsOfParts<Row>(
  parts: AsyncIterable<Pick<QueryResult, 'columns' | 'values'>>,
): AsyncGenerator<Row> {
  for await (const { columns, values } of parts) {
    for (const row of values) yield rowOf(columns, row) as Row // the caller declares the types of the columns
  }
}

/**
 * Converts SQL results to query results, and throws on the first error.
 *
 * `text` is the request's SQL, which is inspected to tell whether a failure left partial changes. Pass undefined for a
 * transaction. `statements` is needed only to count the rows changed by writes with RETURNING.
 */
export function queryResultsOf(
  results: readonly SqlResult[],
  text: string | undefined,
  statements: readonly SqlStatement[] = [],
  failure: SqlBackend<unknown>['failure'] = sqlFailed,
): QueryResult[] {
  const failed = results.find((result) => result.kind === 'error')
  if (failed === undefined) return results.map((result, i) => queryResultOf(result, statements[i]?.sql))
  throw failure(failed, detailsOf(failed, text).keptChanges ? 'unknown' : 'not-applied')
}

function queryResultOf(result: SqlResult, sql = ''): QueryResult {
  switch (result.kind) {
    case 'rows': {
      const { columns } = result
      const values = result.values.map((row) => row.map(ownValue))
      const rows = values.map((row) => rowOf(columns, row))
      // Results with rows carry no count, but RETURNING yields one row for each row changed.
      const rowsAffected = hasReturning(sql) ? rows.length : 0
      return { columns, rows, values, rowsAffected, lastInsertId: undefined }
    }
    case 'write':
      return { ...NOTHING, rowsAffected: result.rowsAffected, lastInsertId: result.lastInsertId }
    default:
      return NOTHING
  }
}

/**
 * Whether the last statement in `sql` is a write with a RETURNING clause. RETURNING is reserved, so the bare word
 * cannot be an identifier.
 */
function hasReturning(sql: string): boolean {
  if (!/returning/i.test(sql)) return false
  let verb = ''
  let isFound = false
  for (const tokens = new SqlTokens(sql); tokens.next(); ) {
    if (tokens.isSymbol(SEMICOLON)) verb = ''
    if (tokens.kind !== 'word') continue
    if (verb === '') isFound = false
    verb ||= tokens.name()
    isFound ||= verb !== 'explain' && tokens.name() === 'returning'
  }
  return isFound
}

export function queryResultOfStep(result: StepResult | undefined): QueryResult {
  if (result?.kind !== 'done') return NOTHING
  const columns = result.columns.map(({ name }) => name)
  const values = result.values.map((row) => row.map(plainValue))
  const counts = { rowsAffected: result.rowsAffected, lastInsertId: rowIdFromWire(result.lastInsertId) }
  return { columns, values, rows: values.map((row) => rowOf(columns, row)), ...counts }
}

export function plainValue(value: SqlParameter): SqlValue {
  if (typeof value === 'boolean') return Number(value)
  return typeof value === 'object' && value !== null && 'real' in value ? value.real : ownValue(value)
}

export function rowOf(columns: readonly string[], values: readonly SqlValue[]): RowValues {
  // Plain assignment is faster, but for a column named `__proto__` it would set the row's prototype.
  if (columns.includes('__proto__'))
    return Object.fromEntries(columns.map((name, i) => [name, values[i] ?? null]))
  const row: Record<string, SqlValue> = {}
  for (let i = 0; i < columns.length; i++) row[columns[i] as string] = values[i] ?? null
  return row
}
