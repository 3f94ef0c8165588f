/** The cluster's SQL database, over the client protocol. */

import {
  asBytes,
  checkFileRef,
  type DatabaseResponse,
  type DatabaseService,
  DEFAULT_READ_LEVEL,
  type DeviceWrites,
  type Feed,
  type FileContent,
  type FileRef,
  type FileRequest,
  type FollowOptions,
  fileRequestToWire,
  type LiveChange,
  liveQueryToWire,
  type NetworkBytes,
  ownValue,
  QUERY_FEED,
  type QueryResult,
  type ReadLevel,
  ROW_FEED,
  type RowChange,
  type RowFile,
  type RowFilter,
  type RowValues,
  rowFilterToWire,
  rowsOfParts,
  runInteractive,
  SqlCalls,
  type StatementInput,
  type StatementParameters,
  sqlRequestToWire,
  sqlResultFromWire,
  statementOf,
  type TableRow,
  type TransactionOptions,
  type TransactionWork,
  toStatement,
} from '../../api/index.ts'
import { DebrosError, withChosenId } from '../../base/index.ts'
import type { SqlResult, SqlStatement, SqlValue } from '../../sql/index.ts'
import { checkParameters, quoteIdentifier, type RowCaller, rejectCaller } from '../../sql/portable/index.ts'
import { ClientSqlRequest, SqlRowsResult, DatabaseResponse as WireResponse } from '../../wire/index.ts'
import { CallWindow } from '../link/call-window.ts'
import type { LinkCall } from '../link/cluster-link.ts'
import { rowFileOf } from '../row-file.ts'
import { remoteBatches } from './network-batches.ts'
import { decodeStream, follow, type NetworkFollowOptions } from './network-feed.ts'
import { sendDeviceWrites } from './remote-sync.ts'
import {
  levelToWire,
  type NetworkCallOptions,
  type NetworkWriteOptions,
  RemoteService,
  readCall,
  type ServiceContext,
  writeCall,
} from './service-call.ts'

/** A statement's parameters: an array for `?` placeholders, or an object for `:name`, `@name` and `$name`. */
export type NetworkParameters = StatementParameters

/** SQL text, alone or with its parameters. */
export type NetworkStatement = StatementInput

/** A row, keyed by column names. Integers beyond 2^53 are `bigint`. */
export type NetworkRow = Readonly<Record<string, SqlValue>>

export interface NetworkQueryOptions extends NetworkWriteOptions {
  /** The read consistency level. Ignored by writes. @default 'linearizable' */
  readonly level?: ReadLevel | undefined
  /** Execution timeout of the statement in the database. @default the cluster's */
  readonly executionTimeoutMs?: number | undefined
  /**
   * Apply row-level security as this caller (docs/row-level-security.md), for backends that act on behalf of end users.
   * The client needs the rights to read and write everything. @default unrestricted
   */
  readonly caller?: RowCaller
}

export interface NetworkTransactionOptions extends NetworkQueryOptions {
  /** Transactional outbox: messages for durable topics, stored on commit. Needs the right `publish`. @default none */
  readonly messages?: readonly { readonly topic: string; readonly data: NetworkBytes }[]
}

export type NetworkResult<
  Row = NetworkRow,
  Values extends readonly SqlValue[] = readonly SqlValue[],
> = QueryResult<Row, Values>

/** A part of a result's rows, each an array in the order of `columns`. */
export type NetworkRows = Pick<NetworkResult, 'columns' | 'values'>

export interface NetworkColumn {
  readonly name: string
  readonly type: string
  readonly nullable: boolean
  readonly default: string | undefined
}

export interface NetworkTable {
  readonly name: string
  readonly columns: readonly NetworkColumn[]
}

/**
 * The client's SQL API. A failed statement rejects with `SQL_FAILED` and changes nothing. If an error's `outcome` is
 * `unknown`, either the cluster could not be reached in time, or the SQL could not run as one transaction and may be
 * partly applied.
 */
export interface NetworkDatabase {
  /** Runs one read or write. Several statements in one string run atomically and return the last result. */
  query<Row = NetworkRow, Values extends readonly SqlValue[] = readonly SqlValue[]>(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options?: NetworkQueryOptions,
  ): Promise<NetworkResult<Row, Values>>
  /**
   * Streams the rows of a query of any size, with backpressure. If the node fails midway, the iteration rejects with
   * `SQL_ROWS_INCOMPLETE`.
   */
  rows<Row = NetworkRow>(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options?: NetworkQueryOptions,
  ): AsyncIterable<Row>
  /** Like `rows`, but yields the rows in parts, as arrays. The first part has the columns even if there are no rows. */
  parts(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options?: NetworkQueryOptions,
  ): AsyncIterable<NetworkRows>
  /**
   * Runs `work` in a serializable transaction, and commits when it returns. After a conflict or the loss of a node,
   * `work` runs again, so it should have no other effects. Only calls of `tx` belong to the transaction.
   */
  transaction<T>(work: TransactionWork<T>, options?: TransactionOptions): Promise<T>
  /** Applies all statements and messages, or none of them. */
  transaction(
    statements: readonly NetworkStatement[],
    options?: NetworkTransactionOptions,
  ): Promise<readonly NetworkResult[]>
  /**
   * Opens a change feed on tables, with every change from now on, or since the cursor `from`. If the node fails, the
   * feed resumes on another node.
   */
  changes<Row = NetworkRow>(
    filter?: RowFilter,
    options?: NetworkFollowOptions,
  ): Promise<Feed<TableRow<Row>, RowChange<Row>>>
  /** Subscribes to the result of a query: the current rows, and then their changes. */
  live<Row = NetworkRow>(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options?: Omit<NetworkFollowOptions, 'state'>,
  ): Promise<Feed<Row, LiveChange<Row>>>
  /** Downloads a row's file (docs/files.md). Undefined if the row is missing or hidden, or the value is NULL. */
  file(ref: FileRef, options?: NetworkQueryOptions): Promise<RowFile | undefined>
  createTable(ddl: string, options?: NetworkWriteOptions): Promise<void>
  dropTable(name: string, options?: NetworkWriteOptions): Promise<void>
  getSchema(options?: NetworkQueryOptions): Promise<{ readonly tables: readonly NetworkTable[] }>
}

const SCHEMA = `
  SELECT t.name AS "table", c.name, c.type, c."notnull" = 0 AND c.pk = 0 AS nullable, c.dflt_value AS "default"
  FROM pragma_table_list t JOIN pragma_table_info(t.name) c
  WHERE t.schema = 'main' AND t.type = 'table' AND t.name NOT LIKE 'sqlite\\_%' ESCAPE '\\'
  ORDER BY t.name, c.cid`

export class StreamDatabase extends RemoteService implements NetworkDatabase {
  readonly #service = new RemoteDatabase(this.context)
  readonly #calls = new SqlCalls<RequestOptions>({
    request: (statements, options) => runSql(this.context, modeFor(statements, options), statements, options),
  })

  query<Row, Values extends readonly SqlValue[] = readonly SqlValue[]>(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options?: NetworkQueryOptions,
  ): Promise<NetworkResult<Row, Values>> {
    return this.#calls.query(statement, parameters, { ...options, transaction: false })
  }

  rows<Row>(...query: Parameters<NetworkDatabase['parts']>): AsyncGenerator<Row> {
    return rowsOfParts(this.parts(...query))
  }

  async *parts(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options: NetworkQueryOptions = {},
  ): AsyncGenerator<NetworkRows> {
    const request = encodeSql('query', [statementOf(statement, parameters)], options)
    const call = readCall(this.context, { method: methodFor('sql/rows', options), request }, options)
    yield* streamParts(this.context, call)
  }

  async file(ref: FileRef, options?: NetworkQueryOptions): Promise<RowFile | undefined> {
    return rowFileOf((await this.#service.readFile(checkFileRef(ref), options))?.bytes)
  }

  async changes<Row>(
    filter: RowFilter = {},
    options: NetworkFollowOptions = {},
  ): Promise<Feed<TableRow<Row>, RowChange<Row>>> {
    return (await this.#service.changes(filter, options)) as Feed<TableRow<Row>, RowChange<Row>> // the caller declares `Row`
  }

  async live<Row>(
    statement: NetworkStatement,
    parameters?: NetworkParameters,
    options: Omit<NetworkFollowOptions, 'state'> = {},
  ): Promise<Feed<Row, LiveChange<Row>>> {
    const feed = await this.#service.live(statementOf(statement, parameters), options)
    return feed as Feed<Row, LiveChange<Row>> // the caller declares the types of the columns
  }

  transaction<T>(work: TransactionWork<T>, options?: TransactionOptions): Promise<T>
  transaction(
    statements: readonly NetworkStatement[],
    options?: NetworkTransactionOptions,
  ): Promise<readonly NetworkResult[]>
  transaction(input: TransactionWork<unknown> | readonly NetworkStatement[], options = {}): Promise<unknown> {
    if (typeof input === 'function') return runInteractive(remoteBatches(this.context), input, options)
    return this.#calls.transaction(input, options)
  }

  async createTable(ddl: string, options: NetworkWriteOptions = {}): Promise<void> {
    await this.query(ddl, [], options)
  }

  async dropTable(name: string, options: NetworkWriteOptions = {}): Promise<void> {
    await this.query(`DROP TABLE ${quoteIdentifier(name)}`, [], options)
  }

  async getSchema(options: NetworkQueryOptions = {}): Promise<{ readonly tables: readonly NetworkTable[] }> {
    const { rows } = await this.query<
      Record<'table' | 'name' | 'type' | 'default', string> & { nullable: number }
    >(SCHEMA, [], options)
    const tables = Map.groupBy(rows, ({ table }) => table)
    return {
      tables: [...tables].map(([name, columns]) => ({
        name,
        columns: columns.map((column) => ({
          name: column.name,
          type: column.type,
          nullable: column.nullable === 1,
          default: column.default ?? undefined,
        })),
      })),
    }
  }
}

async function* streamParts(context: ServiceContext, call: LinkCall): AsyncGenerator<NetworkRows> {
  const deadlineMs = performance.now() + call.timeoutMs
  for (let read = 0; ; ) {
    const timeoutMs = Math.max(1, deadlineMs - performance.now())
    const chunks = await context.link().stream({ ...call, timeoutMs })
    try {
      for await (const part of partsIn(chunks)) {
        read += part.values.length
        yield part
      }
      return
    } catch (error) {
      if (!(error instanceof DebrosError && error.code === 'PEER_CALL_LOST')) throw error
      context.link() // throws if the client was disconnected
      // A rerun may return different rows, so retry only if none has been yielded.
      if (read > 0 || performance.now() > deadlineMs) throw incomplete(read, error)
    }
  }
}

/** Decodes a streamed response, yielding one part per message. */
async function* partsIn(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<NetworkRows> {
  let columns: readonly string[] | undefined
  for await (const parts of decodeStream(chunks, (part) => part)) {
    for (const part of parts) {
      const result = sqlResultFromWire({ rows: SqlRowsResult.decode(part) })
      if (result.kind !== 'rows') continue
      columns ??= result.columns
      yield { columns, values: result.values.map((row) => row.map(ownValue)) }
    }
  }
}

function incomplete(read: number, cause: DebrosError): DebrosError {
  const message = `the node failed after ${read} rows of the result; run the query again`
  return new DebrosError('SQL_ROWS_INCOMPLETE', message, { retryable: true, cause })
}

type RequestOptions = Omit<NonNullable<Parameters<DatabaseService['request']>[1]>, 'messages'> & {
  readonly messages?: readonly { readonly topic: string; readonly data: NetworkBytes }[]
}
type Mode = 'execute' | 'query' | 'request'

/**
 * Flow control for file downloads. A file's size is unknown in advance, so each download counts as `bytes` towards the
 * limit on bytes in flight. That allows four at a time, which a node can buffer. Further downloads queue for up to
 * `waitMs`.
 */
const DOWNLOAD = { bytes: 8 * 1024 * 1024, waitMs: 600_000 } as const

/** The SQL service over the client protocol, with the same interface as an embedded node's. */
export class RemoteDatabase
  extends RemoteService
  implements Pick<DatabaseService, 'execute' | 'query' | 'request' | 'changes' | 'live' | 'writeFromDevice'>
{
  readonly #downloads = new CallWindow()

  execute(statements: readonly StatementInput[], options?: RequestOptions): Promise<DatabaseResponse> {
    return this.#run('execute', statements, options)
  }

  query(statements: readonly StatementInput[], options?: RequestOptions): Promise<DatabaseResponse> {
    return this.#run('query', statements, options)
  }

  request(statements: readonly StatementInput[], options?: RequestOptions): Promise<DatabaseResponse> {
    return this.#run('request', statements, options)
  }

  async #run(
    mode: Mode,
    statements: readonly StatementInput[],
    options?: RequestOptions,
  ): Promise<DatabaseResponse> {
    if (options?.freshnessMs !== undefined || options?.freshnessStrict !== undefined) {
      const message = 'clients cannot limit the age of what they read: use the level weak or linearizable'
      throw new DebrosError('REQUEST_INVALID', message)
    }
    const { results, raftIndex } = await runSql(this.context, mode, statements.map(toStatement), options)
    return { results: results.map(ownResult), raftIndex: raftIndex || undefined, servedBy: '' }
  }

  async readFile(file: FileRequest, options: RequestOptions = {}): Promise<FileContent | undefined> {
    const request = encodeSql('query', [fileRequestToWire(file)], options)
    const call = readCall(this.context, { method: 'sql/file', request }, options)
    await this.#downloads.enter(DOWNLOAD.bytes, {
      timeoutMs: options.timeoutMs ?? DOWNLOAD.waitMs,
      signal: call.signal,
    })
    try {
      let row: readonly SqlValue[] = []
      for await (const { values } of streamParts(this.context, call)) row = values[0] ?? row
      const [digest, bytes] = row as readonly [string?, (Uint8Array | null)?]
      return digest === undefined ? undefined : { digest, bytes: bytes ?? undefined }
    } finally {
      this.#downloads.leave(DOWNLOAD.bytes)
    }
  }

  /** Splits a large batch into several calls. */
  writeFromDevice(writes: DeviceWrites, options?: NetworkCallOptions): Promise<void> {
    return sendDeviceWrites(this.context, writes, options)
  }

  async changes(filter: RowFilter = {}, options: FollowOptions = {}): Promise<Feed<TableRow, RowChange>> {
    rejectCaller(options)
    const init = { method: 'feed/rows', what: rowFilterToWire(filter), codec: ROW_FEED, options }
    return await follow(this.context, init)
  }

  async live(statement: StatementInput, options: FollowOptions = {}): Promise<Feed<RowValues, LiveChange>> {
    rejectCaller(options)
    checkParameters([toStatement(statement)])
    const init = { method: 'feed/query', what: liveQueryToWire(statement), codec: QUERY_FEED, options }
    return await follow(this.context, init)
  }
}

/** Matches a single SELECT. A semicolon is allowed only at the end, so no other statement can follow. */
const SELECT = /^\s*select\b[^;]*(?:;\s*)?$/i

/**
 * Picks the mode in which to send statements. Plain SELECTs use `query`, which is cheaper: `request` needs a request
 * ID, and makes the node ask SQLite whether the SQL writes. But if the read level allows stale data, even a SELECT uses
 * `request`, because that mode falls back to the leader if a lagging node lacks the table.
 */
function modeFor(statements: readonly SqlStatement[], options: RequestOptions): Mode {
  const { level = DEFAULT_READ_LEVEL, requestId, transaction } = options
  const isCurrent = level === 'weak' || level === 'linearizable'
  const isPlain = isCurrent && requestId === undefined && !transaction && options.messages === undefined
  return isPlain && statements.every(({ sql }) => SELECT.test(sql)) ? 'query' : 'request'
}

/** Runs statements in the cluster. Blobs in the results are views into the response's buffer, not copies. */
async function runSql(
  context: ServiceContext,
  mode: Mode,
  statements: readonly SqlStatement[],
  options: RequestOptions = {},
): Promise<{ readonly results: readonly SqlResult[]; readonly raftIndex: number }> {
  const request = encodeSql(mode, statements, options)
  const callOf = mode === 'query' ? readCall : writeCall
  const method = methodFor('sql/run', options)
  const call = callOf(context, { method, request }, options)
  const { results, raftIndex } = WireResponse.decode(
    await withChosenId(options, () => context.link().call(call)),
  )
  return { results: results.map(sqlResultFromWire), raftIndex }
}

/**
 * Picks a separate RPC method for restricted callers. Nodes without row-level security reject that method, instead of
 * silently ignoring the caller.
 */
function methodFor(method: string, { caller }: Pick<RequestOptions, 'caller'>): string {
  return caller === undefined ? method : `${method}-limited`
}

function encodeSql(mode: Mode, statements: readonly SqlStatement[], options: RequestOptions): Uint8Array {
  checkParameters(statements)
  const { level = DEFAULT_READ_LEVEL, transaction = false, qualifyColumns, caller } = options
  const { executionTimeoutMs, messages = [] } = options
  return ClientSqlRequest.encode({
    sql: sqlRequestToWire({ namespace: '', mode, transaction, statements, qualifyColumns, caller }),
    level: levelToWire(level),
    executionTimeoutMs,
    messages: messages.map(({ topic, data }) => ({ topic, data: asBytes(data) })),
  })
}

function ownResult(result: SqlResult): SqlResult {
  if (result.kind !== 'rows') return result
  return { ...result, values: result.values.map((row): SqlValue[] => row.map(ownValue)) }
}
