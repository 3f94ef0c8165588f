import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { TopicsLease } from '../../../../src/pubsub/durable/topics-lease.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** A node on which only the namespace `used` has durable topics. Its read indexes wait in `reads`. */
function node(state = {}, { resumed = true, wasMember = false, topicsIndex = 0 } = {}) {
  const config = { members: [{ peerId: 'self' }] }
  const status = { applied: 9, lastIndex: 9, configIndex: 5, config, ...state }
  const reads: (() => void)[] = []
  const replayed = Promise.withResolvers<void>()
  const consensus = {
    ...{ status, config: status.config, resumed, resume: () => replayed.promise },
    previousConfig: wasMember ? config : undefined,
    lastUnapplied: () => topicsIndex,
    readIndex: () => new Promise<void>((resolve) => reads.push(resolve)),
  }
  const components = {
    consensus,
    router: { attempt: (run) => run() },
    rpc: { handle: () => {}, call: () => Promise.reject(new Error('cut off')) },
    kv: { streams: { hasAny: (namespace) => namespace === 'used' } },
  }
  const lease = new TopicsLease(components as never, { peerId: 'self' })
  const sent: string[] = []
  const publish = (text: string, namespace = 'used', options = {}) => {
    const send = async () => void sent.push(text)
    return lease.mustHold(namespace) ? lease.hold(namespace, options, send) : send()
  }
  const confirm = async () => {
    reads.shift()?.()
    await vi.advanceTimersByTimeAsync(0)
  }
  return { lease, components, consensus, replayed, reads, sent, publish, confirm }
}

test('topics lease - held messages keep their order, and delay no other namespace', async () => {
  const { reads, sent, publish, confirm } = node()
  void publish('a')
  const cancelled = expect(publish('late', 'used', { timeoutMs: 5 })).rejects.toMatchObject({
    code: 'CALL_TIMEOUT',
    outcome: 'not-applied',
  })
  void publish('b')
  await publish('other', 'plain')
  await vi.advanceTimersByTimeAsync(5)
  await cancelled
  expect([sent, reads.length]).toEqual([['other'], 1])
  await confirm()
  await publish('c')
  expect([sent, reads.length]).toEqual([['other', 'a', 'b', 'c'], 0])
})

test('topics lease - is renewed in the background, and counts from the request', async () => {
  const { reads, sent, publish, confirm } = node()
  void publish('a')
  await confirm()
  await vi.advanceTimersByTimeAsync(600)
  await publish('b')
  expect(reads).toHaveLength(1)
  await vi.advanceTimersByTimeAsync(1_000)
  void publish('c')
  await confirm()
  expect(sent).toEqual(['a', 'b'])
  await confirm()
  expect(sent).toEqual(['a', 'b', 'c'])
})

test.each([
  ['has not received its own membership', { config: { members: [] } }],
  ['has not applied its own membership', { applied: 4, lastIndex: 5 }],
  ['may have applied an announcement before a power failure', { applied: 8 }, { topicsIndex: 9 }],
])('topics lease - a node that %s needs it in every namespace', (_, state, log = {}) => {
  expect(node(state, log).lease.mustHold('plain')).toBe(true)
})

test('topics lease - a change of other members does not make it necessary', () => {
  expect(node({ applied: 8, configIndex: 9 }, { wasMember: true }).lease.mustHold('plain')).toBe(false)
})

test('topics lease - a member that fails during an announcement must confirm the retry', async () => {
  vi.useRealTimers()
  const { lease, consensus, components } = node({ config: { members: [{ peerId: 'away' }] } })
  const marked: string[] = []
  consensus.readIndex = async () => {}
  Object.assign(components.kv.streams, {
    has: ({ name }) => marked.includes(name),
    hasAny: (_, prefix) => marked.some((name) => name.startsWith(prefix)),
  })
  Object.assign(components.rpc, {
    call: async () => marked.length === 0 || Promise.reject(new Error('cut off')),
  })
  for (const _ of ['first', 'retry']) {
    const announced = lease.announce('plain', { timeoutMs: 150 }, async (name) => marked.push(name))
    await expect(announced).rejects.toMatchObject({ code: 'NODE_UNREACHABLE' })
    expect(marked).toEqual(['keep:announced'])
  }
})

test('topics lease - a restarted node waits for its own log, and not for a quorum', async () => {
  const { consensus, replayed, reads, sent, publish } = node({}, { resumed: false })
  const published = publish('a', 'plain')
  expect(sent).toEqual([])
  consensus.resumed = true
  replayed.resolve()
  await published
  expect([sent, reads]).toEqual([['a'], []])
})

test('topics lease - has expired on an unreachable member when keep returns', async () => {
  vi.useRealTimers()
  const [away, keeper] = [node(), node({ config: { members: [{ peerId: 'self' }, { peerId: 'away' }] } })]
  const published = away.publish('a')
  away.reads.shift()?.()
  await published
  const invalidated = keeper.lease.invalidate()
  keeper.reads.shift()?.()
  await invalidated
  expect(away.lease.mustHold('used')).toBe(true)
})
