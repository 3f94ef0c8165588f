/** In an I/O worker: the node's services. Calls that the worker cannot serve itself go to the main thread. */

import {
  type CallOptions,
  type GuardedBatches,
  type GuardedDatabase,
  type GuardedPubSub,
  type GuardedStorage,
  methodsFrom,
  type ReplayEvent,
} from '../../../api/index.ts'
import { type Counters, EventStream, type Remote } from '../../../base/index.ts'
import type { Subscribe } from '../../renewable-subscription.ts'
import type { Bridge, ServiceCall } from './bridge.ts'
import { CallerCache } from './caller-cache.ts'
import { receiveMember, sendOptions, type sentEvents, trimmed, withMember } from './cloning.ts'
import { type UseService, WorkerDatabase } from './database.ts'
import { WorkerReads } from './reads.ts'

export interface WorkerServices {
  readonly database: Pick<GuardedDatabase, 'execute' | 'query' | 'request' | 'changes' | 'live'>
  readonly batches: GuardedBatches
  readonly lookups: WorkerReads | undefined
  readonly storage: Omit<GuardedStorage, 'compareAndSwap'>
  readonly pubsub: Omit<GuardedPubSub, 'subscribe'>
  readonly identity: CallerCache
  readonly subscribe: Subscribe
}

export function servicesOf(
  bridge: Remote<Bridge>,
  { revision, hasLookups }: ReturnType<Bridge['describe']>,
  counters: Counters,
): WorkerServices {
  const callOf = (...[service, method, args, options = {}]: Parameters<UseService>): ServiceCall => {
    return { service, method, args: trimmed(args), options: sendOptions(options) }
  }
  const use = ((...call) => bridge.call('use', callOf(...call), call[3]?.signal)) as UseService
  const follow = async (...call: Parameters<UseService>): Promise<RemoteEvents<unknown>> =>
    new RemoteEvents(await bridge.open('follow', callOf(...call), call[3]?.signal))
  const forwarded = <Name extends ServiceCall['service']>(service: Name) =>
    methodsFrom(service, (method, { kind }, args, options) =>
      (kind === 'feed' ? follow : use)(service, method, args, options),
    ) as unknown as WorkerServices[Name] // the table lists every method of the service
  const lookups = hasLookups ? new WorkerReads(bridge, counters) : undefined
  const identity = new CallerCache(bridge, revision)
  const sql = new WorkerDatabase({ use, callers: identity, lookups })
  return {
    lookups,
    identity,
    database: {
      ...forwarded('database'),
      execute: (statements, options) => sql.run('execute', statements, options),
      query: (statements, options) => sql.run('query', statements, options),
      request: (statements, options) => sql.run('request', statements, options),
    },
    batches: { ...forwarded('batches'), run: (batch, options) => sql.batch(batch, options) },
    storage: forwarded('storage'),
    pubsub: {
      ...forwarded('pubsub'),
      presence: async (topic, options) =>
        (await bridge.call('presence', { topic, options: sendOptions(options) }, options.signal)).map(
          receiveMember,
        ),
    },
    subscribe: async (topic, options) => {
      const remote = await bridge.open('subscribe', { topic, options: sendOptions(options) }, options.signal)
      const events = new RemoteEvents<ReplayEvent>(remote)
      const renew = (caller: CallOptions): Promise<void> => remote.call('renew', sendOptions(caller))
      return { read: () => events.read(), close: () => events.close(), renew }
    },
  }
}

class RemoteEvents<Event> extends EventStream<Event> {
  readonly #remote: Remote<ReturnType<typeof sentEvents>>
  #isClosed = false

  constructor(remote: Remote<ReturnType<typeof sentEvents>>) {
    super()
    this.#remote = remote
  }

  async read(): Promise<readonly Event[]> {
    if (this.#isClosed) return []
    const events = await this.#remote.call('read', undefined)
    return this.#isClosed ? [] : events.map((event) => withMember(event, receiveMember) as Event) // the called method's event type
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#remote.close()
  }
}
