/** Local replicas with a real node: interrupted downloads, app updates, and what they keep for offline use. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import type { ClusterSide } from '../../src/api/index.ts'
import { DebrosError } from '../../src/base/index.ts'
import type { ReplicaOptions, ReplicaStatus } from '../../src/client/index.ts'
import { openNodeThread } from '../../src/client/replica/host/node-thread.ts'
import { openReplica } from '../../src/client/replica/open-replica.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startSignedProvider } from '../signed-provider.ts'

const namespace = 'updates'
const ROWS = 2_000
let cluster: TestCluster
let provider: Awaited<ReturnType<typeof startSignedProvider>>
const execute = (...statements: string[]) =>
  cluster.nodes[0]!.node.database.execute(statements, { namespace })

beforeAll(async () => {
  provider = await startSignedProvider()
  cluster = await startCluster({
    nodes: 1,
    loginProviders: [{ ...provider.settings('acme', namespace), rights: ['rows'] }],
  })
  await execute(
    'CREATE TABLE big (id INTEGER PRIMARY KEY, data BLOB)',
    `WITH RECURSIVE i(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM i WHERE i < ${ROWS})
      INSERT INTO big SELECT i, randomblob(400) FROM i`,
    'CREATE TABLE notes (id TEXT PRIMARY KEY, owner TEXT NOT NULL)',
    'CREATE TABLE old (id TEXT PRIMARY KEY)',
    `INSERT INTO debros_rules (on_table, action, allow) VALUES ('big', 'read', '1'), ('old', 'read', '1'),
      ('notes', 'read', 'owner = caller()'), ('notes', 'insert', 'owner = caller()'), ('notes', 'delete', '1')`,
  )
  return async () => {
    await cluster.close()
    provider.stop()
  }
})

const lost = () => new DebrosError('PEER_CALL_LOST', 'gone', { retryable: true })

/** A device of anna. `link.afterRows` runs after each piece of rows, and may cut the connection by throwing. */
function device() {
  const directory = mkdtempSync(join(tmpdir(), 'updates-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const client = cluster.client({ namespace, getAccessToken: () => provider.token('anna', namespace) })
  const { copies } = client.services()
  const link = { isUp: true, rows: 0, afterRows: async () => {} }
  const side: ClusterSide = {
    write: (writes, options) => copies.write(writes, options),
    async *follow(request, options) {
      if (!link.isUp) throw lost()
      for await (const event of copies.follow(request, options)) {
        yield event
        if (event.type !== 'rows') continue
        link.rows += event.rows.length
        await link.afterRows()
      }
    },
  }
  const identify = async () => ({ ...(await client.keys().whoAmI()), isCurrent: () => true })
  const init = {
    cluster: side,
    identify,
    program: [],
    owner: 'anna',
    timeoutMs: 60_000,
    openThread: openNodeThread,
  }
  return { link, open: (options: ReplicaOptions) => openReplica(init, { directory, ...options }) }
}

test('a first download - resumes after a lost connection and after a restart, and reports its progress', {
  tags: 'ci',
}, async () => {
  const { link, open } = device()
  let cuts = 0
  link.afterRows = async () => {
    if (link.rows <= (cuts + 1) * (ROWS / 4)) return
    cuts++
    throw lost()
  }
  const left = new AbortController()
  const seen: NonNullable<ReplicaStatus['progress']>[] = []
  const onStatus = ({ progress }: ReplicaStatus): void => {
    if (progress !== undefined) seen.push(progress)
    if (progress !== undefined && progress.rows > ROWS / 2) left.abort(new Error('left'))
  }
  await expect(open({ tables: ['big'], onStatus, signal: left.signal })).rejects.toThrow('left')
  expect(seen[0]?.rows).toBeLessThan(ROWS / 4)
  expect(seen.at(-1)?.rowsTotal).toBeCloseTo(ROWS, -2)
  link.afterRows = async () => {}
  await execute("UPDATE big SET data = 'changed' WHERE id = 1")
  await using replica = await open({ tables: ['big'] })
  expect((await replica.query("SELECT count(*), sum(data = 'changed') FROM big")).values).toEqual([[ROWS, 1]])
  expect(link.rows).toBeLessThan(ROWS * 1.2)
  expect(replica.status.progress).toBeUndefined()
})

test('caller() - works on the device, also offline after a restart', async () => {
  const { link, open } = device()
  await (await open({ tables: ['notes'] })).close()
  link.isUp = false
  await using replica = await open({ tables: ['notes'] })
  const write = await replica.write("INSERT INTO notes VALUES ('mine', caller())")
  expect((await replica.query('SELECT id FROM notes WHERE owner = caller()')).values).toEqual([['mine']])
  link.isUp = true
  await replica.synced()
  expect(await write.outcome).toEqual({ kind: 'done', counts: [1] })
})

test("done - has the cluster's counts", async () => {
  const { link, open } = device()
  await execute("INSERT INTO notes VALUES ('count 1', 'acme:anna')")
  await (await open({ tables: ['notes'] })).close()
  link.isUp = false
  await using replica = await open({ tables: ['notes'] })
  const write = await replica.write("DELETE FROM notes WHERE id LIKE 'count %'")
  await execute("INSERT INTO notes VALUES ('count 2', 'acme:anna')")
  link.isUp = true
  await replica.synced()
  expect(await write.outcome).toEqual({ kind: 'done', counts: [2] })
})

test('tables - change while open, and a dropped one does not stop the others', async () => {
  await using replica = await device().open({ tables: ['old'] })
  const ids = async () => (await replica.query('SELECT id FROM big')).values.flat()
  const tables = (value: number) => [
    'old',
    { name: 'big', where: [{ column: 'id', is: '=', value }] } as const,
  ]
  await replica.setTables(tables(5))
  expect(await ids()).toEqual([5])
  await replica.setTables(tables(ROWS + 1))
  expect(await ids()).toEqual([])
  await execute('DROP TABLE old', `INSERT INTO big VALUES (${ROWS + 1}, NULL)`)
  await replica.synced()
  expect(await ids()).toEqual([ROWS + 1])
  expect(replica.status.closedTables).toEqual([{ table: 'old', reason: expect.stringContaining('old') }])
})
