/**
 * Decides when a node may serve reads from its own databases. At startup, they are rebuilt from the newest snapshot and
 * the log after it, and are stale until then.
 *
 * On any node, a read waits for all entries that the node had applied before it stopped (see raft/log/applied-file.ts),
 * because a client may have seen their effects. Those entries were committed, so they are replayed even if no other
 * node is running. A read also waits for a snapshot that is being received from the leader.
 *
 * On the leader, which serves reads for all nodes, a read also waits for everything that earlier leaders had committed.
 * A leader without a lease (see raft/leader-lease.ts) may have been deposed, so it takes a read index.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { Backoff, DebrosError, hasErrorCode } from '../../base/index.ts'
import type { ReadScope } from '../../raft/index.ts'
import { type CallLimits, type Consensus, callAborted } from '../consensus.ts'
import { notLeader } from './router.ts'

type ReadState = Pick<Consensus, 'isLeader' | 'readIndex' | 'resume' | 'resumed' | 'readable'>

/**
 * Waits until this node can serve reads. Rejects with `NODE_CATCHING_UP` on timeout, or as {@link Consensus.readIndex}
 * does.
 */
export async function untilResumed(
  consensus: ReadState,
  limits: CallLimits,
  scope?: ReadScope,
): Promise<void> {
  if (!consensus.readable) await caughtUp(consensus, limits, consensus.resume(limits, scope))
}

/**
 * Waits until this node can serve a `weak` read as the leader. Rejects with `RAFT_NOT_LEADER`, or as {@link
 * untilResumed} does.
 */
export async function untilLeading(
  consensus: ReadState & Pick<Consensus, 'leaseMs'>,
  limits: CallLimits,
): Promise<void> {
  if (!consensus.isLeader) throw notLeader()
  if (consensus.leaseMs <= 0) await caughtUp(consensus, limits, consensus.readIndex(limits))
}

async function caughtUp(
  consensus: ReadState,
  { timeoutMs }: CallLimits,
  wait: Promise<unknown>,
): Promise<void> {
  try {
    await wait
  } catch (error) {
    if (!hasErrorCode(error, 'CALL_TIMEOUT') || consensus.resumed) throw error
    throw new DebrosError(
      'NODE_CATCHING_UP',
      `this node is still replaying its log or installing a snapshot, and did not finish within ${timeoutMs} ms; ` +
        'ask another node, or try again shortly',
      { retryable: true, cause: error },
    )
  }
}

const REPAIR_BACKOFF = { delayMs: 10, delayMaxMs: 200, jitter: false }

const UNDER_REPAIR = ['KV_DAMAGED', 'SQL_DATABASE_DAMAGED']

/**
 * Retries a read that fails because the key-value store or a database is being repaired, on this node or on the leader.
 * Gives up when the caller's timeout expires or its signal aborts.
 */
export async function retryDuringRepair<T>(
  read: (limits: CallLimits) => Promise<T>,
  limits: CallLimits,
): Promise<T> {
  const { timeoutMs, signal } = limits
  const begunMs = performance.now()
  for (const backoff = new Backoff(REPAIR_BACKOFF); ; ) {
    const delayMs = backoff.next()
    const leftMs = timeoutMs - (performance.now() - begunMs)
    try {
      return await read({ timeoutMs: Math.max(1, Math.ceil(leftMs)), signal })
    } catch (error) {
      if (!isUnderRepair(error) || performance.now() - begunMs + delayMs >= timeoutMs) throw error
    }
    await sleep(delayMs, undefined, { signal }).catch(() => {})
    if (signal?.aborted === true) throw callAborted('not-applied', signal.reason)
  }
}

export function isUnderRepair(error: unknown): boolean {
  return error instanceof DebrosError && error.retryable && UNDER_REPAIR.includes(error.code)
}
