/**
 * A principal identifies who makes a request. The node that receives a request turns the client's credentials into a
 * principal, which then represents the client within this node and in requests forwarded to the leader.
 *
 * Every node authorizes against its own credentials file. A user's principal therefore contains a salted digest of the
 * password, which lets the leader verify the password without receiving it. The leader rejects the request if its own
 * file lacks the user or has a different password.
 */
import { isDeepStrictEqual } from 'node:util'
import { VISITOR } from '../../sql/portable/index.ts'
import type { Patterns, Right } from './rights.ts'
import {
  type Authorizer,
  type Credentials,
  isSameDigest,
  type Permission,
  passwordDigest,
  SALT,
} from './users.ts'

export type Principal = NodePrincipal | AnonymousPrincipal | UserPrincipal | BoundPrincipal

/** A caller whose credential grants rights in one namespace, and none over the cluster. */
export type BoundPrincipal = KeyPrincipal | WalletPrincipal | PersonPrincipal

/** A node acting for itself, or the application that embeds it. Unrestricted. */
export interface NodePrincipal {
  readonly kind: 'node'
}

/** A caller without credentials. */
export interface AnonymousPrincipal {
  readonly kind: 'anonymous'
}

/** A caller that gave a user name and a password, which may be wrong. */
export interface UserPrincipal {
  readonly kind: 'user'
  readonly username: string
  readonly salt: string
  /** Digest of the salt and the password. */
  readonly digest: Uint8Array
}

/** A caller authenticated by an API key. */
export interface KeyPrincipal {
  readonly kind: 'key'
  readonly id: string
  readonly namespace: string
  readonly rights: readonly Right[]
  /** The parts of the namespace that the API key is limited to. Undefined for the whole namespace. */
  readonly patterns: Patterns | undefined
  /** When the credential expires, in milliseconds since the epoch. Undefined if it never does. */
  readonly expiresMs: number | undefined
  /** The generation of the signing secrets that made the access token. Undefined if the API key itself was presented. */
  readonly generation?: number | undefined
  /** True if the caller presented a key from a gateway's settings. */
  readonly isConfigured?: boolean
}

/** A caller that has proved with a signature that it controls a wallet. Its rights depend on the namespace. */
export interface WalletPrincipal {
  readonly kind: 'wallet'
  /** The wallet's address, as normalized by `parseWallet`. */
  readonly wallet: string
  /** The namespace that the wallet logged in to. The login is not valid in any other namespace. */
  readonly namespace: string
  /** The serial number (from 1) of the API key that the wallet presented. Undefined if it presented an access token. */
  readonly keyNumber: number | undefined
  /** When the access token expires, in milliseconds since the epoch. Undefined for an API key. */
  readonly expiresMs: number | undefined
  /** The generation of the signing secrets that made the access token or API key. */
  readonly generation?: number | undefined
}

/** The claims of an end user's token. Arrays and objects are JSON strings. */
export type Claims = Readonly<Record<string, string | number | boolean>>

/** An end user with a token from an OpenID Connect provider. Rights depend on the namespace. */
export interface PersonPrincipal {
  readonly kind: 'person'
  /**
   * `provider:subject`: the provider's configured name and the token's subject. Subjects are unique only within one
   * provider.
   */
  readonly name: string
  /** The only namespace that the end user's login provider serves. */
  readonly namespace: string
  readonly claims: Claims
  /** When the token expires, in milliseconds since the epoch. */
  readonly expiresMs: number
}

/** An end user in a forwarded request. Not part of `Principal`, which applications see. */
export interface ForwardedPerson extends PersonPrincipal {
  /** The provider's default rights, which are a setting of the forwarding node. */
  readonly providerRights?: readonly Right[]
}

export const NODE: NodePrincipal = Object.freeze({ kind: 'node' })
/**
 * The principal that the node uses for restores and erasures. It is exempt from namespace limits, and is recognized by
 * object identity.
 */
export const MAINTAINER: NodePrincipal = Object.freeze({ kind: 'node' })
export const ANONYMOUS: AnonymousPrincipal = Object.freeze({ kind: 'anonymous' })

/**
 * The plaintext credentials behind each user principal. A custom authorizer may need the password. They are stored
 * outside the principal, so that logging or sending a principal cannot leak them.
 */
const given = new WeakMap<UserPrincipal, Credentials>()

/** Creates the principal for these credentials. An empty user name means anonymous, because no user has that name. */
export function principalOf(credentials: Credentials): AnonymousPrincipal | UserPrincipal {
  const { username, password } = credentials
  if (username === '') return ANONYMOUS
  const principal: UserPrincipal = { kind: 'user', username, salt: SALT, digest: passwordDigest(password) }
  given.set(principal, credentials)
  return principal
}

/** The credentials from which the principal was made. Undefined if another node made it. */
export function givenCredentials(principal: UserPrincipal): Credentials | undefined {
  return given.get(principal)
}

/** Whether the principal has all of these permissions. Every server and every leader decides with this function. */
export function permits(
  authorizer: Authorizer,
  principal: Principal,
  permissions: readonly Permission[],
): boolean {
  if (principal.kind === 'node') return true
  if (isBound(principal)) return false
  const credentials = principal.kind === 'user' ? credentialsOf(authorizer, principal) : undefined
  const has = (permission: Permission): boolean => authorizer.allows(credentials, permission)
  // `status` includes `metrics`. That is decided here, because an application's own authorizer may not know `metrics`.
  return permissions.every((permission) => (permission === 'metrics' && has('status')) || has(permission))
}

/** Whether there is a user with this name and password, whatever its permissions. */
export function recognizes(authorizer: Authorizer, principal: UserPrincipal): boolean {
  const credentials = credentialsOf(authorizer, principal)
  return credentials !== undefined && authorizer.recognizes(credentials)
}

export function isBound(principal: Principal): principal is BoundPrincipal {
  return principal.kind === 'key' || principal.kind === 'wallet' || principal.kind === 'person'
}

/**
 * The principal of an end user who has not logged in. Its name cannot collide with other end users' names, which all
 * contain a colon.
 */
export function visitorOf(namespace: string): PersonPrincipal {
  return { kind: 'person', name: VISITOR, namespace, claims: {}, expiresMs: Number.MAX_SAFE_INTEGER }
}

export function isVisitor(principal: Principal): boolean {
  return principal.kind === 'person' && principal.name === VISITOR
}

/** The claims of the caller's token. Empty unless the caller is an end user of a login provider. */
export function claimsOf(principal: Principal): Claims {
  return principal.kind === 'person' ? principal.claims : {}
}

/** Whether `a` and `b` are the same caller with the same credential, so that their requests can be batched. */
export function isSamePrincipal(a: Principal, b: Principal): boolean {
  if (a.kind === 'key' && b.kind === 'key') return a.id === b.id && a.generation === b.generation
  if (a.kind === 'wallet' && b.kind === 'wallet') {
    if (a.generation !== b.generation) return false
    return a.wallet === b.wallet && a.namespace === b.namespace && a.keyNumber === b.keyNumber
  }
  if (a.kind === 'person') return isDeepStrictEqual(a, b)
  if (a.kind !== 'user' || b.kind !== 'user') return a.kind === b.kind
  return a.username === b.username && a.salt === b.salt && isSameDigest(a.digest, b.digest)
}

/**
 * Whether subscriptions opened by `principal` may stay open when the caller switches to the credential `next`. If
 * either principal is an end user, both must be the same user with the same claims.
 */
export function mayContinue(principal: Principal, next: Principal): boolean {
  if (principal.kind !== 'person' && next.kind !== 'person') return true
  if (principal.kind !== 'person' || next.kind !== 'person') return false
  return isSamePrincipal({ ...principal, expiresMs: next.expiresMs }, next)
}

/**
 * Returns the user's plaintext credentials, for `authorizer` to check. A principal forwarded by another node has only a
 * password digest. In that case, this looks up the user in `authorizer`, and returns the stored credentials if they
 * match the digest.
 */
function credentialsOf(authorizer: Authorizer, principal: UserPrincipal): Credentials | undefined {
  const credentials = given.get(principal)
  if (credentials !== undefined) return credentials
  const { username, salt, digest } = principal
  const user = authorizer.credentialsOf(username)
  // The digest is computed even for unknown users, so that timing does not reveal which users exist.
  return isSameDigest(passwordDigest(user?.password ?? '', salt), digest) ? user : undefined
}
