/**
 * rqlite's API in an I/O worker. The worker handles a SQL request itself only if it is small, and the main thread has
 * already authorized the same caller for the same route. All other requests are forwarded, so passwords and origins are
 * checked only on the main thread.
 */

import { principalOf } from '../../api/access/index.ts'
import { type Counters, isProxied } from '../../base/index.ts'
import { type HttpApplication, type HttpReply, type HttpRequest, readBasicAuth } from '../http/index.ts'
import {
  PacedRefusals,
  requestOf,
  runStatements,
  type StatementServer,
  type Target,
  Targets,
} from '../rqlite/index.ts'
import { BridgedNode, type HasServices } from './bridge/index.ts'
import type { HttpWorkerData } from './http/messages.ts'
import type { HttpWorkerContext } from './http/serve.ts'

/** Requests with these parameters need services that only the main thread has. */
const FORWARDED_PARAMETERS = ['queue', 'stream', 'redirect']
/**
 * The largest body that a worker parses itself. Larger bodies are forwarded unparsed. The main thread can parse them
 * incrementally, whereas already parsed statements would arrive as one large structured clone, and block its event
 * loop.
 */
const BODY_BYTES_MAX = 16 * 1024
const CALLERS_MAX = 10_000
/**
 * The maximum length of a key in the cache of authorized callers. Keys contain headers, which can reach a megabyte.
 * Requests with longer keys are always forwarded.
 */
const CALLER_LENGTH_MAX = 1_024
/**
 * How long a worker relies on the main thread's check of a generated password. Those change with the cluster secret, and
 * the database service of a node without users does not check them.
 */
const PASSWORD_CHECK_MS = 1_000

export class WorkerApi implements HttpApplication {
  readonly #main: HttpWorkerContext['main']
  readonly #counters: Counters
  readonly #node: BridgedNode
  readonly #server: StatementServer
  readonly #authEnabled: boolean
  readonly #targets = new Targets()
  /**
   * Callers that the main thread has authorized, keyed by {@link callerOf}. The database service still authorizes each
   * request.
   */
  readonly #allowed = new Set<string>()
  readonly headers: HttpApplication['headers']

  constructor({ main, calls, counters, host }: HttpWorkerContext, { headers }: HttpWorkerData) {
    this.#main = main
    this.#counters = counters
    this.#node = new BridgedNode(calls.root<HasServices>(), counters)
    this.#server = { host, refusals: new PacedRefusals() }
    this.#authEnabled = headers['www-authenticate'] !== undefined
    this.headers = headers
  }

  answer(request: HttpRequest): Promise<HttpReply> {
    const target = this.#plainTarget(request)
    const route = target?.route
    if (target === undefined || route?.mode === undefined || !route.methods.includes(request.method))
      return this.#main.answer(request)
    const caller = callerOf(request, route.mode, this.#authEnabled)
    const database = this.#node.services?.database
    if (database === undefined || !this.#allowed.has(caller)) return this.#forwardFirst(request, caller)
    request.route = route.path
    if (this.#authEnabled) this.#counters.add('http', 'auth_ok')
    if (route.counter !== undefined) this.#counters.add('http', route.counter)
    const principal = principalOf(readBasicAuth(request.headers.authorization))
    return runStatements(requestOf(this.#server, request, target, principal), route.mode, database)
  }

  stop(): void {
    this.#node.close()
  }

  /**
   * Parses the URL of a small, ordinary request. Returns undefined for requests that must go to the main thread,
   * including all with an Origin.
   */
  #plainTarget({ url, headers }: HttpRequest): Target | undefined {
    if (headers.origin !== undefined || Number(headers['content-length'] ?? 0) > BODY_BYTES_MAX)
      return undefined
    if (headers['transfer-encoding'] !== undefined || headers.expect !== undefined) return undefined
    try {
      const target = this.#targets.resolve(url)
      return FORWARDED_PARAMETERS.some((name) => target.parameters.has(name)) ? undefined : target
    } catch {
      return undefined
    }
  }

  async #forwardFirst(request: HttpRequest, caller: string): Promise<HttpReply> {
    const reply = await this.#main.answer(request)
    if (reply.status !== 200 || caller.length > CALLER_LENGTH_MAX) return reply
    if (this.#allowed.size >= CALLERS_MAX) this.#allowed.clear()
    this.#allowed.add(caller)
    // Ignore a failure to connect to the node's services, because `reply` may confirm a write and must be delivered.
    // The next request retries.
    await this.#node.open().catch(() => {})
    return reply
  }
}

/**
 * A caller's cache key: everything that decides whether a request without an Origin is allowed. Host and
 * Accept-Language are included because they reveal DNS rebinding.
 */
function callerOf({ remoteAddress, headers }: HttpRequest, mode: string, authEnabled: boolean): string {
  const expires = !authEnabled && headers.authorization !== undefined
  return JSON.stringify([
    mode,
    remoteAddress,
    isProxied(headers),
    headers.authorization,
    expires && Math.floor(performance.now() / PASSWORD_CHECK_MS),
    headers.host,
    headers['accept-language'],
  ])
}
