/** The reasons to stop before applying migrations. `--allow` takes these names. */
export const MIGRATION_CHECKS = [
  'lost-rows',
  'lost-columns',
  'changed-values',
  'renumbered-rows',
  'lost-triggers',
  'lost-unique',
  'lost-vector',
  'lost-indexes',
  'broken-views',
  'broken-triggers',
  'broken-rules',
  'foreign-keys',
  'changed',
  'missing',
  'out-of-order',
  'unknown-history',
] as const

/** With `"strict": false` in debros.json, these only warn. */
export const STRICT_CHECKS = ['lost-columns'] as const

export interface MigrationFinding {
  readonly check: (typeof MIGRATION_CHECKS)[number]
  readonly migration: string
  readonly message: string
}
