/** What stops an import until the user has decided. */

/** The losses that `--allow` accepts. */
export const LOSSES = [
  'lost-constraints',
  'lost-columns',
  'lost-defaults',
  'lost-fractions',
  'rounding',
  'changed-values',
  'unfilled-indexes',
  'time-forms',
] as const

export type Loss = (typeof LOSSES)[number]

export interface Obstacle {
  /** A column without a form needs `--as`, and a table that the app's schema lacks needs `--exclude`. */
  readonly check: Loss | 'no-form' | 'lost-tables'
  /** A table, column, constraint, index, or line of the app's code. */
  readonly subject: string
  readonly message: string
}
