/**
 * Describes each method of the data services. The embedded node's services, the forwarding from I/O workers and the
 * console's request log are derived from this table. The compiler demands an entry for every method.
 */
import type { BatchService } from './batches.ts'
import type { DatabaseService, WriteQueue } from './database.ts'
import type { NodeServices } from './node.ts'
import type { CallOptions } from './options.ts'
import type { NodePubSub } from './pubsub.ts'
import type { StorageService } from './storage.ts'

export interface ServiceMethod {
  /** The number of parameters. The last one is the options. */
  readonly arity: number
  /**
   * A `write` can be retried with a request id. A `feed` resolves with events, and a `stream` returns an async iterable.
   * Any other method is a `call`.
   */
  readonly kind: 'call' | 'write' | 'feed' | 'stream'
  /** False keeps its failed and slow calls out of the request log, for administration and for calls that wait by design. */
  readonly logged?: false
}

type KindOf<Result> =
  Result extends AsyncIterable<unknown>
    ? 'stream'
    : Awaited<Result> extends { read(): Promise<readonly unknown[]> }
      ? 'feed'
      : 'call' | 'write'

type MethodsOf<Service> = {
  readonly [Name in keyof Service]: Service[Name] extends (...args: infer Args) => infer Result
    ? ServiceMethod & { readonly arity: Required<Args>['length']; readonly kind: KindOf<Result> }
    : never
}

export const SERVICE_METHODS = {
  database: {
    query: { arity: 2, kind: 'call' },
    execute: { arity: 2, kind: 'write' },
    request: { arity: 2, kind: 'write' },
    parts: { arity: 3, kind: 'stream' },
    live: { arity: 2, kind: 'feed' },
    changes: { arity: 2, kind: 'feed' },
    readFile: { arity: 2, kind: 'call' },
    writeFromDevice: { arity: 2, kind: 'call' },
    parse: { arity: 2, kind: 'call', logged: false },
    backup: { arity: 1, kind: 'call', logged: false },
    load: { arity: 2, kind: 'call', logged: false },
    examine: { arity: 2, kind: 'call', logged: false },
    boot: { arity: 2, kind: 'call', logged: false },
  } satisfies MethodsOf<Omit<DatabaseService, 'admit' | 'hasReaders'>>,
  batches: {
    run: { arity: 2, kind: 'write' },
    describe: { arity: 2, kind: 'call', logged: false },
    abandon: { arity: 2, kind: 'call', logged: false },
  } satisfies MethodsOf<BatchService>,
  queuedWrites: {
    enqueue: { arity: 2, kind: 'write' },
    flush: { arity: 1, kind: 'call', logged: false },
  } satisfies MethodsOf<Omit<WriteQueue, 'status'>>,
  copies: {
    follow: { arity: 2, kind: 'feed' },
  } satisfies MethodsOf<NodeServices['copies']>,
  storage: {
    get: { arity: 2, kind: 'call' },
    exists: { arity: 2, kind: 'call' },
    list: { arity: 1, kind: 'call' },
    put: { arity: 3, kind: 'write' },
    delete: { arity: 2, kind: 'write' },
    compareAndSwap: { arity: 2, kind: 'write' },
    batch: { arity: 2, kind: 'write' },
    changed: { arity: 3, kind: 'call', logged: false },
    watch: { arity: 2, kind: 'feed' },
  } satisfies MethodsOf<StorageService>,
  pubsub: {
    publish: { arity: 3, kind: 'write' },
    publishAll: { arity: 3, kind: 'write' },
    publishWithReceipt: { arity: 3, kind: 'write' },
    publishAllWithReceipt: { arity: 3, kind: 'write' },
    keep: { arity: 3, kind: 'write' },
    history: { arity: 2, kind: 'call' },
    subscribe: { arity: 2, kind: 'feed' },
    topics: { arity: 1, kind: 'call', logged: false },
    presence: { arity: 2, kind: 'call' },
  } satisfies MethodsOf<NodePubSub>,
} as const

export type ServiceName = keyof typeof SERVICE_METHODS

/** Builds a service's methods from one function, which gets each call's options apart from its other arguments. */
export function methodsFrom(
  service: ServiceName,
  call: (name: string, method: ServiceMethod, args: unknown[], options: CallOptions | undefined) => unknown,
): Record<string, unknown> {
  const entries = Object.entries<ServiceMethod>(SERVICE_METHODS[service]).map(([name, method]) => [
    name,
    (...args: unknown[]) => {
      const options = args[method.arity - 1] as CallOptions | undefined
      args.length = method.arity - 1
      return call(name, method, args, options)
    },
  ])
  return Object.fromEntries(entries)
}
