/**
 * The web console and its API. Every HTTP server of a node serves it at `/console/`, with the rights of the logged-in
 * user. If this node dies, the page fails over to another member (origins.ts).
 */

import type { IncomingHttpHeaders } from 'node:http'
import { ALLOW_ALL, type Authorizer, isProxiedAddress } from '../../api/access/index.ts'
import { DebrosError } from '../../base/index.ts'
import { type ConsoleFile, readConsolePage } from '../console-page.ts'
import { callerOptionsOf, type GatewayInit, json, rightsOf } from '../gateway/index.ts'
import {
  BodyRefused,
  emptyReply,
  errorReply,
  escapeHtml,
  HttpError,
  type HttpHost,
  type HttpPart,
  type HttpReply,
  type HttpRequest,
  pageHeaders,
} from '../http/index.ts'
import { type ConsoleRoute, type ConsoleState, identify, STRANGER } from './call.ts'
import type { Failure } from './contract.ts'
import { DATA_CALLS } from './data.ts'
import { INSPECTION_CALLS } from './inspection.ts'
import { OPERATION_CALLS } from './operations.ts'
import { isOwnPage, MemberAddresses, refuseOrigin } from './origins.ts'
import { type ConsoleComponents, RecentMetrics } from './recent-metrics.ts'
import { ACCESS_CALLS, SESSION_CALLS } from './session.ts'

const PATH = '/console'
const API = `${PATH}/api/`
const MEMBERS = `${PATH}/members`
const HIGHLIGHTER = `${PATH}/highlighter.js`
const HIGHLIGHTER_HEADERS = {
  'content-type': 'text/javascript; charset=utf-8',
  // The file is public. After a failover, another member's page needs CORS to check its hash.
  'access-control-allow-origin': '*',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
}

export const CALLS: ReadonlyMap<string, ConsoleRoute> = new Map(
  Object.entries({
    ...SESSION_CALLS,
    ...ACCESS_CALLS,
    ...DATA_CALLS,
    ...INSPECTION_CALLS,
    ...OPERATION_CALLS,
  }),
)

export interface ConsoleInit {
  /** Checks the users' permissions. @default everything is allowed */
  readonly authorizer?: Authorizer | undefined
  /** The generated users of a node without an `authorizer`. Its operator can log in from anywhere. @default none */
  readonly remoteUsers?: Authorizer | undefined
  /** An additional origin that may call the API, or `*` for any. @default none */
  readonly allowOrigin?: string | undefined
  readonly version?: string
  readonly appOf?: ConsoleState['appOf'] | undefined
  /** Whether the server is a gateway. @default false */
  readonly isGateway?: boolean
  /** The settings of the gateway that serves this console. They apply only if `isGateway` is set. */
  readonly requireAuth?: boolean | 'local' | undefined
  readonly apiKeys?: GatewayInit['apiKeys']
}

export function createConsole(components: ConsoleComponents, init: ConsoleInit = {}): HttpPart {
  return new Console(components, init)
}

class Console implements HttpPart {
  readonly path = PATH
  readonly #components: ConsoleComponents
  readonly #init: ConsoleInit
  readonly #state: ConsoleState

  constructor(components: ConsoleComponents, init: ConsoleInit) {
    this.#components = components
    this.#init = init
    this.#state = {
      members: new MemberAddresses(),
      version: init.version ?? '',
      isGateway: init.isGateway ?? false,
      appOf: init.appOf ?? (() => undefined),
      recent: new RecentMetrics(components),
    }
  }

  begin(host: HttpHost): void {
    this.#state.recent.begin(host)
  }

  end(): void {
    this.#state.recent.end()
  }

  async answer(request: HttpRequest, host: HttpHost, remoteAddress: string): Promise<HttpReply> {
    request.route = PATH
    const [path = ''] = request.url.split('?', 1)
    if (path === PATH) return emptyReply(308, { location: 'console/' }) // relative: a proxy may add a path prefix
    if ([`${PATH}/`, HIGHLIGHTER, MEMBERS].includes(path)) return await this.#file(path, request)
    const handler = path.startsWith(API) ? CALLS.get(path.slice(API.length)) : undefined
    if (handler === undefined) return errorReply(404, 'the console has no such page')
    const permitted = await this.#corsHeaders(request.headers, host, remoteAddress)
    const reply =
      request.method === 'OPTIONS'
        ? emptyReply(204)
        : request.method === 'POST'
          ? await this.#call(handler, request, host, remoteAddress)
          : errorReply(405, 'the console API accepts only POST', { allow: 'POST, OPTIONS' })
    return { ...reply, headers: { ...permitted, ...reply.headers } }
  }

  async #file(path: string, { method, headers }: HttpRequest): Promise<HttpReply> {
    if (method !== 'GET' && method !== 'HEAD')
      return errorReply(405, 'this page accepts only GET and HEAD', { allow: 'GET, HEAD' })
    const page = readConsolePage()
    if (page === undefined) return errorReply(404, 'the console has not been built: run npm run build')
    if (path === HIGHLIGHTER) return fileReply(page.highlighter, headers, HIGHLIGHTER_HEADERS)
    await this.#refreshMembers()
    const members = this.#state.members.for({ host: headers.host, isGateway: this.#state.isGateway })
    const urls = members.map(({ url }) => url).join(' ')
    if (path === MEMBERS) return membersFrame(urls)
    const secured = pageHeaders([
      `script-src ${page.scriptSource}`,
      `style-src ${page.styleSource}`,
      'img-src data:', // wallet icons and image previews
      `connect-src 'self' ${urls}`,
      "frame-src 'self'",
      "form-action 'none'",
    ])
    return { ...fileReply(page.html, headers, secured), type: 'html' }
  }

  async #refreshMembers(): Promise<void> {
    const node = this.#components.node()
    // Ignore failures, because the page works even without the members' addresses.
    if (node !== undefined) await this.#state.members.refresh(node.cluster).catch(() => {})
  }

  /** Returns the CORS headers. Throws a 403 if the origin is not allowed. */
  async #corsHeaders(
    headers: IncomingHttpHeaders,
    host: HttpHost,
    remoteAddress: string,
  ): Promise<Record<string, string>> {
    const { allowOrigin } = this.#init
    const { origin } = headers
    const isListed = origin !== undefined && (allowOrigin === '*' || origin === allowOrigin)
    const isProxied = isProxiedAddress(remoteAddress)
    if (!isListed && isOwnPage({ headers, host, allowOrigin, isProxied }))
      return { 'cache-control': 'no-store' }
    if (!isListed) {
      if (!this.#state.members.has(origin ?? '')) await this.#refreshMembers()
      if (!this.#state.members.has(origin ?? '')) refuseOrigin()
    }
    return {
      'access-control-allow-origin': origin ?? '',
      'access-control-allow-methods': 'POST',
      'access-control-allow-headers': 'Authorization, Content-Type, Idempotency-Key, X-Namespace',
      'access-control-max-age': '600',
      'cache-control': 'no-store',
      vary: 'Origin',
    }
  }

  async #call(
    handler: ConsoleRoute,
    request: HttpRequest,
    host: HttpHost,
    remoteAddress: string,
  ): Promise<HttpReply> {
    const { headers } = request
    try {
      const node = this.#components.node()
      if (node === undefined) throw new HttpError(503, 'the node is still starting')
      const { authorizer = ALLOW_ALL, remoteUsers, apiKeys } = this.#init
      const isOptional = this.#init.requireAuth === false || this.#init.requireAuth === 'local'
      const requireAuth = this.#state.isGateway && !isOptional
      const namespace = String(headers['x-namespace'] ?? '')
      const caller = handler.isPublic
        ? STRANGER
        : await identify(node, {
            headers,
            remoteAddress,
            namespace,
            authorizer,
            remoteUsers,
            requireAuth,
            apiKeys,
          })
      const body = handler.body?.parse(JSON.parse((await request.body.read()).toString('utf8') || '{}'))
      return await handler.handle({
        node,
        state: this.#state,
        caller,
        body,
        request,
        host,
        remoteAddress,
        ...rightsOf(() => node.identity, caller),
        options: callerOptionsOf(request, caller),
      })
    } catch (error) {
      if (error instanceof BodyRefused) throw error
      return failureReply(error)
    }
  }
}

/** The frame through which an open page calls members that joined later. See member-windows.ts in src/console. */
function membersFrame(urls: string): HttpReply {
  const headers = {
    ...pageHeaders([]),
    'content-security-policy': `default-src 'none'; connect-src ${urls}; frame-ancestors 'self'`,
    'x-frame-options': 'SAMEORIGIN',
  }
  return {
    status: 200,
    type: 'html',
    body: `<!doctype html><p id="members">${escapeHtml(urls)}</p>`,
    headers,
  }
}

function fileReply(file: ConsoleFile, asked: IncomingHttpHeaders, headers: HttpReply['headers']): HttpReply {
  const acceptsGzip = /\bgzip\b/.test(String(asked['accept-encoding'] ?? ''))
  const encoding = { ...(acceptsGzip && { 'content-encoding': 'gzip' }), vary: 'Accept-Encoding' }
  return { status: 200, body: acceptsGzip ? file.packed : file.plain, headers: { ...encoding, ...headers } }
}

const STATUS: Readonly<Record<string, number>> = {
  AUTH_REQUIRED: 401,
  AUTH_INVALID: 401,
  AUTH_THROTTLED: 429,
  NOT_AUTHORIZED: 403,
}

const INVALID = 'REQUEST_INVALID'

/** Converts an expected error to an HTTP response. Rethrows unexpected errors, so that the server logs them. */
function failureReply(error: unknown): HttpReply {
  const reply = (status: number, failure: Failure): HttpReply => json(failure, status)
  if (error instanceof DebrosError) {
    const { code, message, outcome, retryable } = error
    return reply(STATUS[code] ?? (retryable ? 503 : 400), { error: message, code, outcome, retryable })
  }
  const about = { code: INVALID, outcome: 'not-applied', retryable: false } as const
  if (error instanceof HttpError) {
    return reply(error.status, { ...about, error: error.message, retryable: error.status === 503 })
  }
  const isInput = error instanceof SyntaxError || (error instanceof Error && error.name.includes('ZodError'))
  if (!isInput) throw error
  const message = 'the console is incompatible with this node; reload the page'
  return reply(400, { ...about, error: message })
}
