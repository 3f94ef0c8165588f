/** Encodes the principal of requests that a member forwards to the leader. */

import {
  ANONYMOUS,
  type Authorization,
  type BoundPrincipal,
  type Claims,
  type ForwardedPerson,
  isBound,
  type Need,
  NODE,
  type Principal,
  principalOf,
  type Resource,
  type Right,
  type UserPrincipal,
} from '../../api/access/index.ts'
import { assertNever } from '../../base/index.ts'
import { decodeFrame, type Need as WireNeed, Principal as WirePrincipal } from '../../wire/index.ts'

/** The fields that every forwarded message has. */
export interface PrincipalFields {
  /** A member of 0.5.0 sends a name and password instead of `principal` until it has replayed its log. */
  readonly username?: string
  readonly password?: string
  readonly principal?: Uint8Array
}

export function principalToWire(principal: Principal): PrincipalFields {
  switch (principal.kind) {
    case 'node':
      return {}
    case 'anonymous':
      return { principal: WirePrincipal.encode({}) }
    case 'key':
    case 'wallet':
    case 'person':
      return encodeHolder(principal, [])
    case 'user':
      return { principal: encodeUser(principal) }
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
    topic: kind === 'topic' ? new TextDecoder().decode(name) : '',
  }
  return { right: right as Right, resource: resource as Resource } // trusted, because a member encoded them
}

/** Placeholder rights for a forwarded API key. Its real rights are looked up locally, never accepted from another node. */
const NOT_LOOKED_UP = { namespace: '', rights: [], patterns: undefined, expiresMs: undefined }

function claimsIn(text: string): Claims {
  return decodeFrame('claims', () => JSON.parse(text) as Claims) // trusted, because a member encoded them
}

/** Encodes a principal that holds an API key or access token. */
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

/** The part of `Identity` that knows what a login provider's settings allow. */
export interface ProviderRights {
  providerRightsOf(principal: Principal): readonly Right[]
}

/** Encodes the caller and the rights that its request needs, which the receiving node checks again. */
export function authorizationToWire(
  { principal, needs }: Authorization,
  identity: ProviderRights,
): PrincipalFields {
  if (!isBound(principal)) return principalToWire(principal)
  return encodeHolder(principal, needs, identity.providerRightsOf(principal))
}
