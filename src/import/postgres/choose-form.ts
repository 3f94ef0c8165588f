/** Gives each column its form: the one that `--as` names, or that the app's schema decides, or the plain copy's. */
import { appFormOf } from './app-forms.ts'
import type { AppColumn, AppTool } from './app-schema.ts'
import type { SourceColumn } from './catalog.ts'
import type { PlannedColumn } from './columns.ts'
import { formMapping, formsOf, withNumbers } from './forms.ts'
import { isNumeric, plainMapping, text, UNPADDED } from './mapping.ts'
import { importFailed } from './source.ts'
import { isTime, timeForm } from './time-forms.ts'
import type { Exception, Mapping } from './types.ts'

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
/** Besides texts, booleans, enums and composite types, JSON keeps these as they are. */
const LIKE_JSON = /^(?:jsonb?|hstore|uuid|int[24]|float[48])$/

export function withForm(column: SourceColumn, { named, general, target }: ColumnChoices): PlannedColumn {
  const own = named === undefined ? undefined : formMapping(named, column)
  if (named !== undefined && own === undefined)
    throw importFailed(`${named} does not fit ${column.name}, which is ${column.declared}. ${advice(column)}`)
  const app = target && appFormOf(column, target, target.tool)
  // A time compares correctly only with times of its own form, and a plain copy cannot know the app's.
  const plain = column.base.startsWith('timestamp') ? undefined : plainMapping(column)
  const usual = app ? formMapping(app.form ?? '', column) : plain
  const isOpen = usual === undefined || app?.isDefault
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
  const obstacles = appObstacles(column, mapping, target, chosen !== undefined)
  return { ...column, mapping: fitted(mapping, column, target), obstacles }
}

/** What changes for the app whatever the values are. A form that `--as` has chosen is a decision already. */
function appObstacles(
  column: SourceColumn,
  { kind, form = '' }: Mapping,
  target: NonNullable<ColumnChoices['target']>,
  isChosen: boolean,
): PlannedColumn['obstacles'] {
  const { base, category, element, elementCategory, expression, sequence } = column
  const obstacles: PlannedColumn['obstacles'][number][] = []
  const change = (message: string): unknown => obstacles.push({ check: 'changed-values', message })
  if (!isChosen && isNumeric(column) && kind === 'real') {
    const message = `${target.type} holds binary floats, in which 0.30 - 0.10 is less than 0.20, and 12.50 is 12.5. Or make it an integer column of minor units`
    obstacles.push({ check: 'rounding', message })
  }
  if (base === 'citext' && !target.isCaseless) change('its case will matter. Or declare it COLLATE NOCASE')
  const [type, typeCategory] = category === 'A' ? [element, elementCategory] : [base, category]
  if (!isChosen && form.startsWith('json') && !LIKE_JSON.test(type) && !'SBEC'.includes(typeCategory))
    change(`JSON has no ${type}, so the app gets plain strings or numbers, which JavaScript may round`)
  if (elementCategory === 'E' && target.mapsEnums)
    change("the app gets an enum's stored values in it, not the names that @map gives them")
  // Prisma's client makes UUIDs itself.
  const isFilled = target.hasDefault || (target.tool === 'prisma' && base === 'uuid')
  if (
    (expression ?? sequence) !== null &&
    !column.isGenerated &&
    !isFilled &&
    !expression?.startsWith('NULL')
  ) {
    const message = sequence
      ? 'SQLite counts only in an INTEGER PRIMARY KEY, such as an Int @id'
      : `it was ${expression}`
    obstacles.push({ check: 'lost-defaults', message })
  }
  return obstacles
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
