/**
 * In an I/O worker: runs point reads locally, once the main thread has served the same query quickly. It only asks which
 * version of the databases is fresh enough for the read's level and namespace. Reads that arrive while such a request is
 * pending share the next one, which also counts them against the namespace's request rate.
 */

import type { LookupCaller, LookupLevel } from '../../../api/index.ts'
import { assert, type Counters, type Remote } from '../../../base/index.ts'
import {
  type PointRead,
  type SqlResult,
  WorkerPointReads,
  type WorkerPointReadsInit,
} from '../../../sql/index.ts'
import type { ReadCost } from '../../../sql/portable/index.ts'
import type { Bridge, WantedVersion } from './bridge.ts'

/** Pending version requests per read level and namespace. */
const QUESTIONS_MAX = 2
/** How long reads go to the main thread after it could not name a version. */
const ELSEWHERE_MS = 100
/** How often to bring an idle thread up to date, which would otherwise keep memory that is no longer used. */
const TEND_MS = 5_000

type Share = Remote<ReturnType<Bridge['lookups']>>

/** The reads of one level and namespace. */
interface Group {
  readonly wanted: WantedVersion
  /** Reads that wait for the next version request. */
  waiting: Waiting[]
  questions: number
  elsewhereUntilMs: number
}

interface Waiting {
  readonly caller: LookupCaller
  /** Called with false if the main thread has to answer. Otherwise, the version is there during the call. */
  readonly settle: (isAdmitted: boolean) => void
}

export class BridgedPointReads {
  readonly #bridge: Remote<Bridge>
  readonly #counters: Counters
  /** Idle groups are dropped periodically. */
  readonly #groups = new Map<string, Group>()
  #opened: { readonly share: Share; readonly reads: WorkerPointReads } | undefined
  #isOpening = false
  #tending: NodeJS.Timeout | undefined

  constructor(bridge: Remote<Bridge>, counters: Counters) {
    this.#bridge = bridge
    this.#counters = counters
  }

  /** Returns or resolves with undefined if the main thread has to answer. */
  lookUp(level: LookupLevel, read: PointRead): Promise<readonly SqlResult[] | undefined> | undefined {
    const reads = this.#opened?.reads
    if (reads?.knows(read) !== true) return undefined
    const wanted = { level, namespace: read.namespace }
    const key = `${level} ${read.namespace}`
    const asked: Group = this.#groups.get(key) ?? { wanted, waiting: [], questions: 0, elsewhereUntilMs: 0 }
    this.#groups.set(key, asked)
    if (performance.now() < asked.elsewhereUntilMs) return undefined
    // All reads of one turn of the event loop share a request.
    if (asked.waiting.length === 0) setImmediate(() => this.#askFor(asked))
    return new Promise((resolve) => {
      const settle = (isAdmitted: boolean): void => {
        const results = isAdmitted ? reads.answer(read) : undefined
        if (results !== undefined) this.#counters.add('http', 'lookups')
        resolve(results)
      }
      const { caller } = read.options
      asked.waiting.push({ caller: caller !== undefined && { id: caller.id }, settle })
    })
  }

  /** Call this when the main thread has answered a query with rows. */
  answered(read: PointRead, took: ReadCost): void {
    this.#opened?.reads.answered(read, took)
    if (this.#isOpening) return
    this.#isOpening = true
    this.#open().catch(() => {
      this.#isOpening = false // the next response tries again
    })
  }

  /** Call this when the thread no longer serves the port. */
  close(): void {
    clearInterval(this.#tending)
  }

  async #open(): Promise<void> {
    const share = await this.#bridge.open('lookups', undefined)
    const init = (await share.call('init', undefined)) as WorkerPointReadsInit
    const reads = new WorkerPointReads(
      {
        ask: async (namespace, statements) => {
          const { results, version } = await share.call('read', { namespace, statements })
          this.#move(version)
          return results
        },
      },
      init,
    )
    this.#opened = { share, reads }
    const update = (): Promise<void> => this.#withVersion({ level: 'none' }, () => {})
    const tend = async (): Promise<void> => {
      for (const [key, { questions }] of this.#groups) if (questions === 0) this.#groups.delete(key)
      if (await share.call('isStale', undefined)) await update()
    }
    this.#tending = setInterval(() => void tend(), TEND_MS).unref()
    await update() // it has to know a version before it can examine queries
  }

  #askFor(asked: Group): void {
    if (asked.questions >= QUESTIONS_MAX || asked.waiting.length === 0) return
    const { waiting } = asked
    asked.waiting = []
    asked.questions++
    const callers = waiting.map(({ caller }) => caller)
    void this.#withVersion({ ...asked.wanted, callers }, (admitted) => {
      assert(asked.questions > 0, 'each version request is settled once')
      asked.questions--
      if (admitted === undefined) asked.elsewhereUntilMs = performance.now() + ELSEWHERE_MS
      for (const [i, { settle }] of waiting.entries()) settle(admitted?.[i] === true)
      this.#askFor(asked)
    })
  }

  async #withVersion(wanted: WantedVersion, read: (admitted?: readonly boolean[]) => void): Promise<void> {
    const { version, admitted } = (await this.#opened?.share.call('version', wanted)) ?? {}
    this.#move(version)
    read(admitted)
  }

  /** Call this for every version, right after awaiting its response, so that they stay in order. */
  #move(version: unknown): void {
    if (version !== undefined) this.#opened?.reads.move(version as Parameters<WorkerPointReads['move']>[0])
  }
}
