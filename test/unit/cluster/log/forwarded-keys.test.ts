/**
 * A member forwards requests to the leader, which may already know that the caller's key was revoked. It must not carry
 * them out then.
 */

import { expect, onTestFinished, test, vi } from 'vitest'
import type { KeyPrincipal } from '../../../../src/api/access/index.ts'
import { kvCommandToWire } from '../../../../src/api/index.ts'
import { DebrosError } from '../../../../src/base/index.ts'
import { streamsToWire } from '../../../../src/cluster/codec/command-codec.ts'
import { principalToWire } from '../../../../src/cluster/codec/principal-codec.ts'
import { Admission, Proposer } from '../../../../src/cluster/index.ts'
import { DurableTopics } from '../../../../src/pubsub/durable/durable-topics.ts'
import { KvService } from '../../../../src/services/kv/storage-service.ts'
import { KvReadRequest, KvWriteRequest, StreamsWriteRequest } from '../../../../src/wire/index.ts'
import { NO_QUOTAS } from '../../auth/no-quotas.ts'

const KEY = Uint8Array.of(1)
const principal = { kind: 'key', id: 'ak_1' } as KeyPrincipal
const caller = principalToWire(principal)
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
    featureLevel: { isServed: true },
    rpc: { handle: (method: string, _: string, handler: Handler) => handlers.set(method, handler) },
    quotas: NO_QUOTAS,
    kv: { get: reached, streams: {} },
    shedders: { reads: shedder, writes: shedder },
    logTime: { stamp: () => ({ source: 1, readingMs: 1, seenIndex: 0, seenMs: 0 }) },
    identity: {
      settling() {},
      recheck() {},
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
  ...caller,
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
  ['kv/read', KvReadRequest.encode({ namespace: 'n', get: KEY, ...caller })],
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

/** A leader with one kind of write. `node` is its state, which the steps of a test change. */
function proposer({ beforeAppend = () => {}, beforeApply = () => {}, catchUp = async () => {} } = {}) {
  const node = { isRevoked: false, inherited: true, appended: 0 }
  const consensus = {
    isLeader: true,
    get inherited() {
      return node.inherited
    },
    readIndex: () => catchUp(node),
    async propose(_data, _limits, check) {
      beforeAppend(node)
      check()
      node.appended++
      beforeApply(node)
    },
  }
  const identity = {
    settling: () => node.settling,
    recheck() {
      if (node.isRevoked) throw new DebrosError('AUTH_INVALID', 'revoked')
    },
  }
  const router = { remoteLeader() {}, backOff: (_, error) => Promise.reject(error) }
  const components = {
    consensus,
    identity,
    router,
    featureLevel: { isServed: true },
    rpc: { handle() {} },
    admission: new Admission(),
  }
  const runOnLeader = (_write, _name, limits, { log }) => log.propose(KEY, limits).then(() => limits)
  const writes = new Proposer(components as never, { runOnLeader } as never)
  const authorization = { principal, needs: [] }
  return {
    node,
    write: () => writes.submit({}, { authorization }, { timeoutMs: 1_000 }).catch((error) => error),
  }
}

const revoke = (node) => {
  node.isRevoked = true
}

test('forwarded keys - a new leader applies its inherited entries before it checks a key', async () => {
  const { node, write } = proposer({
    catchUp: async (node) => Object.assign(node, { isRevoked: true, inherited: true }),
  })
  node.inherited = false
  expect([await write(), node.appended]).toMatchObject([{ code: 'AUTH_INVALID', outcome: 'not-applied' }, 0])
})

test('forwarded keys - a key that is revoked while its write is queued appends nothing', async () => {
  const { node, write } = proposer({ beforeAppend: revoke })
  expect([await write(), node.appended]).toMatchObject([{ code: 'AUTH_INVALID', outcome: 'not-applied' }, 0])
})

test('forwarded keys - a leader that was re-elected while a write was queued does not trust its rights', async () => {
  const { node, write } = proposer({ beforeAppend: (node) => Object.assign(node, { inherited: false }) })
  expect([await write(), node.appended]).toMatchObject([{ retryable: true }, 0])
})

test('forwarded keys - the result of a write behind a revocation is withheld, and its outcome unknown', async () => {
  const { write } = proposer({ beforeApply: revoke })
  expect(await write()).toMatchObject({ code: 'AUTH_INVALID', outcome: 'unknown' })
})

test.each([
  [400, { timeoutMs: 600 }],
  [2_000, { code: 'CALL_TIMEOUT', outcome: 'not-applied' }],
])('forwarded keys - a check of %i ms counts against the time limit of a write', async (ms, expected) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { node, write } = proposer()
  node.settling = new Promise((resolve) => setTimeout(resolve, ms))
  const ended = write()
  await vi.advanceTimersByTimeAsync(ms)
  expect(await ended).toMatchObject(expected)
  expect(node.appended).toBe(ms < 1_000 ? 1 : 0)
})
