/**
 * Determines which tables a query may read: those that its text names, and those named by its views. SQLite itself could
 * tell which ones it opens, but that depends on the indexes: it leaves out a table whose rows cannot matter at present.
 */
import { namesIn } from '../portable/index.ts'
import type { SqlResult, SqlStatement } from '../types.ts'
import { RULES_TABLE } from './sql-filter.ts'

export interface TablesRead {
  /** In lower case. */
  readonly names: ReadonlySet<string>
  /**
   * Whether the query may read tables whose changes are not reported: virtual tables (such as full-text indexes), their
   * shadow tables, and SQLite's own tables (such as the schema).
   */
  readonly isSilent: boolean
  /** The rules may allow other rows as time passes, without any commit. */
  readonly usesClock: boolean
}

/** The statements whose results `tablesRead` needs. */
export const TABLES_QUESTIONS: readonly SqlStatement[] = [
  'PRAGMA main.table_list',
  // `vector_top_k` names an index, whose definition names the table.
  "SELECT name, sql FROM main.sqlite_schema WHERE type = 'view' OR (type = 'index' AND sql LIKE '%libsql_vector_idx%')",
].map((sql) => ({ sql, positional: [], named: {} }))

/**
 * The same for a restricted caller. Rules can read tables, so they are treated like view definitions. Without a rules
 * table this fails, and then nothing can be read.
 */
export const RULED_QUESTIONS: readonly SqlStatement[] = [
  ...TABLES_QUESTIONS,
  { sql: "SELECT on_table, allow FROM main.debros_rules WHERE action = 'read'", positional: [], named: {} },
]

const SILENT_TYPES = new Set<unknown>(['virtual', 'shadow'])
/** Any argument can be 'now', so every call counts. A column with such a name does not. */
const CLOCK =
  /\bcurrent_(?:date|time|timestamp)\b|\b(?:date|time|datetime|julianday|unixepoch|strftime|timediff)["`\]]?\s*(?:\(|\/\*|--)/i
/** `debros_topics` can depend on its insert rule, which the queries above do not fetch. */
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
  // A view can have a rule, too.
  const texts = new Map<string, readonly string[]>()
  for (const [name, text] of [...views.values, ...(rules?.kind === 'rows' ? rules.values : [])]) {
    const key = String(name).toLowerCase()
    texts.set(key, [...(texts.get(key) ?? []), String(text)])
  }
  let usesClock = false
  // Also visits names added during the loop.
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
