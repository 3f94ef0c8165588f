/** The input and output of the load generator. */

/** A request in which only a number changes, so that creating the next one costs almost nothing. */
export interface RequestTemplate {
  /** The whole HTTP request, in latin1. */
  readonly text: string
  /** Position of the twelve digits, or of their base64 form. Undefined if nothing changes. */
  readonly numberAt?: number
  readonly base64?: boolean
  /** The number runs through [0, numbers). @default all numbers of twelve digits */
  readonly numbers?: number
}

export interface LoadPlan {
  /** `host:port`. Connections are spread over them evenly. */
  readonly addresses: readonly string[]
  /** Connections, each with one request at a time. */
  readonly clients: number
  readonly seconds: number
  /** Load before the measurement. */
  readonly warmUpSeconds: number
  /** One is chosen for every request, by weight. */
  readonly requests: readonly WeightedTemplate[]
  /** The first number, so that a later run writes other keys. @default 0 */
  readonly firstNumber?: number
  /**
   * Requests per second, at even intervals, whether earlier ones have been answered or not. @default each connection
   * sends the next request after the previous answer
   */
  readonly perSecond?: number
}

export interface WeightedTemplate {
  readonly template: RequestTemplate
  readonly weight: number
}

export interface LoadResult {
  /** The measured time. */
  readonly seconds: number
  /** Requests with the expected response. */
  readonly done: number
  readonly perSecond: number
  /** Like `done`, including the warm-up. */
  readonly doneInAll: number
  /** CPU time of all nodes per request, in microseconds. Undefined if it was not measured. */
  readonly cpuMicroseconds?: number
  /** Resident memory of the largest node afterwards. */
  readonly memoryMb?: number | undefined
  readonly warmUp?: WarmUp | undefined
  readonly latency: Latency
  /** Each single one, so that results can be added up. */
  readonly latencies?: readonly number[]
  /** Failed responses by type: `HTTP 503`, `"error"`, `ECONNRESET`. */
  readonly errors: Readonly<Record<string, number>>
  /** The first failed response. */
  readonly firstError?: string
  /** CPU seconds that the generator used during `seconds`. Near 1 per second, the generator is the bottleneck. */
  readonly generatorCpuSeconds: number
}

/** The load before a row's samples. */
export interface WarmUp {
  readonly seconds: number
  readonly requests: number
  /** False if the warm-up reached its time limit. */
  readonly isSteady: boolean
}

/** In milliseconds. In an open loop, measured from when the request was due. */
export interface Latency {
  readonly p50: number
  readonly p90: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}
