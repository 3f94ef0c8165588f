import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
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
        firstSecret: file('0'.repeat(64)),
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

test('cluster secret - a fetched one counts as missing until it is stored', async () => {
  const dataDir = { clusterSecret: file(), replacedSecrets: file(), firstSecret: file('0'.repeat(64)) }
  const init = { given: undefined, isKept: true, hasOthers: true }
  const secret = await ClusterSecret.open({ dataDir, logger: silentLogger }, init)
  secret.use(undefined, { isShared: false }) // the watch has found none, so the next must be checked first
  const rpc = { handle: () => {}, call: async () => SecretResponse.encode({ secret: 'fetched' }) }
  await secret.share({ rpc }, { selfId: 'a', members: () => MEMBERS, signal: new AbortController().signal })
  expect([secret.isMissing, await dataDir.clusterSecret.read()]).toEqual([true, undefined])
  secret.use('fetched', { isShared: false })
  await secret.keep()
  expect(secret.isMissing).toBe(false)
})

test.each([
  ['the first one is shared', { first: 'new' }, 'new'],
  ['a later one is not shared', { first: 'old' }, ''],
  ['it is not shared if the first is unknown', {}, ''],
  ['it is shared during an upgrade', { level: 6 }, 'new'],
  ['one that is about to replace another is not shared', { level: 6, stored: 'old' }, ''],
  ['one that has replaced another is not shared', { level: 6, replaced: 'old' }, ''],
])('cluster secret - %s', async (_, { stored = 'new', replaced, first, level = 7 }, shared) => {
  const open = (given, firstSecret) => {
    const dataDir = { clusterSecret: file(stored), replacedSecrets: file(replaced), firstSecret }
    return ClusterSecret.open({ dataDir, logger: silentLogger }, { given, isKept: true, hasOthers: true })
  }
  const atFounder = file()
  if (first) await (await open(first, atFounder)).recordAsFirst()
  const secret = await open('new', file())
  secret.use('new', { isShared: true })
  const stop = new AbortController()
  const call = async ({ id }) => {
    if (id === 'b') throw new Error('down')
    if (id === 'c') return Buffer.from('corrupt')
    stop.abort() // after one round
    return Buffer.from((await atFounder.read()) ?? '')
  }
  const rpc = { handle: vi.fn(), call }
  const { signal } = stop
  await secret.share({ rpc }, { selfId: 'a', members: () => MEMBERS, featureLevel: () => level, signal })
  const [, , respond] = rpc.handle.mock.calls[0]
  expect(SecretResponse.decode(await respond()).secret).toBe(shared)
})

test('cluster secret - the digest is requested again from a founder that was still starting', {
  tags: 'ci',
  timeout: 60_000,
}, async () => {
  const dataDir = { clusterSecret: file('new'), firstSecret: file() }
  const secret = await ClusterSecret.open(
    { dataDir, logger: silentLogger },
    { isKept: true, hasOthers: true },
  )
  const digest = 'a'.repeat(64)
  const call = vi
    .fn()
    .mockRejectedValueOnce(new Error('no such method'))
    .mockResolvedValue(Buffer.from(digest))
  const { signal } = new AbortController()
  await secret.share(
    { rpc: { handle: vi.fn(), call } },
    { selfId: 'a', members: () => MEMBERS.slice(0, 2), signal },
  )
  expect(await dataDir.firstSecret.read()).toBe(digest)
})
