/**
 * Determines which actions the row-level security rules allow, and which rules are broken, by compiling a probe
 * statement for each action. Reads no rows.
 */
import { detailsOf, type SqlFailure } from '../../base/index.ts'
import { quoteIdentifier } from './quote.ts'
import type { RowCaller } from './row-caller.ts'

type SqlResult =
  | { readonly kind: 'rows'; readonly values: readonly (readonly unknown[])[] }
  | ({ readonly kind: 'error' } & SqlFailure)
  | { readonly kind: 'write' | 'empty' }

const TOPICS = 'debros_topics'
/** The query that lists the row-level security rules. It fails if the rules table does not exist yet. */
const RULES = `SELECT name, action, allow FROM debros_rules
  JOIN (SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') UNION SELECT '${TOPICS}') ON name = on_table COLLATE NOCASE ORDER BY name`

/** A probe statement for each action. The writes are compiled but never run, because they are sent as queries. */
const TRIALS = {
  read: (table: string) => `SELECT 1 FROM ${table} LIMIT 0`,
  insert: (table: string) => `INSERT INTO ${table} DEFAULT VALUES`,
  // Sets all columns, because a view's trigger may cover only some of them.
  update: (table: string, columns: readonly string[]) =>
    `UPDATE ${table} SET ${columns.map((column) => `${column} = ${column}`).join()}`,
  delete: (table: string) => `DELETE FROM ${table}`,
} as const
const ACTIONS = Object.keys(TRIALS) as readonly (keyof typeof TRIALS)[]

interface TriedRules {
  /** A table or a view. */
  readonly table: string
  /** The rules as they were written, by action. */
  readonly rules: Readonly<Record<string, string>>
  readonly may: readonly string[]
  readonly problems: readonly string[]
}

/**
 * Reports what `caller` may do on each table or view that has rules. `query` must run its statements as the given
 * caller, or as the owner if none is given.
 */
export async function tryRules(
  query: (statements: readonly string[], caller?: RowCaller) => Promise<readonly SqlResult[]>,
  caller: RowCaller,
): Promise<readonly TriedRules[]> {
  const tried: TriedRules[] = []
  for (const [table, own] of Map.groupBy(await firstRows(RULES), ([name]) => String(name))) {
    const rules = Object.fromEntries(own.map(([, action, allow]) => [String(action), String(allow)]))
    const described = await firstRows(`PRAGMA main.table_xinfo(${quoteIdentifier(table)})`)
    const columns = described
      .filter((column) => column[6] === 0)
      .map(([, name]) => quoteIdentifier(String(name)))
    // A view that reports no columns is broken. Probe only `read`, whose error gives the reason.
    const actions = columns.length === 0 ? (['read'] as const) : ACTIONS.filter((action) => action in rules)
    const results = await query(
      actions.map((action) =>
        table === TOPICS
          ? `SELECT 1 FROM ${TOPICS}(NULL, '${action}')`
          : TRIALS[action](quoteIdentifier(table), columns),
      ),
      caller,
    )
    const errors = results.map((one) =>
      one.kind === 'error' && detailsOf(one).reason !== 'write-in-query' ? one : undefined,
    )
    const problems = errors.flatMap((one) => (one && detailsOf(one).reason !== 'denied' ? [one.message] : []))
    tried.push({
      table,
      rules,
      may: actions.filter((_, i) => errors[i] === undefined),
      problems: [...new Set(problems)],
    })
  }
  return tried

  async function firstRows(sql: string) {
    const [result] = await query([sql])
    return result?.kind === 'rows' ? result.values : []
  }
}
