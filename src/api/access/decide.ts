/**
 * The only function that decides what a caller may do in a namespace. It denies by default, and the reason for a denial
 * reveals nothing that the caller does not already know.
 */

import {
  type KeyPrincipal,
  type PersonPrincipal,
  type Principal,
  permits,
  recognizes,
  type WalletPrincipal,
} from './principal.ts'
import { type Decision, type Patterns, type Resource, RIGHT_TABLE, type Right } from './rights.ts'
import type { Authorizer } from './users.ts'

/** The state that the decision depends on, besides the request. */
export interface Policy {
  /**
   * The credentials file, whose permissions apply in every namespace. Without a file, every admitted caller may do
   * everything.
   */
  readonly authorizer: Authorizer
  /** The namespace's owner, in the format of {@link ownerName}. */
  readonly owner: string | undefined
  /** The rights that a wallet or person was given in the namespace. Unused for other callers. */
  readonly granted?: readonly Right[]
  /**
   * Whether the caller's database access is suspended. This happens if the caller got its rights merely by logging in,
   * and row-level security or a login provider was added to the namespace afterwards.
   */
  readonly isSuspended?: boolean
  /** The current time, in milliseconds since the epoch. */
  readonly nowMs: number
}

const ALLOWED: Decision = Object.freeze({ allowed: true })
const OTHER_PARTS = 'the API key is limited to other parts of its namespace'
const SUSPENDED =
  'this namespace has rules or a login provider, so rights that come from a login give no access to its database; ' +
  'an administrator has to grant them, or confirm the owner with "debros grant WALLET admin"'

export function decide(principal: Principal, right: Right, resource: Resource, policy: Policy): Decision {
  switch (principal.kind) {
    case 'node':
      return ALLOWED
    case 'key':
      return decideForKey(principal, right, resource, policy)
    case 'wallet':
    case 'person':
      return decideForLogin(principal, right, resource, policy)
    case 'anonymous':
    case 'user': {
      const { authorizer, owner } = policy
      const { permission } = RIGHT_TABLE[right]
      if (permits(authorizer, principal, [permission])) return ALLOWED
      const owns = owner !== undefined && owner === ownerName(principal)
      if (owns && principal.kind === 'user' && recognizes(authorizer, principal)) return ALLOWED
      return refused(`this needs the permission "${permission}" in the credentials file`)
    }
  }
}

/** The name under which the principal is stored as an owner, such as `user:anna`. Undefined for callers without a name. */
export function ownerName(principal: Principal): string | undefined {
  if (principal.kind === 'user') return `user:${principal.username.normalize()}`
  if (principal.kind === 'wallet') return `wallet:${principal.wallet}`
  if (principal.kind === 'person') return principal.name // no provider may be named user, wallet or key
  return principal.kind === 'key' ? `key:${principal.id}` : undefined
}

function decideForLogin(
  login: WalletPrincipal | PersonPrincipal,
  right: Right,
  resource: Resource,
  policy: Policy,
): Decision {
  const { owner, granted = [], nowMs } = policy
  if (login.expiresMs !== undefined && login.expiresMs <= nowMs)
    return refused('the access token has expired')
  if (login.namespace !== resource.namespace) {
    return refused(`this login is for the namespace "${login.namespace}" only`)
  }
  if (owner === ownerName(login)) return ALLOWED
  if (granted.includes(right) || granted.includes('admin')) {
    const isForTopics = right === 'publish' || right === 'subscribe'
    return policy.isSuspended && !isForTopics && includesDatabase(resource) ? refused(SUSPENDED) : ALLOWED
  }
  if (granted.length > 0) {
    const who = login.kind === 'wallet' ? 'wallets' : 'you'
    return refused(`the namespace does not give ${who} the right "${right}"`)
  }
  // Do not reword this message: clients of the gateway match on it.
  if (login.kind === 'wallet') return refused('not an owner of namespace')
  return refused(
    `you have no access to the namespace "${resource.namespace}"; ask its administrator for a grant`,
  )
}

function includesDatabase({ kind }: Resource): boolean {
  return kind === 'namespace' || kind === 'database'
}

function decideForKey(key: KeyPrincipal, right: Right, resource: Resource, policy: Policy): Decision {
  const { nowMs, isSuspended } = policy
  if (isSuspended) return refused(`the API key is suspended: ${SUSPENDED}`)
  if (key.expiresMs !== undefined && key.expiresMs <= nowMs) return refused('the API key has expired')
  if (key.namespace !== resource.namespace) {
    return refused(`the API key is for the namespace "${key.namespace}" only`)
  }
  if (!key.rights.includes(right) && !key.rights.includes('admin')) {
    return refused(`the API key does not include the right "${right}"`)
  }
  if (key.patterns === undefined || covers(key.patterns, resource)) return ALLOWED
  return refused(OTHER_PARTS)
}

/**
 * Decides access to one resource, given the decision for the `whole` namespace. A caller who is denied the whole
 * namespace may still be allowed the resource, for example by an API key's patterns.
 */
export function decideWithin(whole: Decision, principal: Principal, resource: Resource): Decision {
  if (!whole.allowed && whole.reason === SUSPENDED) return includesDatabase(resource) ? whole : ALLOWED
  if (whole.allowed || whole.reason !== OTHER_PARTS || principal.kind !== 'key') return whole
  return covers(principal.patterns ?? {}, resource) ? ALLOWED : whole
}

function covers(patterns: Patterns, resource: Resource): boolean {
  switch (resource.kind) {
    case 'namespace':
      return false
    case 'database':
      return patterns.tables?.includes('*') === true
    case 'key':
      return patterns.keys?.some((pattern) => matches(pattern, resource.key)) === true
    case 'keys':
      return patterns.keys?.some((pattern) => matchesAll(pattern, resource.prefix)) === true
    case 'topic':
      return patterns.topics?.some((pattern) => matches(pattern, Buffer.from(resource.topic))) === true
  }
}

function matches(pattern: string, name: Uint8Array): boolean {
  return matchesAll(pattern, name) || Buffer.from(pattern).equals(name)
}

/** Whether the pattern matches every name with this prefix. */
function matchesAll(pattern: string, prefix: Uint8Array): boolean {
  if (!pattern.endsWith('*')) return false
  const beginning = Buffer.from(pattern.slice(0, -1))
  return beginning.equals(prefix.subarray(0, beginning.byteLength))
}

function refused(reason: string): Decision {
  return { allowed: false, reason }
}
