/** Sends a response: in one write if it is small, otherwise streamed with backpressure. */

import type { OutgoingHttpHeaders } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { TLSSocket } from 'node:tls'
import { OUTCOME_HEADER, REJECTED_OUTCOME } from '../../base/index.ts'
import { LARGE_ANSWER_BYTES } from './defaults.ts'
import type { IncomingRequest, OutgoingResponse } from './messages.ts'
import type { HttpReply, ShortReply } from './reply.ts'

const CONTENT_TYPES = {
  json: 'application/json; charset=utf-8',
  ndjson: 'application/x-ndjson; charset=utf-8',
  text: 'text/plain; charset=utf-8',
  metrics: 'text/plain; version=0.0.4; charset=utf-8',
  binary: 'application/octet-stream',
  sql: 'application/sql',
  html: 'text/html; charset=utf-8',
} as const

const TYPES = Object.keys(CONTENT_TYPES) as (keyof typeof CONTENT_TYPES)[]

const PART_BYTES = 4 * LARGE_ANSWER_BYTES

const EXPOSED_HEADERS = 'access-control-expose-headers'

/** The maximum number of bytes drained from a rejected body. */
const LINGER_BYTES_MAX = 16 * 2 ** 20

interface SendOptions {
  /** Whether to close the connection after this response. */
  readonly close: boolean
  /** The send timeout: the connection is closed if the client stops reading for this long. */
  readonly timeoutMs: number
  /** Called when a body could not be sent completely. */
  readonly onBroken: (error: Error) => void
}

export class Sender {
  /** Headers of every response. */
  readonly common: Readonly<Record<string, string>>
  /** The common headers merged with those of each content type. */
  readonly #headersOf = new Map<HttpReply['type'], Readonly<Record<string, string>>>()

  constructor(common: Readonly<Record<string, string>>) {
    this.common = common
    for (const type of [undefined, ...TYPES]) this.#headersOf.set(type, { ...common, ...typeHeaders(type) })
  }

  /**
   * Sends a response. For a streamed body, returns its source, which the caller must destroy if the response is
   * abandoned.
   */
  send(response: OutgoingResponse, answer: HttpReply, options: SendOptions): Readable | undefined {
    const { body } = answer
    if (body === undefined || isWhole(body)) return this.#sendText(response, answer, body ?? '', options)
    if (Symbol.asyncIterator in body) return this.#sendStream(response, answer, streamOf(body), options)
    const pieces = body[Symbol.iterator]()
    const first = pieces.next()
    const second = first.done ? first : pieces.next()
    if (second.done)
      return this.#sendText(response, answer, first.done ? '' : (first.value as string), options)
    const begun = [first.value as string, second.value as string] // neither result is `done`, so both have values
    return this.#sendStream(response, answer, paced(begun, pieces), options)
  }

  /**
   * Responds to a request whose body is rejected, then does a lingering close: the rest of the body is drained for a
   * while. Closing immediately would cause a TCP reset before the client has read the response.
   */
  sendAndClose(
    request: IncomingRequest,
    response: OutgoingResponse,
    answer: ShortReply,
    { lingerMs, timeoutMs }: { readonly lingerMs: number } & Pick<SendOptions, 'timeoutMs'>,
  ): void {
    const { body = '' } = answer
    response.setTimeout(timeoutMs)
    response.writeHead(answer.status, this.#headers(response, answer, true, Buffer.byteLength(body)))
    response.flushHeaders()
    if (body !== '') response.write(body)

    let droppedBytes = 0
    const finish = () => {
      clearTimeout(timer)
      request.off('data', drop).off('end', finish).off('close', finish)
      response.end()
    }
    const drop = (chunk: Buffer) => {
      droppedBytes += chunk.length
      if (droppedBytes > LINGER_BYTES_MAX) finish()
    }
    const timer = setTimeout(finish, lingerMs)
    request.on('data', drop).on('end', finish).on('close', finish).resume()
  }

  /** Sends a response whose body is in memory: with head and body in a single write, or in parts that show its progress. */
  #sendText(
    response: OutgoingResponse,
    answer: HttpReply,
    body: string | Uint8Array,
    options: SendOptions,
  ): Readable | undefined {
    const length = Buffer.byteLength(body)
    if (length > LARGE_ANSWER_BYTES) return this.#sendStream(response, answer, partsOf(body), options, length)
    response.writeHead(answer.status, this.#headers(response, answer, options.close, length))
    response.end(body)
    // Set a send timeout only if some data is still buffered, rather than already accepted by the kernel.
    if (response.socket?.writableLength !== 0) response.setTimeout(options.timeoutMs)
    return undefined
  }

  #sendStream(
    response: OutgoingResponse,
    answer: HttpReply,
    stream: Readable,
    options: SendOptions,
    length?: number,
  ): Readable {
    response.setTimeout(options.timeoutMs)
    response.writeHead(answer.status, this.#headers(response, answer, options.close, length))
    stream.on('error', (error) => {
      options.onBroken(error)
      cutOff(response)
    })
    stream.pipe(response)
    return stream
  }

  #headers(
    { req }: OutgoingResponse,
    answer: HttpReply,
    close: boolean,
    length?: number,
  ): OutgoingHttpHeaders {
    const headers: OutgoingHttpHeaders = { ...this.#headersOf.get(answer.type), ...answer.headers }
    if (length !== undefined && answer.status !== 204 && answer.status !== 304)
      headers['content-length'] = length
    // A 400 with an outcome is a failed statement, which is final. rqlite's API sends some rejections with status 200.
    const outcome = headers[OUTCOME_HEADER]
    const isRejection =
      answer.status === 400 ? outcome === undefined : answer.status > 400 || outcome === 'not-applied'
    if (isRejection && req.headers['idempotency-key'] !== undefined)
      headers[OUTCOME_HEADER] = REJECTED_OUTCOME
    if (headers[OUTCOME_HEADER] !== undefined) {
      // Browsers hide any other header from a page of another origin.
      const exposed = headers[EXPOSED_HEADERS]
      headers[EXPOSED_HEADERS] = exposed === undefined ? OUTCOME_HEADER : `${exposed}, ${OUTCOME_HEADER}`
    }
    if (close) headers.connection = 'close'
    return headers
  }
}

/**
 * Aborts a response so that the client notices the truncation. HTTP/1.0 has no chunked encoding, so a normal close
 * would look like the end of the body. Such a connection is reset instead.
 */
export function cutOff(response: OutgoingResponse): void {
  const { req, socket } = response
  if (req.httpVersion !== '1.0' || !socket) response.destroy()
  else resetConnection(socket)
}

/** Closes a connection, but gives the client time to read. Closing at once would send a TCP reset if it still writes. */
export function closeLingering(socket: Socket, lingerMs: number): void {
  const timer = setTimeout(() => socket.destroy(), lingerMs).unref()
  socket.end().once('close', () => clearTimeout(timer))
}

/** Sends a TCP reset. Many clients do not miss TLS's close_notify, so its absence is not enough. */
export function resetConnection(socket: Socket): void {
  // Node has no public way from a TLS socket to the TCP socket below it.
  const tcp = socket instanceof TLSSocket ? (socket as { _parent?: Socket })._parent : socket
  tcp?.resetAndDestroy()
  socket.destroy()
}

/**
 * Clears the send timeout that a pipelined response would inherit from the previous response. The client has nothing to
 * read until this response is ready, so it must not be treated as stalled.
 */
export function awaitAnswer(response: OutgoingResponse): void {
  if (response.socket === null) response.setTimeout(0)
}

/** Drops a response that cannot be sent. */
export function discard({ body }: HttpReply): void {
  if (body !== undefined && !isWhole(body) && Symbol.asyncIterator in body) streamOf(body).destroy()
}

function streamOf(chunks: AsyncIterable<Uint8Array>): Readable {
  return chunks instanceof Readable ? chunks : Readable.from(chunks, { objectMode: false })
}

function partsOf(body: string | Uint8Array): Readable {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body
  const starts = Array.from({ length: Math.ceil(bytes.length / PART_BYTES) }, (_, i) => i * PART_BYTES)
  return Readable.from(starts.map((at) => bytes.subarray(at, at + PART_BYTES)))
}

function typeHeaders(type: HttpReply['type']): Record<string, string> {
  if (type === undefined) return {}
  const contentType = { 'content-type': CONTENT_TYPES[type] }
  return type !== 'text' ? contentType : { ...contentType, 'x-content-type-options': 'nosniff' }
}

/** Streams a body, encoding one chunk per event loop iteration, so that a large body does not block other work. */
function paced(begun: string[], pieces: Iterator<string>): Readable {
  const stream: Readable = new Readable({
    read() {
      setImmediate(() => {
        if (stream.destroyed) return
        try {
          const next = begun.length > 0 ? { done: false, value: begun.shift() } : pieces.next()
          stream.push(next.done ? null : next.value, 'utf8')
        } catch (error) {
          stream.destroy(error as Error) // an encoding error aborts the response
        }
      })
    },
  })
  return stream
}

export function isShort(answer: HttpReply): answer is ShortReply {
  return answer.body === undefined || isWhole(answer.body)
}

function isWhole(body: NonNullable<HttpReply['body']>): body is string | Uint8Array {
  return typeof body === 'string' || body instanceof Uint8Array
}
