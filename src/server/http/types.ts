/** The interface of the HTTP server. It has no routes of its own, but passes requests to an application. */

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { SecureContext } from 'node:tls'
import type { Counters, Holder, Logger } from '../../base/index.ts'
import type { HttpCounts } from './counts.ts'
import type { IncomingRequest, OutgoingResponse } from './messages.ts'
import type { HttpReply, ShortReply } from './reply.ts'

/** The body of a request. Read it once, with `read` or `stream`. */
export interface RequestBody {
  /** Whether the whole body has been read. */
  readonly isOver: boolean
  /** Whether the whole body has been received, so that reading it will not wait. */
  readonly hasArrived: boolean
  /**
   * Reads the whole body. Throws {@link BodyRefused} (413 too large, 503 no memory in time, 408 too slow) as soon
   * as that is known.
   *
   * @param bytesMax by default `bodyBytesMax` of the server's limits
   */
  read(bytesMax?: number): Promise<Buffer>
  /**
   * Streams a body that is too large to keep in memory, by default up to the limit for imports. Read it to the end
   * unless the response does not depend on it. Throws {@link BodyRefused} (413 too large, 408 too slow).
   */
  stream(bytesMax?: number): AsyncIterable<Uint8Array>
  /** Reserves memory for data outside the body, such as a long URL. Throws a 503 if there is not enough. */
  holdMore(bytes: number): void
  /**
   * Reserves memory for the decoded body, which may take many times the size of its text. Throws a 503 if
   * there is not enough.
   */
  holdAtLeast(bytes: number): void
}

/** A request, as the application receives it. */
export interface HttpRequest {
  readonly method: string
  /** The URL as sent, including the query string. */
  readonly url: string
  readonly headers: IncomingHttpHeaders
  readonly remoteAddress: string
  readonly body: RequestBody
  /** Aborted when the client disconnects or the server stops. */
  readonly signal: AbortSignal
  /** When the request arrived, in milliseconds on the monotonic clock. */
  readonly receivedAt: number
  /**
   * The request's route label in the metrics. To bound cardinality, the application sets it to one of a few fixed
   * values, never to client input. @default 'none'
   */
  route: string
  /** Whose memory the body and the response use. The application sets it once it knows the caller. */
  holder?: (() => Holder | undefined) | undefined
}

export interface HttpApplication {
  /** Sent with every reply; a reply's own headers take precedence. */
  readonly headers: Readonly<Record<string, string>>
  /**
   * Handles a request. A thrown `HttpError` becomes a response with its status and message. Any other error is logged
   * and becomes a 500.
   */
  answer(request: HttpRequest): HttpReply | Promise<HttpReply>
  /**
   * Takes over the connection of a WebSocket upgrade, or returns a response that rejects it. May throw like `answer`.
   * @default upgrades are treated as ordinary requests
   */
  upgrade?(upgrade: HttpUpgrade): Promise<ShortReply | undefined>
  /** Closes the connections that `upgrade` has taken over. Called when the server begins to stop. */
  stop?(): void
}

/** A handler for all requests under a path, such as the console. It can be mounted on any server. */
export interface HttpPart {
  /** The mount path, without a trailing slash. */
  readonly path: string
  /** Called when the server starts. */
  begin(host: HttpHost): void
  /** Called when the server begins to stop. */
  end(): void
  /** Handles a request. `remoteAddress` is the original client's address, even behind a trusted proxy. */
  answer(request: HttpRequest, host: HttpHost, remoteAddress: string): HttpReply | Promise<HttpReply>
}

/**
 * Intercepts requests before the application. Intercepted requests get none of the application's headers or limits. A
 * server with an interceptor and TLS also offers HTTP/2.
 */
export interface HttpInterceptor {
  /**
   * Returns true if the request was intercepted, in which case the application never sees it. To accept a WebSocket
   * upgrade, send status 101 without ending the response, and then use the request's socket.
   */
  handle(request: IncomingRequest, response: OutgoingResponse, isUpgrade?: boolean): boolean
  /** Makes the server use TLS, with a certificate for each host name. */
  readonly secureContextOf: ((host: string) => Promise<SecureContext>) | undefined
}

/** An interceptor on the main thread, which I/O workers can run, too. */
export interface SharedInterceptor {
  readonly interceptor: HttpInterceptor
  readonly traffic?: InterceptedTraffic
  /** Plain data for the workers' interceptors, and the object that each of them calls. */
  readonly workers?: { readonly settings: unknown; readonly bridge: (thread: number) => object }
}

/** Reports the requests that an interceptor has intercepted. */
export interface InterceptedTraffic {
  /** Set by a server that has a request log. */
  log: ((request: InterceptedRequest) => void) | undefined
  /** Returns the metrics in the Prometheus text format. */
  metrics(): Promise<string>
}

export interface InterceptedRequest {
  readonly app: string
  readonly method: string
  readonly path: string
  readonly status: number
  readonly ms: number
  readonly ip: string
}

/** A WebSocket upgrade request. */
export interface HttpUpgrade {
  readonly request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>
  readonly socket: Duplex
  /** Data that the caller has already sent after its request. */
  readonly head: Buffer
  readonly remoteAddress: string
}

/** A client connection. */
export interface OpenConnection {
  readonly id: number
  readonly remoteAddress: string
  /** When the connection was opened, in milliseconds on the monotonic clock. */
  readonly sinceMs: number
  /** The route label of the request in flight, or undefined if there is none. */
  readonly route: string | undefined
}

/** Totals over all finished requests. */
export interface Totals {
  readonly requests: number
  readonly ms: number
}

/** The functions that a server offers to its application. */
export interface HttpHost {
  /** The bound address. Undefined while the server is not listening. */
  readonly address: HttpAddress | undefined
  /** The advertised `host:port`. Empty while the server is not listening. */
  readonly advertised: string
  readonly limits: HttpLimits
  readonly metrics: {
    /** Returns the metrics in the Prometheus text format. */
    text(): Promise<string>
    readonly totals: Totals
  }
  readonly openConnections: readonly OpenConnection[]
  /**
   * Collects counters and connections from the I/O workers. Unless this is called first, the reported values may be a
   * second out of date.
   */
  refresh(): Promise<void>
  /** Closes a connection. Returns false if it does not exist. */
  closeConnection(id: number): boolean
}

export interface HttpServerComponents {
  readonly interceptor?: HttpInterceptor | undefined
  /** Called by `stop` after the last request has ended. */
  readonly onDrained?: () => Promise<void> | undefined
  /** Metrics to serve after the server's own. */
  readonly moreMetrics?: Pick<InterceptedTraffic, 'metrics'> | undefined
  /** Creates the application each time the server starts. */
  readonly createApplication: (host: HttpHost) => HttpApplication
  readonly logger: Logger
  /** Event counters to include in the metrics. */
  readonly counters: Counters
}

export interface HttpServerInit {
  /** Name or address to bind to. */
  readonly host: string
  /** The port to bind to. 0 picks a free port; see `HttpServer.address`. */
  readonly port: number
  /** `host:port` where others reach this server. @default the bound address */
  readonly advertise?: string
  /** Serve only HTTPS on this port. @default plain HTTP */
  readonly tls?: HttpTlsInit
  /** The version and commit to report in the metrics. */
  readonly build: { readonly version: string; readonly commit: string }
  /** Response headers for requests that cannot be parsed, which never reach the application. @default none */
  readonly refusalHeaders?: Readonly<Record<string, string>>
  /** Writes the JSON body of errors that the server detects itself. @default the message in plain text */
  readonly errorBody?: (status: number, message: string) => string
  readonly limits?: Partial<HttpLimits>
  /** I/O workers that serve the port, too. Only on Linux. @default none */
  readonly threads?: HttpWorkerPlan | undefined
}

/** The TLS settings. The files are PEM, and are reloaded when they change. Clients need at least TLS 1.2. */
export interface HttpTlsInit {
  /** The server's certificate, with its chain. */
  readonly certFile: string
  readonly keyFile: string
  /** CA certificates for client certificates. @default the root certificates of Node */
  readonly caFile?: string
  /** Reject clients without a valid certificate. @default false */
  readonly verifyClient?: boolean
  /** Common name that client certificates must have; implies `verifyClient`. @default any */
  readonly verifyCommonName?: string
}

/** The server's resource limits and timeouts. docs/reference/limits.md says what happens when they are exceeded. */
export interface HttpLimits {
  /** Largest request body. @default 64 MiB */
  readonly bodyBytesMax: number
  /** Largest body of an import, before and after decompression. @default 2 GiB */
  readonly loadBytesMax: number
  /**
   * The maximum size of the request line and headers together. Fits a one-megabyte SELECT in the URL, as in rqlite.
   * @default 1,088 KiB
   */
  readonly headerBytesMax: number
  /** The maximum total size of incomplete request heads. Beyond it, the largest are rejected. @default 64 MiB */
  readonly partialHeadBytesMax: number
  /** The maximum number of open connections. @default 10,000 */
  readonly connectionsMax: number
  /** The maximum number of requests in flight, across all connections. @default 10,000 */
  readonly requestsInFlightMax: number
  /** How long a client may take to send its headers. @default 10,000 */
  readonly headersTimeoutMs: number
  /** How long a client may take to send a whole request, other than an import. @default 120,000 */
  readonly requestTimeoutMs: number
  /** How long a client may take to upload an import. @default 3,600,000 */
  readonly loadTimeoutMs: number
  /** How long an import may stall. @default 60,000 */
  readonly bodyIdleTimeoutMs: number
  /**
   * How long an idle connection is kept. It must exceed the load balancer's idle timeout, or the balancer sends
   * requests on connections that are being closed. Google's timeout is 600 s. @default 620,000
   */
  readonly keepAliveTimeoutMs: number
  /** How long a client may stall while reading its response. @default 60,000 */
  readonly sendTimeoutMs: number
  /** How long a rejected body is drained before the connection is closed. @default 2,000 */
  readonly lingerMs: number
  /** How often to check the certificate and key files for changes. @default 10,000 */
  readonly certificatePollMs: number
  /** How long `stop` lets running requests continue. @default 10,000 */
  readonly stopGraceMs: number
}

export interface HttpWorkerPlan {
  /** The most workers that may serve the port. */
  readonly count: number
  /** Creates the worker pool, once the server is listening. */
  readonly open: (server: SharedServer) => HttpWorkers
}

/** Plans a server's I/O workers from the setting `http.threads`. Returns undefined if the main thread does everything. */
export type PlanWorkers<Services> = (
  threads: number | undefined,
  /** Returns the node's services. Throws while the node is not open. */
  services: () => Services,
  init: {
    /** The name under which the workers' entry point (`../workers/thread`) registers this kind of server. */
    readonly part: string
    /** Plain data for the workers' application. @default none */
    readonly settings?: unknown
    /** The same for their interceptor. @default they have none */
    readonly intercepted?: unknown
    /** Further methods that workers can call on the main thread. @default none */
    readonly callable?: object
  },
) => HttpWorkerPlan | undefined

/** The I/O workers of a listening server. `../workers/http/pool.ts` implements and documents this. */
export interface HttpWorkers {
  readonly connections: readonly OpenConnection[]
  idOf(connection: number, row: number): number
  metrics(): Promise<readonly (readonly object[])[]>
  collect(): Promise<void>
  closeConnection(id: number, closeOwn: (id: number) => boolean): boolean
  provideFor(webSockets: number): void
  takeOver(isRead: boolean, inFlight: { readonly total: number }): boolean
  stop(graceMs: number): Promise<void>
}

/** The parts of a listening server that its I/O workers need. */
export interface SharedServer {
  readonly application: HttpApplication
  readonly logger: Logger
  readonly counters: Counters
  readonly totals: { requests: number; ms: number }
  /** The options from which each worker creates its own server. Plain data, so that they can be cloned. */
  readonly init: Omit<HttpServerInit, 'errorBody' | 'threads'> & { advertise: string; limits: HttpLimits }
  readonly counts: HttpCounts['table']
}

export interface HttpAddress {
  readonly host: string
  readonly port: number
  /** The base URL: `http://host:port` or `https://host:port`. */
  readonly url: string
}

export interface HttpServer extends AsyncDisposable {
  /** The bound address. Undefined while the server is not listening. */
  readonly address: HttpAddress | undefined
  /** The advertised base URL. Undefined while the server is not listening. */
  readonly url: string | undefined
  readonly metrics: HttpHost['metrics']
  /**
   * Binds and serves. Throws `HTTP_ADDRESS_IN_USE`, `HTTP_LISTEN_FAILED` or `HTTP_TLS_INVALID`. Can be called again,
   * even after `stop`.
   */
  start(): Promise<void>
  /**
   * Stops accepting requests, drains those in flight for the grace period, then aborts the rest and closes all
   * connections. Idempotent.
   */
  stop(): Promise<void>
}
