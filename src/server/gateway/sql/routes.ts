/** The SQL routes, served under both path prefixes that clients use. */

import { z } from 'zod'
import type { MessageOptions } from '../../../api/index.ts'
import { detailsOf, KEPT, sqlFailed } from '../../../base/index.ts'
import type { SqlResult, SqlStatement } from '../../../sql/index.ts'
import type { HttpReply } from '../../http/index.ts'
import { fitsAsJson, tooLargeAsJson } from '../../sql-values.ts'
import { asSqlError, GatewayError, invalidRequest } from '../errors.ts'
import { BASE64, fromBase64 } from '../parameters.ts'
import { type Call, get, json, OK, type Route, route } from '../route.ts'
import { ARGS, criteriaOf, PARTS, quoted, selectOf, VALUE, WHERE, whereOf } from './build.ts'
import { changesOf, rowsOf, toParameter } from './values.ts'

const TABLE = /^[A-Za-z_][A-Za-z0-9_]*$/

/** The calls that have written, which an error about their response must say. */
const applied = new WeakSet<Call>()

const MOUNTS = ['/v1/rqlite', '/v1/db']

const STATEMENT = z.object({ sql: z.string().min(1), args: ARGS })
const ITEM = z.record(z.string(), z.unknown())
const ITEMS = z.object({ items: z.array(ITEM), count: z.int() })
const ROWS = ITEMS.extend({ columns: z.array(z.string()), rows: z.array(z.array(z.unknown())) })
const CHANGES = z.object({ rows_affected: z.int(), last_insert_id: z.int() })

const FIND = PARTS.extend({
  table: z.string().min(1),
  criteria: z.record(z.string(), VALUE).nullish(),
  options: PARTS.extend({ where: WHERE.nullish() }).nullish(),
})

const SELECT = PARTS.extend({
  table: z.string().min(1),
  alias: z.string().nullish(),
  where: WHERE.nullish(),
  one: z.boolean().nullish(),
})

const FILLED = { type: 'array', minItems: 1 }

const TRANSACTION = z
  .object({
    ops: z.array(STATEMENT.extend({ kind: z.enum(['exec', 'query']) })).nullish(),
    statements: z.array(z.string().min(1)).nullish(),
    return_results: z.boolean().nullish(),
    messages: z
      .array(z.object({ topic: z.string().min(1), data_base64: z.string().meta({ pattern: BASE64.source }) }))
      .nullish()
      .describe('For durable topics: published only if the transaction commits'),
  })
  .meta({
    // At least one of these lists must be non-empty, but not both of the first two.
    not: {
      anyOf: [
        { properties: { ops: { maxItems: 0 }, statements: { maxItems: 0 }, messages: { maxItems: 0 } } },
        { properties: { ops: FILLED, statements: FILLED }, required: ['ops', 'statements'] },
      ],
    },
  })

const COLUMN = z.object({
  name: z.string(),
  type: z.string(),
  nullable: z.boolean(),
  default: z.string().nullable(),
})

const SCHEMA = z.object({
  tables: z.array(
    z.object({
      name: z.string(),
      type: z.string(),
      sql: z.string(),
      columns: z.array(COLUMN),
      error: z.string().optional().describe("Why a view's columns could not be read"),
    }),
  ),
  count: z.int(),
})

const FIND_REFUSAL = 'invalid body: {table, criteria, options?}'

export const SQL_ROUTES: readonly Route[] = MOUNTS.flatMap((mount) => [
  post(`${mount}/query`, {
    summary: 'Run a read-only statement',
    body: { schema: STATEMENT, refusal: 'invalid body: {sql, args?}' },
    replies: { 200: ROWS },
    handle: async (call) => {
      const { columns, rows, items } = rowsOf(await run(call, statementOf(call.body)))
      return found(call, { columns, rows, items, count: rows.length })
    },
  }),
  post(`${mount}/exec`, {
    summary: 'Run a write statement',
    body: { schema: STATEMENT, refusal: 'invalid body: {sql, args?}' },
    replies: { 200: CHANGES.extend({ execution_state: z.literal('ok') }) },
    handle: async (call) => {
      const [result] = await runAll(call, [statementOf(call.body)], { writes: true })
      return answer(call, { ...changesOf(result), execution_state: 'ok' })
    },
  }),
  post(`${mount}/find`, {
    summary: 'Find rows by column values',
    body: { schema: FIND, refusal: FIND_REFUSAL },
    replies: { 200: ITEMS },
    handle: async (call) => {
      const { items } = rowsOf(await run(call, findOf(call.body)))
      return found(call, { items, count: items.length })
    },
  }),
  post(`${mount}/find-one`, {
    summary: 'Find the first row with the given column values',
    body: { schema: FIND, refusal: FIND_REFUSAL },
    replies: { 200: ITEM },
    handle: async (call) => {
      const { items } = rowsOf(await run(call, findOf(call.body, 1)))
      if (items[0] === undefined) throw new GatewayError('GATEWAY_ROW_MISSING', 404, 'not found')
      return found(call, items[0])
    },
  }),
  post(`${mount}/select`, {
    summary: 'Build a SELECT from its clauses and run it',
    body: {
      schema: SELECT,
      refusal:
        'invalid body: {table, alias?, select?: [text], where?: [{expr, args?, conj?}], joins?: [{table, on, kind?}], group_by?, order_by?: [text], limit?, offset?, one?}',
    },
    replies: { 200: ITEMS.loose() },
    handle: async (call) => {
      const { table, alias, where, one, ...parts } = call.body
      const from = alias ? `${table} AS ${quoted(alias)}` : table
      const limited = one ? { ...parts, limit: 1 } : parts
      const { items } = rowsOf(await run(call, selectOf(from, whereOf(where ?? []), limited)))
      // When the request asks for one row, return that row both as top-level fields and in `items`, because clients
      // differ in where they look. A column named `items` or `count` overwrites the response field of that name.
      return found(call, one && items[0] ? { items, count: 1, ...items[0] } : { items, count: items.length })
    },
  }),
  post(`${mount}/transaction`, {
    summary: 'Run several statements in one transaction',
    body: {
      schema: TRANSACTION,
      refusal:
        'invalid body: {ops: [{kind, sql, args?}]} or {statements: [sql]}, and optionally {messages: [{topic, data_base64}]}',
    },
    replies: { 200: OK.extend({ results: z.array(z.unknown()).optional() }) },
    handle: runTransaction,
  }),
  get(`${mount}/schema`, {
    summary: 'List tables and views with their columns',
    replies: { 200: SCHEMA },
    handle: describeSchema,
  }),
  post(`${mount}/create-table`, {
    summary: 'Run a CREATE TABLE statement',
    body: { schema: z.object({ schema: z.string().min(1) }), refusal: 'invalid body: {schema}' },
    replies: { 201: OK },
    handle: async (call) => {
      await runAll(call, [statementOf({ sql: call.body.schema })], { writes: true })
      return answer(call, { status: 'ok' }, 201)
    },
  }),
  post(`${mount}/drop-table`, {
    summary: 'Drop a table if it exists',
    body: {
      schema: z.object({ table: z.string().min(1).meta({ pattern: TABLE.source }) }),
      refusal: 'invalid body: {table}',
    },
    replies: { 200: OK },
    handle: async (call) => {
      const { table } = call.body
      if (!TABLE.test(table)) throw invalidRequest('invalid table identifier')
      const statement = statementOf({ sql: `DROP TABLE IF EXISTS ${quoted(table)}` })
      await runAll(call, [statement], { writes: true })
      return answer(call, { status: 'ok' })
    },
  }),
])

function post<Body>(path: string, rest: Omit<Route<Body>, 'path' | 'methods' | 'access'>): Route {
  return route<Body>(path, ['POST'], { exactNumbers: true, ...rest })
}

function answer(call: Call, value: object, status = 200): HttpReply {
  if (!fitsAsJson(value)) throw tooLargeAsJson(applied.has(call) ? 'applied' : 'not-applied')
  const reply = json(value, status)
  return { ...reply, heldBytes: String(reply.body).length }
}

function found(call: Call, value: object): HttpReply {
  return { ...answer(call, value), isRead: true }
}

function statementOf({ sql, args }: Pick<z.output<typeof STATEMENT>, 'sql' | 'args'>): SqlStatement {
  return { sql: sql.toWellFormed(), positional: (args ?? []).map(toParameter), named: {} }
}

function findOf({ table, criteria, options, ...parts }: z.output<typeof FIND>, limit?: number): SqlStatement {
  const all = { ...parts, ...options, ...(limit !== undefined && { limit }) }
  const conditions = [criteriaOf(criteria ?? {}), whereOf(options?.where ?? [])].filter(({ text }) => text)
  const text = conditions.map((one) => `(${one.text})`).join(' AND ')
  return selectOf(quoted(table), { text, values: conditions.flatMap(({ values }) => values) }, all)
}

async function run(call: Call, statement: SqlStatement): Promise<SqlResult | undefined> {
  const [result] = await runAll(call, [statement])
  return result
}

interface RunOptions extends MessageOptions {
  readonly transaction?: boolean
  /** Whether all statements are writes. */
  readonly writes?: boolean
  /** Whether at least one part of the request is a write. */
  readonly mustWrite?: boolean
}

async function runAll(
  call: Call,
  statements: readonly SqlStatement[],
  { transaction = false, writes = false, mustWrite = false, messages }: RunOptions = {},
): Promise<readonly SqlResult[]> {
  const mode = writes && messages === undefined ? 'execute' : 'request'
  try {
    const options = { ...call.options, transaction, ownCounts: true, wholeText: true, mustWrite, messages }
    const { results, raftIndex } = await call.services.database[mode](statements, options)
    if (raftIndex !== undefined) applied.add(call)
    const failed = results.find((result) => result.kind === 'error')
    if (failed === undefined) return results
    const text = transaction ? undefined : statements[0]?.sql
    if (!detailsOf(failed, text).keptChanges) throw sqlFailed(failed)
    // Warn that earlier statements may have been applied, unless the message already says so.
    const note = failed.message.endsWith(KEPT) ? '' : '; earlier statements may have been applied'
    throw sqlFailed({ ...failed, message: failed.message + note }, 'unknown')
  } catch (error) {
    throw asSqlError(error)
  }
}

async function runTransaction(call: Call<z.output<typeof TRANSACTION>>): Promise<HttpReply> {
  const { ops, statements, return_results } = call.body
  const messages = (call.body.messages ?? []).map(({ topic, data_base64: text }) => {
    return { topic, data: fromBase64(text) }
  })
  if (ops?.length && statements?.length)
    throw invalidRequest('invalid body: give ops or statements, not both')
  const all = ops?.length ? ops : (statements ?? []).map((sql) => ({ kind: 'exec' as const, sql, args: [] }))
  if (all.length === 0 && messages.length === 0) throw invalidRequest('invalid body: there are no statements')
  const writes = all.every(({ kind }) => kind === 'exec')
  const results = await runAll(call, all.map(statementOf), {
    transaction: true,
    writes,
    mustWrite: messages.length > 0 || all.some(({ kind }) => kind === 'exec'),
    ...(messages.length > 0 && { messages }),
  })
  if (!return_results) return answer(call, { status: 'ok' })
  return answer(call, {
    status: 'ok',
    results: all.map(({ kind }, i) => (kind === 'exec' ? changesOf(results[i]) : rowsOf(results[i]).items)),
  })
}

const TABLES = `SELECT name, type, ifnull(sql, '') AS sql FROM sqlite_master
  WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name`

const COLUMN_FIELDS = 'c.name, c.type, c."notnull" = 0 AND c.pk = 0 AS nullable, c.dflt_value AS "default"'

const TABLE_COLUMNS = `SELECT m.name AS "table", ${COLUMN_FIELDS}
  FROM sqlite_master m JOIN pragma_table_info(m.name) c WHERE m.type = 'table' ORDER BY m.name, c.cid`

const VIEW_COLUMNS = `SELECT ${COLUMN_FIELDS} FROM pragma_table_info(?) c ORDER BY c.cid`

async function describeSchema(call: Call): Promise<HttpReply> {
  const statements = [TABLES, TABLE_COLUMNS].map((sql) => statementOf({ sql }))
  const [listed, columns] = await runAll(call, statements, { transaction: true })
  const tables = rowsOf(listed).items
  const byTable = Map.groupBy(rowsOf(columns).items, ({ table }) => table)
  const views = tables.filter(({ type }) => type === 'view').map(({ name }) => String(name))
  const byView = await readViews(call, views)
  const described = tables.map((table) => {
    const view = byView.get(String(table.name))
    if (view?.kind === 'error') return { ...table, columns: [], error: view.message }
    const rows = view === undefined ? (byTable.get(table.name) ?? []) : rowsOf(view).items
    return {
      ...table,
      columns: rows.map(({ table: _table, nullable, ...column }) => ({
        ...column,
        nullable: nullable === 1,
      })),
    }
  })
  return answer(call, { tables: described, count: described.length })
}

/** Each view gets its own statement, because reading the columns of a broken one fails. */
async function readViews(call: Call, names: readonly string[]): Promise<Map<string, SqlResult | undefined>> {
  if (names.length === 0) return new Map()
  const statements = names.map((name) => statementOf({ sql: VIEW_COLUMNS, args: [name] }))
  try {
    const { results } = await call.services.database.request(statements, { ...call.options, wholeText: true })
    return new Map(names.map((name, i) => [name, results[i]]))
  } catch (error) {
    throw asSqlError(error)
  }
}
