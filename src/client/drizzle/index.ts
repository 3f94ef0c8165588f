/** `debros/drizzle`: Drizzle ORM for the cluster and for local replicas (docs/drizzle-react.md). */
import * as orm from 'drizzle-orm' // with named imports, an unsupported Drizzle would fail before our version check
import {
  getTableConfig,
  SQLiteAsyncDialect,
  type SQLiteDeleteConfig,
  type SQLiteUpdateConfig,
} from 'drizzle-orm/sqlite-core'
import { npmVersion } from 'drizzle-orm/version'
import { checkOptions, known, sql } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { type DrizzleRow, type DrizzleSelect, livePlanOf, liveResults } from '../live-rows.ts'
import type { LocalReplica } from '../replica/local-replica.ts'
import { supportBlobsWithoutBuffer } from './blobs.ts'
import { ClusterDrizzle, type ClusterSource, ReplicaDrizzle } from './databases.ts'

export { columnsOrNull } from './columns-or-null.ts'
export type { ClusterDrizzle, ReplicaDrizzle, ReplicaRunResult } from './databases.ts'

type Tables = Record<string, unknown>
type Config<Schema extends Tables> = Omit<orm.DrizzleConfig<Schema>, 'cache'>

class Dialect extends SQLiteAsyncDialect {
  /**
   * Quotes identifiers with backticks, so that a missing column (say, before a migration) is an error. SQLite would
   * silently read a double-quoted "name" as a string.
   */
  override escapeName(name: string): string {
    return sql.identifier(name).sql
  }

  override buildDeleteQuery(config: SQLiteDeleteConfig): orm.SQL {
    return super.buildDeleteQuery(withLimitInSubquery(config))
  }

  override buildUpdateQuery(config: SQLiteUpdateConfig): orm.SQL {
    return super.buildUpdateQuery(withLimitInSubquery(config))
  }
}

/**
 * Moves the ORDER BY and LIMIT of an UPDATE or DELETE into a subquery, because our SQLite is built without
 * SQLITE_ENABLE_UPDATE_DELETE_LIMIT.
 */
function withLimitInSubquery<Write extends SQLiteDeleteConfig & { from?: unknown }>(write: Write): Write {
  const { table, where, limit, orderBy = [], from } = write
  if (limit === undefined && orderBy.length === 0) return write
  if (from || limit === undefined)
    throw new DebrosError(
      'REQUEST_INVALID',
      'in a write, orderBy() needs limit(), and neither works with from()',
    )
  // Match rows by primary key, because writes on a local replica cannot use the rowid. Fall back to the rowid if the
  // key is missing or nullable, since NULL would match nothing.
  const { columns, primaryKeys } = getTableConfig(table)
  const parts = primaryKeys[0]?.columns ?? columns.filter(({ primary }) => primary)
  const hasKey = parts.length > 0 && parts.every(({ notNull }) => notNull)
  const key = hasKey ? orm.sql.join(parts, orm.sql`, `) : orm.sql`_rowid_`
  const rows = orm.sql`select ${key} from ${table}`
  if (where) rows.append(orm.sql` where ${where}`)
  if (orderBy.length > 0) rows.append(orm.sql` order by ${orm.sql.join(orderBy, orm.sql`, `)}`)
  return {
    ...write,
    where: orm.sql`(${key}) in (${rows} limit ${limit})`,
    limit: undefined,
    orderBy: undefined,
  }
}

/** Drizzle on a local replica. Writes are optimistic, and have an `outcome`. */
export function drizzle<Schema extends Tables = Record<string, never>>(
  replica: LocalReplica,
  config?: Config<Schema>,
): ReplicaDrizzle<Schema>
/** Drizzle on `client.database()` or `node.database`. */
export function drizzle<Schema extends Tables = Record<string, never>>(
  database: ClusterSource,
  config?: Config<Schema>,
): ClusterDrizzle<Schema>
export function drizzle(
  source: LocalReplica | ClusterSource,
  config: orm.DrizzleConfig<Tables> = {},
): unknown {
  if (!(Number(/^0\.(\d+)/.exec(npmVersion)?.[1]) >= 45))
    throw new DebrosError('REQUEST_INVALID', `debros/drizzle needs drizzle-orm 0.45, not ${npmVersion}`)
  if (typeof source?.live !== 'function')
    throw new DebrosError('REQUEST_INVALID', 'drizzle() takes client.database() or await client.replica(…)')
  if (config.cache) throw new DebrosError('REQUEST_INVALID', 'drizzle() has no `cache`: use a local replica')
  checkOptions(config, known('schema casing logger cache'), 'drizzle()')
  supportBlobsWithoutBuffer()
  const { schema: fullSchema, casing, logger } = config
  const { tables, tableNamesMap } = orm.extractTablesRelationalConfig(
    fullSchema ?? {},
    orm.createTableRelationsHelpers,
  )
  const setup = {
    dialect: new Dialect({ casing }),
    schema: fullSchema && { fullSchema, schema: tables, tableNamesMap },
    logger: logger === true ? new orm.DefaultLogger() : logger || undefined,
  }
  return 'write' in source ? new ReplicaDrizzle(setup, source) : new ClusterDrizzle(setup, source, source)
}

/** Yields the query's rows, initially and after each change, until you leave the loop or abort the signal. */
export function live<Result>(
  query: DrizzleSelect<Result>,
  options: { readonly signal?: AbortSignal } = {},
): AsyncGenerator<DrizzleRow<Result>[]> {
  checkOptions(options, known('signal'), 'live()')
  return liveResults(livePlanOf(query), options.signal) as AsyncGenerator<DrizzleRow<Result>[]>
}
