import { getEventListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { DebrosError, type Outcome } from '../../../../src/base/index.ts'
import { type Attempt, type Routed, type RoutedKind, Router } from '../../../../src/cluster/log/router.ts'
import { RpcCaller } from '../../../../src/wire/rpc/index.ts'

const LEADER = { id: 'b', peerId: 'pb', address: 'b:1' }
const LIMITS = { timeoutMs: 10_000 }

function failure(code: string, outcome: Outcome): DebrosError {
  return new DebrosError(code, code, { outcome, retryable: outcome === 'not-applied' })
}

/** A router whose leader, another node, gives these answers in turn, and repeats the last one. */
function routerTo(answers: readonly (DebrosError | string)[], electionTimeoutMs = 1_000) {
  let calls = 0
  const attempts: Attempt[] = []
  const router = new Router(
    { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => LEADER },
    { selfId: 'a', electionTimeoutMs },
  )
  const route = (kind: RoutedKind, limits: { timeoutMs: number; signal?: AbortSignal } = LIMITS) =>
    router.route(
      {
        kind,
        local: async () => 'local',
        remote: async (_leader, attempt) => {
          attempts.push(attempt)
          const answer = answers[Math.min(calls++, answers.length - 1)]
          if (answer instanceof DebrosError) throw answer
          return answer
        },
      },
      limits,
    )
  return { router, route, calls: () => calls, attempts }
}

/** Possible results of repeating a write. */
const LAST_FAILURES = [
  ['RAFT_NO_LEADER', 'not-applied'],
  ['PEER_CALL_LOST', 'unknown'],
  ['RAFT_BUSY', 'not-applied'],
  ['RPC_BUSY', 'not-applied'],
  ['REQUEST_FORGOTTEN', 'not-applied'],
] as const

// Time jumps to the next timer, and otherwise stands still.
beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  vi.setTimerTickMode('nextTimerAsync')
  return () => void vi.useRealTimers()
})
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

describe('router', () => {
  test.each([
    'RAFT_NO_LEADER',
    'RAFT_NOT_LEADER',
    'RAFT_TRANSFERRING',
    'RAFT_PROPOSAL_DROPPED',
    'PEER_UNREACHABLE',
  ])('retry - a write that certainly did not happen (%s) is repeated', async (code) => {
    const { route, calls } = routerTo([failure(code, 'not-applied'), failure(code, 'not-applied'), 'done'])
    expect(await route('write')).toBe('done')
    expect(calls()).toBe(3)
  })

  test.each(['PEER_CALL_LOST', 'RAFT_LEADERSHIP_LOST', 'RAFT_STOPPED', 'RPC_BUSY'])(
    'retry - a write whose answer was lost (%s) is repeated, and marked as a repetition',
    async (code) => {
      const { route, attempts } = routerTo([
        failure('RAFT_NO_LEADER', 'not-applied'),
        failure(code, 'unknown'),
        failure('RAFT_NOT_LEADER', 'not-applied'),
        'done',
      ])
      expect(await route('write')).toBe('done')
      expect(attempts.map(({ mayHaveHappened }) => mayHaveHappened)).toEqual([false, false, true, true])
    },
  )

  test.each(LAST_FAILURES)(
    'retry - a write that may have happened stays unknown after %s',
    async (code, outcome) => {
      const { route } = routerTo([failure('PEER_CALL_LOST', 'unknown'), failure(code, outcome)], 25)
      await expect(route('write')).rejects.toMatchObject({ code: 'RAFT_LEADERSHIP_LOST', outcome: 'unknown' })
    },
  )

  test('retry - a write that was applied, but whose answer is gone, is not repeated', async () => {
    const { route, calls } = routerTo([failure('REQUEST_ANSWER_LOST', 'applied')])
    await expect(route('write')).rejects.toMatchObject({ code: 'REQUEST_ANSWER_LOST', outcome: 'applied' })
    expect(calls()).toBe(1)
  })

  test('retry - a first attempt mistaken for an old request is repeated', async () => {
    const { route } = routerTo([failure('REQUEST_FORGOTTEN', 'not-applied'), 'done'])
    expect(await route('write')).toBe('done')
  })

  test('retry - stopping this node is no reason to try again', async () => {
    let calls = 0
    const router = new Router(
      { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => LEADER },
      { selfId: LEADER.id, electionTimeoutMs: 1_000 },
    )
    const local = async (): Promise<string> => {
      calls++
      throw failure('RAFT_STOPPED', 'unknown')
    }
    const routed = router.route({ kind: 'write', local, remote: async () => 'remote' }, LIMITS)
    await expect(routed).rejects.toMatchObject({ code: 'RAFT_STOPPED', outcome: 'unknown' })
    expect(calls).toBe(1)
  })

  test('retry - a call that must not happen twice is not repeated once it may have happened', async () => {
    const refused = failure('RAFT_NOT_LEADER', 'not-applied')
    const { route, calls } = routerTo([refused, failure('PEER_CALL_LOST', 'unknown'), 'twice'])
    await expect(route('once')).rejects.toMatchObject({ code: 'RAFT_LEADERSHIP_LOST', outcome: 'unknown' })
    expect(calls()).toBe(2)
  })

  test('retry - a read whose answer was lost is repeated', async () => {
    const { route } = routerTo([failure('PEER_CALL_LOST', 'unknown'), 'read'])
    expect(await route('read')).toBe('read')
  })

  test('timeout - of the call to the leader: unknown for a write, nothing done for a read', async () => {
    const lost = failure('PEER_CALL_TIMEOUT', 'unknown')
    await expect(routerTo([lost]).route('write')).rejects.toMatchObject({
      code: 'CALL_TIMEOUT',
      outcome: 'unknown',
    })
    await expect(routerTo([lost]).route('read')).rejects.toMatchObject({ outcome: 'not-applied' })
  })

  test.each(['read', 'write', 'once'] as const)(
    'overload - a busy leader is not a lost one (%s)',
    async (kind) => {
      const { route } = routerTo([failure('RPC_BUSY', 'not-applied')], 25)
      await expect(route(kind)).rejects.toMatchObject({ code: 'RAFT_BUSY', outcome: 'not-applied' })
    },
  )

  test('overload - a write whose response found no room stays unknown', async () => {
    const { route } = routerTo([failure('RPC_BUSY', 'unknown')])
    await expect(route('write', { timeoutMs: 1 })).rejects.toMatchObject({ outcome: 'unknown' })
  })

  test.each([
    ['is full', 'RAFT_BUSY', async () => ({ queuedBytes: Infinity })],
    ['never opens', 'RAFT_NO_LEADER', () => new Promise(() => {})],
  ])('overload - a write times out because the stream %s: %s', async (_, code, open) => {
    const caller = new RpcCaller({ open: open as never })
    const run = (attempt: Attempt) => caller.call({ method: 'm', request: new Uint8Array(1), ...attempt })
    const routed = routerTo([]).router.attempt(run, LIMITS, 'write')
    await expect(routed).rejects.toMatchObject({ code, outcome: 'not-applied' })
  })

  test('errors - caused by the request itself are passed on at once', async () => {
    const { route, calls } = routerTo([failure('RAFT_ENTRY_TOO_LARGE', 'not-applied'), 'done'])
    await expect(route('write')).rejects.toMatchObject({ code: 'RAFT_ENTRY_TOO_LARGE' })
    expect(calls()).toBe(1)
  })

  test('patience - no leader for too long is RAFT_NO_LEADER, with the last error as its cause', async () => {
    const { route } = routerTo([failure('PEER_UNREACHABLE', 'not-applied')], 30)
    await expect(route('write')).rejects.toMatchObject({
      code: 'RAFT_NO_LEADER',
      outcome: 'not-applied',
      retryable: true,
      cause: { code: 'PEER_UNREACHABLE' },
    })
  })

  test('patience - if there has been no leader for long, a request fails at once', async () => {
    let leader: typeof LEADER | undefined
    const router = new Router(
      { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => leader },
      { selfId: 'a', electionTimeoutMs: 8 },
    )
    const attempts = async (): Promise<number> => {
      let count = 0
      const run = async (): Promise<void> => {
        count++
        throw failure('RAFT_NO_LEADER', 'not-applied')
      }
      await expect(router.attempt(run, LIMITS, 'read')).rejects.toMatchObject({ code: 'RAFT_NO_LEADER' })
      return count
    }
    expect(await attempts()).toBeGreaterThan(1)
    await expect.poll(attempts).toBe(1)
    // Once there was another leader, its loss may be waited for again.
    leader = LEADER
    router.leaderChanged()
    leader = undefined
    router.leaderChanged()
    expect(await attempts()).toBeGreaterThan(1)
  })

  test('patience - the first lost leader is waited for, however long ago this node started', async () => {
    let leader: typeof LEADER | undefined = LEADER
    const router = new Router(
      { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => leader },
      { selfId: 'a', electionTimeoutMs: 250 },
    )
    await sleep(1_100)
    leader = undefined
    router.leaderChanged()
    let attempts = 0
    const run = async (): Promise<string> => {
      if (++attempts > 1) return 'done'
      throw failure('RAFT_NO_LEADER', 'not-applied')
    }
    expect(await router.attempt(run, LIMITS, 'read')).toBe('done')
  })

  test('patience - a second election is waited for after the votes of the first were split', async () => {
    let leader: typeof LEADER | undefined = LEADER
    const router = new Router(
      { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => leader },
      { selfId: 'a', electionTimeoutMs: 400 },
    )
    leader = undefined
    router.leaderChanged()
    const request = { kind: 'write', local: async () => 'local', remote: async () => 'done' } as const
    const routed = router.route(request, LIMITS)
    await sleep(2.5 * 400)
    leader = LEADER
    router.leaderChanged()
    expect(await routed).toBe('done')
  })

  test('patience - another leader ends the wait for the next attempt', async () => {
    vi.setTimerTickMode('manual')
    const { router, route, calls } = routerTo([failure('RAFT_NO_LEADER', 'not-applied'), 'done'])
    const routed = route('write')
    while (calls() === 0) await setImmediate()
    // Far more often than the pauses between attempts would allow.
    for (let i = 0; calls() === 1; i++) {
      router.leaderChanged()
      await setImmediate()
      expect(i).toBeLessThan(10)
    }
    expect(await routed).toBe('done')
  })

  test('patience - an election does not disturb waiting requests until it has a leader', async () => {
    vi.setTimerTickMode('manual')
    let leader: typeof LEADER | undefined
    const router = new Router(
      { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => leader },
      { selfId: 'a', electionTimeoutMs: 1_000 },
    )
    let attempts = 0
    const run = async (): Promise<string> => {
      attempts++
      if (leader !== undefined) return 'done'
      throw failure('RAFT_NO_LEADER', 'not-applied')
    }
    const routed = router.attempt(run, LIMITS, 'write')
    // A follower becomes a pre-candidate, a candidate, and a follower again.
    for (let i = 0; i < 3; i++) {
      await setImmediate()
      router.leaderChanged()
    }
    leader = LEADER
    router.leaderChanged()
    expect(await routed).toBe('done')
    expect(attempts).toBe(2)
  })

  test('patience - a leader that has been succeeded is not waited for', async () => {
    let leader = LEADER
    const asked: string[] = []
    const router = new Router(
      { rpc: { handle: () => {}, call: async () => new Uint8Array(0) }, leader: () => leader },
      { selfId: 'a', electionTimeoutMs: 1_000 },
    )
    const remote: Routed<string>['remote'] = async ({ peerId }, { signal }) => {
      asked.push(peerId)
      if (peerId === 'pc') return 'done'
      return await new Promise((_, reject) => {
        signal?.addEventListener('abort', () => reject(new Error('given up')))
      })
    }
    const routed = router.route({ kind: 'write', local: async () => 'local', remote }, LIMITS)
    while (asked.length === 0) await setImmediate()
    router.leaderChanged() // it still leads
    leader = { id: 'c', peerId: 'pc', address: 'c:1' }
    router.leaderChanged()
    expect(await routed).toBe('done')
    expect(asked).toEqual(['pb', 'pc'])
  })

  test('abort - ends the wait for the next attempt, with nothing done', async () => {
    const { route } = routerTo([failure('RAFT_NO_LEADER', 'not-applied')])
    const controller = new AbortController()
    const routed = route('write', { ...LIMITS, signal: controller.signal })
    controller.abort()
    await expect(routed).rejects.toMatchObject({ code: 'CALL_ABORTED', outcome: 'not-applied' })
  })

  test('abort - a call to another node receives the reason, at once or from its start', async () => {
    const reason = new Error('the connection is gone')
    for (const when of ['before', 'while it waits'] as const) {
      const caller = new AbortController()
      const { router } = routerTo([])
      if (when === 'before') caller.abort(reason)
      const routed = router.route<string>(
        {
          kind: 'write',
          local: async () => 'local',
          remote: async (_leader, { signal }) => {
            if (when !== 'before') setTimeout(() => caller.abort(reason), 0)
            while (signal?.aborted === false) await setImmediate()
            throw signal?.reason
          },
        },
        { ...LIMITS, signal: caller.signal },
      )
      await expect(routed).rejects.toBe(reason)
      expect(getEventListeners(caller.signal, 'abort')).toEqual([])
    }
  })

  test('abort - a signal that outlives the call retains nothing of it', async () => {
    const caller = new AbortController()
    const listeners: number[] = []
    const { router } = routerTo([])
    const remote: Routed<string>['remote'] = async () => {
      listeners.push(getEventListeners(caller.signal, 'abort').length)
      return 'done'
    }
    const request = { kind: 'write', local: async () => 'local', remote } as const
    await router.route(request, { ...LIMITS, signal: caller.signal })
    expect(listeners).toEqual([1])
    expect(getEventListeners(caller.signal, 'abort')).toEqual([])
  })
})
