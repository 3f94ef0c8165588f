/** Identifies the caller of a request, and its namespace. */

import type { IncomingHttpHeaders } from 'node:http'
import { ANONYMOUS, type Credentials, isBound, isVisitor, type Principal } from '../../api/access/index.ts'
import type { Credential, TentativeCredential } from '../../api/index.ts'
import { DEFAULT_NAMESPACE, DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { visitedNamespace } from '../../sql/portable/index.ts'
import { hasCredentialInUrl, readCredentials } from '../http/index.ts'
import { authenticateKey, keyTextOf, listedNamespaces } from './configured-keys.ts'
import { GatewayError } from './errors.ts'
import type { NodeWide } from './node-wide.ts'
import type { DataServices, GatewaySettings } from './types.ts'

/**
 * Who may call a route:
 * - `public`: everybody. Credentials are not even read.
 * - `caller`: needs a credential if the gateway requires one. An invalid credential is always rejected.
 * - `owner`: like `caller`, but the route accesses a namespace's data, so its handler checks rights.
 */
export type RouteAccess = 'public' | 'caller' | 'owner'

export interface GatewayCaller {
  /** The caller's identity. Pass it to every service call. */
  readonly principal: Principal
  /** The credential's namespace, or the gateway's namespace if the credential has none. */
  readonly namespace: string
  readonly method: 'jwt' | 'api_key' | 'user' | 'none'
  /** The text of the token or key, as sent. Undefined for other callers. Never log it. */
  readonly credential: string | undefined
}

interface AuthenticationRequest {
  readonly headers: IncomingHttpHeaders
  readonly query: URLSearchParams
  /**
   * Whether this is a WebSocket or EventSource request. Browsers cannot set headers on those, so the credential may be
   * in the query string. Other requests must not put it there, because URLs end up in logs.
   */
  readonly isLasting: boolean
  /** The address for `IdentityService.authenticate`, tagged if the caller is an untrusted page or behind a proxy. */
  readonly address: string
}

type Authenticate = (credential: Credential) => Promise<Principal>

export class Authentication {
  readonly #settings: GatewaySettings
  readonly #nodeWide: NodeWide
  /** The configured namespaces that a stranger's wallet may have claimed, through another port. */
  readonly #unreserved: Set<string>

  constructor(settings: GatewaySettings, nodeWide: NodeWide) {
    this.#settings = settings
    this.#nodeWide = nodeWide
    this.#unreserved = new Set([settings, ...settings.apiKeys].map(({ namespace }) => namespace))
    this.#unreserved.delete(DEFAULT_NAMESPACE)
  }

  /** A caller without a credential. */
  get anonymous(): GatewayCaller {
    return {
      principal: ANONYMOUS,
      namespace: this.#settings.namespace,
      method: 'none',
      credential: undefined,
    }
  }

  /** Authenticates the request's caller. Throws a 401 on failure, or a 429 after too many wrong passwords. */
  async identify(services: DataServices, request: AuthenticationRequest): Promise<GatewayCaller> {
    const caller =
      (await this.recognize(services, request)) ?? (await this.#admitAnonymous(services, request))
    if (this.#unreserved.has(caller.namespace)) await this.#reserve(caller)
    return caller
  }

  async #reserve({ principal, namespace }: GatewayCaller): Promise<void> {
    if (principal.kind === 'wallet' || principal.kind === 'person') return
    if (await this.#nodeWide.reserve({ principal, namespace })) this.#unreserved.delete(namespace)
  }

  async #admitAnonymous(services: DataServices, request: AuthenticationRequest): Promise<GatewayCaller> {
    const { requireAuth } = this.#settings
    if (requireAuth === 'local') await admit(services, request.address)
    else if (requireAuth !== false) throw missingKey()
    return this.anonymous
  }

  /** Like `identify`, but returns undefined if the caller presents no credential. */
  async recognize(
    services: DataServices,
    { headers, query, isLasting, address }: AuthenticationRequest,
  ): Promise<GatewayCaller | undefined> {
    const { token, keys, user } = readCredentials(headers, isLasting ? query : undefined)
    const rejected: { readonly claim: Credential; readonly error: unknown }[] = []
    const authenticate: Authenticate = async (claim) => {
      const tentative: TentativeCredential = { ...claim, isTentative: true }
      try {
        return await services.identity.authenticate(tentative, address)
      } catch (error) {
        rejected.push({ claim, error })
        throw error
      }
    }
    try {
      const known = token === undefined ? undefined : await verifyToken(authenticate, token)
      if (known !== undefined && !('refusal' in known)) return { ...known, method: 'jwt', credential: token }
      const other =
        keys.length > 0
          ? await this.#recognizeKey(authenticate, keys)
          : user && (await this.#recognizeUser(authenticate, user))
      // Many apps send both a token and an API key. If the token is invalid, fall back to the key, unless the token
      // names a different namespace.
      if (token !== undefined && !(other && !isVisitor(other.principal) && mayBeFor(token, other.namespace)))
        throw isForeign(token) ? invalidKey(known?.refusal) : invalidKey()
      if (other === undefined && !isLasting && hasCredentialInUrl(query)) throw keyInUrl()
      return other
    } catch (error) {
      // One record per request, with the node's reason, which says more than the caller is told.
      const cause = rejected.find((one) => one.error === error) ?? rejected[0]
      const reason = cause?.error ?? error
      if (reason instanceof DebrosError) {
        const { code, message } = reason
        const { namespace } = this.#settings
        this.#nodeWide.refused({ operation: 'gateway', namespace, claim: cause?.claim, code, message })
      }
      throw hasErrorCode(error, 'AUTH_INVALID') && !(error instanceof GatewayError) ? invalidKey() : error
    }
  }

  /**
   * Authenticates with the first valid API key. A string that does not look like a key of this cluster is skipped,
   * because it may be meant for an intermediate proxy.
   */
  async #recognizeKey(authenticate: Authenticate, keys: readonly string[]): Promise<GatewayCaller> {
    const { apiKeys } = this.#settings
    for (const key of keys) {
      const isListed = listedNamespaces(apiKeys, key).length > 0
      if (isListed) await this.#nodeWide.untilKeys()
      try {
        const principal = await authenticateKey(apiKeys, key, authenticate)
        const { namespace } = isBound(principal) ? principal : this.#settings
        return { principal, namespace, method: 'api_key', credential: key }
      } catch (error) {
        if (!hasErrorCode(error, 'AUTH_INVALID')) throw error
        // Whoever sends exactly a listed key, or the public one of visitors, may know why it fails.
        if (apiKeys.some(({ text }) => text === key) || visitedNamespace(key) !== undefined)
          throw invalidKey(errorMessage(error))
        if (isListed || keyTextOf(key) === key) throw error
      }
    }
    // API keys contain no dots, so a credential with a dot is probably an opaque (non-JWT) access token. Google issues
    // such tokens, and so does Auth0 if no audience is given.
    const isOpaque = keys.some((key) => key.includes('.'))
    throw isOpaque
      ? invalidKey('invalid API key; a token of a login provider must be a signed JWT')
      : invalidKey()
  }

  /**
   * Authenticates by username and password. Returns undefined if no users are configured, in which case the password is
   * meant for an intermediate proxy.
   */
  async #recognizeUser(authenticate: Authenticate, user: Credentials): Promise<GatewayCaller | undefined> {
    try {
      const principal = await authenticate({ kind: 'user', ...user })
      if (principal.kind !== 'user') return undefined
      return { principal, namespace: this.#settings.namespace, method: 'user', credential: undefined }
    } catch (error) {
      if (hasErrorCode(error, 'AUTH_REQUIRED')) return undefined
      throw error
    }
  }
}

/** Verifies a token. Returns its caller and namespace, or the reason why it is invalid. */
async function verifyToken(
  authenticate: Authenticate,
  token: string,
): Promise<{ readonly principal: Principal; readonly namespace: string } | { readonly refusal: string }> {
  try {
    const principal = await authenticate({ kind: 'token', text: token })
    return isBound(principal)
      ? { principal, namespace: principal.namespace }
      : { refusal: 'this is not an access token' }
  } catch (error) {
    if (error instanceof DebrosError && error.code === 'AUTH_INVALID') return { refusal: error.message }
    throw error
  }
}

async function admit({ identity }: DataServices, address: string): Promise<void> {
  try {
    await identity.authenticate({ kind: 'none' }, address)
  } catch (error) {
    throw hasErrorCode(error, 'AUTH_REQUIRED') ? missingKey() : error
  }
}

/** Whether an invalid token could be meant for this namespace: its namespace claim matches or is absent. */
function mayBeFor(token: string, namespace: string): boolean {
  const { namespace: named } = claimsIn(token)
  return named === undefined || named === namespace
}

/**
 * Whether an invalid token may come from an external login provider. If so, the error tells the end user why the token
 * was rejected.
 */
function isForeign(token: string): boolean {
  const { iss, sub, namespace } = claimsIn(token)
  return iss !== 'debros-gateway' && (iss !== undefined || (sub !== undefined && namespace === undefined))
}

/** Decodes the claims without verifying them. Empty if the string is not a JWT. */
export function claimsIn(token: string): Readonly<Record<string, unknown>> {
  try {
    const [, claims = ''] = token.split('.')
    return JSON.parse(Buffer.from(claims, 'base64url').toString()) ?? {}
  } catch {
    return {}
  }
}

function missingKey(): GatewayError {
  const headers = { 'www-authenticate': 'Bearer realm="gateway", charset="UTF-8"' }
  return new GatewayError('AUTH_REQUIRED', 401, 'missing API key', { headers })
}

function invalidKey(message = 'invalid API key'): GatewayError {
  const headers = { 'www-authenticate': 'Bearer error="invalid_token"' }
  return new GatewayError('AUTH_INVALID', 401, message, { headers })
}

function keyInUrl(): GatewayError {
  const message = 'only WebSockets and feeds take a credential in the URL; send it as X-API-Key'
  return new GatewayError('AUTH_INVALID', 401, message)
}
