/**
 * Expires the outcomes stored for request deduplication. State machines cannot decide when: they only see the
 * timestamps of log entries, which come from leaders' wall clocks and may be wrong or jump. So every node notes on its
 * monotonic clock when it applied each range of the log, and the leader proposes an entry that names the expired
 * outcomes. The leader counts only time that it has observed itself.
 *
 * These notes are persisted. Otherwise, a node that restarts often would never expire anything, and would load more
 * outcomes at each start. A reboot invalidates the notes, because it resets the monotonic clock.
 */
import { errorMessage, type Logger, SERVED_LEVEL_MIN } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'
import { readBootId } from '../../kv/index.ts'
import type { PeerBookStore } from '../../p2p/index.ts'
import { OUTCOME_LIMITS } from '../../raft/dedup/index.ts'
import { encodeCommand } from '../codec/command-codec.ts'
import type { Consensus } from '../consensus.ts'
import { DEFAULT_TIMEOUT_MS } from '../defaults.ts'
import type { NodeStateMachine } from './state-machine.ts'

const CHECK_INTERVAL_MS = 60_000

interface OutcomeExpiryComponents {
  readonly consensus: Pick<Consensus, 'isLeader' | 'propose'>
  readonly stateMachine: Pick<NodeStateMachine, 'requests' | 'featureLevel'>
  /** Persists the times at which log indexes were applied, across process restarts. */
  readonly notes: PeerBookStore
  readonly logger: Logger
  /** Identifies the current boot of the operating system. @default Linux's boot id */
  readonly bootId?: () => Promise<string | undefined>
  /** Milliseconds on a monotonic clock that all processes share. @default process.hrtime */
  readonly now?: () => number
}

interface OutcomeExpiryInit {
  /** This cluster's id. Apply times that were stored for another cluster's log are ignored. */
  readonly clusterId: string
}

interface Seen {
  readonly index: number
  readonly atMs: number
}

export class OutcomeExpiry extends BackgroundJob {
  readonly #components: OutcomeExpiryComponents
  readonly #clusterId: string
  readonly #now: () => number
  /** Samples of when log indexes were applied, oldest first. Of the expired samples, only the newest is retained. */
  #seen: Seen[] = []
  /**
   * The operating system's boot id. If it is unknown, the stored apply times are unusable, because a reboot may have
   * reset the monotonic clock since they were recorded.
   */
  #bootId: string | undefined

  constructor(components: OutcomeExpiryComponents, { clusterId }: OutcomeExpiryInit) {
    super()
    this.#components = components
    this.#clusterId = clusterId
    this.#now = components.now ?? (() => Number(process.hrtime.bigint() / 1_000_000n))
  }

  protected async run(): Promise<void> {
    await this.resume()
    // Checks immediately, because the process may exit before the first interval.
    await this.look()
    await repeat(CHECK_INTERVAL_MS, this.signal, () => this.look())
  }

  /** Loads the apply times that the previous process stored. Never rejects. */
  async resume(): Promise<void> {
    const { notes, logger, bootId = readBootId } = this.#components
    this.#bootId = await bootId()
    try {
      this.#seen = parseNotes(await notes.read(), this.#head).filter(({ atMs }) => atMs <= this.#now())
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'outcomes of requests will be kept longer')
    }
  }

  /**
   * The cluster id and boot id that are saved with the apply times. Saved times are only valid while both ids still
   * match.
   */
  get #head(): Pick<Notes, 'clusterId' | 'bootId'> | undefined {
    return this.#bootId === undefined ? undefined : { clusterId: this.#clusterId, bootId: this.#bootId }
  }

  async #note(seen: Seen): Promise<void> {
    const { notes, logger } = this.#components
    this.#seen.push(seen)
    if (this.#head === undefined) return
    try {
      await notes.write(JSON.stringify({ ...this.#head, seen: this.#seen }))
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'could not save the ages of request outcomes')
    }
  }

  /**
   * Records how far the log is applied and, on the leader, expires old outcomes. Call this regularly on every node.
   * Never rejects.
   */
  async look(): Promise<void> {
    const { consensus, stateMachine, logger } = this.#components
    const { last, forgottenThrough } = stateMachine.requests
    const now = this.#now()
    if (last > (this.#seen.at(-1)?.index ?? 0)) await this.#note({ index: last, atMs: now })
    const old = this.#seen.findLast(({ atMs }) => atMs <= now - OUTCOME_LIMITS.ageMaxMs)
    if (old === undefined) return
    this.#seen = this.#seen.slice(this.#seen.indexOf(old))
    const { index: through } = old
    if (through <= forgottenThrough || stateMachine.featureLevel < SERVED_LEVEL_MIN || !consensus.isLeader)
      return
    try {
      const entry = encodeCommand({ kind: 'requests-forgotten', through })
      await consensus.propose(entry, { timeoutMs: DEFAULT_TIMEOUT_MS, signal: this.signal })
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'old outcomes of requests were not deleted yet')
    }
  }
}

interface Notes {
  readonly clusterId: string
  readonly bootId: string
  readonly seen: readonly Seen[]
}

/**
 * Parses the stored apply times. Returns none if they are missing, or from another cluster or boot. Throws if they are
 * corrupt.
 */
function parseNotes(text: string | undefined, head: Pick<Notes, 'clusterId' | 'bootId'> | undefined): Seen[] {
  if (text === undefined || head === undefined) return []
  const { clusterId, bootId, seen }: Partial<Notes> = JSON.parse(text)
  if (clusterId !== head.clusterId || bootId !== head.bootId || !Array.isArray(seen)) return []
  return seen.filter(({ index, atMs }) => Number.isSafeInteger(index) && Number.isFinite(atMs))
}
