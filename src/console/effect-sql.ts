/**
 * SQL that records what a transaction really changes, with temporary triggers. SQLite fires them for foreign-key
 * actions and other triggers too. They end with the request, and need no right beyond `read` and `write`.
 */
import { assertCount, foldCase, OTHER_EFFECTS, quoteIdentifier, quoteString } from '../sql/portable/index.ts'
import { REFERENCES, type Reference, type Table } from './table-sql.ts'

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

const KEYS_ARE_ON = '(SELECT * FROM pragma_foreign_keys)'

/** The statements to run before and after a write, so that `EFFECTS` has its changes of `tables`. */
export function recordingOf(tables: readonly Table[]): { before: string[]; after: string[] } {
  const orphans = tables.flatMap((parent, i) =>
    orphansOf(parent, 'DELETE', keysTo(parent), `console_orphans_${i}`),
  )
  return {
    before: [
      'CREATE TEMP TABLE console_changes (tbl TEXT, id TEXT, kind TEXT, col TEXT)',
      'CREATE INDEX temp.console_changes_by_row ON console_changes (tbl, id, kind)',
      ...tables.flatMap(triggersOf),
      ...orphans.flatMap(({ before }) => before),
    ],
    after: tables.flatMap((table) =>
      orphans
        .filter(({ child }) => child === table.name)
        .map(
          ({ columns, from }) =>
            `${recordOf(table, 'c')}, iif(${KEYS_ARE_ON}, 'blocker', 'orphan'), ${quoteString(columns)} ${from}`,
        ),
    ),
  }
}

/**
 * The statements to run before and after an update of the columns `edited`, so that an assertion fails if
 * it leaves orphans while foreign keys are off. Just before, each such key yields a row: the child table, its columns,
 * and the number of orphans. It also fails, with no such row, if `table` does not know all keys to those columns.
 */
export function orphanGuardOf(
  table: Table,
  edited: readonly string[],
): { before: string[]; after: string[] } {
  const changing = [...edited, ...table.columns.flatMap(({ name, isGenerated }) => (isGenerated ? name : []))]
  const isChanging = ({ to }: Reference): boolean => changing.some((name) => foldCase(name) === foldCase(to))
  const keys = keysTo(table).filter((key) => key.some(isChanging))
  const orphans = orphansOf(table, 'UPDATE', keys, 'console_orphans')
  const keyCount = `SELECT count(*) FROM (${REFERENCES})
    WHERE parent = ${quoteString(table.name)} AND parent_column COLLATE NOCASE IN (${changing.map(quoteString).join()})`
  return {
    before: [
      `${assertCount(0, OTHER_EFFECTS)} WHERE NOT ${KEYS_ARE_ON} AND (${keyCount}) <> ${table.referrers.filter(isChanging).length}`,
      ...orphans.flatMap(({ before }) => before),
    ],
    after: [
      ...orphans.map(
        ({ child, columns, from }) =>
          `SELECT ${quoteString(child)}, ${quoteString(columns)}, count(*) ${from} AND NOT ${KEYS_ARE_ON} HAVING count(*) > 0`,
      ),
      ...orphans.map(({ from }) => `${assertCount(0, OTHER_EFFECTS)} ${from} AND NOT ${KEYS_ARE_ON}`),
    ],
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

interface Orphans {
  readonly child: string
  /** The names of the child's key columns, for a message. */
  readonly columns: string
  readonly before: readonly string[]
  /** A FROM clause that yields the orphans as `c`, after the write. */
  readonly from: string
}

/** For each foreign key, notes the children of every parent that `event` hits, and in the end finds those that lack one. */
function orphansOf(
  parent: Table,
  event: 'DELETE' | 'UPDATE',
  keys: readonly Reference[][],
  prefix: string,
): Orphans[] {
  // SQLite accepts the declaration of a key whose parent columns do not exist.
  const exists = ({ to }: Reference): boolean =>
    parent.columns.some(({ name }) => foldCase(name) === foldCase(to))
  return keys.flatMap((key, i) => {
    const child = key[0]?.child
    if (child === undefined || !key.every(exists)) return []
    const noted = `${prefix}_${i}`
    const children = `main.${quoteIdentifier(child)} c`
    const parents = `main.${quoteIdentifier(parent.name)}`
    const columns = key.map(({ from }) => `c.${quoteIdentifier(from)}`).join()
    // The parent's column is on the left, because its collation decides.
    const matches = `(${key.map(({ to }) => `p.${quoteIdentifier(to)}`).join()}) = (${columns})`
    const isHit = parent.key.map((name) => `p.${name} = old.${name}`).join(' AND ')
    return {
      child,
      columns: key.map(({ from }) => from).join(', '),
      before: [
        `CREATE TEMP TABLE ${noted} AS SELECT ${columns} FROM ${children} LIMIT 0`,
        `CREATE TEMP TRIGGER ${noted}_note BEFORE ${event} ON ${parents}
          BEGIN INSERT INTO ${noted} SELECT ${columns} FROM ${parents} p JOIN ${children} ON ${matches} WHERE ${isHit}; END`,
      ],
      from: `FROM ${children}
        WHERE (${columns}) IN temp.${noted} AND NOT EXISTS (SELECT 1 FROM ${parents} p WHERE ${matches})`,
    }
  })
}

/** The foreign keys that refer to a table, each with all its columns. */
function keysTo({ referrers }: Table): Reference[][] {
  return [...Map.groupBy(referrers, ({ child, id }) => `${id} ${child}`).values()]
}

/** The start of a statement that records a change of `row`. The kind and the column must follow. */
function recordOf({ name, key }: Table, row: string): string {
  // quote() stops at a NUL, and hex() does not tell types apart.
  const id = key.map((column) => `quote(${row}.${column}) || hex(${row}.${column})`).join(" || ',' || ")
  return `INSERT INTO console_changes SELECT ${quoteString(name)}, ${id}`
}
