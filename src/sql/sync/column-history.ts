/**
 * Records renamed and dropped columns from feature level 7 on, by comparing a table's columns before and after each
 * ALTER and DROP. The record belongs to the table's name, so it outlives a rebuild.
 *
 * It is a row of `debros_devices`, written in the statement's transaction. So it is part of every snapshot, backup and
 * dump, schema tools see no new table, and databases without sync clients are left alone.
 */

import type { ColumnIds } from '../conflicts/column-ids.ts'
import { CorruptionReport, StatementError } from '../errors.ts'
import { foldCase, quoteString, wordsOf } from '../portable/index.ts'
import type { ChangeKeeping } from '../session/change-keeping.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import type { SqlSegment } from '../text/sql-filter.ts'
import { DEVICES_TABLE } from './devices-table.ts'

interface ColumnHistory extends ColumnIds {
  /** The columns when the table was last altered or dropped. */
  readonly columns: readonly string[]
  /** The table's earlier names. Their records follow its changes while they are unused, because it may return to one. */
  readonly formerly?: readonly string[]
}

/** Precedes the table's name in `device` and `owner`. Ids of sync clients are hexadecimal. */
const PREFIX = 'columns of '
/** The year 9999, in days: these rows do not expire. */
const LAST_DAY = 2_932_896
/** How many unused names are remembered: of each table's columns, and of tables. */
const UNUSED_MAX = 1_000
/** `DROP TABLE IF EXISTS main.name` has the most words up to the table's name. */
const HEAD_WORDS = 7
const FORMER_NAMES_MAX = 8
const SAVEPOINT = 'debros_column_history'
const TABLES = "FROM main.sqlite_schema WHERE type = 'table' AND rootpage > 0"
const FIELDS = 'device,owner,last,mark,day,refused'
const PRUNE = `DELETE FROM main.${DEVICES_TABLE} WHERE device IN (SELECT device FROM main.${DEVICES_TABLE}
  WHERE day = ${LAST_DAY} AND device NOT IN (SELECT '${PREFIX}' || lower(name) ${TABLES})
  ORDER BY rowid DESC LIMIT -1 OFFSET ${UNUSED_MAX})`

/** Runs a statement, and records what it did to columns. If this throws, neither has happened. */
export function recordingColumns<T>(
  connection: Connection,
  segment: SqlSegment,
  { guard, changes }: { guard?: ExecutionGuard | undefined; changes?: ChangeKeeping | undefined },
  run: () => T,
): T {
  const tables = tablesNamed(connection, segment).map((name) => ({
    name,
    before: columnsOf(connection, name),
  }))
  if (tables.length === 0) return run()
  const names = tableNames(connection)
  const mark = changes?.recorder.mark ?? 0
  const undo = connection.isInTransaction
    ? [`ROLLBACK TO ${SAVEPOINT}`, `RELEASE ${SAVEPOINT}`]
    : ['ROLLBACK']
  connection.run(`SAVEPOINT ${SAVEPOINT}`)
  try {
    const result = run()
    const { sticky } = connection
    for (const sql of tables.flatMap(({ name, before }) => recording(connection, name, before, names))) {
      const statement = connection.prepare(sql, guard?.meter) // metered, because the table may have triggers
      try {
        statement?.step(guard)
      } finally {
        statement?.release()
      }
    }
    connection.run(`RELEASE ${SAVEPOINT}`)
    connection.sticky = sticky
    return result
  } catch (error) {
    // After any other error, the connection is discarded.
    if (error instanceof StatementError || error instanceof CorruptionReport) {
      if (connection.isInTransaction) for (const sql of undo) connection.run(sql)
      changes?.undo(mark)
    }
    throw error
  }
}

/** Undefined if no migration of the table has been recorded, or if a user has overwritten the record. */
export function columnHistoryOf(connection: Connection, table: string): ColumnHistory | undefined {
  if (!isRecording(connection)) return undefined
  const [[json = '{}'] = []] = connection.texts(
    `SELECT refused FROM main.${DEVICES_TABLE} WHERE device = ${keyOf(table)}`,
  )
  const isNames = (list: unknown): boolean =>
    Array.isArray(list) && list.every((one) => typeof one === 'string')
  try {
    const { first, columns, ids, formerly = [] } = JSON.parse(json)
    return Array.isArray(ids) && [first, columns, formerly, ...ids].every(isNames)
      ? { first, columns, ids, formerly }
      : undefined
  } catch {
    return undefined
  }
}

function isRecording(connection: Connection): boolean {
  if (connection.instance.api._debros_bypasses_caches === undefined) return false // a build before level 7
  const exists = connection.texts(`SELECT 1 ${TABLES} AND name = '${DEVICES_TABLE}'`).length > 0
  return exists && columnsOf(connection, DEVICES_TABLE).join() === FIELDS
}

/** The tables that the statement may alter or drop. */
function tablesNamed(connection: Connection, { verb, explain, sql }: SqlSegment): string[] {
  if ((verb !== 'alter' && verb !== 'drop') || explain || !isRecording(connection)) return []
  const head = wordsOf(sql).slice(0, HEAD_WORDS)
  return [...tableNames(connection)].filter((table) =>
    head.some(({ name }) => name.toLowerCase() === table.toLowerCase()),
  )
}

function tableNames(connection: Connection): ReadonlySet<string> {
  return new Set(
    connection.texts(`SELECT name ${TABLES} AND name <> '${DEVICES_TABLE}'`).flat().map(foldCase),
  )
}

function columnsOf(connection: Connection, table: string): string[] {
  return connection
    .texts(`PRAGMA main.table_xinfo(${quoteString(table)})`)
    .map(([, name = '']) => foldCase(name))
}

function keyOf(table: string): string {
  return quoteString(PREFIX + foldCase(table))
}

/** Returns the SQL that records how one statement has changed a table that had the columns `before`. */
function recording(
  connection: Connection,
  table: string,
  before: readonly string[],
  namesBefore: ReadonlySet<string>,
): string[] {
  const after = columnsOf(connection, table)
  const known = columnHistoryOf(connection, table)
  const keepsAll = before.every((name, i) => name === after[i])
  if (keepsAll && (known === undefined || after.length === before.length)) return []
  const names = tableNames(connection)
  const unused = (known?.formerly ?? []).filter((name) => !names.has(name)).slice(0, FORMER_NAMES_MAX)
  if (after.length > 0)
    return [table, ...unused].flatMap((name) =>
      saving(connection, name, { before, after, formerly: name === table ? unused : [] }),
    )
  const renamed = [...names.difference(namesBefore)].flatMap((name) =>
    saving(connection, name, { before, after, formerly: [table, ...unused] }),
  )
  return [...saving(connection, table, { before, after, formerly: [] }), ...renamed]
}

function saving(
  connection: Connection,
  table: string,
  { before, after, formerly }: Record<'before' | 'after' | 'formerly', readonly string[]>,
): string[] {
  const known = columnHistoryOf(connection, table)
  // First catch up with a rebuild, which may have left columns out. If the table is gone, another rebuild may follow.
  const current = advanced(known ?? { first: before, columns: before, ids: [] }, before, false)
  const history = after.length === 0 ? current : advanced(current, after, after.length === before.length)
  const json = JSON.stringify({ ...history, formerly })
  const values = [keyOf(table), keyOf(table), 0, "''", LAST_DAY, quoteString(json)]
  return [`REPLACE INTO main.${DEVICES_TABLE} VALUES (${values})`, ...(known === undefined ? [PRUNE] : [])]
}

function advanced(history: ColumnHistory, columns: readonly string[], isRename: boolean): ColumnHistory {
  const [ids, used] = [new Map(history.ids), new Set(columns)]
  // New ids derive from the history. After a restore, the same migrations thus give the same ids, and others do not.
  const version = hashOf(JSON.stringify([history, columns]))
  for (const [i, name] of history.columns.entries()) {
    if (used.has(name)) continue
    if (isRename) ids.set(columns[i] ?? name, ids.get(name) ?? name)
    ids.delete(name) // keep the newest last
    ids.set(name, `V${version}.${i}`) // no folded name has a capital
  }
  const unused = [...ids.keys()].filter((name) => !used.has(name))
  for (const name of unused.slice(0, -UNUSED_MAX)) ids.delete(name)
  return { first: history.first, columns, ids: [...ids] }
}

/** FNV-1a. This module also loads in browsers, which have no synchronous hash. */
function hashOf(text: string): string {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return (hash >>> 0).toString(36)
}
