/** Sends SQL to a server with rqlite's HTTP API. */
import { headOf } from '../../sql/portable/index.ts'
import type { Endpoint } from '../http/endpoint.ts'
import {
  askJson,
  invalidResponse,
  parseResult,
  readJson,
  requestFailed,
  resultsOf,
  type ShellResult,
} from '../http/responses.ts'
import type { ResultRows } from '../terminal/rows.ts'
import { settingOf } from './pragmas.ts'

export interface SqlCall {
  readonly endpoint: Endpoint
  readonly signal: AbortSignal
  /** PRAGMA statements that go before those of each write. @default none */
  readonly pragmas?: readonly string[]
  /** Further query parameters, such as `timings`. */
  readonly parameters?: Readonly<Record<string, string>>
  /** The read consistency of {@link query}. @default 'linearizable' */
  readonly level?: string
  /** Whether all statements go to `/db/execute`. @default false */
  readonly forcesWrites?: boolean
}

/** A statement with its origin, for error messages. */
export interface PlacedStatement {
  readonly sql: string
  /** The statement's position in a script, such as `line 3`. Absent for typed statements. */
  readonly place?: string | undefined
}

/** The error for which a transaction was rolled back. */
export interface SqlFailure {
  readonly message: string
  readonly place: string | undefined
}

const READS = new Set(['SELECT', 'VALUES', 'WITH', 'EXPLAIN', 'PRAGMA'])

/** Sends `statements` after the call's PRAGMAs, and returns only the results of `statements`. */
export async function post(
  { endpoint, signal, pragmas = [], parameters, forcesWrites }: SqlCall,
  statements: readonly string[],
  query: Readonly<Record<string, string>> = {},
): Promise<readonly unknown[]> {
  const call = {
    method: 'POST',
    query: { ...query, ...parameters },
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify([...pragmas, ...statements]),
    keyed: true,
    signal,
  } as const
  const [path, ...others] = forcesWrites ? (['db/execute'] as const) : pathsFor(statements)
  let response = await endpoint.call({ ...call, path })
  for (const other of others) {
    if (response.status !== 401) break
    response.discard()
    response = await endpoint.call({ ...call, path: other })
  }
  return withoutPragmaResults(pragmas, resultsOf(await readJson(response)))
}

/** The endpoints to try, in order. Read-only and write-only users are denied `db/request`, and need a fallback. */
function pathsFor(statements: readonly string[]): readonly [string, ...string[]] {
  const reads = statements.every((sql) => READS.has(headOf(sql, 1)[0] ?? ''))
  if (!reads) return ['db/request', 'db/execute']
  // Write-only users may also set a session PRAGMA, so fall back to `db/execute` for that too.
  return ['db/request', 'db/query', ...(settingOf(statements[0] ?? '') === undefined ? [] : ['db/execute'])]
}

function withoutPragmaResults(own: readonly string[], results: readonly unknown[]): readonly unknown[] {
  for (const [at, sql] of own.entries()) {
    const result = parseResult(results[at])
    if (result.kind === 'error')
      throw requestFailed(`${sql} was accepted earlier, but not this time: ${result.message}`)
  }
  return results.slice(own.length)
}

/** Runs the statements atomically in one request. If `end` is `rollback`, they have results, but nothing is applied. */
export async function postTransaction(
  call: SqlCall,
  statements: readonly PlacedStatement[],
  end: 'commit' | 'rollback',
): Promise<readonly ShellResult[] | SqlFailure> {
  const sql = statements.map((statement) => statement.sql)
  // Force a rollback by making the request fail: ROLLBACK is an error inside a transactional request.
  const sent = end === 'rollback' ? [...sql, 'ROLLBACK'] : sql
  const results = (await post(call, sent, { transaction: '' })).map(parseResult)
  const failure = results.findIndex(({ kind }) => kind === 'error')
  const failed = results[failure]
  if (failed?.kind === 'error' && failure < sql.length) {
    // The last statement also gets the error of a deferred foreign key, which any statement may have violated.
    const mayBeDeferred = failure === sent.length - 1 && failed.message.startsWith('FOREIGN KEY')
    return {
      message: failed.message,
      place: mayBeDeferred ? placesOf(statements) : statements[failure]?.place,
    }
  }
  if (results.length !== sent.length) throw unexpectedResults(results.length)
  return results
}

export function placesOf(statements: readonly PlacedStatement[]): string | undefined {
  const [from, to] = [statements[0]?.place, statements.at(-1)?.place]
  if (from === to || !/line \d+$/.test(to ?? '')) return to
  return from?.replace(/line (\d+)$/, `lines $1 to ${to?.replace(/.* /, '')}`)
}

/** Runs a query that the command itself has generated, so its error is thrown. */
export async function query(
  { endpoint, signal, level = 'linearizable', parameters }: SqlCall,
  sql: string,
): Promise<ShellResult> {
  const call = { path: 'db/query', query: { level, q: sql, ...parameters }, signal }
  const result = first(resultsOf(await askJson(endpoint, call)))
  if (result.kind === 'error') throw requestFailed(result.message)
  return result
}

export async function readRows(call: SqlCall, sql: string): Promise<ResultRows['rows']> {
  const result = await query(call, sql)
  return result.kind === 'rows' ? result.rows.rows : []
}

export function first(results: readonly unknown[], expected = 1): ShellResult {
  if (results.length !== expected) throw unexpectedResults(results.length)
  return parseResult(results[0])
}

function unexpectedResults(count: number): Error {
  return invalidResponse(`unexpected results length: ${count}`)
}
