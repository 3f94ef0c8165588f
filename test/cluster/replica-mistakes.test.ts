/** Local replicas with a real node: omitted columns, tables that are late or misspelt, and rows without a key. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { ClusterSide } from '../../src/api/index.ts'
import { columnsOrNull, drizzle, live } from '../../src/client/drizzle/index.ts'
import { offline } from '../../src/client/replica/bound-cluster.ts'
import { openNodeThread } from '../../src/client/replica/host/node-thread.ts'
import { openReplica, type ReplicaOptions } from '../../src/client/replica/open-replica.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

let cluster: TestCluster
let apps = 0
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
  return () => cluster.close()
})

/** A device in a new namespace. Subscriptions fail while they include the table `link.blocked`. */
async function device() {
  const directory = mkdtempSync(join(tmpdir(), 'mistakes-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const client = cluster.client({ namespace: `app${++apps}` })
  const execute = (sql: string) => client.database().query(sql)
  await execute('CREATE TABLE tasks (id TEXT PRIMARY KEY, photo)')
  await execute('CREATE TABLE tags (task, tag, PRIMARY KEY (task, tag))')
  await execute("INSERT INTO tasks VALUES ('a', 'large')")
  const { copies } = client.services()
  const link = { blocked: '' }
  const side: ClusterSide = {
    write: (writes, options) => copies.write(writes, options),
    async *follow(request, options) {
      if (request.tables.some(({ name }) => name === link.blocked)) throw offline('blocked')
      yield* copies.follow(request, options)
    },
  }
  const identify = async () => ({ ...(await client.keys().whoAmI()), isCurrent: () => true })
  const init = { cluster: side, identify, program: [], owner: 'anna', timeoutMs: 600_000 }
  const open = async (...tables: ReplicaOptions['tables']) => {
    const replica = await openReplica({ ...init, openThread: openNodeThread }, { directory, tables })
    onTestFinished(() => replica.close())
    return replica
  }
  return { client, execute, link, open }
}

const TASKS = { name: 'tasks', omit: ['Photo'] }
const first = <T>(lists: AsyncIterable<T>) => lists[Symbol.asyncIterator]().next()

test('omit - an updated app finds a new column offline, and survives the drop of the omitted one', async () => {
  const { execute, link, open } = await device()
  const old = await open(TASKS)
  await execute('ALTER TABLE tasks ADD due DEFAULT 5')
  await old.synced()
  await old.close()
  link.blocked = 'tasks'
  const updated = await open(TASKS)
  expect((await updated.query('SELECT * FROM tasks')).rows).toEqual([{ id: 'a', due: 5 }])
  link.blocked = ''
  await updated.synced()
  await updated.setTables([{ name: 'tasks', omit: ['due'] }])
  expect((await updated.query('SELECT * FROM tasks')).rows).toEqual([{ id: 'a', photo: 'large' }])
  await execute('ALTER TABLE tasks DROP due')
  await updated.synced()
  expect(updated.status.closedTables).toBeUndefined()
})

test('omit - the updated template shows its tasks offline, before a new column arrives', async () => {
  const { execute, link, open } = await device()
  await (await open(TASKS)).close()
  await execute('ALTER TABLE tasks ADD due DEFAULT 5')
  link.blocked = 'tasks'
  const tasks = sqliteTable('tasks', { id: text().primaryKey(), due: integer({ mode: 'timestamp_ms' }) })
  const db = drizzle(await open(TASKS))
  const lists = live(db.select().from(columnsOrNull(tasks)).orderBy(tasks.due))
  expect((await lists.next()).value).toEqual([{ id: 'a', due: null }])
  link.blocked = ''
  expect((await lists.next()).value).toEqual([{ id: 'a', due: new Date(5) }])
  await db.delete(tasks)
  expect((await lists.next()).value).toEqual([])
  await lists.return(undefined)
})

test('omit - rejects typos, keys, and `columns` beside it', async () => {
  const { open } = await device()
  for (const wrong of [{ omit: ['foto'] }, { omit: ['id'] }, { columns: [] }, { omit: 'photo' as never }])
    await expect(open({ ...TASKS, ...wrong })).rejects.toThrow('`omit`')
})

test('live - waits for a background table, unless the app gives it up', async () => {
  const { link, open } = await device()
  link.blocked = 'tasks'
  const tables = ['tags', { ...TASKS, background: true }]
  const replica = await open(...tables)
  const abandoned = first(replica.live('SELECT id FROM tasks').lists()).catch((error) => error)
  await expect(replica.query('SELECT id FROM tasks')).rejects.toMatchObject({ code: 'REPLICA_NOT_COMPLETE' })
  await replica.setTables(['tags'])
  expect(await abandoned).toMatchObject({ code: 'FEED_QUERY_FAILED' })
  await replica.setTables(tables)
  const list = first(replica.live('SELECT id FROM tasks').lists())
  await replica.query('SELECT 1')
  link.blocked = ''
  expect((await list).value).toEqual([{ id: 'a' }])
})

test('live - waits for a column that the updated app has added to its tables', async () => {
  const { link, open } = await device()
  await (await open(TASKS)).close()
  link.blocked = 'tasks'
  const replica = await open('tasks')
  const list = first(replica.live('SELECT photo FROM tasks').lists())
  await replica.query('SELECT 1')
  link.blocked = ''
  expect((await list).value).toEqual([{ photo: 'large' }])
})

test('a misspelt table - fails without waiting for the timeout', async () => {
  const client = cluster.client({ namespace: 'misspelt', timeoutMs: 600_000 })
  await client.database().query('CREATE TABLE tags (tag TEXT PRIMARY KEY)')
  const opening = client.replica({ tables: ['tags', 'taks'], owner: 'anna', inMemory: true })
  await expect(opening).rejects.toThrow('there is no table taks')
})

test('a NULL primary key - is rejected on the device', async () => {
  const replica = await (await device()).open('tasks', 'tags')
  for (const sql of [
    "INSERT INTO tasks (photo) VALUES ('b')",
    "INSERT INTO tags VALUES ('a', 'x'), ('a', NULL)",
    'UPDATE tasks SET id = NULL',
    "INSERT INTO tasks (id) VALUES ('a') ON CONFLICT DO UPDATE SET id = NULL",
  ])
    await expect(replica.write(sql)).rejects.toThrow(/primary key of \w+ NULL/)
  expect((await replica.query('SELECT id FROM tasks UNION ALL SELECT tag FROM tags')).values).toEqual([['a']])
  expect(await replica.waiting()).toEqual([])
})

test('without HTTPS - online writes need no crypto.randomUUID', async () => {
  const { execute } = await device()
  const spy = vi.spyOn(crypto, 'randomUUID')
  onTestFinished(() => spy.mockRestore())
  await execute('DELETE FROM tasks')
  expect(spy).not.toHaveBeenCalled()
})
