/**
 * A member forwards requests to the leader, which may already know that the caller's key was revoked. It must not carry
 * them out then.
 */

import { expect, onTestFinished, test, vi } from 'vitest'
import type { KeyPrincipal } from '../../../../src/api/access/index.ts'
import { kvCommandToWire } from '../../../../src/api/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { streamsToWire } from '../../../../src/cluster/codec/command-codec.ts'
import { holderToWire } from '../../../../src/cluster/codec/principal-codec.ts'
import { Admission, Proposer } from '../../../../src/cluster/index.ts'
import { notLeader } from '../../../../src/cluster/log/router.ts'
import { DurableTopics } from '../../../../src/pubsub/durable/durable-topics.ts'
import { KvService } from '../../../../src/services/kv/storage-service.ts'
import { KvReadRequest, KvWriteRequest, StreamsWriteRequest } from '../../../../src/wire/index.ts'
import { NO_QUOTAS } from '../../auth/no-quotas.ts'

const KEY = Uint8Array.of(1)
const principal = { kind: 'key', id: 'ak_1' } as KeyPrincipal
const REACHED = 'the log or the store is reached'

type Handler = (request: Uint8Array, context: { readonly signal: AbortSignal }) => Promise<Uint8Array>

/** The leader's handlers, by the names of their calls. */
function leader(isRevoked: boolean) {
  const handlers = new Map<string, Handler>()
  const reached = async () => {
    throw new Error(REACHED)
  }
  const shedder = { run: (work: () => unknown) => work() }
  const components = {
    consensus: { isLeader: true, inherited: true, readable: true, propose: reached },
    admission: new Admission(),
    rpc: { handle: (method: string, _: string, handler: Handler) => handlers.set(method, handler) },
    quotas: NO_QUOTAS,
    kv: { get: reached, streams: {} },
    shedders: { reads: shedder, writes: shedder },
    logTime: { stamp: () => ({ source: 1, readingMs: 1, seenIndex: 0, seenMs: 0 }) },
    identity: {
      checkForwarded: async ({ id }: KeyPrincipal) => {
        expect(id).toBe(principal.id)
        if (isRevoked) throw new DebrosError('AUTH_INVALID', 'the API key was revoked')
      },
    },
  }
  new KvService(components as never)
  new DurableTopics(components as never)
  return handlers
}

const head = {
  ...{ requestId: new Uint8Array(16), sinceIndex: 0, timeoutMs: 1_000 },
  ...holderToWire({ principal }),
}
const append = { kind: 'append', stream: 'topic:t', data: KEY } as const

test.each<[string, Uint8Array]>([
  [
    'kv/write',
    KvWriteRequest.encode({
      ...head,
      kv: kvCommandToWire({ namespace: 'n', operations: [{ kind: 'delete', key: KEY }] }),
    }),
  ],
  ['kv/read', KvReadRequest.encode({ namespace: 'n', get: KEY, ...holderToWire({ principal }) })],
  [
    'topics/write',
    StreamsWriteRequest.encode({ ...head, streams: streamsToWire({ namespace: 'n', operations: [append] }) }),
  ],
])(
  'forwarded keys - %s is refused by a leader that knows that the key has ended',
  async (method, request) => {
    const { signal } = new AbortController()
    const call = async (isRevoked: boolean) => leader(isRevoked).get(method)?.(request, { signal })
    await expect(call(false)).rejects.toThrow(REACHED)
    await expect(call(true)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  },
)

test.each([
  ['has waited for the election', 1, true],
  ['arrives before the new leader has caught up', 0, false],
])('forwarded keys - a local write that %s is checked again', async (_, waits, inherited) => {
  const router = {
    remoteLeader: () => {
      if (waits-- > 0) throw notLeader()
    },
    backOff: async (_attempts: unknown, error: DebrosError) => {
      if (!error.retryable) throw error
    },
  }
  const identity = { checkForwarded: () => Promise.reject(new DebrosError('AUTH_INVALID', 'revoked')) }
  const components = { consensus: { inherited }, router, rpc: { handle() {} }, admission: new Admission() }
  const proposer = new Proposer(
    { ...components, identity } as never,
    { runOnLeader: async () => REACHED } as never,
  )
  const written = proposer.submit({}, { caller: () => holderToWire({ principal }) }, { timeoutMs: 1_000 })
  await expect(written).rejects.toMatchObject({ code: 'AUTH_INVALID' })
})

test.each([
  [400, { timeoutMs: 600 }],
  [2_000, { code: 'CALL_TIMEOUT', outcome: 'not-applied' }],
])('forwarded keys - a check of %i ms counts against the time limit of a write', async (ms, expected) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const components = {
    consensus: { inherited: false },
    router: { remoteLeader() {}, backOff: (_: unknown, error: Error) => Promise.reject(error) },
    rpc: { handle() {} },
    admission: new Admission(),
    identity: { checkForwarded: () => new Promise((resolve) => setTimeout(resolve, ms)) },
  }
  const propose = vi.fn(async (_write, _request, limits) => limits)
  const ended = new Proposer(components as never, { runOnLeader: propose } as never)
    .submit({}, { caller: () => holderToWire({ principal }) }, { timeoutMs: 1_000 })
    .catch((error) => error)
  await vi.advanceTimersByTimeAsync(ms)
  expect(await ended).toMatchObject(expected)
  expect(propose).toHaveBeenCalledTimes(ms < 1_000 ? 1 : 0)
})
