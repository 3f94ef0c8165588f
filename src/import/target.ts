/**
 * What the target's schema means for the import of a file. Loading a SQL script has no size limit, but it cannot defer foreign
 * keys, and has no result per statement. So a table that needs either gets an ordinary transaction, if the rows fit.
 */

import { quoteString, wordsOf } from '../sql/portable/index.ts'
import type { ImportStatement } from './statements.ts'

export interface ImportTarget {
  /** SQLite does not count the rows that a view's triggers write. */
  readonly isView: boolean
  readonly maySkip: boolean
  readonly mayReplace: boolean
  readonly referencesItself: boolean
}

export async function readImportTarget(
  table: string,
  query: (sql: string) => Promise<readonly (readonly unknown[])[]>,
): Promise<ImportTarget> {
  const name = quoteString(table)
  const rows = await query(`SELECT type, sql FROM sqlite_schema WHERE tbl_name = ${name} COLLATE NOCASE
    UNION ALL SELECT 'self', '' FROM pragma_foreign_key_list(${name}) WHERE "table" = ${name} COLLATE NOCASE`)
  const words = rows.flatMap(([, sql]) => wordsOf(String(sql)).flatMap(({ word }) => word || [])).join(' ')
  const isView = rows.some(([type]) => type === 'view')
  return {
    isView,
    maySkip: !isView && /\b(?:conflict|raise) ignore\b/.test(words),
    mayReplace: /(?<!\bnull) on conflict replace\b/.test(words),
    referencesItself: rows.some(([type]) => type === 'self'),
  }
}

export function prefersTransaction({ maySkip, referencesItself }: ImportTarget): boolean {
  return maySkip || referencesItself
}

export interface ImportStep {
  readonly sql: string
  /** "line 2" or "lines 2 to 5" of the file. Undefined unless the statement inserts rows. */
  readonly lines?: string
}

const INSERTS_MAX = 5_000

/**
 * The statements of an ordinary transaction. Inserts are merged to stay within {@link INSERTS_MAX}. Each gets as few rows
 * as possible, so that an error points to a narrow range of lines.
 */
export function importSteps(target: ImportTarget, all: readonly ImportStatement[]): ImportStep[] {
  const steps: ImportStep[] = all.filter(({ line }) => line === undefined)
  const inserts = all.slice(steps.length)
  // Not for other tables, because a deferred violation has no line.
  if (target.referencesItself) steps.push({ sql: 'PRAGMA defer_foreign_keys = ON' })
  const size = Math.ceil(inserts.length / INSERTS_MAX)
  const headLength = wordsOf(inserts[0]?.sql ?? '').find(({ word }) => word === 'values')?.end
  for (let from = 0; from < inserts.length; from += size) {
    const rows = inserts.slice(from, from + size)
    const lines =
      rows.length === 1 ? `line ${rows[0]?.line}` : `lines ${rows[0]?.line} to ${rows.at(-1)?.line}`
    steps.push({ lines, sql: rows.map(({ sql }, i) => (i === 0 ? sql : sql.slice(headLength))).join() })
  }
  return steps
}

/** Adds advice to the error of a loaded script, whose foreign keys could not be deferred. */
export function explainLoadError({ referencesItself }: ImportTarget, message: string): string {
  return referencesItself && message.includes('FOREIGN KEY constraint failed')
    ? `${message}; if a parent is later in the file, move it above its children, or declare the key DEFERRABLE INITIALLY DEFERRED`
    : message
}

/** Describes the import of `sent` rows, of which SQLite counted `inserted`. `caveats` is empty, or begins with "; ". */
export function importSummary(
  { isView, maySkip, mayReplace }: ImportTarget,
  sent: number,
  inserted: number | undefined,
): { readonly rows: string; readonly caveats: string } {
  const rows = (count: number): string => `${count.toLocaleString('en')} ${count === 1 ? 'row' : 'rows'}`
  const replaced = mayReplace ? '; any rows with the same key are replaced' : ''
  const atMost = `up to ${rows(sent)}`
  if (isView) return { rows: atMost, caveats: "; the view's triggers decide what is stored" }
  if (!maySkip || inserted === sent) return { rows: rows(sent), caveats: replaced }
  const cause = `ON CONFLICT IGNORE or a trigger${replaced}`
  return inserted === undefined
    ? { rows: atMost, caveats: `; this includes any skipped by ${cause}` }
    : { rows: rows(inserted), caveats: `; ${rows(sent - inserted)} skipped by ${cause}` }
}
