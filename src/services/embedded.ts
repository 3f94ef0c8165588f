/** Wraps the data services for the node itself and for embedding applications, which call with the node's principal. */

import { NODE, principalOf } from '../api/access/index.ts'
import {
  asBytes,
  type BatchService,
  type CallOptions,
  type CountOptions,
  type DatabaseResponse,
  type DatabaseService,
  type GuardedBatches,
  type GuardedDatabase,
  type GuardedStorage,
  type GuardedWriteQueue,
  type MessageOptions,
  methodsFrom,
  type NetworkBytes,
  type NetworkExpectation,
  type NodeDatabase,
  type NodePubSub,
  type NodeStorage,
  operationOf,
  type QueryResult,
  type ReadOptions,
  type RequestOptions,
  rowsOfParts,
  runInteractive,
  type ServiceName,
  SqlCalls,
  type StatementInput,
  type StatementParameters,
  type StorageService,
  type StorageWriteOptions,
  type TransactionWork,
  type WriteQueue,
} from '../api/index.ts'
import { withChosenId } from '../base/index.ts'

/** Offers a service's methods with the node's principal as the default. */
function asNode<Service>(name: ServiceName, service: object): Service {
  return methodsFrom(name, (method, { kind }, args, given) => {
    const principal = given?.principal ?? (given?.credentials ? principalOf(given.credentials) : NODE)
    const options: CallOptions & RequestOptions = { ...given, principal }
    const call = () => Reflect.get(service, method).call(service, ...args, options)
    return kind === 'write' ? withChosenId(options, call) : call()
  }) as Service // the table lists every method of the service
}

export function embeddedStorage(guarded: GuardedStorage): NodeStorage {
  type Swap = Parameters<StorageService['compareAndSwap']>[0]
  type ListOptions = Parameters<NodeStorage['list']>[0]
  const storage = asNode<StorageService>('storage', guarded)
  const isBytes = (given: unknown): given is NetworkBytes =>
    typeof given === 'string' || given instanceof Uint8Array
  // The conversions are inside `withChosenId`, because an invalid retry says nothing about earlier attempts.
  const batch: NodeStorage['batch'] = async (operations, options) =>
    await withChosenId(options, () => storage.batch(operations.map(operationOf), options))
  return {
    ...storage,
    get: async (key, options) => await storage.get(asBytes(key), options),
    exists: async (key, options) => await storage.exists(asBytes(key), options),
    async list(first?: NetworkBytes | ListOptions, limit?: number, rest?: ListOptions) {
      const options = isBytes(first) || first === undefined ? { limit, ...rest, prefix: first } : first
      return await storage.list({ ...options, prefix: asBytes(options.prefix ?? '') })
    },
    put: async (key, value, options) =>
      await withChosenId(options, () => storage.put(asBytes(key), asBytes(value), options)),
    delete: async (key, options) => await withChosenId(options, () => storage.delete(asBytes(key), options)),
    compareAndSwap(
      first: NetworkBytes | Swap,
      second?: unknown,
      value?: NetworkBytes,
      rest?: StorageWriteOptions,
    ) {
      // The overloads tie the type of `second` to that of `first`.
      if (isBytes(first)) return batch([{ swap: first, expected: second as NetworkExpectation, value }], rest)
      return storage.compareAndSwap(first, second as StorageWriteOptions | undefined)
    },
    changed: async (key, revision, options) => await storage.changed(asBytes(key), revision, options),
    watch: async (prefix, options) => await storage.watch(asBytes(prefix ?? ''), options),
    batch,
  }
}

export function embeddedPubSub(pubsub: NodePubSub): NodePubSub {
  return asNode('pubsub', pubsub)
}

export function embeddedBatches(batches: GuardedBatches): BatchService {
  return asNode('batches', batches)
}

export function embeddedQueue(queue: GuardedWriteQueue): WriteQueue {
  return {
    ...asNode<WriteQueue>('queuedWrites', queue),
    get status() {
      return queue.status
    },
  }
}

/** The database service for embedding applications, with extra methods that reject if a statement fails. */
export function embeddedDatabase(guarded: GuardedDatabase, batches: BatchService): NodeDatabase {
  // Only the types differ: `Row` is declared by the caller, and is not checked against the columns.
  const database = asNode<Pick<NodeDatabase, 'live' | 'changes' | 'readFile'> & DatabaseService>(
    'database',
    guarded,
  )
  const calls = new SqlCalls<ReadOptions & MessageOptions & CountOptions>({
    request: (statements, options) => database.request(statements, { ...options, ownCounts: true }),
  })
  const query = async (
    input: StatementInput | readonly StatementInput[],
    second?: StatementParameters | (ReadOptions & CountOptions),
    options?: ReadOptions,
  ): Promise<QueryResult | DatabaseResponse> => {
    // The casts are safe, because the overloads tie the type of `second` to that of `input`.
    if (isList(input)) return await database.query(input, second as ReadOptions & CountOptions)
    return await calls.query(input, second as StatementParameters, { ...options, wholeText: true })
  }
  const transaction = (input: TransactionWork<unknown> | readonly StatementInput[], options = {}) =>
    typeof input === 'function' ? runInteractive(batches, input, options) : calls.transaction(input, options)
  return {
    ...database,
    get hasReaders() {
      return guarded.hasReaders
    },
    admit: (kind) => guarded.admit(kind),
    query: query as NodeDatabase['query'],
    rows: (...args) => rowsOfParts(database.parts(...args)),
    transaction: transaction as NodeDatabase['transaction'],
  }
}

/** A type guard for statement lists, needed because `Array.isArray` does not narrow readonly arrays. */
function isList(input: StatementInput | readonly StatementInput[]): input is readonly StatementInput[] {
  return Array.isArray(input)
}
