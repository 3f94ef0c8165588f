/** Takes one look at all values of a table, and counts those that their columns' forms would change. */
import { quoteIdentifier } from '../../sql/portable/index.ts'
import type { SourceColumn } from './catalog.ts'
import { scaleOf } from './forms.ts'
import { isNumeric } from './mapping.ts'
import type { Obstacle } from './obstacles.ts'
import type { PostgresSource } from './source.ts'
import type { Mapping } from './types.ts'

export interface PlannedColumn extends SourceColumn {
  readonly mapping: Mapping
  readonly obstacles: readonly Omit<Obstacle, 'subject'>[]
  /** Whether SQLite generates its values, which are then only checked. */
  readonly isComputed?: boolean
}

export interface SurveyedTable {
  readonly rows: number
  /** The least that its values take in SQLite. */
  readonly bytesMin: number
  readonly columns: readonly PlannedColumn[]
}

const HAS_LENGTH = new Set(['text', 'varchar', 'bytea'])

export function countOf(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${count === 1 ? `${noun} has` : `${noun}s have`}`
}

export async function surveyTable(
  source: PostgresSource,
  from: string,
  columns: readonly PlannedColumn[],
): Promise<SurveyedTable> {
  const aggregates: string[] = []
  let totals: readonly string[] = []
  const ask = (aggregate: string): (() => number) => {
    const at = aggregates.push(aggregate) - 1
    return () => Number(totals[at])
  }
  const rows = ask('count(*)')
  const questions = columns.map((column) => {
    const value = quoteIdentifier(column.name)
    return {
      column,
      exceptions: (column.mapping.exceptions ?? []).map(({ when, ...rest }) => ({
        ...rest,
        found: ask(`count(*) FILTER (WHERE ${when(value)})`),
      })),
      bytes: HAS_LENGTH.has(column.base) ? ask(`coalesce(sum(octet_length(${value})), 0)`) : rows,
    }
  })
  const [row] = await source.rows<{ totals: string[] }>(
    `SELECT ARRAY[${aggregates.join()}]::text[] AS totals FROM ${from}`,
  )
  totals = row?.totals ?? []
  const surveyed = questions.map(({ column, exceptions }) => {
    const found = exceptions
      .filter(({ found }) => found() > 0)
      .map(({ check, found, what }) => ({ check, message: `${countOf(found(), 'value')} ${what}` }))
    return { ...column, obstacles: [...column.obstacles, ...found] }
  })
  return { rows: rows(), bytesMin: questions.reduce((sum, { bytes }) => sum + bytes(), 0), columns: surveyed }
}

export function columnsAt({ columns }: SurveyedTable, numbers: readonly number[]): PlannedColumn[] {
  return numbers.flatMap((number) => columns.find((column) => column.number === number) ?? [])
}

/** Whether values that are equal in PostgreSQL can have different texts in the copy. */
export function hasSpellings(column: PlannedColumn): boolean {
  return (
    column.base === 'jsonb' || (isNumeric(column) && column.mapping.type === 'TEXT' && scaleOf(column) !== 0)
  )
}

export function listOf(columns: readonly PlannedColumn[]): string {
  return columns.map(({ name }) => quoteIdentifier(name)).join(', ')
}
