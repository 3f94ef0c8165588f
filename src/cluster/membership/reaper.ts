import { assert, type Counters, errorMessage, type Logger } from '../../base/index.ts'
import { BackgroundJob, pause } from '../../base/system/index.ts'
import type { CallLimits } from '../consensus.ts'

const CHECK_MS_MIN = 20
const CHECK_MS_MAX = 1_000
const REMOVAL_TIMEOUT_MS = 10_000

/** The pause before a failed removal is retried. */
const RETRY_MS = 10_000

interface ReaperComponents {
  readonly consensus: {
    readonly isLeader: boolean
    readonly status: { readonly term: number }
    readonly config: {
      readonly members: readonly { readonly id: string }[]
      readonly learners: readonly string[]
    }
    hears(id: string): boolean
  }
  /**
   * Removes a member. The removal is abandoned if the member turns out to be responsive, or if the responsive voters
   * would no longer form a majority.
   */
  readonly remove: (id: string, limits: CallLimits) => Promise<unknown>
  readonly counters: Counters
  readonly logger: Logger
}

interface ReaperInit {
  readonly selfId: string
  /** Milliseconds without contact after which a voter is removed. 0: never. */
  readonly nodeTimeoutMs: number
  /** Milliseconds without contact after which a learner is removed. 0: never. */
  readonly readOnlyNodeTimeoutMs: number
  /** Monotonic milliseconds. @default performance.now */
  readonly now?: () => number
}

export class Reaper extends BackgroundJob {
  readonly #components: ReaperComponents
  readonly #init: ReaperInit
  readonly #now: () => number
  readonly #silentSince = new Map<string, number>()
  readonly #retryAt = new Map<string, number>()
  /**
   * The Raft term in which this leader is measuring how long members have been unresponsive. The timers restart with
   * each term, because a new leader cannot know who was unresponsive before.
   */
  #term = 0

  constructor(components: ReaperComponents, init: ReaperInit) {
    super()
    this.#components = components
    this.#init = init
    this.#now = init.now ?? (() => performance.now())
    components.counters.declare('store', ['nodes_reaped_ok', 'nodes_reaped_failed'])
  }

  protected async run(): Promise<void> {
    const { nodeTimeoutMs, readOnlyNodeTimeoutMs } = this.#init
    const shortest = Math.min(...[nodeTimeoutMs, readOnlyNodeTimeoutMs].filter((ms) => ms > 0))
    if (!Number.isFinite(shortest)) return
    const { signal } = this
    const checkMs = Math.min(CHECK_MS_MAX, Math.max(CHECK_MS_MIN, shortest / 4))
    while (!signal.aborted) {
      await this.check()
      await pause(checkMs, signal)
    }
  }

  /** Checks every member once, and removes those that were silent for too long, one after the other. */
  async check(): Promise<void> {
    const { consensus } = this.#components
    const { term } = consensus.status
    if (!consensus.isLeader || term !== this.#term) {
      this.#silentSince.clear()
      this.#retryAt.clear()
      this.#term = term
    }
    if (!consensus.isLeader) return
    const { members } = consensus.config
    for (const id of this.#silentSince.keys()) {
      if (!members.some((member) => member.id === id)) this.#silentSince.delete(id)
    }
    for (const { id } of members) {
      if (this.signal.aborted || !consensus.isLeader || consensus.status.term !== term) return
      if (id !== this.#init.selfId) await this.#checkMember(id)
    }
  }

  async #checkMember(id: string): Promise<void> {
    const { consensus } = this.#components
    const now = this.#now()
    if (consensus.hears(id)) {
      this.#silentSince.delete(id)
      this.#retryAt.delete(id)
      return
    }
    const since = this.#silentSince.get(id) ?? now
    this.#silentSince.set(id, since)
    const isLearner = consensus.config.learners.includes(id)
    const timeoutMs = isLearner ? this.#init.readOnlyNodeTimeoutMs : this.#init.nodeTimeoutMs
    if (timeoutMs === 0 || now - since < timeoutMs || now < (this.#retryAt.get(id) ?? 0)) return
    await this.#reap(id, now - since)
  }

  async #reap(id: string, silentMs: number): Promise<void> {
    assert(id !== this.#init.selfId, 'a leader does not reap itself')
    const { remove, counters, logger } = this.#components
    const fields = { id, silentMs: Math.round(silentMs) }
    try {
      await remove(id, { timeoutMs: REMOVAL_TIMEOUT_MS, signal: this.signal })
      counters.add('store', 'nodes_reaped_ok')
      logger.warn(fields, `removed node ${id} from the cluster because it was unreachable for too long`)
      this.#silentSince.delete(id)
    } catch (error) {
      counters.add('store', 'nodes_reaped_failed')
      this.#retryAt.set(id, this.#now() + RETRY_MS)
      logger.warn(
        { ...fields, error: errorMessage(error) },
        `could not remove unreachable node ${id}; retrying`,
      )
    }
  }
}
