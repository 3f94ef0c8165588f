/**
 * Accepts URLs with raw non-ASCII bytes, as sent by `curl 'HOST/db/query?q=SELECT+"ä"'` and some programs. Node's
 * parser rejects them, so parsing is restarted at that request, with those bytes percent-encoded (`%C3%A4`). All other
 * bytes reach Node's parser unchanged.
 */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { resetConnection } from './send.ts'

/** Node's error for a request that it cannot parse. */
export interface ParseError extends Error {
  readonly code?: string
  /** The parser's description of the error, always a constant string. */
  readonly reason?: string
  /** The last data received, and how far the parser got in it. */
  readonly rawPacket?: Buffer
  readonly bytesParsed?: number
}

const LINE_FEED = 10

export class RawUrls {
  /** Sockets whose original parser has failed, and keeps reporting that error. */
  readonly #leftBehind = new WeakSet<Socket>()

  isLeftBehind(socket: Socket): boolean {
    return this.#leftBehind.has(socket)
  }

  /**
   * Recovers from a parse error caused by a non-ASCII URL: escapes the URL, and passes the connection to `begin` as if
   * it were new. Returns false for other errors. All earlier requests on the connection must have been answered.
   */
  accept(error: ParseError, socket: Socket, begin: (socket: Socket) => void): boolean {
    const request = requestOf(error)
    if (request === undefined) return false
    const origin = socket instanceof EscapedConnection ? socket.detach() : socket
    this.#leftBehind.add(socket)
    begin(new EscapedConnection(origin, request) as Duplex as Socket) // it has every Socket member the server uses
    return true
  }
}

/** Returns the received bytes from the start of the failed request, if the error was a non-ASCII byte in its URL. */
function requestOf({ code, rawPacket, bytesParsed = 0 }: ParseError): Buffer | undefined {
  if (code !== 'HPE_INVALID_URL' || rawPacket === undefined || (rawPacket[bytesParsed] ?? 0) < 0x80)
    return undefined
  const request = rawPacket.subarray(rawPacket.lastIndexOf(LINE_FEED, bytesParsed) + 1)
  const isBegun = /^[A-Z]+ /.test(request.toString('latin1', 0, 16)) // false if the line began in an earlier packet
  return isBegun ? request : undefined
}

/** Wraps a socket whose HTTP parser rejected a non-ASCII URL, and replays the request with those bytes percent-encoded. */
class EscapedConnection extends Duplex {
  readonly #socket: Socket
  /** Whether the first request line is complete. It may arrive in several chunks. */
  #isLineOver = false
  #isDetached = false
  readonly remoteAddress: string | undefined

  constructor(socket: Socket, begun: Buffer) {
    super({ allowHalfOpen: true })
    this.#socket = socket
    this.remoteAddress = socket.remoteAddress
    // Remove the failed parser's listeners, which would keep raising errors.
    socket.removeAllListeners('data').removeAllListeners('end')
    this.push(this.#escaped(begun))
    socket.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onClose)
  }

  readonly #onData = (chunk: Buffer): void => {
    if (!this.push(this.#escaped(chunk))) this.#socket.pause()
  }
  readonly #onEnd = (): void => void this.push(null)
  readonly #onClose = (): void => void this.destroy()

  #escaped(chunk: Buffer): Buffer {
    if (this.#isLineOver) return chunk
    const end = chunk.indexOf(LINE_FEED)
    this.#isLineOver = end >= 0
    const line = chunk.subarray(0, this.#isLineOver ? end : chunk.length)
    return Buffer.concat([Buffer.from(escapeBytes(line.toString('latin1'))), chunk.subarray(line.length)])
  }

  /** Ends this stream and returns the underlying socket, so that another stream can wrap it. */
  detach(): Socket {
    const socket = this.#socket
    socket.off('data', this.#onData).off('end', this.#onEnd).off('close', this.#onClose)
    this.#isDetached = true
    this.destroy()
    return socket
  }

  get bytesRead(): number {
    return this.#socket.bytesRead
  }

  get bytesWritten(): number {
    return this.#socket.bytesWritten
  }

  /** Sets the underlying socket's timeout. A timeout destroys both the socket and this stream. */
  setTimeout(timeoutMs: number): this {
    this.#socket.setTimeout(timeoutMs)
    return this
  }

  setKeepAlive(isOn: boolean, delayMs: number): void {
    this.#socket.setKeepAlive(isOn, delayMs)
  }

  resetAndDestroy(): void {
    resetConnection(this.#socket)
  }

  override _read(): void {
    this.#socket.resume()
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#socket.write(chunk, done)
  }

  override _final(done: () => void): void {
    this.#socket.end(done)
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    if (!this.#isDetached) this.#socket.destroy()
    done(error)
  }
}

/** Percent-encodes non-ASCII bytes. `text` is Latin-1, with one character per byte. */
export function escapeBytes(text: string): string {
  return text.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`)
}
