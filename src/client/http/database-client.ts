/**
 * A client for the SQL database, over the rqlite-compatible HTTP API of one or more nodes. It only needs
 * `fetch`, so it runs in browsers and in Node.
 */

import {
  _,
  checkingOptions,
  checkOptions,
  DEFAULT_READ_LEVEL,
  failureIn,
  type Known,
  known,
  type StatementInput as NativeStatement,
  type OptionsTable,
  PARAMETERS,
  type QueryResult,
  SqlCalls,
  type StatementParameters,
  toStatement,
} from '../../api/index.ts'
import {
  AttemptFailure,
  DebrosError,
  Failover,
  REJECTED_OUTCOME,
  randomRequestId,
  type SqlCode,
  type SqlErrorDetails,
  type SqlFailure,
  sqlCodesFor,
  timerMs,
} from '../../base/index.ts'
import type { SqlParameter, SqlResult, SqlStatement, SqlValue } from '../../sql/index.ts'
import { checkParameters } from '../../sql/portable/index.ts'
import { type ConnectionInit, connectionOf, type Fetch, fetchText } from './connection.ts'

export type StatementParameter = null | boolean | number | bigint | string | Uint8Array

/** A statement without parameters, with positional ones, or with named ones (`:name`, `@name`, `$name`). */
export type StatementInput =
  | string
  | readonly [sql: string, ...positional: StatementParameter[]]
  | readonly [sql: string, named: Readonly<Record<string, StatementParameter>>]

type Statements = readonly (StatementInput | NativeStatement)[]

export type StatementResult =
  | {
      readonly columns: readonly string[]
      readonly types: readonly string[]
      /** The result rows. Integers beyond 2^53 are `bigint`, and BLOBs are base64 strings. */
      readonly values?: readonly (readonly unknown[])[]
    }
  | { readonly last_insert_id?: number | bigint; readonly rows_affected?: number }
  | { readonly error: string }

/**
 * The result of a query over HTTP. It matches the native client's result, except that the HTTP API converts the values
 * of columns declared as booleans or dates.
 */
export type HttpQueryResult<
  Row = Readonly<Record<string, unknown>>,
  Values extends readonly unknown[] = readonly unknown[],
> = QueryResult<Row, Values>

export interface DatabaseClientInit extends ConnectionInit {
  /** Base URLs of nodes, tried in order, starting with the node that responded last. */
  readonly urls: readonly string[]
  /** Timeout of one request to one node. @default 10_000 */
  readonly timeoutMs?: number
}

export interface WriteCallOptions {
  /** Apply all statements or none. @default false */
  readonly transaction?: boolean
  /**
   * Idempotency key of 1 to 256 ASCII characters. A request retried with the same id, through any node, is applied once
   * and returns its first response. @default a random id for each call
   */
  readonly requestId?: string
  readonly signal?: AbortSignal
}

export interface QueryCallOptions extends WriteCallOptions {
  /** @default 'linearizable' */
  readonly level?: 'none' | 'weak' | 'linearizable' | 'strong' | 'auto'
}

/**
 * Thrown when a whole request fails, or when a statement fails. Check `outcome`: a
 * `not-applied` request is safe to retry, and an `unknown` request may have been applied.
 */
export class DatabaseClientError extends Error {
  override name = 'DatabaseClientError'
  readonly outcome: 'not-applied' | 'unknown'
  /** HTTP status, if there was a response. */
  readonly status: number | undefined
  /** Why a statement failed, as in `DebrosError`. */
  declare readonly sqlCode?: SqlCode
  declare readonly sqliteCode?: string
  declare readonly sqliteExtendedCode?: number
  /** From `execute` and `request`: the result of each statement that ran. */
  declare readonly results?: readonly StatementResult[]

  constructor(message: string, outcome: 'not-applied' | 'unknown', status?: number, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.outcome = outcome
    this.status = status
  }
}

/**
 * A SQL client over HTTP. If a statement fails, `transaction` and single-statement `query` reject and change nothing.
 * `execute` and `request` reject too, but without the option `transaction` their other statements are applied.
 */
export interface DatabaseClient {
  /** Runs one read or write. Several statements in one string run atomically and return the last result. */
  query<Row = Readonly<Record<string, unknown>>, Values extends readonly unknown[] = readonly unknown[]>(
    statement: NativeStatement,
    parameters?: StatementParameters,
    options?: QueryCallOptions,
  ): Promise<HttpQueryResult<Row, Values>>
  /** Like rqlite's `/db/query`: resolves even if statements fail, and rejects statements that write. */
  query(statements: Statements, options?: QueryCallOptions): Promise<readonly StatementResult[]>
  /** Applies all statements, or none of them. Returns one result for each statement. */
  transaction(
    statements: readonly NativeStatement[],
    options?: QueryCallOptions,
  ): Promise<readonly HttpQueryResult[]>
  execute(statements: Statements, options?: WriteCallOptions): Promise<readonly StatementResult[]>
  request(statements: Statements, options?: QueryCallOptions): Promise<readonly StatementResult[]>
  /** The `/status` document of the first node that responds. */
  status(options?: { readonly signal?: AbortSignal }): Promise<unknown>
  /** The `/nodes` document: every member, whether it is reachable, and whether it leads. */
  nodes(options?: { readonly signal?: AbortSignal }): Promise<unknown>
}

/**
 * Request-level errors that come with status 200 and mean that nothing was applied. After any other such error, a
 * write's outcome is unknown.
 */
const NOTHING_HAPPENED = new Set([
  'stale read',
  'disallowed pragma',
  'store not open',
  'store not ready',
  'not leader',
])

/** Query flags that make HTTP results match those of the native client protocol. rqlite only supports `blob_array`. */
const EXACT_RESULTS = ['blob_array', 'own_counts', 'whole_text', 'error_details']

interface Call {
  /** The URL path, including the query string. */
  readonly path: string
  /** The request body. If set, the request is a POST. */
  readonly body?: string
  /** The idempotency key, set only for writes. A write is applied once, however many nodes receive it. */
  readonly requestId?: string | undefined
  /** The application has chosen the id. */
  readonly mayBeRetry?: boolean
  readonly signal: AbortSignal | undefined
}

export function createDatabaseClient(init: DatabaseClientInit): DatabaseClient {
  checkOptions(init, INIT_OPTIONS, 'createDatabaseClient()')
  return checkingOptions(new HttpDatabaseClient(init), METHOD_OPTIONS)
}

const INIT_OPTIONS: Known<keyof DatabaseClientInit> = known('urls timeoutMs credentials fetch')
const QUERY_OPTIONS = known('transaction requestId signal level')
const METHOD_OPTIONS = {
  query: ([first]) => (Array.isArray(first) ? [_, QUERY_OPTIONS] : [_, PARAMETERS, QUERY_OPTIONS]),
  transaction: [_, QUERY_OPTIONS],
  execute: [_, known('transaction requestId signal')],
  request: [_, QUERY_OPTIONS],
  status: [known('signal')],
  nodes: [known('signal')],
} as const satisfies OptionsTable<DatabaseClient>

function statementError({ message, details }: SqlFailure, outcome: 'not-applied' | 'unknown'): Error {
  return Object.assign(
    new DatabaseClientError(message, outcome, 200),
    sqlCodesFor('SQL_FAILED', message, details),
  )
}

class HttpDatabaseClient implements DatabaseClient {
  readonly #failover: Failover<string>
  readonly #timeoutMs: number
  readonly #fetch: Fetch
  readonly #calls = new SqlCalls<QueryCallOptions>({
    request: async (statements, options) => {
      const results = await this.#statements('/db/request', statements, options, false, EXACT_RESULTS)
      return { results: results.map(sqlResultOf) }
    },
    failure: statementError,
  })

  constructor(init: DatabaseClientInit) {
    if (init.urls.length === 0) throw new TypeError('a database client needs the URL of at least one node')
    this.#failover = new Failover(init.urls.map((url) => url.replace(/\/+$/, '')))
    this.#timeoutMs = init.timeoutMs ?? 10_000
    this.#fetch = connectionOf(init)
  }

  execute(statements: Statements, options: WriteCallOptions = {}): Promise<readonly StatementResult[]> {
    return this.#write('/db/execute', statements, options)
  }

  query<Row, Values extends readonly unknown[]>(
    statement: NativeStatement,
    parameters?: StatementParameters,
    options?: QueryCallOptions,
  ): Promise<HttpQueryResult<Row, Values>>
  query(statements: Statements, options?: QueryCallOptions): Promise<readonly StatementResult[]>
  async query(
    input: NativeStatement | Statements,
    second?: StatementParameters | QueryCallOptions,
    options: QueryCallOptions = {},
  ): Promise<HttpQueryResult | readonly StatementResult[]> {
    // The casts are safe, because the overloads tie the other arguments' types to that of the first.
    if (Array.isArray(input)) {
      return await this.#statements('/db/query', input, (second ?? {}) as QueryCallOptions, true)
    }
    return await this.#calls.query(input as NativeStatement, second as StatementParameters, options)
  }

  transaction(
    inputs: readonly NativeStatement[],
    options: QueryCallOptions = {},
  ): Promise<readonly HttpQueryResult[]> {
    return this.#calls.transaction(inputs, options)
  }

  request(statements: Statements, options: QueryCallOptions = {}): Promise<readonly StatementResult[]> {
    return this.#write('/db/request', statements, options)
  }

  async #write(
    path: string,
    statements: Statements,
    options: QueryCallOptions,
  ): Promise<readonly StatementResult[]> {
    const results = await this.#statements(path, statements, options, false, ['error_details'])
    const failure = failureIn(results.map(sqlResultOf), options)
    if (failure !== undefined) throw Object.assign(statementError(...failure), { results })
    return results
  }

  status(options: { readonly signal?: AbortSignal } = {}): Promise<unknown> {
    return this.#call({ path: '/status', signal: options.signal }, parseExact)
  }

  nodes(options: { readonly signal?: AbortSignal } = {}): Promise<unknown> {
    return this.#call({ path: '/nodes?ver=2&nonvoters', signal: options.signal }, parseExact)
  }

  async #statements(
    path: string,
    statements: Statements,
    options: QueryCallOptions,
    isRead: boolean,
    flags: readonly string[] = [],
  ): Promise<readonly StatementResult[]> {
    const { level = DEFAULT_READ_LEVEL, transaction, signal } = options
    const query = [
      ...(path === '/db/execute' ? [] : [`level=${encodeURIComponent(level)}`]),
      ...(transaction ? ['transaction'] : []),
      ...flags,
    ].join('&')
    const body = encodeStatements(statements)
    const requestId = isRead ? undefined : (options.requestId ?? randomRequestId())
    const call = {
      path: query === '' ? path : `${path}?${query}`,
      body,
      requestId,
      signal,
      mayBeRetry: !isRead && options.requestId !== undefined,
    }
    return await this.#call(call, (text, isInDoubt) => {
      const { results, error } = parseExact(text) as { results?: readonly StatementResult[]; error?: string }
      if (error === undefined) return results ?? []
      const isHarmless = isRead || (NOTHING_HAPPENED.has(error) && !isInDoubt)
      throw new DatabaseClientError(error, isHarmless ? 'not-applied' : 'unknown', 200)
    })
  }

  #call<T>(
    { path, body, requestId, signal, mayBeRetry = false }: Call,
    parse: (text: string, isInDoubt: boolean) => T,
  ): Promise<T> {
    const headers = {
      ...(body !== undefined && { 'Content-Type': 'application/json' }),
      ...(requestId !== undefined && { 'Idempotency-Key': requestId }),
    }
    const request = body === undefined ? { method: 'GET', headers } : { method: 'POST', headers, body }
    return this.#failover.send({
      kind: requestId === undefined ? 'read' : 'keyed-write',
      attempt: async (url, isInDoubt) => {
        const timeout = AbortSignal.timeout(timerMs(this.#timeoutMs))
        const init = {
          ...request,
          signal: signal === undefined ? timeout : AbortSignal.any([timeout, signal]),
        }
        const { response, text } = await fetchText(this.#fetch, url + path, init, signal)
        if (response.ok) return parse(text, isInDoubt || mayBeRetry)
        const { status } = response
        // The status 503 means that the node did nothing: it knows no leader, or is too busy.
        const outcome = status < 500 || status === 503 ? 'not-applied' : 'unknown'
        const retryAt = status < 500 ? 'nowhere' : 'next-node'
        throw new AttemptFailure(`${status} ${text.trim()}`, { outcome, retryAt, status })
      },
      giveUp: ({ message, outcome, status, cause }, isInDoubt, all) =>
        new DatabaseClientError(
          `${all.at(-1)?.node}: ${message}`,
          isInDoubt ? 'unknown' : mayBeRetry ? REJECTED_OUTCOME : outcome,
          status,
          cause,
        ),
    })
  }
}

function sqlResultOf(result: StatementResult & { readonly error_details?: SqlErrorDetails }): SqlResult {
  if ('error' in result) return { kind: 'error', message: result.error, details: result.error_details }
  if (!('columns' in result)) {
    const { rows_affected: rowsAffected = 0, last_insert_id: lastInsertId } = result
    return { kind: 'write', rowsAffected, lastInsertId, time: 0 } as SqlResult // the ID stays undefined if omitted
  }
  // With `blob_array`, every array value is a BLOB. Other values, including booleans, are left unchanged.
  const toValue = (value: unknown) => (Array.isArray(value) ? new Uint8Array(value) : value) as SqlValue
  return { ...result, kind: 'rows', values: (result.values ?? []).map((row) => row.map(toValue)), time: 0 }
}

const NO_PARAMETERS = { positional: [], named: {} }

type Named = Readonly<Record<string, StatementParameter>>

/**
 * Encodes statements as JSON, without rounding large integers. Throws `REQUEST_INVALID` for wrong types, because
 * callers may not use TypeScript.
 */
function encodeStatements(inputs: Statements): string {
  if (!Array.isArray(inputs)) throw invalid('statements are an array')
  const statements = inputs.map((input) => (typeof input?.sql === 'string' ? toStatement(input) : input))
  checkParameters(statements.map(parametersOf))
  return `[${statements.map(encodeStatement).join(',')}]`
}

function encodeStatement(input: StatementInput | SqlStatement): string {
  if (typeof input === 'string') return JSON.stringify(input)
  if (isTuple(input)) {
    const [sql, ...parameters] = input
    const encoded = parameters.map((value) => (isNamed(value) ? namesOf(value, encode) : encode(value)))
    return `[${[JSON.stringify(sql), ...encoded].join(',')}]`
  }
  const { sql, positional, named } = input
  return `[${[JSON.stringify(sql), ...positional.map(encodeTyped), namesOf(named, encodeTyped)].join(',')}]`
}

function parametersOf(input: StatementInput | SqlStatement): Pick<SqlStatement, 'positional' | 'named'> {
  if (typeof input === 'string') return NO_PARAMETERS
  const [sql, ...parameters] = isTuple(input) ? input : [input?.sql]
  if (typeof sql !== 'string') throw invalid('a statement is text, or an array of text and its parameters')
  if (!isTuple(input)) return input
  const positional = parameters.filter((value) => !isNamed(value)) as StatementParameter[]
  return { positional, named: Object.assign({}, ...parameters.filter(isNamed)) }
}

function invalid(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}

function namesOf<Value>(named: Readonly<Record<string, Value>>, encoded: (value: Value) => string): string {
  return `{${Object.entries(named).map(([name, value]) => `${JSON.stringify(name)}:${encoded(value)}`)}}`
}

function encode(value: StatementParameter): string {
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Uint8Array) return `[${value.join(',')}]`
  // `JSON.stringify` would turn Infinity into null, which would be stored as NULL. Send a literal that the node rejects
  // instead.
  if (value === Infinity || value === -Infinity) return value > 0 ? '9e999' : '-9e999'
  return JSON.stringify(value)
}

/** Encodes a parameter as JSON. As in the other APIs, a number that is not a safe integer binds as REAL. */
function encodeTyped(value: SqlParameter): string {
  if (typeof value === 'object' && value !== null && 'real' in value) return encodeReal(value.real)
  return typeof value === 'number' && !Number.isSafeInteger(value) ? encodeReal(value) : encode(value)
}

/** Encodes a REAL as JSON, always with a decimal point or an exponent, which is how a node tells it from an INTEGER. */
function encodeReal(value: number): string {
  const text = encode(value)
  return /^-?\d+$/.test(text) ? `${text}.0` : text
}

/** A type guard, needed because `Array.isArray` does not narrow readonly arrays. */
function isTuple(input: StatementInput | SqlStatement): input is Exclude<StatementInput, string> {
  return Array.isArray(input)
}

function isNamed(value: StatementParameter | Named): value is Named {
  return typeof value === 'object' && value !== null && !(value instanceof Uint8Array)
}

type Reviver = (this: unknown, key: string, value: unknown, context: { readonly source?: string }) => unknown

/** Parses JSON, turning integers beyond 2^53 into `bigint`. */
function parseExact(text: string): unknown {
  const exact: Reviver = (_key, value, context) =>
    typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d{16,}$/.test(context.source ?? '')
      ? BigInt(context.source as string)
      : value
  // TypeScript's built-in types do not have the reviver's third argument yet.
  return JSON.parse(text, exact as (key: string, value: unknown) => unknown)
}
