/** What one caller holds of a node's reader threads, streams, live queries and connections, others do not lack. */
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { LIVE_QUERY_LIMITS } from '../../src/feeds/limits.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { PATIENT_READS } from './timing.ts'

const ENDLESS = 'WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r) SELECT'
let cluster: TestCluster
const node = () => cluster.nodes[0]!.node

beforeAll(async () => {
  cluster = await startCluster({ timing: PATIENT_READS, nodes: 1 })
  for (const namespace of ['app', 'other']) {
    const rule = "INSERT INTO debros_rules VALUES ('t', 'read', 'true')"
    await node().database.transaction(['CREATE TABLE t (v)', rule], { namespace })
  }
  await node().namespaces.limit('app', { callerReadTimeMs: null, callerRequestsPerSecond: null })
  return () => cluster.close()
})

/** Its requests end with the test. */
async function callerIn(namespace: string, right: 'rows' | 'read' = 'rows') {
  const { text } = await node().identity.issue({ rights: [right] }, { namespace })
  const principal = await node().identity.authenticate({ kind: 'key', text }, '127.0.0.1')
  const left = new AbortController()
  onTestFinished(() => left.abort())
  return { namespace, principal, signal: left.signal, timeoutMs: 60_000 }
}

const usage = async () => (await node().namespaces.show('app')).usage

async function expectCount(options) {
  const { results } = await node().database.query(['SELECT count(*) FROM t'], options)
  expect(results).toMatchObject([{ values: [[0]] }])
}

test.for(['rows', 'read'] as const)(
  'reader shares - 8 endless reads with the right %s',
  { tags: 'ci' },
  async (right) => {
    const hostile = await callerIn('app', right)
    const ended = vi.fn()
    for (let i = 0; i < 8; i++)
      node()
        .database.query([`${ENDLESS} max(x) FROM r`], hostile)
        .then(ended, ended)
    await expectCount(await callerIn('other'))
    await expectCount(await callerIn('other', 'read'))
    await expectCount(await callerIn('app'))
    expect(ended).not.toHaveBeenCalled()
  },
)

test('reader shares - unread results', { tags: 'ci' }, async () => {
  const begin = (options) =>
    node().database.parts(`${ENDLESS} x FROM r`, [], options)[Symbol.asyncIterator]().next()
  const hostile = await callerIn('app')
  const before = await usage()
  const begun = await Promise.allSettled(Array.from({ length: 16 }, () => begin(hostile)))
  expect(begun.flatMap(({ reason }) => reason?.code ?? [])).toEqual(Array(8).fill('SQL_BUSY'))
  await begin(await callerIn('other'))
  await begin(await callerIn('app'))
  expect((await usage()).rejections).toBe(before.rejections + 8)
  expect((await usage()).readTimeMs).toBeGreaterThan(before.readTimeMs)
})

test('reader shares - live queries', { tags: 'release', timeout: 300_000 }, async () => {
  const { queriesMax } = LIVE_QUERY_LIMITS
  const live = (i, options) => node().database.live(`SELECT v, ${i} FROM t`, options)
  const hostile = await callerIn('app')
  const feeds = []
  // In batches, because the queue of reads is shorter.
  while (feeds.length < queriesMax)
    feeds.push(
      ...(await Promise.allSettled(Array.from({ length: 250 }, (_, i) => live(feeds.length + i, hostile)))),
    )
  expect(feeds.flatMap(({ reason }) => reason?.code ?? [])).toEqual(Array(queriesMax / 2).fill('RPC_BUSY'))
  await live(0, await callerIn('other'))
  await live(0, await callerIn('app'))
  await feeds[0].value.close()
  await live(queriesMax, hostile)
})
