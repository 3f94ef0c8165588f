/** How a client reaches a cluster whose nodes fail. The nodes are stand-ins in memory. */
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { DebrosError, silentLogger } from '../../../../src/base/index.ts'
import { ClusterLink } from '../../../../src/client/link/cluster-link.ts'
import { RPC_FRAME_BYTES_MAX } from '../../../../src/wire/index.ts'
import { Answerer, FrameStream, type IncomingCall } from '../../../../src/wire/rpc/index.ts'
import { type StreamEnd, streamPair } from '../../wire/rpc/stream-pair.ts'

const NOTHING = new Uint8Array()
const ANSWER = Uint8Array.of(1)
const write = {
  method: 'write',
  request: NOTHING,
  isRead: false,
  head: { requestId: 'a' },
  timeoutMs: 30_000,
}
const read = { method: 'read', request: NOTHING, isRead: true, timeoutMs: 30_000 }

type Node = (call: IncomingCall, end: StreamEnd) => Promise<Uint8Array> | Uint8Array

function linkTo(nodes: Record<string, Node>, greeting = () => NOTHING) {
  const calls: [string, IncomingCall][] = []
  const link = new ClusterLink({
    ...{ addresses: Object.keys(nodes), greeting },
    openDialer: async () => ({
      open: async (address, init) => {
        const [ours, theirs] = streamPair()
        const answer = nodes[address]
        new Answerer(
          { stream: theirs.stream, allows: () => true, logger: silentLogger },
          {
            ...{
              frameBytesMax: RPC_FRAME_BYTES_MAX,
              onLoad: () => {},
              hasRoom: () => true,
              onClosed: () => {},
            },
            admit: (call) => async () => {
              if (call.method === 'hello' || call.method === 'ping') return NOTHING
              calls.push([address, call])
              return await answer(call, theirs)
            },
          },
        )
        return new FrameStream({ stream: ours.stream, allows: () => true }, init)
      },
      stop: async () => {},
    }),
  })
  onTestFinished(() => link.close())
  return { link, calls }
}

const dies: Node = (_call, end) => {
  end.stream.abort(new Error('the process was killed'))
  return new Promise(() => {})
}
const noLeader: Node = () => {
  throw new DebrosError('RAFT_NO_LEADER', 'no leader', { retryable: true })
}

function fakeTime() {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
}

/** Advances the fake time, and lets the streams deliver. */
async function pass(ms: number) {
  await vi.advanceTimersByTimeAsync(ms)
  for (let i = 0; i < 5; i += 1) await new Promise((resolve) => setImmediate(resolve))
}

/** The error of a call that runs out of fake time. In real time, its last attempt might get no response in time. */
async function failureOf(call: Promise<unknown>) {
  let failure: unknown
  call.catch((error: unknown) => (failure = error))
  for (let ms = 0; ms < 1_000 && failure === undefined; ms += 1) {
    for (let i = 0; i < 5; i += 1) await pass(0)
    await pass(1)
  }
  return failure
}

afterEach(() => vi.useRealTimers())

test('client link - a write is repeated under its id at the next node', async () => {
  const { link, calls } = linkTo({ a: dies, b: noLeader, c: () => ANSWER })
  expect(await link.call(write)).toEqual(ANSWER)
  expect(calls.map(([address, { requestId }]) => [address, requestId])).toEqual([
    ['a', 'a'],
    ['b', 'a'],
    ['c', 'a'],
  ])
  // The client stays with the node that answers.
  await link.call(read)
  expect(calls.at(-1)?.[0]).toBe('c')
})

test('client link - offline writes are not retried before their outcomes are acknowledged', async () => {
  const { link, calls } = linkTo({
    a: () => {
      throw new DebrosError('DEVICE_BEHIND', 'read the outcomes first', { retryable: true })
    },
  })
  await expect(link.call(write)).rejects.toMatchObject({ code: 'DEVICE_BEHIND' })
  expect(calls).toHaveLength(1)
})

test('client link - the outcome combines those of all attempts', async () => {
  fakeTime()
  const lost = linkTo({ a: dies, b: noLeader }).link
  expect(await failureOf(lost.call({ ...write, timeoutMs: 200 }))).toMatchObject({ outcome: 'unknown' })
  expect(await failureOf(lost.call({ ...read, timeoutMs: 200 }))).toMatchObject({ outcome: 'not-applied' })
  const leaderless = linkTo({ a: noLeader, b: noLeader }).link
  expect(await failureOf(leaderless.call({ ...write, timeoutMs: 200 }))).toMatchObject({
    ...{ code: 'RAFT_NO_LEADER', outcome: 'not-applied' },
  })
  const refused = linkTo({
    a: () => {
      throw new DebrosError('NOT_AUTHORIZED', 'no')
    },
  })
  expect(await failureOf(refused.link.call(write))).toMatchObject({ code: 'NOT_AUTHORIZED' })
  expect(refused.calls).toHaveLength(1)
})

test('client link - a node that answered explains a failure better than others that could not be reached', async () => {
  fakeTime()
  const starting: Node = () => {
    throw new DebrosError('NODE_NOT_STARTED', 'it starts', { retryable: true })
  }
  const gone: Node = () => {
    throw new DebrosError('PEER_UNREACHABLE', 'nobody is there', { retryable: true })
  }
  for (const [code, node] of Object.entries({ RAFT_NO_LEADER: noLeader, NODE_NOT_STARTED: starting })) {
    const { link } = linkTo({ a: gone, b: node, c: gone })
    expect(await failureOf(link.call({ ...read, timeoutMs: 300 }))).toMatchObject({ code })
    expect(await failureOf(link.call({ ...write, timeoutMs: 300 }))).toMatchObject({
      ...{ code, outcome: 'not-applied' },
    })
  }
})

test.each([
  { call: read, outcome: 'not-applied' },
  { call: write, outcome: 'unknown' },
])(
  'client link - an answer explains more than a repetition that ran out of time',
  async ({ call, outcome }) => {
    fakeTime()
    const { link, calls } = linkTo({
      a: async (incoming, end) => {
        if (calls.length > 1) return await new Promise(() => {})
        await new Promise((resolve) => setTimeout(resolve, 1_500))
        return await noLeader(incoming, end)
      },
    })
    const failed = link.call({ ...call, timeoutMs: 2_000 }).catch((error: unknown) => error)
    for (let ms = 0; ms < 3_000; ms += 100) await pass(100)
    expect(await failed).toMatchObject({ code: 'RAFT_NO_LEADER', outcome })
    expect(calls).toHaveLength(2)
  },
)

test('client link - a caller that does not wait for a leader learns at once that there is none', async () => {
  const impatient = { waitsForLeader: false, timeoutMs: 60_000 }
  const { link, calls } = linkTo({ a: noLeader, b: noLeader, c: noLeader })
  await expect(link.call({ ...write, ...impatient })).rejects.toMatchObject({ code: 'RAFT_NO_LEADER' })
  expect(calls.map(([address]) => address)).toEqual(['a', 'b', 'c'])
  // One node that knows a leader is enough.
  expect(
    await linkTo({ a: noLeader, b: noLeader, c: () => ANSWER }).link.call({ ...write, ...impatient }),
  ).toEqual(ANSWER)
})

test.each(['AUTH_INVALID', 'NOT_AUTHORIZED'])(
  'client link - what a node refuses (%s) to a credential that was replaced meanwhile is tried with the new one',
  async (code) => {
    let greeting = Uint8Array.of(1)
    const refuse = (): never => {
      throw new DebrosError(code, 'the API key was revoked')
    }
    const renewed: Node = () => {
      if (calls.length > 1) return ANSWER
      greeting = Uint8Array.of(2)
      return refuse()
    }
    const { link, calls } = linkTo({ a: renewed }, () => greeting)
    expect(await link.call(write)).toEqual(ANSWER)
    expect(calls).toHaveLength(2)
    await expect(linkTo({ a: refuse }).link.call(write)).rejects.toMatchObject({ code })
  },
)

test('client link - a node that has gone silent is given up, one that works for long is not', async () => {
  fakeTime()
  const silent: Node = (_call, end) => {
    end.stall(true)
    return new Promise(() => {})
  }
  const slow: Node = async () => {
    await new Promise((resolve) => setTimeout(resolve, 20_000))
    return ANSWER
  }
  const { link, calls } = linkTo({ a: silent, b: slow })
  const answer = link.call({ ...write, timeoutMs: 60_000 })
  let answeredMs = 0
  void answer.then(() => (answeredMs = performance.now()))
  const startMs = performance.now()
  while (answeredMs === 0 && performance.now() - startMs < 60_000) await pass(100)
  expect(await answer).toEqual(ANSWER)
  expect(answeredMs - startMs).toBeLessThan(30_000)
  expect(calls.map(([address]) => address)).toEqual(['a', 'b'])
})

test.each([
  { slow: 'b', message: /too slow/, isFinal: false },
  { slow: 'none', message: /no node answers at a, b: connect ECONNREFUSED/, isFinal: true },
])('client link - a refused connection is only the cause if all are refused (slow: $slow)', async (given) => {
  const link = new ClusterLink({
    addresses: ['a', 'b'],
    greeting: () => NOTHING,
    openDialer: async () => ({
      open: async (address) => {
        if (address === given.slow) return await new Promise(() => {})
        throw new Error('connect ECONNREFUSED')
      },
      stop: async () => {},
    }),
  })
  onTestFinished(() => link.close())
  const error: unknown = await link.call({ ...read, timeoutMs: 100 }).catch((reason: unknown) => reason)
  expect(error).toMatchObject({ code: 'PEER_UNREACHABLE', message: expect.stringMatching(given.message) })
  expect((error as DebrosError).cause !== undefined).toBe(given.isFinal)
})

test('client link - an urgent call does not wait until a node is known to have failed', async () => {
  const silent: Node = () => new Promise(() => {})
  fakeTime()
  const { link, calls } = linkTo({ a: silent, b: silent, c: () => ANSWER })
  const answer = link.call({ ...write, patienceMs: 20 })
  for (let ms = 0; ms < 100; ms += 1) await pass(1)
  expect(await answer).toEqual(ANSWER)
  expect(calls.map(([address, { requestId }]) => [address, requestId])).toEqual([
    ['a', 'a'],
    ['b', 'a'],
    ['c', 'a'],
  ])
})

test('client link - a caller that aborts is not kept waiting', async () => {
  const { link } = linkTo({ a: noLeader })
  const reason = new Error('enough')
  const signal = AbortSignal.any([AbortSignal.timeout(60_000), abortedAfter(50, reason)])
  await expect(link.call({ ...read, signal })).rejects.toBe(reason)
  const call = link.call(read)
  setTimeout(() => link.close(), 50)
  await expect(call).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
})

function abortedAfter(ms: number, reason: Error): AbortSignal {
  const controller = new AbortController()
  setTimeout(() => controller.abort(reason), ms)
  return controller.signal
}
