/**
 * The commands' HTTP client. It sends one request to one URL, and never follows a redirect. `Endpoint` adds failover and
 * redirects to the leader.
 */

import http, { type ClientRequest } from 'node:http'
import https from 'node:https'
import type { LookupFunction } from 'node:net'
import type { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { AttemptFailure, errorMessage, formatDuration, timerMs } from '../../base/index.ts'
import { environmentProxy, throughProxy } from '../../base/proxy/index.ts'
import type { Fetch } from '../../client/index.ts'
import { describeConnectionError } from '../connect/connection-errors.ts'
import type { ListeningSocket } from '../connect/listening-sockets.ts'
import { nodeSockets } from '../connect/local-nodes.ts'
import { type Addressee, asOperator } from '../connect/operator.ts'
import { isThisMachine } from '../connect/plain-http.ts'
import { checkWithinTunnel } from '../connect/tunnel.ts'
import { verifyingAgent } from './verifying-agent.ts'

/** Idle timeout for connections. Shorter than the servers' timeout, so that no request is sent on a closing connection. */
const IDLE_CONNECTION_MS = 2_000

export interface HttpClientInit {
  /** `user:password`, for HTTP Basic. */
  readonly credentials?: string | undefined
  /** Whether a request without credentials goes to a local node as its operator. @default false */
  readonly mayBeOperator?: boolean
  readonly tls?: TlsOptions
  /** Connect only to these sockets of this machine, because the requests carry a secret that is meant for their owner. */
  readonly onlySockets?: (port: number) => readonly ListeningSocket[]
  /** Resolves host names, unless a proxy does. */
  readonly lookup?: LookupFunction
}

export interface TlsOptions {
  readonly insecure: boolean
  /** The CA certificates, client certificate and private key, as PEM strings. */
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
}

/** A body that can be sent again to another host: data, or a function that opens a new stream. */
export type ReplayableBody = string | Uint8Array | (() => Readable)

export interface HttpRequest {
  /** @default 'GET' */
  readonly method?: string | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: ReplayableBody | undefined
  readonly signal?: AbortSignal | undefined
  /** Fails the request if the connection is idle for this long. @default 0, for no limit */
  readonly silenceMs?: number
  /**
   * Whether to open a connection for this request alone if it goes through a SOCKS proxy. `signal` then also decides how
   * long the proxy may take to connect. @default false
   */
  readonly dialsAlone?: boolean
}

export interface HttpResponse {
  readonly status: number
  /** The status code and reason phrase, such as `503 Service Unavailable`. */
  readonly statusLine: string
  readonly headers: http.IncomingHttpHeaders
  /** The response body, which the caller must read or discard. Reading throws if it is cut off. */
  readonly body: AsyncIterable<Buffer>
  discard(): void
}

export class HttpClient {
  readonly #init: HttpClientInit
  readonly #agents = new Map<string, http.Agent>()
  readonly #proxy = environmentProxy()

  constructor(init: HttpClientInit = {}) {
    this.#init = init
  }

  /**
   * Resolves once the headers have arrived, whatever the status. Rejects with an `AttemptFailure`, whose outcome says
   * whether a server may have received the request, and whose cause is the connection's error or the abort reason.
   */
  async send(given: URL, call: HttpRequest): Promise<HttpResponse> {
    try {
      checkWithinTunnel(given)
    } catch (cause) {
      throw new AttemptFailure(errorMessage(cause), { outcome: 'not-applied', cause })
    }
    const { credentials, mayBeOperator } = this.#init
    const { method = 'GET', body, signal, silenceMs = 0 } = call
    const addressee: Addressee =
      credentials === undefined && mayBeOperator
        ? asOperator(given)
        : { url: given, ...(credentials !== undefined && { user: credentials }) }
    const { url, user } = addressee
    const request = moduleFor(url).request(url, {
      method,
      signal,
      agent: this.#agentFor(addressee, call),
      ...(user !== undefined && { auth: user }),
      headers: {
        'User-Agent': 'debros', // firewalls commonly reject requests without one
        ...(typeof body === 'function'
          ? { Expect: '100-continue' }
          : body !== undefined && { 'Content-Length': Buffer.byteLength(body) }),
        ...call.headers,
      },
    })
    if (silenceMs > 0)
      request.setTimeout(timerMs(silenceMs), () =>
        request.destroy(new Error(`no data received for ${formatDuration(silenceMs)}`)),
      )
    const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>()
    let outcome: AttemptFailure['outcome'] = 'not-applied'
    let failure: unknown
    request.on('response', (response) => {
      const { statusCode: status = 0, statusMessage = '', headers } = response
      resolve({
        status,
        statusLine: `${status} ${statusMessage}`.trim(),
        headers,
        body: wholeBody(response, () => failure),
        discard: () => response.destroy(),
      })
    })
    request.on('error', (error) => {
      failure = error.name === 'AbortError' ? signal?.reason : error
      reject(new AttemptFailure(describeConnectionError(failure), { outcome, cause: failure }))
    })
    const onSent = (): void => {
      outcome = 'unknown'
    }
    if (typeof body === 'function') sendStream(request, body, onSent, reject)
    else {
      whenConnected(request, onSent)
      request.end(body)
    }
    return await promise
  }

  /** {@link send} in the form that the client library takes. Reads the whole body, and rejects with the failure's cause. */
  readonly fetch: Fetch = async (url, init) => {
    const { status, headers, body } = await this.send(new URL(url), { ...init, dialsAlone: true }).catch(
      (error: unknown) => {
        throw error instanceof AttemptFailure ? error.cause : error
      },
    )
    const content = new Uint8Array(await buffer(body))
    const fields = Object.entries(headers).map(([name, value]): [string, string] => [name, String(value)])
    // A `Response` with a status such as 204 must have no body.
    return new Response(content.length > 0 ? content : null, { status, headers: fields })
  }

  /** Ends the requests in progress. Idle connections do not keep the process alive, so calling this is optional. */
  close(): void {
    for (const agent of this.#agents.values()) agent.destroy()
  }

  /** One for each origin, and for each local node that gets its operator's password. */
  #agentFor(addressee: Addressee, { dialsAlone, signal }: HttpRequest): http.Agent {
    if (dialsAlone && this.#proxy !== undefined)
      return this.#newAgent(addressee, { keepAlive: false }, signal)
    const key = `${addressee.url.origin} ${addressee.directory ?? ''}`
    const agent =
      this.#agents.get(key) ?? this.#newAgent(addressee, { keepAlive: true, timeout: IDLE_CONNECTION_MS })
    this.#agents.set(key, agent)
    return agent
  }

  #newAgent({ url, directory }: Addressee, pooling: http.AgentOptions, dialing?: AbortSignal): http.Agent {
    const { tls: { insecure = false, ...pems } = {}, lookup, onlySockets } = this.#init
    const settings = { ...pems, rejectUnauthorized: !insecure, ...(lookup && { lookup }) }
    const sockets = directory === undefined ? onlySockets : (port: number) => nodeSockets(directory, port)
    if (sockets !== undefined) return verifyingAgent(url, sockets, { ...settings, ...pooling })
    const proxyEnv = this.#proxy === undefined && httpProxyFor(url)
    // Node would also apply the idle timeout to opening a tunnel through an HTTP proxy.
    const options = { ...settings, ...(proxyEnv ? { proxyEnv } : pooling) }
    return throughProxy(new (moduleFor(url).Agent)(options), this.#proxy, dialing)
  }
}

function moduleFor({ protocol }: URL): typeof http | typeof https {
  return protocol === 'https:' ? https : http
}

/**
 * The variables that name an HTTP proxy, if Node was told to use them, as with `NODE_USE_ENV_PROXY=1`. Never for loopback:
 * a proxy would reach its own machine, and would see the password that is meant for a tunnel.
 */
function httpProxyFor(url: URL): NodeJS.ProcessEnv | undefined {
  return isThisMachine(url) ? undefined : https.globalAgent.options.proxyEnv
}

/** `failure` returns the request's error. */
async function* wholeBody(
  response: http.IncomingMessage,
  failure: () => unknown,
): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* response as AsyncIterable<Buffer>
  } catch (error) {
    // Node only says "aborted".
    const { code } = Object(error)
    throw failure() ?? Object.assign(new Error('the connection closed during the response'), { code })
  }
  // Such a body ends with its connection, so it seems complete even if that has failed.
  const isUnframed = !('content-length' in response.headers || 'transfer-encoding' in response.headers)
  if (isUnframed && failure() !== undefined) throw failure()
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
