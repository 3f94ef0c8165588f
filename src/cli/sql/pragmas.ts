import { headOf, tokenName } from '../../sql/portable/index.ts'

/** PRAGMAs that affect later statements, and so must be resent with each request. */
const SESSION_PRAGMAS = new Set([
  'automatic_index',
  'case_sensitive_like',
  'defer_foreign_keys',
  'foreign_keys',
  'ignore_check_constraints',
  'legacy_alter_table',
  'recursive_triggers',
  'reverse_unordered_selects',
])
/** The session PRAGMA that SQLite resets at the end of each transaction. */
const UNTIL_COMMIT = 'defer_foreign_keys'

/**
 * The PRAGMAs set in this session. The user sees the shell as one SQLite connection, but a node gives each request a
 * fresh one, so the shell resends the PRAGMAs with every request.
 */
export class ConnectionSettings {
  readonly #settings = new Map<string, string>()

  /** The PRAGMA statements to prepend to each request. */
  get statements(): readonly string[] {
    return [...this.#settings.values()]
  }

  /** Updates the remembered PRAGMAs. Call this after each statement has run. */
  ran(sql: string): void {
    const name = settingOf(sql)
    if (name === undefined) this.#settings.delete(UNTIL_COMMIT)
    else this.#settings.set(name, sql)
  }
}

/** Returns the name of the PRAGMA that a statement sets, if it is one that must be resent. */
export function settingOf(sql: string): string | undefined {
  const [verb, first, second, ...rest] = headOf(sql, 5)
  if (verb !== 'PRAGMA') return undefined
  const [name, sign] = second === '.' ? rest : [first, second]
  const known = tokenName(name)
  return SESSION_PRAGMAS.has(known) && (sign === '=' || sign === '(') ? known : undefined
}
