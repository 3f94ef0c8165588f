/**
 * Locks on an app's records. The holder writes its id into the record, rewrites the record to renew the lock, and
 * releases the lock by storing its result. Every write is a compare-and-swap. A write that fails or hangs may still be
 * applied, so only the id in the record tells the holder whether the lock is still its own.
 */
import { randomUUID } from 'node:crypto'
import type { AppRecords } from './records.ts'

// Each node measures these times on its own monotonic clock.
const RENEW_MS = 2_000
/** A holder that cannot renew stops its work after this time, which is longer than an election. */
const HOLD_MS = 12_000
/** The time that the holder of an expired lock gets to stop its work, or to store its result. */
const GRACE_MS = 4_000
const RELEASE_RETRY_MS = 1_000
const RELEASE_MS_MAX = 15 * 60_000

type Records = Pick<AppRecords, 'get' | 'swap' | 'refresh' | 'quietMs'>

export interface Lockable {
  /** The holder's id. A record that 0.3.0 left locked has `true`. */
  readonly isLocked?: boolean | string
}

export interface RecordLock {
  /** Aborted when the lock is lost. */
  readonly signal: AbortSignal
  readonly leftMs: () => number
}

/**
 * Locks the record, runs `work`, and stores its result in the record, unless another node has taken the lock over.
 * `meanwhile` is stored as an interim value while `work` runs. If this node fails or `work` rejects, the interim value
 * stays and the lock expires. Does nothing if another node holds the lock or has changed the record.
 */
export async function withLock<T extends Lockable>(
  records: Records,
  name: string,
  meanwhile: T,
  work: (lock: RecordLock) => Promise<T>,
): Promise<void> {
  const { version, value } = records.get<T>(name)
  if (value?.isLocked) {
    if (records.quietMs(name) < HOLD_MS) return
    // The holder cannot write without a quorum, so its grace begins once there is one. This swap waits for a quorum,
    // and changes nothing, because no stored record has version 0.
    await records.swap(name, 0, value)
    await sleep(GRACE_MS)
  }
  const lock = new Lock(records, name, meanwhile)
  await lock.claim(version)
  if (lock.leftMs() <= 0) return
  // A claim that waited for a quorum has used up part of its time, so the work might be stopped just after it began.
  if (lock.leftMs() < HOLD_MS - RENEW_MS) await lock.renew()
  if (lock.signal.aborted) return
  // Renewals do not wait for each other, because one whose response is lost hangs for longer than the lock lasts.
  const renewals = setInterval(() => lock.renew().catch(() => {}), RENEW_MS)
  const result = await work(lock).finally(() => clearInterval(renewals))
  await lock.release(result)
}

class Lock implements RecordLock {
  readonly #records: Records
  readonly #name: string
  readonly #meanwhile: Lockable
  readonly #id = randomUUID()
  readonly #lost = new AbortController()
  readonly signal = this.#lost.signal
  #untilMs = 0
  #expiry: NodeJS.Timeout | undefined

  constructor(records: Records, name: string, meanwhile: Lockable) {
    this.#records = records
    this.#name = name
    this.#meanwhile = meanwhile
  }

  readonly leftMs = (): number => this.#untilMs - performance.now()
  readonly #lose = (): void => this.#lost.abort(new Error('the lock was lost'))

  /** Takes or extends the lock if the record is at `version`. Time counts from the request: the response may be late. */
  async claim(version: number): Promise<void> {
    const sentMs = performance.now()
    if (!(await this.#records.swap(this.#name, version, { ...this.#meanwhile, isLocked: this.#id }))) return
    this.#untilMs = Math.max(this.#untilMs, sentMs + HOLD_MS)
    clearTimeout(this.#expiry)
    this.#expiry = setTimeout(this.#lose, Math.max(0, this.leftMs())).unref()
  }

  async renew(): Promise<void> {
    if (this.signal.aborted) return
    const version = await this.#ownVersion()
    if (version === undefined) this.#lose()
    else await this.claim(version)
  }

  /** Retries even after the lock has expired: until another node takes over, that keeps the work from running again. */
  async release(result: Lockable): Promise<void> {
    const untilMs = performance.now() + RELEASE_MS_MAX
    while (performance.now() < untilMs) {
      const retry = sleep(RELEASE_RETRY_MS)
      if (await Promise.race([this.#tryRelease(result).catch(() => false), retry])) return
      await retry
    }
    throw new Error(`the result of "${this.#name}" could not be stored`)
  }

  async #tryRelease(result: Lockable): Promise<boolean> {
    const version = await this.#ownVersion()
    if (version === undefined) return true // an earlier attempt was applied, or another node has taken over
    return await this.#records.swap(this.#name, version, { ...result, isLocked: false })
  }

  /** The record's version, if the record still names this holder. */
  async #ownVersion(): Promise<number | undefined> {
    await this.#records.refresh()
    const { version, value } = this.#records.get<Lockable>(this.#name)
    return value?.isLocked === this.#id ? version : undefined
  }
}

/** Unlike `pause`, this does not keep the process of a stopped node alive. */
function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref())
}
