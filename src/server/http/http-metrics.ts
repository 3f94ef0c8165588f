/** Metrics of the HTTP API itself, for Prometheus. */
import type { Socket } from 'node:net'
import { monitorEventLoopDelay, performance } from 'node:perf_hooks'
import { AggregatorRegistry, Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { Counters } from '../../base/index.ts'
import { callerMemory, certificatesInUse, MEMORY_USES } from '../../base/system/index.ts'
import type { HttpServerComponents, HttpServerInit } from './types.ts'

interface ServedRequest {
  /** The route's path rather than the request's, to keep label cardinality low. */
  readonly route: string
  readonly method: string
  readonly status: number
  readonly seconds: number
  readonly socket: Socket
}

interface HttpMetricsComponents {
  readonly counters: Counters
  readonly build: HttpServerInit['build']
  readonly inFlight: () => number
  /** Whether this is an I/O worker, which only counts its requests and its memory. The main thread has the other metrics. */
  readonly isWorker: boolean
  /** Fetches the current metrics of the I/O workers. */
  readonly others: () => Promise<readonly (readonly object[])[]>
  readonly moreMetrics?: HttpServerComponents['moreMetrics']
}

/** The status recorded when the client disconnects before the response is complete, as in nginx. */
export const CALLER_LEFT = 499

const METHODS: ReadonlySet<string> = new Set(['GET', 'POST', 'DELETE', 'OPTIONS', 'HEAD', 'PUT'])
export const BUCKETS_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30]

export class HttpMetrics {
  readonly #registry = new Registry()
  /** By route. Counted here, because prom-client validates, sorts and joins the labels of each increment. */
  readonly #requests = new Map<string, { method: string; status: number; count: number }[]>()
  readonly #duration: Histogram<'route'>
  readonly #bytes = { received: 0, sent: 0 }
  /**
   * The byte counts last recorded for each socket. Socket counters are cumulative, so each request adds only the
   * difference.
   */
  readonly #counted = new WeakMap<Socket, { received: number; sent: number }>()
  readonly totals = { requests: 0, ms: 0 }
  readonly #others: HttpMetricsComponents['others']
  readonly #more: HttpMetricsComponents['moreMetrics']

  constructor({ counters, build, inFlight, isWorker, others, moreMetrics }: HttpMetricsComponents) {
    this.#others = others
    this.#more = moreMetrics
    const registers = [this.#registry]
    const requests = this.#requests
    new Counter({
      name: 'debros_http_requests_total',
      help: `Requests completed; status ${CALLER_LEFT}: the client disconnected first`,
      labelNames: ['route', 'method', 'status'],
      registers,
      collect() {
        this.reset()
        for (const [route, series] of requests)
          for (const { method, status, count } of series) this.inc({ route, method, status }, count)
      },
    })
    this.#duration = new Histogram({
      name: 'debros_http_request_duration_seconds',
      help: 'Time from the request headers to the last byte of the response',
      labelNames: ['route'],
      buckets: BUCKETS_SECONDS,
      registers,
    })
    addTotal(
      this.#registry,
      'debros_http_received_bytes_total',
      'Bytes received from clients',
      () => this.#bytes.received,
    )
    addTotal(this.#registry, 'debros_http_sent_bytes_total', 'Bytes sent to clients', () => this.#bytes.sent)
    addCallerMemory(this.#registry)
    if (isWorker) return
    new Gauge({
      name: 'debros_build_info',
      help: 'Always 1; the labels describe the build',
      labelNames: ['version', 'commit', 'node_version'],
      registers,
    }).set({ version: build.version, commit: build.commit, node_version: process.version }, 1)
    addGauge(
      this.#registry,
      'debros_http_requests_in_flight',
      'Requests being served, this one included',
      inFlight,
    )
    addEventCounters(this.#registry, counters)
    addProcessMetrics(this.#registry)
  }

  observe({ route, method, status, seconds, socket }: ServedRequest): void {
    this.#count(route, METHODS.has(method) ? method : 'other', status)
    this.#duration.observe({ route }, seconds)
    // Console requests are excluded, because they are long-lived and mostly idle.
    if (route !== '/console') {
      this.totals.requests++
      this.totals.ms += seconds * 1_000
    }
    let counted = this.#counted.get(socket)
    if (counted === undefined) {
      counted = { received: 0, sent: 0 }
      this.#counted.set(socket, counted)
    }
    // A closed socket may have lost its byte counters, so never go below the previous values.
    const received = Math.max(counted.received, socket.bytesRead)
    const sent = Math.max(counted.sent, socket.bytesWritten)
    this.#bytes.received += received - counted.received
    this.#bytes.sent += sent - counted.sent
    counted.received = received
    counted.sent = sent
  }

  #count(route: string, method: string, status: number): void {
    const series = this.#requests.get(route) ?? []
    const known = series.find((one) => one.status === status && one.method === method)
    if (known === undefined) this.#requests.set(route, [...series, { method, status, count: 1 }])
    else known.count++
  }

  async text(): Promise<string> {
    const others = await this.#others()
    const registry =
      others.length === 0 ? this.#registry : AggregatorRegistry.aggregate([await this.json(), ...others])
    return (await registry.metrics()) + ((await this.#more?.metrics()) ?? '')
  }

  /** This thread's metrics as JSON, which the main thread collects through {@link HttpMetricsComponents.others}. */
  json(): Promise<readonly object[]> {
    return this.#registry.getMetricsAsJSON()
  }
}

function addGauge(registry: Registry, name: string, help: string, read: () => number): void {
  new Gauge({
    name,
    help,
    registers: [registry],
    collect() {
      this.set(read())
    },
  })
}

function addTotal(registry: Registry, name: string, help: string, read: () => number): void {
  new Counter({
    name,
    help,
    registers: [registry],
    collect() {
      this.reset()
      this.inc(read())
    },
  })
}

/** Exports the counters of `/debug/vars` as Prometheus metrics. */
function addEventCounters(registry: Registry, counters: Counters): void {
  new Counter({
    name: 'debros_events_total',
    help: 'Events since the process started, by group and name as in /debug/vars',
    labelNames: ['group', 'name'],
    registers: [registry],
    collect() {
      this.reset()
      for (const [group, counts] of Object.entries(counters.toJSON())) {
        for (const [name, count] of Object.entries(counts)) this.inc({ group, name }, count)
      }
    },
  })
}

/** Each thread reports its own part of the account, and the parts are summed. */
function addCallerMemory(registry: Registry): void {
  const [name, help, { counts }] = ['debros_caller_memory', 'Memory held for callers, by use', callerMemory]
  function collect(this: Gauge): void {
    for (const use of MEMORY_USES) this.set({ use }, callerMemory.status.uses.get(use) ?? 0)
  }
  new Gauge({ name: `${name}_held_bytes`, help, labelNames: ['use'], registers: [registry], collect })
  addGauge(registry, `${name}_waiting`, 'Requests waiting for memory', () => callerMemory.status.waiting)
  addTotal(registry, `${name}_waits_total`, 'Waits for memory', () => counts.waits)
  addTotal(registry, `${name}_rejections_total`, 'Waits for memory that timed out', () => counts.rejections)
  addTotal(registry, `${name}_given_way_total`, 'Stalled callers that lost memory', () => counts.givenWay)
}

/** Adds process metrics, under the standard names of the Prometheus client libraries. */
function addProcessMetrics(registry: Registry): void {
  const registers = [registry]
  addGauge(registry, 'process_resident_memory_bytes', 'Resident memory', () => process.memoryUsage.rss())
  addGauge(registry, 'debros_caller_memory_limit_bytes', 'Memory for callers', () => callerMemory.limitBytes)
  addGauge(registry, 'debros_caller_memory_used_bytes', 'Memory callers hold', () => callerMemory.usedBytes)
  const startSeconds = () => Math.round(performance.timeOrigin / 1_000)
  addGauge(registry, 'process_start_time_seconds', 'Start of the process since the epoch', startSeconds)
  addTotal(registry, 'process_cpu_seconds_total', 'CPU time of all threads', () => {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1e6
  })
  addTotal(registry, 'debros_event_loop_active_seconds_total', 'Time the main thread was busy', () => {
    return performance.eventLoopUtilization().active / 1_000
  })
  const delay = new EventLoopDelay()
  new Gauge({
    name: 'debros_event_loop_delay_seconds',
    help: 'How late timers fired in the main thread since the last scrape',
    labelNames: ['quantile'],
    registers,
    collect() {
      this.reset()
      for (const { quantile, seconds } of delay.take()) this.set({ quantile }, seconds)
    },
  })
  new Gauge({
    name: 'debros_certificate_end_timestamp_seconds',
    help: 'Expiry time of the certificates of this process, since the epoch',
    labelNames: ['file'],
    registers,
    collect() {
      this.reset()
      for (const { file, endsMs } of certificatesInUse()) this.set({ file }, endsMs / 1_000)
    },
  })
}

/** Adds up metrics in the form of {@link HttpMetrics.json}. */
export function sumOfMetrics(metrics: readonly (readonly object[])[]): Promise<readonly object[]> {
  return AggregatorRegistry.aggregate([...metrics]).getMetricsAsJSON()
}

/** Interval of the sampling timer. The histogram records the time between two of its ticks. */
const RESOLUTION_MS = 10

const QUANTILES = [0.5, 0.99, 0.999, 1] as const

/**
 * Measures the main thread's event loop delay, which every request and heartbeat incurs. Sampling starts with the first
 * scrape, so it costs nothing until then, and ends when this object is garbage-collected.
 */
export class EventLoopDelay {
  #histogram: ReturnType<typeof monitorEventLoopDelay> | undefined

  /** Returns quantiles of the delay since the last call. The first call starts sampling, and returns an empty list. */
  take(): readonly { readonly quantile: number; readonly seconds: number }[] {
    const histogram = this.#histogram
    if (histogram === undefined) {
      this.#histogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
      this.#histogram.enable()
      return []
    }
    if (histogram.count === 0) return []
    const delays = QUANTILES.map((quantile) => {
      const betweenMs = histogram.percentile(100 * quantile) / 1e6
      // Clamp at zero, because the tick after a late one can come early.
      return { quantile, seconds: Math.max(betweenMs - RESOLUTION_MS, 0) / 1000 }
    })
    histogram.reset()
    return delays
  }
}
