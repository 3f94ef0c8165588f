/**
 * The client's distributed locks (see `src/api/lock-queue.ts`). A ticket is renewed in the background, from when it joins
 * the queue until it is released.
 */
import { hasKey, LOCK_TTL_MS, LockQueue } from '../../api/index.ts'
import { assert, DebrosError, hasErrorCode, randomRequestId, timerMs } from '../../base/index.ts'
import type { KvEntry } from '../../kv/index.ts'
import { RemoteStorage } from './network-storage.ts'
import type { NetworkCallOptions, ServiceContext } from './service-call.ts'

export interface NetworkLockOptions extends NetworkCallOptions {
  /** How long the lock stays held after its holder disappears. At least 1,000. @default 15_000 */
  readonly ttlMs?: number | undefined
  /**
   * How long to wait for the lock. 0: acquire it only if it is free. If the cluster does not respond, the client
   * retries for at least 5 seconds. @default `timeoutMs`, or else no limit
   */
  readonly waitMs?: number | undefined
}

export interface NetworkLock extends AsyncDisposable {
  readonly name: string
  /**
   * The fencing token, larger than that of every previous holder. Send it with every change, and have the protected
   * resource reject tokens smaller than the largest it has seen: a paused holder may not know that it has lost the
   * lock.
   */
  readonly token: number
  /** Aborted when the lock is released or lost. If it is lost, the reason is `LOCK_LOST`. */
  readonly signal: AbortSignal
  /** How long the lock is guaranteed to stay held, even if no node is reachable. 0 or less: it may be lost. */
  readonly leftMs: number
  release(): Promise<void>
}

export interface NetworkLocks {
  /** Rejects with `LOCK_TAKEN` after `waitMs`, and with `LOCK_QUEUE_FULL` if too many callers wait. */
  acquire(name: string, options?: NetworkLockOptions): Promise<NetworkLock>
  /**
   * Runs `task` while holding the lock, then releases it. Rejects with `LOCK_LOST` if the lock did not last until the
   * task returned.
   */
  hold<T>(name: string, task: (lock: NetworkLock) => Promise<T>, options?: NetworkLockOptions): Promise<T>
}

const EMPTY = new Uint8Array()
const GONE = 'it has expired, or was revoked by a restore'
/** How long a client that disconnects tries to release its locks. */
const RELEASE_MS = 2_000
/** The minimum time spent trying to reach the cluster, even with a shorter `waitMs`. It covers most elections. */
const REACH_MS = 5_000
/** How many times per TTL a ticket (an entry in a lock's queue) is renewed. */
const BEATS = 3
/**
 * Each renewal attempt times out after the TTL divided by this number, and the client then fails over. An unresponsive
 * node must be abandoned quickly, because `debros lock` stops its command when only a quarter of the TTL is left.
 */
const ATTEMPTS_PER_TTL = 6
/** How often a holder checks that its ticket has not been revoked. */
const CHECK_MS = 1_000
/** How long one call waits for a change before the queue is read again. */
const WATCH_MS = 30_000

export class StreamLocks implements NetworkLocks {
  readonly #context: ServiceContext
  readonly #tickets: Set<Ticket>

  /** `tickets`: the client's active tickets, which are released when it disconnects. */
  constructor(context: ServiceContext, tickets: Set<Ticket>) {
    this.#context = context
    this.#tickets = tickets
  }

  async hold<T>(
    name: string,
    task: (lock: NetworkLock) => Promise<T>,
    options?: NetworkLockOptions,
  ): Promise<T> {
    // Use try/finally, because Safari supports neither `await using` nor `Symbol.asyncDispose`.
    const lock = await this.acquire(name, options)
    try {
      const result = await task(lock)
      // After a pause of the process, the time can be up before the signal is aborted.
      const { aborted, reason } = lock.signal
      if (aborted ? !hasErrorCode(reason, 'LOCK_LOST') : lock.leftMs > 0) return result
      const message = `the lock "${name}" was lost before its task ended, so another holder may have run meanwhile; check the task's effects, and stop it when \`signal\` aborts`
      throw new DebrosError('LOCK_LOST', message, { outcome: 'unknown', cause: reason })
    } finally {
      await lock.release()
    }
  }

  async acquire(name: string, options: NetworkLockOptions = {}): Promise<NetworkLock> {
    const { signal, ttlMs = LOCK_TTL_MS.default, waitMs = options.timeoutMs ?? Infinity } = options
    if (name === '') throw new DebrosError('REQUEST_INVALID', 'a lock needs a name')
    if (!Number.isInteger(ttlMs) || ttlMs < LOCK_TTL_MS.min) {
      throw new DebrosError(
        'REQUEST_INVALID',
        `a lock needs a ttlMs of at least ${LOCK_TTL_MS.min}, not ${ttlMs}`,
      )
    }
    const { namespace = this.#context.namespace } = options
    // Exempt lock calls from the limit on calls in flight, so that a backlog of application writes cannot delay
    // renewals until the lock expires.
    const timeoutMs = Math.min(this.#context.timeoutMs, Math.max(waitMs, REACH_MS))
    const context = { ...this.#context, namespace, timeoutMs, bypassesWindow: true }
    const storage = new RemoteStorage(context)
    const keeper = new RemoteStorage({ ...context, patienceMs: ttlMs / ATTEMPTS_PER_TTL })
    const abortable = signal && { signal }
    const queue = new LockQueue(name, {
      list: (page) => storage.list({ ...page, ...abortable }),
      changed: (key, revision, timeoutMs) => storage.changed(key, revision, { timeoutMs, ...abortable }),
    })
    const deadlineMs = performance.now() + waitMs
    for (;;) {
      const ticket = new Ticket({ storage, keeper, queue, ttlMs }, this.#tickets)
      try {
        await ticket.take(signal)
        if (
          await queue.waitForTurn({ isOwn: (entry) => ticket.is(entry), deadlineMs, intervalMs: WATCH_MS })
        ) {
          ticket.watch()
          return ticket
        }
      } catch (error) {
        void ticket.release()
        throw error
      }
      // The ticket has expired, for example while this process was paused, or a restore has revoked it.
      void ticket.release()
    }
  }
}

interface TicketInit {
  readonly storage: RemoteStorage
  /** The key-value client used for renewals, which fails over to another node sooner. */
  readonly keeper: RemoteStorage
  readonly queue: LockQueue
  readonly ttlMs: number
}

/** An entry in a lock's queue. Once it reaches the front, it represents the held lock. */
export class Ticket implements NetworkLock {
  readonly name: string
  readonly #key: Uint8Array
  readonly #init: TicketInit
  readonly #tickets: Set<Ticket>
  readonly #ended = new AbortController()
  token = 0
  /** The earliest time at which the ticket could expire. To be safe, its TTL is counted from when the request was sent. */
  #untilMs = 0
  #timer: ReturnType<typeof setTimeout> | undefined
  #checkTimer: ReturnType<typeof setTimeout> | undefined
  #released: Promise<void> | undefined

  constructor(init: TicketInit, tickets: Set<Ticket>) {
    this.name = init.queue.name
    this.#key = init.queue.keyOf(randomRequestId())
    this.#init = init
    this.#tickets = tickets
  }

  get signal(): AbortSignal {
    return this.#ended.signal
  }

  get leftMs(): number {
    return this.#ended.signal.aborted ? 0 : this.#untilMs - performance.now()
  }

  /** Whether this entry of the queue is the ticket, and still valid. */
  is(entry: KvEntry): boolean {
    return entry.revision === this.token && hasKey(this.#key)(entry) && !this.signal.aborted
  }

  async take(signal: AbortSignal | undefined): Promise<void> {
    const { storage, ttlMs } = this.#init
    this.#tickets.add(this)
    const askedMs = performance.now()
    const result = await storage.put(this.#key, EMPTY, { ttlMs, ...(signal && { signal }) })
    assert(result.kind === 'applied', 'an unconditional write is always applied')
    this.token = result.revision
    this.#untilMs = askedMs + ttlMs
    this.#wait(ttlMs / BEATS)
  }

  #wait(ms: number): void {
    if (this.#ended.signal.aborted) return
    this.#timer = inBackground(() => void this.#renew(), Math.min(ms, this.leftMs))
  }

  /**
   * Notices a revoked ticket sooner than the next renewal, which may be weeks away. It polls, because a pending call to
   * `changed` would keep the process running.
   */
  watch(): void {
    const check = async (): Promise<void> => {
      try {
        const entry = await this.#init.storage.get(this.#key, { signal: this.signal })
        if (entry?.revision !== this.token) this.#lose(GONE)
      } catch {
        // The renewals decide whether an unreachable cluster costs the lock.
      }
      this.watch()
    }
    if (!this.signal.aborted) this.#checkTimer = inBackground(() => void check(), CHECK_MS)
  }

  /** Renews the ticket periodically. The lock is lost if no renewal succeeds before the ticket expires. */
  async #renew(): Promise<void> {
    const { keeper, queue, ttlMs } = this.#init
    const askedMs = performance.now()
    const leftMs = Math.floor(this.leftMs)
    if (leftMs <= 0) {
      this.#lose('its holder did not reach the cluster in time')
      return
    }
    const expiry = setTimeout(() => this.#lose('no node responded in time'), timerMs(leftMs))
    try {
      const renewal = queue.renewal({ key: this.#key, revision: this.token }, ttlMs)
      const { kind } = await keeper.batch(renewal, { timeoutMs: leftMs, signal: this.signal })
      if (kind !== 'applied') this.#lose(GONE)
      else this.#untilMs = askedMs + ttlMs
    } catch {
      // The renewal is retried until the ticket expires.
    } finally {
      clearTimeout(expiry)
    }
    this.#wait(Math.min(ttlMs / BEATS, Math.max(0, this.leftMs / 2)))
  }

  #lose(why: string): void {
    if (this.#ended.signal.aborted) return
    this.#ended.abort(new DebrosError('LOCK_LOST', `the lock "${this.name}" is lost: ${why}`))
    void this.release()
  }

  /** Deletes the ticket. Never rejects: if no node can be reached, the ticket expires by its TTL. */
  release(): Promise<void> {
    this.#released ??= this.#end()
    return this.#released
  }

  async #end(): Promise<void> {
    clearTimeout(this.#timer)
    clearTimeout(this.#checkTimer)
    this.#ended.abort(new DebrosError('LOCK_RELEASED', `the lock "${this.name}" was released`))
    const { storage, ttlMs } = this.#init
    await storage.delete(this.#key, { timeoutMs: ttlMs }).catch(() => {})
    this.#tickets.delete(this)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }
}

/** Starts a timer that does not keep the process running, so that a forgotten lock does not either. */
function inBackground(run: () => void, ms: number): ReturnType<typeof setTimeout> {
  const timer = setTimeout(run, timerMs(ms))
  return typeof timer === 'object' ? timer.unref() : timer
}

/** Releases all tickets when the client disconnects. If the cluster is unreachable, they are left to expire. */
export async function releaseAll(tickets: ReadonlySet<Ticket>): Promise<void> {
  const late = Promise.withResolvers<void>()
  const timer = setTimeout(late.resolve, RELEASE_MS)
  await Promise.race([Promise.all([...tickets].map((ticket) => ticket.release())), late.promise])
  clearTimeout(timer)
}
