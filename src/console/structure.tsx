/** A table's columns, indexes and definition, and a hint if no index supports the sort order. */
import type { JSX } from 'preact'
import { quoteIdentifier } from '../sql/portable/index.ts'
import { Grid } from './grid.tsx'
import { Problem } from './parts.tsx'
import { useRows } from './state.tsx'
import type { Table } from './table-sql.ts'
import { Text } from './values.tsx'

const COLUMNS = `SELECT name, type, iif(pk, 'yes', ''), iif("notnull", 'yes', ''), ifnull(dflt_value, ''),
  ifnull((SELECT group_concat("table", ', ') FROM pragma_foreign_key_list(?1) WHERE "from" = c.name), '')
  FROM pragma_table_xinfo(?1) c WHERE hidden <> 1`
const INDEXES = `SELECT name, (SELECT group_concat(ifnull(name, '(expression)'), ', ') FROM pragma_index_info(i.name)),
  iif("unique", 'yes', ''), iif(partial, 'yes', '') FROM pragma_index_list(?1) i ORDER BY name`
const DEFINITION =
  "SELECT sql || ';' FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL"

export function Structure({ table: { name } }: { readonly table: Table }): JSX.Element {
  const { rows: columns = [], problem } = useRows({ sql: COLUMNS, args: [name] })
  const { rows: indexes = [] } = useRows({ sql: INDEXES, args: [name] })
  const { rows: definition = [] } = useRows({ sql: DEFINITION, args: [name] })
  return (
    <>
      <Problem text={problem} />
      {problem === undefined && (
        <>
          <h2>Columns</h2>
          <Grid
            label="Columns"
            result={{
              columns: ['Name', 'Type', 'Primary key', 'Not null', 'Default', 'References'],
              types: [],
              rows: columns,
            }}
          />
          <h2>Indexes</h2>
          <Grid
            label="Indexes"
            result={{ columns: ['Name', 'Columns', 'Unique', 'Partial'], types: [], rows: indexes }}
          />
        </>
      )}
      <h2>Definition</h2>
      <pre class="plan">
        <Text text={definition.join('\n')} isBlock />
      </pre>
    </>
  )
}

/**
 * Warns if no index supports sorting by this column. Asks the query planner, which accounts for collations and partial
 * indexes.
 */
export function MissingIndex({
  table,
  column,
}: {
  readonly table: Table
  readonly column: string
}): JSX.Element | null {
  const [name, sorted] = [table.name, column].map(quoteIdentifier)
  const { rows } = useRows({
    sql: `EXPLAIN QUERY PLAN SELECT * FROM ${name} ORDER BY ${[sorted, ...table.key].join()} LIMIT 1`,
    args: [],
  })
  if (table.isView || !rows?.some(([, , , step]) => String(step).startsWith('USE TEMP B-TREE'))) return null
  return (
    <p class="notice warning">
      No index has this order, so each page may scan the table. Missing:{' '}
      <code>
        <Text
          text={`CREATE INDEX ${quoteIdentifier(`${table.name}_by_${column}`)} ON ${name} (${sorted});`}
        />
      </code>
    </p>
  )
}
