/** A ticket that stayed in a lock's queue would block everybody behind it until it expires. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createNode, MemoryDataDir } from '../../src/index.ts'

test('a caller whose key is revoked while it waits for a lock leaves the queue', async () => {
  const node = await createNode({ dataDir: new MemoryDataDir(), gateway: { requireAuth: 'local' } })
  onTestFinished(() => node.kill())
  const { text, id } = await node.identity.issue({ rights: ['read', 'write'] })
  const prefix = Buffer.from('lock/job/')
  const holder = Buffer.from('lock/job/holder')
  const queueLength = async () => (await node.storage.list({ prefix })).entries.length
  await node.storage.put(holder, new Uint8Array())

  const waiting = fetch(`${node.gatewayUrl}/v1/lock/acquire`, {
    method: 'POST',
    headers: { 'x-api-key': text, 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'job', ttl_ms: 3_600_000, wait_ms: 60_000 }),
  })
  await vi.waitFor(async () => expect(await queueLength()).toBe(2))
  await node.identity.revoke(id)
  await node.storage.delete(holder)

  // The outcome is unknown if the revocation overtakes the ticket's first renewal.
  const response = await waiting
  expect([401, 520]).toContain(response.status)
  expect(await response.json()).toMatchObject({ code: 'AUTH_INVALID' })
  await vi.waitFor(async () => expect(await queueLength()).toBe(0))
})
