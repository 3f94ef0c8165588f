/** Sends HTTP requests to the first host that responds, and follows redirects to the leader, like rqlite's shell. */

import { randomUUID } from 'node:crypto'
import {
  AttemptFailure,
  checkNamespace,
  DEFAULT_NAMESPACE,
  DebrosError,
  Failover,
  formatDuration,
  permissionFor,
  timerMs,
} from '../../base/index.ts'
import { isLoopbackHost } from '../../node/config/index.ts'
import { adviseOnApi, describeConnectionError } from '../connect/connection-errors.ts'
import { asOperator } from '../connect/operator.ts'
import { HttpClient, type HttpResponse, type ReplayableBody, type TlsOptions } from './client.ts'

/** The same redirect limit as in rqlite's shell. */
const REDIRECTS_MAX = 21

export interface EndpointInit {
  readonly scheme: 'http' | 'https'
  /** One or more `host:port`, tried in order, starting with the host that last responded. */
  readonly hosts: readonly string[]
  /** A prefix for all paths. Begins and ends with a slash. */
  readonly prefix: string
  /** `user:password`, for HTTP Basic. @default at a local node, its operator */
  readonly credentials?: string | undefined
  readonly tls?: TlsOptions
  /** The timeout for a whole request or, for a download, the idle timeout. 0 disables it. */
  readonly timeoutMs: number
  /** Whether the hosts come from `--api`. If so, connection errors include advice about that option. @default false */
  readonly isChosenByApi?: boolean
}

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

export interface NodeResponse extends HttpResponse {
  /** The permission that debros requires for the request. Undefined for other servers. */
  readonly permission?: string | undefined
  /** Reading throws `REQUEST_CONNECTION_LOST` if the connection closes early. */
  readonly body: AsyncIterable<Buffer>
}

export class Endpoint {
  readonly #init: EndpointInit
  readonly #failover: Failover<string>
  readonly #client: HttpClient
  /** Whether the servers support `Idempotency-Key`. */
  knowsKeys = false
  /** Set by every call that may write, so that Ctrl-C can warn that the write may still be applied. */
  writes = false
  /** The namespace for paths under `db/`. If it is invalid, such calls reject with `NAMESPACE_INVALID`. */
  namespace = DEFAULT_NAMESPACE

  constructor(init: EndpointInit) {
    this.#init = init
    this.#failover = new Failover(init.hosts)
    this.#client = new HttpClient({ ...init, mayBeOperator: true })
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

  /** At the host that is tried first. */
  urlOf(path: string): string {
    return new URL(`${this.scheme}://${this.host}${this.#init.prefix}${path}`).href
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
    this.#client.close()
  }

  async #follow(first: URL, call: EndpointCall): Promise<NodeResponse> {
    let url = first
    for (let redirects = 0; ; redirects++) {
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
      // The leader's advertised address may lead to another cluster from here. Without `redirect`, the node forwards.
      const isListed = this.#init.hosts.some(
        (host) => URL.parse(`${this.scheme}://${host}`)?.origin === next.origin,
      )
      if (isListed || !url.searchParams.has('redirect')) url = next
      else url.searchParams.delete('redirect')
    }
  }

  async #attempt(url: URL, call: EndpointCall): Promise<NodeResponse> {
    const { timeoutMs, isChosenByApi } = this.#init
    const { timeout = 'whole' } = call
    const limit = timeoutMs > 0 && timeout === 'whole' ? AbortSignal.timeout(timerMs(timeoutMs)) : undefined
    const why = (error: unknown): string =>
      limit?.aborted
        ? `no complete response within ${formatDuration(timeoutMs)}`
        : describeConnectionError(error)
    const signal = AbortSignal.any([call.signal, limit].filter((one) => one !== undefined))
    const silenceMs = timeout === 'silence' ? timeoutMs : 0
    const response = await this.#client.send(url, { ...call, signal, silenceMs }).catch((error: unknown) => {
      if (!(error instanceof AttemptFailure && limit?.aborted)) throw error
      throw new AttemptFailure(why(error), { outcome: error.outcome, cause: error.cause })
    })
    return {
      ...response,
      permission: isChosenByApi === true ? permissionFor(call.path) : undefined,
      body: reportingLoss(response.body, call.signal, why),
    }
  }
}

async function* reportingLoss(
  body: AsyncIterable<Buffer>,
  signal: AbortSignal | undefined,
  why: (error: unknown) => string,
): AsyncGenerator<Buffer, void, undefined> {
  try {
    yield* body
  } catch (cause) {
    signal?.throwIfAborted()
    throw new DebrosError('REQUEST_CONNECTION_LOST', `the response was interrupted: ${why(cause)}`, {
      outcome: 'unknown',
      cause,
    })
  }
}
