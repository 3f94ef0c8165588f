/** Makes one change of the membership, on the leader, such that its checks saw the membership that it changes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { DebrosError } from '../../base/index.ts'
import type { ConfigChange } from '../../raft/index.ts'
import { type CallLimits, type Consensus, callAborted, callTimeout } from '../consensus.ts'
import { notLeader } from '../log/router.ts'

const POLL_MS = 10

/** Checks the current membership, and says what to change in it. It runs again for each attempt. */
export type ChangePlan = (remaining: CallLimits) => Promise<readonly ConfigChange[]>

/**
 * First waits for any other change, such as the promotion of a node that joined earlier. Resolves once the change is
 * committed, or with false if the committed membership needs none.
 */
export async function changeMembership(
  consensus: Consensus,
  plan: ChangePlan,
  limits: CallLimits,
): Promise<boolean> {
  const deadlineMs = performance.now() + limits.timeoutMs
  const remaining = (): CallLimits => ({ ...limits, timeoutMs: Math.max(1, deadlineMs - performance.now()) })
  for (;;) {
    if (!consensus.isLeader) throw notLeader()
    const { config } = consensus
    const changes = await plan(remaining())
    if (consensus.config !== config) continue // the checks are outdated
    if (changes.length > 0) {
      try {
        await consensus.changeMembership(changes, remaining())
        return true
      } catch (error) {
        const mayWait =
          error instanceof DebrosError && error.code === 'RAFT_CONFIG_REJECTED' && error.retryable
        if (!mayWait || performance.now() > deadlineMs) throw error
      }
    } else if (consensus.configCommitted) return false
    else if (limits.signal?.aborted) throw callAborted('unknown', limits.signal.reason)
    // The change that is under way may be this same one, from an earlier call.
    else if (performance.now() > deadlineMs) throw callTimeout(limits.timeoutMs, 'unknown')
    await sleep(POLL_MS)
  }
}
