import { describe, expect, test } from 'vitest'
import { Consensus, limitsOf } from '../../../src/cluster/consensus.ts'
import type { RaftDriver } from '../../../src/raft/index.ts'

/** A driver that accepts every call and never answers. */
const silent = { propose: () => {}, changeMembership: () => {}, readIndex: () => {} }
// Only the called methods exist.
const consensus = new Consensus(silent as unknown as RaftDriver)

const DATA = new Uint8Array(1)
const UNKNOWN = { outcome: 'unknown', retryable: false }
const NOTHING_DONE = { outcome: 'not-applied' }

describe('consensus', () => {
  test('timeout - a write may still be applied; a read did nothing', async () => {
    const limits = { timeoutMs: 1 }
    const timeout = { code: 'CALL_TIMEOUT' }
    await expect(consensus.propose(DATA, limits)).rejects.toMatchObject({ ...timeout, ...UNKNOWN })
    await expect(consensus.changeMembership([], limits)).rejects.toMatchObject({ ...timeout, ...UNKNOWN })
    await expect(consensus.readIndex(limits)).rejects.toMatchObject({
      ...timeout,
      ...NOTHING_DONE,
      retryable: true,
    })
  })

  test('timeout - one longer than a timer can run is shortened to that', () => {
    expect(limitsOf({ timeoutMs: 2 ** 40 })).toMatchObject({ timeoutMs: 2 ** 31 - 1 })
  })

  test('hold - a new leader proposes its own entry first, and drops calls that have timed out', async () => {
    const proposed: number[] = []
    const driver = {
      role: 'follower',
      propose: ([n]: number[], done: () => void) => {
        proposed.push(n!)
        done()
      },
    }
    const leader = new Consensus(driver as unknown as RaftDriver)
    const propose = (via: Consensus, n: number, timeoutMs = 60_000) =>
      via.propose(Uint8Array.of(n), { timeoutMs })
    await leader.holdFor(async () => {})
    driver.role = 'leader'
    const early = propose(leader, 2)
    await leader.holdFor(async (via) => {
      await expect(propose(leader, 9, 1)).rejects.toMatchObject({ code: 'CALL_TIMEOUT' })
      await propose(via, 1)
    })
    await Promise.all([early, propose(leader, 3)])
    expect(proposed).toEqual([1, 2, 3])
  })

  test('a new term - is waited for until one of its entries is applied, but not beyond the timeout', async () => {
    let applied = 0
    const driver = { status: () => ({ term: 3, applied }), termAt: () => (++applied < 4 ? 2 : 3) }
    const follower = new Consensus(driver as unknown as RaftDriver)
    await follower.untilTermApplied(60_000)
    expect(applied).toBe(4)
    driver.termAt = () => 2
    await follower.untilTermApplied(1)
  })

  test('abort - the same', async () => {
    const controller = new AbortController()
    const limits = { timeoutMs: 60_000, signal: controller.signal }
    const calls = [consensus.propose(DATA, limits), consensus.readIndex(limits)]
    controller.abort(new Error('the caller went away'))
    const [write, read] = await Promise.allSettled(calls)
    const aborted = { code: 'CALL_ABORTED', cause: new Error('the caller went away') }
    expect(write).toMatchObject({ reason: { ...aborted, ...UNKNOWN } })
    expect(read).toMatchObject({ reason: { ...aborted, ...NOTHING_DONE } })
  })
})
