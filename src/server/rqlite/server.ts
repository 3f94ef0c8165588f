import {
  ANONYMOUS,
  type Authorizer,
  DEFAULT_LOGIN_LIMITS,
  LoginLimiter,
  type Permission,
  type Principal,
  permits,
  principalOf,
  recognizes,
} from '../../api/access/index.ts'
import { suggest, withDefaults } from '../../base/index.ts'
import {
  checkHost,
  checkOrigin,
  createHttpServer,
  emptyReply,
  errorReply,
  type HttpApplication,
  type HttpHost,
  type HttpPart,
  type HttpReply,
  type HttpRequest,
  type HttpServer,
  readBasicAuth,
  type ShortReply,
} from '../http/index.ts'
import { openNode, requestOf, type ServerContext } from './context.ts'
import { DEFAULT_RQLITE_VERSION } from './defaults.ts'
import { declareCounters } from './handlers/debug.ts'
import { PragmaReader } from './handlers/status.ts'
import { PacedRefusals } from './paced-refusals.ts'
import { API_ROUTES, type ApiRoute, Targets } from './routes.ts'
import type { HttpBuildInfo, RqliteServerComponents, RqliteServerInit } from './types.ts'

const UNKNOWN_BUILD: HttpBuildInfo = { version: 'unknown', commit: '', buildTime: '' }

/** The rqlite-compatible HTTP API of a node. Does no I/O until `start`. */
export function createRqliteServer(
  { node, logger, counters, workers, appTraffic }: RqliteServerComponents,
  init: RqliteServerInit,
): HttpServer {
  const { rqliteVersion = DEFAULT_RQLITE_VERSION, build = UNKNOWN_BUILD } = init
  const { allowOrigin, authorizer, tls, discovery, limits } = init
  declareCounters(counters)
  const createApplication = (host: HttpHost): HttpApplication => {
    const context: ServerContext = {
      host,
      node,
      logger,
      counters,
      authorizer,
      logins: new LoginLimiter(withDefaults(DEFAULT_LOGIN_LIMITS, limits)),
      allowOrigin,
      tls,
      discovery,
      build,
      startedAt: new Date(),
      pragmas: new PragmaReader(),
      refusals: new PacedRefusals(),
    }
    return new RqliteApplication(context, rqliteVersion, init.console)
  }
  return createHttpServer(
    { logger, counters, createApplication, moreMetrics: appTraffic },
    {
      ...init,
      build,
      refusalHeaders: { 'X-RQLITE-VERSION': rqliteVersion },
      threads: workers?.(init.threads, () => openNode({ node }), { part: 'api' }),
    },
  )
}

/** rqlite's HTTP API. Like rqlite, it checks parameters, path, permission, method and body, in this order. */
class RqliteApplication implements HttpApplication {
  readonly #context: ServerContext
  readonly #targets = new Targets()
  readonly #allowedHeaders: string
  readonly #console: HttpPart | undefined
  readonly headers: Readonly<Record<string, string>>

  constructor(context: ServerContext, rqliteVersion: string, console: HttpPart | undefined) {
    const { allowOrigin, authorizer } = context
    const authEnabled = authorizer?.enabled === true
    this.#context = context
    this.#console = console
    console?.begin(context.host)
    this.#allowedHeaders = authEnabled ? 'Content-Type, Authorization' : 'Content-Type'
    this.headers = {
      'x-rqlite-version': rqliteVersion,
      'access-control-allow-methods': 'OPTIONS, GET, POST',
      'access-control-allow-headers': this.#allowedHeaders,
      ...(authEnabled && {
        'access-control-allow-credentials': 'true',
        'www-authenticate': 'Basic realm="rqlite"',
      }),
      ...(allowOrigin !== undefined && { 'access-control-allow-origin': allowOrigin }),
    }
  }

  stop(): void {
    this.#console?.end()
  }

  answer(request: HttpRequest): HttpReply | Promise<HttpReply> {
    const { headers, method } = request
    if (this.#console !== undefined && request.url.startsWith(this.#console.path))
      return this.#console.answer(request, this.#context.host, request.remoteAddress)
    if (method === 'OPTIONS') return this.#preflight(request)
    const target = this.#targets.resolve(request.url)
    const { path, route } = target
    if (route === undefined) return notFound(path)
    request.route = route.path
    // Redirect browsers to the console. The URL is relative, because a proxy may serve the node under a path prefix.
    if (this.#console !== undefined && route.path === '/' && method === 'GET' && isBrowser(request))
      return emptyReply(302, { location: 'console/', vary: 'Accept' })
    this.#checkPage(request)
    const context = this.#context
    const principal = principalOf(readBasicAuth(headers.authorization))
    const verdict = authorize(context, request.remoteAddress, principal, route.permissions)
    if (verdict === 'refused') return notPermitted(route)
    if (verdict === 'throttled')
      return errorReply(429, 'too many wrong passwords, try again later', { 'retry-after': '1' })
    if (!route.methods.includes(method)) return notAllowed(route, method)
    if (route.counter !== undefined) context.counters.add('http', route.counter)
    return route.handle(requestOf(context, request, target, principal))
  }

  /** Rejects cross-origin browser requests. */
  #checkPage({ headers }: HttpRequest): void {
    const { allowOrigin, authorizer, host } = this.#context
    checkOrigin(headers, allowOrigin)
    if (authorizer?.enabled === true) return
    checkHost(headers, { bound: host.address?.host ?? '', advertised: host.advertised, allowOrigin })
  }

  /**
   * Allows `Idempotency-Key` only if the preflight requests it. rqlite lacks that header, and some clients expect
   * exactly rqlite's list of allowed headers.
   */
  #preflight({ headers }: HttpRequest): HttpReply {
    const { 'access-control-request-headers': asked = '' } = headers
    if (!/(?:^|,)\s*idempotency-key\s*(?:,|$)/i.test(String(asked))) return emptyReply(200)
    return emptyReply(200, { 'access-control-allow-headers': `${this.#allowedHeaders}, Idempotency-Key` })
  }
}

/** Whether the request accepts HTML, which distinguishes browsers from clients such as curl. */
function isBrowser({ headers }: HttpRequest): boolean {
  return headers.accept?.includes('text/html') === true
}

/**
 * The result of authorization. `throttled` means that `LoginLimiter` blocked the attempt before the password was
 * checked.
 */
type Verdict = 'permitted' | 'refused' | 'throttled'

const COUNTER = { permitted: 'auth_ok', refused: 'auth_fail', throttled: 'auth_throttled' } as const

/** Decides whether the caller has all of `permissions`, and counts the verdict in the HTTP counters. */
function authorize(
  context: ServerContext,
  address: string,
  caller: Principal,
  permissions: readonly Permission[],
): Verdict {
  const { authorizer } = context
  if (authorizer?.enabled !== true || permissions.length === 0) return 'permitted'
  const verdict = decide(context, authorizer, address, caller, permissions)
  context.counters.add('http', COUNTER[verdict])
  return verdict
}

function decide(
  { logins, logger }: ServerContext,
  authorizer: Authorizer,
  address: string,
  caller: Principal,
  permissions: readonly Permission[],
): Verdict {
  // Requests that are open to everybody need no password, so a wrong one is ignored.
  if (permits(authorizer, ANONYMOUS, permissions)) return 'permitted'
  if (caller.kind !== 'user') return 'refused'
  if (!logins.admits(address, caller)) return 'throttled'
  if (recognizes(authorizer, caller)) {
    logins.succeeded(address, caller)
    return permits(authorizer, caller, permissions) ? 'permitted' : 'refused'
  }
  if (logins.failed(address)) {
    logger.warn({ remoteAddress: address }, 'too many failed logins from one address; throttling it')
  }
  return 'refused'
}

/** Longer paths get no "did you mean" suggestion, because computing it would take too long. */
const PATH_LENGTH_MAX = 64

const PATHS = API_ROUTES.map((route) => route.path).filter((path) => path !== '/')

/** Builds a 404 with a hint. This server's 401, 404 and 405 responses say what was expected, whereas rqlite's are empty. */
function notFound(path: string): ShortReply {
  const meant = path.length > PATH_LENGTH_MAX ? undefined : suggest(path, PATHS)
  return errorReply(404, meant ? `not found; did you mean ${meant}?` : 'not found; GET / lists what there is')
}

function notAllowed({ path, methods }: ApiRoute, method: string): ShortReply {
  const allow = [...methods, 'OPTIONS'].join(', ')
  return errorReply(405, `${path} takes ${methods.join(' or ')}, not ${method}`, { allow })
}

function notPermitted({ permissions }: ApiRoute): ShortReply {
  const needed = permissions.join(' and ')
  return errorReply(401, `not authorized; this requires a user with the permission ${needed}`)
}
