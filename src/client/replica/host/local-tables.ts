/** Applies the cluster's schemas, rows and changes to a local database. */
import type { ReplicaChange, ReplicaDigests, ReplicaSchema } from '../../../api/index.ts'
import { DebrosError } from '../../../base/index.ts'
import type { LocalDatabase } from '../../../sql/embedded.ts'
import type { SqlParameter, SqlStatement, SqlValue } from '../../../sql/index.ts'
import {
  keyTermsOf,
  partsFor,
  quoteIdentifier,
  RowParts,
  type RowPartsInit,
  rawTextOf,
} from '../../../sql/portable/index.ts'

type Hash = RowPartsInit['createHash']

/** Rows per multi-row INSERT. For small rows, SQLite's per-statement overhead dominates. */
const ROWS_PER_STATEMENT = 32
/** The most parameters per statement, with a margin below SQLite's limit of 32,766. */
const PARAMETERS_MAX = 30_000

interface LocalTable {
  readonly name: string
  readonly key: readonly string[]
  readonly columns: readonly string[]
  /** The ORDER BY terms that sort rows by primary key. */
  readonly order: string
  readonly remove: string
  readonly insert: string
  /** A multi-row version of the `insert` statement, which takes `rowsPerStatement` rows. */
  readonly insertMany: string
  readonly rowsPerStatement: number
}

export class LocalTables {
  readonly schema: readonly ReplicaSchema[]
  readonly #database: LocalDatabase
  readonly #tables: ReadonlyMap<string, LocalTable>

  /** `schema` describes tables that already exist in the database. */
  constructor(database: LocalDatabase, schema: readonly ReplicaSchema[]) {
    this.#database = database
    this.schema = schema
    this.#tables = new Map(schema.map((table) => [table.name.toLowerCase(), this.#describe(table)]))
  }

  /** Creates these tables, replacing any with the same names. Returns a `LocalTables` that covers all tables. */
  define(tables: readonly ReplicaSchema[]): LocalTables {
    for (const { name, sql, keepsRows } of tables) {
      const [table = '', ...indexes] = sql
      const dropped = keepsRows
        ? this.#indexesOf(name).map((index) => `DROP INDEX ${quoteIdentifier(index)}`)
        : [`DROP TABLE IF EXISTS ${quoteIdentifier(name)}`]
      const created = keepsRows ? indexes : [table, ...indexes]
      run(this.#database, [...dropped, ...created])
    }
    const names = new Set(tables.map(({ name }) => name.toLowerCase()))
    const others = this.schema.filter(({ name }) => !names.has(name.toLowerCase()))
    return new LocalTables(this.#database, [...others, ...tables])
  }

  /** Removes tables that are no longer synced. */
  keepOnly(names: readonly string[]): LocalTables {
    const kept = new Set(names.map((name) => name.toLowerCase()))
    const others = this.schema.filter(({ name }) => !kept.has(name.toLowerCase()))
    if (others.length === 0) return this
    for (const { name } of others) run(this.#database, [`DROP TABLE ${quoteIdentifier(name)}`])
    const schema = this.schema.filter((table) => !others.includes(table))
    return new LocalTables(this.#database, schema)
  }

  #indexesOf(table: string): string[] {
    const query =
      "SELECT name FROM sqlite_schema WHERE type = 'index' AND tbl_name = ? COLLATE NOCASE AND sql NOTNULL"
    return selectAll(this.#database, statement(query, [table])).map(([name]) => String(name))
  }

  #describe({ name, key, omitted = [] }: ReplicaSchema): LocalTable {
    const stored = selectAll(
      this.#database,
      statement('SELECT name FROM pragma_table_xinfo(?) WHERE hidden = 0 ORDER BY cid', [name]),
    ).map(([column]) => String(column))
    const columns = stored.filter((column) => !omitted.includes(column))
    const terms = keyTermsOf({ name, key }, (sql) => selectAll(this.#database, statement(sql)))
    const names = stored.map(quoteIdentifier)
    // OR ABORT overrides the table's ON CONFLICT clause, which could hide that the replica has diverged.
    const insert = `INSERT OR ABORT INTO ${quoteIdentifier(name)} (${names.join()}) VALUES`
    const row = `(${stored.map((column) => (omitted.includes(column) ? 'NULL' : '?')).join()})`
    const rowsPerStatement = Math.min(ROWS_PER_STATEMENT, Math.ceil(PARAMETERS_MAX / names.length))
    return {
      name,
      key,
      columns,
      order: terms.map(({ sql }) => sql).join(),
      remove: `DELETE FROM ${quoteIdentifier(name)} WHERE ${terms.map(({ column, sql }) => `${sql} = ?${key.indexOf(column) + 1}`).join(' AND ')}`,
      insert: `${insert} ${row}`,
      insertMany: `${insert} ${new Array(rowsPerStatement).fill(row).join()}`,
      rowsPerStatement,
    }
  }

  #table(name: string): LocalTable {
    const table = this.#tables.get(name.toLowerCase())
    if (table === undefined) throw differs(`it sent rows of ${name}, which is not synced`)
    return table
  }

  /** Adds rows that are not there yet. */
  insert(name: string, columns: readonly string[], rows: readonly (readonly SqlParameter[])[]): void {
    const table = this.#table(name)
    const places = table.columns.map((column) => columns.indexOf(column))
    const ordered = rows.map((row) => places.map((place) => row[place] ?? null))
    const statements: SqlStatement[] = []
    for (let from = 0; from < ordered.length; from += table.rowsPerStatement) {
      const some = ordered.slice(from, from + table.rowsPerStatement)
      if (some.length === table.rowsPerStatement) statements.push(statement(table.insertMany, some.flat()))
      else for (const row of some) statements.push(statement(table.insert, row))
    }
    run(this.#database, statements)
  }

  /** Partitions the table's rows into `parts` hash buckets, and deletes the rows in the `differing` buckets. */
  removeParts(name: string, parts: number, differing: readonly number[]): void {
    const table = this.#table(name)
    if (differing.length === parts) {
      run(this.#database, [`DELETE FROM ${quoteIdentifier(table.name)}`])
      return
    }
    const key = table.key.map(quoteIdentifier).join()
    const finder = new RowParts({ parts, key: table.key.map((_, i) => i) })
    const isDue = new Set(differing)
    const due: SqlStatement[] = []
    this.#database.forEachRow(`SELECT ${key} FROM ${quoteIdentifier(table.name)}`, (row) => {
      if (isDue.has(finder.partOf(row))) due.push(statement(table.remove, row))
    })
    run(this.#database, due)
  }

  /**
   * Applies the changes of one transaction. All changed rows are deleted before any is inserted, so that a value that
   * moved between rows does not violate a UNIQUE constraint.
   */
  apply(changes: readonly ReplicaChange[]): void {
    const statements: SqlStatement[] = []
    for (const { table: name, removed, rows } of changes) {
      const table = this.#table(name)
      const places = table.key.map((column) => table.columns.indexOf(column))
      for (const key of removed) statements.push(statement(table.remove, key))
      for (const row of rows) {
        const key = places.map((place) => row[place] ?? null)
        statements.push(statement(table.remove, key))
      }
    }
    for (const { table: name, rows } of changes) {
      const { insert } = this.#table(name)
      for (const row of rows) statements.push(statement(insert, row))
    }
    run(this.#database, statements)
  }

  /** Digests of the local rows, so that the cluster sends only the differences. */
  digests(tables: readonly ReplicaSchema[], createHash?: Hash): ReplicaDigests['tables'] {
    return tables.map(({ name, key }) => {
      const table = this.#table(name)
      const [[count = 0] = []] = selectAll(
        this.#database,
        statement(`SELECT count(*) FROM ${quoteIdentifier(name)}`),
      )
      const parts = partsFor(Number(count))
      const places = key.map((column) => table.columns.indexOf(column))
      const digests = new RowParts({ parts, key: places, ...(createHash && { createHash }) })
      const columns = table.columns.map(quoteIdentifier).join()
      this.#database.forEachRow(
        `SELECT ${columns} FROM ${quoteIdentifier(name)} ORDER BY ${table.order}`,
        (row) => digests.add(row),
      )
      return { name, parts, digests: digests.digests(), rows: Number(count) }
    })
  }
}

export function statement(sql: string, positional: readonly SqlParameter[] = []): SqlStatement {
  return { sql, positional: positional.map((value) => rawTextOf(value) ?? value), named: {} }
}

function run(database: LocalDatabase, statements: readonly (SqlStatement | string)[]): void {
  // On failure, retry with CHECK constraints off. A row that the cluster accepted can fail a CHECK here, if the CHECK
  // depends on the caller or the time, or if the cluster ignored it. The first attempt leaves them on, because changing
  // a PRAGMA is slow.
  const failed =
    failureOf(database, statements) &&
    failureOf(database, ['PRAGMA ignore_check_constraints = ON', ...statements])
  if (failed !== undefined) throw differs(failed)
}

export function failureOf(
  database: LocalDatabase,
  all: readonly (SqlStatement | string)[],
): string | undefined {
  if (all.length === 0) return undefined
  const statements = all.map((one) => (typeof one === 'string' ? statement(one) : one))
  return database.apply({ statements, timeMs: 0, seed: 0 }).find((result) => result.kind === 'error')?.message
}

export function selectAll(database: LocalDatabase, query: SqlStatement): readonly (readonly SqlValue[])[] {
  const [result] = database.read([query])
  if (result?.kind === 'rows') return result.values
  throw differs(result?.kind === 'error' ? result.message : 'it has no rows')
}

/** The error for a replica that has diverged from the cluster. It triggers a resync by comparing digests. */
function differs(reason: string): DebrosError {
  return new DebrosError('REPLICA_DIFFERS', `the local replica does not match the cluster: ${reason}`, {
    retryable: true,
  })
}
