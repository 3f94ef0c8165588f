import { expect, test, vi } from 'vitest'
import { nodeWithKey } from './node-with-key.ts'

test.each(['read', 'write'] as const)(
  'a late %s - does not bring back the owner of a deleted namespace',
  async (call) => {
    const { identity, system } = await nodeWithKey()
    await identity.loaded
    vi.spyOn(system, call).mockImplementationOnce(async () => {
      identity.tombstoneChanged('shop') // deleted
      identity.tombstoneChanged('shop') // reopened
      return [
        {
          kind: 'rows',
          columns: ['namespace', 'owner'],
          types: [],
          values: [['shop', 'wallet:0xformer']],
          time: 0,
        },
      ]
    })
    if (call === 'read') identity.reload()
    else await identity.write([], { timeoutMs: 1_000 })
    await identity.loaded
    expect(identity.ownerOf('shop')).toBeUndefined()
  },
)
