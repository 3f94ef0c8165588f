/**
 * `POST /v1/proxy/anon`: makes a request for the caller through a SOCKS5 proxy, such as that of the Anyone network, so
 * that the target does not learn who the caller is. Only the public internet can be reached: the gateway resolves the
 * host name, checks its addresses, and has the proxy connect to a checked address. Every redirect is checked in the
 * same way.
 */
import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { z } from 'zod'
import { errorMessage, type HostPort, parseHostPort } from '../../../base/index.ts'
import { connectThrough, ProxyUnreachable } from '../../../base/proxy/index.ts'
import type { HttpReply } from '../../http/index.ts'
import { GatewayError, invalidRequest } from '../errors.ts'
import { PROXY_BYTES, PROXY_MS, PROXY_REDIRECTS, PROXY_REQUESTS } from '../limits.ts'
import { type Call, json, post, type Route } from '../route.ts'
import type { ResolveName } from '../types.ts'
import { isPublicAddress, type ProxiedReply, type ProxiedRequest, send, withoutHopByHop } from './fetch.ts'

const METHODS = ['GET', 'POST', 'PUT', 'DELETE', 'PATCH', 'HEAD']

const REQUEST = z.object({
  url: z.string(),
  method: z
    .string()
    .nullish()
    .describe(`${METHODS.join(', ')}; GET by default`),
  headers: z.record(z.string(), z.string()).nullish(),
  body: z.string().nullish(),
})

export const PROXY_ROUTES: readonly Route[] = [
  post('/v1/proxy/anon', {
    summary: 'Send a request to the public internet through the SOCKS5 proxy of the gateway',
    body: { schema: REQUEST, refusal: 'invalid body: {url, method?, headers?, body?}' },
    replies: {
      200: z.object({
        status_code: z.int(),
        headers: z.record(z.string(), z.string()),
        body: z.string().describe('in base64'),
      }),
    },
    handle: forward,
  }),
]

let running = 0

async function forward(call: Call<z.output<typeof REQUEST>>): Promise<HttpReply> {
  // Require the write right, because proxied requests use the operator's resources.
  call.check('write', { kind: 'namespace' })
  const { body, gateway, request } = call
  const method = (body.method || 'GET').toUpperCase()
  if (!METHODS.includes(method)) throw invalidRequest(`the method must be one of ${METHODS.join(', ')}`)
  const first = { url: parseUrl(body.url), method, headers: headersOf(body.headers ?? {}) }
  const content = body.body ? Buffer.from(body.body) : undefined
  if ((content?.length ?? 0) > PROXY_BYTES) {
    throw new GatewayError('HTTP_BODY_TOO_LARGE', 413, `the limit is ${PROXY_BYTES} bytes`)
  }
  checkLiteral(first.url)
  const proxy = parseHostPort(gateway.socksProxy ?? '')
  if (proxy === undefined) throw unavailable('the gateway has no SOCKS proxy')
  if (running >= PROXY_REQUESTS) throw unavailable('too many requests are being forwarded')
  running += 1
  try {
    const signal = AbortSignal.any([request.signal, AbortSignal.timeout(PROXY_MS)])
    const options = { proxy, signal, resolveName: gateway.resolveName }
    const reply = await follow({ ...first, body: content }, options)
    const { status, headers } = reply
    return json({ status_code: status, headers, body: reply.body.toString('base64') })
  } finally {
    running -= 1
  }
}

interface ProxyOptions {
  readonly proxy: HostPort
  readonly signal: AbortSignal
  readonly resolveName: ResolveName
}

async function follow(first: ProxiedRequest, options: ProxyOptions): Promise<ProxiedReply> {
  let request = first
  for (let redirects = 0; ; redirects++) {
    const reply = await attempt(request, options)
    const next = redirectOf(request, reply)
    if (next === undefined || redirects === PROXY_REDIRECTS) return reply
    request = next
  }
}

async function attempt(
  request: ProxiedRequest,
  { proxy, signal, resolveName }: ProxyOptions,
): Promise<ProxiedReply> {
  const { url } = request
  const host = await publicAddressOf(url, resolveName)
  const port = Number(url.port) || (url.protocol === 'https:' ? 443 : 80)
  try {
    return await send(request, await connectThrough(proxy, { host, port }, signal), signal)
  } catch (error) {
    if (error instanceof ProxyUnreachable) throw unavailable('the SOCKS proxy is not responding')
    throw new GatewayError('PROXY_TARGET_FAILED', 502, `the request failed: ${errorMessage(error)}`, {
      outcome: 'unknown',
    })
  }
}

/**
 * Builds the request that follows a redirect, or returns undefined if there is none to follow. Only safe methods are
 * redirected.
 */
function redirectOf(request: ProxiedRequest, { status, headers }: ProxiedReply): ProxiedRequest | undefined {
  const { location } = headers
  if (![301, 302, 303, 307, 308].includes(status) || location === undefined) return undefined
  if (!['GET', 'HEAD'].includes(request.method) || !URL.canParse(location, request.url.href)) return undefined
  const url = parseUrl(new URL(location, request.url).href)
  if (url.origin === request.url.origin) return { ...request, url }
  // Do not forward credentials to the redirect's target: they were meant for the original one.
  const { authorization: _authorization, cookie: _cookie, ...others } = request.headers
  return { ...request, url, headers: others }
}

function parseUrl(text: string): URL {
  if (!URL.canParse(text)) throw invalidRequest('the URL is not valid')
  const url = new URL(text)
  if (!/^https?:$/.test(url.protocol)) throw invalidRequest('the URL must begin with http:// or https://')
  return url
}

function headersOf(given: Readonly<Record<string, string>>): Record<string, string> {
  const lower = Object.fromEntries(Object.entries(given).map(([name, value]) => [name.toLowerCase(), value]))
  const { host: _host, 'content-length': _length, ...headers } = withoutHopByHop(lower)
  const isValid = Object.entries(headers).every(([name, value]) => {
    return /^[!#$%&'*+.^_`|~\w-]+$/.test(name) && /^[\t\x20-\x7e\x80-\xff]*$/.test(value)
  })
  if (!isValid) throw invalidRequest('a header is not valid')
  return { 'user-agent': 'DeBros-Gateway/1.0', ...headers }
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '').replace(/\.$/, '')
}

/** Rejects private hosts that can be recognized without a DNS lookup. */
function checkLiteral(url: URL): void {
  const host = hostOf(url)
  const isOwn = /(?:^|\.)(?:localhost|local|internal|home\.arpa)$/i.test(host)
  if (isOwn || (isIP(host) !== 0 && !isPublicAddress(host))) throw notPublic()
}

/** Resolves the URL's host to the IP address to connect to. Rejects unless all of the host's addresses are public. */
async function publicAddressOf(url: URL, resolveName: ResolveName): Promise<string> {
  checkLiteral(url)
  const host = hostOf(url)
  if (isIP(host) !== 0) return host
  const addresses = await resolveName(host).catch(() => [])
  const [first] = addresses
  if (first === undefined)
    throw new GatewayError('PROXY_TARGET_FAILED', 502, 'the host name cannot be resolved')
  if (!addresses.every(isPublicAddress)) throw notPublic()
  return first
}

/** Resolves a name with this machine's configuration. */
export async function resolveName(name: string): Promise<readonly string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address)
}

function notPublic(): GatewayError {
  const message = 'requests to private/local addresses are not allowed'
  return new GatewayError('PROXY_TARGET_PRIVATE', 403, message)
}

function unavailable(message: string): GatewayError {
  return new GatewayError('PROXY_UNAVAILABLE', 503, message, { retryable: true })
}
