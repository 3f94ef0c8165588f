/** CORS: decides which origins may call the gateway. Only browsers send an Origin header. */

import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import { isLoopback } from '../../api/access/index.ts'
import type { LoginSite } from '../../api/index.ts'
import { OriginList } from '../../base/index.ts'
import { type HttpReply, hostOf } from '../http/index.ts'
import { GatewayError } from './errors.ts'

const COMMON = {
  'access-control-allow-methods': 'GET, PUT, POST, DELETE, OPTIONS',
  'access-control-allow-headers': 'Content-Type, Authorization, X-API-Key',
  'access-control-max-age': '600',
  'x-content-type-options': 'nosniff',
}

/** Additional allowed request headers: for idempotent retries, server-sent events, tracing and downloads. */
const ON_REQUEST = [
  ...['Idempotency-Key', 'Last-Event-ID', 'Cache-Control', 'Pragma', 'X-Requested-With'],
  ...['Traceparent', 'Tracestate', 'Baggage'],
  ...['Range', 'If-Range', 'If-Match', 'If-None-Match'],
]

/**
 * The headers of a CORS preflight response. Extra request headers are allowed only if the preflight asks for them,
 * because some clients expect exactly the default list.
 */
export function preflightHeaders(headers: IncomingHttpHeaders): Readonly<Record<string, string>> {
  const requested = String(headers['access-control-request-headers'] ?? '')
    .split(',')
    .map((header) => header.trim().toLowerCase())
  const added = ON_REQUEST.filter((header) => requested.includes(header.toLowerCase()))
  if (added.length === 0) return {}
  const name = 'access-control-allow-headers'
  return { [name]: [COMMON[name], ...added].join(', ') }
}

export class Origins {
  readonly #allowed: OriginList
  /** The CORS headers that are sent with every response. */
  readonly headers: Readonly<Record<string, string>>

  constructor(allowed: readonly string[]) {
    this.#allowed = new OriginList(allowed)
    this.headers = this.#allowed.isOpen
      ? { 'access-control-allow-origin': '*', ...COMMON }
      : { vary: 'Origin', ...COMMON }
  }

  /**
   * Throws a 403 if the origin is not allowed. CORS headers alone are not enough, because browsers send some requests
   * without a preflight.
   */
  check(origin: string | undefined): void {
    if (origin === undefined || this.#allowed.isOpen || this.#allowed.names(origin)) return
    const message =
      'web pages of this origin may not call the gateway: gateway.allowed_origins does not list it'
    throw new GatewayError('GATEWAY_ORIGIN_REFUSED', 403, message)
  }

  /** Whether the allowlist names the site explicitly. Also tries HTTPS, because a proxy may terminate TLS. */
  names({ domain, uri }: LoginSite): boolean {
    const [scheme] = uri.split('://', 1)
    return this.#allowed.names(`${scheme}://${domain}`) || this.#allowed.names(`https://${domain}`)
  }

  /** Throws a 403 if wallets may not log in for this site. */
  checkSite(site: LoginSite): void {
    if (this.#allowed.isOpen || this.names(site) || isThisMachine(site.domain)) return
    const message = `logins at ${site.domain} are not accepted: gateway.allowed_origins does not list it`
    throw new GatewayError('GATEWAY_ORIGIN_REFUSED', 403, message)
  }

  /**
   * Whether the request may come from a web page that is neither local nor on the allowlist. The source address cannot
   * tell, because such a page runs in a browser on the user's own machine. A page that uses DNS rebinding sends GETs
   * without an Origin. They are recognized by a non-local name in Host, together with the browser's Accept-Language.
   */
  isUntrustedPage({ origin, host, 'accept-language': languages }: IncomingHttpHeaders): boolean {
    if (origin !== undefined)
      return !this.#allowed.names(origin) && !isThisMachine(origin.replace(/^.*:\/\//, ''))
    return languages !== undefined && host !== undefined && !isThisMachine(host) && isIP(hostOf(host)) === 0
  }

  /** Adds the CORS header for an allowed origin. */
  permit(reply: HttpReply, origin: string | undefined): HttpReply {
    if (origin === undefined || this.#allowed.isOpen || !this.#allowed.names(origin)) return reply
    return { ...reply, headers: { ...reply.headers, 'access-control-allow-origin': origin } }
  }
}

/** Whether `host`, which may include a port, names this machine. */
function isThisMachine(host: string): boolean {
  const name = hostOf(host)
  return isLoopback(name) || /^(?:.*\.)?localhost$/.test(name) || name === hostname().toLowerCase()
}
