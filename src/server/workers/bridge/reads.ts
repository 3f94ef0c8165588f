/**
 * Runs reads in an I/O worker. Before reading, the worker asks the main thread for a database version (a snapshot) that
 * is fresh enough for the namespace and consistency level. The main thread also counts the reads against rate limits.
 * Reads that arrive in the meantime are batched into the next version request.
 *
 * The main thread's response may include a permit, which lets the worker serve trusted callers without asking again.
 * The permit is void as soon as a revision counter in shared memory changes. The main thread bumps that counter before
 * it acknowledges a write, which ensures read-your-writes.
 *
 * Without a permit, if the only waiting read is from a trusted caller, it runs speculatively on the previous version
 * while the request is in flight. Its result is used only if the main thread admits the read and the version has not
 * changed.
 */

import { LOOKUP_PERMIT_MS, type LookupCaller, type LookupLevel } from '../../../api/index.ts'
import type { Counters, Remote } from '../../../base/index.ts'
import {
  type BudgetedRead,
  BudgetedReader,
  type BudgetedReaderInit,
  type SqlResult,
  type VersionUpdate,
} from '../../../sql/index.ts'
import type { Bridge } from './bridge.ts'

/**
 * The maximum number of in-flight requests to the main thread for a database version (a snapshot to read), per
 * consistency level and namespace.
 */
const REQUESTS_MAX = 2
/**
 * The total time that a worker spends on untrusted callers' reads in one batch. Once it is used up, their remaining
 * reads go to the reader pool, which schedules them fairly.
 */
const UNTRUSTED_MS = 10
/**
 * The cleanup interval. Cleanup evicts idle read groups, and moves an idle reader to a newer database version, because
 * its old version would pin memory.
 */
const CLEANUP_MS = 5_000

interface Opened {
  readonly share: Remote<ReturnType<Bridge['lookups']>>
  readonly reader: BudgetedReader
  readonly revision: Int32Array
}

/**
 * The outcome of trying a read in this worker. If `results` is absent, the main thread must serve the read. `isCounted`
 * means that it was already charged to the rate limits.
 */
export interface ReadAttempt {
  readonly results?: readonly SqlResult[] | undefined
  readonly isCounted?: boolean
}

interface Waiting {
  readonly read: BudgetedRead
  readonly caller: LookupCaller
  readonly approval: string | undefined
  readonly resolve: (attempt: ReadAttempt) => void
}

/**
 * Reads with the same consistency level and namespace. They are batched, so that one request to the main thread obtains
 * a database version for all that are waiting.
 */
interface Group {
  readonly level: LookupLevel
  readonly namespace: string
  waiting: Waiting[]
  requests: number
  isIdle: boolean
  /**
   * Whether it is worth running a read speculatively, before the main thread has responded to the version request. True
   * if the last response admitted a trusted caller, left the database version unchanged, and included no permit (which
   * would make asking unnecessary).
   */
  isPredictable?: boolean
  permit?: { readonly revision: number | undefined; readonly stamp: number; readonly endsMs: number }
}

interface Speculation {
  readonly stamp: number
  readonly scheduled: NodeJS.Immediate
  attempt?: ReadAttempt | undefined
}

export class WorkerReads {
  readonly #bridge: Remote<Bridge>
  readonly #counters: Counters
  readonly #groups = new Map<string, Group>()
  /** Usage not yet reported to the main thread, by namespace. */
  readonly #usage = new Map<string, { requests: number; readTimeMs: number }>()
  #opened: Opened | undefined
  #opening: Promise<void> | undefined
  #cleanupTimer: NodeJS.Timeout | undefined
  /** The node name that responses report as having served the read. */
  servedBy = ''

  constructor(bridge: Remote<Bridge>, counters: Counters) {
    this.#bridge = bridge
    this.#counters = counters
  }

  /** Tries to run a read in this worker. The read must already be authorized. */
  attempt(
    level: LookupLevel,
    read: BudgetedRead,
    caller: LookupCaller,
    approval?: string,
  ): ReadAttempt | Promise<ReadAttempt> {
    const opened = this.#opened
    if (opened === undefined) {
      this.#opening ??= this.#open()
      return this.#opening.then(
        () => this.attempt(level, read, caller, approval),
        () => ({}), // no local reader, so fall back to the main thread
      )
    }
    if (!opened.reader.accepts(read)) return {}
    const group = this.#groupOf(level, read.namespace)
    group.isIdle = false
    // Batch the reads of one event loop iteration. They share a version request and run back to back, which keeps
    // SQLite hot in the CPU caches.
    if (group.waiting.length === 0) setImmediate(() => void this.#serve(opened, group))
    return new Promise((settle) => {
      const resolve = (attempt: ReadAttempt): void => {
        if (attempt.results !== undefined) this.#counters.add('http', 'lookups')
        settle(attempt)
      }
      group.waiting.push({ read, caller, approval, resolve })
    })
  }

  /** Call this when the thread no longer serves the port. */
  close(): void {
    clearInterval(this.#cleanupTimer)
  }

  async #open(): Promise<void> {
    const share = await this.#bridge.open('lookups', undefined)
    const { init, revision } = await share.call('describe', undefined)
    const opened = { share, revision, reader: new BudgetedReader(init as BudgetedReaderInit) }
    this.#opened = opened
    this.#cleanupTimer = setInterval(() => this.#cleanUp(opened).catch(() => {}), CLEANUP_MS).unref() // fails only if the node is stopping
  }

  async #cleanUp({ share, reader }: Opened): Promise<void> {
    for (const [key, group] of this.#groups) {
      if (group.isIdle) this.#groups.delete(key)
      group.isIdle = true
    }
    if (!(await share.call('isStale', undefined))) return
    const grant = await share.call('grant', { level: 'none', callers: [] })
    if (grant !== undefined) reader.move(grant.update as VersionUpdate, () => {})
  }

  #groupOf(level: LookupLevel, namespace: string): Group {
    const key = `${level} ${namespace}`
    let group = this.#groups.get(key)
    if (group === undefined) {
      group = { level, namespace, waiting: [], requests: 0, isIdle: false }
      this.#groups.set(key, group)
    }
    return group
  }

  #runIfPermitted(opened: Opened, { permit }: Group, read: BudgetedRead, caller: LookupCaller) {
    if (caller !== undefined || permit?.revision !== Atomics.load(opened.revision, 0)) return undefined
    if (performance.now() > permit.endsMs) return undefined
    return opened.reader.ifCurrent(permit.stamp, () => this.#run(opened, read, false))
  }

  async #serve(opened: Opened, group: Group): Promise<void> {
    const { level, namespace } = group
    if (group.requests >= REQUESTS_MAX) return
    const waiting = group.waiting.splice(0).filter(({ read, caller, resolve }) => {
      const permitted = this.#runIfPermitted(opened, group, read, caller)
      if (permitted !== undefined) resolve(permitted)
      return permitted === undefined
    })
    if (waiting.length === 0) return
    const endsMs = performance.now() + LOOKUP_PERMIT_MS
    let speculation: Speculation | undefined
    group.requests++
    try {
      const callers = waiting.map(({ caller }) => caller)
      const approvals = [...new Set(waiting.map(({ approval }) => approval))]
      const granting = opened.share.call('grant', { level, namespace, callers, approvals })
      speculation = this.#speculate(opened, group, waiting)
      group.isPredictable = false
      // Do not add another `await` between this one and `reader.move`, or version updates could be applied out of
      // order.
      const grant = await granting
      if (grant === undefined) return
      const update = grant.update as VersionUpdate
      this.servedBy = grant.servedBy
      const isTrusted = grant.admitted[0] === 'trusted'
      group.isPredictable =
        isTrusted && grant.permitRevision === undefined && update.stamp === group.permit?.stamp
      group.permit = { revision: grant.permitRevision, stamp: update.stamp, endsMs }
      const early = isTrusted && speculation?.stamp === update.stamp ? speculation.attempt : undefined
      opened.reader.move(update, () => {
        if (early === undefined) this.#runAll(opened, waiting, grant.admitted)
        else waiting[0]?.resolve(early)
      })
    } catch {
      // The reads fall back to the main thread, which reports the error.
    } finally {
      clearImmediate(speculation?.scheduled)
      for (const { resolve } of waiting) resolve({})
      group.requests--
      void this.#serve(opened, group)
    }
  }

  /**
   * If the only waiting read is from a trusted caller, schedules it to run speculatively while the version request is
   * in flight. Call this after requesting the version, so that the request is sent first.
   */
  #speculate(opened: Opened, group: Group, [only, other]: readonly Waiting[]): Speculation | undefined {
    if (!group.isPredictable || group.permit === undefined) return undefined
    if (only === undefined || only.caller !== undefined || other !== undefined) return undefined
    const { stamp } = group.permit
    const scheduled = setImmediate(() => {
      speculation.attempt = opened.reader.ifCurrent(stamp, () => this.#run(opened, only.read, true))
    })
    const speculation: Speculation = { stamp, scheduled }
    return speculation
  }

  #runAll(opened: Opened, waiting: readonly Waiting[], admitted: readonly (string | undefined)[]): void {
    let untrustedMs = 0
    for (const [at, { read, resolve }] of waiting.entries()) {
      if (admitted[at] === 'trusted') resolve(this.#run(opened, read, true))
      if (admitted[at] !== 'untrusted') continue
      const beganMs = performance.now()
      resolve(untrustedMs < UNTRUSTED_MS ? this.#run(opened, read, true) : { isCounted: true })
      untrustedMs += performance.now() - beganMs
    }
  }

  #run({ share, reader }: Opened, read: BudgetedRead, isCounted: boolean): ReadAttempt {
    const beganMs = performance.now()
    const results = reader.query(read)
    if (this.#usage.size === 0) setTimeout(() => this.#report(share), LOOKUP_PERMIT_MS).unref()
    const usage = this.#usage.get(read.namespace) ?? { requests: 0, readTimeMs: 0 }
    this.#usage.set(read.namespace, usage)
    if (results !== undefined && !isCounted) usage.requests++
    usage.readTimeMs += performance.now() - beganMs
    return { results, isCounted }
  }

  #report(share: Opened['share']): void {
    for (const [namespace, usage] of this.#usage) share.tell('count', { namespace, ...usage })
    this.#usage.clear()
  }
}
