/** The stored settings of a namespace, and the queries with which tools check its foreign keys. */
import { DebrosError, errorMessage } from '../../base/index.ts'
import { quoteString } from './quote.ts'

/** The names of the settings' PRAGMAs, in the order of sqlite/libsql/settings.c. */
export const STORED_SETTINGS = ['debros_foreign_keys', 'debros_extended_errors'] as const
export type StoredSetting = (typeof STORED_SETTINGS)[number]

type Result =
  | { readonly kind: 'rows'; readonly values: readonly (readonly unknown[])[] }
  | { readonly kind: 'error'; readonly message: string }
  | { readonly kind: 'write' | 'empty' }
type Query = (statements: readonly string[]) => Promise<readonly Result[]>

const CHILDREN = `SELECT DISTINCT t.name FROM sqlite_schema t, pragma_foreign_key_list(t.name) WHERE t.type = 'table'`

/** Whether the database declares foreign keys that are not enforced by default. */
export async function hasUnenforcedKeys(query: Query): Promise<boolean> {
  const [result] = await query([`${CHILDREN} AND NOT (SELECT * FROM pragma_foreign_keys) LIMIT 1`])
  return result?.kind === 'rows' && result.values.length > 0
}

export function unenforcedKeysWarning(namespace: string): { problem: string; next: string } {
  return {
    problem: `the namespace "${namespace}" declares foreign keys, but enforces them only for libSQL clients with full access`,
    next: `debros foreign-keys on --namespace ${namespace}`,
  }
}

export type KeyViolation = { readonly table: string } & (
  | { readonly parent: string; readonly rows: number }
  /** Why the table could not be checked. */
  | { readonly error: string }
)

/** Finds foreign key violations by scanning every table that has a foreign key, one at a time. */
export async function keyViolations(query: Query): Promise<KeyViolation[]> {
  const violations: KeyViolation[] = []
  const rowsOf = async (table: string, sql: string) => {
    const [result] = await query([sql])
    if (result?.kind === 'error') violations.push({ table, error: result.message })
    return result?.kind === 'rows' ? result.values : []
  }
  for (const table of (await rowsOf('sqlite_schema', CHILDREN)).map(String)) {
    const sql = `SELECT parent, count(*) FROM pragma_foreign_key_check(${quoteString(table)}) GROUP BY parent`
    for (const [parent, rows] of await rowsOf(table, sql))
      violations.push({ table, parent: String(parent), rows: Number(rows) })
  }
  return violations
}

export function describeViolation(violation: KeyViolation): string {
  if ('error' in violation) return `cannot be checked: ${violation.error}`
  const { rows, parent } = violation
  return `${rows.toLocaleString('en')} ${rows === 1 ? 'row' : 'rows'} without a parent in ${parent}`
}

export interface RestoreTarget {
  readonly query: Query
  /** Runs SQL as an import, which needs no further permission. */
  readonly run: (sql: string) => Promise<unknown>
  readonly note: (text: string) => unknown
  /** Whether to report violations, which scans every table that has a foreign key. */
  readonly checksKeys: boolean
}

/**
 * Runs an import, turns the namespace's settings back on, and reports foreign key violations. The settings are in the
 * database's header, which a SQLite file replaces.
 */
export async function keepingSettings<T extends { readonly kind: string } | undefined>(
  target: RestoreTarget,
  load: () => Promise<T>,
): Promise<T> {
  const { query, note } = target
  // A user may have the permission to import, but not to query.
  const before = await settingsOn(query).catch(async (error: unknown) => {
    const names = STORED_SETTINGS.join(' and ')
    await note(`Cannot read ${names}, which a SQLite file may turn off: ${errorMessage(error)}`)
    return undefined
  })
  const result = await (before?.size ? loadAndTurnOn(target, before, load) : load())
  if (before === undefined || !target.checksKeys || result?.kind === 'error') return result
  const reportingErrors: Query = (statements) =>
    query(statements).catch((error: unknown) => [{ kind: 'error', message: errorMessage(error) }])
  for (const violation of await keyViolations(reportingErrors))
    await note(`Foreign keys of ${violation.table}: ${describeViolation(violation)}.`)
  return result
}

async function loadAndTurnOn<T extends { readonly kind: string } | undefined>(
  target: RestoreTarget,
  before: Set<StoredSetting>,
  load: () => Promise<T>,
): Promise<T> {
  const advice = `the namespace's settings may be off. Run: ${turningOn(before)}`
  const result = await load().catch(async (error: unknown) => {
    // The import may still be running, and would then turn the settings off again.
    if (!(error instanceof DebrosError) || error.outcome !== 'not-applied')
      await target.note(`If the file was restored after all, ${advice}`)
    throw error
  })
  if (result?.kind === 'error') return result
  await turnBackOn(target, before).catch((cause: unknown) => {
    const message = `the file was restored, but ${advice} (${errorMessage(cause)})`
    throw new DebrosError('SQL_FAILED', message, { cause, outcome: 'applied' })
  })
  return result
}

async function turnBackOn({ query, run, note }: RestoreTarget, wanted: Set<StoredSetting>): Promise<void> {
  const lost = wanted.difference(await settingsOn(query))
  if (lost.size === 0) return
  await run(turningOn(lost))
  if (!lost.isSubsetOf(await settingsOn(query))) throw new Error('the PRAGMA failed')
  await note(`Turned ${[...lost].join(' and ')} back on, which the file had off.`)
}

/** Before feature level 6, and in rqlite, the PRAGMAs return no row. */
async function settingsOn(query: Query): Promise<Set<StoredSetting>> {
  const results = await query(STORED_SETTINGS.map((name) => `PRAGMA ${name}`))
  const values = results.map((result) => result.kind === 'rows' && Number(result.values[0]?.[0]) === 1)
  return new Set(STORED_SETTINGS.filter((_, at) => values[at]))
}

function turningOn(settings: Set<StoredSetting>): string {
  return [...settings].map((name) => `PRAGMA ${name} = ON;`).join(' ')
}
