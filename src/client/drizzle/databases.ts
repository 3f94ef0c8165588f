/** The databases that `drizzle()` returns for the cluster and for a local replica. They differ in how they write. */
import type { Query } from 'drizzle-orm'
import type { BatchItem, BatchResponse } from 'drizzle-orm/batch'
import { BaseSQLiteDatabase } from 'drizzle-orm/sqlite-core'
import { type QueryResult, queryResultsOf } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { SqlStatement } from '../../sql/index.ts'
import { checkParameters } from '../../sql/portable/index.ts'
import type { LiveSource } from '../live-rows.ts'
import type { ChannelReplica, LocalReplica, LocalWrite } from '../replica/local-replica.ts'
import { type DrizzleConnection, DrizzleSession, type DrizzleSetup } from './session.ts'

type Tables = Record<string, unknown>
type Queries = readonly BatchItem<'sqlite'>[]

/** `client.database()` or `node.database`. */
export type ClusterSource = LiveSource &
  Pick<DrizzleConnection, 'transaction'> & {
    transaction(statements: readonly SqlStatement[]): Promise<readonly QueryResult[]>
  }

/** The result of a write on the local replica, plus its eventual `outcome` in the cluster. */
export type ReplicaRunResult = QueryResult & Omit<LocalWrite, 'results'>

/** A `DrizzleStatement`, or Drizzle's raw query, which has a `method`. */
interface Prepared {
  readonly isWrite?: boolean
  getQuery(): Query & { readonly method?: string }
  mapResult(result: unknown, isFromBatch: true): unknown
}

abstract class Drizzle<Client extends LiveSource, Result, Schema extends Tables> extends BaseSQLiteDatabase<
  'async',
  Result,
  Schema
> {
  readonly $client: Client
  readonly #session: DrizzleSession

  constructor(setup: DrizzleSetup, client: Client, connection: DrizzleConnection) {
    const session = new DrizzleSession(setup, connection, client)
    super('async', setup.dialect, session as never, setup.schema as never) // neither depends on `Schema`
    this.$client = client
    this.#session = session
  }

  protected prepareBatch<T extends Queries>(batch: T) {
    const queries: unknown = batch // Drizzle does not declare `_prepare`
    if (!Array.isArray(queries) || queries.some((query) => typeof query?._prepare !== 'function'))
      throw new DebrosError('REQUEST_INVALID', 'a batch is an array of queries that you have not awaited')
    const all = queries.map((query): Prepared => query._prepare())
    return {
      statements: all.map((one) => this.#session.bind(one.getQuery())),
      isWrite: all.some((one) => one.isWrite ?? one.getQuery().method === 'run'),
      map: (resultAt: (i: number) => unknown) =>
        all.map((one, i) => one.mapResult(resultAt(i), true)) as BatchResponse<T>,
    }
  }
}

export class ClusterDrizzle<Schema extends Tables = Record<string, never>> extends Drizzle<
  ClusterSource,
  QueryResult,
  Schema
> {
  /** Runs all queries or none, in one round trip. */
  async batch<const T extends Queries>(queries: T): Promise<BatchResponse<T>> {
    const { statements, map } = this.prepareBatch(queries)
    const results = await this.$client.transaction(statements)
    return map((i) => results[i])
  }
}

export class ReplicaDrizzle<Schema extends Tables = Record<string, never>> extends Drizzle<
  LocalReplica,
  ReplicaRunResult,
  Schema
> {
  constructor(setup: DrizzleSetup, replica: LocalReplica) {
    const message =
      'a local replica has no interactive transactions, because the cluster reruns its writes: use db.batch([…])'
    super(setup, replica, {
      query: (statement) => replica.query(statement),
      write: async (statement) => runResultOf(await replica.write(statement), 0),
      transaction: () => Promise.reject(new DebrosError('REQUEST_INVALID', message)),
    })
  }

  /** Runs the queries atomically, both on the local replica and in the cluster. */
  async batch<const T extends Queries>(queries: T): Promise<BatchResponse<T>> {
    const { statements, isWrite, map } = this.prepareBatch(queries)
    if (isWrite)
      return await this.$client.write(statements).then((write) => map((i) => runResultOf(write, i)))
    // A read-only batch runs only locally. Run it in one call, so that all its queries see the same snapshot.
    checkParameters(statements)
    const results = queryResultsOf(await (this.$client as ChannelReplica).ask('read', statements), undefined)
    return map((i) => results[i])
  }

  /**
   * Like `batch`, but also returns the write's `outcome` in the cluster. Use it with `returning()`, whose results are
   * plain rows without an `outcome`.
   */
  async write<const T extends Queries>(
    queries: T,
  ): Promise<Omit<LocalWrite, 'results'> & { readonly results: BatchResponse<T> }> {
    const { statements, map } = this.prepareBatch(queries)
    const write = await this.$client.write(statements)
    return withOutcome({ results: map((i) => runResultOf(write, i)) }, write)
  }
}

function runResultOf(write: LocalWrite, at: number): ReplicaRunResult {
  const result = write.results[at]
  if (result !== undefined) return withOutcome(result, write)
  const message =
    'the write is stored and will sync, but its result was lost with the tab that held the replica'
  throw new DebrosError('REQUEST_ANSWER_LOST', message, { outcome: 'applied' })
}

function withOutcome<T extends object>(fields: T, write: LocalWrite): T & Omit<LocalWrite, 'results'> {
  return {
    ...fields,
    id: write.id,
    // Use a getter, so that we only wait for the outcome if the caller asks for it. A pending wait keeps the process
    // alive.
    get outcome() {
      return write.outcome
    },
  }
}
