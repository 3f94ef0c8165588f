/** What handlers may use of a request and its response: the members of node:http's that HTTP/2 has, too. */
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http'
import type { Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'

export interface IncomingRequest extends Readable {
  readonly method?: string | undefined
  readonly url?: string | undefined
  readonly headers: IncomingHttpHeaders
  readonly rawHeaders: readonly string[]
  readonly httpVersion: string
  /** Whether the whole body has arrived. */
  readonly complete: boolean
  /** In HTTP/2, other requests share it, so never write to it or close it. */
  readonly socket: Socket
}

export interface OutgoingResponse extends Writable {
  readonly req: IncomingRequest
  readonly statusCode: number
  readonly headersSent: boolean
  /** Null while a pipelined response waits for its turn. Absent in HTTP/2. */
  readonly socket?: Socket | null
  /** Throws if the status or a header is invalid. */
  writeHead(status: number, headers?: OutgoingHttpHeaders): this
  flushHeaders(): void
  writeContinue(): void
  writeEarlyHints(hints: OutgoingHttpHeaders): void
  /** Emits `timeout` after this long without traffic. Without a listener, the response is destroyed instead. */
  setTimeout(ms: number): this
}

export type RequestHandler = (request: IncomingRequest, response: OutgoingResponse) => void

/** Headers that concern one HTTP/1 connection. Proxies do not pass them on, and HTTP/2 forbids most of them. */
export const HOP_BY_HOP: ReadonlySet<string> = new Set([
  ...['connection', 'keep-alive', 'proxy-connection', 'http2-settings', 'upgrade'],
  ...['te', 'trailer', 'transfer-encoding', 'expect'],
])
