/** Decides what an import does with each table, and collects all that the user must decide first. */
import { foldCase } from '../../sql/portable/index.ts'
import { planIntoApp } from './app-plan.ts'
import type { AppSchema, AppTable } from './app-schema.ts'
import { type ChosenTable, readCatalog, type SourceCatalog, type SourceColumn } from './catalog.ts'
import { withForm } from './choose-form.ts'
import { type PlannedColumn, surveyTable } from './columns.ts'
import { UNPADDED } from './mapping.ts'
import { planPlainCopy, RESERVED_NAME } from './plain-plan.ts'
import { type NamedTable, PlanNotes, type PostgresPlan } from './plan-notes.ts'
import { type Selection, selectTables } from './selection.ts'
import { importFailed, type PostgresSource } from './source.ts'

export interface PlanOptions extends Selection {
  /** From `--as`. Without `column`, it is for every time or decimal that needs it. */
  readonly forms: readonly { readonly column?: string | undefined; readonly form: string }[]
  /** Undefined for a plain copy. */
  readonly app: AppSchema | undefined
}

/** Begins the source's snapshot, from which the rows must be read too. */
export async function planPostgresImport(
  source: PostgresSource,
  options: PlanOptions,
): Promise<PostgresPlan> {
  const { app, schemas, forms } = options
  const notes = new PlanNotes(source)
  const chosen = await selectTables(source, { ...options, skipsAllHistory: app !== undefined }, notes)
  // An app has read intervals in PostgreSQL's usual style.
  if (app !== undefined) await source.rows("SET LOCAL IntervalStyle = 'postgres'")
  const catalog = await readCatalog(source, schemas, chosen)
  const tables = new Map<number, NamedTable>()
  const unused = new Set(forms.flatMap(({ column }) => column ?? []))
  for (const table of chosen) {
    const qualified =
      table.schema === 'public' || schemas.length === 1 ? table.name : `${table.schema}_${table.name}`
    const target = app?.tables.get(foldCase(qualified)) ?? app?.tables.get(foldCase(table.name))
    const name = target?.name ?? qualified
    const all = catalog.columns.filter((column) => column.table === table.oid)
    checkNames(table, name, all, [...tables.values()])
    if (app !== undefined && target === undefined) {
      notes.stop('lost-tables', table.label, `it has ${await notes.count(table, 'true', 'row')}`)
      continue
    }
    const columns: PlannedColumn[] = []
    for (const column of all) {
      const labels = [
        `${name}.${column.name}`,
        `${table.label}.${column.name}`,
        `${table.schema}.${table.name}.${column.name}`,
      ]
      for (const label of labels) unused.delete(label)
      const named = forms.findLast((one) => labels.includes(one.column ?? ''))?.form
      columns.push(...(await planColumn(column, { table, target, named, options, catalog, notes })))
    }
    const surveyed = await surveyTable(source, table.from, columns)
    for (const column of surveyed.columns)
      for (const { check, message } of column.obstacles) notes.stop(check, `${name}.${column.name}`, message)
    tables.set(table.oid, { ...surveyed, source: table, name })
  }
  if (unused.size > 0)
    throw importFailed(`--as names ${[...unused].join(', ')}, but no such column is imported`)
  const planning = { source, catalog, tables, notes }
  const planned = app ? await planIntoApp(planning, app) : await planPlainCopy(planning)
  return { ...planned, ...notes.finish(catalog, chosen) }
}

interface ColumnPlanning {
  readonly table: ChosenTable
  readonly target: AppTable | undefined
  readonly named: string | undefined
  readonly options: PlanOptions
  readonly catalog: SourceCatalog
  readonly notes: PlanNotes
}

/** Returns nothing for a column that is not copied. */
async function planColumn(column: SourceColumn, planning: ColumnPlanning): Promise<PlannedColumn[]> {
  const { table, target, named, options, catalog, notes } = planning
  const general = options.forms.flatMap((one) => (one.column === undefined ? one.form : []))
  if (target === undefined) {
    const planned = withForm(column, { named, general })
    const isUnpadded = planned.mapping.kind === 'padded' && refersToUnpadded(column, catalog)
    return [isUnpadded ? { ...planned, mapping: { ...UNPADDED, collation: 'RTRIM' } } : planned]
  }
  const into = target.columns.find(({ name }) => foldCase(name) === foldCase(column.name))
  if (into === undefined || (into.isGenerated && !column.isGenerated)) {
    await notes.loseColumn(table, column.name)
    return []
  }
  const planned = withForm(column, { named, general, target: { ...into, tool: options.app?.tool } })
  // Binary floats cannot be expected to compute the same digits.
  return into.isGenerated && planned.mapping.kind === 'real'
    ? []
    : [{ ...planned, isComputed: into.isGenerated }]
}

/** PostgreSQL ignores a `char`'s padding when it looks for a `varchar` parent, but SQLite follows the parent. */
function refersToUnpadded({ table, number }: SourceColumn, { constraints, columns }: SourceCatalog): boolean {
  return constraints.some((key) => {
    const at = key.table === table && key.kind === 'f' ? key.columns.indexOf(number) : -1
    const parent = columns.find(
      (one) => at >= 0 && one.table === key.parent && one.number === key.parentColumns[at],
    )
    return parent !== undefined && parent.base !== 'bpchar'
  })
}

function checkNames(
  { reference }: ChosenTable,
  name: string,
  columns: readonly SourceColumn[],
  others: readonly NamedTable[],
): void {
  const problem =
    (RESERVED_NAME.test(name) && 'its name is reserved') ||
    (others.some((other) => foldCase(other.name) === foldCase(name)) &&
      `another table is named ${name} too, if case is ignored`) ||
    (columns.length === 0 && 'it has no columns') ||
    (new Set(columns.map((column) => foldCase(column.name))).size < columns.length &&
      'two of its columns differ only in case')
  if (problem)
    throw importFailed(
      `${reference} cannot be imported: ${problem}. Change it, or leave it out with --exclude`,
    )
}
