import { expect, test, vi } from 'vitest'
import { DebrosError, silentLogger } from '../../../../src/base/index.ts'
import { ClusterSecret } from '../../../../src/cluster/membership/secret.ts'
import { SecretResponse } from '../../../../src/wire/index.ts'

const MEMBERS = ['a', 'b', 'c', 'd'].map((id) => ({ id, peerId: `key of ${id}`, address: id, voter: true }))
const file = (text?: string) => ({
  read: async () => text,
  write: async (next: string) => {
    text = next
  },
})

test('cluster secret - a member gets it from any other that has it, even if it cannot store it', async () => {
  const full = async (): Promise<never> => {
    throw new Error('no space left on device')
  }
  const secret = await ClusterSecret.open(
    {
      dataDir: {
        location: 'here',
        clusterSecret: { read: async () => undefined, write: full },
        replacedSecrets: file(),
        firstSecret: file('recorded'),
      },
      logger: silentLogger,
    },
    { given: undefined, isKept: true, hasOthers: true },
  )
  const answers: Readonly<Record<string, () => Uint8Array>> = {
    b: () => {
      throw new Error('no such method') // an older version
    },
    c: () => Uint8Array.of(255), // nonsense
    d: () => SecretResponse.encode({ secret: 'known to d' }),
  }
  const rpc = {
    handle: () => {},
    call: async ({ id }: { readonly id: string }) => answers[id]?.(),
  }
  const { signal } = new AbortController()
  await secret.share({ rpc } as never, { selfId: 'a', members: () => MEMBERS, signal })
  expect(secret.value).toBe('known to d')
})

const fails = (code: string) => () => Promise.reject(new DebrosError(code, code))

test.each([
  ['the first one is shared', {}, 'new'],
  ['it is shared beside older versions', { other: fails('RPC_METHOD_UNKNOWN') }, 'new'],
  ['one that is about to replace another is not shared', { stored: 'old' }, ''],
  ['one that has replaced another is not shared', { replaced: 'old' }, ''],
  ['an overwritten one is not shared', { first: 'another fingerprint' }, ''],
  ['one that changed before the join is not shared', { other: async () => Uint8Array.of(1) }, ''],
  ['it is not shared until every member has responded', { other: fails('CALL_TIMEOUT') }, ''],
])('cluster secret - %s', async (_, { stored = 'new', replaced, first, other }, shared) => {
  const dataDir = { clusterSecret: file(stored), replacedSecrets: file(replaced), firstSecret: file(first) }
  const init = { given: 'new', isKept: true, hasOthers: true }
  const secret = await ClusterSecret.open({ dataDir, logger: silentLogger }, init)
  secret.use('new', { isShared: true })
  const rpc = { handle: vi.fn(), call: async ({ id }) => (id === 'c' && other ? other() : Uint8Array.of(0)) }
  const membership = { selfId: 'a', members: () => MEMBERS, signal: AbortSignal.abort() }
  await secret.recordFirst({ rpc }, membership)
  await secret.share({ rpc }, membership)
  const [, , respond] = rpc.handle.mock.calls[0]
  expect(SecretResponse.decode(await respond()).secret).toBe(shared)
})
