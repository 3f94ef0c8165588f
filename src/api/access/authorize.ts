/**
 * Authorization for the SQL and key-value services. Servers only authenticate the caller and pass on the principal. The
 * services authorize it, so a route cannot forget the check.
 */

import { DEFAULT_NAMESPACE, DebrosError } from '../../base/index.ts'
import type { SqlMode } from '../../sql/index.ts'
import { type RowCaller, VISITOR } from '../../sql/portable/index.ts'
import { claimsOf, isBound, isVisitor, type Principal, permits } from './principal.ts'
import type { Decision, Resource, Right } from './rights.ts'
import type { Authorizer, Permission } from './users.ts'

export interface Authenticated {
  readonly principal: Principal
}

/** A service as the protocol servers see it: every method requires its options argument, which must name the principal. */
export type Guarded<Service, Options = Authenticated> = {
  readonly [Name in keyof Service]: Service[Name] extends (...args: infer Args) => infer Result
    ? Required<Args> extends [...infer Head, infer Last extends object]
      ? (...args: [...{ [I in keyof Head]: Args[I & keyof Args] }, Last & Options]) => Result
      : Service[Name]
    : Service[Name]
}

/** Options that adapt SQL authorization to each released protocol. No combination of them disables authorization. */
export interface SqlAccessOptions extends Authenticated {
  /**
   * Authorize using only the credentials file, as rqlite does. In that file, permission to write does not imply
   * permission to read.
   */
  readonly byPermissions?: boolean
  /** Deny restricted callers, instead of applying row-level security. */
  readonly allRows?: boolean
  /** Deny callers who may only read, instead of running their request as a query. */
  readonly mustWrite?: boolean
  /** The caller name that a sync client's writes must come from. Other callers are rejected. @default any */
  readonly expectedOwner?: string
  /** An I/O worker has already tried this read, and counted it against the rate limits. */
  readonly isCounted?: boolean
}

export interface KvAccessOptions extends Authenticated {
  /**
   * If true, a failed comparison does not return the key's current entry, so the caller can compare without the `read`
   * right.
   */
  readonly hidesEntries?: boolean
}

export interface Decider {
  decide(principal: Principal, right: Right, resource: Resource): Decision
}

/**
 * The SQL access that a caller was granted. `read-only` means that the request must run in query mode, which rejects
 * writes. A `RowCaller` means that row-level security applies.
 */
export type SqlAccess = 'full' | 'read-only' | RowCaller

/**
 * Returns the call's principal, or throws `NOT_AUTHORIZED` if it is missing. This needs a runtime check, because
 * JavaScript callers and messages between threads are not type-checked.
 */
export function requirePrincipal(options: Authenticated | undefined): Principal {
  if (options?.principal) return options.principal
  throw new DebrosError('NOT_AUTHORIZED', 'the call does not say who makes it')
}

/** Throws `NOT_AUTHORIZED` unless the principal has this right on the resource. */
export function checkRight(decider: Decider, principal: Principal, right: Right, resource: Resource): void {
  const decision = decider.decide(principal, right, resource)
  if (!decision.allowed) throw new DebrosError('NOT_AUTHORIZED', decision.reason)
}

/** Throws `NOT_AUTHORIZED` unless the credentials file permits the call. */
export function checkPermission(
  authorizer: Authorizer,
  options: Authenticated,
  permission: Permission,
): void {
  const principal = requirePrincipal(options)
  if (permits(authorizer, principal, [permission])) return
  const reason = isBound(principal)
    ? 'this is for users of the cluster, not for API keys and wallets'
    : `this needs the permission "${permission}" in the credentials file`
  throw new DebrosError('NOT_AUTHORIZED', reason)
}

/** Authorizes a SQL request, or throws `NOT_AUTHORIZED`. I/O workers call this for the reads that they serve. */
export function authorizeSql(
  decider: Decider,
  mode: SqlMode,
  options: SqlAccessOptions & { readonly messages?: readonly unknown[] },
  namespace = DEFAULT_NAMESPACE,
): SqlAccess {
  const principal = requirePrincipal(options)
  if (principal.kind === 'node') return 'full'
  const resource = { kind: 'database', namespace } as const
  const hasMessages = options.messages !== undefined && options.messages.length > 0
  const reading = decider.decide(principal, 'read', resource)
  const mayBeRestricted = !reading.allowed && options.allRows !== true
  if (mayBeRestricted && decider.decide(principal, 'rows', resource).allowed) {
    const caller = rowCallerOf(principal)
    if (caller !== undefined) return caller
  }
  if (options.mustWrite === true) checkRight(decider, principal, 'write', resource)
  // A write can also read, for example with RETURNING, so it needs both rights.
  if (!reading.allowed) throw new DebrosError('NOT_AUTHORIZED', reading.reason)
  if (mode === 'query') return 'read-only'
  const writing = decider.decide(principal, 'write', resource)
  if (writing.allowed) return 'full'
  if (mode === 'request' && !hasMessages) return 'read-only'
  throw new DebrosError('NOT_AUTHORIZED', writing.reason)
}

/**
 * Returns the caller's identity if row-level security applies, that is, if the caller has the right `rows` but not
 * `read`. Otherwise returns undefined, and the rights `read` and `write` decide. `may` tests whether the caller has a
 * right on the database.
 */
export function limitedCaller(principal: Principal, may: (right: Right) => boolean): RowCaller | undefined {
  return may('read') || !may('rows') ? undefined : rowCallerOf(principal)
}

/**
 * The name under which the table `debros_devices` records a sync client's owner. If row-level security applies, pass
 * the caller's identity as `caller`.
 */
export function deviceOwner(principal: Principal, caller = rowCallerOf(principal)): string {
  return caller === undefined ? '' : (caller.id ?? VISITOR)
}

/** The principal's identity for row-level security. Undefined for callers without a name. */
export function rowCallerOf(principal: Principal): RowCaller | undefined {
  switch (principal.kind) {
    case 'wallet':
      return { id: principal.wallet }
    case 'person':
      return isVisitor(principal) ? { id: undefined } : { id: principal.name, claims: claimsOf(principal) }
    case 'key':
      return { id: principal.id }
    case 'user':
      return { id: principal.username }
    case 'node':
    case 'anonymous':
      return undefined
  }
}
