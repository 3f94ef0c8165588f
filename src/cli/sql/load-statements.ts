/**
 * Sends a transaction that is too large for one request, usually a dump, to `/db/load`. Nodes import it atomically,
 * whatever its size, but return no per-statement results, and accept only the kinds of statements found in dumps.
 */
import { Readable } from 'node:stream'
import { parseResult, readJson, resultsOf } from '../http/responses.ts'
import type { PlacedStatement, SqlCall, SqlFailure } from './requests.ts'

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

type Statements = Iterable<PlacedStatement> | AsyncIterable<PlacedStatement>

const CHUNK_CHARS = 64 * 1024
/** Matches the line number in an import error. */
const LINE = /^line (\d+): /

/**
 * Runs the statements atomically through `/db/load`. Returns undefined if the user lacks permission. `statements` is
 * called again for each retry, and once more to locate a failed statement.
 */
export async function loadStatements(
  { endpoint, signal, pragmas = [] }: SqlCall,
  statements: () => Statements,
): Promise<'loaded' | SqlFailure | undefined> {
  const settings = pragmas.map((sql) => ({ sql }))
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
  if (result.kind !== 'error') return 'loaded'
  const [prefix, line] = LINE.exec(result.message) ?? []
  if (prefix === undefined) return { message: result.message, place: undefined }
  const place = await placeOf(Number(line), settings, statements())
  return { message: result.message.slice(prefix.length), place }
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
