/**
 * Reads the facts about a database that a dry run compares before and after each migration. All names are in lower
 * case.
 */
import { foldCase, quoteIdentifier, quoteString, RULE_CHECK, wordsOf } from '../../sql/portable/index.ts'
import type { MigrationConnection } from './connection.ts'

export interface DatabaseSurvey {
  /** The row count of each table. Views have 0. */
  readonly rows: ReadonlyMap<string, number>
  /** For each table, the number of foreign key violations, or the error that prevented the check. */
  readonly violations: ReadonlyMap<string, number | string>
  /** The table of each trigger. */
  readonly triggers: ReadonlyMap<string, string>
  readonly brokenRules: readonly Record<'table' | 'action' | 'problem', string>[]
  /**
   * The probe statements that do not compile. A failing SELECT indicates a broken view; any other verb, a broken
   * trigger.
   */
  readonly failures: readonly Record<'table' | 'verb' | 'problem', string>[]
  readonly columns: ReadonlyMap<string, readonly string[]>
  readonly indexes: readonly SurveyedIndex[]
  /** The vector indexes by name. These are not in `indexes`. */
  readonly vectorIndexes: ReadonlyMap<string, VectorIndex>
  readonly hasCounters: boolean
}

type VectorIndex = Readonly<Record<'table' | 'column' | 'metric', string>>

interface SurveyedIndex extends Readonly<Record<'table' | 'name' | 'origin', string>> {
  readonly unique: number
  readonly partial: number
  /** The indexed columns, with null for an indexed expression. */
  readonly columns: readonly (string | null)[]
}

const TABLES = `SELECT lower(name) AS name, type FROM pragma_table_list
  WHERE schema = 'main' AND type != 'shadow' AND name NOT GLOB 'sqlite_*'
    AND name NOT IN ('debros_rules', 'debros_migrations', '__drizzle_migrations')`
const TRIGGERS =
  "SELECT lower(name) AS name, lower(tbl_name) AS owner FROM sqlite_schema WHERE type = 'trigger'"
const COLUMNS = `SELECT lower(t.name) AS owner, lower(c.name) AS name FROM sqlite_schema t, pragma_table_xinfo(t.name) c
  WHERE t.type = 'table' AND t.rootpage > 0`
const INDEXES = `SELECT lower(t.name) AS "table", lower(i.name) AS name, origin, i."unique", partial,
    (SELECT json_group_array(lower(name)) FROM pragma_index_info(i.name)) AS list
  FROM sqlite_schema t, pragma_index_list(t.name) i WHERE t.type = 'table'`
const DEFINITIONS =
  "SELECT lower(name) AS name, lower(tbl_name) AS owner, sql FROM sqlite_schema WHERE type = 'index'"
const COUNTERS = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'"

export async function surveyDatabase(connection: MigrationConnection): Promise<DatabaseSurvey> {
  const all = await connection.rows<{ name: string; type: string }>(TABLES)
  const tables = all.filter(({ type }) => type !== 'view').map(({ name }) => name)
  const count = async (source: (table: string) => string) => {
    const counts = await connection.counts(tables.map((table) => `SELECT count(*) FROM ${source(table)}`))
    return new Map(tables.map((table, at) => [table, counts[at] ?? 0]))
  }
  const rows = await count(quoteIdentifier)
  const triggers = await connection.rows<{ name: string; owner: string }>(TRIGGERS)
  const rules = await connection.rows<DatabaseSurvey['brokenRules'][number]>(RULE_CHECK)
  const views = all.filter(({ type }) => type === 'view').map(({ name }) => name)
  const columns = Map.groupBy(
    await connection.rows<{ name: string; owner: string }>(COLUMNS),
    ({ owner }) => owner,
  )
  const listed = await connection.rows<Omit<SurveyedIndex, 'columns'> & { list: string }>(INDEXES)
  const indexes = listed.map(({ list, ...index }) => ({ ...index, columns: JSON.parse(list) }))
  const vectorIndexes = await vectorIndexesOf(connection, indexes)
  return {
    // A virtual table that can no longer be read counts as having lost all its rows.
    rows: new Map(all.map(({ name }) => [name, Number(rows.get(name)) || 0])),
    violations: await count((table) => `pragma_foreign_key_check(${quoteString(table)})`),
    triggers: new Map(triggers.map(({ name, owner }) => [name, owner])),
    brokenRules: rules.map((rule) => ({ ...rule, table: foldCase(rule.table) })),
    failures: await failuresOf(connection, views, new Set(triggers.map(({ owner }) => owner))),
    columns: new Map([...columns].map(([table, list]) => [table, list.map(({ name }) => name)])),
    indexes: indexes.filter(({ name }) => !vectorIndexes.has(name)),
    vectorIndexes,
    hasCounters: (await connection.rows(COUNTERS)).length > 0,
  }
}

/** Finds vector indexes by compiling a search, because no PRAGMA tells them from other indexes on expressions. */
async function vectorIndexesOf(
  connection: MigrationConnection,
  indexes: readonly SurveyedIndex[],
): Promise<DatabaseSurvey['vectorIndexes']> {
  const candidates = indexes.filter(({ columns }) => columns.includes(null))
  const results = await connection.counts(
    candidates.map(({ name }) => `EXPLAIN SELECT id FROM vector_top_k(${quoteString(name)}, NULL, 1)`),
  )
  const found = candidates.filter((_, at) => typeof results[at] === 'number')
  if (found.length === 0) return new Map()
  const definitions = await connection.rows<Record<'name' | 'owner' | 'sql', string>>(DEFINITIONS)
  return new Map(
    definitions
      .filter(({ name }) => found.some((index) => index.name === name))
      .map(({ name, owner, sql }) => [name, parseVectorIndex(owner, sql)]),
  )
}

/** Reads the arguments of `libsql_vector_idx`. The last metric counts, and other options have no effect. */
function parseVectorIndex(table: string, sql: string): VectorIndex {
  const names = wordsOf(sql).flatMap(({ name }) => name || [])
  const [column = '', ...options] = names.slice(names.lastIndexOf('libsql_vector_idx') + 1)
  const isL2 = options.findLast((option) => option.startsWith('metric=')) === 'metric=l2'
  return { table, column, metric: isL2 ? 'l2' : 'cosine' }
}

/** Finds broken views and triggers by compiling statements that use them, because SQLite resolves their names only then. */
async function failuresOf(
  connection: MigrationConnection,
  views: readonly string[],
  triggered: ReadonlySet<string>,
): Promise<DatabaseSurvey['failures']> {
  const failures: DatabaseSurvey['failures'][number][] = []
  const compile = async (table: string, statements: Record<string, string>): Promise<void> => {
    const results = await connection.counts(
      Object.entries(statements).map((parts) => `EXPLAIN ${parts.join(' ')}`),
    )
    for (const [at, verb] of Object.keys(statements).entries()) {
      const problem = results[at]
      // Ignore "cannot modify": a view need not have an INSTEAD OF trigger for every kind of write.
      if (typeof problem === 'string' && foldCase(problem) !== `cannot modify ${table} because it is a view`)
        failures.push({ table, verb, problem })
    }
  }
  for (const view of views) await compile(view, { SELECT: `* FROM ${quoteIdentifier(view)}` })
  for (const table of triggered.difference(new Set(failures.map((view) => view.table)))) {
    const columns = await connection.rows<{ name: string }>(
      `SELECT name FROM pragma_table_info(${quoteString(table)})`,
    )
    const target = quoteIdentifier(table)
    await compile(table, {
      INSERT: `INTO ${target} DEFAULT VALUES`,
      UPDATE: `${target} SET ${columns.map(({ name }) => `${quoteIdentifier(name)} = NULL`)}`,
      DELETE: `FROM ${target}`,
    })
  }
  return failures
}
