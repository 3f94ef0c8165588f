/** Follows a table's columns through a migration, and finds those that it drops, or converts with a loss. */
import { quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import { formatCount } from '../io.ts'
import type { MigrationConnection } from './connection.ts'
import { affinityOf, compareValues } from './conversions.ts'
import type { MigrationFinding } from './findings.ts'

export type TableFinding = Omit<MigrationFinding, 'migration'> & { readonly table: string }

/** A stored column, with the number of its values and their total length. */
export interface StoredColumn {
  readonly name: string
  readonly affinity: string
  readonly count: number
  readonly length: number
}

export interface TableChange {
  /** The table's names before and after the file. */
  readonly old: string
  readonly table: string
  readonly before: readonly StoredColumn[]
  readonly after: readonly StoredColumn[]
  /** The file's RENAME COLUMN statements for this table, in order. */
  readonly renames: readonly { readonly from: string; readonly to: string }[]
  /** The names and symbols in the file's statements that can copy values. */
  readonly copied: ReadonlySet<string>
  readonly isRebuilt: boolean
  /** The columns that the file's DROP COLUMN statements name in this table. */
  readonly dropped: readonly string[]
}

export async function checkColumns(
  connection: MigrationConnection,
  changes: readonly TableChange[],
  runFile: () => Promise<unknown>,
): Promise<TableFinding[]> {
  const traced = changes.flatMap((change) =>
    change.before.filter(({ count }) => count > 0).map((column) => ({ column, ...trace(column, change) })),
  )
  const conversions = traced.flatMap(({ column, change, candidates }) =>
    candidates
      .filter(({ affinity }) => affinity !== column.affinity)
      .map(({ name, affinity }) => ({
        column,
        affinity,
        from: [change.old, column.name] as const,
        to: [change.table, name] as const,
      })),
  )
  const compared = await compareValues(connection, conversions, runFile)
  return traced.flatMap(({ column, change: { table }, isKept }): TableFinding | [] => {
    const [conversion] = compared
      .filter((one) => one.column === column && (isKept || one.isCopy))
      .sort((a, b) => a.count - b.count)
    if (conversion === undefined && !isKept) {
      const message = `${table} loses the column ${column.name} with its ${formatCount(column.count, 'value')}`
      return { check: 'lost-columns', table, message }
    }
    if (conversion === undefined || conversion.count === 0) return []
    const { affinity, count, example } = conversion
    const message = `converting ${table}.${column.name} from ${column.affinity} to ${affinity} changes ${formatCount(count, 'value')}, such as ${example}`
    return { check: 'changed-values', table, message }
  })
}

/** Finds the columns that may hold a column's values after the file. Unless `isKept`, only a comparison can tell. */
function trace(column: StoredColumn, change: TableChange) {
  const { before, after, renames, copied, isRebuilt, dropped } = change
  const names = [column.name]
  for (const { from, to } of renames) if (names.at(-1) === from) names.push(to)
  const named = names.flatMap((name) => after.filter((other) => other.name === name)).at(-1)
  const isCopied = copied.has('*') || names.some((name) => copied.has(name))
  // A new column of the same name has the values only if the file copies them. An emptied table is `lost-rows`.
  const isNew =
    (isRebuilt || names.some((name) => dropped.includes(name))) && after.some(({ count }) => count > 0)
  if (isNew && !isCopied) return { change, candidates: [], isKept: false }
  if (named !== undefined) return { change, candidates: [named], isKept: true }
  // A rebuild may rename a column, which shows only in its values.
  const added = after.filter(({ name }) => !before.some((other) => other.name === name))
  const isRenamed =
    isCopied &&
    added.some(
      ({ affinity, count, length }) =>
        affinity === column.affinity && count === column.count && length === column.length,
    )
  const mayBeConverted = !isRenamed && isCopied
  const candidates = mayBeConverted ? added.filter(({ count }) => count >= column.count) : []
  return { change, candidates, isKept: isRenamed }
}

export async function columnsOf(connection: MigrationConnection, table: string): Promise<StoredColumn[]> {
  const columns = await connection.rows<{ name: string; type: string; strict: number }>(
    `SELECT lower(c.name) AS name, upper(c.type) AS type, l.strict
      FROM sqlite_schema t, pragma_table_info(t.name) c, pragma_table_list(t.name) l
      WHERE lower(t.name) = ${quoteString(table)} AND t.type = 'table' AND t.rootpage > 0`,
  )
  if (columns.length === 0) return []
  // One scan. `octet_length` does not read a large value.
  const parts = columns.map(({ name }, at) => {
    const column = quoteIdentifier(name)
    return `count(${column}) || ' ' || total(octet_length(${column})) AS c${at}`
  })
  const [row = {}] = await connection.rows(`SELECT ${parts.join()} FROM ${quoteIdentifier(table)}`)
  return columns.map(({ name, type, strict }, at) => {
    const [count = 0, length = 0] = String(row[`c${at}`]).split(' ').map(Number)
    return { name, affinity: affinityOf(type, strict === 1), count, length }
  })
}
