/** Write leases, with the real proposer, router and admission of two members, and a log that the test applies by hand. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { OWN_WORK } from '../../../../src/api/access/index.ts'
import { DebrosError, TIMING } from '../../../../src/base/index.ts'
import { Admission } from '../../../../src/cluster/log/admission.ts'
import { Proposer } from '../../../../src/cluster/log/proposer.ts'
import { notLeader, Router } from '../../../../src/cluster/log/router.ts'
import { WriteLeases } from '../../../../src/cluster/log/write-leases.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const LIMITS = { timeoutMs: 60_000 }
const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms)
const idOf = (name: string) => name.padEnd(16, '.')

function cluster() {
  const state = { leader: 'a', isCut: false, isShedding: false, calls: [] as string[] }
  /** Grants as `+name`, and proposals as `name`, in order. */
  const events: string[] = []
  const log = new Map<string, { resolve: () => void; reject: (error: Error) => void }>()
  const handlers = new Map()
  const member = (selfId: string) => {
    const rpc = {
      handle: (method, _access, handler) => handlers.set(`${selfId} ${method}`, handler),
      call: async ({ id }, method, bytes, { signal }) => {
        if (state.isCut) throw new DebrosError('PEER_UNREACHABLE', 'cut')
        state.calls.push(method)
        return await handlers.get(`${id} ${method}`)(bytes, { signal })
      },
    }
    const consensus = {
      commitIndex: 1,
      config: { members: [{ id: 'a' }, { id: 'b' }] },
      get leaderId() {
        return state.leader
      },
      get isLeader() {
        return state.leader === selfId
      },
    }
    const router = new Router(
      { rpc, leader: () => ({ id: state.leader }) },
      { selfId, electionTimeoutMs: 1_000 },
    )
    const writeLeases = new WriteLeases({ consensus, router, rpc }, TIMING.leaseMs)
    const proposer = new Proposer(
      { consensus, router, rpc, admission: new Admission(), writeLeases, featureLevel: { isServed: true } },
      {
        method: 'write',
        leased: ({ namespace }) => namespace,
        cost: () => ({ workMs: 100 }),
        runOnLeader: ({ name }) => {
          if (!consensus.isLeader) return Promise.reject(notLeader())
          events.push(name)
          return new Promise<void>((resolve, reject) => log.set(name, { resolve, reject }))
        },
        encode: (write, head) =>
          Buffer.from(JSON.stringify({ write, head: { ...head, requestId: [...head.requestId] } })),
        receive: async (bytes) => {
          const { write, head } = JSON.parse(String(bytes))
          return { write, head: { ...head, requestId: Uint8Array.from(head.requestId) } }
        },
        shedder: () => ({
          run: (work) => (state.isShedding ? Promise.reject(new DebrosError('RAFT_BUSY', 'shed')) : work()),
        }),
        encodeResult: () => new Uint8Array(),
        decodeResult: () => undefined,
      },
    )
    return {
      roleChanged: () => {
        writeLeases.roleChanged()
        router.leaderChanged()
      },
      begin: async (name: string, limits = LIMITS) => {
        const lease = await writeLeases.acquire('n', idOf(name), limits)
        events.push(`+${name}`)
        return lease
      },
      /** Resolves with the error, if any. A write with the name of a transaction is its commit. */
      write: (name: string, { namespace = 'n', sharer = undefined, limits = LIMITS } = {}) =>
        proposer
          .submit({ name, namespace }, { requestId: idOf(name), sharer, authorization: OWN_WORK }, limits)
          .catch((error) => error),
    }
  }
  const apply = async (...names: string[]) => {
    for (const name of names) log.get(name).resolve()
    await pass()
  }
  return { leader: member('a'), follower: member('b'), state, events, log, apply }
}

const forever = () => new Promise(() => {})

test('write leases - transactions go in order, and all waiting writes go between two of them', async () => {
  const { leader, follower, events, apply } = cluster()
  await follower.begin('t1')
  void leader.begin('t2')
  void follower.begin('t3')
  void leader.write('w1')
  void follower.write('w2')
  void follower.write('other', { namespace: 'm' })
  await pass()
  void follower.write('t1')
  await pass()
  expect(events.splice(0)).toEqual(['+t1', 'other', 't1'])
  await apply('t1')
  expect(events.splice(0)).toEqual(['w1', 'w2'])
  await apply('w1')
  void leader.write('late')
  await apply('w2')
  expect(events.splice(0)).toEqual(['+t2'])
  void leader.write('t2')
  await apply('t2')
  await apply('late')
  expect(events).toEqual(['t2', 'late', '+t3'])
})

test('write leases - the first holder waits for writes in flight, and later writes wait for it', async () => {
  const { leader, events, apply } = cluster()
  void leader.write('w1')
  void leader.begin('t')
  void leader.write('w2')
  await pass(2 * TIMING.leaseMs.contended)
  expect(events).toEqual(['w1'])
  await apply('w1')
  expect(events).toEqual(['w1', '+t'])
})

test('write leases - a write whose caller gave up still counts as in flight for a while', async () => {
  const { leader, events, log } = cluster()
  void leader.write('w')
  void leader.begin('t')
  log.get('w').reject(new DebrosError('CALL_ABORTED', 'gave up', { outcome: 'unknown' }))
  await pass(TIMING.leaseMs.idle - 1)
  expect(events).toEqual(['w'])
  await pass(1)
  expect(events).toEqual(['w', '+t'])
})

test('write leases - a short transaction makes one call besides its commit, which is never shed', async () => {
  const { follower, state, apply } = cluster()
  const lease = await follower.begin('t')
  state.isShedding = true
  const commit = lease.during(() => follower.write('t'))
  await pass()
  await apply('t')
  expect(await commit).toBeUndefined()
  lease.release(true)
  await pass(TIMING.leaseMs.contended)
  expect(state.calls).toEqual(['lease/acquire', 'write'])
})

test.for([
  ['idle', TIMING.leaseMs.contended],
  ['cut off', TIMING.leaseMs.idle],
])('write leases - a holder that is %s loses the lease after %i ms', async ([why, ms]) => {
  const { leader, follower, state, events } = cluster()
  const lease = await follower.begin('t')
  state.isCut = why === 'cut off'
  if (state.isCut) void lease.during(forever)
  void leader.write('w')
  await pass(ms - 1)
  expect(events).toEqual(['+t'])
  await pass(1)
  expect(events).toEqual(['+t', 'w'])
  await pass(TIMING.leaseMs.idle)
  expect(lease.isHeld).toBe(false)
})

test('write leases - a busy holder loses the lease only if others wait, and its commit then waits, too', async () => {
  const { leader, follower, events } = cluster()
  const first = await follower.begin('t1')
  void first.during(forever)
  await pass(3 * TIMING.leaseMs.contended)
  expect(first.isHeld).toBe(true)
  const next = leader.begin('t2')
  await pass(TIMING.leaseMs.renewal)
  expect(first.isHeld).toBe(false)
  void (await next).during(forever)
  void follower.write('t1')
  await pass(TIMING.leaseMs.contended - 1)
  expect(events).toEqual(['+t1', '+t2'])
  await pass(1)
  expect(events).toEqual(['+t1', '+t2', 't1'])
})

test('write leases - a caller who gives up leaves the queue, and nothing was applied', async () => {
  const { leader, follower, events } = cluster()
  const lease = await leader.begin('t1')
  const abort = new AbortController()
  const contender = follower.begin('t2', { ...LIMITS, signal: abort.signal }).catch((error) => error)
  const write = leader.write('w', { limits: { timeoutMs: 10 } })
  void leader.begin('t3')
  await pass(10)
  abort.abort()
  expect(await contender).toMatchObject({ code: 'CALL_ABORTED' })
  expect(await write).toMatchObject({ code: 'CALL_TIMEOUT', outcome: 'not-applied' })
  lease.release()
  await pass()
  expect(events).toEqual(['+t1', '+t3'])
})

test('write leases - a waiting write holds no turn of its fair share', async () => {
  const { leader, events, apply } = cluster()
  const sharer = { share: 's', caller: 'c' }
  await leader.begin('t')
  void leader.write('w', { sharer })
  await pass()
  void leader.write('other', { namespace: 'm', sharer: { share: 'm', caller: 'c' } })
  await pass()
  expect(events).toEqual(['+t', 'other'])
  await apply('other')
  void leader.write('t', { sharer })
  await pass()
  expect(events).toEqual(['+t', 'other', 't'])
  await apply('t')
  await pass(2 * TIMING.leaseMs.idle)
  expect(events).toEqual(['+t', 'other', 't', 'w'])
})

test('write leases - half of what the load shedder always admits may wait', async () => {
  const { leader, events } = cluster()
  const lease = await leader.begin('t')
  for (let i = 0; i < 512; i++) void leader.write(`w${i}`)
  expect(await leader.write('more')).toMatchObject({ code: 'RAFT_BUSY', outcome: 'not-applied' })
  lease.release()
  await pass()
  expect(events).toHaveLength(1 + 512)
})

test.for([
  ['keeps the lease', false, ['+t1', 't1', 'w', '+t2']],
  ['that does not respond has lost it', true, ['+t1', 'w', '+t2']],
])(
  'write leases - after a leader change, a holder %s, and the waiting go on',
  async ([, isCut, expected]) => {
    const { leader, follower, state, events, apply } = cluster()
    follower.roleChanged()
    const lease = await leader.begin('t1')
    void lease.during(forever)
    void follower.write('w')
    void follower.begin('t2')
    await pass()
    Object.assign(state, { leader: 'b', isCut })
    for (const member of [follower, leader]) member.roleChanged()
    await pass(2 * TIMING.leaseMs.idle)
    expect(lease.isHeld).toBe(!isCut)
    if (!isCut) void leader.write('t1')
    await pass()
    for (const name of isCut ? ['w'] : ['t1', 'w']) await apply(name)
    expect(events).toEqual(expected)
  },
)

test('write leases - a holder that watches its lease hears of the first waiter, and has time for one more turn', async () => {
  const { leader, follower, events } = cluster()
  const lease = await follower.begin('t')
  void lease.during(forever)
  void lease.untilWanted().then(() => events.push('wanted'))
  await pass(2 * TIMING.leaseMs.contended)
  void leader.write('w')
  await pass(TIMING.leaseMs.contended)
  expect(events).toEqual(['+t', 'wanted'])
  await pass(2 * TIMING.leaseMs.idle)
  expect(events).toEqual(['+t', 'wanted', 'w'])
})
