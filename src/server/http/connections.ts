/**
 * Tracks HTTP connections. All requests on a connection share one abort signal, which fires when it closes. A signal
 * per request would be the most expensive part of a small request.
 */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { assert, DebrosError, Linked, LinkedList } from '../../base/index.ts'
import { clearFreedParser } from './clear-parser.ts'
import type { HttpCounts } from './counts.ts'
import { LARGE_HEAD_BYTES, ORDINARY_HEAD_BYTES } from './defaults.ts'
import type { OutgoingResponse } from './messages.ts'

/** A request that is being served. */
export abstract class Served extends Linked {
  /** The whole request has arrived. */
  abstract get isComplete(): boolean
  /** At least the head of a response has been prepared. */
  abstract get isAnswered(): boolean
  /** The request's route label in the metrics. */
  abstract readonly route: string
  /** Resumes a pipelined request once the earlier requests have finished. Set only while the request is waiting. */
  onTurn: (() => void) | undefined
  /** Called once, when the response was sent or the client has disconnected. */
  abstract end(): void
}

/** A request of which the connection only needs to know that it is in progress. */
class Tracked extends Served {
  readonly #response: OutgoingResponse
  readonly route = 'none'

  constructor(response: OutgoingResponse) {
    super()
    this.#response = response
  }

  get isComplete(): boolean {
    return this.#response.req.complete
  }

  get isAnswered(): boolean {
    return this.#response.headersSent
  }

  end(): void {}
}

/**
 * Eviction of idle connections starts once this fraction of the connection limit is in use. {@link EVICT_FRACTION} sets
 * how many are evicted at a time, also as a fraction of the limit.
 */
const EVICT_THRESHOLD = 0.9
const EVICT_FRACTION = 0.1
const IDLE_MS_MIN = 1_000
/** The most that Node reads from a socket at once. */
const READ_BYTES = 64 * 1024

let lastId = 0

export class HttpConnection {
  readonly #controller = new AbortController()
  /** The requests in progress. There can be several with pipelining. */
  readonly #requests = new LinkedList<Served>()
  /** Number of requests so far. */
  #begun = 0
  /** The socket's `bytesRead` when the parser last delivered something: a head, a part of a body, or a request's end. */
  deliveredBytes: number
  /** The bytes read for the latest head; see `countHead`. */
  headWireBytes = 0
  /** The request whose end the parser has yet to reach. */
  arriving: IncomingMessage | undefined
  /** By how much all heads and trailers so far exceeded the ordinary size. The parser may still hold them. */
  #excessHeadBytes = 0
  /** Whether an earlier response will close the connection. */
  isClosing = false
  readonly remoteAddress: string
  readonly id = ++lastId
  readonly sinceMs = performance.now()
  /** When the connection's last request ended. */
  #idleSinceMs = this.sinceMs
  /** Whether the connection was upgraded to a WebSocket. */
  isUpgraded = false
  /** Whether the connection speaks HTTP/2. */
  isMultiplexed = false
  /** Begins to close a connection that neither node:http nor the application would close. */
  dismiss: (() => void) | undefined
  /**
   * The number of consecutive responses to requests other than database reads. It decides when to close the connection,
   * so that the client may reconnect to a better-suited thread.
   */
  sinceRead = 0

  constructor({ remoteAddress = '', bytesRead }: Pick<Socket, 'remoteAddress' | 'bytesRead'>) {
    this.remoteAddress = remoteAddress
    this.deliveredBytes = bytesRead
  }

  /** Aborted when the client disconnects or the server stops. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  get route(): string | undefined {
    return this.#requests.first?.route
  }

  begin(request: Served): void {
    assert(!request.isLinked, 'a request begins once')
    this.#requests.add(request)
    this.#begun++
  }

  /** Counts a front's request, or an HTTP/2 stream, as in progress until its response closes. */
  track(response: OutgoingResponse): void {
    const request = new Tracked(response)
    this.begin(request)
    response.on('close', () => this.finish(request))
  }

  finish(request: Served): void {
    if (!this.#requests.delete(request)) return
    request.end()
    this.#requests.first?.onTurn?.()
    this.#idleSinceMs = performance.now()
  }

  /** When the connection became idle. Undefined unless it is between requests. */
  get idleSinceMs(): number | undefined {
    const isIdle = this.#requests.first === undefined && this.#begun > 0 && !this.isUpgraded
    return isIdle ? this.#idleSinceMs : undefined
  }

  /**
   * Whether an error response to a malformed request can be sent now. HTTP clients match responses to requests in
   * order, so the error must not be sent while an earlier request still awaits its response.
   */
  get canRefuse(): boolean {
    const { first } = this.#requests
    if (first === undefined) return true
    return !first.isComplete && !first.isAnswered && first.after === undefined
  }

  get begun(): number {
    return this.#begun
  }

  /**
   * The state of the oldest pending response: `owed` if it has not started, `begun` if it is partly sent (so further
   * writes will detect a disconnect), and `done` if none is pending.
   */
  get answer(): 'owed' | 'begun' | 'done' {
    const { first } = this.#requests
    if (first === undefined) return 'done'
    return first.isAnswered ? 'begun' : 'owed'
  }

  /**
   * How many bytes of an incomplete head or of incomplete trailers the parser holds, apart from those of one read. A
   * chunked body that Node discards after its response counts too, because it cannot be told from its trailers.
   */
  partialHeadBytes(bytesRead: number): number {
    if (this.isUpgraded || this.isMultiplexed) return 0
    const isPlainBody = this.arriving?.headers['content-length'] !== undefined
    return isPlainBody ? 0 : bytesRead - this.deliveredBytes
  }

  /**
   * Counts a complete head or complete trailers. `wireBytes` includes padding that `fields` lack, but also whatever
   * followed in the same read.
   */
  countHead(fields: readonly string[], wireBytes: number, url = ''): void {
    let bytes = url.length
    for (const field of fields) bytes += field.length
    this.#excessHeadBytes += Math.max(0, Math.max(bytes, wireBytes - READ_BYTES) - ORDINARY_HEAD_BYTES)
  }

  /** Whether the connection must end, because only that frees the heads in its parser (see clear-parser.ts). */
  get holdsLargeHeads(): boolean {
    return this.#excessHeadBytes > LARGE_HEAD_BYTES - ORDINARY_HEAD_BYTES
  }

  /** Whether a new request could get no response, and therefore must not run. */
  isEnding(socket: Writable): boolean {
    return this.isClosing || socket.writableEnded
  }

  abort(reason: Error): void {
    if (this.#requests.first !== undefined) this.#controller.abort(reason)
  }

  /** Finishes all requests, because Node does not notify queued pipelined responses when their connection closes. */
  close(): void {
    this.abort(requestAborted('the caller closed the connection'))
    for (const request of this.#requests.all()) this.finish(request)
  }
}

export class Connections {
  readonly #shared: HttpCounts
  readonly #connections = new Map<Socket, HttpConnection>()

  constructor(shared: HttpCounts) {
    this.#shared = shared
  }

  /** The number of connections across all threads. */
  get total(): number {
    return this.#connections.size + this.#shared.others('connections')
  }

  of(socket: Socket): HttpConnection {
    const known = this.#connections.get(socket)
    if (known !== undefined) return known
    const connection = new HttpConnection(socket)
    this.#connections.set(socket, connection)
    this.#count()
    socket.once('end', () => probeCaller(socket, connection))
    socket.once('close', () => {
      this.forget(socket)
      // Node's listener was added before this one, so it has just freed the parser.
      if (!connection.isUpgraded && !connection.isMultiplexed) clearFreedParser(socket)
      connection.close()
    })
    return connection
  }

  all(): Iterable<readonly [Socket, HttpConnection]> {
    return this.#connections
  }

  /**
   * Near the connection limit, evicts the connections that have been idle longest. Idle connections accumulate because
   * load balancers need a long keep-alive timeout. Recently used connections are spared, as they may be about to get a
   * request.
   */
  makeRoom(connectionsMax: number): void {
    const { total } = this
    if (total < connectionsMax * EVICT_THRESHOLD) return
    const beforeMs = performance.now() - IDLE_MS_MIN
    const idle = [...this.#connections].flatMap(([socket, { idleSinceMs }]) =>
      idleSinceMs !== undefined && idleSinceMs < beforeMs ? [{ socket, idleSinceMs }] : [],
    )
    idle.sort((a, b) => a.idleSinceMs - b.idleSinceMs)
    // Each thread evicts in proportion to the number of connections that it holds.
    const closed = Math.ceil((connectionsMax * EVICT_FRACTION * this.#connections.size) / total)
    for (const { socket } of idle.slice(0, closed)) {
      const { dismiss } = this.of(socket)
      dismiss?.()
      if (dismiss === undefined) socket.destroy()
      else setImmediate(() => socket.destroy()) // once the GOAWAY is written
    }
  }

  /** Stops tracking a socket, because it has closed or has been replaced by a wrapper (see raw-url.ts). */
  forget(socket: Socket): void {
    this.#connections.delete(socket)
    this.#count()
  }

  #count(): void {
    this.#shared.set('connections', this.#connections.size)
  }

  abort(reason: Error): void {
    for (const connection of this.#connections.values()) connection.abort(reason)
  }
}

/**
 * The error with which a request's signal is aborted. Its outcome is unknown, because the request may have been
 * applied.
 */
export function requestAborted(message: string): DebrosError {
  return new DebrosError('REQUEST_ABORTED', message, { outcome: 'unknown' })
}

const RESPONSE_PREFIX = 'HTTP/1.1 '

/**
 * How long `probeCaller` waits before sending its first probe byte to a half-closed client. The delay doubles for each
 * further byte. Most responses are ready sooner, and so need no probe.
 */
const FIRST_PROBE_MS = 100

/**
 * Detects whether a client that has half-closed the connection is still there. Some clients (`nc`, HTTP/1.0 scripts,
 * some proxies) half-close after the request, and still wait for the response. The only way to tell them from a dead
 * client is to send data, which a dead client answers with a TCP reset. So while the request runs, this sends the
 * constant prefix of the status line, one byte at a time. Those bytes are then omitted from the real response.
 */
function probeCaller(socket: Socket, connection: HttpConnection): void {
  if (connection.answer === 'done' || connection.isMultiplexed) return
  let sentLength = 0
  let delayMs = FIRST_PROBE_MS

  const { write } = socket
  const leaveOut = (chunk: string, ...rest: []): boolean => {
    const toSend = chunk.slice(sentLength) // the first chunk is the response head, a string
    sentLength = 0
    socket.write = write
    return socket.write(toSend, ...rest)
  }
  const probe = (): void => {
    const { answer } = connection
    if (answer === 'done') return
    if (answer === 'owed' && sentLength < RESPONSE_PREFIX.length) {
      socket.write = leaveOut as Socket['write']
      write.call(socket, RESPONSE_PREFIX[sentLength++] as string, 'latin1')
    }
    delayMs *= 2
    timer = setTimeout(probe, delayMs).unref()
  }
  let timer = setTimeout(probe, delayMs).unref()
  socket.once('close', () => clearTimeout(timer))
}
