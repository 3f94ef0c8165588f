/** Changes the responses of server code on their way out. It runs in the app's process, to spare Raft's threads. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { constants, crc32, deflateRawSync } from 'node:zlib'

const ACCEPTS_GZIP = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?(?![.\d]))/i
const COMPRESSIBLE = /^(?:text\/(?!event-stream)|[^;]*(?:json|xml|javascript|wasm)\s*(?:;|$))/i
const BODY_BYTES_MIN = 1_024
/** Smaller writes are not worth a call of zlib. */
const WRITE_BYTES_MIN = 128
const DICTIONARY_BYTES = 4_096
const GZIP_HEADER = Buffer.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff)
const EMPTY: Buffer = Buffer.alloc(0)

/** Calls `edit` when all headers are set, and can still be changed. */
export function beforeHeaders(response: ServerResponse, edit: () => void): void {
  const { writeHead } = response
  response.writeHead = (status: number, ...rest: unknown[]) => {
    const reason = rest.find((one) => typeof one === 'string')
    setHeaders(response, rest.find((one) => typeof one === 'object') ?? {})
    response.statusCode = status
    edit()
    return Reflect.apply(writeHead, response, [status, reason])
  }
}

/** `writeHead` takes an object, a list of pairs, or a flat list. The lists may repeat a name. */
function setHeaders(response: ServerResponse, given: object): void {
  const list = Array.isArray(given) ? given : Object.entries(given)
  const flat = Array.isArray(list[0]) ? list.flat() : list
  const seen = new Set<string>()
  for (let at = 0; at < flat.length; at += 2) {
    const name = flat[at].toLowerCase()
    if (seen.has(name)) response.setHeader(name, [response.getHeader(name), flat[at + 1]].flat())
    else response.setHeader(flat[at], flat[at + 1])
    seen.add(name)
  }
}

/**
 * Compresses the response with gzip, if that is worthwhile. Each write is compressed synchronously, so a stream is never
 * delayed, and its callbacks and backpressure stay Node's own. The `compression` package buffers, and drops the callbacks.
 */
export function compress({ method, headers }: IncomingMessage, response: ServerResponse): void {
  if (method === 'HEAD' || !ACCEPTS_GZIP.test(headers['accept-encoding'] ?? '')) return
  const { write, end } = response
  let gzip: GzipBlocks | undefined
  beforeHeaders(response, () => {
    const expected = Number(response.getHeader('content-length'))
    if (expected < BODY_BYTES_MIN || !isCompressible(response)) return
    gzip = new GzipBlocks(expected)
    // The ETag stays, as in Express: the code compares it with `If-Match`, which a weak one never satisfies.
    for (const name of ['content-length', 'accept-ranges']) response.removeHeader(name)
    const vary = [response.getHeader('vary') ?? [], 'accept-encoding'].flat().join(', ')
    response.setHeader('content-encoding', 'gzip').setHeader('vary', vary)
  })
  const callbacksIn = (args: unknown[]): unknown[] => args.filter((one) => typeof one === 'function')
  response.write = (...args: unknown[]) => {
    if (!response.headersSent) response.writeHead(response.statusCode)
    return Reflect.apply(write, response, gzip ? [gzip.add(bytesIn(args)), ...callbacksIn(args)] : args)
  }
  response.end = (...args: unknown[]) => {
    if (response.writableEnded) return Reflect.apply(end, response, args)
    const bytes = bytesIn(args)
    if (!response.headersSent) {
      if (
        !response.hasHeader('content-length') &&
        !response.hasHeader('transfer-encoding') &&
        hasBody(response)
      )
        response.setHeader('content-length', bytes.length)
      response.writeHead(response.statusCode)
    }
    const last = gzip ? gzip.end(bytes) : bytes
    return last ? Reflect.apply(end, response, [last, ...callbacksIn(args)]) : response.destroy()
  }
}

function hasBody({ statusCode }: ServerResponse): boolean {
  return statusCode >= 200 && statusCode !== 204 && statusCode !== 304
}

function isCompressible(response: ServerResponse): boolean {
  return (
    hasBody(response) &&
    COMPRESSIBLE.test(String(response.getHeader('content-type'))) &&
    !['content-encoding', 'content-range', 'content-digest'].some((name) => response.hasHeader(name)) &&
    !/no-transform/i.test(String(response.getHeader('cache-control')))
  )
}

/** The data in the arguments of `write` or `end`. */
function bytesIn([data, encoding]: unknown[]): Uint8Array {
  if (data instanceof Uint8Array) return data
  if (!data || typeof data === 'function') return EMPTY
  return Buffer.from(data as string, typeof encoding === 'string' ? (encoding as BufferEncoding) : 'utf8') // throws for other types
}

/** A gzip stream of separately compressed blocks, as pigz writes it. An idle one holds no zlib state. */
class GzipBlocks {
  readonly #expectedBytes: number
  #header: Buffer = GZIP_HEADER
  #dictionary = EMPTY
  #checksum = 0
  #bytes = 0

  /** `expectedBytes` is NaN if the length is unknown. */
  constructor(expectedBytes: number) {
    this.#expectedBytes = expectedBytes
  }

  add(data: Uint8Array): Buffer {
    const options = { level: 4, finishFlush: constants.Z_SYNC_FLUSH, dictionary: this.#dictionary }
    const blocks =
      data.length < WRITE_BYTES_MIN ? [storedHeader(data.length), data] : [deflateRawSync(data, options)]
    const output = Buffer.concat([this.#header, ...blocks])
    this.#header = EMPTY
    this.#dictionary = Buffer.from(data.subarray(-DICTIONARY_BYTES))
    if (data.length > 0) this.#checksum = crc32(data, this.#checksum) // zlib resets it for a null pointer
    this.#bytes += data.length
    return output
  }

  /** Returns undefined if the body is shorter than its Content-Length, so that it does not pass for complete. */
  end(data: Uint8Array): Buffer | undefined {
    const output = this.add(data)
    if (this.#bytes < this.#expectedBytes) return undefined
    const trailer = Buffer.alloc(8)
    trailer.writeUInt32LE(this.#checksum, 0)
    trailer.writeUInt32LE(this.#bytes % 2 ** 32, 4)
    return Buffer.concat([output, storedHeader(0, { isLast: true }), trailer])
  }
}

/** The header of an uncompressed block of under 256 bytes (RFC 1951, 3.2.4). */
function storedHeader(length: number, { isLast = false } = {}): Buffer {
  return Buffer.of(Number(isLast), length, 0, ~length, 0xff)
}
