import type { IncomingMessage } from 'node:http'
import { LARGE_HEAD_BYTES, ORDINARY_HEAD_BYTES } from './defaults.ts'

/** The most that Node reads from a socket at once. */
const READ_BYTES = 64 * 1024

/**
 * Accounts for the request heads and trailers that the HTTP/1 parser of one connection holds. Node buffers them before
 * any authentication, and does not say how much it holds, so this follows the socket's `bytesRead`.
 */
export class RequestHeads {
  /** The socket's `bytesRead` when the parser last delivered something: a head, a part of a body, or a request's end. */
  #deliveredBytes: number
  /** The bytes read for the latest head. */
  #headWireBytes = 0
  /** The request whose end the parser has yet to reach. */
  #arriving: IncomingMessage | undefined
  /** By how much all heads and trailers so far exceeded the ordinary size. The parser may still hold them. */
  #excessBytes = 0

  constructor(bytesRead: number) {
    this.#deliveredBytes = bytesRead
  }

  /** Whether the parser has delivered a request, but not its end. */
  get isArriving(): boolean {
    return this.#arriving !== undefined
  }

  /** Whether the connection must end, because only that frees the heads in its parser (see clear-parser.ts). */
  get areLarge(): boolean {
    return this.#excessBytes > LARGE_HEAD_BYTES - ORDINARY_HEAD_BYTES
  }

  /**
   * How many bytes of an incomplete head or of incomplete trailers the parser holds, apart from those of one read. A
   * chunked body that Node discards after its response counts too, because it cannot be told from its trailers.
   */
  partialBytes(bytesRead: number): number {
    const isPlainBody = this.#arriving?.headers['content-length'] !== undefined
    return isPlainBody ? 0 : bytesRead - this.#deliveredBytes
  }

  /** The parser has reached the end of a head. The request has no fields yet, so call {@link count} later. */
  onHead(request: IncomingMessage, bytesRead: number): void {
    this.#headWireBytes = this.partialBytes(bytesRead)
    this.#deliveredBytes = bytesRead
    this.#arriving = request
  }

  onBody(bytesRead: number): void {
    this.#deliveredBytes = bytesRead
  }

  onEnd({ rawTrailers }: IncomingMessage, bytesRead: number): void {
    if (rawTrailers.length > 0) this.#count(rawTrailers, this.partialBytes(bytesRead))
    this.#arriving = undefined
    this.#deliveredBytes = bytesRead
  }

  /** Counts the latest head. */
  count({ rawHeaders, url }: IncomingMessage): void {
    this.#count(rawHeaders, this.#headWireBytes, url)
  }

  /** `wireBytes` includes padding that `fields` lack, but also whatever followed in the same read. */
  #count(fields: readonly string[], wireBytes: number, url = ''): void {
    let bytes = url.length
    for (const field of fields) bytes += field.length
    this.#excessBytes += Math.max(0, Math.max(bytes, wireBytes - READ_BYTES) - ORDINARY_HEAD_BYTES)
  }
}
