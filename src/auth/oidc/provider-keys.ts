/**
 * Caches the public keys of one login provider. They are refetched periodically, because providers rotate and revoke
 * them, and when a token names an unknown key.
 *
 * `createRemoteJWKSet` of `jose` does the same, but while the provider is down it rejects known keys and refetches for
 * every token. Here, known keys stay valid, and fetches caused by an attacker's made-up key ids are rate-limited.
 */

import { Agent as HttpAgent, type IncomingMessage, request as requestHttp } from 'node:http'
import { Agent as HttpsAgent, request as requestHttps } from 'node:https'
import type { createLocalJWKSet, JSONWebKeySet } from 'jose'
import { Allowance, isLoopback } from '../../api/access/index.ts'
import { CONNECTING, DebrosError, errorMessage, type Logger } from '../../base/index.ts'
import { type SocksProxy, throughProxy } from '../../base/proxy/index.ts'
import type { Clock, Timer } from '../../raft/index.ts'
import { TENANT } from './login-provider.ts'

/** The refresh interval. It bounds how long a withdrawn key stays valid, as long as the provider responds. */
const REFRESH_MS = 10 * 60_000
/** The rate limit for fetches caused by unknown keys: a short burst, then one every ten seconds. */
const REQUESTS = { max: 10, perSecond: 0.1, callersMax: 1 }
const TIMEOUT_MS = 5_000

type KeySet = ReturnType<typeof createLocalJWKSet>
type FindKey = (...[header, token]: Parameters<KeySet>) => ReturnType<KeySet>

export interface ProviderKeysComponents {
  readonly fetch: FetchDocument
  readonly logger: Pick<Logger, 'warn' | 'info'>
  readonly clock: Pick<Clock, 'now' | 'every'>
}

interface ProviderKeysInit {
  readonly name: string
  readonly issuer: string
  readonly jwks_uri?: string | undefined
}

export class ProviderKeys {
  readonly #components: ProviderKeysComponents
  readonly #init: ProviderKeysInit
  #known: KeySet | undefined
  #published: readonly { readonly kid?: unknown; readonly issuer?: unknown }[] = []
  readonly #requests: Allowance
  /** The numbers of key fetches started and finished. At most one is in flight. */
  #begun = 0
  #ended = 0
  #asking: Promise<void> | undefined
  #timer: Timer | undefined
  readonly #stopped = new AbortController()
  /** Why the last key fetch failed. Undefined if it succeeded. */
  problem: string | undefined

  constructor(components: ProviderKeysComponents, init: ProviderKeysInit) {
    this.#components = components
    this.#init = init
    this.#requests = new Allowance(REQUESTS, () => components.clock.now())
  }

  start(): void {
    const { name: provider, issuer, jwks_uri: url = issuer } = this.#init
    if (url.startsWith('http:') && !isLocalUrl(url)) {
      const message =
        'the signing keys of a login provider are fetched over plain HTTP, so a network attacker could forge logins; use HTTPS'
      this.#components.logger.warn({ provider, url }, message)
    }
    const refresh = (): void => void this.#refresh()
    refresh()
    this.#timer = this.#components.clock.every(REFRESH_MS, refresh)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#stopped.abort()
  }

  /**
   * Finds the key that verifies a token. Rejects with `LOGIN_PROVIDER_UNREACHABLE` if an unknown key cannot be fetched,
   * and otherwise as `jose` does.
   */
  readonly find: FindKey = async (header, token) => {
    const { errors } = await import('jose')
    // The provider may have published the key just before issuing the token, so only a fetch that starts after this
    // point proves that the key does not exist.
    const earlier = this.#begun
    for (;;) {
      const hasAnswered = this.#ended > earlier
      try {
        if (this.#known !== undefined) return await this.#known(header, token)
      } catch (error) {
        const isFinal = hasAnswered && this.problem === undefined
        if (isFinal || !(error instanceof errors.JWKSNoMatchingKey)) throw error
      }
      if (hasAnswered) throw this.#unreachable()
      if (this.#asking === undefined) {
        if (this.#requests.left('') < 1) throw this.#unreachable()
        this.#requests.use('')
      }
      await this.#refresh()
    }
  }

  /**
   * Whether this signing key is valid for the tenant. Entra ID publishes all tenants' keys together, and marks the
   * tenant-specific ones.
   */
  isForTenant(kid: string | undefined, tenant: string): boolean {
    const issuer = this.#init.issuer.replace(TENANT, tenant)
    return this.#published.every(
      (key) =>
        (kid !== undefined && key.kid !== kid) ||
        String(key.issuer ?? issuer).replace(TENANT, tenant) === issuer,
    )
  }

  /** Refetches the keys, or joins the fetch in flight. Never rejects. */
  #refresh(): Promise<void> {
    this.#asking ??= this.#loadKeys().finally(() => {
      this.#ended++
      this.#asking = undefined
    })
    return this.#asking
  }

  async #loadKeys(): Promise<void> {
    const { logger } = this.#components
    const { name } = this.#init
    this.#begun++
    try {
      const signal = AbortSignal.any([this.#stopped.signal, AbortSignal.timeout(TIMEOUT_MS)])
      const { createLocalJWKSet } = await import('jose') // imported here, because it would delay the start of a node
      const keys = await this.#fetch(signal)
      this.#known = createLocalJWKSet(keys as unknown as JSONWebKeySet) // throws unless it is a key set
      this.#published = this.#known.jwks().keys
      if (this.problem !== undefined) logger.info({ provider: name }, 'the login provider is reachable again')
      this.problem = undefined
    } catch (error) {
      if (this.#stopped.signal.aborted) return
      if (this.problem === undefined) {
        const fields = { provider: name, error: errorMessage(error) }
        logger.warn(
          fields,
          'could not fetch the signing keys of a login provider; accepting only tokens signed with cached keys',
        )
      }
      this.problem = errorMessage(error)
    }
  }

  async #fetch(signal: AbortSignal): Promise<Readonly<Record<string, unknown>>> {
    const { fetch } = this.#components
    const { issuer, jwks_uri: given } = this.#init
    if (given !== undefined) return await fetch(given, signal)
    // OpenID Connect Discovery 1.0, section 4.
    const discovery = `${issuer.replace(TENANT, 'common').replace(/\/$/, '')}/.well-known/openid-configuration`
    const { issuer: own, jwks_uri: uri } = await fetch(discovery, signal)
    if (own !== issuer) {
      throw new Error(
        `${discovery} is for the issuer ${JSON.stringify(own)}; the settings must have exactly that`,
      )
    }
    if (typeof uri !== 'string' || !URL.canParse(uri)) throw new Error(`${discovery} names no jwks_uri`)
    const isSafe = uri.startsWith('https:') || (uri.startsWith('http:') && issuer.startsWith('http:'))
    if (!isSafe) throw new Error(`${discovery} names keys that are not protected by HTTPS: ${uri}`)
    return await fetch(uri, signal)
  }

  #unreachable(): DebrosError {
    // The message omits the cause, which is logged instead: callers must not learn where this node connects.
    const message = `the keys of the login provider "${this.#init.name}" cannot be fetched now, so the token cannot be checked; try again soon`
    return new DebrosError('LOGIN_PROVIDER_UNREACHABLE', message, { retryable: true })
  }
}

function isLocalUrl(url: string): boolean {
  const { hostname } = new URL(url)
  return hostname === 'localhost' || isLoopback(hostname.replace(/^\[|\]$/g, ''))
}

const DOCUMENT_BYTES_MAX = 256 * 1024

type FetchDocument = (url: string, signal: AbortSignal) => Promise<Readonly<Record<string, unknown>>>

/**
 * Fetches a provider's JSON documents with the certificate authorities and the HTTP proxy that were set for Node, or
 * through the SOCKS5 proxy. Does not follow redirects: only the operator's settings decide which hosts this node
 * contacts.
 */
export function fetchThrough(proxy: SocksProxy | undefined): FetchDocument {
  return async (url, signal) => {
    const isSecure = url.startsWith('https:')
    // Without an explicit agent, the request uses the global agent, which honours the HTTP proxy.
    const agent = proxy && throughProxy<HttpAgent>(isSecure ? new HttpsAgent() : new HttpAgent(), proxy)
    const headers = { accept: 'application/json' }
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { ...CONNECTING, headers, signal, ...(agent && { agent }) }
      ;(isSecure ? requestHttps : requestHttp)(url, options, resolve).on('error', reject).end()
    })
    if (answer.statusCode !== 200) {
      answer.destroy()
      const { location } = answer.headers
      throw new Error(
        `${url} responded with ${answer.statusCode}${location === undefined ? '' : ` (to ${location})`}`,
      )
    }
    const document: unknown = JSON.parse(await textOf(answer, url))
    if (typeof document === 'object' && document !== null) return document as Record<string, unknown> // read by name
    throw new Error(`${url} is not a JSON object`)
  }
}

async function textOf(answer: AsyncIterable<Buffer>, url: string): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of answer) {
    bytes += chunk.length
    if (bytes > DOCUMENT_BYTES_MAX) throw new Error(`${url} has more than ${DOCUMENT_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
