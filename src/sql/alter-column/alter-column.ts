/**
 * Runs libSQL's `ALTER TABLE t ALTER COLUMN a TO a <definition>`. libSQL only edits the schema, so existing rows and
 * indexes may not match the new definition. This implementation rebuilds the table instead: it copies the rows to a
 * temporary table, recreates the table, and inserts them again. SQLite thus converts and checks the rows as in any
 * INSERT. The table keeps its name, so references to it need no change.
 */
import { primaryKeyOf, rowIdAlias, UNSPEAKABLE } from '../changes/watched-schema.ts'
import { CorruptionReport, Interrupted, StatementError } from '../errors.ts'
import { foldCase, quoteIdentifier, quoteString } from '../portable/index.ts'
import type { ChangeKeeping } from '../session/change-keeping.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import type { SqlSegment } from '../text/sql-filter.ts'
import { type ColumnChange, columnChangeOf, withDefinition } from './column-text.ts'

const SAVEPOINT = 'debros_alter_column'
const COPY = 'temp.debros_alter_column'
/** Column positions in the rows of `PRAGMA table_xinfo`. */
const NAME = 1
const HIDDEN = 6
const CONSTRAINT_FOREIGNKEY = 787

/**
 * Parses libSQL's ALTER COLUMN. Returns undefined for other statements, and below {@link BATCH_LEVEL}, where SQLite
 * reports a syntax error.
 */
export function alterColumnOf(connection: Connection, segment: SqlSegment): ColumnChange | undefined {
  const isPossible = segment.verb === 'alter' && connection.instance.api._debros_foreign_keys !== undefined
  return isPossible ? columnChangeOf(segment.sql) : undefined
}

interface AlterColumnOptions {
  readonly guard?: ExecutionGuard | undefined
  readonly changes?: ChangeKeeping | undefined
}

/** Alters the column atomically: if this throws, nothing has changed. */
export function alterColumn(
  connection: Connection,
  change: ColumnChange,
  { guard, changes }: AlterColumnOptions,
): void {
  const { handle, instance, sticky } = connection
  const rebuild = (): boolean => new TableRebuild(connection, guard, change).run()
  connection.run(`SAVEPOINT ${SAVEPOINT}`)
  // Disable foreign keys, or DROP TABLE would run their ON DELETE actions.
  const foreignKeys = instance.api._debros_foreign_keys?.(handle, 0) ?? 0
  try {
    if (changes === undefined) rebuild()
    else changes.rebuilding(rebuild)
    connection.run(`RELEASE ${SAVEPOINT}`)
  } catch (error) {
    // The savepoint may be gone, because some errors roll back the whole transaction. An engine failure needs no
    // rollback, because the connection is discarded.
    const isReported = error instanceof StatementError || error instanceof CorruptionReport
    if (isReported && connection.isInTransaction) {
      connection.run(`ROLLBACK TO ${SAVEPOINT}`)
      connection.run(`RELEASE ${SAVEPOINT}`)
    }
    throw error
  } finally {
    instance.api._debros_foreign_keys?.(handle, foreignKeys)
    connection.sticky = sticky
  }
}

class TableRebuild {
  readonly #connection: Connection
  readonly #guard: ExecutionGuard | undefined
  readonly #change: ColumnChange
  /** The table name as spelled in the schema. */
  readonly #name: string
  readonly #table: string
  readonly #hasRowIds: boolean

  constructor(connection: Connection, guard: ExecutionGuard | undefined, change: ColumnChange) {
    this.#connection = connection
    this.#guard = guard
    this.#change = change
    const found = this.#rows(`PRAGMA table_list(${quoteString(change.table)})`)
    const [schema, name = '', type, , withoutRowId] = found.at(-1) ?? []
    if (schema === undefined || (change.schema ?? schema) !== schema)
      throw new StatementError(`no such table: ${change.table}`, { extendedCode: 1, reason: 'no-such-table' })
    if (schema !== 'main' || type !== 'table' || /^sqlite_/i.test(name))
      throw new StatementError(`ALTER COLUMN needs an ordinary table, which ${schema}.${name} is not`)
    this.#name = quoteString(name)
    this.#table = `main.${quoteIdentifier(name)}`
    this.#hasRowIds = withoutRowId === '0'
  }

  /** Alters the column. Returns whether any stored value or rowid may have changed. */
  run(): boolean {
    const { column, definition } = this.#change
    const before = this.#columns()
    const names = before.map((info) => info[NAME] ?? '')
    const position = names.map(foldCase).indexOf(column)
    if (position === -1)
      throw new StatementError(`no such column: ${column}`, { extendedCode: 1, reason: 'no-such-column' })
    const [create = '', ...dependents] = this.#definitions()
    const violations = this.#violations()
    const representation = this.#representation()
    const counter = this.#counter()

    // Copy the rows to a temporary table. The unary plus strips each column's affinity, so that values are copied
    // unconverted. Copying also materializes the default values that older rows did not store.
    const rowId = this.#hasRowIds ? rowIdAlias(names) : undefined
    const copied = [...names.keys()].filter((i) => i === position || before[i]?.[HIDDEN] === '0')
    const values = copied.map((i) => `+${quoteIdentifier(names[i] ?? '')} AS c${i}`)
    this.#rows(`CREATE TABLE ${COPY} AS SELECT ${rowId ?? 'NULL'} AS id, ${values} FROM ${this.#table}`)
    this.#rows(`DROP TABLE ${this.#table}`)
    this.#rows(withDefinition(create, position, definition))
    const after = this.#columns()
    if (after.length !== before.length || foldCase(after[position]?.[NAME] ?? '') !== column)
      throw new StatementError(
        'the definition must begin with the name of the column: use RENAME COLUMN to change it',
      )
    // drizzle-kit leaves PRIMARY KEY out of the definition, which must not silently remove the key.
    if (foldCase(primaryKeyOf(after).join()) !== foldCase(primaryKeyOf(before).join()))
      throw new StatementError(
        'ALTER COLUMN cannot add or remove PRIMARY KEY: keep it as it is in the definition',
      )

    // If the table has an INTEGER PRIMARY KEY, the INSERT sets the rowid twice; the key column is listed later, so its
    // value wins. OR ABORT overrides the table's ON CONFLICT clauses.
    const stored = copied.filter((i) => after[i]?.[HIDDEN] === '0')
    const targets = [...(rowId ? [rowId] : []), ...stored.map((i) => quoteIdentifier(names[i] ?? ''))]
    const sources = [...(rowId ? ['id'] : []), ...stored.map((i) => `c${i}`)]
    this.#rows(`INSERT OR ABORT INTO ${this.#table} (${targets}) SELECT ${sources} FROM ${COPY}`)
    for (const sql of [`DROP TABLE ${COPY}`, ...dependents, ...counter]) this.#rows(sql)
    for (const [child, count] of violations) {
      if (this.#countViolations(child) > count)
        throw new StatementError(`FOREIGN KEY constraint failed: rows of ${child} would have no parent`, {
          code: 'SQLITE_CONSTRAINT',
          extendedCode: CONSTRAINT_FOREIGNKEY,
          isOrFail: false,
        })
    }
    return this.#representation() !== representation
  }

  #columns(): string[][] {
    return this.#rows(`PRAGMA main.table_xinfo(${this.#name})`)
  }

  /** The statements that create the table, and then its indexes and triggers. */
  #definitions(): string[] {
    const where = `WHERE tbl_name = ${this.#name} COLLATE NOCASE AND sql NOT NULL ORDER BY type <> 'table', rowid`
    const texts = [
      ...this.#rows(`SELECT sql FROM main.sqlite_schema ${where}`),
      ...this.#rows(`SELECT 'CREATE TEMP' || substr(sql, 7) FROM temp.sqlite_schema ${where}`),
    ].flat()
    if (texts.some((sql) => sql.includes(UNSPEAKABLE)))
      throw new StatementError('ALTER COLUMN needs a table whose schema is valid UTF-8')
    return texts
  }

  /** The statement that restores the AUTOINCREMENT counter, if there is one. */
  #counter(): string[] {
    if (this.#rows('PRAGMA main.table_list(sqlite_sequence)').length === 0) return []
    const where = `WHERE name = ${this.#name}`
    const counters = this.#rows(`SELECT quote(seq) FROM main.sqlite_sequence ${where}`)
    return counters.map(([seq]) => `UPDATE main.sqlite_sequence SET seq = max(seq, ${seq}) ${where}`)
  }

  /** A fingerprint that changes if values are converted to another storage class, or if a column becomes the rowid. */
  #representation(): string {
    const column = quoteIdentifier(this.#change.column)
    const counts = ['integer', 'real', 'text'].map((type) => `total(typeof(${column}) = '${type}')`)
    const indexes = this.#rows(`PRAGMA main.index_list(${this.#name})`)
    const hasKeyIndex = indexes.some(([, , , origin]) => origin === 'pk')
    return `${hasKeyIndex} ${this.#rows(`SELECT ${counts} FROM ${this.#table}`)}`
  }

  /**
   * Counts the foreign key violations in this table and in the tables that reference it. Only violations that the
   * rebuild adds are errors.
   */
  #violations(): Map<string, number> {
    const counts = new Map<string, number>()
    const isOwn = (name = ''): boolean => foldCase(name) === foldCase(this.#change.table)
    for (const [name = ''] of this.#rows("SELECT name FROM main.sqlite_schema WHERE type = 'table'")) {
      const keys = this.#rows(`PRAGMA main.foreign_key_list(${quoteString(name)})`)
      if (!isOwn(name) && !keys.some(([, , parent]) => isOwn(parent))) continue
      try {
        counts.set(name, this.#countViolations(name))
      } catch (error) {
        // Ignore statement errors: SQLite cannot check a foreign key whose parent has no unique index, and drizzle-kit
        // drops all indexes first.
        if (error instanceof Interrupted || !(error instanceof StatementError)) throw error
      }
    }
    return counts
  }

  #countViolations(table: string): number {
    let count = 0
    this.#each(`PRAGMA main.foreign_key_check(${quoteString(table)})`, () => count++)
    return count
  }

  #rows(sql: string): string[][] {
    const rows: string[][] = []
    this.#each(sql, (row) => rows.push(row.map(String)))
    return rows
  }

  /** Runs `sql` and calls `see` for each row. Unlike other internal statements, it is charged to the caller's budget. */
  #each(sql: string, see: (row: readonly unknown[]) => void): void {
    const statement = this.#connection.prepare(sql, this.#guard?.meter)
    try {
      while (statement?.step(this.#guard)) see(statement.row())
    } finally {
      statement?.release()
    }
  }
}
