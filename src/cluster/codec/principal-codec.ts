/**
 * Encodes the principal of requests that a member forwards to the leader. Members of version 5bd3c95 only understand a
 * user name and password, so messages to and from them use that form.
 */

import {
  ANONYMOUS,
  type BoundPrincipal,
  type Claims,
  givenCredentials,
  isBound,
  NODE,
  type Principal,
  principalOf,
  type UserPrincipal,
} from '../../api/access/index.ts'
import type { CallOptions } from '../../api/index.ts'
import { assertNever, PRINCIPAL_LEVEL } from '../../base/index.ts'
import { decodeFrame, Principal as WirePrincipal } from '../../wire/index.ts'

/** The fields that every forwarded message has. */
export interface PrincipalFields {
  readonly username?: string
  readonly password?: string
  readonly principal?: Uint8Array
}

/**
 * Encodes a principal in a form that all members understand. `inForce` is the cluster's feature level, which every
 * member is known to support.
 */
export function principalToWire(
  principal: Principal,
  { inForce }: { readonly inForce: number },
): PrincipalFields {
  const knowsPrincipals = inForce >= PRINCIPAL_LEVEL
  switch (principal.kind) {
    case 'node':
      return {}
    case 'anonymous':
      return knowsPrincipals ? { principal: WirePrincipal.encode({}) } : { username: '', password: '' }
    case 'key':
    case 'wallet':
    case 'person':
      return encodeHolder(principal)
    case 'user':
      return knowsPrincipals ? { principal: encodeUser(principal) } : withPassword(principal)
    default:
      return assertNever(principal)
  }
}

export function principalFromWire({ username, password, principal }: PrincipalFields): Principal {
  if (principal !== undefined) {
    const { user, key, wallet, person } = decodeFrame('principal', () => WirePrincipal.decode(principal))
    if (key !== undefined) return { kind: 'key', id: key.id, generation: key.generation, ...NOT_LOOKED_UP }
    if (wallet !== undefined) {
      const { namespace, keyNumber, expiresMs, generation } = wallet
      return { kind: 'wallet', wallet: wallet.wallet, namespace, keyNumber, expiresMs, generation }
    }
    if (person !== undefined) return { kind: 'person', ...person, claims: claimsIn(person.claims) }
    return user === undefined ? ANONYMOUS : { kind: 'user', ...user }
  }
  if (username === undefined && password === undefined) return NODE
  return principalOf({ username: username ?? '', password: password ?? '' })
}

/** Placeholder rights for a forwarded API key. Its real rights are looked up locally, never accepted from another node. */
const NOT_LOOKED_UP = { namespace: '', rights: [], patterns: undefined, expiresMs: undefined }

function claimsIn(text: string): Claims {
  return decodeFrame('claims', () => JSON.parse(text) as Claims) // trusted, because a member encoded them
}

/**
 * Encodes a principal that holds an API key or access token. No legacy encoding is needed, because such credentials
 * exist only once all members support the `principal` field. A member too old to support end users treats an end user
 * as anonymous.
 */
export function encodeHolder(principal: BoundPrincipal): PrincipalFields {
  if (principal.kind === 'key')
    return {
      principal: WirePrincipal.encode({ key: { id: principal.id, generation: principal.generation } }),
    }
  if (principal.kind === 'person') {
    const { name, namespace, claims, expiresMs } = principal
    const person = { name, namespace, claims: JSON.stringify(claims), expiresMs }
    return { principal: WirePrincipal.encode({ person }) }
  }
  const { wallet, namespace, keyNumber, expiresMs, generation } = principal
  return {
    principal: WirePrincipal.encode({ wallet: { wallet, namespace, keyNumber, expiresMs, generation } }),
  }
}

function encodeUser({ username, salt, digest }: UserPrincipal): Uint8Array {
  return WirePrincipal.encode({ user: { username, salt, digest } })
}

/** Encodes a user as name and password, the only form that leaders of version 5bd3c95 understand. */
function withPassword(user: UserPrincipal): PrincipalFields {
  return { username: user.username, password: givenCredentials(user)?.password ?? '' }
}

/**
 * Encodes the caller only if it holds an API key or access token. The forwarding member has already authorized the
 * caller, but the leader rechecks these credentials, which may have expired or been revoked since.
 */
export function holderToWire(options: Pick<CallOptions, 'principal'>): PrincipalFields {
  const { principal } = options
  return principal !== undefined && isBound(principal) ? encodeHolder(principal) : {}
}
