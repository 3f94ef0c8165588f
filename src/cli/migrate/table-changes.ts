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
import {
  checkColumns,
  columnsOf,
  type StoredColumn,
  type TableChange,
  type TableFinding,
} from './column-changes.ts'
import type { MigrationConnection } from './connection.ts'
import { BEFORE_FILE } from './conversions.ts'
import { tableChangeOf } from './rebuilds.ts'
import type { Migration } from './script.ts'

/**
 * Call this before the file runs, with the tables that have real rows. The result makes the checks afterwards, given
 * each table's new name. They call `runFile` if they have had to undo the file.
 */
export async function watchTables(
  connection: MigrationConnection,
  { statements }: Migration,
  filled: readonly string[],
  runFile: () => Promise<unknown>,
): Promise<(successors: ReadonlyMap<string, string | undefined>) => Promise<TableFinding[]>> {
  const changes = statements.map(({ sql }) => ({ ...tableChangeOf(sql), words: wordsOf(sql) }))
  const removals = changes.filter(
    ({ verb, to, words }) =>
      verb === 'drop' ||
      to !== undefined ||
      (verb === 'alter' && words.slice(1).some(({ word }) => word === 'drop' || word === 'alter')),
  )
  const tables = filled.filter((name) => removals.some(({ table }) => table === name))
  const before = new Map<string, readonly StoredColumn[]>()
  for (const table of tables) before.set(table, await columnsOf(connection, table))
  const rowids = tables.length > 0 ? await usedRowids(connection, tables) : new Map<string, string>()
  const implicit = () => connection.rows<{ name: string }>(IMPLICIT_ROWID_TABLES)
  const wereImplicit = rowids.size > 0 ? await implicit() : []
  const renames = changes.flatMap(({ verb, table, words }) => {
    const [from, keyword, to] = words.filter(({ symbol }) => symbol !== ';').slice(-3)
    const isRename = verb === 'alter' && keyword?.word === 'to' && from?.word !== 'rename'
    return isRename && from && to ? { table, from: from.name, to: to.name } : []
  })
  const copied = new Set(
    changes
      .filter(({ words }) => words.some(({ word }) => word === 'select' || word === 'set'))
      .flatMap(({ words }) => words.map(({ name, symbol }) => name || symbol)),
  )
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
  if (tables.length > 0) await connection.rows(BEFORE_FILE)

  return async (successors) => {
    const findings: TableFinding[] = []
    const changed: TableChange[] = []
    for (const [old, columns] of before) {
      const table = successors.get(old)
      if (table === undefined) continue // that is `lost-rows`
      const after = await columnsOf(connection, table)
      const own = renames.filter((rename) => rename.table === old || rename.table === table)
      const isRebuilt = changes.some(
        (one) => one.table === old && (one.verb === 'drop' || (one.to && table === old)),
      )
      const dropped = changes
        .filter((one) => one.verb === 'alter' && [old, table].includes(one.table))
        .flatMap(({ words }) => {
          const at = words.findIndex(({ word }) => word === 'drop')
          return at < 0 ? [] : (words[at + (words[at + 1]?.word === 'column' ? 2 : 1)]?.name ?? [])
        })
      changed.push({ old, table, before: columns, after, renames: own, copied, isRebuilt, dropped })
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
    findings.unshift(...(await checkColumns(connection, changed, runFile)))
    if (tables.length > 0) await connection.rows(`RELEASE ${BEFORE_FILE}`)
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
