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
import { unlessLate } from './reply.ts'
import type { HttpLimits } from './types.ts'

/** Larger writes are split, so that a slow reader shows progress. */
const SLICE_BYTES = 128 * 1024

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
  readonly #limits: HttpLimits
  readonly req: Http2Request
  statusCode = 200
  headersSent = false
  /** The idle timer. The stream's own would be renewed by any traffic of the session, even pings. */
  #timer: NodeJS.Timeout | undefined
  /** Set if the headers wait for the upload. Writes wait behind them. */
  #held: Promise<void> | undefined
  /** The callback of the write or the end in progress. */
  #pending: (() => void) | undefined

  constructor(stream: ServerHttp2Stream, request: Http2Request, limits: HttpLimits) {
    super()
    this.#stream = stream
    this.#limits = limits
    this.req = request
    this.on('error', () => {}) // handlers watch for `close`
    if (!request.complete) stream.on('data', () => this.#timer?.refresh())
    stream.on('aborted', () => this.destroy())
    stream.on('finish', this.#proceed)
    stream.on('close', () => {
      this.setTimeout(0)
      // A stream can close before it reports its last write.
      if (this.writableEnded) this.#proceed()
      else this.destroy()
    })
  }

  readonly #proceed = (error?: Error | null): void => {
    const pending = this.#pending
    this.#pending = undefined
    if (error || this.#stream.rstCode) this.destroy()
    pending?.()
  }

  writeHead(status: number, headers: OutgoingHttpHeaders = {}): this {
    if (this.destroyed || this.#stream.closed) return this.destroy()
    const block = headerBlock(status, headers)
    const mayBeDuplex = status === 200 && block['content-length'] === undefined
    if (this.req.complete || mayBeDuplex) this.#stream.respond(block)
    else this.#held = this.#afterUpload(() => this.#stream.respond(block))
    this.statusCode = status
    this.headersSent = true
    return this.#timer?.refresh() ? this : this.setTimeout(this.#limits.sendTimeoutMs)
  }

  /** Gives the upload a moment to end. curl hangs or fails if a response overtakes it. */
  async #afterUpload(act: () => void): Promise<void> {
    await unlessLate(new Promise((resolve) => this.#stream.once('end', resolve)), this.#limits.lingerMs)
    try {
      if (!this.destroyed) act()
    } catch {
      this.destroy() // the stream has closed, or the status is invalid
    }
  }

  /** `writeHead` sends them. */
  flushHeaders(): void {}

  writeContinue(): void {
    if (!this.#stream.closed) this.#stream.additionalHeaders({ ':status': 100 })
  }

  writeEarlyHints(hints: OutgoingHttpHeaders): void {
    if (!this.#stream.closed) this.#stream.additionalHeaders(headerBlock(103, hints))
  }

  setTimeout(ms: number): this {
    clearTimeout(this.#timer)
    this.#timer = ms > 0 && !this.#stream.destroyed ? setTimeout(() => this.#onIdle(), ms).unref() : undefined
    return this
  }

  #onIdle(): void {
    if (this.destroyed) this.#stream.destroy(new Error('the end of the response was not read'))
    else if (!this.emit('timeout')) this.destroy()
  }

  override end(...args: unknown[]): this {
    Reflect.apply(super.end, this, args)
    if (!this.req.complete) this.req.unpipe().resume()
    // If the stream has all the data, its last frame can carry the end, which saves a packet.
    else if (!this.destroyed && !this.#held && this.writableLength === this.#stream.writableLength)
      this.#stream.end()
    return this
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const data = chunks.length === 1 ? chunks[0]?.chunk : Buffer.concat(chunks.map(({ chunk }) => chunk))
    this.#pending = done
    if (this.#held) void this.#held.then(() => this.#send(data))
    else this.#send(data)
  }

  #send(data: Buffer | undefined): void {
    this.#timer?.refresh()
    if (!data?.length || this.destroyed || this.#stream.writableEnded) this.#proceed()
    else
      this.#stream.write(data.subarray(0, SLICE_BYTES), (error) =>
        error ? this.#proceed(error) : this.#send(data.subarray(SLICE_BYTES)),
      )
  }

  override _final(done: () => void): void {
    this.#pending = done
    const finish = (): void => {
      if (this.destroyed || this.#stream.writableFinished || this.#stream.destroyed) this.#proceed()
      else this.#stream.end()
    }
    if (this.#held) void this.#held.then(finish)
    else if (this.req.complete) finish()
    else void this.#afterUpload(finish)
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
