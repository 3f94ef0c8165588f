/** Sends statements to the server and shows their results. */

import { parseJson } from '../../base/index.ts'
import { countsRows, headOf, isRead, tokensOf } from '../../sql/portable/index.ts'
import { asArray, asObject, invalidResponse, type ShellResult, succeeded } from '../http/responses.ts'
import { readLines } from '../lines.ts'
import { settingOf } from '../sql/pragmas.ts'
import { first, type PlacedStatement, placesOf, post, postTransaction, query } from '../sql/requests.ts'
import type { ResultRows } from '../terminal/rows.ts'
import { loadLargeTransaction } from './large-transaction.ts'
import type { ShellSession } from './session.ts'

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
  const result = isSetting ? await trySetting(session, sql) : first(await post(session.sqlCall, [sql]))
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
    return first(await post(session.sqlCall, [sql, 'SELECT 1']), 2)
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
  if (loaded === 'loaded') {
    await session.confirm('ok')
    return true
  }
  const results =
    loaded === undefined
      ? await postTransaction(session.sqlCall, statements, end)
      : { ...loaded, place: loaded.place ?? placesOf(statements) }
  if ('message' in results) {
    await session.reportSqlError(results.message, results.place)
    await session.explain('the transaction was rolled back')
    return false
  }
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

/** Whether a statement may return rows. */
export function returnsRows(sql: string): boolean {
  const tokens = new Set(tokensOf(sql))
  const [verb = ''] = tokens
  if (tokens.has('RETURNING')) return true
  if (verb === 'PRAGMA') return !tokens.has('=')
  return isRead(sql)
}

/** Runs a query that the shell itself generated, at the configured consistency level, and prints the result. */
export async function runQuery(session: ShellSession, sql: string): Promise<void> {
  const result = await query(session.sqlCall, sql)
  if (result.kind === 'rows') await showRows(session, result)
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
 * or false if the server does not stream, like a rqlite that was taken for debros.
 */
async function printLargeResult(session: ShellSession, sql: string): Promise<string | false | undefined> {
  const { endpoint, settings, signal } = session
  const response = await succeeded(
    await endpoint.call({
      method: 'POST',
      path: 'db/query',
      query: { stream: '', level: settings.consistency, ...(settings.blobarray && { blob_array: '' }) },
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
