/** Sends statements to the server and shows their results. */

import { parseJson } from '../../base/index.ts'
import { countsRows, headOf, isRead, tokensOf } from '../../sql/portable/index.ts'
import { loadLargeTransaction } from './large-transaction.ts'
import { readLines } from './lines.ts'
import {
  asArray,
  askJson,
  asObject,
  invalidResponse,
  parseResult,
  type ResultRows,
  readJson,
  requestFailed,
  resultsOf,
  type ShellResult,
  succeeded,
} from './responses.ts'
import { type PlacedStatement, type ShellSession, settingOf } from './session.ts'

const READS = new Set(['SELECT', 'VALUES', 'WITH', 'EXPLAIN', 'PRAGMA'])

/** Runs a statement, and returns whether it succeeded. SQL errors are printed with `Error:`; other errors are thrown. */
export async function runStatement(session: ShellSession, { sql }: PlacedStatement): Promise<boolean> {
  if (isStreamable(session, sql)) {
    const failure = await printLargeResult(session, sql)
    if (failure === undefined) return true
    if (failure !== false) {
      await session.reportSqlError(failure)
      return false
    }
  }
  const isSetting = session.isDebrosServer && settingOf(sql) !== undefined
  const result = isSetting ? await trySetting(session, sql) : first(await post(session, [sql]))
  if (result.kind !== 'error') session.connection.ran(sql)
  return await showResult(session, sql, result)
}

/** Prints a statement's result or error, and returns whether the statement succeeded. */
export async function showResult(session: ShellSession, sql: string, result: ShellResult): Promise<boolean> {
  if (result.kind === 'error') {
    await session.reportSqlError(result.message)
    return false
  }
  if (result.kind === 'rows') await showRows(session, result)
  else if (countsRows(sql)) await showWrite(session, result)
  // rqlite's shell prints a row count for every kind of statement.
  else if (session.actsAsRqlite) await showWrite(session, { ...result, rowsAffected: '0' })
  else await session.confirm('ok')
  return true
}

async function trySetting(session: ShellSession, sql: string): Promise<ShellResult> {
  try {
    // Append a dummy SELECT, because a node rejects a PRAGMA that no later statement in the request uses.
    return first(await post(session, [sql, 'SELECT 1']), 2)
  } catch (error) {
    // Remember the PRAGMA even though the request failed, because later statements may rely on it. For example, a
    // script may turn foreign keys off and then drop a parent table.
    session.connection.ran(sql)
    throw error
  }
}

/**
 * Runs the statements atomically in one request, and returns whether they succeeded. If `end` is `rollback`, their
 * results are shown but nothing is applied.
 */
export async function sendTransaction(
  session: ShellSession,
  statements: readonly PlacedStatement[],
  end: 'commit' | 'rollback',
): Promise<boolean> {
  const sql = statements.map((statement) => statement.sql)
  const loaded = end === 'commit' ? await loadLargeTransaction(session, statements) : undefined
  if (loaded?.result.kind === 'error') {
    await session.reportSqlError(loaded.result.message, loaded.place ?? placesOf(statements))
    await session.explain('the transaction was rolled back')
    return false
  }
  if (loaded !== undefined) {
    await session.confirm('ok')
    return true
  }
  const results = await postTransaction(session, statements, end)
  if (results === undefined) return false
  let written: Written | undefined
  for (const [at, result] of results.entries()) {
    if (result.kind === 'rows') await showRows(session, result)
    if (result.kind === 'write' && countsRows(sql[at] ?? '')) written = sum(written, result)
  }
  if (end === 'rollback') return true
  for (const one of sql) session.connection.ran(one)
  if (written === undefined) await session.confirm('ok')
  else await showWrite(session, written)
  return true
}

/** Runs the statements atomically in one request. Returns their results, or reports the failure and returns undefined. */
export async function postTransaction(
  session: ShellSession,
  statements: readonly PlacedStatement[],
  end: 'commit' | 'rollback',
): Promise<readonly ShellResult[] | undefined> {
  const sql = statements.map((statement) => statement.sql)
  // Force a rollback by making the request fail: ROLLBACK is an error inside a transactional request.
  const sent = end === 'rollback' ? [...sql, 'ROLLBACK'] : sql
  const results = (await post(session, sent, { transaction: '' })).map(parseResult)
  const failure = results.findIndex(({ kind }) => kind === 'error')
  const failed = results[failure]
  if (failed?.kind === 'error' && failure < sql.length) {
    // The last statement also gets the error of a deferred foreign key, which any statement may have violated.
    const mayBeDeferred = failure === sent.length - 1 && failed.message.startsWith('FOREIGN KEY')
    await session.reportSqlError(
      failed.message,
      mayBeDeferred ? placesOf(statements) : statements[failure]?.place,
    )
    await session.explain('the transaction was rolled back')
    return undefined
  }
  if (results.length !== sent.length) throw unexpectedResults(results.length)
  return results
}

function placesOf(statements: readonly PlacedStatement[]): string | undefined {
  const [from, to] = [statements[0]?.place, statements.at(-1)?.place]
  if (from === to || !/line \d+$/.test(to ?? '')) return to
  return from?.replace(/line (\d+)$/, `lines $1 to ${to?.replace(/.* /, '')}`)
}

/** Whether a statement may return rows. */
export function returnsRows(sql: string): boolean {
  const tokens = new Set(tokensOf(sql))
  const [verb = ''] = tokens
  if (tokens.has('RETURNING')) return true
  if (verb === 'PRAGMA') return !tokens.has('=')
  return isRead(sql)
}

/** Sends `statements` after the session's PRAGMAs, and returns only the results of `statements`. */
async function post(
  session: ShellSession,
  statements: readonly string[],
  query: Readonly<Record<string, string>> = {},
): Promise<readonly unknown[]> {
  const { settings, endpoint, signal } = session
  const own = session.isDebrosServer ? session.connection.statements : []
  const call = {
    method: 'POST',
    query: { ...query, ...parametersOf(session) },
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify([...own, ...statements]),
    keyed: true,
    signal,
  } as const
  const [path, ...others] = settings.forcewrites ? (['db/execute'] as const) : pathsFor(statements)
  let response = await endpoint.call({ ...call, path })
  for (const other of others) {
    if (response.status !== 401) break
    response.discard()
    response = await endpoint.call({ ...call, path: other })
  }
  return withoutPragmaResults(own, resultsOf(await readJson(response)))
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

/** Runs a query that the shell itself generated, at the configured consistency level, and prints the result. */
export async function runQuery(session: ShellSession, sql: string): Promise<void> {
  const result = await ask(session, sql)
  if (result.kind === 'rows') await showRows(session, result)
}

export async function readRows(session: ShellSession, sql: string): Promise<ResultRows['rows']> {
  const result = await ask(session, sql)
  return result.kind === 'rows' ? result.rows.rows : []
}

async function ask(session: ShellSession, sql: string): Promise<ShellResult> {
  const { settings, endpoint, signal } = session
  const query = { level: settings.consistency, q: sql, ...parametersOf(session) }
  const result = first(resultsOf(await askJson(endpoint, { path: 'db/query', query, signal })))
  if (result.kind === 'error') throw requestFailed(result.message)
  return result
}

function parametersOf({ settings }: ShellSession): Record<string, string> {
  return { ...(settings.timer && { timings: '' }), ...(settings.blobarray && { blob_array: '' }) }
}

function first(results: readonly unknown[], expected = 1): ShellResult {
  if (results.length !== expected) throw unexpectedResults(results.length)
  return parseResult(results[0])
}

function unexpectedResults(count: number): Error {
  return invalidResponse(`unexpected results length: ${count}`)
}

type Written = Extract<ShellResult, { kind: 'write' }>

function sum(before: Written | undefined, next: Written): Written {
  if (before === undefined) return next
  const rowsAffected = String(BigInt(before.rowsAffected) + BigInt(next.rowsAffected))
  return { ...next, rowsAffected, seconds: before.seconds + next.seconds }
}

async function showRows(session: ShellSession, { rows, seconds }: Extract<ShellResult, { kind: 'rows' }>) {
  await session.printRows(rows)
  if (session.settings.timer) await session.remark(`Run Time: ${seconds.toFixed(6)} seconds`)
}

async function showWrite(
  session: ShellSession,
  { rowsAffected, lastInsertId, seconds }: Written,
): Promise<void> {
  const { timer, changes } = session.settings
  // rqlite's shell prints `0 row`.
  const isOne = rowsAffected === '1' || (rowsAffected === '0' && session.actsAsRqlite)
  const took = timer ? ` (${seconds.toFixed(6)} sec)` : ''
  await session.remark(`${rowsAffected} ${isOne ? 'row' : 'rows'} affected${took}`)
  if (changes) await session.remark(`last insert ID: ${lastInsertId}`)
}

const PART_ROWS = 1_000

/** Whether the result can be streamed by {@link printLargeResult}. Column mode needs all rows to compute its widths. */
function isStreamable(session: ShellSession, sql: string): boolean {
  const { actsAsRqlite, connection, isDebrosServer, settings } = session
  const isPlain = !settings.timer && !settings.forcewrites && connection.statements.length === 0
  return (
    isDebrosServer &&
    !actsAsRqlite &&
    settings.mode !== 'column' &&
    isPlain &&
    isRead(sql) &&
    headOf(sql, 1)[0] !== 'EXPLAIN'
  )
}

/**
 * Streams a result of any size to the output. Returns undefined on success, the error message if the statement failed,
 * or false if the server is too old to stream and ran nothing.
 */
async function printLargeResult(session: ShellSession, sql: string): Promise<string | false | undefined> {
  const { endpoint, settings, signal } = session
  const response = await succeeded(
    await endpoint.call({
      method: 'POST',
      path: 'db/query',
      query: { stream: '', ...(settings.blobarray && { blob_array: '' }) },
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify([sql]),
      timeout: 'silence',
      signal,
    }),
  )
  if (!String(response.headers['content-type']).includes('ndjson')) {
    response.discard()
    return false
  }
  let columns: readonly string[] = []
  let rows: ResultRows['rows'][number][] = []
  let isFirst = true
  for await (const line of readLines(response.body)) {
    if (line.startsWith('[')) {
      if (rows.length === PART_ROWS) {
        await session.printRows({ columns, rows }, { isFirst, isLast: false })
        isFirst = false
        rows = []
      }
      rows.push(asArray(parseJson(line)))
      continue
    }
    const item = asObject(parseJson(line))
    if (item.columns !== undefined) columns = asArray(item.columns).map(String)
    else if (item.error !== undefined) return String(item.error)
    else {
      await session.printRows({ columns, rows }, { isFirst, isLast: true })
      return undefined
    }
  }
  throw invalidResponse('the result is incomplete')
}
