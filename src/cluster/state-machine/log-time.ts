import { errorMessage, type Logger } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { KvMachine, KvStamp } from '../../kv/index.ts'
import { encodeCommand } from '../codec/command-codec.ts'
import type { Consensus } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS } from '../defaults.ts'

const RETRY_MS = 100
/** Upper bound for random clock ids, small enough for them to be exact integers. */
const SOURCES = 2 ** 48

interface LogTimeComponents {
  readonly consensus: Pick<Consensus, 'isLeader' | 'propose'>
  readonly kv: Pick<KvMachine, 'clock' | 'nextExpiryMs'>
  readonly logger: Logger
}

export class LogTime {
  readonly #components: LogTimeComponents
  readonly #stamps: Stamps
  readonly #lifetime = new AbortController()
  #timer: NodeJS.Timeout | undefined
  #expiring: Promise<void> | undefined

  constructor(components: LogTimeComponents) {
    this.#components = components
    const source = 1 + Math.floor(Math.random() * (SOURCES - 1))
    this.#stamps = new Stamps({ kv: components.kv, now: () => performance.now(), source })
    this.changed()
  }

  /** Returns the log-time stamp to attach to an entry that is proposed now. */
  stamp(): KvStamp {
    return this.#stamps.next()
  }

  /** Call this when stamped entries have been applied, after a restore, and when this node becomes the leader. */
  changed(): void {
    this.#stamps.applied()
    const { dueMs } = this.#stamps
    // Add a millisecond, because timers may fire a fraction of one early.
    if (dueMs !== undefined && this.#components.consensus.isLeader) this.#wake(dueMs + 1)
  }

  async stop(): Promise<void> {
    this.#lifetime.abort()
    clearTimeout(this.#timer)
    await this.#expiring
  }

  #wake(afterMs: number): void {
    clearTimeout(this.#timer)
    if (this.#lifetime.signal.aborted) return
    this.#timer = setTimeout(() => {
      this.#expiring ??= this.#expire().finally(() => {
        this.#expiring = undefined
        this.changed()
      })
    }, afterMs)
    this.#timer.unref()
  }

  async #expire(): Promise<void> {
    const { consensus, logger } = this.#components
    const { signal } = this.#lifetime
    while (!signal.aborted && consensus.isLeader) {
      try {
        const entry = encodeCommand({ kind: 'kv-expiry', stamp: this.stamp(), timeMs: Date.now() })
        await consensus.propose(entry, { timeoutMs: DEFAULT_TIMEOUT_MS, signal })
        return
      } catch (error) {
        logger.debug({ error: errorMessage(error) }, 'expired keys were not deleted yet')
        await pause(RETRY_MS, signal)
      }
    }
  }
}

/**
 * While anything has a TTL, a timestamped entry is proposed at least this often. If all nodes restart, the time since
 * the last such entry does not count toward TTLs, so this limits how much uptime goes uncounted.
 */
const STAMP_MS_MAX = 30_000

interface StampsInit {
  readonly kv: Pick<KvMachine, 'clock' | 'nextExpiryMs'>
  /** Milliseconds on a monotonic clock. */
  readonly now: () => number
  /** Identifies this clock: a random number above 0 that differs for each process. */
  readonly source: number
}

/** Stamps the entries that this node proposes with log time (see `src/kv/machine/log-clock.ts`). */
export class Stamps {
  readonly #init: StampsInit
  /** The index of the last stamped entry that this node applied, and the local clock reading when that was noticed. */
  #seen = { seenIndex: 0, seenMs: 0 }

  constructor(init: StampsInit) {
    this.#init = init
    this.applied()
  }

  /** Returns the log-time stamp to attach to an entry that is proposed now. */
  next(): KvStamp {
    return { source: this.#init.source, readingMs: this.#now(), ...this.#seen }
  }

  /** Call this when stamped entries have been applied, and after a restore. */
  applied(): void {
    const { index = 0 } = this.#init.kv.clock ?? {}
    if (index !== this.#seen.seenIndex) this.#seen = { seenIndex: index, seenMs: this.#now() }
  }

  /** Milliseconds until a timestamped entry must be proposed to advance log time. Undefined if nothing can expire. */
  get dueMs(): number | undefined {
    const { clock, nextExpiryMs } = this.#init.kv
    if (clock === undefined || nextExpiryMs === undefined) return undefined
    const lastMs = clock.source === this.#init.source ? clock.readingMs : this.#seen.seenMs
    return Math.max(0, Math.min(nextExpiryMs - clock.timeMs, STAMP_MS_MAX) - (this.#now() - lastMs))
  }

  #now(): number {
    return Math.floor(this.#init.now())
  }
}
