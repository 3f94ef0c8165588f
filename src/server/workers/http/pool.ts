/**
 * On the main thread: manages the I/O workers of one HTTP server. Each worker handles HTTP and TLS for its own
 * connections, and forwards the requests that it cannot serve itself.
 *
 * Workers share the port with the main thread, and the kernel spreads new connections over all listeners. After a
 * request that a worker would serve better, the main thread closes the connection, so that the client may reconnect to
 * a worker. The main thread never stops listening, because the kernel would reset the connections in its accept queue.
 *
 * By default, workers start when the main thread is saturated and a core is idle, and then keep running. Any sooner,
 * they would only add memory, wake-ups and code to compile.
 */

import { performance } from 'node:perf_hooks'
import { assert, CallServer, timerMs } from '../../../base/index.ts'
import {
  type IoWorkerPlan,
  type OpenIoWorker,
  Outbox,
  planIoWorkers,
  Replacements,
  Saturation,
  SharedCounts,
  threadsForConnections,
  type WorkerLink,
} from '../../../base/system/index.ts'
import {
  type HttpWorkers,
  type OpenConnection,
  type PlanWorkers,
  type SharedServer,
  sumOfMetrics,
  unlessLate,
} from '../../http/index.ts'
import { type BridgedServices, bridgeTo, type HasServices } from '../bridge/index.ts'
import type { FullReport, HttpWorkerData, HttpWorkerMessage, MainMessage, ThreadReport } from './messages.ts'
import { PassedRequests } from './passed-requests.ts'

/**
 * The number of in-flight requests at which it pays to move non-read traffic to I/O workers, too. At lower concurrency,
 * going through a worker only adds two thread wake-ups to each request.
 */
const CONCURRENCY_MIN = 8
/** How long to wait for the workers' reports. A late report is left out of the response. */
const COLLECT_MS = 1_000
/** How long workers may take to stop after their grace period. */
const STOP_MS = 1_000

type HttpWorkersInit = IoWorkerPlan &
  Parameters<PlanWorkers<never>>[2] & { open: OpenIoWorker; callable: object }

/** Lets HTTP servers use the threads that `open` provides. */
export function httpWorkers(open: OpenIoWorker): PlanWorkers<BridgedServices> {
  return (threads, services, given) => {
    const plan = planIoWorkers(threads)
    if (plan === undefined) return undefined
    const callable: HasServices = { ...given.callable, services: () => bridgeTo(services()) }
    const init = { ...given, ...plan, open, callable }
    return { count: plan.count, open: (server) => new HttpWorkerPool(server, init) }
  }
}

interface Worker {
  readonly link: WorkerLink
  readonly post: (message: MainMessage) => void
  readonly requests: PassedRequests
  readonly calls: CallServer
  readonly sinceMs: number
  isListening: boolean
  report: FullReport | undefined
  /** A FIFO queue of callbacks, one for each outstanding request for a full report. */
  readonly collecting: (() => void)[]
  readonly ended: PromiseWithResolvers<void>
}

export class HttpWorkerPool implements HttpWorkers {
  readonly #server: SharedServer
  readonly #init: HttpWorkersInit
  /** The workers, keyed by their row in the table of shared counters, starting at 1. */
  readonly #workers = new Map<number, Worker>()
  /** The sum of the metrics of threads that have ended. */
  #exitedMetrics: Promise<readonly object[]> = Promise.resolve([])
  readonly #replacements = new Replacements()
  readonly #saturation = new Saturation()
  /** The number of workers started, including exited ones that are about to be replaced. */
  #started = 0
  #isStopping = false

  constructor(server: SharedServer, init: HttpWorkersInit) {
    this.#server = server
    this.#init = init
  }

  /** Call this for each response of the main thread. Returns whether the connection should move to a worker. */
  takeOver(isRead: boolean, inFlight: { readonly total: number }): boolean {
    const { when, count } = this.#init
    const helps = isRead || when === 'always' || inFlight.total >= CONCURRENCY_MIN
    if (!helps || this.#isStopping) return false
    if (this.#started < count && this.#saturation.wantsThreads()) this.#grow(count)
    for (const { isListening } of this.#workers.values()) if (isListening) return true
    return false
  }

  /**
   * Converts a thread's connection id to one that is unique across threads. `row` identifies the thread; 0 is the main
   * thread.
   */
  idOf(connection: number, row: number): number {
    return connection * (this.#init.count + 1) + row
  }

  /** The workers' open connections, as of the last {@link collect}. */
  get connections(): readonly OpenConnection[] {
    return [...this.#workers].flatMap(([row, { report }]) =>
      (report?.connections ?? []).map((connection) => ({
        ...connection,
        id: this.idOf(connection.id, row),
      })),
    )
  }

  /** The workers' metrics as of the last {@link collect}, in prom-client's JSON format. */
  async metrics(): Promise<readonly (readonly object[])[]> {
    const past = await this.#exitedMetrics
    return [past, ...[...this.#workers.values()].map(({ report }) => report?.metrics ?? [])]
  }

  /**
   * Closes a connection on any thread, given its id from {@link idOf}. Calls `closeOwn` if it belongs to the main
   * thread.
   */
  closeConnection(id: number, closeOwn: (id: number) => boolean): boolean {
    const threads = this.#init.count + 1
    const connection = Math.floor(id / threads)
    if (id % threads === 0) return closeOwn(connection)
    const worker = this.#workers.get(id % threads)
    if (!worker?.report?.connections.some((one) => one.id === connection)) return false
    worker.post({ kind: 'close', connection })
    return true
  }

  /** Starts enough workers for this many WebSockets. Existing connections stay on their threads. */
  provideFor(webSockets: number): void {
    this.#grow(threadsForConnections(this.#init, webSockets))
  }

  #grow(count: number): void {
    if (count <= this.#started || this.#isStopping) return
    this.#server.logger.info({ threads: count }, 'starting I/O workers')
    while (this.#started < count) this.#add(++this.#started)
  }

  /** Stops the workers after their running requests finish. Resolves when all have exited. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopping = true
    this.#replacements.cancel()
    const workers = [...this.#workers.values()]
    for (const { post, link, isListening } of workers) {
      if (isListening) post({ kind: 'stop' })
      else link.close() // this worker has no connections to drain
    }
    const late = setTimeout(
      () => {
        for (const { link } of this.#workers.values()) link.terminate()
      },
      timerMs(graceMs + STOP_MS),
    )
    await Promise.all(workers.map(({ ended }) => ended.promise))
    clearTimeout(late)
  }

  /** Fetches the workers' counters, metrics and connections. */
  async collect(): Promise<void> {
    if (this.#workers.size === 0) return
    const listening = [...this.#workers.values()].filter(({ isListening }) => isListening)
    const reports = listening.map(({ post, collecting }) => {
      post({ kind: 'collect' })
      return new Promise<void>((resolve) => collecting.push(resolve))
    })
    await unlessLate(Promise.all(reports), COLLECT_MS)
  }

  #add(row: number): void {
    assert(!this.#workers.has(row), 'a worker is only replaced after it has ended')
    const { open, part, settings, intercepted, callable } = this.#init
    const { logger, counts, application, init } = this.#server
    const { headers } = application
    const logsDebug = logger.wantsDebug?.() ?? true
    const data: HttpWorkerData = {
      part,
      thread: row,
      init,
      counts,
      headers,
      settings,
      intercepted,
      logsDebug,
    }
    const link = open(data, {
      onMessage: (messages) => {
        for (const message of messages as readonly HttpWorkerMessage[]) this.#receive(worker, message) // from serve.ts
      },
      onEnded: (failure) => this.#ended(row, worker, failure),
    })
    const outbox = new Outbox<MainMessage>((messages, transfer) => link.post(messages, transfer))
    const worker: Worker = {
      link,
      post: outbox.add,
      requests: new PassedRequests(this.#server, outbox.add),
      sinceMs: performance.now(),
      calls: new CallServer(callable, (answer) => outbox.add({ kind: 'answer', answer })),
      ended: Promise.withResolvers<void>(),
      isListening: false,
      report: undefined,
      collecting: [],
    }
    this.#workers.set(row, worker)
  }

  #receive(worker: Worker, message: HttpWorkerMessage): void {
    if (worker.requests.handle(message)) return
    switch (message.kind) {
      case 'listening':
        worker.isListening = message.error === undefined
        if (message.error !== undefined) this.#giveUp(worker, message.error)
        return
      case 'report':
        this.#count(message.report)
        return
      case 'collected':
        this.#count(message.report)
        worker.report = message.report
        worker.collecting.shift()?.()
        return
      case 'log':
        this.#server.logger[message.level](message.fields, message.message)
        return
      case 'stopped':
        worker.link.close()
        return
      case 'call':
      case 'open':
      case 'tell':
      case 'abort':
      case 'close':
        worker.calls.receive(message)
    }
  }

  #count({ requests, ms, counters }: ThreadReport): void {
    const { totals, counters: all } = this.#server
    totals.requests += requests
    totals.ms += ms
    for (const [group, counts] of Object.entries(counters)) {
      for (const [name, count] of Object.entries(counts)) all.add(group, name, count)
    }
  }

  /** Called when a worker fails to listen on the shared port. The main thread keeps serving all connections. */
  #giveUp(worker: Worker, error: string): void {
    if (!this.#isStopping) {
      this.#server.logger.warn(
        { error },
        'an I/O worker cannot listen on the HTTP port; the main thread keeps serving it',
      )
    }
    this.#isStopping = true
    worker.link.close()
  }

  #ended(row: number, worker: Worker, failure: Error | undefined): void {
    this.#workers.delete(row)
    new SharedCounts(this.#server.counts, row).clear()
    worker.requests.close()
    worker.calls.close()
    for (const done of worker.collecting) done()
    const { report } = worker
    if (report !== undefined)
      this.#exitedMetrics = this.#exitedMetrics.then((past) => sumOfMetrics([past, report.metrics]))
    worker.ended.resolve()
    if (this.#isStopping) return
    const replacedInMs = this.#replacements.schedule(worker.sinceMs, () => this.#add(row))
    const fields = { error: failure?.message ?? 'terminated', replacedInMs }
    this.#server.logger.error(
      fields,
      'an HTTP I/O worker exited and its connections were lost; restarting it',
    )
  }
}
