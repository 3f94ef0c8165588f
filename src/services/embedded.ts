/** Wraps the data services for the node itself and for embedding applications, which call with the node's principal. */

import { type Authenticated, NODE } from '../api/access/index.ts'
import {
  asBytes,
  type BatchService,
  type CallOptions,
  type CountOptions,
  type DatabaseResponse,
  type DatabaseService,
  type Feed,
  type FollowOptions,
  type GuardedBatches,
  type GuardedDatabase,
  type GuardedStorage,
  type GuardedWriteQueue,
  type LiveChange,
  type MessageOptions,
  type NetworkBytes,
  type NetworkExpectation,
  type NodeDatabase,
  type NodePubSub,
  type NodeStorage,
  operationOf,
  type QueryResult,
  type ReadOptions,
  type RowChange,
  type RowFilter,
  type RowValues,
  rowsOfParts,
  runInteractive,
  SqlCalls,
  type StatementInput,
  type StatementParameters,
  type StorageService,
  type StorageWriteOptions,
  type TableRow,
  type TransactionOptions,
  type TransactionWork,
  type WriteQueue,
} from '../api/index.ts'
import { warnOfUnknown, withChosenId } from '../base/index.ts'
import type { SqlValue } from '../sql/index.ts'

const PUT_OPTIONS = 'ttlMs requestId signal timeoutMs namespace principal credentials'.split(' ')

function asNode<Options extends CallOptions>(options: Options | undefined): Options & Authenticated {
  return { ...options, principal: options?.principal ?? NODE } as Options & Authenticated // all options are optional
}

export function embeddedStorage(storage: GuardedStorage): NodeStorage {
  type Swap = Parameters<StorageService['compareAndSwap']>[0]
  type ListOptions = Parameters<NodeStorage['list']>[0]
  const isBytes = (given: unknown): given is NetworkBytes =>
    typeof given === 'string' || given instanceof Uint8Array
  const batch: NodeStorage['batch'] = async (operations, options) =>
    await withChosenId(options, () => storage.batch(operations.map(operationOf), asNode(options)))
  return {
    get: async (key, options) => await storage.get(asBytes(key), asNode(options)),
    exists: async (key, options) => await storage.exists(asBytes(key), asNode(options)),
    async list(first?: NetworkBytes | ListOptions, limit?: number, rest?: ListOptions) {
      const options = isBytes(first) || first === undefined ? { limit, ...rest, prefix: first } : first
      return await storage.list(asNode({ ...options, prefix: asBytes(options.prefix ?? '') }))
    },
    async put(key, value, options) {
      warnOfUnknown(options ?? {}, PUT_OPTIONS, 'put()')
      return await withChosenId(options, () => storage.put(asBytes(key), asBytes(value), asNode(options)))
    },
    delete: async (key, options) =>
      await withChosenId(options, () => storage.delete(asBytes(key), asNode(options))),
    compareAndSwap(
      first: NetworkBytes | Swap,
      second?: unknown,
      value?: NetworkBytes,
      rest?: StorageWriteOptions,
    ) {
      // The overloads tie the type of `second` to that of `first`.
      if (isBytes(first)) return batch([{ swap: first, expected: second as NetworkExpectation, value }], rest)
      const options = second as StorageWriteOptions | undefined
      return withChosenId(options, () => storage.compareAndSwap(first, asNode(options)))
    },
    changed: async (key, revision, options) => await storage.changed(asBytes(key), revision, asNode(options)),
    watch: async (prefix, options) => await storage.watch(asBytes(prefix ?? ''), asNode(options)),
    batch,
  }
}

export function embeddedPubSub(pubsub: NodePubSub): NodePubSub {
  return {
    publish: (topic, data, options) => withChosenId(options, () => pubsub.publish(topic, data, options)),
    publishAll: (topic, all, options) => withChosenId(options, () => pubsub.publishAll(topic, all, options)),
    publishWithReceipt: (topic, data, options) =>
      withChosenId(options, () => pubsub.publishWithReceipt(topic, data, options)),
    publishAllWithReceipt: (topic, all, options) =>
      withChosenId(options, () => pubsub.publishAllWithReceipt(topic, all, options)),
    keep: (topic, memory, options) => withChosenId(options, () => pubsub.keep(topic, memory, options)),
    history: pubsub.history.bind(pubsub),
    subscribe: pubsub.subscribe.bind(pubsub),
    topics: pubsub.topics.bind(pubsub),
    presence: pubsub.presence.bind(pubsub),
  }
}

export function embeddedBatches(batches: GuardedBatches): BatchService {
  return {
    run: (batch, options) => withChosenId(options, () => batches.run(batch, asNode(options))),
    describe: (request, options) => batches.describe(request, asNode(options)),
    abandon: (transaction, options) => batches.abandon(transaction, asNode(options)),
  }
}

export function embeddedQueue(queue: GuardedWriteQueue): WriteQueue {
  return {
    enqueue: (statements, options) => withChosenId(options, () => queue.enqueue(statements, asNode(options))),
    flush: (options) => queue.flush(asNode(options)),
    get status() {
      return queue.status
    },
  }
}

/** The database service for embedding applications, with extra methods that reject if a statement fails. */
export class EmbeddedDatabase implements NodeDatabase {
  readonly #service: GuardedDatabase
  readonly #batches: BatchService
  readonly #calls = new SqlCalls<ReadOptions & MessageOptions & CountOptions>({
    request: (statements, options) => this.request(statements, { ...options, ownCounts: true }),
  })

  constructor(service: GuardedDatabase, batches: BatchService) {
    this.#batches = batches
    this.#service = service
  }

  get hasReaders(): boolean {
    return this.#service.hasReaders
  }

  admit: DatabaseService['admit'] = (kind) => this.#service.admit(kind)
  execute: DatabaseService['execute'] = (inputs, options) =>
    withChosenId(options, () => this.#service.execute(inputs, asNode(options)))
  request: DatabaseService['request'] = (inputs, options) =>
    withChosenId(options, () => this.#service.request(inputs, asNode(options)))
  parse: DatabaseService['parse'] = (inputs, options) => this.#service.parse(inputs, asNode(options))
  parts: DatabaseService['parts'] = (statement, parameters, options) =>
    this.#service.parts(statement, parameters, asNode(options))
  readFile: NodeDatabase['readFile'] = (file, options) => this.#service.readFile(file, asNode(options))
  writeFromDevice: DatabaseService['writeFromDevice'] = (writes, options) =>
    this.#service.writeFromDevice(writes, asNode(options))
  backup: DatabaseService['backup'] = (options) => this.#service.backup(asNode(options))
  load: DatabaseService['load'] = (source, options) => this.#service.load(source, asNode(options))
  examine: DatabaseService['examine'] = (source, options) => this.#service.examine(source, asNode(options))
  boot: DatabaseService['boot'] = (source, options) => this.#service.boot(source, asNode(options))

  query<Row = RowValues, Values extends readonly SqlValue[] = readonly SqlValue[]>(
    statement: StatementInput,
    parameters?: StatementParameters,
    options?: ReadOptions,
  ): Promise<QueryResult<Row, Values>>
  query(
    statements: readonly StatementInput[],
    options?: ReadOptions & CountOptions,
  ): Promise<DatabaseResponse>
  async query(
    input: StatementInput | readonly StatementInput[],
    second?: StatementParameters | (ReadOptions & CountOptions),
    options?: ReadOptions,
  ): Promise<QueryResult | DatabaseResponse> {
    // The casts are safe, because the overloads tie the type of `second` to that of `input`.
    if (isList(input)) return await this.#service.query(input, asNode(second as ReadOptions & CountOptions))
    return await this.#calls.query(input, second as StatementParameters, { ...options, wholeText: true })
  }

  rows<Row = RowValues>(...query: Parameters<DatabaseService['parts']>): AsyncGenerator<Row> {
    return rowsOfParts(this.parts(...query))
  }

  transaction<T>(work: TransactionWork<T>, options?: TransactionOptions): Promise<T>
  transaction(inputs: readonly StatementInput[], options?: ReadOptions): Promise<readonly QueryResult[]>
  transaction(input: TransactionWork<unknown> | readonly StatementInput[], options = {}): Promise<unknown> {
    if (typeof input === 'function') return runInteractive(this.#batches, input, options)
    return this.#calls.transaction(input, options)
  }

  // `Row` is declared by the caller, and is not checked against the columns.

  async live<Row = RowValues>(
    statement: StatementInput,
    options?: FollowOptions,
  ): Promise<Feed<Row, LiveChange<Row>>> {
    return (await this.#service.live(statement, asNode(options))) as Feed<Row, LiveChange<Row>>
  }

  async changes<Row = RowValues>(
    filter?: RowFilter,
    options?: FollowOptions,
  ): Promise<Feed<TableRow<Row>, RowChange<Row>>> {
    return (await this.#service.changes(filter, asNode(options))) as Feed<TableRow<Row>, RowChange<Row>>
  }
}

/** A type guard for statement lists, needed because `Array.isArray` does not narrow readonly arrays. */
function isList(input: StatementInput | readonly StatementInput[]): input is readonly StatementInput[] {
  return Array.isArray(input)
}
