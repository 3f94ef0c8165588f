/**
 * Tracks HTTP connections. All requests on a connection share one abort signal, which fires when it closes. A signal
 * per request would be the most expensive part of a small request.
 */

import type { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { assert, DebrosError, Linked, LinkedList } from '../../base/index.ts'
import { clearFreedParser } from './clear-parser.ts'
import type { HttpCounts } from './counts.ts'
import { probeCaller } from './half-close.ts'
import type { OutgoingResponse } from './messages.ts'
import { RequestHeads } from './request-heads.ts'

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

let lastId = 0

export class HttpConnection {
  readonly #controller = new AbortController()
  /** The requests in progress. There can be several with pipelining. */
  readonly #requests = new LinkedList<Served>()
  /** Number of requests so far. */
  #begun = 0
  readonly heads: RequestHeads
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

  constructor({ remoteAddress = '', bytesRead }: Pick<Socket, 'remoteAddress' | 'bytesRead'>) {
    this.remoteAddress = remoteAddress
    this.heads = new RequestHeads(bytesRead)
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

  /** Counts an interceptor's request, or an HTTP/2 stream, as in progress until its response closes. */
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

  /** The number of this thread's connections. */
  get size(): number {
    return this.#connections.size
  }

  /** The number of connections across all threads. */
  get total(): number {
    return this.size + this.#shared.others('connections')
  }

  of(socket: Socket): HttpConnection {
    const known = this.#connections.get(socket)
    if (known !== undefined) return known
    const connection = new HttpConnection(socket)
    this.#connections.set(socket, connection)
    this.#count()
    socket.once('end', () => {
      if (!connection.isMultiplexed) probeCaller(socket, connection)
    })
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
