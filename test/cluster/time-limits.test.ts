/** Limits for time and values on every route, through a follower. */
import { beforeAll, expect, test, vi } from 'vitest'
import { DailyBytes } from '../../src/auth/quotas/daily-bytes.ts'
import type { DebrosNode } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { responseOf } from './for-servers.ts'

const HEAVY =
  'WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT sum(length(randomblob(900000))) FROM c'
const ADMIN = { namespace: 'app' }
const ANNA = { namespace: 'app', caller: { id: 'anna', claims: {} } }
/** Nothing that has to succeed uses its short time limit. */
const LIMITED = { ...ANNA, namespace: 'hurried' }
const exceeding = (name: string) => ({
  kind: 'error',
  message: expect.stringMatching(`the limit ${name} .* can raise it`),
  details: expect.objectContaining({ keptChanges: false }),
})

let cluster: TestCluster
let follower: DebrosNode

// Saving adds a log entry up to a second after a restricted write, and one test counts entries.
beforeAll(() => {
  const save = vi.spyOn(DailyBytes.prototype, 'save').mockResolvedValue()
  return () => save.mockRestore()
})

beforeAll(async () => {
  cluster = await startCluster({ nodes: 2 })
  const leader = await cluster.leader()
  follower = cluster.nodes.find((_, i) => i !== leader).node
  const rules = "INSERT INTO debros_rules VALUES ('t', 'read', 'true'), ('t', 'insert', 'true')"
  await follower.database.execute(['CREATE TABLE t (v)', rules], ADMIN)
  for (const namespace of ['small', 'hurried'])
    await follower.database.execute(['CREATE TABLE t (v)'], { namespace })
  await follower.namespaces.limit('app', { callerReadTimeMs: 60_000 })
  await follower.namespaces.limit('hurried', { callerReadTimeMs: 20 })
  await follower.namespaces.limit('small', { writeTimeMs: 10, valueBytes: 2 ** 20 })
  return () => cluster.close()
})

test('a restricted write - is stopped by its work, whatever timeout it asks for', async () => {
  const { results } = await responseOf(
    follower.database.execute([`INSERT INTO t ${HEAVY}`], {
      ...ANNA,
      executionTimeoutMs: 3.6e6,
    }),
  )
  expect(results).toEqual([exceeding('callerWriteTimeMs')])
})

test('a photo of 10 MB - fits the defaults, in pieces, and a larger value does not', {
  tags: 'ci',
}, async () => {
  const insert = async (bytes: number) =>
    (
      await responseOf(
        follower.database.execute(
          [{ sql: 'INSERT INTO t VALUES (?)', positional: [new Uint8Array(bytes)] }],
          ANNA,
        ),
      )
    ).results
  expect(await insert(10 * 2 ** 20)).toMatchObject([{ rowsAffected: 1 }])
  expect(await insert(17 * 2 ** 20)).toEqual([exceeding('callerValueBytes')])
})

test('a long text - is rejected before it is analyzed', async () => {
  const long = `INSERT INTO t VALUES ${'(1), '.repeat(100_000)}(1)`
  for (const mode of ['execute', 'query']) {
    await expect(follower.database[mode]([long], LIMITED)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  }
})

test('restricted reads - never enter the log', async () => {
  const { database } = follower
  const before = (await database.execute(['SELECT 1'], ADMIN)).raftIndex
  const strong = { ...ANNA, level: 'strong' }
  expect(
    (await responseOf(database.execute([HEAVY, 'SELECT 1'], { ...LIMITED, transaction: true }))).results,
  ).toEqual([exceeding('callerReadTimeMs')])
  expect((await responseOf(database.execute(['SELECT 1'], ANNA))).results).toMatchObject([
    { kind: 'write', rowsAffected: 0 },
  ])
  expect((await database.query(['SELECT 1'], strong)).results).toMatchObject([{ values: [[1]] }])
  expect((await database.request(['SELECT 1'], strong)).results).toMatchObject([{ values: [[1]] }])
  for await (const row of database.rows('SELECT 1 AS one', undefined, strong)) expect(row).toEqual({ one: 1 })
  expect((await database.execute(['SELECT 1'], ADMIN)).raftIndex).toBe(before + 1)
})

test.each(['none', 'weak', 'strong'])(
  'reads at level %s - have limits for time and values',
  async (level) => {
    const query = async (sql: string, options) =>
      (await follower.database.query([sql], { ...options, level })).results
    expect(await query(HEAVY, LIMITED)).toEqual([exceeding('callerReadTimeMs')])
    expect(await query('SELECT randomblob(5e7)', ANNA)).toEqual([exceeding('callerValueBytes')])
    expect(await query('SELECT randomblob(2e6)', { namespace: 'small' })).toEqual([exceeding('valueBytes')])
  },
)

test('streams - have them, too', async () => {
  const rows = follower.database.rows(HEAVY, undefined, LIMITED)[Symbol.asyncIterator]()
  await expect(rows.next()).rejects.toThrow('the limit callerReadTimeMs')
})

test('live queries - have them, too', async () => {
  const first = async () => {
    for await (const event of await follower.database.live('SELECT length(randomblob(2e6))', {
      namespace: 'small',
    }))
      return event
  }
  await expect(first()).rejects.toThrow('too big')
})

test("a namespace's limits - also stop trusted callers", async () => {
  const { results } = await responseOf(
    follower.database.execute([`INSERT INTO t ${HEAVY}`], { namespace: 'small' }),
  )
  expect(results).toEqual([exceeding('writeTimeMs')])
})
