/**
 * An in-memory cache of the limits in the database `_system`, which has one row per namespace and limit. Like
 * `KeyRing`, it is updated from the results of log entries, and never replaces a row with an older version.
 *
 * Default limits are not stored. They apply wherever there is no row, so every new namespace gets them automatically.
 * Namespaces created before limits existed must not get them, so finalizing the upgrade stores exemptions for those
 * namespaces before it raises the feature level.
 */
import { LIMIT_NAMES, type LimitChanges, type NamespaceLimits } from '../../api/index.ts'
import type { SqlResult } from '../../sql/index.ts'
import { LIMIT_COLUMNS, namedRows } from '../statements.ts'
import type { SystemStatement } from '../system-database.ts'

/**
 * Two sentinel values for a stored limit, both meaning unlimited. They are strings, so SQLite compares them as greater
 * than any number.
 */
const REMOVED = 'removed'
const EXEMPT = 'exempt'
/** The same as no row. The row stays for its version. Before feature level 7, members would read this as unlimited. */
const DEFAULT = 'default'

export const LIMITS_SCHEMA: SystemStatement = {
  sql: `CREATE TABLE IF NOT EXISTS limits (
    namespace TEXT, limit_name TEXT, amount ANY NOT NULL, version INTEGER NOT NULL DEFAULT 1,
    PRIMARY KEY (namespace, limit_name)
  ) STRICT, WITHOUT ROWID`,
  named: {},
}

/**
 * The statements that change limits. With `onlyLowers`, a stored limit can only decrease. The comparison runs when the
 * entry is applied, so the write cannot raise a limit that an operator has lowered concurrently.
 */
export function changeLimits(
  namespace: string,
  changes: LimitChanges,
  onlyLowers: boolean,
): SystemStatement[] {
  const sql = `INSERT INTO limits (namespace, limit_name, amount)
    SELECT :namespace, key, ifnull(value, '${REMOVED}') FROM json_each(:changes) WHERE true
    ON CONFLICT DO UPDATE SET amount = excluded.amount, version = version + 1
    ${onlyLowers ? 'WHERE excluded.amount < amount' : ''} RETURNING ${LIMIT_COLUMNS}`
  return [LIMITS_SCHEMA, { sql, named: { namespace, changes: JSON.stringify(changes) } }]
}

/** The statements that exempt namespaces from default limits. Each exemption is a pair of a namespace and a limit name. */
export function exempt(exemptions: readonly (readonly string[])[]): SystemStatement[] {
  const sql = `INSERT INTO limits (namespace, limit_name, amount)
    SELECT value ->> 0, value ->> 1, '${EXEMPT}' FROM json_each(:exemptions) WHERE true
    ON CONFLICT DO NOTHING RETURNING ${LIMIT_COLUMNS}`
  return [LIMITS_SCHEMA, { sql, named: { exemptions: JSON.stringify(exemptions) } }]
}

export class StoredLimits {
  /** The cached rows, by namespace and then by limit name. */
  readonly #rows = new Map<string, Map<string, { readonly amount: unknown; readonly version: number }>>()

  /** Updates the cached limits from result rows, ignoring rows of other tables. */
  learn(results: readonly SqlResult[]): void {
    for (const { namespace, limit_name: name, amount, version } of results.flatMap(namedRows)) {
      if (typeof name !== 'string') continue
      const rows = this.#rows.get(String(namespace)) ?? new Map()
      this.#rows.set(String(namespace), rows)
      if (Number(version) > (rows.get(name)?.version ?? 0))
        rows.set(name, { amount, version: Number(version) })
    }
  }

  forget(namespace: string): void {
    this.#rows.delete(namespace)
  }

  get namespaces(): Iterable<string> {
    return this.#rows.keys()
  }

  has(namespace: string): boolean {
    return this.#rows.has(namespace)
  }

  /**
   * Returns the namespace's effective value for each limit in `names`: the stored value, or else the default. Omits
   * those that are unlimited.
   */
  of(namespace: string, defaults: NamespaceLimits, names = LIMIT_NAMES): NamespaceLimits {
    const rows = this.#rows.get(namespace)
    const amounts = names.map((name) => {
      const amount = rows?.get(name)?.amount ?? DEFAULT
      return [name, amount === DEFAULT ? defaults[name] : amount]
    })
    return Object.fromEntries(amounts.filter(([, amount]) => typeof amount === 'number'))
  }

  isExempt(namespace: string, name: string): boolean {
    return this.#rows.get(namespace)?.get(name)?.amount === EXEMPT
  }
}
