/**
 * A call is authorized when it arrives, by the rights that its node knows. That node may lag, and the call may wait. So
 * the call carries its {@link Authorization}, which is checked again wherever the call meets newer state:
 *
 * - after a read, by the node that read, and for each chunk of a stream;
 * - by the leader, in the same tick in which it appends a write to the log (`cluster/log/proposer.ts`).
 *
 * That suffices, because a node learns of a withdrawal before it can read any later entry's data
 * (`cluster/state-machine/state-machine.ts`). Checking before the read would not.
 */
import { checkRight, type Decider } from './authorize.ts'
import { isBound, NODE, type Principal } from './principal.ts'
import type { Resource, Right } from './rights.ts'

export interface Need {
  readonly right: Right
  readonly resource: Resource
}

/** Who makes a call, and the rights that allowed it. Without `needs`, it only requires a valid credential. */
export interface Authorization {
  readonly principal: Principal
  readonly needs: readonly Need[]
}

/** The node's own work, which nothing can withdraw. */
export const OWN_WORK: Authorization = Object.freeze({ principal: NODE, needs: [] })

export interface Reauthorizer {
  /** Throws if the credential or a needed right was withdrawn, as far as this node has applied the log. */
  recheck(authorization: Authorization): void
  /** Defined while the rights in memory lag behind the data, as after a snapshot. */
  settling(): Promise<void> | undefined
}

/** Throws `NOT_AUTHORIZED` unless the principal has all of these rights. */
export function authorize(decider: Decider, principal: Principal, needs: readonly Need[]): Authorization {
  if (principal.kind === 'node') return { principal, needs: [] }
  // An API key's patterns never change, so one resource of each kind stands for all.
  const kept = new Map<string, Need>()
  for (const need of needs) {
    checkRight(decider, principal, need.right, need.resource)
    kept.set(`${need.right} ${need.resource.kind}`, need)
  }
  return { principal, needs: [...kept.values()] }
}

/** Call this after reading, before the caller gets the data. Throws, or returns a promise if it has to wait. */
export function reauthorize(identity: Reauthorizer, authorization: Authorization): Promise<void> | undefined {
  if (!isBound(authorization.principal)) return undefined
  const settling = identity.settling()
  if (settling !== undefined) return settling.then(() => identity.recheck(authorization))
  identity.recheck(authorization)
  return undefined
}

/** Withholds the outcome of a read unless its caller is still authorized. Errors too, because they can quote data. */
export function reauthorized<T>(
  identity: Reauthorizer,
  authorization: Authorization,
  read: Promise<T>,
): Promise<T> {
  return isBound(authorization.principal) ? read.finally(() => reauthorize(identity, authorization)) : read
}
