/**
 * Keeps a replica in sync with the cluster: one loop subscribes to the tables, and another sends the pending writes in
 * order. Both retry after any failure, until the replica is closed.
 */
import type { ClusterSide, DeviceWrite, ReplicaRequest } from '../../../api/index.ts'
import {
  Backoff,
  DebrosError,
  errorMessage,
  hasErrorCode,
  sqlCodesFor,
  toError,
  Waker,
} from '../../../base/index.ts'
import { threadEnded } from '../channel-calls.ts'
import type { ReplicaState, Touched } from './replica-state.ts'
import { REGISTRATION, type ReplicaWrite } from './write-queue.ts'

interface ReplicaSyncInit {
  readonly state: ReplicaState
  readonly cluster: ClusterSide
  readonly onUpdate: (touched: Touched) => void
  readonly onStatus: () => void
  /** Sleeps for `ms`, and rejects if the signal aborts. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
  /** Returns a random number from 0 to 1, for backoff jitter. @default Math.random */
  readonly random?: () => number
}

const BACKOFF = { delayMs: 500, delayMaxMs: 15_000 }
/** Limits of one upload. A larger write is sent alone. */
const UPLOAD = { writes: 200, bytes: 256 * 1024 } as const

/** Matches error codes that blame the caller or the connection, and so do not mean that the write is invalid. */
const CONNECTION_ERROR = /^(?:AUTH|NOT_AUTHORIZED|CLIENT|PEER|RPC|CALL|REPLICA|NODE|RAFT)/
/** The abort reason for a deliberate resubscription, during which the replica still counts as connected. */
const REFRESH = new DebrosError('CALL_ABORTED', 'the local replica subscribes again')

export class ReplicaSync {
  readonly #init: ReplicaSyncInit
  readonly #lifetime = new AbortController()
  /** Ends the current subscription. */
  #subscription = new AbortController()
  /** Aborted to end the current backoff early, when there is reason to think that a retry will now succeed. */
  #backoff = new AbortController()
  #isLive = false
  /** The cluster has applied or rejected all writes up to this number. The outcomes arrive through the feed. */
  #decidedThrough = 0
  /**
   * Counts catch-ups, to detect stale responses: a response from before a catch-up may acknowledge writes that a
   * cluster restore has since undone.
   */
  #reloads = 0
  #problem: Error | undefined
  #sideProblem: Error | undefined
  #sendProblem: Error | undefined
  #isSending = false
  /**
   * Subscription sequence numbers: the current subscription, the last to have caught up, and the one that {@link
   * refresh} awaits.
   */
  readonly #rounds = { current: 0, caughtUp: 0, wanted: 0 }
  readonly #waker = new Waker()
  #ended: Promise<unknown> | undefined

  constructor(init: ReplicaSyncInit) {
    this.#init = init
  }

  start(): void {
    this.#ended = Promise.all([this.#subscribe(), this.#send()])
  }

  async close(): Promise<void> {
    this.#lifetime.abort(threadEnded()) // the error's outcome is `unknown`: writes may be in flight
    this.#subscription.abort(this.#lifetime.signal.reason)
    this.#waker.wake()
    await this.#ended
  }

  /** Whether the replica has caught up and is receiving changes. */
  get isLive(): boolean {
    return this.#isLive
  }

  /** Why the replica is not live, or why writes do not get through. */
  get problem(): Error | undefined {
    const isDue = this.#isLive && this.#init.state.queue.waiting.length > 0
    return this.#problem ?? this.#sideProblem ?? (isDue ? this.#sendProblem : undefined)
  }

  /** Whether a call with writes is in progress. */
  get isSending(): boolean {
    return this.#isSending
  }

  /**
   * Requests a new subscription, after any download in progress. Returns a predicate that becomes true once the replica
   * has everything that the cluster had committed at the time of this call. Resubscribing guarantees this, because
   * every subscription starts with a linearizable read.
   */
  refresh(): () => boolean {
    const rounds = this.#rounds
    const wanted = rounds.current + 1
    rounds.wanted = wanted
    if (rounds.caughtUp === rounds.current) this.#subscription.abort(REFRESH)
    this.retryNow()
    return () => rounds.caughtUp >= wanted
  }

  /** Call this when there are writes to send. */
  wake(): void {
    this.#waker.wake()
  }

  /** Ends the subscription, so that a new one begins. */
  resubscribe(): void {
    this.#isLive = false
    this.#problem = undefined
    this.#sideProblem = undefined
    this.#subscription.abort()
    this.retryNow()
  }

  /** Call this when the network may be back. */
  retryNow(): void {
    this.#backoff.abort()
    this.#backoff = new AbortController()
  }

  async #subscribe(): Promise<void> {
    const { state, onStatus } = this.#init
    const backoff = new Backoff({ ...BACKOFF, random: this.#init.random })
    let how: Parameters<ReplicaState['request']>[0] = {}
    while (!this.#lifetime.signal.aborted) {
      this.#subscription = new AbortController()
      this.#rounds.current++
      let next: typeof how = {}
      let isExpected = false
      const rows = state.status.progress?.rows ?? 0
      try {
        const isReset = await this.#subscribeOnce(state.request(how))
        if (isReset) next = { isCompared: true }
        isExpected = isReset && how.isCompared !== true
      } catch (error) {
        if (hasErrorCode(error, 'REPLICA_DIFFERS'))
          next = how.isCompared ? { isNew: true } : { isCompared: true }
        else if ((state.status.progress?.rows ?? 0) > rows) backoff.reset() // the download made progress
        if (hasErrorCode(error, 'DEVICE_TAKEN')) this.#renew(error)
        if (!this.#subscription.signal.aborted) this.#problem = toError(error)
      }
      if (this.#isLive && state.hasAllTables) backoff.reset()
      this.#isLive &&= this.#subscription.signal.reason === REFRESH
      how = next
      onStatus()
      if (!isExpected && !this.#subscription.signal.aborted) await this.#pause(backoff.next())
    }
  }

  /** Runs one subscription until it ends. Returns true if the next one must sync by comparing digests. */
  async #subscribeOnce(request: ReplicaRequest): Promise<boolean> {
    const over = new AbortController()
    const signal = AbortSignal.any([this.#subscription.signal, over.signal])
    try {
      const isReset = await this.#follow(request, signal, (error) => over.abort(error))
      over.signal.throwIfAborted()
      return isReset
    } catch (error) {
      throw over.signal.reason ?? error
    } finally {
      over.abort(REFRESH)
      this.#sideProblem = undefined
    }
  }

  /**
   * Fetches the next missing tables through a second subscription (a side load), and then resubscribes to merge them
   * into the main subscription.
   */
  async #loadSide(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff({ ...BACKOFF, random: this.#init.random })
    while (!signal.aborted) {
      try {
        return await this.#loadSideOnce(signal)
      } catch (error) {
        // Report a failed download of missing tables without rethrowing, so that the other tables keep syncing. Aborts
        // and failures of the replica itself are rethrown.
        if (signal.aborted || !(error instanceof DebrosError) || error.code.startsWith('REPLICA')) throw error
        this.#sideProblem = error
        this.#init.onStatus()
        await this.#pause(backoff.next())
      }
    }
  }

  async #loadSideOnce(signal: AbortSignal): Promise<void> {
    const { state, cluster, onStatus } = this.#init
    const request = state.sideRequest()
    for await (const event of request === undefined ? [] : cluster.follow(request, { signal })) {
      if (signal.aborted || event.type === 'reset' || event.type === 'changes') break
      state.receiveSide(event)
      this.#sideProblem = undefined
      if (event.type === 'live') break
      onStatus()
    }
    if (!signal.aborted) this.#subscription.abort(REFRESH)
  }

  async #follow(
    request: ReplicaRequest,
    signal: AbortSignal,
    fail: (error: unknown) => void,
  ): Promise<boolean> {
    const { state, cluster, onUpdate } = this.#init
    let isLoading = false
    const { device } = state.queue
    const rounds = this.#rounds
    for await (const event of cluster.follow(request, { signal })) {
      if (signal.aborted) return false
      if (event.type === 'reset' || state.isBlocked(event)) return true
      const touched = state.receive(event)
      this.#problem = undefined
      if (state.queue.device !== device) this.resubscribe()
      else if (event.type === 'live') {
        if (!this.#isLive) this.retryNow() // pending writes need not wait out their backoff
        this.#isLive = true
        // Take the number of the last applied or rejected write from the `live` event, which is accurate even after a
        // restore. Replayed `changes` events carry outdated numbers.
        this.#decidedThrough = state.device.last
        if (touched === 'all') this.#reloads++
        if (state.hasAllTables) {
          rounds.caughtUp = rounds.current
          if (rounds.wanted > rounds.current) this.#subscription.abort(REFRESH)
        } else if (!isLoading) {
          isLoading = true
          this.#loadSide(signal).catch(fail)
        }
      }
      onUpdate(touched)
      this.wake()
      if (signal.aborted) return false
    }
    return false
  }

  async #send(): Promise<void> {
    const { state, onStatus, onUpdate } = this.#init
    const { signal } = this.#lifetime
    const { queue } = state
    const backoff = new Backoff({ ...BACKOFF, random: this.#init.random })
    /** After the cluster rejects an upload, its writes are resent one at a time. This counts how many are left. */
    let alone = 0
    /**
     * The limit of the next upload. A retry must not add writes, because an interrupted upload only resumes if it is
     * identical.
     */
    let writesMax: number = UPLOAD.writes
    while (!signal.aborted) {
      const upload = this.#isLive ? this.#nextWrites(alone > 0 ? 1 : writesMax) : []
      const last = upload.at(-1)?.number ?? 0
      if (last === 0) {
        await this.#woken()
        continue
      }
      const [{ device }, reloads] = [queue, this.#reloads]
      try {
        await this.#write(upload, last)
        if (queue.device !== device) continue
        if (this.#reloads === reloads) this.#decidedThrough = Math.max(this.#decidedThrough, last)
        alone = Math.max(0, alone - 1)
        backoff.reset()
        writesMax = UPLOAD.writes
      } catch (error) {
        if (signal.aborted) return
        if (queue.device !== device) continue
        if (hasErrorCode(error, 'DEVICE_UNKNOWN') || hasErrorCode(error, 'DEVICE_TAKEN')) {
          this.#renew(error)
          continue
        }
        if (hasErrorCode(error, 'DEVICE_GAP'))
          this.#subscription.abort() // resubscribe, to learn which writes the cluster has
        else if (isUnapplied(error) && !error.retryable && isWriteError(error.code) && last > REGISTRATION) {
          const { code, message, details } = error
          const codes = sqlCodesFor(code, message, details)
          if (upload.length === 1) onUpdate(state.reject(last, { kind: 'refused', code, message, ...codes }))
          else alone = upload.length
          continue
        }
        writesMax = upload.length
        this.#sendProblem = toError(error)
        onStatus()
        await this.#pause(backoff.next())
      }
    }
  }

  async #write(writes: readonly DeviceWrite[], last: number): Promise<void> {
    const { state, cluster, onStatus } = this.#init
    const { device, known, sentThrough } = state.queue
    this.#isSending = true
    try {
      await state.queue.sending(last)
      await cluster.write({ device, known, writes }, { signal: this.#lifetime.signal })
      this.#sendProblem = undefined
    } catch (error) {
      const isUnsent = isUnapplied(error) && state.queue.device === device && sentThrough < last
      if (isUnsent) state.queue.notSent(sentThrough)
      throw error
    } finally {
      this.#isSending = false
      onStatus()
    }
  }

  /** The next writes to send. An unregistered sync client sends only its registration. */
  #nextWrites(writesMax: number): readonly DeviceWrite[] {
    const { state } = this.#init
    const { waiting, sentThrough } = state.queue
    // If any ordinary write has been sent, this client must be registered, because writes wait until the registration
    // is confirmed.
    const registered = sentThrough > REGISTRATION ? REGISTRATION : 0
    let before = Math.max(state.device.last, this.#decidedThrough, registered)
    const due = waiting.filter(({ number }) => number > before)
    if (due.length === 0) return []
    if (before < REGISTRATION) {
      return [{ number: REGISTRATION, timeMs: Date.now(), seed: new Uint8Array(16), statements: [] }]
    }
    const upload: DeviceWrite[] = []
    let bytes = 0
    for (const write of due) {
      bytes += write.bytes
      if (upload.length >= writesMax || (upload.length > 0 && bytes > UPLOAD.bytes)) break
      upload.push(toSend(write, before))
      before = write.number
    }
    return upload
  }

  #renew(error: unknown): void {
    const { state, onUpdate } = this.#init
    onUpdate(state.renew(errorMessage(error), { mayBeRestored: hasErrorCode(error, 'DEVICE_UNKNOWN') }))
    this.resubscribe()
  }

  async #woken(): Promise<void> {
    if (!this.#lifetime.signal.aborted) await this.#waker.next()
  }

  async #pause(ms: number): Promise<void> {
    const { sleep } = this.#init
    try {
      await sleep(ms, AbortSignal.any([this.#lifetime.signal, this.#backoff.signal]))
    } catch {
      // The sleep was aborted, either to retry now or to shut down.
    }
  }
}

function toSend({ number, timeMs, seed, statements, effects }: ReplicaWrite, before: number): DeviceWrite {
  return { number, timeMs, seed, statements, effects, ...(before !== number - 1 && { after: before }) }
}

function isUnapplied(error: unknown): error is DebrosError {
  return error instanceof DebrosError && error.outcome === 'not-applied'
}

function isWriteError(code: string): boolean {
  return code.endsWith('_TOO_LARGE') || !CONNECTION_ERROR.test(code)
}
