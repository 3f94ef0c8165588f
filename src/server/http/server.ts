import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import {
  DebrosError,
  errorMessage,
  formatHostPort,
  hasErrorCode,
  PacedWarning,
  timerMs,
  withDefaults,
} from '../../base/index.ts'
import { CertificateFiles, SharedCounts, sharePort } from '../../base/system/index.ts'
import { answerBrokenRequest, HEAD_CHECK_MS, limitHeads, type RefusalInit } from './broken-requests.ts'
import { clearFreedParser } from './clear-parser.ts'
import { Connections, type HttpConnection, requestAborted } from './connections.ts'
import { HTTP_COUNTED, type HttpCounts, RequestCount } from './counts.ts'
import { DEFAULT_LIMITS } from './defaults.ts'
import { evictIdle } from './eviction.ts'
import { createRequestListener } from './exchange.ts'
import { HttpMetrics } from './http-metrics.ts'
import { Http2Sessions } from './http2.ts'
import { addressesOf, Listeners, type ListenersInit } from './listeners.ts'
import type { RequestHandler } from './messages.ts'
import { RawUrls } from './raw-url.ts'
import { createRequestClass } from './request-class.ts'
import { closeLingering } from './send.ts'
import type {
  HttpAddress,
  HttpApplication,
  HttpHost,
  HttpLimits,
  HttpServer,
  HttpServerComponents,
  HttpServerInit,
  HttpTlsInit,
  HttpWorkers,
  OpenConnection,
} from './types.ts'
import { createUpgradeListener, offerUpgrade, type UpgradeListener } from './upgrade.ts'

interface Running {
  readonly listeners: Listeners
  readonly certificate: CertificateFiles | undefined
  readonly application: HttpApplication
  readonly headCheck: NodeJS.Timeout
}

/** Serves an application over HTTP or HTTPS. Does no I/O until `start`. */
export function createHttpServer(components: HttpServerComponents, init: HttpServerInit): HttpServer {
  return new ApplicationServer(components, init)
}

export class ApplicationServer implements HttpServer, HttpHost {
  readonly #components: HttpServerComponents
  readonly #init: HttpServerInit
  readonly limits: HttpLimits
  readonly metrics: HttpMetrics
  readonly #counts: HttpCounts
  readonly #connections: Connections
  readonly #rawUrls = new RawUrls()
  readonly #inFlight: RequestCount
  /** Whether this server runs in an I/O worker. */
  readonly #isWorker: boolean
  #workers: HttpWorkers | undefined
  readonly #refusing: RefusalInit
  readonly #dropped: PacedWarning
  #running: Running | undefined
  #address: HttpAddress | undefined
  /** The WebSockets of this thread, including those that are being opened. */
  #webSockets = 0
  #stopping = false
  /** The most recent `start` or `stop`. Each waits for the previous one, so they never overlap. */
  #transition: Promise<void> = Promise.resolve()

  /** An I/O worker passes `counts`, the resource counters that it shares with the main thread. */
  constructor(components: HttpServerComponents, init: HttpServerInit, counts?: HttpCounts) {
    this.#components = components
    this.#init = init
    // Durations are limited here, because Node's own server also makes timers of them.
    const limits = Object.entries(withDefaults(DEFAULT_LIMITS, init.limits))
    const limited = limits.map(([name, value]) => [name, name.endsWith('Ms') ? timerMs(value) : value])
    this.limits = Object.fromEntries(limited)
    this.#isWorker = counts !== undefined
    this.#counts = counts ?? SharedCounts.create(HTTP_COUNTED, init.threads?.count ?? 0)
    this.#connections = new Connections(this.#counts)
    this.#inFlight = new RequestCount(this.#counts)
    this.#dropped = new PacedWarning(
      components.logger,
      'rejected an HTTP connection: the connection limit was reached; closing idle connections, if any',
    )
    this.#refusing = {
      connections: this.#connections,
      headers: init.refusalHeaders ?? {},
      errorBody: init.errorBody,
      lingerMs: this.limits.lingerMs,
    }
    this.metrics = new HttpMetrics({
      counters: components.counters,
      moreMetrics: components.moreMetrics,
      build: init.build,
      inFlight: () => this.#inFlight.total,
      isWorker: this.#isWorker,
      others: async () => {
        await this.refresh()
        return (await this.#workers?.metrics()) ?? []
      },
    })
  }

  get address(): HttpAddress | undefined {
    return this.#address
  }

  get url(): string | undefined {
    return this.#address && `${this.#scheme}://${this.advertised}`
  }

  get advertised(): string {
    return this.#address === undefined ? '' : (this.#init.advertise ?? formatHostPort(this.#address))
  }

  get openConnections(): readonly OpenConnection[] {
    const own = [...this.#connections.all()].map(([, { id, remoteAddress, sinceMs, route }]) => {
      return { id: this.#workers?.idOf(id, 0) ?? id, remoteAddress, sinceMs, route }
    })
    return [...own, ...(this.#workers?.connections ?? [])]
  }

  async refresh(): Promise<void> {
    await this.#workers?.collect()
  }

  /**
   * Evicts idle connections near the connection limit; see {@link evictIdle}. I/O workers call this
   * periodically, because all threads share the limit.
   */
  makeRoom(): void {
    evictIdle(this.#connections, this.limits.connectionsMax)
  }

  closeConnection(id: number): boolean {
    return this.#workers?.closeConnection(id, (own) => this.#close(own)) ?? this.#close(id)
  }

  #close(id: number): boolean {
    for (const [socket, connection] of this.#connections.all()) {
      if (connection.id !== id) continue
      socket.destroy()
      return true
    }
    return false
  }

  start(): Promise<void> {
    return this.#then(() => this.#start())
  }

  stop(): Promise<void> {
    this.#stopping = true
    return this.#then(() => this.#stop())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #then(step: () => Promise<void>): Promise<void> {
    const done = this.#transition.then(step)
    this.#transition = done.catch(() => {})
    return done
  }

  async #start(): Promise<void> {
    if (this.#running !== undefined) return
    this.#stopping = false
    const { host, tls } = this.#init
    const certificate = tls && (await this.#openCertificate(tls))
    // Create a new application on every start, so that none of its state survives a restart.
    const application = this.#components.createApplication(this)
    const hosts = await addressesOf(host)
    const shared = await this.#sharePort(hosts[0])
    const sharesPort = shared !== undefined
    const onUpgrade = this.#createUpgradeListener(application)
    const listeners = this.#createListeners(application, onUpgrade, {
      sharesPort,
      tls: tls && certificate && { ...tls, material: certificate.material },
    })
    try {
      const bound = await listeners.listen(hosts, shared ?? this.#init.port)
      const url = `${this.#scheme}://${formatHostPort({ host: bound.address, port: bound.port })}`
      this.#address = { host: bound.address, port: bound.port, url }
    } catch (error) {
      await listeners.close()
      throw listenError(error, formatHostPort({ host, port: this.#init.port }))
    }
    if (certificate !== undefined) {
      certificate.onChange = (material) => listeners.replaceCertificate(material)
      certificate.watch()
    }
    const checkHeads = () => limitHeads(this.limits, this.#counts, this.#refusing)
    const headCheck = setInterval(checkHeads, HEAD_CHECK_MS).unref()
    this.#running = { listeners, certificate, application, headCheck }
    if (sharesPort && !this.#isWorker) this.#openWorkers(application, this.#address)
    const { url } = this.#address
    const fields = { url, ...(certificate && { certificateValidTo: certificate.validTo }) }
    this.#components.logger.info(fields, 'HTTP API is listening')
  }

  /** The port to share with I/O workers. Undefined if this thread serves alone. */
  async #sharePort(host: string): Promise<number | undefined> {
    const { port, threads } = this.#init
    if (this.#isWorker) return port
    try {
      return threads && (await sharePort({ host, port }))
    } catch (error) {
      throw listenError(error, formatHostPort({ host: this.#init.host, port }))
    }
  }

  async #stop(): Promise<void> {
    if (this.#running === undefined) return
    const { listeners, certificate, application, headCheck } = this.#running
    certificate?.stop()
    application.stop?.()
    for (const [, connection] of this.#connections.all()) connection.dismiss?.()
    const workersEnded = this.#workers?.stop(this.limits.stopGraceMs)
    const grace = setTimeout(() => {
      this.#connections.abort(requestAborted('the server is stopping'))
      listeners.destroyConnections()
    }, this.limits.stopGraceMs)
    try {
      await Promise.all([listeners.close(), workersEnded])
      await this.#components.onDrained?.()
    } finally {
      clearTimeout(grace)
      this.#workers = undefined
      clearInterval(headCheck)
      this.#running = undefined
      this.#address = undefined
    }
  }

  get #scheme(): 'http' | 'https' {
    return (this.#init.tls ?? this.#components.interceptor?.secureContextOf) === undefined ? 'http' : 'https'
  }

  #openWorkers(application: HttpApplication, { port }: HttpAddress): void {
    const { threads, host, tls, refusalHeaders } = this.#init
    const { version, commit } = this.#init.build
    const { limits, advertised: advertise } = this
    this.#workers = threads?.open({
      application,
      logger: this.#components.logger,
      counters: this.#components.counters,
      totals: this.metrics.totals,
      init: { host, port, advertise, tls, limits, refusalHeaders, build: { version, commit } },
      counts: this.#counts.table,
    })
    this.#workers?.provideFor(0)
  }

  #createListeners(
    application: HttpApplication,
    onUpgrade: UpgradeListener | undefined,
    init: Pick<ListenersInit, 'sharesPort' | 'tls'>,
  ): Listeners {
    const { connectionsMax } = this.limits
    const onDropped = (remoteAddress: string | undefined): void => {
      this.#dropped.note({ remoteAddress, connectionsMax })
      this.makeRoom()
    }
    const { interceptor } = this.#components
    const toApplication = this.#createRequestListener(application)
    const shouldMove = (): boolean => this.#workers?.takeOver(true, this.#inFlight) ?? false
    const sessions =
      interceptor &&
      new Http2Sessions({
        limits: this.limits,
        hasCertificatePerHost: interceptor.secureContextOf !== undefined,
        onRequest: (request, response) => {
          if (!interceptor.handle(request, response)) toApplication(request, response)
          // This may start workers, but the session stays: closing it would refuse the streams that are under way.
          else shouldMove()
        },
      })
    return new Listeners(
      {
        logger: this.#components.logger,
        requestClass: createRequestClass(this.#connections),
        onRequest: (request, response) => {
          const connection = this.#connections.of(request.socket)
          if (!this.#admit(request, response, connection)) return
          if (!interceptor?.handle(request, response)) return toApplication(request, response)
          connection.track(response)
          if (response.headersSent || !shouldMove()) return
          connection.isClosing = true
          response.shouldKeepAlive = false
        },
        // Node would send the 417 itself, but then nothing would count the head.
        onUnknownExpectation: (request, response) => {
          if (this.#admit(request, response, this.#connections.of(request.socket)))
            response.writeHead(417).end()
        },
        onHttp2:
          sessions &&
          ((socket) => {
            const connection = this.#connections.of(socket)
            sessions.serve(socket, connection)
            if (this.#stopping) connection.dismiss?.()
          }),
        onUpgrade:
          onUpgrade &&
          ((request, socket, head) => {
            const connection = this.#connections.of(socket as Socket) // a real socket, accepted by this thread
            connection.isUpgraded = true
            clearFreedParser(request.socket)
            if (connection.isEnding(socket)) socket.destroy()
            else if (
              interceptor !== undefined &&
              !this.#stopping &&
              offerUpgrade(interceptor, request, socket, head)
            )
              connection.dismiss = () => socket.destroy()
            else onUpgrade(request, socket, head)
          }),
        onClientError: (error, socket, begin) => {
          if (this.#rawUrls.isLeftBehind(socket)) return
          const connections = this.#connections
          const connection = connections.of(socket)
          const isIdle = connection.answer === 'done' && !connection.isEnding(socket)
          if (isIdle && this.#rawUrls.accept(error, socket, begin)) connections.forget(socket)
          else answerBrokenRequest(error, socket, this.#refusing)
        },
        onConnection: (socket) => {
          this.#connections.of(socket)
          this.makeRoom()
          if (this.#connections.total <= connectionsMax) return
          onDropped(socket.remoteAddress)
          socket.destroy()
        },
        onDropped,
      },
      { limits: this.limits, secureContextOf: interceptor?.secureContextOf, ...init },
    )
  }

  /** Decides whether an HTTP/1 request may run, and whether it is the last of its connection. */
  #admit(request: IncomingMessage, response: ServerResponse, connection: HttpConnection): boolean {
    const { socket } = request
    if (connection.isEnding(socket)) {
      request.resume()
      // This response is never sent, but it makes Node stop reading once too many are queued.
      response.writeHead(503).end()
      return false
    }
    const { heads } = connection
    heads.count(request)
    // Node calls this after the last response, which may be sent while the body is still arriving.
    if (heads.areLarge) socket.destroySoon = () => closeLingering(socket, this.limits.lingerMs)
    connection.isClosing = heads.areLarge || (this.#components.interceptor !== undefined && this.#stopping)
    if (connection.isClosing) response.shouldKeepAlive = false
    return true
  }

  async #openCertificate({ certFile, keyFile, caFile }: HttpTlsInit): Promise<CertificateFiles> {
    const pollMs = this.limits.certificatePollMs
    try {
      return await CertificateFiles.open(this.#components, { certFile, keyFile, caFile, pollMs })
    } catch (cause) {
      throw new DebrosError('HTTP_TLS_INVALID', errorMessage(cause), { cause })
    }
  }

  #createUpgradeListener(application: HttpApplication): UpgradeListener | undefined {
    if (application.upgrade === undefined) return undefined
    const listener = createUpgradeListener({
      application,
      logger: this.#components.logger,
      errorBody: this.#init.errorBody,
      isStopping: () => this.#stopping,
    })
    return (request, socket, head) => {
      this.#counts.set('webSockets', ++this.#webSockets)
      this.#workers?.provideFor(this.#webSockets + this.#counts.others('webSockets'))
      socket.once('close', () => this.#counts.set('webSockets', --this.#webSockets))
      listener(request, socket, head)
    }
  }

  #createRequestListener(application: HttpApplication): RequestHandler {
    return createRequestListener({
      application,
      logger: this.#components.logger,
      metrics: this.metrics,
      limits: this.limits,
      connections: this.#connections,
      inFlight: this.#inFlight,
      isStopping: () => this.#stopping,
      shouldRebalance: (isRead) => this.#workers?.takeOver(isRead, this.#inFlight) ?? false,
      errorBody: this.#init.errorBody,
    })
  }
}

function listenError(cause: unknown, address: string): DebrosError {
  if (hasErrorCode(cause, 'EADDRINUSE')) {
    const message = `${address} is in use by another process; stop it or choose another port`
    return new DebrosError('HTTP_ADDRESS_IN_USE', message, { cause })
  }
  if (hasErrorCode(cause, 'EACCES')) {
    const message =
      `cannot listen on ${address}: ports below 1024 need a privilege. Under systemd, set AmbientCapabilities and ` +
      'CapabilityBoundingSet to CAP_NET_BIND_SERVICE; elsewhere, run "sudo sysctl net.ipv4.ip_unprivileged_port_start=80". ' +
      'Or use a higher port behind a proxy (for an app: --gateway-addr :8080)'
    return new DebrosError('HTTP_LISTEN_FAILED', message, { cause })
  }
  return new DebrosError('HTTP_LISTEN_FAILED', `cannot listen on ${address}: ${errorMessage(cause)}`, {
    cause,
  })
}
