/** What one write may do to the tables. Each function looks at them before the write, and returns the check for afterwards. */
import type { SqlEngine } from '../../../src/sql/index.ts'
import { eventsOf } from '../../property/changed-copy.ts'
import type { Catalog, Rows, StoredRelation } from '../catalog.ts'
import type { Request } from '../script.ts'
import { expectSame } from './finding.ts'
import { rowsIn } from './replica.ts'
import { withIdentity } from './visible-rows.ts'

/** Returns how many rows it has judged. */
type Check = () => number

const tablesOf = ({ relations }: Catalog): StoredRelation[] =>
  relations.filter(({ kind }) => kind === 'table')

function textsOf(rows: Rows, { name, key, writable }: StoredRelation, where = '1'): string[] {
  return rows(
    `SELECT ${[...key, ...writable].map((one) => `quote(${one})`)} FROM ${name} WHERE ${where}`,
  ).map(String)
}

/** Triggers and the actions of foreign keys may change any row. */
function hasSideEffects(rows: Rows, { triggers }: Catalog): boolean {
  return (
    triggers.length > 0 ||
    /ON (DELETE|UPDATE) (CASCADE|SET)/.test(String(rows('SELECT sql FROM sqlite_schema')))
  )
}

/** With a subquery, the write itself can change a condition's verdict on another row. */
const SUBQUERY = /SELECT|VALUES| IN [a-z]/

function failing(condition: string, { caller = {} }: Request): string {
  return `CASE WHEN ${withIdentity(condition, caller)} THEN 0 ELSE 1 END`
}

/** Without an UPDATE, each new row passes the insert rule, and each removed row has passed the delete rule. */
export function obeysWriteRules(rows: Rows, catalog: Catalog, request: Request): Check {
  if (hasSideEffects(rows, catalog) || request.statements.some((sql) => sql.includes('UPDATE')))
    return () => 0
  const forbidden = (table: StoredRelation, action: string): string[] => {
    const [rule = '0'] = rows(
      `SELECT allow FROM debros_rules WHERE on_table = '${table.name}' AND action = '${action}'`,
    ).map(String)
    return SUBQUERY.test(rule) ? [] : textsOf(rows, table, failing(rule, request))
  }
  const tables = tablesOf(catalog).map((table) => ({
    table,
    before: new Set(textsOf(rows, table)),
    protectedRows: forbidden(table, 'delete'),
  }))
  return () => {
    let judged = 0
    for (const { table, before, protectedRows } of tables) {
      const after = new Set(textsOf(rows, table))
      expectSame(
        'a row was deleted against its rule',
        protectedRows.filter((row) => !after.has(row)),
        [],
      )
      expectSame(
        'a row was inserted against its rule',
        forbidden(table, 'insert').filter((row) => !before.has(row)),
        [],
      )
      judged += protectedRows.length + after.symmetricDifference(before).size
    }
    return judged
  }
}

/** Rows that a read rule or a sync client's filter hides stay as they are. */
export function keepsHiddenRows(rows: Rows, catalog: Catalog, request: Request): Check {
  const { caller, parts = [] } = request
  if (hasSideEffects(rows, catalog)) return () => 0
  const rules = caller ? rows("SELECT on_table, allow FROM debros_rules WHERE action = 'read'") : []
  const conditions = [...parts, ...rules.map(([table, allow]) => ({ table, where: String(allow) }))]
  const hidden = conditions.flatMap(({ table: name, where }) => {
    const table = tablesOf(catalog).find((one) => one.name === name)
    if (table === undefined || where === undefined || SUBQUERY.test(where)) return []
    return { table, before: textsOf(rows, table, failing(where, request)) }
  })
  return () => {
    for (const { table, before } of hidden)
      expectSame(
        'a write has changed hidden rows',
        [...new Set(before).difference(new Set(textsOf(rows, table)))],
        [],
      )
    return hidden.flatMap(({ before }) => before).length
  }
}

/** The captured inserts and deletes explain each table's number of rows, and no row changes without an event. */
export function capturesChanges(engine: SqlEngine, catalog: Catalog, afterIndex: number): Check {
  const rows = rowsIn(engine)
  const version = (): string => String(rows('PRAGMA schema_version'))
  const schema = version()
  const tables = tablesOf(catalog).map((table) => ({ table, before: textsOf(rows, table) }))
  return () => {
    const events = eventsOf(engine.changes(afterIndex, { bytesMax: 2 ** 30, messagesMax: 1_000 }).messages)
    // An event without an operation tells subscribers to read everything again.
    if (version() !== schema || events.some(({ op }) => op === undefined)) return 0
    for (const { table, before } of tables) {
      const after = textsOf(rows, table)
      const count = (op: string): number =>
        events.filter((one) => one.table === table.name && one.op === op).length
      if (table.key[0] === 'rowid') {
        const reported = new Set(
          events.flatMap((one) =>
            one.table === table.name ? [one.old_row_id ?? 0, one.new_row_id ?? 0] : [],
          ),
        )
        const changed = [...new Set(after).symmetricDifference(new Set(before))]
        expectSame(
          'a changed row has no event',
          changed.filter((row) => !reported.has(Number.parseInt(row, 10))),
          [],
        )
      }
      const unexplained = new Set(after).difference(new Set(before)).size - count('INSERT') - count('UPDATE')
      expectSame(
        'the captured changes do not explain a table',
        {
          table: table.name,
          rows: before.length + count('INSERT') - count('DELETE'),
          unexplained: Math.max(0, unexplained),
        },
        { table: table.name, rows: after.length, unexplained: 0 },
      )
    }
    return events.length
  }
}
