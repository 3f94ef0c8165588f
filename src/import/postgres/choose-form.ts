/** Gives each column its form: the one that `--as` names, or that the app's schema decides, or the plain copy's. */
import { appFormOf } from './app-forms.ts'
import type { AppColumn, AppTool } from './app-schema.ts'
import type { SourceColumn } from './catalog.ts'
import type { PlannedColumn } from './columns.ts'
import { formMapping, formsOf, withNumbers } from './forms.ts'
import { type Exception, isNumeric, type Mapping, plainMapping, text, UNPADDED } from './mapping.ts'
import { importFailed } from './source.ts'
import { isTime, timeForm } from './time-forms.ts'

interface ColumnChoices {
  /** The form that `--as` gives this column by name. */
  readonly named: string | undefined
  /** The forms that `--as` gives without a column. */
  readonly general: readonly string[]
  /** Where it goes in an app's schema. */
  readonly target?: (AppColumn & { readonly tool: AppTool | undefined }) | undefined
}

const PADDED: Exception = {
  check: 'changed-values',
  when: (value) => `${value}::text <> format('%s', ${value})`,
  what: 'trailing spaces, which are dropped so that comparisons still match',
}
const UNSAFE: Exception = {
  check: 'changed-values',
  when: (value) => `${value} NOT BETWEEN -9007199254740991 AND 9007199254740991`,
  what: "a size beyond 2^53, which Drizzle reads only from blob({ mode: 'bigint' })",
}
const ENCODED_TWICE: Exception = {
  check: 'changed-values',
  when: (value) => `to_json(${value})::text ~ '^"[[{]'`,
  what: "JSON inside a JSON string, which Drizzle parses twice only on PostgreSQL. Unwrap it there with (column #>> '{}')::jsonb",
}

export function withForm(column: SourceColumn, { named, general, target }: ColumnChoices): PlannedColumn {
  const own = named === undefined ? undefined : formMapping(named, column)
  if (named !== undefined && own === undefined)
    throw importFailed(`${named} does not fit ${column.name}, which is ${column.declared}. ${advice(column)}`)
  const app = target && appFormOf(column, target, target.tool)
  const usual = app ? formMapping(app.form ?? '', column) : plainMapping(column)
  const isOpen = usual === undefined || (app ? app.isDefault : column.base.startsWith('timestamp'))
  const generals = general.map((name) =>
    isNumeric(column) ? formMapping(name, column) : timeForm(name, column),
  )
  const chosen = own ?? (isOpen ? generals.find(Boolean) : undefined)
  const mapping = chosen ?? usual
  if (mapping === undefined || (target && !holds(target, mapping, column))) {
    const message = `${column.declared}${target ? ` into ${target.type || 'a column without a type'}` : ''}. ${advice(column)}`
    return { ...column, mapping: text('other'), obstacles: [{ check: 'no-form', message }] }
  }
  if (target === undefined) return { ...column, mapping, obstacles: [] }
  const obstacles: PlannedColumn['obstacles'][number][] = []
  if (chosen === undefined && isNumeric(column) && mapping.kind === 'real') {
    const message = `${target.type} holds binary floats, in which 0.30 - 0.10 is less than 0.20. Or make it an integer column of minor units`
    obstacles.push({ check: 'rounding', message })
  }
  if (column.base === 'citext' && !target.isCaseless)
    obstacles.push({ check: 'changed-values', message: 'its case will matter. Or declare it COLLATE NOCASE' })
  return { ...column, mapping: fitted(mapping, column, target), obstacles }
}

function advice(column: SourceColumn): string {
  return `Choose from: ${formsOf(column).join(', ')}`
}

/** Whether the column's affinity leaves the values as they are. */
function holds({ affinity }: AppColumn, { type, form }: Mapping, column: SourceColumn): boolean {
  if (affinity === 'text') return type !== 'REAL'
  return (
    form !== 'text' || affinity === 'blob' || affinity === 'none' || isTime(column) || column.category !== 'N'
  )
}

function fitted(mapping: Mapping, { base, category }: SourceColumn, { affinity, mode }: AppColumn): Mapping {
  if (mapping.kind === 'padded') return { ...UNPADDED, exceptions: [PADDED] }
  if (mapping.form === 'json' && affinity === 'numeric' && category !== 'A') return withNumbers(mapping)
  if (/^SQLite(?:Text|Blob)Json$/.test(mode ?? '') && base.startsWith('json'))
    return { ...mapping, exceptions: [ENCODED_TWICE] }
  const isReadAsNumber = mode === 'SQLiteInteger' || mode?.startsWith('SQLiteNumeric')
  return base === 'int8' && isReadAsNumber ? { ...mapping, exceptions: [UNSAFE] } : mapping
}
