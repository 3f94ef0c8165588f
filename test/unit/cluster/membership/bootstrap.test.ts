import { expect, test } from 'vitest'
import { ALLOW_ALL, type Authorizer } from '../../../../src/api/access/users.ts'
import { DebrosError, type Logger, silentLogger } from '../../../../src/base/index.ts'
import {
  Bootstrap,
  type BootstrapQuestion,
  type Heard,
} from '../../../../src/cluster/membership/bootstrap.ts'
import type { FoundingRecord } from '../../../../src/raft/index.ts'
import { recordingLogger } from '../../cli/recording-logger.ts'

/** Long enough that no node gives up. */
const LONG_MS = 60_000

interface Bench {
  readonly founding: Bootstrap
  readonly asked: string[]
  /** The ids of the foundings for which it requested consent. */
  readonly claimed: string[]
  /** Everything that it has stored, in order. */
  readonly written: (FoundingRecord | undefined)[]
  stored: FoundingRecord | undefined
}

interface BenchInit {
  readonly expect?: number
  readonly stored?: FoundingRecord
  /** Answers a claim. @default like any other question */
  readonly onClaim?: (address: string, foundingId: string) => Promise<Heard>
  /** Answers every question. @default by `answers` */
  readonly onAsk?: () => Promise<Heard>
  readonly authorizer?: Authorizer
  readonly logger?: Logger
  /** @default so short that it gives up after a few rounds */
  readonly timeoutMs?: number
}

/** A node `b` that is waiting. `answers` are those of the nodes it can reach, by address. */
function bench(
  answers: Record<string, Heard>,
  given: readonly string[],
  { expect: expected = 2, stored, timeoutMs = 5, ...rest }: BenchInit = {},
): Bench {
  const { onAsk, onClaim, authorizer = ALLOW_ALL, logger = silentLogger } = rest
  const asked: string[] = []
  const claimed: string[] = []
  const written: (FoundingRecord | undefined)[] = []
  let ids = 0
  const store: Pick<Bench, 'stored'> = { stored }
  const signal = new AbortController().signal
  const founding = new Bootstrap(
    {
      store: {
        readBootstrap: async () => store.stored,
        writeBootstrap: async (record) => {
          store.stored = record
          written.push(record)
        },
      },
      ask: async (address, question: BootstrapQuestion) => {
        asked.push(address)
        if (onAsk !== undefined) return await onAsk()
        if (question.founding === 'claim') {
          claimed.push(question.foundingId)
          if (onClaim !== undefined) return await onClaim(address, question.foundingId)
        }
        const answer = answers[address]
        if (answer === undefined) throw new Error('nobody there')
        return answer
      },
      join: async () => await Promise.reject(new Error('it has no leader')),
      ...{ authorizer, logger },
    },
    {
      self: { id: 'b', peerId: 'key of b', address: 'b:1', voter: true },
      ...{ addresses: async () => given, expect: expected, timeoutMs, roundMs: 1, signal },
      pause: async () => await new Promise((resolve) => setTimeout(resolve, 1)),
      newId: () => `new${++ids}`,
    },
  )
  return {
    founding,
    asked,
    claimed,
    written,
    get stored() {
      return store.stored
    },
  }
}

const waits = (name: string, foundingId?: string): Heard => ({
  peerId: `key of ${name}`,
  waiting: { type: 'waiting', nodeId: name, foundingId, member: false },
})

const claim = (name: string, foundingId: string) => ({
  ...{ nodeId: name, peerId: `key of ${name}`, address: `${name}:1`, voter: true, clusterId: undefined },
  ...{ founding: 'claim' as const, foundingId },
})

test('founding - a claim that arrives after a later one of the same node does not affect it', async () => {
  const { founding } = bench({}, [])
  expect(await founding.answer(claim('a', 'second'))).toMatchObject({ foundingId: 'second' })
  expect(await founding.answer(claim('a', 'first'))).toMatchObject({ foundingId: 'second' })
  expect(await founding.answer(claim('c', 'third'))).toMatchObject({ foundingId: 'second' })
})

test('founding - after a restart it finds the founder that it consented to, at any address', async () => {
  const stored = { clusterId: 'c', founder: 'key of a', address: 'a:1' }
  const b = bench({ 'a:1': waits('a', 'c') }, ['c:1'], { stored })
  await b.founding.open()
  await expect(b.founding.run()).rejects.toMatchObject({ code: 'BOOTSTRAP_TIMEOUT' })
  expect(b.asked).toContain('a:1')
  expect(b.stored).toEqual(stored)
})

test('founding - a node missing from the given addresses needs a majority of them', async () => {
  const b = bench({ 'a:1': waits('a') }, ['a:1', 'c:1'])
  await expect(b.founding.run()).rejects.toMatchObject({ code: 'BOOTSTRAP_TIMEOUT' })
  expect(b.stored).toBeUndefined()
})

test('founding - a majority of the given addresses is not enough if more nodes are expected', async () => {
  const b = bench({ 'c:1': waits('c') }, ['b:1', 'c:1', 'd:1'], {
    expect: 3,
    onClaim: async (_, foundingId) => waits('c', foundingId),
  })
  await expect(b.founding.run()).rejects.toMatchObject({ code: 'BOOTSTRAP_TIMEOUT' })
  expect(b.written).toEqual([])
})

test('founding - an address that leads back to the node is its own', async () => {
  const alone = bench({ 'b.example:1': waits('b') }, ['b.example:1'], { expect: 1 })
  expect(await alone.founding.run()).toEqual({ type: 'bootstraps', clusterId: 'new1' })
  // If the node crashes after this, it will found exactly this cluster when it restarts.
  expect(alone.stored).toEqual({ clusterId: 'new1', founder: 'key of b', address: 'b:1' })
})

test('founding - a member that does not admit it is named with the reason, and no second cluster is founded', async () => {
  const member: Heard = {
    peerId: 'key of a',
    waiting: { type: 'waiting', nodeId: 'a', foundingId: 'c', member: true },
  }
  const b = bench({ 'a:1': member, 'c:1': waits('c') }, ['a:1', 'b:1', 'c:1'])
  const message = expect.stringContaining(
    '. a is a member of a cluster already, but the cluster did not admit this node: it has no leader',
  )
  await expect(b.founding.run()).rejects.toMatchObject({ code: 'BOOTSTRAP_TIMEOUT', message })
  expect(b.stored).toBeUndefined()
})

test('founding - without any address given, it founds nothing', async () => {
  const b = bench({}, [], { expect: 1 })
  await expect(b.founding.run()).rejects.toMatchObject({ code: 'BOOTSTRAP_TIMEOUT' })
})

test('founding - while it claims the cluster itself, it consents to no other', async () => {
  const b = bench({ 'c:1': waits('c') }, ['b:1', 'c:1'], {
    timeoutMs: LONG_MS,
    onClaim: async (_, foundingId) => {
      expect(await b.founding.answer(claim('d', 'third'))).toMatchObject({ foundingId })
      return waits('c', foundingId)
    },
  })
  expect(await b.founding.run()).toEqual({ type: 'bootstraps', clusterId: 'new1' })
  expect(b.written).toEqual([{ clusterId: 'new1', founder: 'key of b', address: 'b:1' }])
})

test('founding - an id without enough consents is never claimed again', async () => {
  const b = bench({ 'c:1': waits('c') }, ['b:1', 'c:1'], {
    timeoutMs: LONG_MS,
    onClaim: async (_, foundingId) => waits('c', b.claimed.length < 3 ? 'another' : foundingId),
  })
  expect(await b.founding.run()).toEqual({ type: 'bootstraps', clusterId: 'new3' })
  expect(b.claimed).toEqual(['new1', 'new2', 'new3'])
})

test('founding - one node at two addresses consents once', async () => {
  let isOneNode = true
  const b = bench({ 'c:1': waits('c'), 'd:1': waits('d') }, ['b:1', 'c:1', 'd:1'], {
    ...{ expect: 3, timeoutMs: LONG_MS },
    onClaim: async (address, foundingId) => {
      if (foundingId !== 'new1') isOneNode = false
      return waits(isOneNode ? 'c' : (address[0] as string), foundingId)
    },
  })
  expect(await b.founding.run()).toEqual({ type: 'bootstraps', clusterId: 'new2' })
})

test('founding - the lowest name claims it, and the next one only after a while', async () => {
  const b = bench({ 'a:1': waits('a') }, ['a:1', 'b:1'], {
    timeoutMs: LONG_MS,
    onClaim: async (_, foundingId) => waits('a', foundingId),
  })
  expect(await b.founding.run()).toEqual({ type: 'bootstraps', clusterId: 'new1' })
  const rounds = b.asked.length - b.claimed.length
  expect(rounds).toBeGreaterThan(3)
})

test('founding - its consent is taken back on disk, too, once the founder releases it', async () => {
  const stored = { clusterId: 'c', founder: 'key of c', address: 'c:1' }
  const b = bench({ 'c:1': waits('c') }, ['b:1', 'c:1'], {
    ...{ stored, timeoutMs: LONG_MS },
    onClaim: async (_, foundingId) => waits('c', foundingId),
  })
  await b.founding.open()
  expect(await b.founding.run()).toEqual({ type: 'bootstraps', clusterId: 'new1' })
  expect(b.written).toEqual([undefined, { clusterId: 'new1', founder: 'key of b', address: 'b:1' }])
})

test('founding - a node that may not join learns nothing, and gets no consent', async () => {
  const b = bench({}, [], { authorizer: { ...ALLOW_ALL, allows: () => false } })
  await expect(b.founding.answer(claim('a', 'first'))).rejects.toMatchObject({ code: 'JOIN_NOT_AUTHORIZED' })
  expect(b.written).toEqual([])
})
test('founding - waits for a node that refuses it alone, and says why at once and in the end', async () => {
  const refuses = () => Promise.reject(new DebrosError('JOIN_NOT_AUTHORIZED', 'b may not join'))
  const logger = recordingLogger()
  const b = bench({}, ['a:1', 'b:1'], { onAsk: refuses, logger })
  await expect(b.founding.run()).rejects.toMatchObject({
    ...{ code: 'BOOTSTRAP_TIMEOUT', message: expect.stringContaining('a:1: b may not join') },
  })
  const fields = { address: 'a:1', error: 'b may not join' }
  expect(logger.lines).toEqual([{ level: 'warn', message: expect.stringContaining('rejected'), fields }])

  const barred = { ...ALLOW_ALL, allows: () => false }
  const hopeless = bench({}, ['a:1', 'b:1'], { onAsk: refuses, authorizer: barred, timeoutMs: LONG_MS })
  await expect(hopeless.founding.run()).rejects.toMatchObject({
    ...{ code: 'JOIN_NOT_AUTHORIZED', message: 'a:1 responded: b may not join' },
  })
})
