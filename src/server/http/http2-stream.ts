/**
 * Presents an HTTP/2 stream as a request and a response that behave like node:http's. Node's compatibility API does
 * not: it ends a cancelled upload as if it were complete, and resets a broken response with "no error".
 */
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, validateHeaderValue } from 'node:http'
import type { ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { Readable, Writable } from 'node:stream'
import { HOP_BY_HOP, type IncomingRequest, type OutgoingResponse } from './messages.ts'
import { escapeBytes } from './raw-url.ts'

export class Http2Request extends Readable implements IncomingRequest {
  readonly #stream: ServerHttp2Stream
  readonly httpVersion = '2.0'
  readonly method: string
  readonly url: string
  readonly headers: IncomingHttpHeaders = {}
  /** Not kept, because HTTP/2's heads are too small to be charged to the memory budget. */
  readonly rawHeaders = []
  readonly socket: Socket
  complete: boolean

  /** Node has already joined the cookies in `given`. */
  constructor(stream: ServerHttp2Stream, given: IncomingHttpHeaders, socket: Socket) {
    super({ highWaterMark: 16 * 1024 })
    this.#stream = stream
    this.socket = socket
    this.method = String(given[':method'])
    this.url = escapeBytes(String(given[':path']))
    for (const name in given) if (!name.startsWith(':')) this.headers[name] = given[name]
    this.headers.host = String(given[':authority'] ?? given.host)
    this.complete = stream.endAfterHeaders
    // Node resets an unread stream after the response, which can overtake a last frame that waits for flow control.
    stream.resume()
    if (this.complete) return
    // This is how handlers recognize a body of unknown length.
    if (given['content-length'] === undefined) this.headers['transfer-encoding'] = 'chunked'
    stream.on('data', (chunk) => {
      if (!this.destroyed && !this.push(chunk)) stream.pause()
    })
    stream.on('end', () => {
      this.complete = !stream.closed // a reset ends the stream, too
      if (this.complete) this.push(null)
    })
  }

  override _read(): void {
    if (this.complete) this.push(null)
    else this.#stream.resume()
  }
}

export class Http2Response extends Writable implements OutgoingResponse {
  readonly #stream: ServerHttp2Stream
  readonly #sendTimeoutMs: number
  readonly req: Http2Request
  statusCode = 200
  headersSent = false
  #hasTimeout = false
  /** The callback of the write or the end in progress. */
  #pending: (() => void) | undefined

  constructor(stream: ServerHttp2Stream, request: Http2Request, sendTimeoutMs: number) {
    super()
    this.#stream = stream
    this.#sendTimeoutMs = sendTimeoutMs
    this.req = request
    this.on('error', () => {}) // handlers watch for `close`
    stream.on('timeout', () => {
      if (this.destroyed) stream.destroy(new Error('the end of the response was not read'))
      else if (!this.emit('timeout')) this.destroy()
    })
    stream.on('aborted', () => this.destroy())
    stream.on('finish', this.#proceed)
    // A stream can close before it reports its last write.
    stream.on('close', () => (this.writableEnded ? this.#proceed() : this.destroy()))
  }

  readonly #proceed = (error?: Error | null): void => {
    const pending = this.#pending
    this.#pending = undefined
    if (error || this.#stream.rstCode) this.destroy()
    pending?.()
  }

  writeHead(status: number, headers: OutgoingHttpHeaders = {}): this {
    if (this.destroyed || this.#stream.closed) return this.destroy()
    this.#stream.respond(headerBlock(status, headers))
    this.statusCode = status
    this.headersSent = true
    return this.#hasTimeout ? this : this.setTimeout(this.#sendTimeoutMs)
  }

  /** `writeHead` has sent them. */
  flushHeaders(): void {}

  writeContinue(): void {
    if (!this.#stream.closed) this.#stream.additionalHeaders({ ':status': 100 })
  }

  writeEarlyHints(hints: OutgoingHttpHeaders): void {
    if (!this.#stream.closed) this.#stream.additionalHeaders(headerBlock(103, hints))
  }

  setTimeout(ms: number): this {
    this.#hasTimeout = true
    this.#stream.setTimeout(ms)
    return this
  }

  override end(...args: unknown[]): this {
    Reflect.apply(super.end, this, args)
    // If the stream has all the data, its last frame can carry the end, which saves a packet.
    if (!this.destroyed && this.writableLength === this.#stream.writableLength) this.#stream.end()
    return this
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const data = chunks.length === 1 ? chunks[0]?.chunk : Buffer.concat(chunks.map(({ chunk }) => chunk))
    this.#pending = done
    if (!data?.length || this.#stream.writableEnded) this.#proceed()
    else this.#stream.write(data, this.#proceed)
  }

  override _final(done: () => void): void {
    this.#pending = done
    if (this.#stream.writableFinished || this.#stream.destroyed) this.#proceed()
    else this.#stream.end()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const stream = this.#stream
    this.req.destroy()
    // Only an error tells the client that the response is incomplete. A plain reset asks it to stop uploading.
    if (!this.writableFinished) setImmediate(() => stream.destroy(new Error('the response was cut off')))
    else if (!this.req.complete) setImmediate(() => stream.resume().close())
    done(error)
  }
}

/** Leaves out or rewrites what HTTP/1 tolerates, but Node or clients reject in HTTP/2. */
function headerBlock(status: number, headers: OutgoingHttpHeaders): OutgoingHttpHeaders {
  const block: OutgoingHttpHeaders = { ':status': status }
  for (const given in headers) {
    const [name, value] = [given.toLowerCase(), headers[given]]
    if (value === undefined || HOP_BY_HOP.has(name)) continue
    if (name === 'content-length' && (status === 204 || status === 205)) continue
    if (!Array.isArray(value)) block[name] = fieldValue(name, String(value))
    else if (name === 'set-cookie') block[name] = value.map((one) => fieldValue(name, one))
    else block[name] = fieldValue(name, [...new Set(value)].join(', '))
  }
  return block
}

function fieldValue(name: string, text: string): string {
  validateHeaderValue(name, text)
  return text.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, '')
}
