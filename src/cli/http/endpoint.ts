/** Sends HTTP requests to the first host that responds, and follows redirects to the leader, like rqlite's shell. */

import { randomUUID } from 'node:crypto'
import type { ClientRequest } from 'node:http'
import http from 'node:http'
import https from 'node:https'
import type { Readable } from 'node:stream'
import {
  AttemptFailure,
  checkNamespace,
  DEFAULT_NAMESPACE,
  DebrosError,
  errorMessage,
  Failover,
  formatDuration,
  permissionFor,
  timerMs,
  toError,
} from '../../base/index.ts'
import { environmentProxy, throughProxy } from '../../base/proxy/index.ts'
import { isLoopbackHost } from '../../node/config/index.ts'
import { adviseOnApi, describeConnectionError } from '../connect/connection-errors.ts'
import { type Addressee, asOperator, nodeAgent } from '../connect/operator.ts'
import { checkWithinTunnel } from '../connect/tunnel.ts'

/** The same redirect limit as in rqlite's shell. */
const REDIRECTS_MAX = 21
/** Idle timeout for connections. Shorter than the servers' timeout, so that no request is sent on a closing connection. */
const IDLE_CONNECTION_MS = 2_000

export interface EndpointInit {
  readonly scheme: 'http' | 'https'
  /** One or more `host:port`, tried in order, starting with the host that last responded. */
  readonly hosts: readonly string[]
  /** A prefix for all paths. Begins and ends with a slash. */
  readonly prefix: string
  /** `user:password`, for HTTP Basic. @default at a local node, its operator */
  readonly credentials?: string
  readonly tls?: TlsOptions
  /** The timeout for a whole request or, for a download, the idle timeout. 0 disables it. */
  readonly timeoutMs: number
  /** Whether the hosts come from `--api`. If so, connection errors include advice about that option. @default false */
  readonly isChosenByApi?: boolean
}

export interface TlsOptions {
  readonly insecure: boolean
  /** The CA certificates, client certificate and private key, as PEM strings. */
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
}

/** A body that can be sent again to another host: text, or a function that opens a new stream. */
type ReplayableBody = string | (() => Readable)

export interface EndpointCall {
  readonly method?: 'GET' | 'POST' | 'DELETE'
  /** The URL path, relative to the endpoint's prefix and without a leading slash. */
  readonly path: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: ReplayableBody
  readonly headers?: Readonly<Record<string, string>>
  /** Sends an `Idempotency-Key` if the server supports it, so that retries are applied only once. @default false */
  readonly keyed?: boolean
  /**
   * Whether {@link EndpointInit.timeoutMs} limits the whole request (`whole`), acts as an idle timeout (`silence`), or
   * is ignored (`none`). @default 'whole'
   */
  readonly timeout?: 'whole' | 'silence' | 'none'
  readonly signal?: AbortSignal
}

export interface NodeResponse {
  readonly status: number
  /** The status code and reason phrase, such as `503 Service Unavailable`. */
  readonly statusLine: string
  readonly headers: http.IncomingHttpHeaders
  /** The permission that debros requires for the request. Undefined for other servers. */
  readonly permission?: string | undefined
  /**
   * The response body, which the caller must read or discard. Reading throws `REQUEST_CONNECTION_LOST` if the
   * connection closes early.
   */
  readonly body: AsyncIterable<Buffer>
  discard(): void
}

export class Endpoint {
  readonly #init: EndpointInit
  readonly #failover: Failover<string>
  readonly #agents = new Map<string, http.Agent>()
  readonly #proxy = environmentProxy()
  /** Whether the servers support `Idempotency-Key`. */
  knowsKeys = false
  /** Set by every call that may write, so that Ctrl-C can warn that the write may still be applied. */
  writes = false
  /** The namespace for paths under `db/`. If it is invalid, such calls reject with `NAMESPACE_INVALID`. */
  namespace = DEFAULT_NAMESPACE

  constructor(init: EndpointInit) {
    this.#init = init
    this.#failover = new Failover(init.hosts)
  }

  /** `host:port` of the host that is tried first. */
  get host(): string {
    return this.#failover.current
  }

  /**
   * Whether a redirect to the leader can be expected to work. A local node's operator password does not follow it to
   * another machine. And nodes that are reached on loopback may all advertise the same address, each meaning its own.
   */
  get canBeRedirected(): boolean {
    const { credentials, scheme, hosts } = this.#init
    const urls = hosts.map((host) => new URL(`${scheme}://${host}`))
    return !urls.some(
      (url) => isLoopbackHost(url.hostname) || (credentials === undefined && asOperator(url).user),
    )
  }

  get scheme(): string {
    return this.#init.scheme
  }

  /**
   * Returns the first response, whatever its status. Rejects with `NODE_UNREACHABLE` if no host responds, and with
   * `REQUEST_CONNECTION_LOST` if a host may have received a write but did not respond.
   */
  async call(call: EndpointCall): Promise<NodeResponse> {
    const { hosts, scheme, prefix } = this.#init
    const isScoped = this.namespace !== DEFAULT_NAMESPACE && call.path.startsWith('db/')
    const path = isScoped ? `namespaces/${checkNamespace(this.namespace)}/${call.path}` : call.path
    const query = new URLSearchParams(call.query).toString()
    const reads = (call.method ?? 'GET') === 'GET'
    const keyed = call.keyed === true && this.knowsKeys
    const sent = keyed ? { ...call, headers: { ...call.headers, 'Idempotency-Key': randomUUID() } } : call
    if (!reads) this.writes = true
    return await this.#failover.send({
      kind: reads ? 'read' : keyed ? 'keyed-write' : 'unkeyed-write',
      attempt: async (host, isInDoubt) => {
        const url = new URL(`${scheme}://${host}${prefix}${path}${query === '' ? '' : `?${query}`}`)
        const response = await this.#follow(url, sent).catch((error: unknown) => {
          call.signal?.throwIfAborted()
          throw error
        })
        if (!isInDoubt || response.status === 200) return response
        // Do not return this error response. It would suggest that the write failed, but an earlier attempt may have
        // applied it.
        response.discard()
        throw new AttemptFailure(response.statusLine, { outcome: 'not-applied', retryAt: 'nowhere' })
      },
      giveUp: (_last, isInDoubt, all) => {
        const reasons = all.map(({ node, failure }) => `${node}: ${failure.message}`).join('; ')
        const failures = all.map(({ failure }) => failure)
        if (isInDoubt) {
          const message = `the response was lost, so the write may have been applied (${reasons})`
          const cause = failures.findLast(({ outcome }) => outcome === 'unknown')
          return new DebrosError('REQUEST_CONNECTION_LOST', message, { outcome: 'unknown', cause })
        }
        const message = hosts.length === 1 ? `cannot reach ${reasons}` : `no host can be reached: ${reasons}`
        const advice = this.#init.isChosenByApi === true ? `\n${adviseOnApi(failures)}` : ''
        return new DebrosError('NODE_UNREACHABLE', message + advice, { retryable: true })
      },
    })
  }

  /** Sends a GET to an absolute URL, such as that of a node in the cluster's member list. */
  async get(url: URL, signal?: AbortSignal): Promise<NodeResponse> {
    return await this.#follow(url, { path: '', ...(signal && { signal }) })
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy()
  }

  /** One for each protocol, which a redirect may change, and for each local node that gets its operator's password. */
  #agentFor({ url, directory }: Addressee): http.Agent {
    const key = `${url.protocol}${directory ?? ''}`
    const known = this.#agents.get(key)
    if (known !== undefined) return known
    const { insecure = false, ...pems } = this.#init.tls ?? {}
    const settings = { keepAlive: true, timeout: IDLE_CONNECTION_MS, ...pems, rejectUnauthorized: !insecure }
    const agent =
      directory === undefined
        ? throughProxy(new (url.protocol === 'https:' ? https : http).Agent(settings), this.#proxy)
        : nodeAgent(directory, url, settings)
    this.#agents.set(key, agent)
    return agent
  }

  async #follow(first: URL, call: EndpointCall): Promise<NodeResponse> {
    let url = first
    for (let redirects = 0; ; redirects++) {
      try {
        checkWithinTunnel(url)
      } catch (cause) {
        throw new AttemptFailure(errorMessage(cause), { outcome: 'not-applied', cause })
      }
      const response = await this.#attempt(url, call)
      const { location } = response.headers
      if (response.status !== 301 || location === undefined) return response
      response.discard()
      if (redirects === REDIRECTS_MAX)
        throw new AttemptFailure('too many redirects', { outcome: 'not-applied' })
      const next = URL.canParse(location, url.href) ? new URL(location, url) : undefined
      if (next === undefined || !['http:', 'https:'].includes(next.protocol))
        throw new AttemptFailure(`it redirects to ${location}, which is not a URL`, {
          outcome: 'not-applied',
        })
      // A redirect must not cause a password or data to be sent unencrypted.
      if (url.protocol === 'https:' && next.protocol === 'http:')
        throw new AttemptFailure(`it redirects from https to ${next.origin}`, { outcome: 'not-applied' })
      url = next
    }
  }

  #attempt(given: URL, call: EndpointCall): Promise<NodeResponse> {
    const { timeoutMs, credentials } = this.#init
    const addressee = credentials === undefined ? asOperator(given) : { url: given, user: credentials }
    const { url, user } = addressee
    const { body, timeout = 'whole' } = call
    const limit = timeoutMs > 0 && timeout === 'whole' ? AbortSignal.timeout(timerMs(timeoutMs)) : undefined
    const secure = url.protocol === 'https:'
    const { promise, resolve, reject } = Promise.withResolvers<NodeResponse>()
    let outcome: AttemptFailure['outcome'] = 'not-applied'
    let silence = false
    const why = (error: Error): string => {
      if (limit?.aborted) return `no complete response within ${formatDuration(timeoutMs)}`
      return silence ? `no data received for ${formatDuration(timeoutMs)}` : describeConnectionError(error)
    }
    const request = (secure ? https : http).request(url, {
      method: call.method ?? 'GET',
      signal: AbortSignal.any([call.signal, limit].filter((one) => one !== undefined)),
      agent: this.#agentFor(addressee),
      ...(user !== undefined && { auth: user }),
      headers: {
        ...(typeof body === 'string' && { 'Content-Length': Buffer.byteLength(body) }),
        ...(typeof body === 'function' && { Expect: '100-continue' }),
        ...call.headers,
      },
    })
    if (timeoutMs > 0 && timeout === 'silence')
      request.setTimeout(timerMs(timeoutMs), () => {
        silence = true
        request.destroy(new Error('silence'))
      })
    request.on('response', (response) => {
      const { statusCode: status = 0, statusMessage = '', headers } = response
      resolve({
        status,
        statusLine: `${status} ${statusMessage}`.trim(),
        headers,
        permission: this.#init.isChosenByApi === true ? permissionFor(call.path) : undefined,
        body: wholeBody(response, call.signal, why),
        discard: () => response.destroy(),
      })
    })
    request.on('error', (cause) => reject(new AttemptFailure(why(cause), { outcome, cause })))
    const onSent = (): void => {
      outcome = 'unknown'
    }
    if (typeof body === 'function') sendStream(request, body, onSent, reject)
    else {
      whenConnected(request, onSent)
      request.end(body)
    }
    return promise
  }
}

async function* wholeBody(
  response: http.IncomingMessage,
  signal: AbortSignal | undefined,
  why: (error: Error) => string,
): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* response as AsyncIterable<Buffer>
  } catch (error) {
    signal?.throwIfAborted()
    throw new DebrosError('REQUEST_CONNECTION_LOST', `the response was interrupted: ${why(toError(error))}`, {
      outcome: 'unknown',
      cause: error,
    })
  }
}

/** How long to wait for `100 Continue` before sending the body anyway, as in curl. */
const CONTINUE_WAIT_MS = 1_000

/**
 * Calls `connected` once the request's socket is connected. Until then, no server can have received any part of the
 * request.
 */
function whenConnected(request: ClientRequest, connected: () => void): void {
  request.on('socket', (socket) => {
    const event = 'encrypted' in socket ? 'secureConnect' : 'connect'
    if (socket.connecting) socket.once(event, () => socket.destroyed || connected())
    else connected()
  })
}

/**
 * Streams a large body after the server's `100 Continue`, so that the server can reject the request before the upload.
 * Some servers never send that status, so the body is sent anyway after a short wait.
 */
function sendStream(
  request: ClientRequest,
  open: () => Readable,
  onStart: () => void,
  onUnreadable: (error: Error) => void,
): void {
  let stream: Readable | undefined
  let timer: NodeJS.Timeout | undefined
  const start = (): void => {
    clearTimeout(timer)
    if (stream !== undefined || request.destroyed) return
    onStart()
    stream = open()
    stream.on('error', (error) => {
      onUnreadable(error)
      request.destroy(error)
    })
    stream.pipe(request)
  }
  whenConnected(request, () => {
    timer = setTimeout(start, CONTINUE_WAIT_MS)
  })
  request.on('continue', start)
  request.on('response', (response) => {
    clearTimeout(timer)
    // If the server rejected the request early, stop sending the body.
    response.on('end', () => request.destroy())
  })
  request.on('close', () => {
    clearTimeout(timer)
    stream?.destroy()
  })
}
