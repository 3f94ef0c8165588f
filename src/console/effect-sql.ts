/**
 * SQL that records what a transaction really changes, with temporary triggers. SQLite fires them for foreign-key
 * actions and other triggers too. They end with the request, and need no right beyond `read` and `write`.
 */
import { foldCase, quoteIdentifier, quoteString } from '../sql/portable/index.ts'
import type { Table } from './table-sql.ts'

/** An `orphan` has lost its parent while foreign keys are off. With keys on, such a row is a `blocker`. */
export type EffectKind = 'delete' | 'insert' | 'null' | 'update' | 'orphan' | 'blocker'
export type Effect = readonly [table: string, kind: EffectKind, column: string, rows: number]

/**
 * Yields the net `Effect`s as one JSON array. A change does not count if its row is deleted afterwards, or was only
 * inserted by this transaction.
 */
export const EFFECTS = `SELECT json_group_array(json_array(tbl, kind, col, n) ORDER BY tbl, kind, col) FROM (
  SELECT tbl, kind, col, count(DISTINCT id) AS n FROM temp.console_changes c
  WHERE NOT EXISTS (SELECT 1 FROM temp.console_changes o WHERE o.tbl = c.tbl AND o.id = c.id AND o.kind IN ('insert', 'delete')
    AND iif(o.kind = 'delete', o.rowid > c.rowid AND c.kind <> 'delete', o.rowid < c.rowid AND c.kind <> 'insert'))
  GROUP BY tbl, kind, col)`

/** The statements to run before and after a write, so that `EFFECTS` has its changes of `tables`. */
export function recordingOf(tables: readonly Table[]): { before: string[]; after: string[] } {
  const orphans = tables.flatMap((child, i) => orphansOf(child, tables, `console_orphans_${i}`))
  return {
    before: [
      'CREATE TEMP TABLE console_changes (tbl TEXT, id TEXT, kind TEXT, col TEXT)',
      'CREATE INDEX temp.console_changes_by_row ON console_changes (tbl, id, kind)',
      ...tables.flatMap(triggersOf),
      ...orphans.flatMap(({ before }) => before),
    ],
    after: orphans.map(({ after }) => after),
  }
}

function triggersOf(table: Table, i: number): string[] {
  const on = (event: string, row: string, rest: string): string =>
    `CREATE TEMP TRIGGER console_${event}_${i} AFTER ${event} ON main.${quoteIdentifier(table.name)}
      BEGIN ${recordOf(table, row)}, ${rest}; END`
  const values = table.columns
    .filter(({ isGenerated }) => !isGenerated)
    .map(({ name }) => `(${quoteString(name)}, old.${quoteIdentifier(name)}, new.${quoteIdentifier(name)})`)
  const changed = `FROM (WITH v (col, was, value) AS (VALUES ${values.join()}) SELECT * FROM v)
    WHERE was IS NOT value COLLATE BINARY`
  return [
    on('delete', 'old', "'delete', ''"),
    on('insert', 'new', "'insert', ''"),
    on('update', 'new', `iif(value IS NULL, 'null', 'update'), col ${changed}`),
  ]
}

/** For each foreign key, notes the children of every deleted parent, and in the end records those that still lack one. */
function orphansOf(
  child: Table,
  tables: readonly Table[],
  prefix: string,
): { before: string[]; after: string }[] {
  return [...Map.groupBy(child.references, ({ id }) => id)].flatMap(([id, key]) => {
    const parent = tables.find(({ name }) => name === key[0]?.table)
    // SQLite accepts the declaration of a key whose parent columns do not exist.
    const exists = (column: string): boolean =>
      parent?.columns.some(({ name }) => foldCase(name) === foldCase(column)) === true
    if (!parent || !key.every(({ to }) => exists(to))) return []
    const noted = `${prefix}_${id}`
    const children = `main.${quoteIdentifier(child.name)} c`
    const parents = `main.${quoteIdentifier(parent.name)}`
    const columns = key.map(({ from }) => `c.${quoteIdentifier(from)}`).join()
    // The parent's column is on the left, because its collation decides.
    const matches = `(${key.map(({ to }) => `p.${quoteIdentifier(to)}`).join()}) = (${columns})`
    const isDeleted = parent.key.map((name) => `p.${name} = old.${name}`).join(' AND ')
    return {
      before: [
        `CREATE TEMP TABLE ${noted} AS SELECT ${columns} FROM ${children} LIMIT 0`,
        `CREATE TEMP TRIGGER ${noted}_note BEFORE DELETE ON ${parents}
          BEGIN INSERT INTO ${noted} SELECT ${columns} FROM ${parents} p JOIN ${children} ON ${matches} WHERE ${isDeleted}; END`,
      ],
      after: `${recordOf(child, 'c')}, iif((SELECT * FROM pragma_foreign_keys), 'blocker', 'orphan'),
        ${quoteString(key.map(({ from }) => from).join(', '))} FROM ${children}
        WHERE (${columns}) IN temp.${noted} AND NOT EXISTS (SELECT 1 FROM ${parents} p WHERE ${matches})`,
    }
  })
}

/** The start of a statement that records a change of `row`. The kind and the column must follow. */
function recordOf({ name, key }: Table, row: string): string {
  // quote() stops at a NUL, and hex() does not tell types apart.
  const id = key.map((column) => `quote(${row}.${column}) || hex(${row}.${column})`).join(" || ',' || ")
  return `INSERT INTO console_changes SELECT ${quoteString(name)}, ${id}`
}
