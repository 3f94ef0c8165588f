/**
 * A replica's schema objects other than the synced tables. They live in the confirmed state, and so in every branch of
 * it.
 *
 * Local-only tables keep their rows. Everything else is derived, and rebuilt after any change of the schema: the app's
 * views and indexes, and the triggers that maintain full-text indexes and foreign-key actions.
 */
import type { CopiedTable, ReplicaSchema } from '../../../api/index.ts'
import { DebrosError, sqlFailed } from '../../../base/index.ts'
import { AnalysisCache, type LocalDatabase, type LocalTransaction } from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement } from '../../../sql/index.ts'
import { namesIn, quoteIdentifier as quote, quoteString, wordsOf } from '../../../sql/portable/index.ts'
import { fileSchema } from './file-cache.ts'
import { failureOf, selectAll, statement } from './local-tables.ts'

const OBJECTS = `SELECT type, name, sql FROM sqlite_schema WHERE sql NOTNULL AND name NOT LIKE 'sqlite!_%' ESCAPE '!'`
const KINDS = new Set(['table', 'view', 'index', 'virtual'])
/** How many ids of local-only writes are retained, to deduplicate a call that is retried in another tab. */
const WRITE_IDS_MAX = 1_000

export class LocalSchema {
  readonly #statements: readonly string[]
  readonly #create: () => LocalDatabase
  readonly #texts = new AnalysisCache()
  readonly #tables: readonly { readonly name: string; readonly sql: string; readonly columns: string[] }[]
  /** The tables and views that the cluster does not have, in lower case. */
  #names = new Set<string>()
  /** Why one of the local-only views or indexes could not be created. */
  problem: string | undefined

  /** Throws `REQUEST_INVALID` if the statements are invalid. `create` must return an empty database. */
  constructor(statements: readonly string[], create: () => LocalDatabase) {
    const isAllowed = (sql: string): boolean =>
      typeof sql === 'string' && KINDS.has(kindOf(sql)) && this.#texts.get(sql).segments.length === 1
    if (!Array.isArray(statements) || !statements.every(isAllowed))
      throw invalid('each entry must be one CREATE TABLE, VIEW, INDEX (not UNIQUE) or VIRTUAL TABLE')
    this.#statements = statements
    this.#create = create
    const tables = statements.filter((sql) => kindOf(sql) === 'table')
    this.#tables =
      tables.length === 0
        ? []
        : this.#inEmpty(tables, (database) =>
            textsOf(database, OBJECTS).map(([, name = '', sql = '']) => ({
              name,
              sql,
              columns: columnsOf(database, name),
            })),
          )
  }

  #inEmpty<T>(definitions: readonly string[], use: (database: LocalDatabase) => T): T {
    const database = this.#create()
    try {
      must(database, definitions)
      return use(database)
    } finally {
      database.discard()
    }
  }

  /** Whether the app declares a local-only table with this name. Without an argument: whether it declares any. */
  has(synced?: Pick<CopiedTable, 'name'>): boolean {
    return this.#tables.some((table) => synced === undefined || isNamed(table, synced.name))
  }

  /**
   * Drops all derived objects: the app's views and indexes, and generated triggers. Call this before synced tables
   * change.
   */
  remove(database: LocalDatabase, synced: readonly ReplicaSchema[]): void {
    const kept = new Set(synced.flatMap(({ sql }) => sql))
    const derived = textsOf(database, OBJECTS).filter(
      ([, , sql = '']) => kindOf(sql) !== 'table' && !kept.has(sql),
    )
    must(
      database,
      derived.map(([type, name = '']) => `DROP ${type} IF EXISTS ${quote(name)}`),
    )
  }

  /**
   * Creates or updates the local schema objects, unless they are up to date. Throws `REQUEST_INVALID` if a local-only
   * table cannot keep its rows.
   */
  install(database: LocalDatabase, synced: readonly ReplicaSchema[]): void {
    const linked = synced.filter(({ enforcesForeignKeys }) => enforcesForeignKeys)
    const files = fileSchema(synced)
    const version = JSON.stringify([this.#statements, synced.map(({ sql }) => sql), linked.length, ...files])
    const [installed] = database.read([statement('SELECT * FROM debros_local_version')])
    if (installed?.kind !== 'rows' || installed.values[0]?.[0] !== version) {
      this.remove(database, synced)
      must(
        database,
        this.#tables.flatMap((table) => migrationOf(database, table)),
      )
      const problems = [
        ...this.#statements.map((sql) => {
          const reason = kindOf(sql) === 'table' ? undefined : derive(database, sql)
          return reason && `${reason}, in this entry of \`schema\`: ${sql}`
        }),
        ...linked.map((child) => failureOf(database, actionsOf(database, child, synced))),
        ...files.map((sql) => failureOf(database, [sql])),
      ]
      this.problem = problems.find((problem) => problem !== undefined)
      if (problems.length > 0 && this.problem === undefined)
        must(database, [`CREATE VIEW debros_local_version AS SELECT ${quoteString(version)}`])
    }
    this.#names = new Set(textsOf(database, OBJECTS).map(([, name = '']) => name.toLowerCase()))
    for (const { name } of synced) this.#names.delete(name.toLowerCase())
  }

  /**
   * Whether a write targets local-only tables. Throws `SQL_FAILED` unless it compiles against either just the
   * local-only tables or just the synced tables.
   */
  isLocal(statements: readonly SqlStatement[], synced: readonly ReplicaSchema[]): boolean {
    if (statements.every(({ sql }) => namesIn(sql).isDisjointFrom(this.#names))) return false
    const parts = statements.flatMap(({ sql }) => this.#texts.get(sql).segments)
    // A matching name could also be a column or a string. To be sure, compile the write against the local-only tables
    // and the synced tables separately.
    const fits = (definitions: readonly string[]): boolean =>
      this.#inEmpty(definitions, (database) =>
        database.read(parts.map(({ sql }) => statement(`EXPLAIN ${sql}`))),
      ).every((result) => result.kind !== 'error' || result.details?.reason !== 'no-such-table')
    if (fits(synced.flatMap(({ sql }) => sql))) return false
    if (fits(this.#tables.map(({ sql }) => sql))) return true
    const message =
      'a write may use synced tables or local-only tables, but not both, and no views or full-text indexes'
    throw new DebrosError('SQL_FAILED', message)
  }
}

/** Applies a write to local-only tables, unless a write with this id was already applied. */
export function writeLocally(
  database: LocalDatabase,
  id: string,
  write: LocalTransaction,
): readonly SqlResult[] {
  const note = [
    statement('INSERT INTO debros_local_writes VALUES (?)', [id]),
    statement(`DELETE FROM debros_local_writes WHERE rowid <= last_insert_rowid() - ${WRITE_IDS_MAX}`),
  ]
  const [known] = database.read([statement('SELECT 1 FROM debros_local_writes WHERE id = ?', [id])])
  if (known?.kind !== 'rows') must(database, ['CREATE TABLE debros_local_writes (id PRIMARY KEY)'])
  else if (known.values.length > 0) return []
  const results = database.apply({ ...write, statements: [...write.statements, ...note] })
  const failed = results.find((result) => result.kind === 'error')
  if (failed !== undefined) throw sqlFailed(failed)
  return results.slice(0, -note.length)
}

/** The migration of a local-only table to a new definition. Columns that remain keep their values. */
function migrationOf(
  database: LocalDatabase,
  { name, sql, columns }: { name: string; sql: string; columns: string[] },
): string[] {
  const [, , before] = textsOf(database, OBJECTS).find(([, other = '']) => isNamed({ name }, other)) ?? []
  if (before === undefined || before === sql) return before === sql ? [] : [sql]
  const kept = columnsOf(database, name)
    .filter((old) => columns.some((name) => isNamed({ name }, old)))
    .map(quote)
  return [
    `CREATE TABLE debros_old AS SELECT * FROM ${quote(name)}; DROP TABLE ${quote(name)}`,
    sql,
    `INSERT OR ABORT INTO ${quote(name)} (${kept}) SELECT ${kept} FROM debros_old; DROP TABLE debros_old`,
  ]
}

/** Creates a view, an index, or a full-text index that follows its `content` table. Returns the reason if it fails. */
function derive(database: LocalDatabase, sql: string): string | undefined {
  if (kindOf(sql) !== 'virtual') return failureOf(database, [sql])
  const words = wordsOf(sql)
  const option = (key: string): string | undefined =>
    words.find((_, i) => words[i - 2]?.word === key && words[i - 1]?.symbol === '=')?.name
  const name = words.find((_, i) => words[i + 1]?.word === 'using' && words[i + 2]?.name === 'fts5')?.name
  const content = option('content')
  if (!name || !content) return "a virtual table must be an FTS5 index with content='table'"
  const failure = failureOf(database, [sql])
  if (failure !== undefined) return failure
  const [index, columns] = [quote(name), columnsOf(database, name).map(quote)]
  const valuesOf = (row: string): string[] =>
    [quote(option('content_rowid') ?? 'rowid'), ...columns].map((column) => `${row}.${column}`)
  const insert = `INSERT INTO ${index} (rowid, ${columns}) VALUES (${valuesOf('new')});`
  const remove = `INSERT INTO ${index} (${index}, rowid, ${columns}) VALUES ('delete', ${valuesOf('old')});`
  const triggers = Object.entries({ INSERT: insert, DELETE: remove, UPDATE: remove + insert }).map(
    ([event, body]) =>
      `CREATE TRIGGER ${quote(`debros ${name} ${event}`)} AFTER ${event} ON ${quote(content)} BEGIN ${body} END`,
  )
  return failureOf(database, [`INSERT INTO ${index} (${index}) VALUES ('rebuild')`, ...triggers])
}

const FOREIGN_KEYS = `SELECT id, "table", on_delete, on_update, "from",
  coalesce("to", (SELECT name FROM pragma_table_info("table") WHERE pk = seq + 1)),
  (SELECT coalesce(dflt_value, 'NULL') FROM pragma_table_xinfo(?1) WHERE name = "from") FROM pragma_foreign_key_list(?1)`

/**
 * Builds triggers that emulate a table's foreign-key actions. SQLite's own enforcement cannot be used, because it would
 * reject rows whose parents are not synced.
 *
 * The triggers fire only for pending writes, since the cluster has already run the actions for the rows that it sends.
 * Those rows are applied with SQLite's clock set to 0, which the triggers test for.
 */
function actionsOf(
  database: LocalDatabase,
  { name }: ReplicaSchema,
  synced: readonly ReplicaSchema[],
): string[] {
  const keys = Map.groupBy(textsOf(database, FOREIGN_KEYS, name), ([id]) => id)
  return [...keys.values()].flatMap((rows) => {
    const [id, parent = '', onDelete = '', onUpdate = ''] = rows[0] ?? []
    if (!synced.some((table) => isNamed(table, parent))) return []
    const each = (term: (from: string, to: string, initial?: string) => string): string[] =>
      rows.map(([, , , , from = '', to = '', initial]) => term(quote(from), quote(to), initial))
    return Object.entries({ DELETE: onDelete, UPDATE: onUpdate }).flatMap(([event, action]) => {
      if (action === 'NO ACTION' || action === 'RESTRICT') return []
      const set = each(
        (from, to, initial) =>
          `${from} = ${{ CASCADE: `new.${to}`, 'SET DEFAULT': initial }[action] ?? 'NULL'}`,
      )
      const verb =
        action === 'CASCADE' && event === 'DELETE'
          ? `DELETE FROM ${quote(name)}`
          : `UPDATE ${quote(name)} SET ${set}`
      const isChanged = event === 'DELETE' ? '1' : each((_, to) => `old.${to} IS NOT new.${to}`).join(' OR ')
      return `CREATE TRIGGER ${quote(`debros ${name} ${id} ${event}`)} AFTER ${event} ON ${quote(parent)}
        WHEN unixepoch() > 0 AND (${isChanged})
        BEGIN ${verb} WHERE ${each((from, to) => `old.${to} = ${from}`).join(' AND ')}; END`
    })
  })
}

/** The word after CREATE. */
function kindOf(sql: string): string {
  const [verb, kind] = wordsOf(sql)
  return verb?.word === 'create' ? (kind?.word ?? '') : ''
}

function isNamed({ name }: { readonly name: string }, other: string): boolean {
  return name.toLowerCase() === other.toLowerCase()
}

function textsOf(database: LocalDatabase, sql: string, ...positional: string[]): string[][] {
  return selectAll(database, statement(sql, positional)).map((row) => row.map(String))
}

function columnsOf(database: LocalDatabase, table: string): string[] {
  return textsOf(database, 'SELECT name FROM pragma_table_info(?)', table).flat()
}

function must(database: LocalDatabase, texts: readonly string[]): void {
  const failure = failureOf(database, texts)
  if (failure !== undefined) throw invalid(failure)
}

function invalid(reason: string): DebrosError {
  return new DebrosError(
    'REQUEST_INVALID',
    `the \`schema\` of the local replica cannot be applied: ${reason}`,
  )
}
