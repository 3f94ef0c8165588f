/** A `fetch` that takes custom certificates and uses the proxy, which Node's built-in `fetch` does not. */

import type { Agent, IncomingMessage } from 'node:http'
import { environmentProxy } from './environment.ts'
import { throughProxy } from './socks.ts'

interface FetchInit {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array<ArrayBuffer>
  readonly redirect?: 'manual'
  readonly signal?: AbortSignal
}
type Fetch = (url: string, init: FetchInit) => Promise<Response>

const moduleFor = (url: string) =>
  /^(https|wss):/i.test(url) ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')

/** An agent that reaches this URL through the environment's proxy. Undefined if there is no proxy. */
export function agentFor(url: string, signal?: AbortSignal): Agent | undefined {
  const proxy = environmentProxy()
  return proxy && throughProxy<Agent>(new (moduleFor(url).Agent)(), proxy, signal)
}

/** The global `fetch`, unless there is a proxy: it would bypass that, even after a redirect from a local address. */
export const proxiedFetch: Fetch = async (url, init) =>
  await (environmentProxy() ? createTlsFetch({ insecure: false }) : fetch)(url, init)

export interface TlsFetchInit {
  /** The CA certificates to trust instead of Node's default roots. */
  readonly ca?: Buffer | string
  /** Sent to nodes that require a client certificate. */
  readonly cert?: Buffer | string
  readonly key?: Buffer | string
  /** The host name to verify the node's certificate against. @default the URL's host */
  readonly servername?: string
  /** Accept any certificate from the node. */
  readonly insecure: boolean
}

/**
 * Creates a `fetch` with these TLS settings. It does not follow redirects, and rejects with the underlying error if the
 * connection fails.
 */
export function createTlsFetch({ insecure, ...material }: TlsFetchInit): Fetch {
  return (url, { method = 'GET', headers = {}, body, signal }) =>
    new Promise((resolve, reject) => {
      const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }
      const options = {
        method,
        headers: { ...headers, ...length },
        agent: agentFor(url, signal) ?? false,
        signal,
      }
      let failure: unknown
      const onResponse = (response: IncomingMessage): void => {
        const { statusCode: status = 500 } = response
        const fields = new Headers()
        for (const [name, values = []] of Object.entries(response.headersDistinct))
          for (const value of values) fields.append(name, value)
        const { ReadableStream } = process.getBuiltinModule('node:stream/web')
        const content = new Response(ReadableStream.from(chunksOf(response, () => failure)) as ReadableStream)
        // The body of a fetch `Response` must be null for these statuses.
        const isEmpty = [204, 205, 304].includes(status)
        content
          .arrayBuffer()
          .then((all) => new Response(isEmpty ? null : all, { status, headers: fields }))
          .then(resolve, reject)
      }
      const all = { ...options, ...material, rejectUnauthorized: !insecure }
      const request = moduleFor(url).request(url, all, onResponse)
      request.on('error', (error) => {
        failure = error.name === 'AbortError' ? signal?.reason : error
        reject(failure)
      })
      request.end(body)
    })
}

/** `failure` returns the request's error. A body that has no length would otherwise seem to be complete. */
async function* chunksOf(response: IncomingMessage, failure: () => unknown): AsyncGenerator<Uint8Array> {
  try {
    yield* response
  } catch (error) {
    // Node only says "aborted".
    const { code } = Object(error)
    throw failure() ?? Object.assign(new Error('the connection closed during the response'), { code })
  }
  if (failure() !== undefined) throw failure()
}
