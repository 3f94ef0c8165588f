/**
 * Adds the steps that migration generators omit from a table rebuild. (A rebuild creates a new table, copies the rows,
 * drops the old table, and renames the new one.)
 */
import { namesIn, quoteString, wordsOf } from '../../sql/portable/index.ts'
import type { Migration } from './script.ts'

type Statements = Migration['statements']

const SAVED = 'temp.debros_counters'
const RESTORE = [
  `UPDATE main.sqlite_sequence SET seq = max(seq, ifnull((SELECT max(last) FROM ${SAVED} WHERE owner = lower(name)), seq))`,
  `DELETE FROM ${SAVED} WHERE owner IN (SELECT lower(name) FROM main.sqlite_sequence)`,
]

/**
 * Rewrites statements so that a table can be rebuilt while a view or trigger refers to it.
 *
 * A rebuild drops the old table, and then renames the new one into its place. SQLite rejects that rename, because the
 * view or trigger now refers to a missing table. `legacy_alter_table` skips this check, but also stops the rename from
 * updating references. So it is turned on only if nothing else refers to the new table's temporary name.
 */
export function keepingViews(statements: Statements): Statements {
  if (statements.some(({ sql }) => namesIn(sql).has('legacy_alter_table'))) return statements
  const unreferenced = new Map<string, { sql: string }>()
  const vacant = new Set<string>()
  return statements.flatMap(({ sql, place }) => {
    const step = { sql, place }
    const { verb, table, to } = tableChangeOf(sql)
    const words = wordsOf(sql)
    const isStored = verb !== undefined || words[0]?.word === 'create'
    const hasBody = words.slice(1, 3).some(({ word }) => word === 'view' || word === 'trigger')
    for (const [at, { name }] of isStored ? words.entries() : [])
      if (hasBody || words[at - 1]?.word === 'references' || words[at + 1]?.symbol === '.')
        unreferenced.delete(name)
    if (verb === 'create') unreferenced.set(table, step)
    if (verb === 'drop') vacant.add(table)
    if (to === undefined) return step
    const creation = unreferenced.get(table)
    unreferenced.delete(table)
    if (!vacant.delete(to) || creation === undefined) return step
    const { start, end } = words.findLast(({ name }) => name === to) ?? {}
    creation.sql = withoutSelfReferences(creation.sql, table, sql.slice(start, end))
    const legacy = (value: string) => ({ sql: `PRAGMA legacy_alter_table = ${value}`, place })
    return [legacy('ON'), step, legacy('OFF')]
  })
}

/**
 * Rewrites a CREATE TABLE's references to its own temporary name, so that it stays valid after the rename. For example,
 * drizzle-kit writes `CHECK("__new_users"."age" > 0)`.
 */
function withoutSelfReferences(sql: string, table: string, finalName: string): string {
  const words = wordsOf(sql)
  if (words.some(({ word }) => word === 'select')) return sql
  return words.reduceRight((text, { name, start, end }, at) => {
    if (name !== table) return text
    if (words[at - 1]?.word === 'references') return text.slice(0, start) + finalName + text.slice(end)
    const [dot, column] = words.slice(at + 1, at + 3)
    if (dot?.symbol !== '.' || column === undefined) return text
    // Use backticks: without the table qualifier, an unknown double-quoted "column" would become a string.
    return `${text.slice(0, start)}\`${column.name.replaceAll('`', '``')}\`${text.slice(column.end)}`
  }, sql)
}

/**
 * Carries a dropped table's AUTOINCREMENT counter over to the table that takes its name, so that ids of deleted rows
 * are not reused. Counters are read inside the migration's transaction, because they may advance after the dry run.
 * `sqlite_sequence` must exist.
 */
export function keepingCounters(statements: Statements, path: string): Statements {
  if (!statements.some(({ sql }) => tableChangeOf(sql).verb === 'drop')) return statements
  const added = (...texts: string[]): Statements => texts.map((sql) => ({ sql, place: path }))
  const formerNames = new Map<string, string>()
  const body = statements.flatMap((statement) => {
    const { verb, table, to } = tableChangeOf(statement.sql)
    if (to !== undefined) {
      formerNames.set(to, table)
      return [statement, ...added(...RESTORE)]
    }
    // Restore the saved counters before this statement, so that a value set by the migration itself takes precedence.
    if (namesIn(statement.sql).has('sqlite_sequence')) return [...added(...RESTORE), statement]
    if (verb !== 'drop') return statement
    const saves = [table, formerNames.get(table) ?? []].flat().map(
      (owner) => `INSERT OR IGNORE INTO ${SAVED} SELECT ${quoteString(owner)}, seq FROM main.sqlite_sequence
        WHERE lower(name) = ${quoteString(table)}`,
    )
    return [...added(...saves), statement, ...added(...RESTORE)]
  })
  // Use WITHOUT ROWID, so that inserts into this helper table do not change last_insert_rowid().
  const create = `CREATE TABLE ${SAVED} (owner, last, PRIMARY KEY (owner, last)) WITHOUT ROWID`
  return [...added(create), ...body, ...added(...RESTORE, `DROP TABLE ${SAVED}`)]
}

/** Parses CREATE, DROP or ALTER TABLE; for other statements, `verb` is undefined. `to` is the new name in a rename. */
export function tableChangeOf(sql: string): {
  verb?: string | undefined
  table: string
  to?: string | undefined
} {
  const [first, second, ...rest] = wordsOf(sql)
  if (second?.word !== 'table') return { table: '' }
  if (rest[0]?.word === 'if') rest.splice(0, rest[1]?.word === 'not' ? 3 : 2)
  const [table, action, next, to] = rest.slice(rest[1]?.symbol === '.' ? 2 : 0)
  const isRename = action?.word === 'rename' && next?.word === 'to'
  return { verb: first?.word, table: table?.name ?? '', to: isRename ? to?.name : undefined }
}
