/** The context that a client protocol method receives for each call. */

import {
  checkRight,
  type Decider,
  type Principal,
  type Resource,
  type Right,
} from '../../api/access/index.ts'
import type { NodeServices } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE } from '../../base/index.ts'
import type { IncomingCall } from '../../wire/rpc/index.ts'
import type { SessionLoad } from './load.ts'

/** The subset of the context that SQL and key-value methods need, since those services authorize calls themselves. */
export interface DataCall {
  readonly principal: Principal
  readonly namespace: string
  readonly timeoutMs: number | undefined
  readonly requestId: string | undefined
  readonly signal: AbortSignal
  /**
   * Reserves memory for the response until the client has read it. Returns a function that releases it. Throws
   * `RPC_BUSY` if the per-client or node-wide limit is exceeded.
   */
  hold(bytes: number): () => void
}

export interface ClientCall extends DataCall {
  may(right: Right, resource: Resource): boolean
  /** Throws `NOT_AUTHORIZED` unless the caller has `right` on `resource`. */
  check(right: Right, resource: Resource): void
}

export interface MethodComponents {
  readonly services: NodeServices
  readonly peerId: string
  readonly version: string
  /** The client's IP address. For a web page, it is tagged by `pageAddress`. */
  readonly host: string
  /** If the client came through a gateway: that gateway's own namespace. */
  readonly gatewayNamespace?: string | undefined
}

export type ClientMethod = (
  components: MethodComponents,
  request: Uint8Array,
  call: ClientCall,
) => Promise<Uint8Array | AsyncIterable<Uint8Array>>

export type ClientMethods = Readonly<Record<string, ClientMethod>>

/** The response of methods without a result. */
export const NO_RESULT = new Uint8Array()

interface CallParts {
  readonly principal: Principal
  readonly load: SessionLoad
  readonly signal: AbortSignal
}

/** Builds the context of a SQL or key-value call. Throws `NAMESPACE_INVALID`. */
export function dataCallOf(head: IncomingCall, { principal, load, signal }: CallParts): DataCall {
  const { timeoutMs, requestId } = head
  const namespace = checkNamespace(head.namespace ?? DEFAULT_NAMESPACE)
  return { principal, namespace, timeoutMs, requestId, signal, hold: (bytes) => load.hold(bytes) }
}

export function callOf(head: IncomingCall, parts: CallParts & { readonly decider: Decider }): ClientCall {
  const { principal, decider } = parts
  const call = dataCallOf(head, parts) as ClientCall // extended in place, which is faster than copying
  call.may = (right, resource) => decider.decide(principal, right, resource).allowed
  call.check = (right, resource) => checkRight(decider, principal, right, resource)
  return call
}

/** The call's options for the node's services. */
export function optionsOf({ principal, namespace, timeoutMs, requestId, signal }: DataCall) {
  return {
    principal,
    namespace,
    signal,
    ...(timeoutMs !== undefined && { timeoutMs }),
    ...(requestId !== undefined && { requestId }),
  }
}
