/** The options and the plan of a file's import, whatever its format. */
import type { CsvRow, ImportedValue } from './exports.ts'
import type { ImportColumn, ValueOptions } from './values.ts'

export interface HeaderOptions extends Pick<ValueOptions, 'from' | 'option'> {
  /** The table's writable columns. Undefined if the table does not exist. */
  readonly columns: readonly ImportColumn[] | undefined
  /** The number of leading rows that are neither header nor data. @default detected */
  readonly skip?: number | undefined
  /** The table's column for each of the file's; an empty name leaves one out. @default by heading, or by position */
  readonly into?: readonly string[] | undefined
}

export interface ImportLayout {
  readonly header: CsvRow | undefined
  /** The table's column for each of the file's, or undefined for one that is left out. */
  readonly targets: readonly (ImportColumn | undefined)[]
}

export interface ImportOptions extends HeaderOptions, ValueOptions {
  /** The file's name. A known extension decides the format. */
  readonly fileName?: string | undefined
  /** For the `rqlite` shell: a CSV's new columns are TEXT, spaces stay, and short rows are padded. */
  readonly actsAsRqlite?: boolean | undefined
  /** The field separator. @default detected */
  readonly separator?: string | undefined
  /** The encoding of a file without a byte-order mark. @default utf-8 */
  readonly encoding?: string | undefined
}

export interface ImportPlan extends ImportLayout {
  /** Whether the table has to be created. */
  readonly isNew: boolean
  readonly separator: string
  readonly count: number
  readonly preview: readonly ImportedRow[]
  readonly notes: readonly string[]
  /** Reasons not to import without the user's consent. */
  readonly doubts: readonly string[]
  rows(): AsyncGenerator<ImportedRow>
}

export interface ImportedRow {
  readonly line: number
  /** One value for each of `targets`. */
  readonly values: readonly ImportedValue[]
}
