/** `debros backup` and `debros restore`, against a real node. */

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { gunzipSync, gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { openBackup, writeBackup } from '../../src/backup/format/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { stockCheck, stockFile, stockRows } from '../stock-sqlite.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

test('backup and restore - to a file and back, without losing existing data', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const node = cluster.nodes[0]!.node
  const api = ['--api', node.apiUrl!]
  const directory = temporaryDirectory()
  const at = (name: string) => join(directory, name)
  await node.database.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (1), (2)'])

  const { code, out, error } = await debros(['backup', at('a.db'), ...api])
  expect([code, out, error]).toEqual([0, expect.stringMatching(/^Backed up [\d.]+ KiB to .*a\.db$/), ''])
  expect((await debros(['backup', at('a.db.gz'), ...api])).code).toBe(0)
  expect((await debros(['backup', '--sql', at('a.sql'), ...api])).code).toBe(0)
  for (const file of [readFileSync(at('a.db')), gunzipSync(readFileSync(at('a.db.gz')))]) {
    expect(stockCheck(file)).toBe('ok')
    expect(stockRows(file, 'SELECT v FROM t')).toEqual([[1], [2]])
  }
  expect(readFileSync(at('a.sql'), 'utf8')).toContain('INSERT INTO "t" VALUES(2);')

  const rows = async () => (await node.database.query(['SELECT v FROM t ORDER BY v'])).results[0]
  await node.database.execute(['INSERT INTO t VALUES (3)'])
  const refused = await debros(['restore', at('a.db'), ...api])
  expect(refused.code).toBe(1)
  expect(refused.error).toMatch(
    /the database has 1 table, which would be lost. Nothing was changed.*--replace/,
  )
  expect(await rows()).toMatchObject({ values: [[1], [2], [3]] })
  expect(await debros(['restore', '--replace', at('a.db.gz'), ...api])).toMatchObject({ code: 0, error: '' })
  expect(await rows()).toMatchObject({ values: [[1], [2]] })

  // SQL text runs on the existing data.
  const again = await debros(['restore', at('a.sql'), ...api])
  expect([again.code, again.error]).toEqual([
    1,
    expect.stringMatching(/a.sql was not restored: line \d+: table "?t"? already exists/),
  ])
  writeFileSync(at('damaged.db'), stockFile('CREATE TABLE u (v)').subarray(0, 4_096))
  expect(await debros(['restore', '--replace', at('damaged.db'), ...api])).toMatchObject({
    ...{ code: 1, error: expect.stringMatching(/is not a complete SQLite file/) },
  })
  expect(await rows()).toMatchObject({ values: [[1], [2]] })
})

test('backup - a failure leaves no file, and keeps the previous one', async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const api = cluster.nodes[0]!.node.apiUrl!
  const directory = temporaryDirectory()
  const file = join(directory, 'b.db.gz')
  writeFileSync(file, gzipSync('yesterday'))
  const { code, error } = await debros(['backup', file, '--api', `${api}/elsewhere`])
  expect([code, error]).toEqual([1, expect.stringMatching(/server responded with 404/)])
  expect(readdirSync(directory)).toEqual(['b.db.gz'])
  expect(gunzipSync(readFileSync(file)).toString()).toBe('yesterday')
})

test('backup --all - is a secret file that says what it holds, and restores the cluster', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const { node } = cluster.nodes[0]!
  const api = ['--api', node.apiUrl!]
  const directory = temporaryDirectory()
  const file = join(directory, 'cluster.tar.gz')
  writeFileSync(file, 'yesterday', { mode: 0o644 })
  await node.database.execute(['CREATE TABLE orders (v)', 'INSERT INTO orders VALUES (1)'], {
    namespace: 'shop',
  })
  await node.storage.put(Buffer.from('a'), Buffer.from('1'))
  await node.identity.issue()

  const saved = await debros(['backup', '--all', file, ...api])
  expect(saved).toMatchObject({ code: 0, out: `Backed up 2 namespaces to ${file}` })
  expect(statSync(file).mode & 0o777).toBe(0o600)
  expect(readdirSync(directory)).toEqual(['cluster.tar.gz'])
  const shown = await debros(['backup', 'verify', file])
  expect(shown.out).toMatch(/shop +8.0 KiB +0 +0 +0\n/)
  expect(shown.out).toContain('API keys: 1; owners: 0')
  const damaged = join(directory, 'damaged.tar.gz')
  writeFileSync(damaged, readFileSync(file).subarray(0, -100))
  expect(await debros(['backup', 'verify', damaged])).toMatchObject({ code: 1 })

  await node.database.execute(['DELETE FROM orders'], { namespace: 'shop' })
  const refused = await debros(['restore', file, ...api])
  expect([refused.code, refused.error]).toEqual([
    1,
    expect.stringContaining(
      'the namespaces default, shop have data here, which would be replaced. Nothing was',
    ),
  ])
  expect((await debros(['restore', '--replace', damaged, ...api])).error).toContain('cannot be used')
  const rows = async () => {
    const { results } = await node.database.query(['SELECT * FROM orders'], { namespace: 'shop' })
    return results[0]
  }
  expect(await rows()).not.toMatchObject({ values: [[1]] })
  expect(await debros(['restore', '--replace', '--namespace', 'shop', file, ...api])).toMatchObject({
    code: 0,
    out: expect.stringContaining('the namespace shop\nAPI keys and rights in this cluster are unchanged'),
  })
  expect(await rows()).toMatchObject({ values: [[1]] })

  // Over HTTP, with curl's methods.
  const answer = await fetch(`${node.apiUrl}/backup?namespace=shop`)
  const body = await answer.arrayBuffer()
  expect((await fetch(`${node.apiUrl}/restore`, { method: 'POST', body })).status).toBe(409)
  const replaced = await fetch(`${node.apiUrl}/restore?replace`, { method: 'POST', body })
  expect(await replaced.json()).toMatchObject({ namespaces: ['shop'], access: 'kept' })
})

test('backup and restore --namespace - a SQLite file of another namespace than default', async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const { node } = cluster.nodes[0]!
  const options = ['--namespace', 'shop', '--api', node.apiUrl!]
  const file = join(temporaryDirectory(), 'shop.db')
  await node.database.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (1)'], { namespace: 'shop' })
  expect((await debros(['backup', file, ...options])).code).toBe(0)
  expect(stockRows(readFileSync(file), 'SELECT v FROM t')).toEqual([[1]])
  expect((await debros(['restore', file, ...options])).error).toContain('the database has 1 table')
  await node.database.execute(['DELETE FROM t'], { namespace: 'shop' })
  expect((await debros(['restore', '--replace', file, ...options])).code).toBe(0)
  const { results } = await node.database.query(['SELECT v FROM t'], { namespace: 'shop' })
  expect(results).toMatchObject([{ values: [[1]] }])
  expect((await node.database.query(['SELECT v FROM t'])).results[0]?.kind).toBe('error')
})

test('restore - SQL text with --replace replaces, and one with only comments is fine', async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const { node } = cluster.nodes[0]!
  const api = ['--api', node.apiUrl!]
  const at = (name: string) => join(temporaryDirectory(), name)
  await node.database.execute([
    'PRAGMA foreign_keys = ON',
    'CREATE TABLE "odd ""name" (id INTEGER PRIMARY KEY)',
    'CREATE TABLE child (parent REFERENCES "odd ""name" (id))',
    'INSERT INTO "odd ""name" VALUES (1)',
    'INSERT INTO child VALUES (1)',
    'CREATE VIEW v AS SELECT * FROM child',
  ])
  const dump = at('new.sql')
  writeFileSync(
    dump,
    'PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE child (v);\nINSERT INTO child VALUES (2);\nCOMMIT;\n',
  )
  expect((await debros(['restore', dump, ...api])).error).toContain('already exists')
  expect(await debros(['restore', '--replace', dump, ...api])).toMatchObject({ code: 0, error: '' })
  const { results } = await node.database.query(['SELECT name FROM sqlite_schema', 'SELECT v FROM child'])
  expect(results).toMatchObject([{ values: [['child']] }, { values: [[2]] }])

  const comments = at('comments.sql')
  writeFileSync(comments, '-- nothing yet\n/* at all */\n')
  expect(await debros(['restore', comments, ...api])).toMatchObject({ code: 0, error: '' })
})

test('backup verify - rejects every database that a load rejects, also inside a full backup', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster({ nodes: 1, http: true })
  const { node } = cluster.nodes[0]!
  const rows =
    'WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 40) SELECT zeroblob(900) FROM n'
  await node.database.execute([`CREATE TABLE t AS ${rows}`])
  const whole = Buffer.from(await (await fetch(`${node.apiUrl}/db/backup`)).arrayBuffer())
  const zeroed = Buffer.from(whole).fill(0, 3 * 4096, 7 * 4096)
  expect((await fetch(`${node.apiUrl}/db/load`, { method: 'POST', body: zeroed })).status).toBe(400)
  const { about } = await openBackup((await node.cluster.backup()).chunks)
  // Its checksums are right: the database was corrupt when the backup was made.
  const full = (file: Buffer) =>
    buffer(
      writeBackup(about, Readable.from([{ name: 'sql/shop.sqlite', bytes: file.length, chunks: [file] }])),
    )
  const path = join(temporaryDirectory(), 'backup')
  const verify = async (content: Buffer) => {
    writeFileSync(path, content)
    return await debros(['backup', 'verify', path])
  }
  for (const content of [gzipSync(whole), await full(whole)])
    expect(await verify(content)).toMatchObject({ code: 0 })
  for (const [content, name] of [
    [zeroed, path],
    [gzipSync(zeroed), path],
    [whole.subarray(0, -4096), path],
    [whole.subarray(0, -100), path],
    [await full(zeroed), `sql/shop.sqlite in ${path}`],
  ] as const)
    expect(await verify(content)).toMatchObject({
      code: 1,
      error: expect.stringContaining(`${name} cannot be restored`),
    })
})
