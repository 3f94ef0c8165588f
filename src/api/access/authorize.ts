/**
 * How the SQL and key-value services authorize a call. Servers authenticate and pass the principal, so a route cannot
 * forget a check.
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

/** The server-facing form of a service: the options of every call are required, and name the principal. */
export type Guarded<Service, Options = Authenticated> = {
  readonly [Name in keyof Service]: Service[Name] extends (...args: infer Args) => infer Result
    ? Required<Args> extends [...infer Head, infer Last extends object]
      ? (...args: [...{ [I in keyof Head]: Args[I & keyof Args] }, Last & Options]) => Result
      : Service[Name]
    : Service[Name]
}

/** Authorization options that differ between the released protocols. No combination skips the check. */
export interface SqlAccessOptions extends Authenticated {
  /** Decide by the credentials file alone, as rqlite does: its users may write without being allowed to read. */
  readonly byPermissions?: boolean
  /** Deny restricted callers, instead of applying row-level security. */
  readonly allRows?: boolean
  /** Deny callers who may only read, instead of running their request as a query. */
  readonly mustWrite?: boolean
  /** For the writes of a sync client: reject them unless the caller has this name. @default any */
  readonly expectedOwner?: string
  /** An I/O worker has already tried this read, and counted it against the rate limits. */
  readonly isCounted?: boolean
}

export interface KvAccessOptions extends Authenticated {
  /** A failed comparison does not return the current entry, so comparing needs no right to read. */
  readonly hidesEntries?: boolean
}

export interface Decider {
  decide(principal: Principal, right: Right, resource: Resource): Decision
}

/** `read-only`: the request must run as a query, which rejects writes. A `RowCaller`: row-level security applies. */
export type SqlAccess = 'full' | 'read-only' | RowCaller

/** Throws `NOT_AUTHORIZED` if a caller got around the types, as JavaScript and messages between threads can. */
export function requirePrincipal(options: Authenticated | undefined): Principal {
  if (options?.principal) return options.principal
  throw new DebrosError('NOT_AUTHORIZED', 'the call does not say who makes it')
}

/** Throws `NOT_AUTHORIZED`. */
export function checkRight(decider: Decider, principal: Principal, right: Right, resource: Resource): void {
  const decision = decider.decide(principal, right, resource)
  if (!decision.allowed) throw new DebrosError('NOT_AUTHORIZED', decision.reason)
}

/** For permissions of the credentials file. Throws `NOT_AUTHORIZED`. */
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

/** Throws `NOT_AUTHORIZED`. I/O workers call it for the reads that they serve themselves. */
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
 * The caller to apply row-level security for. Undefined if the request needs the rights `read` and `write` instead.
 * `may` tests the caller's rights on the database.
 */
export function limitedCaller(principal: Principal, may: (right: Right) => boolean): RowCaller | undefined {
  return may('read') || !may('rows') ? undefined : rowCallerOf(principal)
}

/** The owner of a sync client that writes (`debros_devices`). `caller`: set if it is restricted. */
export function deviceOwner(principal: Principal, caller = rowCallerOf(principal)): string {
  return caller === undefined ? '' : (caller.id ?? VISITOR)
}

/** Undefined for callers without a name. */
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
