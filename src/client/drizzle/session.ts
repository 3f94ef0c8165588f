/**
 * Implements Drizzle's driver interface. Drizzle's generic `sqlite-proxy` driver is unsuitable: it sends BEGIN and
 * COMMIT as independent statements, and cannot distinguish a read from a write with RETURNING, which a local replica
 * must queue.
 */
import {
  fillPlaceholders,
  type Logger,
  type Query,
  type RelationalSchemaConfig,
  type TablesRelationalConfig,
} from 'drizzle-orm'
import {
  type PreparedQueryConfig,
  type SQLiteAsyncDialect,
  SQLitePreparedQuery,
  SQLiteSession,
  SQLiteTransaction,
} from 'drizzle-orm/sqlite-core'
// @ts-expect-error Every driver uses this export, but Drizzle strips it from its declarations.
import { mapResultRow } from 'drizzle-orm/utils'
import {
  checkOptions,
  known,
  type QueryResult,
  type RowValues,
  type SqlTransaction,
  toStatement,
  uniqueNames,
} from '../../api/index.ts'
import type { SqlStatement } from '../../sql/index.ts'
import type { LivePlan, LiveSource } from '../live-rows.ts'

type Values = Record<string, unknown>
type Transaction = SQLiteTransaction<'async', unknown, Values, TablesRelationalConfig>
type Preparation = Parameters<SQLiteSession<'async', unknown, Values, TablesRelationalConfig>['prepareQuery']>

export type DriverRows = Pick<QueryResult, 'rows' | 'values'>

export interface DrizzleConnection extends Pick<SqlTransaction, 'transaction'> {
  query(statement: SqlStatement): Promise<DriverRows>
  /** Runs a write. Only local replicas need to treat writes differently from reads. @default the `query` method */
  write?(statement: SqlStatement): Promise<DriverRows>
}

export interface DrizzleSetup {
  readonly dialect: SQLiteAsyncDialect
  readonly schema: RelationalSchemaConfig<TablesRelationalConfig> | undefined
  readonly logger: Logger | undefined
}

export class DrizzleSession extends SQLiteSession<'async', unknown, Values, TablesRelationalConfig> {
  readonly setup: DrizzleSetup
  readonly connection: DrizzleConnection
  /** The source of live queries. Undefined inside a transaction. */
  readonly source: LiveSource | undefined

  constructor(setup: DrizzleSetup, connection: DrizzleConnection, source?: LiveSource) {
    super(setup.dialect)
    this.setup = setup
    this.connection = connection
    this.source = source
  }

  prepareQuery(...preparation: Preparation): DrizzleStatement {
    return new DrizzleStatement(this, preparation)
  }

  /** Runs `work` in a transaction. If `connection` is itself a transaction, the new one is nested in it. */
  async transaction<T>(work: (tx: Transaction) => Promise<T>, config?: object): Promise<T> {
    checkOptions(config, known('behavior'), 'transaction()')
    const { dialect, schema } = this.setup
    return await this.connection.transaction((tx) =>
      work(new OpenTransaction('async', dialect, new DrizzleSession(this.setup, tx), schema)),
    )
  }

  /** Fills in a query's placeholders, logs the query, and returns the statement to send. */
  bind({ sql, params: given }: Query, placeholders: Values = {}): SqlStatement {
    const params = fillPlaceholders(given, placeholders)
    this.setup.logger?.logQuery(sql, params)
    return toStatement({ sql, params })
  }

  // Drizzle calls these for raw SQL in a batch.
  extractRawAllValueFromBatchResult = ({ rows }: DriverRows): unknown => rows
  extractRawGetValueFromBatchResult = ({ rows }: DriverRows): unknown => rows[0]
  extractRawValuesValueFromBatchResult = ({ values }: DriverRows): unknown => values
}

class OpenTransaction extends SQLiteTransaction<'async', unknown, Values, TablesRelationalConfig> {}

class DrizzleStatement extends SQLitePreparedQuery<PreparedQueryConfig & { type: 'async' }> {
  /** Which joined tables cannot be null in a result row. Drizzle sets this field, and uses it to map rows. */
  declare readonly joinsNotNullableMap: unknown
  readonly isWrite: boolean
  readonly #session: DrizzleSession
  readonly #fields: Preparation[1]
  readonly #mapRelations: Preparation[4]

  constructor(session: DrizzleSession, [query, fields, method, , mapRelations, metadata]: Preparation) {
    super('async', method, query)
    this.isWrite = metadata !== undefined && metadata.type !== 'select'
    this.#session = session
    this.#fields = fields
    this.#mapRelations = mapRelations
  }

  async #send(placeholders?: Values, isWrite = this.isWrite): Promise<DriverRows> {
    const { connection } = this.#session
    const statement = this.#session.bind(this.query, placeholders)
    return await (isWrite && connection.write ? connection.write(statement) : connection.query(statement))
  }

  run(placeholders?: Values): Promise<unknown> {
    return this.#send(placeholders, this.isWrite || this.#fields === undefined)
  }

  async all(placeholders?: Values): Promise<unknown> {
    return this.mapAllResult(await this.#send(placeholders))
  }

  async get(placeholders?: Values): Promise<unknown> {
    return this.mapGetResult(await this.#send(placeholders))
  }

  async values(placeholders?: Values): Promise<unknown> {
    return (await this.#send(placeholders)).values
  }

  override mapAllResult({ rows, values }: DriverRows): readonly unknown[] {
    return this.#fields || this.#mapRelations ? values.map((row) => this.#mapRow(row)) : rows
  }

  override mapGetResult({ rows, values }: DriverRows): unknown {
    return this.mapAllResult({ rows, values: values.slice(0, 1) })[0]
  }

  #mapRow(values: readonly unknown[]): unknown {
    if (this.#mapRelations === undefined) return mapResultRow(this.#fields, values, this.joinsNotNullableMap)
    return [this.#mapRelations([[...values]])].flat()[0] // `findMany` maps to an array, and `findFirst` to a row
  }

  livePlan(): LivePlan | undefined {
    const { source } = this.#session
    if (source === undefined || this.isWrite) return undefined
    const statement = toStatement({ ...this.query, params: fillPlaceholders(this.query.params, {}) })
    // Cache the mapped rows, so that an unchanged row stays the same object, and memoized components do not re-render.
    const mapped = new WeakMap<RowValues, unknown>()
    let ordered: string[] | undefined
    const map = async (rows: readonly RowValues[]): Promise<unknown[]> => {
      const keys = Object.keys(rows[0] ?? {})
      // Drizzle maps columns by position, but JavaScript objects list numeric keys first. So if a column has a numeric
      // name, as in `SELECT name, 1`, run the query to get the real column order.
      if (/^\d+$/.test(keys[0] ?? '')) ordered ??= uniqueNames((await source.query(statement)).columns)
      return rows.map((row) => {
        if (!mapped.has(row)) mapped.set(row, this.#mapRow((ordered ?? keys).map((key) => row[key])))
        return mapped.get(row)
      })
    }
    return { source, statement, map, shape: this.#fields?.map(({ path }) => path) }
  }
}
