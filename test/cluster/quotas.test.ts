/** Storage quotas on every path into the log. Requests go through a follower, which forwards them. */
import { Readable } from 'node:stream'
import { beforeAll, expect, test, vi } from 'vitest'
import { DailyBytes } from '../../src/auth/quotas/daily-bytes.ts'
import { overShare, Proposer } from '../../src/cluster/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ethereumWallet } from '../wallets.ts'
import { startGateway } from './gateway.ts'
import { PATIENT_CATCH_UP } from './timing.ts'

const KIB = 1024
const MIB = 1024 * KIB
let cluster: TestCluster
let leading = 0
const leader = () => cluster.nodes[leading]!.node
const node = () => cluster.nodes[(leading + 1) % 3]!.node

beforeAll(async () => {
  cluster = await startCluster({
    requireWalletGrant: false,
    timing: PATIENT_CATCH_UP,
    raft: { entryBytesMax: 2 * MIB },
  })
  leading = await cluster.leader()
  return () => cluster.close()
})

const key = (text: string) => new TextEncoder().encode(text)
const zeros = (bytes: number) => new Uint8Array(bytes)
const insert = (bytes: number) => `INSERT INTO t VALUES (zeroblob(${bytes}))`
const exceeded = (limit: string) => ({
  code: 'LIMIT_EXCEEDED',
  outcome: 'not-applied',
  message: expect.stringMatching(new RegExp(`the limit ${limit}.* can raise it`)),
})
const FULL = exceeded('storedBytes')
const TODAY = exceeded('callerWrittenBytesPerDay')

/** Creates a namespace with a table that restricted callers may use, and a durable topic. */
async function create(namespace: string, limits = {}) {
  const rules = ['read', 'insert', 'delete'].map((action) => `('t', '${action}', 'true')`)
  await node().database.transaction(['CREATE TABLE t (v)', `INSERT INTO debros_rules VALUES ${rules}`], {
    namespace,
  })
  await node().pubsub.keep('news', { count: 100 }, { namespace })
  await node().namespaces.limit(namespace, limits)
  return { namespace }
}

async function stored(namespace: string, at = node()) {
  const { sql, keys, topics } = (await at.namespaces.show(namespace)).storedBytes
  return sql + keys + topics
}

async function restrictedIn(namespace: string) {
  const { text } = await node().identity.issue({ rights: ['rows', 'write', 'publish'] }, { namespace })
  return { namespace, principal: await node().identity.authenticate({ kind: 'key', text }, '127.0.0.1') }
}

test('quotas - every way to store is rejected in a full namespace, and changes nothing', {
  tags: 'ci',
}, async () => {
  const at = await create('full', { storedBytes: MIB })
  const source = await create('large')
  const { database, storage, pubsub, queuedWrites } = node()
  await database.execute([insert(2 * MIB)], source)
  await database.execute([insert(300 * KIB)], at)
  await storage.put(key('k'), zeros(300 * KIB), at)
  await pubsub.publish('news', zeros(300 * KIB), at)
  const before = (await node().namespaces.show('full')).storedBytes
  expect(before).toMatchObject({ keys: 300 * KIB + 65, topics: 300 * KIB + 128 })

  expect((await leader().namespaces.show('full')).usage.writtenBytes).toBeGreaterThan(600 * KIB)

  const value = zeros(200 * KIB)
  const statements = [{ sql: insert(200 * KIB), positional: [], named: {} }]
  const inPieces = Array(3).fill({ sql: 'INSERT INTO t VALUES (?)', positional: [zeros(MIB)] })
  for (const write of [
    () => database.execute(statements, at),
    () => database.request(['INSERT INTO t SELECT * FROM t'], at),
    () => database.execute(inPieces, at),
    async () => await (await queuedWrites.enqueue(statements, at)).written,
    () => database.execute(['DELETE FROM t WHERE 0'], { ...at, messages: [{ topic: 'news', data: value }] }),
    () =>
      database.execute([insert(70 * KIB)], { ...at, messages: [{ topic: 'news', data: zeros(70 * KIB) }] }),
    () => database.load(Readable.from([key(`${insert(200 * KIB)};`)]), at),
    async () => await database.load((await database.backup(source)).chunks, at),
    () => node().cluster.branch('large', 'full', { replace: true }),
    () => storage.put(key('other'), value, at),
    () => storage.put(key('k'), zeros(500 * KIB), at),
    () => storage.compareAndSwap({ key: key('other'), expected: { kind: 'absent' }, value }, at),
    () => pubsub.publish('news', value, at),
  ]) {
    await expect(write(), String(write)).rejects.toMatchObject(FULL)
  }
  for (const { node } of cluster.nodes)
    expect((await node.namespaces.show('full')).storedBytes).toEqual(before)
})

test('quotas - a namespace above its limit can delete, shrink and release, and then write again', async () => {
  const at = await create('over')
  const { database, storage, pubsub, queuedWrites } = node()
  await database.execute([insert(300 * KIB), insert(300 * KIB)], at)
  await storage.put(key('k'), zeros(300 * KIB), at)
  await storage.batch([{ kind: 'increment', key: key('n'), by: 1 }], at)
  const lock = await storage.put(key('lock'), key('mine'), { ...at, ttlMs: 60_000 })
  await node().namespaces.limit('over', { storedBytes: 200 * KIB })
  await expect(storage.batch([{ kind: 'increment', key: key('new'), by: 1 }], at)).rejects.toMatchObject(FULL)
  await expect(pubsub.keep('new', { count: 1 }, at)).rejects.toMatchObject(FULL)

  await storage.batch(
    [
      { kind: 'increment', key: key('n'), by: 100 },
      { kind: 'touch', key: key('lock'), ttlMs: 60_000 },
    ],
    at,
  )
  const expected = { kind: 'revision', revision: lock.revision } as const
  await storage.compareAndSwap({ key: key('lock'), expected, value: undefined }, at)
  await storage.put(key('k'), zeros(250 * KIB), at)
  await storage.delete(key('k'), at)
  await pubsub.keep('news', { count: 1 }, at)
  await pubsub.keep('news', undefined, at)
  await database.transaction(['UPDATE t SET v = 1 WHERE rowid = 1'], at)
  // The queue puts both in one entry at first.
  const queued = await Promise.all(
    [insert(MIB), 'DELETE FROM t'].map((sql) => queuedWrites.enqueue([sql], at)),
  )
  await Promise.allSettled(queued.map((write) => write.written))

  await database.transaction([insert(50 * KIB)], at)
  await storage.put(key('k'), zeros(100 * KIB), at)
})

test('quotas - a full namespace can delete even if that takes space, but cannot grow far that way', async () => {
  const at = await create('search')
  const { database, namespaces } = node()
  const words =
    'WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 5000) SELECT hex(randomblob(16)) FROM c'
  await database.execute(
    [
      "CREATE VIRTUAL TABLE f USING fts5(v, content='t')",
      `INSERT INTO t ${words}`,
      "INSERT INTO f (f) VALUES ('rebuild')",
      'CREATE TABLE trash (v)',
      `CREATE TRIGGER d AFTER DELETE ON t BEGIN INSERT INTO f (f, rowid, v) VALUES ('delete', old.rowid, old.v);
        INSERT INTO trash SELECT zeroblob(10000000) WHERE old.rowid = 1; END`,
    ],
    at,
  )
  await namespaces.limit('search', { storedBytes: await stored('search') })
  await expect(database.execute([`DELETE FROM t WHERE 0; ${insert(20 * KIB)}`], at)).rejects.toMatchObject(
    FULL,
  )
  const [deleted] = await database.transaction(['/* tidy */ DELETE FROM t WHERE rowid % 10 = 0'], at)
  expect(deleted).toMatchObject({ rowsAffected: 500 })
  await expect(database.execute(['DELETE FROM t WHERE rowid = 1'], at)).rejects.toMatchObject(FULL)
  await expect(database.execute([insert(20 * KIB)], at)).rejects.toMatchObject(FULL)
})

test('quotas - a retry gets the outcome of the attempt that filled the namespace', async () => {
  const at = await create('retried', { storedBytes: MIB })
  const publish = () => leader().pubsub.publish('news', zeros(600 * KIB), { ...at, requestId: 'once' })
  await Promise.all([publish(), publish()])
  await publish()
  expect(await stored('retried')).toBeLessThan(700 * KIB)
})

test.each([
  ['rows', (at, _) => leader().database.execute([insert(100 * KIB)], at)],
  ['keys', (at, i) => leader().storage.put(key(`k${i}`), zeros(100 * KIB), at)],
  ['messages', (at, _) => leader().pubsub.publish('news', zeros(100 * KIB), at)],
])('quotas - concurrent writes of %s share the free space', async (name, write) => {
  const at = await create(name, { storedBytes: MIB })
  await Promise.allSettled(Array.from({ length: 40 }, (_, i) => write(at, i)))
  expect(await stored(name)).toBeGreaterThan(MIB - 110 * KIB)
  expect(await stored(name)).toBeLessThanOrEqual(MIB)
})

test('quotas - the space of a key cannot be spent by each of the batches that free it', async () => {
  const at = await create('moves')
  await node().storage.put(key('old'), zeros(100 * KIB), at)
  const storedBytes = await stored('moves')
  await node().namespaces.limit('moves', { storedBytes })
  const move = (to: string) =>
    leader().storage.batch(
      [
        { kind: 'put', key: key('old'), value: zeros(0) },
        { kind: 'put', key: key(to), value: zeros(99 * KIB) },
      ],
      at,
    )
  await Promise.allSettled(['a', 'b', 'c'].map(move))
  expect(await stored('moves')).toBeLessThanOrEqual(storedBytes)
})

test('quotas - values and messages have a largest size, and a smaller one for restricted callers', async () => {
  const at = await create('values', { valueBytes: 100, callerValueBytes: 10 })
  const anna = await restrictedIn('values')
  const { database, storage, pubsub } = node()
  for (const write of [
    (bytes, options) => storage.put(key('k'), zeros(bytes), options),
    (bytes, options) => pubsub.publish('news', zeros(bytes), options),
    (bytes, options) => pubsub.publish('not durable', zeros(bytes), options),
  ]) {
    await write(100, at)
    await expect(write(101, at)).rejects.toMatchObject(exceeded('valueBytes'))
    await write(10, anna)
    await expect(write(11, anna)).rejects.toMatchObject(exceeded('callerValueBytes'))
  }
  const messages = [{ topic: 'news', data: zeros(101) }]
  await expect(database.execute([insert(1)], { ...at, messages })).rejects.toMatchObject(
    exceeded('valueBytes'),
  )
})

/** Claims each namespace with a new wallet. */
async function claim(...namespaces: string[]) {
  const { ask } = await startGateway(node, { requireAuth: true })
  return await Array.fromAsync(namespaces, async (namespace) => {
    const { address: wallet, sign } = ethereumWallet()
    const { nonce } = (await ask('POST', '/v1/auth/challenge', { body: { wallet, namespace } })).json
    const { json } = await ask('POST', '/v1/auth/verify', {
      body: { wallet, namespace, nonce, signature: sign(nonce) },
    })
    return {
      namespace,
      principal: await node().identity.authenticate({ kind: 'key', text: json.api_key }, '127.0.0.1'),
    }
  })
}

test('quotas - the namespaces of wallets have one cap together', { tags: 'ci' }, async () => {
  await claim('w1', 'w2', 'w3')
  await node().namespaces.limit('_wallets', { storedBytes: MIB })
  const { database, storage } = node()
  const rows = ['CREATE TABLE t (v)', insert(400 * KIB)]
  await database.transaction(rows, { namespace: 'w1' })
  await storage.put(key('k'), zeros(400 * KIB), { namespace: 'w2' })
  const cap = exceeded('storedBytes .* of all namespaces claimed by wallets')
  await expect(database.transaction(rows, { namespace: 'w3' })).rejects.toMatchObject(cap)
  await expect(storage.put(key('k'), zeros(400 * KIB), { namespace: 'w3' })).rejects.toMatchObject(cap)
  await database.transaction(rows, { namespace: 'not-claimed' })
  await storage.delete(key('k'), { namespace: 'w2' })
  await database.transaction(rows, { namespace: 'w3' })
  await node().namespaces.delete('w1')
  const put = () => storage.put(key('k'), zeros(400 * KIB), { namespace: 'w2' })
  await vi.waitFor(put)
  await node().namespaces.delete('w2')
  const { keys, sql } = (await node().namespaces.show('w3')).storedBytes
  await expect.poll(() => stored('_wallets')).toBe(keys + sql)
})

test('quotas - large concurrent writes of wallets do not each get the free space', {
  tags: 'ci',
}, async () => {
  const owners = await claim('c1', 'c2', 'c3', 'c4', 'c5')
  for (const owner of owners) await node().database.execute(['CREATE TABLE t (v)'], owner)
  await node().namespaces.limit('_wallets', { storedBytes: 12 * MIB })
  await Promise.allSettled(owners.map((owner) => node().database.execute([insert(5 * MIB)], owner)))
  expect(Math.floor((await stored('_wallets')) / MIB)).toBe(10)
})

test('quotas - a sync client learns that its write was rejected, and continues', { tags: 'ci' }, async () => {
  await node().database.execute(
    ['CREATE TABLE t (id INTEGER PRIMARY KEY, v)', 'INSERT INTO t VALUES (1, 1)'],
    { namespace: 'offline' },
  )
  await node().namespaces.limit('offline', { storedBytes: 1 })
  await using replica = await cluster
    .client({ namespace: 'offline' })
    .replica({ tables: ['t'], owner: 'anna', inMemory: true })
  const large = await replica.write('INSERT INTO t VALUES (2, zeroblob(100000))')
  const deletion = await replica.write('DELETE FROM t WHERE id = 1')
  expect(await large.outcome).toMatchObject({
    kind: 'refused',
    message: expect.stringContaining('storedBytes'),
  })
  expect(await deletion.outcome).toMatchObject({ kind: 'done' })
})

test('quotas - sync clients cannot keep growing a full database by registering', async () => {
  const at = await create('devices')
  await node().database.execute([insert(2 * MIB)], at)
  await node().namespaces.limit('devices', { storedBytes: 1 })
  const writes = [{ number: 1, timeMs: 1, seed: zeros(16), statements: [] }]
  const registering = node().database.writeFromDevice({ device: 'd'.repeat(32), known: 0, writes }, at)
  await expect(registering).rejects.toMatchObject({ ...FULL, retryable: true })
})

test('offline writes - are not reported as not applied once an entry has applied some', async () => {
  const at = await create('partial', { writeTimeMs: 1 })
  const device = 'd'.repeat(32)
  const write = (number: number, ...statements: string[]) => ({
    number,
    timeMs: 1,
    seed: zeros(16),
    statements: statements.map((sql) => ({ sql, positional: [], named: {} })),
  })
  const send = (...writes) => leader().database.writeFromDevice({ device, known: 0, writes }, at)
  await send(write(1))
  const { submit } = Proposer.prototype
  using spy = vi.spyOn(Proposer.prototype, 'submit')
  spy.mockImplementationOnce(submit).mockRejectedValueOnce(overShare())
  await expect(send(write(2, insert(1)), write(3, insert(1)))).rejects.toMatchObject({
    code: 'RAFT_BUSY',
    outcome: 'unknown',
  })
})

test('quotas - do not stop the restore of a backup', async () => {
  const at = await create('restored')
  await node().database.execute([insert(100 * KIB)], at)
  await node().storage.put(key('k'), zeros(KIB), at)
  await node().pubsub.publish('news', zeros(KIB), at)
  const before = await stored('restored')
  const backup = await Array.fromAsync((await node().cluster.backup(at)).chunks)
  await node().database.execute(['DROP TABLE t'], at)
  await node().storage.delete(key('k'), at)
  await node().namespaces.limit('restored', { storedBytes: 1, valueBytes: 1 })
  await node().cluster.restore(Readable.from(backup), { ...at, replace: true })
  expect(await stored('restored')).toBe(before)
})

test('quotas - bytes per day count what each caller stores, also under the next leader', {
  tags: 'ci',
}, async () => {
  // Midnight must not reset the counts.
  const [{ of }, todayMs] = [DailyBytes.prototype, Date.now()]
  using _sameDay = vi.spyOn(DailyBytes.prototype, 'of').mockImplementation(function (...names) {
    using _clock = vi.spyOn(Date, 'now').mockReturnValue(todayMs)
    return of.apply(this, names)
  })
  const at = await create('daily', { callerWrittenBytesPerDay: MIB })
  const [anna, bob] = [await restrictedIn('daily'), await restrictedIn('daily')]
  await node().storage.put(key('k'), zeros(300 * KIB), anna)
  await node().pubsub.publish('news', zeros(300 * KIB), anna)
  await leader().database.execute([insert(300 * KIB)], anna)

  const checkAnna = async () => {
    await expect(node().database.execute([insert(200 * KIB)], anna)).rejects.toMatchObject(TODAY)
    await expect(node().pubsub.publish('news', zeros(200 * KIB), anna)).rejects.toMatchObject(TODAY)
  }
  await checkAnna()
  // Deleting is allowed, and gives nothing back.
  await node().database.transaction(['DELETE FROM t'], anna)
  await checkAnna()
  const inPieces = Array(3).fill({ sql: 'INSERT INTO t VALUES (?)', positional: [zeros(MIB)] })
  await expect(node().database.execute(inPieces, bob)).rejects.toMatchObject(TODAY)
  await node().database.transaction([insert(900 * KIB)], bob)
  await node().database.transaction([insert(2 * MIB)], at)

  const before = await stored('daily')
  const former = leading
  const save = vi.spyOn(DailyBytes.prototype, 'save')
  await vi.waitUntil(
    () =>
      new Set(save.mock.contexts.filter((_, i) => save.mock.settledResults[i]?.type === 'fulfilled')).size ===
      3,
  )
  await cluster.stop(former)
  leading = await cluster.leader()
  await cluster.restart(former)
  await cluster.converged()
  await checkAnna()
  expect(await stored('daily', cluster.nodes[former]!.node)).toBe(before)
})
