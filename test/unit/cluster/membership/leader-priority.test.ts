import { expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import {
  LeaderPriority,
  type LeaderPriorityComponents,
} from '../../../../src/cluster/membership/leader-priority.ts'

type Handler = (bytes: Uint8Array, context: object) => Promise<Uint8Array>

/** Nodes a, b and c, of which a leads. Each second, ten entries are committed, and every node may make an offer. */
function clusterOf(priorities: Record<'a' | 'b' | 'c', number>, archivers = '') {
  const members = Object.keys(priorities).map((id) => ({ id, peerId: id }))
  const config = { members, voters: ['a', 'b', 'c'] }
  const state = { leader: 'a', term: 1, seconds: 0, failing: '', silent: '', catchUp: false }
  const transfers: string[] = []
  const handlers = new Map<string, Handler>()
  const elect = (leader: string) => Object.assign(state, { leader, term: state.term + 1 })
  const nodeOf = (id: keyof typeof priorities) => {
    const health = { ready: true, diverged: false, connected: true, lag: 5 }
    const consensus = {
      config,
      configCommitted: true,
      hears: (other: string) => other !== state.silent,
      get servesCatchUp() {
        return state.catchUp
      },
      get leader() {
        return { id: state.leader }
      },
      get status() {
        const commit = 1_000 + 10 * state.seconds
        const role = state.leader === id ? 'leader' : 'follower'
        return { ...state, role, config, commit, applied: commit - health.lag }
      },
      transferLeadership: async (to: string) => {
        transfers.push(`${to} at ${state.seconds}`)
        if (state.failing === to) throw new Error('it did not take over')
        elect(to)
      },
    }
    const rpc = {
      handle: (method: string, _: string, handler: Handler) => handlers.set(id + method, handler),
      call: (to: { id: string }, method: string, bytes: Uint8Array) =>
        handlers.get(to.id + method)?.(bytes, { peerId: id }) ?? Promise.reject(new Error('unknown method')),
    }
    const components = {
      consensus,
      rpc,
      isReady: () => health.ready,
      isDiverged: () => health.diverged,
      isConnected: () => health.connected,
      logger: silentLogger,
    }
    const job = new LeaderPriority(components as unknown as LeaderPriorityComponents, {
      selfId: id,
      priority: priorities[id],
      uploadsArchive: archivers.includes(id),
      settings: { electionTimeoutMs: 1_000 },
      now: () => state.seconds * 1_000,
    })
    return Object.assign(health, { job })
  }
  const nodes = { a: nodeOf('a'), b: nodeOf('b'), c: nodeOf('c') }
  const pass = async (seconds: number, each = (): unknown => undefined) => {
    for (let i = 0; i < seconds; i++) {
      state.seconds++
      each()
      for (const { job } of Object.values(nodes)) await job.offer()
    }
    return transfers
  }
  return { ...nodes, state, config, handlers, elect, pass }
}

test('leader priority - leadership moves once, to the highest', async () => {
  expect(await clusterOf({ a: 1, b: 2, c: 3 }).pass(100)).toEqual(['c at 6'])
})

test('leader priority - equal priorities move nothing', async () => {
  expect(await clusterOf({ a: 2, b: 2, c: 1 }).pass(100)).toEqual([])
})

test.each([
  ['b', ['b at 6']],
  ['bc', ['c at 6']],
  ['abc', []],
])('leader priority - the off-site archive, on %s, outranks priorities', async (archivers, transfers) => {
  expect(await clusterOf({ a: 1_000, b: 0, c: 1 }, archivers).pass(2_000)).toEqual(transfers)
})

const UNFIT: Record<string, (cluster: ReturnType<typeof clusterOf>) => unknown> = {
  'not ready': ({ c }) => Object.assign(c, { ready: false }),
  'ready now and then': ({ c, state }) => Object.assign(c, { ready: state.seconds % 8 < 4 }),
  lagging: ({ c }) => Object.assign(c, { lag: 11 }),
  'cut off': ({ c }) => Object.assign(c, { connected: false }),
  stopping: ({ c, state }) => state.seconds === 6 && c.job.stop(),
  'a read replica': ({ config }) => config.voters.splice(2),
}

test.each(Object.keys(UNFIT))('leader priority - a node that is %s is passed over', async (why) => {
  const cluster = clusterOf({ a: 0, b: 1, c: 2 })
  expect(await cluster.pass(100, () => UNFIT[why]?.(cluster))).toEqual([expect.stringMatching(/^b/)])
})

test.each(['fails', 'does not last'])(
  'leader priority - a transfer that %s is retried ever later',
  async (how) => {
    const { state, elect, pass } = clusterOf({ a: 0, b: 0, c: 1 })
    if (how === 'fails') state.failing = 'c'
    const transfers = await pass(2_200, () => state.leader === 'c' && elect('a'))
    expect(transfers).toEqual([6, 26, 61, 126, 251, 496, 981, 1_586, 2_191].map((at) => `c at ${at}`))
  },
)

test.each([
  ['b', ['a at 300']],
  [undefined, ['c at 6', 'a at 305']],
])('leader priority - a manual transfer to %s holds for five minutes', async (to, expected) => {
  const { a, elect, pass } = clusterOf({ a: 2, b: 0, c: 1 })
  elect('b')
  await a.job.steppedDown(to)
  expect(await pass(400)).toEqual(expected)
})

test('leader priority - waits for a member that catches up', async () => {
  const { state, pass } = clusterOf({ a: 0, b: 0, c: 1 })
  state.catchUp = true
  expect(await pass(20)).toEqual([])
  state.catchUp = false
  expect(await pass(20)).toEqual(['c at 21'])
})

test('leader priority - a leader of an older version stays', async () => {
  const { handlers, pass } = clusterOf({ a: 0, b: 0, c: 1 })
  handlers.clear()
  expect(await pass(20)).toEqual([])
})

test('leader priority - a node whose data has diverged waits until it agrees again', async () => {
  const { c, pass } = clusterOf({ a: 1, b: 1, c: 3 })
  c.diverged = true
  expect(await pass(100)).toEqual([])
  c.diverged = false
  expect(await pass(100)).toEqual(['c at 106'])
})

test.each([
  ['healthy', 'c'],
  ['lagging', 'b'],
  ['stopping', 'b'],
  ['silent', 'b'],
])('leader priority - a leader stops while the next in rank is %s', async (how, leader) => {
  const cluster = clusterOf({ a: 3, b: 1, c: 2 })
  if (how === 'silent') cluster.state.silent = 'c'
  await cluster.pass(10, () => UNFIT[how]?.(cluster))
  await cluster.a.job.stop()
  const ranked = [...cluster.a.job.successors()].sort(([, a], [, b]) => b - a).map(([id]) => id)
  expect(ranked[0]).toBe(leader)
  expect(ranked).toHaveLength(3)
})
