/**
 * Decides whether a follower serves a `weak` read itself. One read index for many reads costs less than forwarding each,
 * and is at least as fresh. But a follower that lags would have to wait, whereas the leader can respond immediately.
 */
import { LOOKUP_WAIT_MS } from '../../api/index.ts'
import { hasErrorCode } from '../../base/index.ts'
import { type Consensus, limitsOf, sqlScope } from '../../cluster/index.ts'

/** How long reads are still forwarded after a follower has caught up. */
const LAGGING_MS = 2_000

export class FollowerReads {
  readonly #consensus: Consensus
  #lagsUntilMs = 0

  constructor(consensus: Consensus) {
    this.#consensus = consensus
  }

  /** Waits for a read index, for at most {@link LOOKUP_WAIT_MS}. Resolves with false if the leader should serve the read. */
  async catchUp(namespace: string | undefined): Promise<boolean> {
    const consensus = this.#consensus
    if (!consensus.resumed || performance.now() < this.#lagsUntilMs) return false
    try {
      await consensus.readIndex(
        { timeoutMs: LOOKUP_WAIT_MS },
        namespace === undefined ? undefined : sqlScope(namespace),
      )
      return true
    } catch (error) {
      if (hasErrorCode(error, 'CALL_TIMEOUT') && this.#lagsUntilMs !== Infinity) void this.#lag()
      return false
    }
  }

  /** Probes in the background, so that no further read has to find out that this node is still behind. */
  async #lag(): Promise<void> {
    this.#lagsUntilMs = Infinity
    await this.#consensus.readIndex(limitsOf({})).catch(() => {})
    this.#lagsUntilMs = performance.now() + LAGGING_MS
  }
}
