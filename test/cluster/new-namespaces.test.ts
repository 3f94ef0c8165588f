/** What feature level 9 does by default, and what a cluster does until its upgrade is final. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test, vi } from 'vitest'
import { createNode } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { level } from './older-level.ts'

vi.mock('../../src/cluster/upgrade/feature-level.ts', async (original) =>
  (await import('./older-level.ts')).featureLevelMock(await original()),
)

const ALBUMS = 'CREATE TABLE albums (id INTEGER PRIMARY KEY)'
const PHOTOS = 'CREATE TABLE photos (album REFERENCES albums ON DELETE CASCADE)'
const ORPHAN = 'INSERT INTO photos VALUES (7)'
const VIOLATED = { sqlCode: 'foreign-key' }

const keysOf = async (node, namespace) =>
  (await node.database.query('PRAGMA foreign_keys', [], { namespace })).values[0][0]

test('a first write turns foreign keys on, but an import and a branch bring their own setting', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const { node } = cluster.nodes[0]
  const database = cluster.client({ namespace: 'app' }).database()
  await database.query('PRAGMA foreign_keys = ON')
  await expect(database.query('PRAGMA foreign_keys = OFF')).rejects.toMatchObject({ code: 'SQL_REFUSED' })
  // The commit replays the draft, and would conflict if only one of them enforced keys.
  await database.transaction(async (draft) => {
    for (const sql of [ALBUMS, PHOTOS]) await draft.query(sql)
    await expect(draft.query(ORPHAN)).rejects.toMatchObject(VIOLATED)
    for (const sql of ['INSERT INTO albums VALUES (7)', ORPHAN]) await draft.query(sql)
  })
  await database.query('DELETE FROM albums')
  expect((await database.query('SELECT * FROM photos')).rows).toEqual([])

  const script = Buffer.from([ALBUMS, PHOTOS, ORPHAN].join(';'))
  await node.database.load(Readable.from([script]), { namespace: 'loaded' })
  await node.database.query(ORPHAN, [], { namespace: 'loaded' })
  for (const from of ['app', 'loaded']) await node.cluster.branch(from, `${from}-branch`)
  const namespaces = ['app', 'app-branch', 'loaded', 'loaded-branch']
  expect(await Promise.all(namespaces.map((name) => keysOf(node, name)))).toEqual([1, 1, 0, 0])
})

test('before an upgrade is final, nothing renumbers rowids unasked, and old databases keep their keys off', async () => {
  const dataDir = temporaryDirectory()
  const shop = { namespace: 'shop' }
  level.written = 8
  {
    await using released = await createNode({ dataDir })
    await released.database.execute(['CREATE TABLE t (a)', 'INSERT INTO t (rowid) VALUES (5)'], shop)
  }
  level.written = undefined
  await using node = await createNode({ dataDir, http: { port: 0 } })
  await expect(node.namespaces.erase('shop')).rejects.toMatchObject({ code: 'CLUSTER_VERSION_MIXED' })
  const all = join(temporaryDirectory(), 'all.tar')
  writeFileSync(all, await buffer((await node.cluster.backup()).chunks))
  const { error } = await debrosWith('', [
    'restore',
    all,
    '--replace',
    '--access',
    'keep',
    '--api',
    node.apiUrl,
  ])
  expect(error).toContain('--access keep needs a finalized upgrade')
  const file = join(temporaryDirectory(), 'shop.db')
  writeFileSync(file, await buffer((await node.database.backup({ ...shop, vacuum: true })).chunks))
  using backup = new DatabaseSync(file)
  expect(backup.prepare('SELECT rowid FROM t').get()).toEqual({ rowid: 5 })
  await node.database.execute([ALBUMS], { namespace: 'early' })
  for (const content of ['t', "''"]) {
    const indexed = { namespace: `indexed-${content.length}` }
    await node.database.execute(['CREATE TABLE t (a)', 'VACUUM'], { ...indexed, transaction: false })
    await node.database.execute([`CREATE VIRTUAL TABLE words USING fts5(a, content=${content})`], indexed)
    await expect(node.database.execute(['VACUUM'], indexed)).rejects.toMatchObject({
      code: 'CLUSTER_VERSION_MIXED',
    })
  }

  await node.cluster.finalize()
  await node.database.execute(['VACUUM'], { namespace: 'indexed-1' })
  await node.namespaces.erase('shop')
  expect((await node.database.query('SELECT rowid FROM t', [], shop)).values).toEqual([[5]])
  await node.database.execute([ALBUMS], { namespace: 'late' })
  expect(await Promise.all(['shop', 'early', 'late'].map((name) => keysOf(node, name)))).toEqual([0, 0, 1])
})
