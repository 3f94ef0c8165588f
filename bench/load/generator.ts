/**
 * The load generator: a separate process that sends the requests of a plan (JSON on standard input) over raw keep-alive
 * sockets, and prints a LoadResult. It is the same for every system, and uses little CPU, because it shares the machine
 * with the measured system: requests are prepared as bytes, and responses are only checked for their end, status and
 * errors.
 */
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { AnswerReader } from './answer-reader.ts'
import { Latencies } from './latencies.ts'
import { NumberedRequest } from './numbered-request.ts'
import type { LoadPlan, LoadResult } from './types.ts'

const READ_BUFFER_BYTES = 64 * 1024
/** The shares of different requests are exact within this many. */
const DRAWS = 1_000

class Connection {
  readonly #load: Load
  readonly #requests: readonly NumberedRequest[]
  readonly #reader = new AnswerReader()
  readonly #address: string
  readonly #buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES)
  #socket: Socket
  #sentAt = 0

  constructor(load: Load, address: string) {
    this.#load = load
    this.#requests = load.plan.requests.map(({ template }) => new NumberedRequest(template))
    this.#address = address
    this.#socket = this.#open()
  }

  #open(): Socket {
    const [host, port] = this.#address.split(':') as [string, string]
    const buffer = this.#buffer
    const callback = (bytes: number): boolean => {
      this.#arrived(buffer.subarray(0, bytes))
      return true
    }
    return connect({ host, port: Number(port), noDelay: true, onread: { buffer, callback } })
      .on('connect', () => this.#load.free(this))
      .on('error', (error: NodeJS.ErrnoException) => this.#load.lost(error.code ?? error.message))
      .on('end', () => this.#load.lost('connection closed'))
  }

  /** Latency is measured from `since`. */
  send(since: number): void {
    this.#sentAt = since
    const number = this.#load.nextNumber()
    this.#socket.write((this.#requests[this.#load.draw(number)] as NumberedRequest).with(number))
  }

  close(): void {
    this.#socket.destroy()
  }

  #arrived(bytes: Buffer): void {
    const verdict = this.#reader.take(bytes)
    if (verdict === undefined) return
    this.#load.answered(performance.now() - this.#sentAt, verdict, bytes)
    if (!this.#reader.wasLast) {
      this.#load.free(this)
      return
    }
    this.#socket.destroy()
    this.#socket = this.#open()
  }
}

class Load {
  readonly plan: LoadPlan
  readonly #connections: Connection[]
  readonly #latencies = new Latencies()
  readonly #kinds: Uint8Array
  readonly #done = Promise.withResolvers<void>()
  readonly #errors = new Map<string, number>()
  readonly #idle: Connection[] = []
  #firstError: string | undefined
  #number: number
  #startedAt = 0
  #warmUpDone = 0
  #startedCpu = process.cpuUsage()
  #stopped = false
  #nextDue = 0

  constructor(plan: LoadPlan) {
    this.plan = plan
    this.#number = plan.firstNumber ?? 0
    this.#kinds = shuffledKinds(plan.requests.map(({ weight }) => weight))
    this.#connections = Array.from(
      { length: plan.clients },
      (_, i) => new Connection(this, plan.addresses[i % plan.addresses.length] as string),
    )
  }

  async run(): Promise<LoadResult> {
    const { seconds, warmUpSeconds, perSecond } = this.plan
    this.#nextDue = performance.now()
    const ticks = perSecond === undefined ? undefined : setInterval(() => this.#dispatch(), 1)
    setTimeout(() => this.#startToCount(), warmUpSeconds * 1000)
    const end = setTimeout(() => this.#done.resolve(), (warmUpSeconds + seconds) * 1000)
    // If it is stopped early, it prints the results so far.
    process.once('SIGTERM', () => this.#done.resolve())
    await this.#done.promise
    clearInterval(ticks)
    clearTimeout(end)
    const result = this.#result()
    for (const connection of this.#connections) connection.close()
    return result
  }

  nextNumber(): number {
    return this.#number++
  }

  /** Chooses the request for this number. */
  draw(number: number): number {
    return this.#kinds[number % DRAWS] as number
  }

  /** Call this when a connection is free. */
  free(connection: Connection): void {
    if (this.#stopped) return
    if (this.plan.perSecond === undefined) connection.send(performance.now())
    else {
      this.#idle.push(connection)
      this.#dispatch()
    }
  }

  /**
   * Open loop: sends requests that are due. If no connection is free, a request waits for one, and the wait counts as
   * latency.
   */
  #dispatch(): void {
    const now = performance.now()
    const every = 1000 / (this.plan.perSecond as number)
    while (this.#nextDue <= now) {
      // In turn, so that no connection is idle for so long that it is closed.
      const connection = this.#idle.shift()
      if (connection === undefined) return
      connection.send(this.#nextDue)
      this.#nextDue += every
    }
  }

  answered(ms: number, verdict: string, answer: Buffer): void {
    if (verdict === '') this.#latencies.add(ms)
    else this.#failed(verdict, answer.toString('utf8', 0, 300))
  }

  /** If a system drops connections without saying so, its results show less load, and the reason. */
  lost(why: string): void {
    if (!this.#stopped) this.#failed(why, why)
  }

  #failed(why: string, text: string): void {
    this.#errors.set(why, (this.#errors.get(why) ?? 0) + 1)
    this.#firstError ??= text
  }

  #startToCount(): void {
    this.#warmUpDone = this.#latencies.count
    this.#latencies.clear()
    this.#startedAt = performance.now()
    this.#startedCpu = process.cpuUsage()
  }

  #result(): LoadResult {
    this.#stopped = true
    const seconds = (performance.now() - this.#startedAt) / 1000
    const { user, system } = process.cpuUsage(this.#startedCpu)
    return {
      seconds,
      done: this.#latencies.count,
      perSecond: this.#latencies.count / seconds,
      doneInAll: this.#warmUpDone + this.#latencies.count,
      latency: this.#latencies.summary(),
      errors: Object.fromEntries(this.#errors),
      ...(this.#firstError !== undefined && { firstError: this.#firstError }),
      generatorCpuSeconds: (user + system) / 1e6,
    }
  }
}

/** The kinds of requests by their shares, well mixed, and always in the same order. */
function shuffledKinds(weights: readonly number[]): Uint8Array {
  const total = weights.reduce((sum, weight) => sum + weight, 0)
  const kinds = new Uint8Array(DRAWS)
  const credit = weights.map(() => 0)
  for (let i = 0; i < DRAWS; i++) {
    for (const [kind, weight] of weights.entries()) credit[kind] = (credit[kind] as number) + weight / total
    const largest = credit.indexOf(Math.max(...credit))
    kinds[i] = largest
    credit[largest] = (credit[largest] as number) - 1
  }
  return kinds
}

const result = await new Load(JSON.parse(await text(process.stdin)) as LoadPlan).run()
process.stdout.write(JSON.stringify(result))
