/**
 * Fault-tolerant distributed locks. Each caller stores a ticket, which is a key with a TTL, and keeps renewing it. The
 * oldest ticket holds the lock. Every other caller waits for the preceding ticket to disappear, so the queue is FIFO,
 * and a release wakes only one waiter.
 *
 * A ticket's revision is its fencing token. Tickets are served in revision order, so each holder's token is larger than
 * those of all earlier holders.
 */
import { DebrosError, hasErrorCode, randomRequestId, timerMs } from '../../base/index.ts'
import { type NetworkEntry, StreamStorage } from './network-storage.ts'
import type { NetworkCallOptions, ServiceContext } from './service-call.ts'

export interface NetworkLockOptions extends Pick<NetworkCallOptions, 'signal' | 'namespace'> {
  /** How long the lock stays held after its holder disappears. At least 1,000. @default 15_000 */
  readonly ttlMs?: number | undefined
  /**
   * How long to wait for the lock. 0: acquire it only if it is free. If the cluster does not respond, the client
   * retries for at least 5 seconds. @default no limit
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
  /** Runs `task` while holding the lock, then releases it. */
  hold<T>(name: string, task: (lock: NetworkLock) => Promise<T>, options?: NetworkLockOptions): Promise<T>
}

/**
 * The key prefix for tickets, the entries in a lock's queue. It is followed by the URL-encoded lock name and a random
 * suffix.
 */
const PREFIX = 'lock/'
/** Exists in a lock's queue while a restore revokes the lock (see `src/backup/full/locks.ts`). */
const RESTORE_BARRIER = 'restore'
const GONE = 'it has expired, or was revoked by a restore'
const TTL_MS = 15_000
const TTL_MS_MIN = 1_000
/** The maximum length of one lock's queue, including the holder. */
const LOCK_QUEUE_MAX = 1_000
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
      return await task(lock)
    } finally {
      await lock.release()
    }
  }

  async acquire(name: string, options: NetworkLockOptions = {}): Promise<NetworkLock> {
    const { signal, ttlMs = TTL_MS, waitMs = Number.POSITIVE_INFINITY } = options
    if (name === '') throw new DebrosError('REQUEST_INVALID', 'a lock needs a name')
    if (!Number.isInteger(ttlMs) || ttlMs < TTL_MS_MIN) {
      throw new DebrosError('REQUEST_INVALID', `a lock needs a ttlMs of at least ${TTL_MS_MIN}, not ${ttlMs}`)
    }
    const { namespace = this.#context.namespace } = options
    // Exempt lock calls from the limit on calls in flight, so that a backlog of application writes cannot delay
    // renewals until the lock expires.
    const timeoutMs = Math.min(this.#context.timeoutMs, Math.max(waitMs, REACH_MS))
    const context = { ...this.#context, namespace, timeoutMs, bypassesWindow: true }
    const storage = new StreamStorage(context)
    const keeper = new StreamStorage({ ...context, patienceMs: ttlMs / ATTEMPTS_PER_TTL })
    const prefix = `${PREFIX}${encodeURIComponent(name)}/`
    const deadlineMs = performance.now() + waitMs
    for (;;) {
      const ticket = new Ticket({ storage, keeper, name, prefix, ttlMs }, this.#tickets)
      try {
        await ticket.take(signal)
        if (await this.#isFirst(ticket, { storage, prefix, deadlineMs, signal })) {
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

  /** Waits until the ticket is the oldest. Resolves with false if it is gone. */
  async #isFirst(ticket: Ticket, { storage, prefix, deadlineMs, signal }: Waiting): Promise<boolean> {
    for (;;) {
      const queue: NetworkEntry[] = []
      const options = { prefix, keysOnly: true, ...(signal && { signal }) }
      for await (const entry of storage.entries(options)) queue.push(entry)
      queue.sort((a, b) => a.revision - b.revision)
      const place = queue.findIndex(({ key, revision }) => key === ticket.key && revision === ticket.token)
      if (place === -1 || ticket.signal.aborted) return false
      const before = queue[place - 1]
      if (before === undefined) return true
      if (place >= LOCK_QUEUE_MAX) {
        const message = `${LOCK_QUEUE_MAX} others wait for the lock "${ticket.name}" already`
        throw new DebrosError('LOCK_QUEUE_FULL', message, { retryable: true })
      }
      const leftMs = Math.min(deadlineMs - performance.now(), WATCH_MS)
      if (leftMs <= 0) {
        const message = `the lock "${ticket.name}" is held by somebody else`
        throw new DebrosError('LOCK_TAKEN', message, { retryable: true })
      }
      const limits = { timeoutMs: Math.ceil(leftMs), ...(signal && { signal }) }
      await storage.changed(before.key, before.revision, limits).catch((error: unknown) => {
        // After a timeout, the loop rereads the queue.
        if (!hasErrorCode(error, 'PEER_CALL_TIMEOUT') && !hasErrorCode(error, 'CALL_TIMEOUT')) throw error
      })
    }
  }
}

interface Waiting {
  readonly storage: StreamStorage
  readonly prefix: string
  readonly deadlineMs: number
  readonly signal: AbortSignal | undefined
}

interface TicketInit {
  readonly storage: StreamStorage
  /** The key-value client used for renewals, which fails over to another node sooner. */
  readonly keeper: StreamStorage
  readonly name: string
  readonly prefix: string
  readonly ttlMs: number
}

/** An entry in a lock's queue. Once it reaches the front, it represents the held lock. */
export class Ticket implements NetworkLock {
  readonly name: string
  readonly key: string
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
    this.name = init.name
    this.key = `${init.prefix}${randomRequestId()}`
    this.#init = init
    this.#tickets = tickets
  }

  get signal(): AbortSignal {
    return this.#ended.signal
  }

  get leftMs(): number {
    return this.#ended.signal.aborted ? 0 : this.#untilMs - performance.now()
  }

  async take(signal: AbortSignal | undefined): Promise<void> {
    const { storage, ttlMs } = this.#init
    this.#tickets.add(this)
    const askedMs = performance.now()
    const { revision } = await storage.set(this.key, '', { ttlMs, ...(signal && { signal }) })
    this.token = revision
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
        const entry = await this.#init.storage.entry(this.key, { signal: this.signal })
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
    const { keeper, prefix, ttlMs } = this.#init
    const askedMs = performance.now()
    const leftMs = Math.floor(this.leftMs)
    if (leftMs <= 0) {
      this.#lose('its holder did not reach the cluster in time')
      return
    }
    const expiry = setTimeout(() => this.#lose('no node responded in time'), timerMs(leftMs))
    try {
      const renewal = [
        { swap: `${prefix}${RESTORE_BARRIER}`, expected: undefined },
        { touch: this.key, revision: this.token, ttlMs },
      ]
      const { swapped } = await keeper.batch(renewal, { timeoutMs: leftMs, signal: this.signal })
      if (!swapped) this.#lose(GONE)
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
    await storage.delete(this.key, { timeoutMs: ttlMs }).catch(() => {})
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
