/** Reads while another namespace's write occupies the SQL thread of every node. */
import { Worker } from 'node:worker_threads'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

const LINEARIZABLE = { level: 'linearizable', timeoutMs: 60_000 } as const
const KEY = Buffer.from('key')

let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster()
  const { database, storage } = cluster.nodes[0]!.node
  for (const namespace of ['a', 'b']) {
    await database.execute(['CREATE TABLE t (v)', "INSERT INTO t VALUES ('old')"], { namespace })
    await storage.put(KEY, Buffer.from('old'), { namespace })
  }
})
afterAll(() => cluster.close())

/**
 * Starts a write in namespace a. Until `release`, the SQL threads receive no calls, as if it took that long.
 * `step` lets only the calls through that are waiting.
 */
async function slowWrite(value: string) {
  await cluster.converged()
  const leader = cluster.nodes[await cluster.leader()]!.node
  const held: (() => void)[] = []
  const threads = new Set<Worker>()
  const { postMessage } = Worker.prototype
  const spy = vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(function (this: Worker, ...args) {
    if (this.threadName?.trim() !== 'sql') return postMessage.apply(this, args)
    threads.add(this)
    held.push(() => postMessage.apply(this, args))
  })
  const step = (): void => {
    for (const post of held.splice(0)) post()
  }
  const release = (): void => {
    spy.mockRestore()
    step()
  }
  onTestFinished(release)
  const written = leader.database.execute([`UPDATE t SET v = '${value}'`], {
    namespace: 'a',
    timeoutMs: 60_000,
  })
  await expect.poll(() => threads.size).toBe(cluster.nodes.length)
  return { leader, written, step, release }
}

test('scoped reads - only SQL reads of the same namespace wait for a slow write', async () => {
  const { written, release } = await slowWrite('new')
  const ofA = cluster.nodes.map(({ node }) =>
    node.database.query(['SELECT v FROM t'], { ...LINEARIZABLE, namespace: 'a' }),
  )
  for (const { node } of cluster.nodes) {
    for (const level of ['linearizable', 'weak', 'none'] as const) {
      const { results } = await node.database.query(['SELECT v FROM t'], { level, namespace: 'b' })
      expect(results).toMatchObject([{ values: [['old']] }])
      for (const namespace of ['a', 'b']) {
        expect(await node.storage.get(KEY, { level, namespace })).toBeDefined()
        expect((await node.storage.list({ level, namespace })).entries).toHaveLength(1)
      }
    }
    // I/O workers ask for a version instead.
    const share = node.lookups.share()
    onTestFinished(() => share.close())
    await expect.poll(() => share.grant({ level: 'linearizable', namespace: 'b', callers: [] })).toBeDefined()
  }
  expect(
    await cluster.nodes[0]!.node.lookups.share().grant({
      level: 'linearizable',
      namespace: 'a',
      callers: [],
    }),
  ).toBeUndefined()
  release()
  await written
  for (const { results } of await Promise.all(ofA)) expect(results).toMatchObject([{ values: [['new']] }])
})

test('scoped reads - a key can be read while the batch that wrote it still runs SQL', async () => {
  const { leader, written, step, release } = await slowWrite('first')
  const committed = () =>
    Promise.all(cluster.nodes.map(async ({ node }) => (await node.cluster.status()).raft.commitIndex))
  const [before = 0] = await committed()
  const batch = [
    leader.database.execute(["UPDATE t SET v = 'second'"], { namespace: 'a' }),
    leader.storage.put(KEY, Buffer.from('new'), { namespace: 'b' }),
  ]
  await expect.poll(committed).toEqual(cluster.nodes.map(() => before + batch.length))
  const reads = cluster.nodes.map(({ node }) => node.storage.get(KEY, { ...LINEARIZABLE, namespace: 'b' }))
  step()
  for (const entry of await Promise.all(reads)) expect(Buffer.from(entry!.value).toString()).toBe('new')
  release()
  await Promise.all([written, ...batch])
})

test('scoped reads - authentication does not wait for a slow write', async () => {
  const { text } = await cluster.client({ namespace: 'b' }).keys().issue({})
  const { written, release } = await slowWrite('newer')
  for (const { node } of cluster.nodes) {
    const principal = await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1')
    expect(principal).toMatchObject({ kind: 'key', namespace: 'b' })
  }
  release()
  await written
})

test('a follower serves weak reads itself, and forwards them while it lags', { tags: 'ci' }, async () => {
  const { node } = cluster.nodes[((await cluster.leader()) + 1) % 3]!
  const read = (level = 'weak') => node.database.query(['SELECT v FROM t'], { namespace: 'a', level })
  const { servedBy: itself } = await read('none')
  const untilLocal = () => expect.poll(async () => (await read()).servedBy, { timeout: 30_000 }).toBe(itself)
  await untilLocal()
  const { written, release } = await slowWrite('newest')
  expect((await read()).servedBy).not.toBe(itself)
  release()
  await written
  await untilLocal()
  expect((await read()).results).toMatchObject([{ values: [['newest']] }])
})

test("a follower's weak read ends at its timeout", { tags: 'ci' }, async () => {
  const { node } = cluster.nodes[((await cluster.leader()) + 1) % 3]!
  const endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
  await expect(node.database.query([endless], { level: 'weak', timeoutMs: 1_100 })).rejects.toMatchObject({
    code: 'CALL_TIMEOUT',
  })
})
