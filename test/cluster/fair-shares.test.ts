/** Writes of restricted callers on their way through admission, at the leader and through a follower. */
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { Admission } from '../../src/cluster/index.ts'
import type { DebrosNode } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet } from '../wallets.ts'
import { responseOf } from './for-servers.ts'

const ANNA = { caller: { id: 'anna' } }
const slowInsert = (text) =>
  `WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 10000) INSERT INTO notes SELECT '${text}' FROM c WHERE i = 10000`

let cluster: TestCluster
let leader: DebrosNode
let follower: DebrosNode
const proposals = vi.spyOn(Admission.prototype, 'propose')
const sharers = () => proposals.mock.calls.splice(0).map(([{ share, caller }]) => `${share} ${caller}`)
const countOf = async (text) =>
  (await leader.database.query([`SELECT count(*) FROM notes WHERE text = '${text}'`])).results[0].values[0][0]

beforeAll(async () => {
  cluster = await startCluster({ requireWalletGrant: false, nodes: 2 })
  leader = cluster.nodes[await cluster.leader()].node
  follower = cluster.nodes.map(({ node }) => node).find((node) => node !== leader)
  await leader.database.execute([
    'CREATE TABLE notes (text)',
    "INSERT INTO debros_rules VALUES ('notes', 'insert', '1')",
  ])
  await follower.database.query(['SELECT 1 FROM notes'], { level: 'linearizable' })
})

afterAll(() => cluster.close())

test('fair shares - trusted callers take no turns', async () => {
  for (const node of [leader, follower]) {
    await node.database.execute([slowInsert('trusted')])
    await node.storage.put(Buffer.from('k'), Buffer.from('v'))
  }
  expect(sharers()).toEqual([])
})

test('fair shares - a write that exceeds its trial is applied once, also when it is retried', async () => {
  for (const node of [follower, leader]) {
    const statements = ["INSERT INTO notes VALUES ('both')", slowInsert('both')]
    const { results } = await responseOf(node.database.execute(statements, { ...ANNA, requestId: 'same' }))
    expect(results).toMatchObject([{ rowsAffected: 1 }, { rowsAffected: 1 }])
  }
  expect(await countOf('both')).toBe(2)
  expect(sharers()).toEqual(['default anna', 'default anna'])
})

test('fair shares - an offline write that exceeds its trial is not refused', { tags: 'ci' }, async () => {
  const writes = [[], ["INSERT INTO notes VALUES ('device')"], [slowInsert('device')]].map((texts, i) => ({
    ...{ number: i + 1, timeMs: Date.now(), seed: randomBytes(16) },
    statements: texts.map((sql) => ({ sql, positional: [], named: {} })),
  }))
  const device = randomBytes(16).toString('hex')
  for (const part of [writes.slice(0, 1), writes.slice(1)]) {
    await follower.database.writeFromDevice({ device, known: 0, writes: part }, ANNA)
  }
  expect(await countOf('device')).toBe(2)
  expect(new Set(sharers())).toEqual(new Set(['default anna']))
})

test('fair shares - a request in pieces takes turns for each', { tags: 'ci' }, async () => {
  const statement = { sql: 'INSERT INTO notes VALUES (?)', positional: [new Uint8Array(9_000_000)] }
  await follower.database.execute([statement], { ...ANNA, timeoutMs: 60_000 })
  expect(sharers().length).toBeGreaterThan(1)
})

test('fair shares - the time of a statement that was stopped is counted', async () => {
  const timeMs = async () => (await leader.namespaces.show('default')).usage.writeTimeMs
  const before = await timeMs()
  const endless = 'WITH c(i) AS (SELECT 1 UNION ALL SELECT i FROM c) INSERT INTO notes SELECT max(i) FROM c'
  const { results } = await responseOf(
    leader.database.execute([endless], { ...ANNA, executionTimeoutMs: 20 }),
  )
  expect(results).toMatchObject([{ kind: 'error' }])
  expect(await timeMs()).toBeGreaterThan(before)
  sharers()
})

test('fair shares - logins have a share, and so have the keys and databases of all wallets together', {
  tags: 'ci',
}, async () => {
  for (const namespace of ['one', 'two']) {
    await using client = newClient({ appName: namespace, bootstrapPeers: follower.multiaddrs })
    await client.logIn(ethereumWallet())
    await client.storage().put('k', 'v')
    await client.database().createTable('CREATE TABLE t (v)')
    expect(sharers().map((sharer) => sharer.split(' ')[0])).toEqual(['_system', '_wallets', '_wallets'])
  }
})
