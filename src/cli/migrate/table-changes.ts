/** The rehearsal's checks that need more than a survey. They look only at the tables that a file alters or drops. */
import {
  IMPLICIT_ROWID_TABLES,
  indexOfAnyTable,
  quoteIdentifier,
  quoteString,
  type RowidUser,
  RULE_ROWID_USERS,
  SCHEMA_ROWID_USERS,
  usersOfRowids,
  wordsOf,
} from '../../sql/portable/index.ts'
import { formatCount } from '../io.ts'
import type { MigrationConnection } from './connection.ts'
import type { MigrationFinding } from './findings.ts'
import { tableChangeOf } from './rebuilds.ts'
import type { Migration } from './script.ts'

type Finding = Omit<MigrationFinding, 'migration'> & { readonly table: string }
/** For each stored column, how many values it has, and their total length. */
type Contents = ReadonlyMap<string, readonly [count: number, length: number]>

/**
 * Call this before the file runs, with the tables that have real rows. The result makes the checks afterwards, given
 * each table's new name.
 */
export async function watchTables(
  connection: MigrationConnection,
  { statements }: Migration,
  filled: readonly string[],
): Promise<(successors: ReadonlyMap<string, string | undefined>) => Promise<Finding[]>> {
  const changes = statements.map(({ sql }) => ({ ...tableChangeOf(sql), words: wordsOf(sql) }))
  const removals = changes.filter(
    ({ verb, to, words }) =>
      verb === 'drop' || to !== undefined || (verb === 'alter' && words.some(({ word }) => word === 'drop')),
  )
  const tables = filled.filter((name) => removals.some(({ table }) => table === name))
  const before = new Map<string, Contents>()
  for (const table of tables) before.set(table, await contentsOf(connection, table))
  const rowids = tables.length > 0 ? await usedRowids(connection, tables) : new Map<string, string>()
  const implicit = () => connection.rows<{ name: string }>(IMPLICIT_ROWID_TABLES)
  const wereImplicit = rowids.size > 0 ? await implicit() : []
  const renamed = changes.flatMap(({ verb, words }) => {
    const [from, to] = words.filter(({ symbol }) => symbol !== ';').slice(-3)
    return verb === 'alter' && to?.word === 'to' && from?.word !== 'rename' ? (from?.name ?? []) : []
  })
  const numberings = new Map<string, Numbering>()
  for (const table of tables)
    if (rowids.has(table) && (await hasRowids(connection, table)))
      numberings.set(table, await numberingOf(connection, table))
  // Rowids without gaps also survive a plain copy, but a row may be deleted before the real run.
  const selectsRowids = changes.some(({ words }) => {
    const list = words.slice(words.findIndex(({ word }) => word === 'select'))
    const selected = list.slice(
      0,
      list.findIndex(({ word }) => word === 'from'),
    )
    return words[0]?.word === 'insert' && selected.some(({ name }) => /^_?rowid_?$/.test(name))
  })

  return async (successors) => {
    const findings: Finding[] = []
    for (const [old, columns] of before) {
      const table = successors.get(old)
      if (table === undefined) continue // that is `lost-rows`
      const after = await contentsOf(connection, table)
      // A rebuild may rename a column, which shows only in its values.
      const added = [...after].flatMap(([name, values]) => (columns.has(name) ? [] : values.join()))
      for (const [name, values] of columns) {
        if (values[0] === 0 || after.has(name) || renamed.includes(name) || added.includes(values.join()))
          continue
        const message = `${table} loses the column ${name} with its ${formatCount(values[0], 'value')}`
        findings.push({ check: 'lost-columns', table, message })
      }
      const isRebuilt = changes.some(
        (one) => one.table === old && (one.verb === 'drop' || (one.to && table === old)),
      )
      const numbering = numberings.get(old)
      if (!isRebuilt || numbering === undefined) continue
      // An INTEGER PRIMARY KEY is copied like any column, as long as it stays one.
      const isImplicit = [...wereImplicit, ...(await implicit())].some(
        ({ name }) => name === old || name === table,
      )
      if (!isImplicit) continue
      if (selectsRowids && (await keepsNumbering(connection, table, numbering))) continue
      const message =
        `the rebuild of ${old} renumbers its rows, but ${rowids.get(old)} may refer to their rowids, and would then find other rows. ` +
        'Add rowid to both column lists of the INSERT that copies them. If the index is of another table, or the file rebuilds it, use --allow renumbered-rows'
      findings.push({ check: 'renumbered-rows', table, message })
    }
    return findings
  }
}

/** Closing a gap changes the sum of the rowids, and another order changes the keys of a sample of them. */
interface Numbering {
  readonly key: readonly string[]
  readonly digest: string
}

async function numberingOf(connection: MigrationConnection, table: string): Promise<Numbering> {
  const columns = await connection.rows<{ name: string; pk: number }>(
    `SELECT name, pk FROM pragma_table_info(${quoteString(table)})`,
  )
  const primary = columns.filter(({ pk }) => pk > 0)
  const key = (primary.length > 0 ? primary : columns.slice(0, 1)).map(({ name }) => name)
  return { key, digest: await digestOf(connection, table, key) }
}

async function keepsNumbering(
  connection: MigrationConnection,
  table: string,
  { key, digest }: Numbering,
): Promise<boolean> {
  return (await hasRowids(connection, table, key)) && (await digestOf(connection, table, key)) === digest
}

async function hasRowids(
  connection: MigrationConnection,
  table: string,
  key: readonly string[] = [],
): Promise<boolean> {
  const [count] = await connection.counts([
    `SELECT count(*) FROM (SELECT ${['_rowid_', ...qualified(key)].join()} FROM ${quoteIdentifier(table)} t LIMIT 1)`,
  ])
  return typeof count === 'number'
}

const qualified = (columns: readonly string[]): string[] =>
  columns.map((name) => `t.${quoteIdentifier(name)}`)

async function digestOf(
  connection: MigrationConnection,
  table: string,
  key: readonly string[],
): Promise<string> {
  const name = quoteIdentifier(table)
  const values = qualified(key)
    .map((column) => `substr(hex(${column}), 1, 200)`)
    .join()
  const sample = (order: string): string => `(SELECT json_group_array(json_array(n, v)) FROM
    (SELECT _rowid_ AS n, json_array(${values}) AS v FROM ${name} t ORDER BY _rowid_ ${order} LIMIT 100))`
  const [row] = await connection.rows(
    `SELECT total(_rowid_) || ${sample('ASC')} || ${sample('DESC')} AS digest FROM ${name}`,
  )
  return String(row?.digest)
}

async function contentsOf(connection: MigrationConnection, table: string): Promise<Contents> {
  const columns = await connection.rows<{ name: string }>(
    `SELECT lower(c.name) AS name FROM sqlite_schema t, pragma_table_info(t.name) c
      WHERE lower(t.name) = ${quoteString(table)} AND t.type = 'table' AND t.rootpage > 0`,
  )
  if (columns.length === 0) return new Map()
  // One scan. `octet_length` does not read a large value.
  const parts = columns.map(({ name }, at) => {
    const column = quoteIdentifier(name)
    return `count(${column}) || ' ' || total(octet_length(${column})) AS c${at}`
  })
  const [row = {}] = await connection.rows(`SELECT ${parts.join()} FROM ${quoteIdentifier(table)}`)
  return new Map(
    columns.map(({ name }, at) => {
      const [count = 0, length = 0] = String(row[`c${at}`]).split(' ').map(Number)
      return [name, [count, length]]
    }),
  )
}

async function usedRowids(
  connection: MigrationConnection,
  tables: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const [rules] = await connection.counts([`SELECT count(*) FROM (${RULE_ROWID_USERS})`])
  const users = [
    ...(await connection.rows<RowidUser>(SCHEMA_ROWID_USERS)),
    ...(typeof rules === 'number' ? await connection.rows<RowidUser>(RULE_ROWID_USERS) : []),
  ]
  const index = indexOfAnyTable(users)
  const suspected = index === undefined ? [] : tables.map((table) => [table, index] as const)
  return new Map([...suspected, ...usersOfRowids(tables, users)])
}
