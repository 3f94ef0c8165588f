import { expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { ClusterSecret } from '../../../../src/cluster/membership/secret.ts'
import { SecretResponse } from '../../../../src/wire/index.ts'

const MEMBERS = ['a', 'b', 'c', 'd'].map((id) => ({ id, peerId: `key of ${id}`, address: id, voter: true }))
const file = (text?: string) => ({ read: async () => text, write: async () => {} })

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

test.each([
  [undefined, false],
  ['new', false],
  ['old', true],
])(
  'cluster secret - after an upgrade, the stored one counts as the first: %s',
  async (stored, hasChanged) => {
    const dataDir = { location: 'here', clusterSecret: file(stored), firstSecret: file() }
    const init = { given: 'new', isKept: true, hasOthers: true }
    const secret = await ClusterSecret.open({ dataDir, logger: silentLogger }, init)
    expect(await secret.hasChangedTo('new')).toBe(hasChanged)
  },
)
