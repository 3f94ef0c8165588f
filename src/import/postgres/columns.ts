/** Decides each column's type and default, from the catalog and from one look at all its values. */
import { quoteIdentifier, quoteString } from '../../sql/portable/index.ts'
import type { SourceColumn, SourceTable } from './catalog.ts'
import { isNumeric, type Mapping, mappingOf, numericConditions } from './mapping.ts'
import type { PostgresSource } from './source.ts'

export interface PlannedColumn extends SourceColumn {
  readonly mapping: Mapping
  /** SQLite's expression. Undefined if there is none, or it cannot be carried over. */
  readonly default: string | undefined
  readonly notes: readonly string[]
  /** Whether values that are equal in PostgreSQL may differ in SQLite, like 1.5 and 1.50 as text. */
  readonly comparesDifferently: boolean
}

export interface SurveyedTable {
  readonly rows: number
  /** The least that its values take in SQLite. */
  readonly bytesMin: number
  readonly columns: readonly PlannedColumn[]
}

const UNSURVEYED = { hasValues: false, areWhole: true, areExact: true }
const HAS_LENGTH = new Set(['text', 'varchar', 'bytea'])
const NOW = String.raw`(?:now|(?:transaction|statement|clock)_timestamp)\(\)|(?:CURRENT_(?:TIMESTAMP|TIME|DATE)|LOCALTIME(?:STAMP)?)(?:\(\d\))?|\('now'::text\)::date`
/** PostgreSQL prints expressions in a normal form. */
const CURRENT_TIME = new RegExp(
  String.raw`^\(?(?:${NOW}|timezone\('utc'::text, (?:${NOW})\)|(?:${NOW}) AT TIME ZONE 'utc'::text)\)?(?:::date)?$`,
  'i',
)
const RANDOM_UUID = /^\(?(?:\w+\.)?(?:gen_random_uuid|uuid_generate_v4|uuidv4)\(\)(?:\)::text)?$/
const UUID_V4 = `(lower(printf('%s-%s-4%.3s-%.1s%.3s-%s', hex(randomblob(4)), hex(randomblob(2)), hex(randomblob(2)), substr('89ab', 1 + (random() & 3)), hex(randomblob(2)), hex(randomblob(6)))))`

/** A parent of old-style inheritance has rows of its own, and its heirs are tables of their own. */
export function rowSourceOf({ reference, isPartitioned }: SourceTable): string {
  return isPartitioned ? reference : `ONLY ${reference}`
}

export async function surveyTable(
  source: PostgresSource,
  table: SourceTable,
  columns: readonly SourceColumn[],
): Promise<SurveyedTable> {
  const aggregates: string[] = []
  let totals: readonly string[] = []
  const ask = (aggregate: string): (() => number) => {
    const at = aggregates.push(aggregate) - 1
    return () => Number(totals[at])
  }
  const count = (condition: string) => ask(`count(*) FILTER (WHERE ${condition})`)
  const rows = ask('count(*)')
  const questions = columns.map((column) => {
    const value = quoteIdentifier(column.name)
    const { exceptions = [] } = mappingOf(column, UNSURVEYED)
    return {
      column,
      numeric: isNumeric(column) ? [`${value} IS NOT NULL`, ...numericConditions(value)].map(count) : [],
      exceptions: exceptions.map(({ when, what }) => ({ what, found: count(when(value)) })),
      bytes: HAS_LENGTH.has(column.base) ? ask(`coalesce(sum(octet_length(${value})), 0)`) : rows,
    }
  })
  const [row] = await source.rows<{ totals: string[] }>(
    `SELECT ARRAY[${aggregates.join()}]::text[] AS totals FROM ${rowSourceOf(table)}`,
  )
  totals = row?.totals ?? []
  const planned: PlannedColumn[] = []
  for (const { column, numeric, exceptions } of questions) {
    const [values, fractions, inexact] = numeric.map((found) => found())
    const mapping = mappingOf(column, {
      hasValues: values !== 0,
      areWhole: fractions === 0,
      areExact: inexact === 0,
    })
    const notes = [
      mapping.note,
      column.hasLooseCollation && 'compares exactly, without its collation',
      column.isGenerated && 'keeps its values, but is no longer computed',
      ...exceptions.map(({ found, what }) => found() > 0 && `${found()} ${what}`),
    ].filter((note) => typeof note === 'string')
    const comparesDifferently =
      column.hasLooseCollation ||
      (isNumeric(column) && mapping.type === 'TEXT') ||
      (column.base === 'citext' && exceptions.some(({ found }) => found() > 0))
    planned.push({
      ...column,
      mapping,
      notes,
      comparesDifferently,
      default: await defaultOf(source, column, mapping),
    })
  }
  return { rows: rows(), bytesMin: questions.reduce((sum, { bytes }) => sum + bytes(), 0), columns: planned }
}

async function defaultOf(
  source: PostgresSource,
  column: SourceColumn,
  mapping: Mapping,
): Promise<string | undefined> {
  const { expression, isGenerated, isConstant, declared } = column
  if (expression === null || isGenerated) return undefined
  if (RANDOM_UUID.test(expression)) return UUID_V4
  if (mapping.clock !== undefined && CURRENT_TIME.test(expression)) {
    const isDay = /date$/i.test(expression)
    return `(strftime('${mapping.clock}', 'now'${isDay ? ", 'start of day'" : ''}))`
  }
  if (!isConstant) return undefined
  const value = `((${expression})::${declared})`
  // The column's type was chosen for its values, and need not fit its default.
  const text = await source.tryValue(
    `SELECT ${isNumeric(column) ? `${value}::numeric` : mapping.text(value)}`,
  )
  if (text === undefined || text === null) return text === null ? 'NULL' : undefined
  if (isNumeric(column)) return mapping.type !== 'TEXT' && /\d$/.test(text) ? text : quoteString(text)
  const decoded = mapping.codec.decode(text)
  if (typeof decoded === 'string') return quoteString(decoded)
  if (decoded instanceof Uint8Array) return `x'${Buffer.from(decoded).toString('hex')}'`
  return String(typeof decoded === 'object' ? decoded?.real : decoded).replace('Infinity', '9e999')
}
