/** Reads the facts that a rehearsal compares before and after each migration. All names are in lower case. */
import { foldCase, quoteIdentifier, quoteString, RULE_CHECK } from '../../sql/portable/index.ts'
import type { MigrationConnection } from './connection.ts'

export interface DatabaseSurvey {
  /** The row count of each table. Views have 0. */
  readonly rows: ReadonlyMap<string, number>
  /** By table: the number of violated foreign keys, or why they cannot be checked. */
  readonly violations: ReadonlyMap<string, number | string>
  /** The table of each trigger. */
  readonly triggers: ReadonlyMap<string, string>
  readonly brokenRules: readonly Record<'table' | 'action' | 'problem', string>[]
}

const TABLES = `SELECT lower(name) AS name, type FROM pragma_table_list
  WHERE schema = 'main' AND type != 'shadow' AND name NOT GLOB 'sqlite_*'
    AND name NOT IN ('debros_rules', 'debros_migrations')`
const TRIGGERS =
  "SELECT lower(name) AS name, lower(tbl_name) AS owner FROM sqlite_schema WHERE type = 'trigger'"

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
  return {
    // A virtual table that can no longer be read has lost its rows.
    rows: new Map(all.map(({ name }) => [name, Number(rows.get(name)) || 0])),
    violations: await count((table) => `pragma_foreign_key_check(${quoteString(table)})`),
    triggers: new Map(triggers.map(({ name, owner }) => [name, owner])),
    brokenRules: rules.map((rule) => ({ ...rule, table: foldCase(rule.table) })),
  }
}
