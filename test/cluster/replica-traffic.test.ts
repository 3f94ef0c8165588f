/** What a local replica sends and receives, with a real node. */
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { REPLICA_INFLATED_BYTES_MAX } from '../../src/api/index.ts'
import { newClient } from '../../src/client/index.ts'
import { RemoteReplicas, syncEventsIn } from '../../src/client/services/remote-sync.ts'
import { ReplicaFeeds } from '../../src/feeds/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { readTooLong } from '../../src/sql/errors.ts'
import { ClientCopyEvent, encodeFrames, framePrefix } from '../../src/wire/index.ts'
import { PoorNetwork } from '../browser/poor-network.ts'
import { PATIENT_READS } from './timing.ts'

let node: DebrosNode
beforeAll(async () => {
  node = await createNode({ timing: PATIENT_READS, dataDir: new MemoryDataDir() })
  await node.database.transaction([
    ...['notes', 'big'].map((name) => `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, text)`),
    `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) INSERT INTO big SELECT i, printf('%100d', i) FROM n`,
    "INSERT INTO debros_rules VALUES ('notes', 'read', '1'), ('notes', 'insert', '1'), ('big', 'read', '1')",
  ])
  return () => node.stop()
})

async function device(tables) {
  const network = await PoorNetwork.start([Number(/tcp\/(\d+)/.exec(node.multiaddrs[0])[1])])
  const { text: apiKey } = await node.identity.issue({ rights: ['rows'] })
  const client = newClient({ appName: 'default', apiKey, bootstrapPeers: [`127.0.0.1:${network.ports[0]}`] })
  onTestFinished(async () => {
    await client.logOut()
    await client.disconnect()
    network.close()
    vi.restoreAllMocks()
  })
  return { network, local: await client.replica({ tables, inMemory: true }) }
}

test('a first sync - is compressed, and retried after a read timeout', { tags: 'ci' }, async () => {
  vi.spyOn(ReplicaFeeds.prototype, 'follow').mockRejectedValueOnce(readTooLong(1))
  const { local, network } = await device(['big'])
  expect((await local.query('SELECT sum(length(text)) FROM big')).values).toEqual([[500_000]])
  expect(network.traffic.down).toBeLessThan(100_000)
})

test('a compressed event - may not inflate beyond its limit', async () => {
  const gzip = gzipSync(
    Buffer.concat([framePrefix(REPLICA_INFLATED_BYTES_MAX), Buffer.alloc(REPLICA_INFLATED_BYTES_MAX)]),
  )
  await expect(
    Array.fromAsync(syncEventsIn([encodeFrames([{ gzip }], ClientCopyEvent.codec())])),
  ).rejects.toMatchObject({ code: 'RPC_RESPONSE_TOO_LARGE' })
})

test('a write - takes parameters, and gets its outcome while another table is still loading', {
  tags: 'ci',
}, async () => {
  const stalled = Promise.withResolvers<void>()
  const { follow } = RemoteReplicas.prototype
  vi.spyOn(RemoteReplicas.prototype, 'follow').mockImplementation(async function* (...args) {
    for await (const event of follow.apply(this, args)) {
      yield event
      if (event.type === 'rows' && event.table === 'big') await stalled.promise
    }
  })
  const { local } = await device(['notes', { name: 'big', background: true }])
  await expect.poll(() => local.status.progress?.rows).toBeGreaterThan(0)
  expect(await (await local.write('INSERT INTO notes VALUES (?, ?)', [1, 'early'])).outcome).toMatchObject({
    kind: 'done',
  })
  await node.database.transaction(['INSERT INTO notes VALUES (2, 0)', 'INSERT INTO big VALUES (0, NULL)'])
  await expect
    .poll(async () => (await local.query('SELECT text FROM notes')).values.flat())
    .toEqual(['early', 0])
  stalled.resolve()
  await local.synced()
  expect((await local.query('SELECT count(*) FROM notes, big')).values).toEqual([[2 * 5_001]])
  for (const wrong of [{ where: 'id = 1' }, { columns: 'text' }])
    await expect(local.setTables([{ name: 'big', ...wrong }])).rejects.toMatchObject({
      code: 'FEED_FILTER_INVALID',
    })
})

test("offline - the replica backs off, and an end user's queued writes later share entries", {
  tags: 'ci',
}, async () => {
  const { local, network } = await device(['notes'])
  const index = async () => (await node.database.execute(['DELETE FROM notes WHERE 0'])).raftIndex
  network.quality = 'off'
  await expect.poll(() => local.status.isConnected).toBe(false)
  const [dials, beganMs] = [network.traffic.dials, performance.now()]
  await Promise.all([
    sleep(1_000),
    ...Array.from({ length: 120 }, () => local.write('INSERT INTO notes DEFAULT VALUES')),
  ])
  // The pauses double, from at least 250 ms.
  expect(network.traffic.dials - dials).toBeLessThanOrEqual(
    1 + Math.log2(1 + (performance.now() - beganMs) / 250),
  )
  const before = await index()
  network.quality = 'good'
  await local.synced()
  expect(local.status).toMatchObject({ waiting: 0, refused: 0 })
  expect((await index()) - before).toBeLessThan(12)
})

test('replica - a background table that cannot be loaded is reported, and delays no write', async () => {
  const { follow } = ReplicaFeeds.prototype
  vi.spyOn(ReplicaFeeds.prototype, 'follow').mockImplementation(function (...args) {
    return args[0].tables[0].name === 'big' ? Promise.reject(readTooLong(1)) : follow.apply(this, args)
  })
  const { local } = await device(['notes', { name: 'big', background: true }])
  await expect.poll(() => local.status).toMatchObject({ isConnected: true, problem: {} })
  const { outcome } = await local.write("INSERT INTO notes VALUES (9000, '')")
  expect(await outcome).toMatchObject({ kind: 'done' })
})
