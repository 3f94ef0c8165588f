/** A handler's response, independent of the server that sends it. */

import { type Events, timerMs } from '../../base/index.ts'

export interface HttpReply {
  readonly status: number
  /** The content type. `metrics` is the Prometheus text format. */
  readonly type?: 'json' | 'ndjson' | 'text' | 'metrics' | 'binary' | 'sql' | 'html'
  /**
   * The response body. Use an iterable for a large body, which is then streamed with backpressure. If the iterator
   * throws, the response is aborted, so that the client notices. The iterator is always closed.
   */
  readonly body?: string | Uint8Array | Iterable<string> | AsyncIterable<Uint8Array>
  readonly headers?: Readonly<Record<string, string>>
  /** The memory that the response holds until it is sent. @default negligible */
  readonly heldBytes?: number
  /** A backup is never cut off for the sake of other callers. */
  readonly isBackup?: boolean
  /** Whether this is the response to a database read, which an I/O worker could have served by itself. */
  readonly isRead?: boolean
  /** Set if the response confirms a side effect, and so must not be replaced by an overload error. */
  readonly mustBeSent?: boolean
}

/** Headers for streaming responses, which tell proxies not to buffer (nginx's default) or compress them. */
export const STREAM_HEADERS: Readonly<Record<string, string>> = {
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
}

/** A reply whose whole body is in memory. */
export type ShortReply = HttpReply & { readonly body?: string | Uint8Array }

/** Thrown to end a request with an error status. The message becomes the plain-text body. */
export class HttpError extends Error {
  override name = 'HttpError'
  readonly status: number
  readonly headers: Readonly<Record<string, string>>

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message)
    this.status = status
    this.headers = headers
  }
}

export function badRequest(message: string): HttpError {
  return new HttpError(400, message)
}

/** A plain-text error: the message and a line feed, as Go's `http.Error` writes it. A 503 includes Retry-After. */
export function errorReply(
  status: number,
  message: string,
  headers: Readonly<Record<string, string>> = {},
): ShortReply {
  const all = status === 503 ? { 'retry-after': '1', ...headers } : headers
  return { status, type: 'text', body: `${message}\n`, headers: all }
}

/** Builds the response for an error that the server detects itself, using the application's `errorBody` format if given. */
export function serverErrorReply(
  errorBody: ((status: number, message: string) => string) | undefined,
  ...[status, message, headers]: Parameters<typeof errorReply>
): ShortReply {
  const reply = errorReply(status, message, headers)
  return errorBody === undefined ? reply : { ...reply, type: 'json', body: errorBody(status, message) }
}

export function emptyReply(status: number, headers: Readonly<Record<string, string>> = {}): HttpReply {
  return { status, headers }
}

export function escapeHtml(text: string): string {
  return text.replaceAll(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
}

/**
 * Security headers for a web page that handles credentials. Its Content Security Policy blocks everything except what
 * the directives in `allowed` permit.
 */
export function pageHeaders(allowed: readonly string[]): Readonly<Record<string, string>> {
  const policy = ["default-src 'none'", ...allowed, "frame-ancestors 'none'", "base-uri 'none'"]
  return {
    'content-security-policy': policy.join('; '),
    'cross-origin-opener-policy': 'same-origin',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
    'cache-control': 'no-store',
  }
}

/** Builds a 200 response with a JSON body, indented by four spaces if `pretty` is set. */
export function jsonReply(value: unknown, pretty: boolean): HttpReply {
  return { status: 200, type: 'json', body: JSON.stringify(value, undefined, pretty ? 4 : undefined) }
}

interface EventTextsInit<Event> {
  readonly write: (event: Event) => string
  /** The keep-alive text, sent after `idleMs` of silence because proxies and browsers drop idle connections. */
  readonly idle: string
  readonly idleMs: number
}

const LARGE_CHUNK_BYTES = 64 * 1024

/** Streams events as a response body until the client disconnects, then closes the event source. */
export async function* eventTexts<Event>(
  events: Events<Event>,
  { write, idle, idleMs }: EventTextsInit<Event>,
): AsyncGenerator<Uint8Array> {
  let reading: Promise<readonly Event[]> | undefined
  let wasLarge = false
  // Suspended generators keep their last values. So the events stay in here, and a small chunk follows a large one.
  const next = async (): Promise<Buffer | undefined> => {
    if (wasLarge) return Buffer.from(idle)
    reading ??= events.read()
    const arrived = await unlessLate(reading, idleMs)
    if (arrived === undefined) return Buffer.from(idle)
    reading = undefined
    return arrived.length === 0 ? undefined : Buffer.from(arrived.map(write).join(''))
  }
  try {
    for (let chunk = await next(); chunk !== undefined; chunk = await next()) {
      wasLarge = chunk.length > LARGE_CHUNK_BYTES
      yield chunk
    }
  } finally {
    await events.close()
  }
}

/** Resolves with undefined if the promise does not settle within `ms`. */
export async function unlessLate<T>(promise: Promise<T>, ms: number): Promise<T | undefined> {
  const { promise: late, resolve } = Promise.withResolvers<undefined>()
  const timer = setTimeout(() => resolve(undefined), timerMs(ms))
  try {
    return await Promise.race([promise, late])
  } finally {
    clearTimeout(timer)
  }
}
