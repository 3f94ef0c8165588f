/** The transport of the HTTP clients: `fetch` with credentials. Runs in browsers as well. */

import { platform } from '#platform'
import { AttemptFailure, hasErrorCode, toError } from '../../base/index.ts'

export interface ClientCredentials {
  readonly username: string
  readonly password: string
}

/** The subset of `fetch` options that the HTTP clients use. */
export interface FetchInit {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
}

/** The part of `fetch` that clients use. */
export type Fetch = (url: string, init: FetchInit) => Promise<Response>

export interface ConnectionInit {
  /** A user from the node's credentials file. @default no user */
  readonly credentials?: ClientCredentials
  /**
   * Sends requests, for example with your own certificates or through a proxy. @default the global `fetch`, or in
   * Node the proxy in `ANYONE_SOCKS5`
   */
  readonly fetch?: Fetch
}

const defaultFetch: Fetch = async (url, init) =>
  await ((await platform.loadProxy?.())?.proxiedFetch ?? fetch)(url, init)

/** A `fetch` that adds the credentials. */
export function connectionOf({ credentials, fetch: send = defaultFetch }: ConnectionInit): Fetch {
  if (credentials === undefined) return (url, init) => send(url, init)
  const authorization = basicAuth(credentials)
  return (url, init) => send(url, { ...init, headers: { ...init.headers, Authorization: authorization } })
}

/** HTTP's Basic scheme (RFC 7617), in UTF-8. */
function basicAuth({ username, password }: ClientCredentials): string {
  const bytes = new TextEncoder().encode(`${username}:${password}`)
  return `Basic ${btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))}`
}

/**
 * Sends one request to one node, and reads the body. Throws `AttemptFailure` if no complete response arrives, or the
 * abort reason if the `caller` signal aborts before the response begins.
 */
export async function fetchText(
  fetch: Fetch,
  url: string,
  init: FetchInit,
  caller?: AbortSignal,
): Promise<{ readonly response: Response; readonly text: string }> {
  let response: Response | undefined
  try {
    response = await fetch(url, init)
    return { response, text: await response.text() }
  } catch (cause) {
    if (response !== undefined)
      throw new AttemptFailure(`the response was interrupted: ${reasonOf(cause)}`, {
        outcome: 'unknown',
        cause,
      })
    caller?.throwIfAborted()
    // Only a refused connection, or a proxy that has not connected, proves that no part of the request was sent.
    const isUnsent = hasErrorCode(unwrapped(cause), 'ECONNREFUSED') || toError(cause).name === 'ProxyError'
    throw new AttemptFailure(reasonOf(cause), { outcome: isUnsent ? 'not-applied' : 'unknown', cause })
  }
}

/** Returns the underlying connection error, which `fetch` wraps in a generic error. */
export function unwrapped(error: unknown): unknown {
  return error instanceof Error && error.cause instanceof Error ? error.cause : error
}

function reasonOf(error: unknown): string {
  const reason = unwrapped(error)
  return (reason instanceof Error && reason.message) || String(reason)
}
