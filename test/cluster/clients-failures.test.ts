/** Light clients whose node dies, whose key is revoked, or which stop reading. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { type ClientConfig, type NetworkClient, newClient, sql } from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { PATIENT_CONNECTS } from './timing.ts'

const ROOT = join(import.meta.dirname, '../..')

/** Three nodes for all tests. */
let cluster: TestCluster
/** Each test has its own data. */
let appName: string
let tests = 0

beforeAll(async () => {
  cluster = await startCluster()
})
afterAll(() => cluster.close())

beforeEach(() => {
  tests += 1
  appName = `shop-${tests}`
})
afterEach(async () => {
  for (const [position, { running }] of cluster.nodes.entries()) if (!running) await cluster.restart(position)
  await cluster.converged()
})

function clientOf(config: Partial<ClientConfig> = {}): NetworkClient {
  const client = cluster.client({ appName, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

/** A client connected to the leader, whose death costs it the connection and the cluster its leader. */
async function clientOfLeader() {
  const position = await cluster.leader()
  const { nodes } = cluster
  const inOrder = [...nodes.slice(position), ...nodes.slice(0, position)]
  const client = clientOf({ bootstrapPeers: inOrder.flatMap(({ node }) => node.multiaddrs) })
  return { client, killLeader: () => cluster.kill(position) }
}

test('client failures - a list of all keys continues when its node dies', async () => {
  const { client, killLeader } = await clientOfLeader()
  const storage = client.storage()
  const keys = Array.from({ length: 500 }, (_, i) => `key/${String(i).padStart(4, '0')}`)
  await storage.batch(keys.map((key) => ({ put: key, value: key })))
  const seen: string[] = []
  for await (const { key } of storage.entries({ prefix: 'key/', limit: 20 })) {
    if (seen.push(key) === 150) await killLeader()
  }
  expect(seen).toEqual(keys)
})

test('client failures - a stream of writes continues, and nothing is written twice or lost', async () => {
  const { client, killLeader } = await clientOfLeader()
  const storage = client.storage()
  // Each swap fails if the previous one was lost or applied twice.
  for (let n = 0; n < 300; n += 1) {
    if (n === 100) void killLeader()
    const expected = n === 0 ? undefined : String(n - 1)
    expect(await storage.compareAndSwap('n', expected, String(n))).toMatchObject({ swapped: true })
  }
})

test('client failures - statements in progress are repeated at another node, and applied once', async () => {
  const { client, killLeader } = await clientOfLeader()
  const database = client.database()
  await database.createTable('CREATE TABLE log (n INTEGER)')
  const writes = Array.from({ length: 100 }, async (_, n) => {
    await sleep(n * 5)
    await database.query(sql`INSERT INTO log VALUES (${n})`)
  })
  await sleep(200)
  await killLeader()
  await Promise.all(writes)
  const { rows } = await database.query('SELECT count(*) AS n, count(DISTINCT n) AS different FROM log')
  expect(rows).toEqual([{ n: 100, different: 100 }])
})

test('client failures - a truncated result is an error', async () => {
  const query =
    'WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 300000) SELECT i FROM n'
  const { client, killLeader } = await clientOfLeader()
  const rows = client.database().rows(query, [], { level: 'none' })
  let read = 0
  const reading = async () => {
    for await (const _row of rows) {
      read += 1
      if (read === 1) await killLeader()
    }
  }
  await expect(reading()).rejects.toMatchObject({ code: 'SQL_ROWS_INCOMPLETE', retryable: true })
  expect(read).toBeLessThan(300_000)
})

test('client failures - an unreachable address is named, with the reason', async () => {
  const connect = async (...bootstrapPeers: string[]) => {
    await using client = newClient({
      appName: 'shop',
      bootstrapPeers,
      timeoutMs: 500,
      timing: PATIENT_CONNECTS,
    })
    await client.connect()
  }
  await expect(connect('/ip4/127.0.0.1/tcp/1')).rejects.toMatchObject({
    ...{ code: 'PEER_UNREACHABLE', retryable: true },
    message: expect.stringMatching(/no node answers at \/ip4\/127\.0\.0\.1\/tcp\/1: .*ECONNREFUSED/),
  })
  await expect(connect('/ip4/127.0.0.1/udp/1')).rejects.toMatchObject({ code: 'CLIENT_CONFIG_INVALID' })
})

test('client failures - only the node with the given peer id is accepted', async () => {
  const [first, second] = cluster.nodes.map(({ node }) => node.multiaddrs[0])
  const wrong = `${first.split('/p2p/')[0]}/p2p/${second.split('/p2p/')[1]}`
  const timeoutMs = 3_600_000 // a client that kept trying would hang
  await expect(clientOf({ bootstrapPeers: [wrong], timeoutMs }).connect()).rejects.toMatchObject({
    code: 'PEER_ID_WRONG',
  })
  await expect(
    clientOf({ bootstrapPeers: ['/ip4/300.0.0.1/tcp/1'], timeoutMs }).connect(),
  ).rejects.toMatchObject({
    code: 'CLIENT_CONFIG_INVALID',
  })
  const client = clientOf({ bootstrapPeers: [wrong, second] })
  expect(await client.network().getStatus()).toMatchObject({ nodeId: 'node2' })
  await client.network().useNode(first)
  expect(await client.network().getStatus()).toMatchObject({ nodeId: 'node1' })
  await expect(client.network().useNode(wrong)).rejects.toMatchObject({ code: 'PEER_ID_WRONG' })
  expect(await client.network().getStatus()).toMatchObject({ nodeId: 'node1' })
})

test('client failures - a revoked key ends calls in progress within a second, on other nodes too', async () => {
  const operator = clientOf()
  const key = await operator.keys().issue({ rights: ['read', 'write'] })
  const client = clientOf({ apiKey: key.text, bootstrapPeers: cluster.nodes[2].node.multiaddrs })
  const query =
    'WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 300000) SELECT i FROM n'
  const rows = client.database().rows(query)[Symbol.asyncIterator]()
  await rows.next()
  await operator.keys().revoke(key.id)
  await cluster.converged()
  await expect(client.storage().get('a')).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  const reading = async () => {
    while (!(await rows.next()).done) await new Promise((resolve) => setImmediate(resolve))
  }
  await expect(reading()).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  const other = await operator.keys().issue()
  await client.renew({ apiKey: other.text })
  expect(await client.storage().get('a')).toBeUndefined()
})

test('client failures - a key that revokes itself gets the answer', async () => {
  const key = await clientOf().keys().issue()
  expect((await clientOf({ apiKey: key.text }).keys().revoke(key.id)).revokedMs).toBeGreaterThan(0)
})

test('client failures - calls in progress end with the connection', async () => {
  const client = clientOf()
  await client.connect()
  const slow = 'WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
  const call = client.database().query(slow)
  const ended = expect(call).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
  await sleep(50)
  await client.disconnect()
  await ended
  await expect(client.storage().get('a')).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
  await client.connect()
  expect(await client.storage().get('a')).toBeUndefined()
})

test('client failures - a caller that aborts gets its reason, wherever the call is', async () => {
  const client = clientOf()
  await client.storage().batch(['a', 'b', 'c'].map((key) => ({ put: key, value: key })))
  const numbers = (last: number) =>
    `WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < ${last}) SELECT i FROM n`
  const reason = new Error('enough')
  const giveUp = () => {
    const abort = new AbortController()
    return { signal: abort.signal, stop: () => abort.abort(reason) }
  }

  const asked = giveUp()
  const call = client
    .database()
    .query(`SELECT max(i) FROM (${numbers(100_000_000)})`, [], { signal: asked.signal })
  setTimeout(asked.stop, 100)
  await expect(call).rejects.toBe(reason)

  for (const read of [
    (signal: AbortSignal) => client.database().rows(numbers(300_000), [], { signal }),
    (signal: AbortSignal) => client.storage().entries({ signal, limit: 2 }),
  ]) {
    const reading = giveUp()
    const all = async () => {
      for await (const _ of read(reading.signal)) reading.stop()
    }
    await expect(all()).rejects.toBe(reason)
  }
  // The node does not continue work that nobody waits for.
  expect((await client.database().query('SELECT 1 AS one')).rows).toEqual([{ one: 1 }])

  const rows = client.database().rows(numbers(300_000))
  const disconnected = async () => {
    for await (const _ of rows) await client.disconnect()
  }
  await expect(disconnected()).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
})

test('client failures - a process that forgets to disconnect still exits', async () => {
  await clientOf().database().query(sql`CREATE TABLE t (a)`)
  const program = `
    import { newClient } from ${JSON.stringify(join(ROOT, 'dist/client/index.js'))}
    const client = newClient({ appName: '${appName}', bootstrapPeers: [${JSON.stringify(cluster.nodes[0].node.multiaddrs[0])}] })
    await client.database().query('INSERT INTO t VALUES (1)')
    let rows = 0
    for await (const row of client.database().rows('SELECT * FROM t')) rows += 1
    console.log(rows, await client.storage().list())
    let ticks = 0 // a stall counts as one
    setInterval(() => ticks++, 100).unref()
    process.on('exit', () => console.log(ticks < 10 ? 'soon' : 'late'))`
  const run = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    timeout: 60_000,
  })
  expect(run.stdout).toBe('1 []\nsoon\n')
})
