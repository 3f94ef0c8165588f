/** Any writer can damage a virtual table. Backups that contain one must stay restorable. */
import { createReadStream, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { openBackup, writeBackup } from '../../src/backup/format/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { responseOf } from './for-servers.ts'

const FTS = "CREATE VIRTUAL TABLE v USING fts5(b); INSERT INTO v VALUES ('one')"
const TREE = 'CREATE VIRTUAL TABLE v USING rtree(id, a, b); INSERT INTO v VALUES (1, 2, 3)'

async function start(...statements) {
  const directory = temporaryDirectory()
  const cluster = await startCluster({ nodes: 1, http: true, directory })
  const { node } = cluster.nodes[0]
  const sql = async (text) =>
    (await responseOf(node.database.request([text], { namespace: 'shop' }))).results[0]
  for (const one of ['CREATE TABLE t AS SELECT 1 AS a', ...statements])
    expect(await sql(one)).not.toMatchObject({ kind: 'error' })
  return {
    node,
    sql,
    at: (name) => join(directory, name),
    run: (...args) => debros([...args, '--api', node.apiUrl]),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}

test.each([
  [FTS, 'DELETE FROM v_data'],
  [FTS, 'DELETE FROM v_config'],
  [FTS, 'DROP TABLE v_content'],
  [TREE, 'UPDATE v_node SET data = 1'],
  [TREE, 'DELETE FROM v_rowid'],
])('%s; %s - is restored, and named by verify', { tags: 'ci' }, async (create, damage) => {
  const trigger = 'CREATE TRIGGER copy AFTER INSERT ON t BEGIN DELETE FROM v; END'
  await using shop = await start(create, trigger, damage)
  const { sql, at, run } = shop
  for (const [file, flags] of [
    [at('all.tar'), ['--all']],
    [at('shop.db'), ['--namespace', 'shop']],
  ]) {
    expect(await run('backup', file, ...flags)).toMatchObject({ code: 0 })
    expect(await debros(['backup', 'verify', file])).toMatchObject({
      code: 0,
      error: expect.stringMatching(/virtual table "v" of .*shop.* is damaged/),
    })
    await sql('UPDATE t SET a = 2')
    const restored = await run('restore', '--replace', '--namespace', 'shop', file)
    expect(restored.code, restored.error).toBe(0)
    expect(await sql('SELECT a FROM t')).toMatchObject({ values: [[1]] })
    expect(await sql("SELECT count(*) FROM sqlite_schema WHERE name = 'v'")).toMatchObject({ values: [[1]] })
  }
  const { raftIndex } = await shop.node.database.execute(['UPDATE t SET a = 3'], { namespace: 'shop' })
  const point = await run('restore', '--at', String(raftIndex), '--namespace', 'shop', '--as', 'old')
  expect(point.code, point.error).toBe(0)
})

test('a trigger with an unknown function does not spoil a full backup', { tags: 'ci' }, async () => {
  await using shop = await start('CREATE TRIGGER broken AFTER INSERT ON t BEGIN SELECT nosuch(); END')
  await shop.run('backup', '--all', shop.at('all.tar'))
  expect(await debros(['backup', 'verify', shop.at('all.tar')])).toMatchObject({ code: 0 })
  expect(await shop.run('restore', '--replace', shop.at('all.tar'))).toMatchObject({ code: 0 })
})

test('a corrupt database in a full backup is rejected with its namespace', { tags: 'ci' }, async () => {
  await using shop = await start()
  await shop.run('backup', '--all', shop.at('all.tar'))
  const { about, files } = await openBackup(createReadStream(shop.at('all.tar')))
  const spoiled = async function* () {
    for await (const file of files) {
      const bytes = await buffer(file.chunks)
      yield { ...file, chunks: [file.name === 'sql/shop.sqlite' ? bytes.fill(0xff, 4096) : bytes] }
    }
  }
  writeFileSync(shop.at('bad.tar'), await buffer(writeBackup(about, spoiled())))
  expect((await shop.run('restore', '--replace', shop.at('bad.tar'))).error).toMatch(
    /namespace shop: not a database/,
  )
})

test.each([
  ['UPDATE v_node SET data = 1', 'UPDATE v_node SET data=zeroblob(1228)'],
  [
    'DROP TABLE v_node',
    'CREATE TABLE v_node (nodeno INTEGER PRIMARY KEY, data); INSERT INTO v_node VALUES (1, zeroblob(1228))',
  ],
])('%s - blocks a dump, which names the way out', { tags: 'ci' }, async (damage, repair) => {
  await using shop = await start(TREE, damage, 'CREATE TABLE reopened (a)')
  writeFileSync(shop.at('dump.sql'), 'CREATE TABLE u (a);')
  const restore = () => shop.run('restore', '--replace', '--namespace', 'shop', shop.at('dump.sql'))
  expect(await restore()).toMatchObject({ code: 1, error: expect.stringMatching(/\(\.db\).*zeroblob/) })
  await shop.sql(repair)
  expect(await restore()).toMatchObject({ code: 0 })
})
