/**
 * Caches the schema of a namespace for row filters. SQLite compares a column by its affinity and collation, which the
 * history does not contain. All subscribers share the cache, which is read again when tables change.
 */
import { DebrosError } from '../../base/index.ts'
import type { SqlMachine, SqlResult, SqlStatement, SqlValue } from '../../sql/index.ts'
import { quoteIdentifier } from '../../sql/portable/index.ts'
import { SharedReads } from './shared-reads.ts'

/** How SQLite compares a column with a value. */
export interface ColumnComparison {
  /** The type to which the value is converted, if possible. */
  readonly affinity: 'text' | 'number' | 'none'
  readonly collation: string
}

/** The comparison for values that do not come from a column. */
export const NO_AFFINITY: ColumnComparison = { affinity: 'none', collation: 'BINARY' }

export interface DescribedTable {
  readonly name: string
  /** The kind of table. Row changes are reported only for the type `table`. */
  readonly type: 'table' | 'view' | 'virtual' | 'internal'
  /** The column names, excluding generated columns, whose values are not reported. */
  readonly columns: readonly string[]
  /** The generated columns, in lower case. */
  readonly generated: ReadonlySet<string>
  /** A usable rowid alias. Undefined for WITHOUT ROWID tables, or if columns shadow all aliases. */
  readonly rowId: string | undefined
  /** The affinity and collation of each column, by lower-case name. */
  readonly comparisons: ReadonlyMap<string, ColumnComparison>
}

export interface SchemaDescription {
  /** A value that changes whenever the schema does. */
  readonly version: SqlValue | undefined
  readonly tables: readonly DescribedTable[]
}

type RowQuery = (
  statements: readonly string[],
) => Promise<{ readonly index: number; readonly results: readonly SqlResult[] }>

interface SchemaCacheComponents {
  readonly sql: Pick<SqlMachine, 'queryAt'>
  /** Returns this node's applied index. */
  readonly applied: () => number
}

export const ROW_IDS = ['rowid', '_rowid_', 'oid']
/** The most attempts at a read that keeps being invalidated by concurrent changes to tables or rules. */
export const ATTEMPTS_MAX = 10
/**
 * The query for the schema's version. The version includes the DDL, because a restored database can have different
 * tables with the same `schema_version`.
 */
export const SCHEMA_VERSION =
  'SELECT schema_version || group_concat(sql) FROM pragma_schema_version, main.sqlite_schema'
export const NO_SCHEMA: SchemaDescription = { version: undefined, tables: [] }

export class SchemaCache {
  readonly query: RowQuery
  /** The reads with which this namespace's feeds build their filters. */
  readonly shared: SharedReads
  #current = NO_SCHEMA
  #reading: Promise<void> | undefined

  constructor({ sql, applied }: SchemaCacheComponents, namespace: string) {
    this.shared = new SharedReads(applied)
    this.query = async (statements) => {
      // `queryAt` may report an index below the applied index. Its results are valid at the applied index too, because
      // no entry in between has changed a database.
      const index = applied()
      const found = await sql.queryAt(namespace, statements.map(plainStatement))
      return { index: Math.max(index, found.index), results: found.results }
    }
  }

  get current(): SchemaDescription {
    return this.#current
  }

  /** Resolves once the description includes everything that is applied now. */
  async refresh(): Promise<SchemaDescription> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      const { results } = await this.query([SCHEMA_VERSION])
      if (this.#current.version === firstOf(results[0])) return this.#current
      this.#reading ??= this.#read().finally(() => {
        this.#reading = undefined
      })
      await this.#reading
    }
    throw changingTooQuickly()
  }

  async #read(): Promise<void> {
    const { results } = await this.query([SCHEMA_VERSION, 'PRAGMA main.table_list'])
    const listed = valuesOf(results[1]).map(([, name, type, , withoutRowId]) => {
      return { name: String(name), type: typeOf(String(name), type), hasRowId: withoutRowId !== 1 }
    })
    const tables = listed.filter(({ type }) => type === 'table')
    const infos = await this.query(
      tables.map(({ name }) => `PRAGMA main.table_xinfo(${quoteIdentifier(name)})`),
    )
    const columns = infos.results.map(columnsOf)
    const programs = await this.query([
      SCHEMA_VERSION,
      ...tables.map(({ name }, i) => comparing(name, columns[i]?.stored ?? [])),
    ])
    // If the schema has changed meanwhile, `refresh` starts again.
    if (firstOf(programs.results[0]) !== firstOf(results[0])) return
    const described = tables.map(({ name, type, hasRowId }, i): DescribedTable => {
      const { stored = [], generated = [] } = columns[i] ?? {}
      const lower = new Set(generated.map((column) => column.toLowerCase()))
      const comparisons = comparisonsIn(programs.results[i + 1], stored)
      const rowId = ROW_IDS.find((alias) => !comparisons.has(alias) && !lower.has(alias))
      return {
        name,
        type,
        columns: stored,
        generated: lower,
        rowId: hasRowId ? rowId : undefined,
        comparisons,
      }
    })
    const others = listed.filter(({ type }) => type !== 'table')
    const nothing = { columns: [], generated: new Set<string>(), rowId: undefined, comparisons: new Map() }
    this.#current = {
      version: firstOf(results[0]),
      tables: [...described, ...others.map(({ name, type }) => ({ ...nothing, name, type }))],
    }
  }
}

/** Extracts the names of the stored and the generated columns from the result of `PRAGMA table_xinfo`. */
function columnsOf(info: SqlResult): Record<'stored' | 'generated', readonly string[]> {
  const columns = valuesOf(info).map(([, name, , , , , hidden]) => ({ name: String(name), hidden }))
  return {
    stored: columns.filter(({ hidden }) => hidden === 0).map(({ name }) => name),
    generated: columns.filter(({ hidden }) => hidden !== 0).map(({ name }) => name),
  }
}

export function changingTooQuickly(): DebrosError {
  return new DebrosError('RAFT_BUSY', 'the tables change too quickly; try again later', { retryable: true })
}

function typeOf(name: string, type: unknown): DescribedTable['type'] {
  if (/^sqlite_/i.test(name) || type === 'shadow') return 'internal'
  return type === 'view' || type === 'virtual' ? type : 'table'
}

/**
 * Builds an EXPLAIN statement that compares each column, because only the bytecode of a comparison reveals a column's
 * collation.
 */
function comparing(table: string, columns: readonly string[]): string {
  const comparisons = columns.map((column) => `${quoteIdentifier(column)} = ''`)
  return `EXPLAIN SELECT ${comparisons.join() || 'NULL'} FROM main.${quoteIdentifier(table)}`
}

const AFFINITY_MASK = 0x47
const TEXT_AFFINITY = 0x42

/**
 * Extracts each column's affinity and collation from the bytecode, whose `Eq` instructions are in the order of
 * `columns`.
 */
function comparisonsIn(
  program: SqlResult | undefined,
  columns: readonly string[],
): Map<string, ColumnComparison> {
  const instructions = program?.kind === 'rows' ? program.values : [] // an imported file may have unusable tables
  const comparisons = instructions.filter(([, instruction]) => instruction === 'Eq')
  return new Map(
    columns.map((column, i) => {
      const [, , , , , collation, flags] = comparisons[i] ?? []
      const code = Number(flags) & AFFINITY_MASK
      const affinity = code === TEXT_AFFINITY ? 'text' : code > TEXT_AFFINITY ? 'number' : 'none'
      // Strip the encoding suffix, as in `NOCASE-8`.
      return [
        column.toLowerCase(),
        { affinity, collation: String(collation ?? 'BINARY').replace(/-.*/s, '') },
      ]
    }),
  )
}

function firstOf(result: SqlResult | undefined): SqlValue | undefined {
  return valuesOf(result)[0]?.[0]
}

/**
 * Returns a function that extracts the rows from a statement's result. If the statement failed, that function throws
 * `toError(message)`.
 */
export function valuesOrThrow(toError: (message: string) => Error) {
  return (result: SqlResult | undefined): readonly (readonly SqlValue[])[] => {
    if (result?.kind === 'error') throw toError(result.message)
    return result?.kind === 'rows' ? result.values : []
  }
}

const valuesOf = valuesOrThrow(
  (why) => new DebrosError('SQL_READ_FAILED', `the description of the tables cannot be read: ${why}`),
)

export function plainStatement(sql: string): SqlStatement {
  return { sql, positional: [], named: {} }
}
