/** Reads rows for an export. The node sends REAL 1.0 as 1, which a column without affinity would import as an INTEGER. */
import { quoteIdentifier } from '../../../sql/portable/index.ts'
import type { Batches } from './export.ts'
import { selectAll } from './row-sql.ts'
import type { Column, Table } from './table-sql.ts'

const COLUMNS_MAX = 2_000

function untypedOf({ columns }: Table): Column[] {
  return columns.filter(({ type }) => /^(?:any)?$|blob/.test(type)).slice(0, COLUMNS_MAX - columns.length)
}

/** Selects all columns, and then whether each untyped one holds a REAL. */
export function selectExact(table: Table): string {
  const flags = untypedOf(table).map(({ name }) => `typeof(${quoteIdentifier(name)}) = 'real'`)
  return [selectAll(table), ...flags].join()
}

/** Turns the result of `selectExact` into the table's rows. */
export async function* exactRows(table: Table, batches: Batches): Batches {
  const untyped = untypedOf(table)
  const flagsAt = table.columns.map((column) => untyped.indexOf(column))
  for await (const rows of batches)
    yield rows.map((row) => {
      const flags = row.slice(flagsAt.length)
      return flagsAt.map((at, i) => {
        const cell = row[i] ?? null
        return flags[at] === 1 && /^-?\d+$/.test(String(cell)) ? { real: `${cell}.0` } : cell
      })
    })
}
