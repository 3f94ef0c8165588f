/**
 * Determines which tables a query may read: those named in its text or in the views that it uses. Asking SQLite which
 * tables it opens would not be enough: depending on the current indexes, the planner skips tables that cannot affect
 * the result.
 */
import { namesIn } from '../portable/index.ts'
import type { SqlResult, SqlStatement } from '../types.ts'
import { RULES_TABLE } from './sql-filter.ts'

export interface TablesRead {
  /** The names of the tables that may be read, in lower case. */
  readonly names: ReadonlySet<string>
  /**
   * Whether the query may read tables whose changes are not reported: virtual tables (such as full-text indexes), their
   * shadow tables, and SQLite's own tables (such as the schema).
   */
  readonly isSilent: boolean
  /** Whether row-level security rules may use the clock, so that the visible rows can change without any commit. */
  readonly usesClock: boolean
}

/** The statements whose results `tablesRead` needs. */
export const TABLES_QUESTIONS: readonly SqlStatement[] = [
  'PRAGMA main.table_list',
  // Include vector indexes: `vector_top_k` names only the index, and the table is found through the index's definition.
  "SELECT name, sql FROM main.sqlite_schema WHERE type = 'view' OR (type = 'index' AND sql LIKE '%libsql_vector_idx%')",
].map((sql) => ({ sql, positional: [], named: {} }))

/**
 * The statements whose results `tablesRead` needs for a restricted caller. Read rules can refer to other tables, so
 * they are treated like view definitions. The last statement fails if there is no rules table, in which case the caller
 * can read nothing.
 */
export const RULED_QUESTIONS: readonly SqlStatement[] = [
  ...TABLES_QUESTIONS,
  { sql: "SELECT on_table, allow FROM main.debros_rules WHERE action = 'read'", positional: [], named: {} },
]

const SILENT_TYPES = new Set<unknown>(['virtual', 'shadow'])
/**
 * Matches SQL that may read the clock. Every date function call counts, because any argument could evaluate to 'now'. A
 * column named like such a function does not count.
 */
const CLOCK =
  /\bcurrent_(?:date|time|timestamp)\b|\b(?:date|time|datetime|julianday|unixepoch|strftime|timediff)["`\]]?\s*(?:\(|\/\*|--)/i
/**
 * Internal tables whose changes cannot be tracked. `debros_topics` is included because its contents can depend on its
 * insert rule, and only read rules are fetched.
 */
const INTERNAL = /^(?:sqlite_|pragma_|debros_topics$)/

export function tablesRead(
  sql: string,
  [list, views, rules]: readonly (
    | SqlResult
    | Pick<Extract<SqlResult, { kind: 'rows' }>, 'kind' | 'values'>
  )[],
): TablesRead {
  const names = namesIn(sql)
  if (rules !== undefined) names.add(RULES_TABLE)
  if (list?.kind !== 'rows' || views?.kind !== 'rows') return { names, isSilent: true, usesClock: false }
  // A name can have several SQL texts, because a view has both a definition and possibly a rule.
  const texts = new Map<string, readonly string[]>()
  for (const [name, text] of [...views.values, ...(rules?.kind === 'rows' ? rules.values : [])]) {
    const key = String(name).toLowerCase()
    texts.set(key, [...(texts.get(key) ?? []), String(text)])
  }
  let usesClock = false
  // Computes the transitive closure: the loop also visits names that it adds to the set.
  for (const name of names) {
    for (const text of texts.get(name) ?? []) {
      usesClock ||= rules !== undefined && CLOCK.test(text)
      for (const inside of namesIn(text)) names.add(inside)
    }
  }
  const silent = list.values.filter(([, , type]) => SILENT_TYPES.has(type)).map(([, name]) => String(name))
  const isSilent =
    silent.some((name) => names.has(name.toLowerCase())) || [...names].some((name) => INTERNAL.test(name))
  return { names, isSilent, usesClock }
}
