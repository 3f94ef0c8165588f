/**
 * Identifies the caller of a request that a member forwards to the leader. The leader decides by its own
 * credentials file, because the member may have a different one, or none.
 */

import {
  type Authorizer,
  type BoundPrincipal,
  isBound,
  NODE,
  type Permission,
  type Principal,
  permits,
  principalOf,
} from '../../api/access/index.ts'
import type { CallOptions } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import type { SqlMode } from '../../sql/index.ts'
import { type PrincipalFields, principalFromWire } from '../codec/principal-codec.ts'

/**
 * The principal on whose behalf a call is made and forwarded. An application that embeds the node calls as the node,
 * and may name a user in `credentials`.
 */
export function principalIn({
  principal = NODE,
  credentials,
}: Pick<CallOptions, 'principal' | 'credentials'>): Principal {
  return principal.kind === 'node' && credentials !== undefined ? principalOf(credentials) : principal
}

/** For each SQL mode, the permissions that a forwarded request needs, and rqlite's name for such a request. */
export const NEEDED: Readonly<Record<SqlMode, { permissions: readonly Permission[]; what: string }>> = {
  execute: { permissions: ['execute'], what: 'Execute' },
  query: { permissions: ['query'], what: 'query' },
  request: { permissions: ['query', 'execute'], what: 'Request' },
}

export interface CallerChecks {
  readonly authorizer: Authorizer
  readonly identity: { checkForwarded(principal: BoundPrincipal): Promise<void> }
}

/**
 * Like {@link checkCaller}, but also accepts callers with an API key, whose rights are checked later, by their
 * `Authorization`. Rejects with `AUTH_INVALID` if the key has been revoked since.
 */
export async function checkClient(
  { authorizer, identity }: CallerChecks,
  caller: PrincipalFields,
  permissions: readonly Permission[],
  what: string,
): Promise<void> {
  if (!(await checkKey(identity, caller))) checkCaller(authorizer, caller, permissions, what)
}

/**
 * Verifies the caller's API key or token, and rejects with `AUTH_INVALID` if it is invalid. Returns false if the caller
 * has neither.
 */
export async function checkKey(
  identity: CallerChecks['identity'],
  caller: PrincipalFields,
): Promise<boolean> {
  const principal = principalFromWire(caller)
  if (!isBound(principal)) return false
  await identity.checkForwarded(principal)
  return true
}

/**
 * Throws `NOT_AUTHORIZED` unless the caller has the permissions. `what` is rqlite's name for the request, used in the
 * message.
 */
export function checkCaller(
  authorizer: Authorizer,
  caller: PrincipalFields,
  permissions: readonly Permission[],
  what: string,
): void {
  if (permits(authorizer, principalFromWire(caller), permissions)) return
  throw new DebrosError('NOT_AUTHORIZED', `remote ${what} not authorized`)
}
