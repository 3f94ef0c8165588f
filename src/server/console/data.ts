/**
 * The console's calls for data: SQL, keys, row changes and topics. They use the same services as the gateway's routes.
 * Because users edit the values shown, the format is lossless: cells are typed, and keys and values are in base64.
 */

import { z } from 'zod'
import {
  COMMIT_FAILED,
  type FeedEvent,
  type RowChange,
  type RowValues,
  type TableRow,
  type TopicEvent,
  toStatement,
} from '../../api/index.ts'
import { DebrosError, type Events } from '../../base/index.ts'
import type { KvEntry } from '../../kv/index.ts'
import type { KvExpectation } from '../../kv/operations/index.ts'
import type { SqlResult, SqlStatement, SqlValue } from '../../sql/index.ts'
import {
  asTyped,
  countsRows,
  NEW_SESSION,
  type StepResult,
  type TypedValue,
} from '../../sql/portable/index.ts'
import { type Cell, fromCell, json, toBase64, toCell } from '../gateway/index.ts'
import { eventTexts, type HttpReply, STREAM_HEADERS } from '../http/index.ts'
import { fitsAsJson, resultBytes, tooLargeAsJson } from '../sql-values.ts'
import { type ConsoleCall, type ConsoleRoutes, call, rawCall } from './call.ts'
import type { ChangedRow, Result, SqlAnswer, TopicLine } from './contract.ts'

/** The maximum number of statements in one request. */
const STATEMENTS_MAX = 1_000
export const SQL_TIMEOUT_MS = 300_000
/** Keys per page, and how many bytes of each value the list shows. */
const KEYS_MAX = 1_000
const LISTED_VALUE_BYTES = 400
/** For row changes: the longest value that is sent in full, and the maximum rows sent per transaction. */
const CUT_AT = 200
const ROWS_SHOWN = 100
/** How often an idle stream sends an empty line. */
const KEEP_ALIVE_MS = 5_000

const CELL: z.ZodType<Cell> = z.union([
  z.null(),
  z.number(),
  z.string(),
  z.object({ integer: z.string().regex(/^-?\d{1,19}$/) }),
  z.object({ real: z.string() }),
  z.object({ bytes: z.base64() }),
])

const STATEMENT = z
  .object({ sql: z.string(), args: z.array(CELL).default([]) })
  .transform(({ sql, args }) => ({ sql, positional: args.map(fromCell), named: {} }))
export const STATEMENTS = z.array(STATEMENT).max(STATEMENTS_MAX)

export const SQL = z.object({
  statements: STATEMENTS,
  level: z.enum(['none', 'weak', 'linearizable', 'strong', 'auto']).default('linearizable'),
  transaction: z.boolean().default(false),
  /** Whether a whole REAL is sent as `{ real }`, rather than as a number. */
  typed: z.boolean().optional(),
  cutAt: z.int().positive().optional(),
  /** The number of leading columns that form the pagination cursor. Their values are never truncated. */
  keyColumns: z.int().optional(),
})

const TRANSACTION = z.object({
  statements: z
    .array(z.union([z.string().transform((sql) => toStatement(sql)), STATEMENT]))
    .max(STATEMENTS_MAX)
    .default([]),
  transaction: z.string().optional(),
  ends: z.boolean().default(false),
})

const BYTES = z.base64().transform((text) => Buffer.from(text, 'base64'))
const LIST = z.object({ prefix: BYTES, limit: z.int().positive().max(KEYS_MAX), cursor: BYTES.optional() })
const KEY = z.object({ key: BYTES })
const PUT = KEY.extend({
  value: BYTES,
  /**
   * The expected revision, for a compare-and-swap. 0 means that the key must not exist. If undefined, the write is
   * unconditional.
   */
  revision: z.int().min(0).optional(),
  ttlMs: z.int().positive().optional(),
})

/** A request for row changes. With the cursor `from`, the feed resumes after that event. */
const CHANGES = z.object({ tables: z.array(z.string()).optional(), from: z.string().optional() })
const TOPIC = z.object({ topic: z.string() })

export const DATA_CALLS: ConsoleRoutes = {
  sql: rawCall(SQL, (given) => runSql('request', given)),
  /** Rejects statements that write. It is a call of its own, because an older node would ignore an option. */
  query: rawCall(SQL, (given) => runSql('query', given)),
  transaction: rawCall(TRANSACTION, runInTransaction),
  keys: call(LIST, async ({ node, body, options }) => {
    const { entries, cursor } = await node.storage.list({ ...options, ...body })
    const shown = entries.map((entry) => toEntry(entry, LISTED_VALUE_BYTES))
    return { entries: shown, cursor: cursor && toBase64(cursor) }
  }),
  'key-get': call(KEY, async ({ node, body, options }) => {
    // Only a listing has the remaining TTL. A key sorts first among those that begin with it.
    const [entry] = (await node.storage.list({ ...options, prefix: body.key, limit: 1 })).entries
    return { entry: entry && body.key.equals(entry.key) ? toEntry(entry) : undefined }
  }),
  'key-put': call(PUT, async ({ node, body: { key, value, revision, ...ttl }, options }) => {
    if (revision === undefined) {
      await node.storage.put(key, value, { ...options, ...ttl })
      return {}
    }
    return await swap(node, { key, value, ...ttl }, revision, options)
  }),
  'key-delete': call(KEY, async ({ node, body, options }) => {
    await node.storage.delete(body.key, options)
    return {}
  }),
  /** It is a call of its own, because an older node would ignore the revision. */
  'key-delete-if': call(
    KEY.extend({ revision: z.int().positive() }),
    ({ node, body: { key, revision }, options }) => swap(node, { key, value: undefined }, revision, options),
  ),
  changes: rawCall(CHANGES, async ({ node, body: { tables, from }, options, check }) => {
    check('read', { kind: 'database' })
    const feed = await node.database.changes({ tables }, { ...options, from })
    return streamLines(feed, changeLine, options.signal)
  }),
  topics: call(undefined, async ({ node, options }) => {
    return { topics: await node.pubsub.topics({ ...options, kept: true }) }
  }),
  publish: call(TOPIC.extend({ data: z.string() }), async ({ node, body, options }) => {
    await node.pubsub.publish(body.topic, Buffer.from(body.data), options)
    return {}
  }),
  /** Subscribes before the response begins, so that a failure can still be returned as an error. */
  subscribe: rawCall(TOPIC, async ({ node, body, options }) => {
    const subscription = await node.pubsub.subscribe(body.topic, { ...options, presence: true })
    return streamLines(subscription, topicLine, options.signal, '{"type":"live"}')
  }),
}

/** Writes or deletes a key, unless it has changed since the user saw `revision`. */
async function swap(
  node: ConsoleCall<unknown>['node'],
  write: { readonly key: Uint8Array; readonly value: Uint8Array | undefined },
  revision: number,
  options: ConsoleCall<unknown>['options'],
): Promise<object> {
  const expected: KvExpectation = revision === 0 ? { kind: 'absent' } : { kind: 'revision', revision }
  const result = await node.storage.compareAndSwap({ ...write, expected }, { ...options, hidesEntries: true })
  if (result.kind === 'applied') return { revision: result.revision }
  const text = revision === 0 ? 'the key already exists' : 'the key was modified concurrently; reopen it'
  throw new DebrosError('REQUEST_INVALID', text)
}

async function runSql(
  method: 'query' | 'request',
  { node, body, options }: ConsoleCall<z.output<typeof SQL>>,
): Promise<HttpReply> {
  const { level, transaction } = body
  const began = performance.now()
  const requestOptions = {
    ...options,
    level,
    transaction,
    timeoutMs: SQL_TIMEOUT_MS,
    ownCounts: true,
    allRows: true,
  }
  const { results, servedBy, raftIndex } = await node.database[method](statementsOf(body), requestOptions)
  const shown = results.map((result) => toResult(result, body))
  const answer: SqlAnswer = { results: shown, servedBy, ms: performance.now() - began }
  if (!fitsAsJson(answer)) throw tooLargeAsJson(raftIndex === undefined ? 'not-applied' : 'unknown')
  return { ...json(answer), heldBytes: resultBytes(results), mustBeSent: raftIndex !== undefined }
}

/** Handles a `TransactionRequest`, from the console or from the SQL shell. */
async function runInTransaction(given: ConsoleCall<z.infer<typeof TRANSACTION>>): Promise<HttpReply> {
  const [{ batches, id }, { statements, transaction, ends }] = [given.node, given.body]
  const [began, options] = [performance.now(), { ...given.options, timeoutMs: SQL_TIMEOUT_MS }]
  given.check('read', { kind: 'database' })
  if (transaction !== undefined && statements.length === 0) {
    if (ends) await batches.abandon(transaction, options)
    else await batches.describe({ sql: 'SELECT 1', transaction }, options)
    return json({})
  }
  const after = (step: number) => (step < 0 ? undefined : ({ type: 'ok', step } as const))
  const steps = statements.map((statement, i) => ({ ...statement, condition: after(i - 1) }))
  const response = await batches.run({ steps, state: NEW_SESSION, transaction }, options)
  const ms = performance.now() - began
  const ran = response.results.filter((result) => result.kind !== 'skipped')
  const isOver = response.transaction === COMMIT_FAILED || (!transaction && ran.at(-1)?.kind === 'error')
  if (isOver && response.transaction) await batches.abandon(response.transaction, options)
  const results = ran.map((result, i) => sqlResultOf(result, statements[i]?.sql ?? '', ms / 1_000))
  const answer: SqlAnswer = {
    results: results.map((one) => toResult(one, { typed: true })),
    servedBy: id,
    ms,
  }
  if (!fitsAsJson(answer)) throw tooLargeAsJson('unknown')
  const reply = json({ ...answer, transaction: isOver ? undefined : response.transaction })
  return { ...reply, heldBytes: resultBytes(results), mustBeSent: true }
}

function sqlResultOf(result: Exclude<StepResult, { kind: 'skipped' }>, sql: string, time: number): SqlResult {
  if (result.kind === 'error') return result
  const { rowsAffected, lastInsertId = 0 } = result
  const columns = result.columns.map(({ name }) => name)
  const values = result.values as readonly SqlValue[][] // like those of a typed statement
  const types = result.columns.map(({ declaredType = '' }) => declaredType.toLowerCase())
  if (columns.length > 0) return { kind: 'rows', columns, types, values, time }
  return countsRows(sql) ? { kind: 'write', rowsAffected, lastInsertId, time } : { kind: 'empty', time }
}

export function statementsOf({ statements, typed }: z.output<typeof SQL>): SqlStatement[] {
  return typed ? statements.map(asTyped) : statements
}

/** Gives a whole REAL a decimal point, without which it would be imported as an INTEGER. */
export function toTypedCell(typed: TypedValue, cutAt?: number): Cell {
  const value = untyped(typed)
  if (typeof value !== 'number' || Number.isSafeInteger(typed)) return toCell(value, cutAt)
  const text = Object.is(value, -0) ? '-0' : String(value)
  return /^-?\d+$/.test(text) ? { real: `${text}.0` } : toCell(value)
}

function untyped(value: TypedValue): SqlValue {
  return typeof value === 'object' && value !== null && 'real' in value ? value.real : value
}

export function toResult(
  result: SqlResult,
  { cutAt, keyColumns = 0, typed }: Pick<z.output<typeof SQL>, 'cutAt' | 'keyColumns' | 'typed'>,
): Result {
  switch (result.kind) {
    case 'rows': {
      const { columns, types, values, time } = result
      // A retry gets the stored results of the first attempt, which may be typed.
      const cellOf: typeof toTypedCell = typed ? toTypedCell : (value, at) => toCell(untyped(value), at)
      const rows = values.map((row) =>
        row.map((value, i) => cellOf(value, i < keyColumns ? undefined : cutAt)),
      )
      return { kind: 'rows', columns, types, rows, ms: time * 1_000 }
    }
    case 'write': {
      const { rowsAffected, lastInsertId, time } = result
      return { kind: 'write', rowsAffected, lastInsertId: String(lastInsertId), ms: time * 1_000 }
    }
    case 'empty':
      return { kind: 'empty' }
    case 'error':
      return { kind: 'error', message: result.message, details: result.details }
  }
}

function toEntry({ key, value, revision, ttlMs }: KvEntry, bytesMax = value.length): object {
  const shown = toBase64(value.subarray(0, bytesMax))
  return { key: toBase64(key), value: shown, size: value.length, revision, ttlMs }
}

/**
 * Converts a feed event to a line of the response stream. `state` events never occur, because the page does not request
 * them.
 */
function changeLine(event: FeedEvent<TableRow, RowChange>): object {
  if (event.type !== 'changes') return event
  const { changes, ...rest } = event
  return { ...rest, count: changes.length, changes: changes.slice(0, ROWS_SHOWN).map(toRow) }
}

function toRow(change: RowChange): ChangedRow {
  if (change.kind === 'schema') return { kind: 'schema', table: '', text: change.sql }
  const { kind, table, before, after } = change
  return { kind, table, ...(before && { before: cells(before) }), ...(after && { after: cells(after) }) }
}

function cells(values: RowValues): NonNullable<ChangedRow['before']> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, toCell(value, CUT_AT)]))
}

function topicLine(event: TopicEvent): TopicLine {
  if (event.type !== 'message') return event
  return { type: 'message', data: toBase64(event.data), publishedMs: event.publishedMs }
}

/** Sends `first`, and then a line of JSON for each event, until the signal aborts. */
function streamLines<Event>(
  events: Events<Event>,
  toLine: (event: Event) => object,
  signal: AbortSignal,
  first = '',
): HttpReply {
  signal.addEventListener('abort', () => void events.close(), { once: true })
  const write = (event: Event): string => `${JSON.stringify(toLine(event))}\n`
  async function* lines(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(`${first}\n`)
    yield* eventTexts(events, { write, idle: '\n', idleMs: KEEP_ALIVE_MS })
  }
  return { status: 200, type: 'ndjson', body: lines(), headers: STREAM_HEADERS }
}
