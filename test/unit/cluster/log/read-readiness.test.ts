import { describe, expect, test } from 'vitest'
import { Consensus } from '../../../../src/cluster/consensus.ts'
import { untilLeading, untilResumed } from '../../../../src/cluster/log/read-readiness.ts'
import type { RaftDriver } from '../../../../src/raft/index.ts'

interface State {
  readonly role?: 'leader' | 'follower'
  readonly resumed?: boolean
  /** @default as `resumed` */
  readonly readable?: boolean
  readonly leaseMs?: number
}

/** A driver in this state that never answers. Only the called methods exist. */
function standing(state: State): Consensus {
  const driver = { readable: state.resumed, ...state, resume: () => {}, readIndex: () => {} }
  return new Consensus(driver as unknown as RaftDriver)
}

const limits = { timeoutMs: 1 }
const CATCHING_UP = { code: 'NODE_CATCHING_UP', outcome: 'not-applied', retryable: true }

describe('own state', () => {
  test('resumed - waits as long as the caller does, and says why there is no answer', async () => {
    await untilResumed(standing({ resumed: true }), limits)
    const waiting = untilResumed(standing({ resumed: false }), limits)
    await expect(waiting).rejects.toMatchObject(CATCHING_UP)
  })

  test('resumed - also waits for entries that this node has delayed', async () => {
    const waiting = untilResumed(standing({ resumed: true, readable: false }), limits)
    await expect(waiting).rejects.toMatchObject({ code: 'CALL_TIMEOUT', outcome: 'not-applied' })
  })

  test('leading - is only for the leader', async () => {
    await untilLeading(standing({ role: 'leader', leaseMs: 1 }), limits)
    const follower = standing({ role: 'follower', leaseMs: 0, resumed: true })
    await expect(untilLeading(follower, limits)).rejects.toMatchObject({ code: 'RAFT_NOT_LEADER' })
  })

  test('leading - a leader that replays its log says so, one that finds no majority does not', async () => {
    const leader = { role: 'leader', leaseMs: 0 } as const
    await expect(untilLeading(standing({ ...leader, resumed: false }), limits)).rejects.toMatchObject(
      CATCHING_UP,
    )
    await expect(untilLeading(standing({ ...leader, resumed: true }), limits)).rejects.toMatchObject({
      code: 'CALL_TIMEOUT',
    })
  })

  test('abort - a caller that gives up gets an error that says so', async () => {
    const signal = AbortSignal.abort()
    await expect(untilResumed(standing({ resumed: false }), { ...limits, signal })).rejects.toMatchObject({
      code: 'CALL_ABORTED',
    })
  })
})
