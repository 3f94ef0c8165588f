/** What a restore does with locks. The same through `debros restore --at`: moments.test.ts. */
import { Readable } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KvService } from '../../src/services/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { startGateway } from './gateway.ts'

const DAY = { ttlMs: 86_400_000 }

async function start() {
  const cluster = await startCluster({ nodes: 1 })
  onTestFinished(() => cluster.close())
  const { node } = cluster.nodes[0]
  const client = cluster.client()
  const storage = client.storage()
  await storage.put('data', 'old')
  /** Takes a backup, and returns a function that restores it. */
  const backUp = async () => {
    const chunks = await Array.fromAsync((await node.cluster.backup()).chunks)
    return () => node.cluster.restore(Readable.from(chunks), { replace: true })
  }
  const queue = async () => {
    const { entries } = await storage.page({ prefix: 'lock/job/' })
    return entries.toSorted((a, b) => a.revision - b.revision).map(({ key }) => key)
  }
  return { node, keys: client.keys(), locks: client.locks(), storage, backUp, queue }
}

test.each(['before', 'after'])(
  'restore - a holder from %s the backup learns of its loss before the next starts, with a larger token',
  async (when) => {
    const { locks, backUp, queue } = await start()
    const earlier = when === 'after' ? await backUp() : undefined
    const first = await locks.acquire('job', DAY)
    const turns = []
    const waiters = [1, 2, 3].map(() =>
      locks.hold('job', async ({ token }) => void turns.push({ token, reason: first.signal.reason }), DAY),
    )
    await expect.poll(queue).toHaveLength(4)
    const restore = earlier ?? (await backUp())
    await restore()
    await Promise.all(waiters)
    expect(turns.map(({ reason }) => reason?.code)).toEqual(['LOCK_LOST', 'LOCK_LOST', 'LOCK_LOST'])
    const tokens = [first, ...turns].map(({ token }) => token)
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
    expect(await queue()).toEqual([])
  },
)

test('restore - a lock cannot be renewed, and stays taken while its holder does not know', async () => {
  const { locks, storage, backUp } = await start()
  const restore = await backUp()
  // A ticket that nobody watches, like that of an HTTP caller or a holder that is cut off.
  const key = 'lock/job/holder'
  await storage.put(key, '', DAY)
  const { revision } = await storage.entry(key)
  await restore()
  expect(await storage.batch([{ touch: key, revision, ...DAY }])).toMatchObject({ swapped: false })
  await expect(locks.acquire('job', { waitMs: 100 })).rejects.toMatchObject({ code: 'LOCK_TAKEN' })
  await storage.delete(key)
  await using next = await locks.acquire('job')
  expect(next.token).toBeGreaterThan(revision)
})

/** Runs `meanwhile` once, just before a restore rewrites the holder's ticket. */
function beforeRewrite(meanwhile: () => Promise<unknown>): void {
  const { batch } = KvService.prototype
  const spy = vi.spyOn(KvService.prototype, 'batch').mockImplementation(async function (operations, options) {
    if (operations[0].kind === 'compare-and-swap') {
      spy.mockRestore()
      await meanwhile()
    }
    return await batch.call(this, operations, options)
  })
  onTestFinished(() => spy.mockRestore())
}

test('restore - a caller that arrives during the revocation does not overtake the holder', async () => {
  const { storage, backUp, queue } = await start()
  const restore = await backUp()
  await storage.put('lock/job/holder', '', DAY)
  beforeRewrite(() => storage.put('lock/job/late', '', DAY))
  await restore()
  expect(await queue()).toEqual(['lock/job/holder'])
})

test('restore - a renewal during the revocation fails, because the lock would not last as promised', async () => {
  const { node, keys, backUp } = await start()
  const restore = await backUp()
  const { url } = await startGateway(() => node)
  const { text } = await keys.issue({}, { namespace: 'default' })
  const post = async (action, fields) => {
    const init = {
      method: 'POST',
      headers: { 'x-api-key': text },
      body: JSON.stringify({ name: 'job', ...fields }),
    }
    return await (await fetch(`${url}/v1/lock/${action}`, init)).json()
  }
  const { token } = await post('acquire', { ttl_ms: 60_000 })
  let renewal: unknown
  beforeRewrite(async () => {
    renewal = await post('renew', { token, ttl_ms: 600_000 })
  })
  await restore()
  expect(renewal).toMatchObject({ code: 'LOCK_LOST' })
})

test("restore - the library's renewal fails during the revocation, too", async () => {
  const { locks, backUp } = await start()
  const restore = await backUp()
  const lock = await locks.acquire('job', { ttlMs: 3_000 })
  beforeRewrite(() => expect.poll(() => lock.signal.reason?.message).toMatch(/revoked by a restore/))
  await restore()
})

test.each([
  [['holder'], []],
  [['holder', 'second', 'third'], ['lock/job/second']],
])('restore - a lock of %j that is released during the revocation is left to %j', async (names, left) => {
  const { storage, backUp, queue } = await start()
  const restore = await backUp()
  for (const name of names) await storage.put(`lock/job/${name}`, '', DAY)
  beforeRewrite(() => storage.delete('lock/job/holder'))
  await restore()
  expect(await queue()).toEqual(left)
})

test("restore - the backup's locks stay released, and an app's keys under lock/ return", async () => {
  const { locks, storage, backUp } = await start()
  await storage.put('lock/door/front', 'anna', DAY)
  await storage.put('lock/door/side', '')
  const restore = await locks.hold('job', backUp, DAY)
  await storage.batch([{ delete: 'lock/door/front' }, { delete: 'lock/door/side' }])
  await storage.put('lock/door/back', 'ben', DAY)
  await restore()
  expect(await storage.list('lock/')).toEqual(['lock/door/front', 'lock/door/side'])
  expect(new TextDecoder().decode(await storage.get('lock/door/front'))).toBe('anna')
})
