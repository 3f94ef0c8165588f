/**
 * Encodes the principal of requests that a member forwards to the leader. Members of version 5bd3c95 only understand a
 * user name and password, so messages to and from them use that form.
 */

import {
  ANONYMOUS,
  type Authorization,
  type BoundPrincipal,
  type Claims,
  type ForwardedPerson,
  givenCredentials,
  isBound,
  type Need,
  NODE,
  type Principal,
  principalOf,
  type Resource,
  type Right,
  type UserPrincipal,
} from '../../api/access/index.ts'
import { assertNever, decodeText, PRINCIPAL_LEVEL } from '../../base/index.ts'
import { decodeFrame, type Need as WireNeed, Principal as WirePrincipal } from '../../wire/index.ts'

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
      return encodeHolder(principal, [])
    case 'user':
      return knowsPrincipals ? { principal: encodeUser(principal) } : withPassword(principal)
    default:
      return assertNever(principal)
  }
}

export function principalFromWire(fields: PrincipalFields): Principal {
  return authorizationFromWire(fields).principal
}

export function authorizationFromWire({ username, password, principal }: PrincipalFields): Authorization {
  if (principal !== undefined) {
    const wire = decodeFrame('principal', () => WirePrincipal.decode(principal))
    return { principal: decodePrincipal(wire), needs: wire.needs.map(needFromWire) }
  }
  if (username === undefined && password === undefined) return { principal: NODE, needs: [] }
  return { principal: principalOf({ username: username ?? '', password: password ?? '' }), needs: [] }
}

function decodePrincipal({ user, key, wallet, person }: WirePrincipal): Principal {
  if (key !== undefined) return { kind: 'key', id: key.id, generation: key.generation, ...NOT_LOOKED_UP }
  if (wallet !== undefined) {
    const { namespace, keyNumber, expiresMs, generation } = wallet
    return { kind: 'wallet', wallet: wallet.wallet, namespace, keyNumber, expiresMs, generation }
  }
  if (person !== undefined) {
    const providerRights = person.providerRights as Right[] // an unknown one allows nothing
    const forwarded: ForwardedPerson = {
      kind: 'person',
      ...person,
      claims: claimsIn(person.claims),
      providerRights,
    }
    return forwarded
  }
  return user === undefined ? ANONYMOUS : { kind: 'user', ...user }
}

function needToWire({ right, resource }: Need): WireNeed {
  const { kind, namespace } = resource
  if (kind === 'topic') return { right, kind, namespace, name: Buffer.from(resource.topic) }
  const name = kind === 'key' ? resource.key : kind === 'keys' ? resource.prefix : new Uint8Array(0)
  return { right, kind, namespace, name }
}

function needFromWire({ right, kind, namespace, name }: WireNeed): Need {
  const resource = {
    kind,
    namespace,
    key: name,
    prefix: name,
    topic: kind === 'topic' ? decodeText(name) : '',
  }
  return { right: right as Right, resource: resource as Resource } // trusted, because a member encoded them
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
function encodeHolder(
  principal: BoundPrincipal,
  given: readonly Need[],
  providerRights: readonly Right[] = [],
): PrincipalFields {
  const needs = given.map(needToWire)
  if (principal.kind === 'key') {
    const key = { id: principal.id, generation: principal.generation }
    return { principal: WirePrincipal.encode({ key, needs }) }
  }
  if (principal.kind === 'person') {
    const { name, namespace, claims, expiresMs } = principal
    const person = {
      name,
      namespace,
      claims: JSON.stringify(claims),
      expiresMs,
      providerRights: [...providerRights],
    }
    return { principal: WirePrincipal.encode({ person, needs }) }
  }
  const { wallet, namespace, keyNumber, expiresMs, generation } = principal
  return {
    principal: WirePrincipal.encode({
      wallet: { wallet, namespace, keyNumber, expiresMs, generation },
      needs,
    }),
  }
}

function encodeUser({ username, salt, digest }: UserPrincipal): Uint8Array {
  return WirePrincipal.encode({ user: { username, salt, digest } })
}

/** Encodes a user as name and password, the only form that leaders of version 5bd3c95 understand. */
function withPassword(user: UserPrincipal): PrincipalFields {
  return { username: user.username, password: givenCredentials(user)?.password ?? '' }
}

/** The part of `Identity` that knows what a login provider's settings allow. */
export interface ProviderRights {
  providerRightsOf(principal: Principal): readonly Right[]
}

/** Encodes the caller and the rights that its request needs, which the receiving node checks again. */
export function authorizationToWire(
  { principal, needs }: Authorization,
  {
    identity,
    featureLevel,
  }: { readonly identity: ProviderRights; readonly featureLevel: { readonly inForce: number } },
): PrincipalFields {
  if (!isBound(principal)) return principalToWire(principal, featureLevel)
  return encodeHolder(principal, needs, identity.providerRightsOf(principal))
}
