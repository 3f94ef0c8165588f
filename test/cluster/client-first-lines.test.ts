/** What a new user's first lines of code meet. */
import { afterEach, beforeAll, expect, test, vi } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { PATIENT_READS } from './timing.ts'

let node: DebrosNode
const text = (bytes) => Buffer.from(bytes).toString()

beforeAll(async () => {
  node = await createNode({
    timing: PATIENT_READS,
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0'],
    http: { port: 0 },
    gateway: {},
  })
  await node.database.query("CREATE TABLE here AS SELECT 'this cluster'")
  return () => node.stop()
})
afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

test('a new cluster publishes its signing key before the first sign-in', async () => {
  const { keys } = await (await fetch(`${node.gatewayUrl}/.well-known/jwks.json`)).json()
  expect(keys).toHaveLength(1)
})

test("an embedded node takes the client's arguments", async () => {
  const { storage } = node
  await storage.batch([
    { put: 'cart/a', value: '1' },
    { put: 'cart/b', value: '2' },
  ])
  await storage.put('other', '3')
  const keys = async (...given) => (await storage.list(...given)).entries.map(({ key }) => text(key))
  expect([await keys('cart/'), await keys('cart/', 1), await keys({ prefix: 'o' }), await keys()]).toEqual([
    ['cart/a', 'cart/b'],
    ['cart/a'],
    ['other'],
    ['cart/a', 'cart/b', 'other'],
  ])
  expect((await storage.compareAndSwap('other', '0', '4')).kind).toBe('conflict')
  await storage.compareAndSwap('other', '3', '5')
  await storage.delete('cart/a')
  expect([text((await storage.get('other')).value), await storage.exists('cart/a')]).toEqual(['5', false])
  await expect(storage.get(7)).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
})

test('RQLITE_NODES leads to the cluster at its ports, past a URL that is down', async () => {
  const warn = vi.spyOn(console, 'warn')
  vi.stubEnv('RQLITE_NODES', `http://127.0.0.1:1,${node.apiUrl}`)
  await using client = newClient({ appName: 'default' })
  expect((await client.database().query('SELECT * FROM here')).values).toEqual([['this cluster']])
  expect(warn).not.toHaveBeenCalled()
})

test("the HTTP API's port as a peer is explained", async () => {
  await using client = newClient({ appName: 'a', bootstrapPeers: [new URL(node.apiUrl).host] })
  await expect(client.connect()).rejects.toThrow('not that of the HTTP API')
})
