/** Filters row changes for a subscriber. Conditions have the same semantics as in SQLite's WHERE clause. */
import type { RowChange, RowFilter, RowValues } from '../../api/index.ts'
import { checkConditions, invalidFilter, type RowCondition } from '../../sql/portable/index.ts'
import { comparisonHolds, convert } from './column-comparison.ts'
import {
  type ColumnComparison,
  type DescribedTable,
  NO_AFFINITY,
  NO_SCHEMA,
  ROW_IDS,
  type SchemaDescription,
} from './schema-cache.ts'

const TABLES_MAX = 1_000

type RowId = number | bigint | undefined

export interface RowSelection {
  readonly hasTable: (table: string) => boolean
  readonly meets: (table: string, values: RowValues, rowId: RowId) => boolean
  /** The changes of an entry that concern the subscriber. Returns the same array if all of them do. */
  readonly select: (events: readonly RowChange[]) => readonly RowChange[]
  /** Throws `FEED_FILTER_INVALID` if no row of the present tables can ever be selected. */
  readonly check: () => void
}

/** A condition for the rows of one table. */
type Condition = (values: RowValues, rowId: RowId) => boolean

/** Compiles a row filter. `schema` returns the current tables. Throws `FEED_FILTER_INVALID`. */
export function selectionOf(
  { tables, where = [] }: Pick<RowFilter, 'tables'> & { readonly where?: readonly RowCondition[] },
  schema: () => SchemaDescription = () => NO_SCHEMA,
): RowSelection {
  checkNames(tables)
  const columns = checkConditions(where)
  const names = tables && new Set(tables.map((table) => table.toLowerCase()))
  const hasTable = (table: string): boolean => names?.has(table.toLowerCase()) ?? true
  let known: SchemaDescription | undefined
  const conditions = new Map<string, readonly Condition[]>()
  const conditionsOn = (table: string): readonly Condition[] => {
    const now = schema()
    if (now !== known) conditions.clear()
    known = now
    let found = conditions.get(table)
    if (found === undefined) {
      const described = now.tables.find(({ name }) => name.toLowerCase() === table.toLowerCase())
      found = where.map((condition) => conditionOn(described, condition))
      conditions.set(table, found)
    }
    return found
  }
  const meets = (table: string, values: RowValues, rowId: RowId): boolean =>
    where.length === 0 || conditionsOn(table).every((condition) => condition(values, rowId))
  const checkSchema = (): void => {
    const named = schema().tables.filter(({ name }) => hasTable(name))
    if (names !== undefined) for (const table of named) checkReports(table)
    const found = new Set(named.map(({ name }) => name.toLowerCase()))
    // Check the columns only if all named tables exist, because a missing table may later be created with any columns.
    if (names === undefined || names.isSubsetOf(found)) checkTables(named, columns)
  }
  if (names === undefined && where.length === 0) {
    return { hasTable, meets, select: (events) => events, check: () => {} }
  }
  const concerning = (events: readonly RowChange[]): RowChange[] =>
    events.flatMap((event): RowChange[] => {
      if (event.kind === 'schema') return event.tables.some(({ name }) => hasTable(name)) ? [event] : []
      const { table, before, after, rowId, oldRowId = rowId } = event
      if (!hasTable(table)) return []
      const was = before !== undefined && meets(table, before, oldRowId)
      const is = after !== undefined && meets(table, after, rowId)
      if (!was && !is) return []
      if (event.kind !== 'update' || was === is) return [event]
      return [{ ...event, kind: is ? 'enter' : 'leave' }]
    })
  let checked: SchemaDescription | undefined
  const select = (events: readonly RowChange[]): readonly RowChange[] => {
    const selected = concerning(events)
    // Validate the filter again after a schema change, or after the database was replaced.
    if (schema() !== checked) checkSchema()
    checked = schema()
    const isAll = selected.length === events.length && selected.every((event, i) => event === events[i])
    return isAll ? events : selected
  }
  return { hasTable, meets, select, check: checkSchema }
}

/** The selected tables that have rows to report. */
export function selectedTables({ tables }: SchemaDescription, { hasTable }: RowSelection): DescribedTable[] {
  return tables.filter(({ name, type, columns }) => type === 'table' && columns.length > 0 && hasTable(name))
}

/** Throws for a named table that would stay silent, whatever happens to its rows. */
function checkReports({ name, type }: DescribedTable): void {
  if (type === 'table') return
  const what = type === 'internal' ? 'an internal table' : type === 'view' ? 'a view' : 'a virtual table'
  throw invalidFilter(
    `${name} is ${what}, whose changes are not reported; subscribe to a query that reads it (\`live\`)`,
  )
}

/**
 * Throws if none of the tables can ever report a row that meets the conditions. `tables` are all the tables that the
 * filter selects.
 */
function checkTables(tables: readonly DescribedTable[], columns: readonly string[]): void {
  const reporting = tables.filter(({ type }) => type === 'table')
  if (reporting.length === 0) return
  if (reporting.some((table) => columns.every((column) => hasColumn(table, column)))) return
  const column = columns.find((one) => !reporting.some((table) => hasColumn(table, one)))
  if (column === undefined) throw invalidFilter('no watched table has all columns of the conditions')
  const generating = reporting.find(({ generated }) => generated.has(column.toLowerCase()))
  if (generating === undefined) throw invalidFilter(`no watched table has a column ${JSON.stringify(column)}`)
  throw invalidFilter(
    `${generating.name}.${column} is a generated column, which changes do not contain; use the columns it is made of, or subscribe to a query (\`live\`)`,
  )
}

function hasColumn({ rowId, comparisons, generated }: DescribedTable, column: string): boolean {
  const name = column.toLowerCase()
  return comparisons.has(name) || (rowId !== undefined && ROW_IDS.includes(name) && !generated.has(name))
}

function checkNames(tables: RowFilter['tables']): void {
  const isList =
    tables === undefined || (Array.isArray(tables) && tables.every((name) => typeof name === 'string'))
  if (!isList) throw invalidFilter('`tables` must be a list of names')
  if (tables?.length === 0) throw invalidFilter('`tables` is empty; omit it to watch all tables')
  if ((tables?.length ?? 0) > TABLES_MAX)
    throw invalidFilter(`more than ${TABLES_MAX} tables; omit them to watch all tables`)
}

const AS_ROW_ID: ColumnComparison = { affinity: 'number', collation: 'BINARY' }

/** Compiles a condition into a row predicate. If the table no longer exists, values are compared without conversion. */
function conditionOn(table: DescribedTable | undefined, condition: RowCondition): Condition {
  if ('or' in condition) {
    const alternatives = condition.or.map((all) => [all].flat().map((one) => conditionOn(table, one)))
    return (values, rowId) => alternatives.some((all) => all.every((meets) => meets(values, rowId)))
  }
  const { column } = condition
  const is = condition.is === 'in' ? '=' : condition.is
  const lower = column.toLowerCase()
  const canBeRowId = ROW_IDS.includes(lower)
  const comparison = table?.comparisons.get(lower) ?? (canBeRowId ? AS_ROW_ID : NO_AFFINITY)
  const wanted = [condition.value].flat().map((value) => convert(value, comparison))
  return (values, rowId) => {
    // Fast path: the filter almost always spells the column name in the same case as the table.
    const name = Object.hasOwn(values, column)
      ? column
      : Object.keys(values).find((candidate) => candidate.toLowerCase() === lower)
    const found = name !== undefined ? values[name] : canBeRowId ? rowId : undefined
    return found !== undefined && wanted.some((value) => comparisonHolds(found, is, value, comparison))
  }
}
