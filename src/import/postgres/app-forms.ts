/** Decides the form that an app writes into a column: by its ORM, or else by the column's declared type. */
import type { AppColumn, AppTool } from './app-schema.ts'
import type { SourceColumn } from './catalog.ts'
import { scaleOf } from './forms.ts'
import { isNumeric, plainMapping } from './mapping.ts'
import { isTime } from './time-forms.ts'

export interface AppForm {
  /** Undefined if nothing decides it. */
  readonly form: string | undefined
  /** Whether the app may be set to write another, so that a bare `--as FORM` overrides it. */
  readonly isDefault?: boolean
}

/** By Drizzle's column type and mode. A custom type can write anything. */
const DRIZZLE: Readonly<Record<string, string | undefined>> = {
  'SQLiteTimestamp timestamp': 'unixepoch',
  'SQLiteTimestamp timestamp_ms': 'unixepoch-ms',
  SQLiteTextJson: 'json',
  SQLiteBlobJson: 'json-blob',
  SQLiteBigInt: 'text-blob',
  SQLiteCustomColumn: undefined,
}

export function appFormOf(column: SourceColumn, target: AppColumn, tool: AppTool | undefined): AppForm {
  if (target.mode !== undefined && Object.hasOwn(DRIZZLE, target.mode)) return { form: DRIZZLE[target.mode] }
  if (tool === 'prisma' && target.type === 'DATETIME' && isTime(column))
    return { form: 'iso8601', isDefault: true }
  return { form: byDeclaredType(column, target) }
}

function byDeclaredType(column: SourceColumn, { type, affinity }: AppColumn): string | undefined {
  const { base, category } = column
  const holdsText = affinity === 'text' || affinity === 'none'
  if (/^JSONB?$/.test(type)) return 'json'
  if (base === 'date') return affinity === 'text' || type === 'DATE' ? 'date' : undefined
  if (base === 'time') return affinity === 'text' || type === 'TIME' ? 'text' : undefined
  // Even DATETIME does not say whether an app writes seconds, milliseconds, or one of many texts.
  if (isTime(column)) return undefined
  if (base === 'bool') return affinity === 'integer' || affinity === 'numeric' ? 'integer' : undefined
  if (base === 'bytea' || base === 'vector')
    return affinity === 'blob' || affinity === 'none' ? 'bytes' : undefined
  if (isNumeric(column) || category === 'N') {
    if (affinity === 'text' || affinity === 'real') return affinity
    const isWhole = isNumeric(column) ? scaleOf(column) === 0 : plainMapping(column)?.kind === 'integer'
    if (affinity === 'blob') return undefined
    // An INTEGER for decimals may be meant for minor units.
    return isWhole ? 'integer' : affinity === 'integer' ? undefined : 'real'
  }
  if (category === 'A' || category === 'C' || /^(?:jsonb?|hstore)$/.test(base))
    return holdsText ? 'json' : undefined
  // A type such as UUID or ENUM has NUMERIC affinity, but is meant for text.
  const isForNumbers = affinity !== 'numeric' || /^(?:NUM|DEC|BOOL|DATE|TIME)/.test(type)
  return holdsText || !isForNumbers ? 'text' : undefined
}
