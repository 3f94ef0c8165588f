/** How a column's values travel from PostgreSQL to SQLite. */
import type { Codec } from './codecs.ts'
import type { Obstacle } from './obstacles.ts'

/** What SQLite's operators make of a value. A label is only compared for equality, and `other` not at all. */
export type Kind =
  | 'integer'
  | 'real'
  | 'boolean'
  | 'time'
  | 'text'
  | 'padded'
  | 'caseless'
  | 'label'
  | 'other'

/** Values that a mapping changes, or cannot hold. */
export interface Exception {
  readonly check: Obstacle['check']
  /** PostgreSQL's condition for such a value. */
  readonly when: (value: string) => string
  /** Completes "3 values have". */
  readonly what: string
}

export interface Mapping {
  readonly type: string
  readonly codec: Codec
  /** PostgreSQL's expression for the text of a value, which the codec reads. */
  readonly text: (value: string) => string
  readonly kind: Kind
  /** Its name for `--as`. */
  readonly form?: string
  /** An integer counts units of 10^-scale. */
  readonly scale?: number
  readonly collation?: string
  /** SQLite's expression for the current time. `modifiers` are for its date functions, and begin with a comma. */
  readonly now?: (modifiers: string) => string
  readonly note?: string
  readonly exceptions?: readonly Exception[]
}
