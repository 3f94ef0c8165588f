/**
 * Finds the table that a result column comes from, through views, subqueries and aliases, for `qualify_columns`. SQLite
 * resolves a column's declared type in the same way. So the schema is recreated without data in a separate database,
 * where the declared type of every column is the name of its table.
 *
 * The origin is unknown for a plain rowid, for columns of virtual tables, and for SQLite's own tables.
 * `sqlite3_column_table_name` knows these, but column names are part of replicated outcomes, so only a new feature
 * level can switch to it.
 */
import { StatementError } from '../errors.ts'
import { BlockFile } from '../pages/block-file.ts'
import { quoteIdentifier, quoteString } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import { MemoryVfs } from '../sqlite/memory-vfs.ts'
import { RawConnection } from '../sqlite/raw-connection.ts'
import type { SqliteBinary, SqliteInstance } from '../sqlite/sqlite-binary.ts'
import { Statement } from '../sqlite/statement.ts'

const TABLES = `SELECT name FROM sqlite_schema WHERE type = 'table'
  AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND sql NOT LIKE 'CREATE VIRTUAL%' ORDER BY rowid`
const VIEWS = "SELECT sql FROM sqlite_schema WHERE type = 'view' ORDER BY rowid"

export class ColumnOrigins {
  readonly #binary: SqliteBinary
  #instance: SqliteInstance | undefined

  constructor(binary: SqliteBinary) {
    this.#binary = binary
  }

  /**
   * Returns the origin table of each result column. Empty if the statement does not compile against the schema-only
   * database.
   */
  find(connection: Connection, sql: string): readonly (string | undefined)[] {
    this.#instance ??= this.#instantiate()
    const shadow = new RawConnection(this.#instance, ':memory:')
    try {
      for (const table of shadowSchema(connection)) attempt(() => shadow.run(table))
      return attempt(() => this.#declared(shadow, sql)) ?? []
    } catch (error) {
      this.#instance = undefined // the instance may be broken
      throw error
    } finally {
      shadow.close()
    }
  }

  #instantiate(): SqliteInstance {
    const instance = this.#binary.instantiate()
    new MemoryVfs(instance, new BlockFile()) // SQLite needs a VFS for entropy
    return instance
  }

  #declared(shadow: RawConnection, sql: string): (string | undefined)[] {
    return shadow.withStatement(sql, (pointer) => {
      const types = new Statement(shadow, pointer).declaredTypes()
      return types.map((type) => (type === undefined ? undefined : tableOf(type.toLowerCase())))
    })
  }
}

/** A table in the schema-only database. Column names are quoted. */
interface ShadowTable {
  readonly columns: string[]
  readonly key: string[]
  /** The columns of each unique index, by index name. */
  readonly unique: Map<string, string[]>
}

/**
 * Describes a table for the schema-only database. Uses PRAGMAs rather than their table-valued functions
 * (`pragma_table_xinfo`), which a client's table could shadow. This runs only on replicas where a caller is waiting, so
 * a failure would make the replicas diverge.
 */
function shadowOf(connection: Connection, table: string): ShadowTable {
  const shadow: ShadowTable = { columns: [], key: [], unique: new Map() }
  for (const [, column = '', , , , key] of connection.texts(
    `PRAGMA main.table_xinfo(${quoteString(table)})`,
  )) {
    shadow.columns.push(`${quoteIdentifier(column)} ${typeOf(table)}`)
    if (key !== '0') shadow.key[Number(key) - 1] = quoteIdentifier(column)
  }
  // Copy the unique indexes, without which ON CONFLICT clauses would not compile.
  for (const [, index = '', unique, origin, partial] of connection.texts(
    `PRAGMA main.index_list(${quoteString(table)})`,
  )) {
    if (unique !== '1' || partial !== '0' || origin === 'pk') continue
    const columns = connection.texts(`PRAGMA main.index_info(${quoteString(index)})`)
    // Skip index terms that are expressions or the rowid, which have negative column ids.
    const named = columns
      .filter(([, id]) => Number(id) >= 0)
      .map(([, , column = '']) => quoteIdentifier(column))
    if (named.length > 0) shadow.unique.set(index, named)
  }
  return shadow
}

/**
 * Returns statements that recreate the schema, with each column's declared type replaced by the encoded name of its
 * table.
 */
function shadowSchema(connection: Connection): string[] {
  const tables = new Map<string, ShadowTable>()
  for (const [table = ''] of connection.texts(TABLES)) tables.set(table, shadowOf(connection, table))
  const statements = [...tables].map(([table, { columns, key, unique }]) => {
    const constraints = [...unique.values()].map((names) => `UNIQUE (${names.join()})`)
    if (key.length > 0) constraints.push(`PRIMARY KEY (${key.join()})`)
    return `CREATE TABLE ${quoteIdentifier(table)} (${[...columns, ...constraints].join()})`
  })
  return [...statements, ...connection.texts(VIEWS).map(([sql = '']) => sql)]
}

/** Encodes a table name as a column type. Hex is used, so that a change of case cannot alter the name. */
function typeOf(table: string): string {
  return `t${Buffer.from(table).toString('hex')}`
}

function tableOf(type: string): string | undefined {
  return /^t(?:[0-9a-f]{2})+$/.test(type) ? Buffer.from(type.slice(1), 'hex').toString() : undefined
}

function attempt<T>(run: () => T): T | undefined {
  try {
    return run()
  } catch (error) {
    if (error instanceof StatementError) return undefined
    throw error
  }
}
