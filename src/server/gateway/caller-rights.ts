/** The caller's rights and call options, which are passed to gateway and console handlers. */

import { checkRight, type Principal, type Resource, type Right } from '../../api/access/index.ts'
import type { IdentityService } from '../../api/index.ts'
import type { HttpRequest } from '../http/index.ts'

/** A resource in the caller's namespace. */
export type OwnResource = Resource extends infer One
  ? One extends Resource
    ? Omit<One, 'namespace'>
    : never
  : never

interface CallerPlace {
  readonly principal: Principal
  readonly namespace: string
}

export interface CallerRights {
  /** Whether the caller has this right in its namespace. */
  may(right: Right, resource: OwnResource): boolean
  /** Throws `NOT_AUTHORIZED` unless the caller has this right. */
  check(right: Right, resource: OwnResource): void
}

/** Options for service calls: the caller, its namespace, the abort signal and the idempotency key. */
export interface CallerOptions extends CallerPlace {
  readonly signal: AbortSignal
  readonly requestId?: string
}

export function rightsOf(
  identity: () => Pick<IdentityService, 'decide'>,
  { principal, namespace }: CallerPlace,
): CallerRights {
  return {
    may: (right, resource) => identity().decide(principal, right, { ...resource, namespace }).allowed,
    check: (right, resource) => checkRight(identity(), principal, right, { ...resource, namespace }),
  }
}

export function callerOptionsOf(
  { headers, signal }: Pick<HttpRequest, 'headers' | 'signal'>,
  { principal, namespace }: CallerPlace,
): CallerOptions {
  const requestId = headers['idempotency-key']
  return { principal, namespace, signal, ...(requestId !== undefined && { requestId: String(requestId) }) }
}
