/** The errors of authentication and authorization. */
import type { Decision } from '../api/access/index.ts'
import { DebrosError } from '../base/index.ts'

/** Throws `NOT_AUTHORIZED` unless the decision allows the request. */
export function enforce(decision: Decision): void {
  if (!decision.allowed) throw notAuthorized(decision.reason)
}

export function notAuthorized(reason: string): DebrosError {
  return new DebrosError('NOT_AUTHORIZED', reason)
}

export function authInvalid(reason: string): DebrosError {
  return new DebrosError('AUTH_INVALID', reason)
}

/** The error for a credential of an earlier generation of the signing secrets. Undefined for any other. */
export function endOfGeneration(generation: number | undefined, current: number): DebrosError | undefined {
  if (generation === undefined || generation >= current) return undefined
  return authInvalid("the cluster's signing keys were replaced; sign in again")
}
