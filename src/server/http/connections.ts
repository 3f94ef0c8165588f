/**
 * Tracks HTTP connections. All requests on a connection share one abort signal, which fires when it closes. A signal
 * per request would be the most expensive part of a small request.
 */

import type { Socket } from 'node:net'
import { assert, DebrosError, Linked, LinkedList } from '../../base/index.ts'
import type { HttpCounts } from './counts.ts'

/** A request that is being served. */
export abstract class Served extends Linked {
  /** The whole request has arrived. */
  abstract get isComplete(): boolean
  /** At least the head of a response has been prepared. */
  abstract get isAnswered(): boolean
  /** The label under which the metrics count it. */
  abstract readonly route: string
  /** Set while a pipelined request waits for earlier ones. Called when they have finished. */
  onTurn: (() => void) | undefined
  /** Called once, when the response was sent or the client has disconnected. */
  abstract end(): void
}

/** Fractions of the connection limit: where idle connections start to be closed, and how many are closed at a time. */
const EVICT_THRESHOLD = 0.9
const EVICT_FRACTION = 0.1
const IDLE_MS_MIN = 1_000

let lastId = 0

export class HttpConnection {
  readonly #controller = new AbortController()
  /** The requests in progress. There can be several with pipelining. */
  readonly #requests = new LinkedList<Served>()
  /** Number of requests so far. */
  #begun = 0
  /** Whether a request has begun since the last call of {@link partialHeadBytes}. */
  #hasBegun = false
  /** Received bytes that are known not to belong to an incomplete head. */
  #receivedBytes: number
  readonly remoteAddress: string
  readonly id = ++lastId
  readonly sinceMs = performance.now()
  /** When its last request ended. */
  #idleSinceMs = this.sinceMs
  /** Whether the connection was upgraded to a WebSocket. */
  isUpgraded = false
  /** The number of responses since the last read request. */
  sinceRead = 0

  constructor({ remoteAddress = '', bytesRead }: Pick<Socket, 'remoteAddress' | 'bytesRead'>) {
    this.remoteAddress = remoteAddress
    this.#receivedBytes = bytesRead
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
    this.#hasBegun = true
  }

  finish(request: Served): void {
    if (!this.#requests.delete(request)) return
    request.end()
    this.#requests.first?.onTurn?.()
    this.#idleSinceMs = performance.now()
  }

  /** Undefined unless the connection is idle between requests. */
  get idleSinceMs(): number | undefined {
    const isIdle = this.#requests.first === undefined && this.#begun > 0 && !this.isUpgraded
    return isIdle ? this.#idleSinceMs : undefined
  }

  /** Whether a protocol error can be sent now. The client would attribute it to its oldest pending request. */
  get canRefuse(): boolean {
    const { first } = this.#requests
    if (first === undefined) return true
    return !first.isComplete && !first.isAnswered && first.after === undefined
  }

  get begun(): number {
    return this.#begun
  }

  /** `done`: no response is pending. `begun`: one is partly sent, so further writes will detect a disconnect. */
  get answer(): 'owed' | 'begun' | 'done' {
    const { first } = this.#requests
    if (first === undefined) return 'done'
    return first.isAnswered ? 'begun' : 'owed'
  }

  /** Estimates the size of an incomplete request head. A lower bound: data that arrived between two calls may be missed. */
  partialHeadBytes(bytesRead: number): number {
    if (this.#hasBegun || this.#requests.last?.isComplete === false) this.#receivedBytes = bytesRead
    this.#hasBegun = false
    return bytesRead - this.#receivedBytes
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
      connection.close()
    })
    return connection
  }

  all(): Iterable<readonly [Socket, HttpConnection]> {
    return this.#connections
  }

  /**
   * Load balancers expect idle connections to stay open for long. So near the connection limit, this closes those that
   * have been idle longest. It spares recently used ones, which may be about to get a request.
   */
  makeRoom(connectionsMax: number): void {
    const { total } = this
    if (total < connectionsMax * EVICT_THRESHOLD) return
    const beforeMs = performance.now() - IDLE_MS_MIN
    const idle = [...this.#connections].flatMap(([socket, { idleSinceMs }]) =>
      idleSinceMs !== undefined && idleSinceMs < beforeMs ? [{ socket, idleSinceMs }] : [],
    )
    idle.sort((a, b) => a.idleSinceMs - b.idleSinceMs)
    // Other threads close their share.
    const closed = Math.ceil((connectionsMax * EVICT_FRACTION * this.#connections.size) / total)
    for (const { socket } of idle.slice(0, closed)) socket.destroy()
  }

  /** Call this when the connection continues on another socket. */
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

/** The reason for aborting `signal`. The request may have been carried out. */
export function requestAborted(message: string): DebrosError {
  return new DebrosError('REQUEST_ABORTED', message, { outcome: 'unknown' })
}

const RESPONSE_PREFIX = 'HTTP/1.1 '

/** The delay before the first probe byte. It doubles for each further byte. Most responses are ready sooner. */
const FIRST_PROBE_MS = 100

/**
 * Detects whether a client that has half-closed the connection is still there. Some clients (`nc`, HTTP/1.0 scripts,
 * some proxies) half-close after the request, and still wait for the response. A dead client looks the same until data
 * is sent to it, and its kernel resets the connection. So the prefix that all responses share is sent byte by byte
 * while the request runs, and is then omitted from the response.
 */
function probeCaller(socket: Socket, connection: HttpConnection): void {
  if (connection.answer === 'done') return
  let sentLength = 0
  let delayMs = FIRST_PROBE_MS

  const { write } = socket
  const leaveOut = (chunk: string, ...rest: []): boolean => {
    const toSend = chunk.slice(sentLength) // a response begins with its head, which is text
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
