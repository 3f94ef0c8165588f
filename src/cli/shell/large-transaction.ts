/**
 * Sends a transaction that is too large for one request, usually a dump, to `/db/load`. Nodes import it atomically,
 * whatever its size, but return no per-statement results, and accept only the kinds of statements found in dumps.
 */
import { Readable } from 'node:stream'
import { headOf, tokenName } from '../../sql/portable/index.ts'
import { parseResult, readJson, resultsOf, type ShellResult } from './responses.ts'
import { type PlacedStatement, type ShellSession, settingOf } from './session.ts'

/** A transaction within these limits always fits in one request. */
const STATEMENTS_MAX = 5_000
const CHARS_MAX = 4 * 1024 * 1024

export class TransactionSize {
  #statements = 0
  #chars = 0

  add({ sql }: PlacedStatement): void {
    this.#statements++
    this.#chars += sql.length
  }

  /** Whether the statements might not fit in one request. */
  get isLarge(): boolean {
    return this.#statements > STATEMENTS_MAX || this.isLong
  }

  /** Whether they might not fit even if merged into fewer statements. */
  get isLong(): boolean {
    return this.#chars > CHARS_MAX
  }
}

const LOADABLE = new Set(['ALTER', 'ANALYZE', 'CREATE', 'DELETE', 'DROP', 'INSERT', 'REPLACE', 'UPDATE'])

/**
 * Sends a large transaction to `/db/load`. Returns undefined if that endpoint cannot run it, or the user lacks
 * permission.
 */
export async function loadLargeTransaction(
  session: ShellSession,
  statements: readonly PlacedStatement[],
): ReturnType<typeof loadStatements> {
  const { connection, isDebrosServer } = session
  const settings = connection.statements
  if (
    !isDebrosServer ||
    !(isLarge(statements) || statements.some(opensSchema) || statements.some(addsSample)) ||
    settings.some((sql) => settingOf(sql) !== 'foreign_keys')
  )
    return undefined
  if (!statements.every((statement) => isLoadable(statement.sql) || opensSchema(statement))) return undefined
  return await loadStatements(session, () => statements)
}

function isLarge(statements: readonly PlacedStatement[]): boolean {
  const size = new TransactionSize()
  for (const statement of statements) size.add(statement)
  return size.isLarge
}

/** Detects `PRAGMA writable_schema`, which sqlite3 uses to dump virtual tables such as full-text indexes. */
function opensSchema({ sql }: PlacedStatement): boolean {
  const [verb, name] = headOf(sql, 2)
  return verb === 'PRAGMA' && tokenName(name) === 'writable_schema'
}

/** Detects a dump's rows of `sqlite_stat4`. Nodes have no such table, and an import leaves them out. */
function addsSample({ sql }: PlacedStatement): boolean {
  const [verb, , table] = headOf(sql, 3)
  return verb === 'INSERT' && /^sqlite_stat[234]$/.test(tokenName(table))
}

function isLoadable(sql: string): boolean {
  const [verb = '', kind = ''] = headOf(sql, 2)
  return LOADABLE.has(verb) && !['TEMP', 'TEMPORARY'].includes(kind) && !/\bRETURNING\b/i.test(sql)
}

type Statements = Iterable<PlacedStatement> | AsyncIterable<PlacedStatement>

const CHUNK_CHARS = 64 * 1024
/** Matches the line number in an import error. Nodes report line numbers only once all members support them. */
const LINE = /^line (\d+): /

/**
 * Runs the statements atomically through `/db/load`. Returns undefined if the user lacks permission. `statements` is
 * called again for each retry, and once more to locate a failed statement.
 */
export async function loadStatements(
  session: ShellSession,
  statements: () => Statements,
): Promise<{ readonly result: ShellResult; readonly place?: string | undefined } | undefined> {
  const { connection, endpoint, signal } = session
  const settings = connection.statements.map((sql) => ({ sql }))
  const response = await endpoint.call({
    method: 'POST',
    path: 'db/load',
    headers: { 'Content-Type': 'text/plain' },
    body: () => Readable.from(inChunks(partsOf(settings, statements())), { objectMode: false }),
    timeout: 'none',
    signal,
  })
  if (response.status === 401) {
    response.discard()
    return undefined
  }
  const result = parseResult(resultsOf(await readJson(response))[0])
  const [prefix, line] = (result.kind === 'error' && LINE.exec(result.message)) || []
  if (result.kind !== 'error' || prefix === undefined) return { result }
  const message = result.message.slice(prefix.length)
  return { result: { ...result, message }, place: await placeOf(Number(line), settings, statements()) }
}

/** Yields the transaction's SQL. Semicolons go on their own lines, because a statement may end with a comment. */
async function* partsOf(
  settings: readonly PlacedStatement[],
  statements: Statements,
): AsyncGenerator<PlacedStatement> {
  for (const { sql } of settings) yield { sql: `${sql}\n;\n` }
  yield { sql: 'BEGIN;\n' }
  for await (const { sql, place } of statements) yield { sql: `${sql}\n;\n`, place }
  yield { sql: 'COMMIT;\n' }
}

async function placeOf(
  line: number,
  settings: readonly PlacedStatement[],
  statements: Statements,
): Promise<string | undefined> {
  let next = 1
  for await (const { sql, place } of partsOf(settings, statements)) {
    next += sql.split('\n').length - 1
    if (line < next) return place
  }
  return undefined
}

async function* inChunks(parts: AsyncIterable<PlacedStatement>): AsyncGenerator<string, void, undefined> {
  let chunk = ''
  for await (const { sql } of parts) {
    chunk += sql
    if (chunk.length < CHUNK_CHARS) continue
    yield chunk
    chunk = ''
  }
  yield chunk
}
