/** On the main thread: exposes the node's services to I/O workers. */

import { type Decision, RIGHTS, type Right } from '../../../api/access/index.ts'
import type {
  Credential,
  GuardedBatches,
  GuardedDatabase,
  GuardedPubSub,
  GuardedStorage,
  IdentityService,
  LookupService,
} from '../../../api/index.ts'
import { assert, cloneableHolder, type Events } from '../../../base/index.ts'
import type { SqlMode } from '../../../sql/index.ts'
import type { ClientServer } from '../../client-protocol/index.ts'
import { RenewableSubscription } from '../../renewable-subscription.ts'
import {
  receiveOptions,
  receivePrincipal,
  type SentOptions,
  type SentPrincipal,
  sendMember,
  sendPrincipal,
  sentEvents,
  trimmed,
} from './cloning.ts'

/** The services that I/O workers can call. Each server passes only those that its workers use. */
export interface BridgedServices {
  readonly database: Partial<GuardedDatabase>
  readonly batches?: GuardedBatches
  readonly storage?: Partial<GuardedStorage>
  readonly pubsub?: GuardedPubSub
  readonly identity?: Pick<IdentityService, 'authenticate' | 'decide' | 'watch'> &
    Partial<Pick<IdentityService, 'revision' | 'holderOf'>>
  /** Lets I/O workers run reads themselves. @default all reads go to the main thread */
  readonly lookups?: LookupService
}

/** A call to a service method. The options are the method's last parameter. */
export interface ServiceCall {
  readonly service: 'database' | 'batches' | 'storage' | 'pubsub'
  readonly method: string
  readonly args: readonly unknown[]
  readonly options: SentOptions
}

export type Bridge = ReturnType<typeof bridgeTo>

export type ClientsCallable = ReturnType<typeof clientsCallable>

/** The methods that workers call to serve the client protocol. */
export function clientsCallable(server: () => ClientServer) {
  return {
    clients: (thread: number) => {
      const shared = server().forThread(thread)
      return { ...shared, services: () => bridgeTo(shared.services()) }
    },
  }
}

/** Creates the bridge for one worker. */
export function bridgeTo(services: BridgedServices) {
  const invoke = ({ service, method, args, options }: ServiceCall, signal: AbortSignal | undefined) => {
    const methods = needed(services[service]) as Record<string, (...args: unknown[]) => Promise<unknown>>
    return needed(methods[method]).call(methods, ...args, receiveOptions(options, signal))
  }
  const identity = () => needed(services.identity)
  return {
    describe: () => ({
      revision: services.identity?.revision,
      hasLookups: services.lookups !== undefined,
    }),
    /**
     * Calls a service method. Byte arrays in KV and pub/sub results are copied to exact-size buffers, because cloning a
     * view would copy its whole backing buffer. SQL results need no copy: they come from other threads, so their
     * buffers already have the exact size.
     */
    use: (call: ServiceCall, signal?: AbortSignal) =>
      call.service === 'storage' || call.service === 'pubsub'
        ? invoke(call, signal).then(trimmed)
        : invoke(call, signal),
    /** Calls a service method that returns a feed. */
    follow: async (call: ServiceCall, signal?: AbortSignal) =>
      sentEvents((await invoke(call, signal)) as Events<object>),
    subscribe: async ({ topic, options }: { topic: string; options: SentOptions }, signal?: AbortSignal) => {
      const pubsub = needed(services.pubsub)
      const subscription = await RenewableSubscription.open(pubsub, topic, receiveOptions(options, signal))
      return {
        ...sentEvents(subscription),
        renew: (caller: SentOptions) => subscription.renew(receiveOptions(caller, undefined)),
      }
    },
    presence: async ({ topic, options }: { topic: string; options: SentOptions }, signal?: AbortSignal) =>
      (await needed(services.pubsub).presence(topic, receiveOptions(options, signal))).map(sendMember),
    lookups: () => needed(services.lookups).share(),
    permits: ({ principal, mode }: { principal: SentPrincipal; mode: SqlMode }) =>
      needed(services.lookups).permits(receivePrincipal(principal), mode),
    authenticate: async ({ credential, address }: { credential: Credential; address: string }) => {
      const principal = await identity().authenticate(credential, address)
      return {
        principal: sendPrincipal(principal),
        holder: cloneableHolder(identity().holderOf?.(principal)),
      }
    },
    /** Returns the caller's namespace-wide authorization decision for each right. */
    decide: ({ principal: sent, namespace }: { principal: SentPrincipal; namespace: string }) => {
      const principal = receivePrincipal(sent)
      const decide = (right: Right) => identity().decide(principal, right, { kind: 'namespace', namespace })
      return Object.fromEntries(RIGHTS.map((right) => [right, decide(right)])) as Record<Right, Decision>
    },
    watch: (principal: SentPrincipal) => {
      const { promise, resolve } = Promise.withResolvers<Error | undefined>()
      const stop = identity().watch(receivePrincipal(principal), resolve)
      return {
        /** Rejects when the credential expires or is revoked. */
        untilClosed: async (): Promise<void> => {
          const reason = await promise
          if (reason !== undefined) throw reason
        },
        close: (): void => {
          stop()
          resolve(undefined)
        },
      }
    },
  }
}

function needed<Service>(service: Service | undefined): Service {
  assert(service !== undefined, 'a thread only uses the services that its server has')
  return service
}
