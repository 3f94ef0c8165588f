/** The outcomes of rejected writes, with and without the application's own request id. */
import { expect, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'

const INSERT = 'INSERT INTO t VALUES (1)'

test('a caller who may no longer write is not told that its request was never applied', {
  tags: 'ci',
}, async () => {
  await using node = await createNode({ dataDir: new MemoryDataDir(), gateway: { requireAuth: 'local' } })
  await node.database.execute(['CREATE TABLE t (x UNIQUE)', INSERT])
  const { text: apiKey } = await node.identity.issue({ rights: ['read'] })
  await using client = newClient({ appName: 'default', apiKey, bootstrapPeers: [node.multiaddrs[0]] })
  for (const write of [
    (options) => client.database().query(INSERT, [], options),
    (options) => client.database().transaction([INSERT], options),
    (options) => client.storage().put('key', 'value', options),
    (options) => client.pubsub().publish('topic', 'message', options),
  ]) {
    const { code, outcome } = await write({}).catch((error) => error)
    expect(outcome).toBe('not-applied')
    await expect(write({ requestId: 'mine' })).rejects.toMatchObject({ code, outcome: 'unknown' })
  }
  const { headers } = await fetch(`${node.gatewayUrl}/v1/db/query`, {
    method: 'POST',
    headers: { 'x-api-key': apiKey, 'idempotency-key': 'mine' },
    body: JSON.stringify({ sql: INSERT }),
  })
  expect(headers.get('x-debros-outcome')).toBe('unknown')
  expect(headers.get('access-control-expose-headers')).toBe('x-debros-outcome')
  await expect(node.database.transaction([INSERT], { requestId: 'final' })).rejects.toMatchObject({
    sqlCode: 'unique',
    outcome: 'not-applied',
  })
})

test('a write that has failed is not called applied, if its response is erased or too large to retain', async () => {
  await using node = await createNode({ dataDir: new MemoryDataDir() })
  await node.database.execute(['CREATE TABLE t (x UNIQUE)', INSERT])
  const [key, options] = [Buffer.from('key'), { requestId: 'mine' }]
  await node.storage.put(key, key)
  const writes = [
    () => node.database.transaction([INSERT], options),
    () => node.database.transaction(['SELECT zeroblob(99999)', INSERT], options),
    () => node.storage.compareAndSwap({ key, expected: { kind: 'absent' }, value: key }, options),
  ]
  const outcomes = () => Promise.all(writes.map((write) => write().catch(({ outcome }) => outcome)))
  await outcomes()
  await node.namespaces.erase('other', { empty: true })
  expect(await outcomes()).toEqual(['not-applied', 'unknown', 'not-applied'])
})
