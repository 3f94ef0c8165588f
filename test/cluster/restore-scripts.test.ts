/** SQL dumps as other programs write them, and as editors save them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const ENCODINGS: Record<string, (text: string) => Buffer> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16LE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
}
const VALUE = 'żółw\r--\npragma_optimize'
const LINES = [
  "-- Ann's dump",
  'CREATE TABLE t (a); -- a table',
  `INSERT INTO t VALUES ('${VALUE}');`,
  '-- end',
]

let cluster: TestCluster
let namespace: string
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, http: true })
})
afterAll(() => cluster.close())
beforeEach(() => {
  namespace = `n-${crypto.randomUUID()}`
})

const node = () => cluster.nodes[0].node
const rows = async (sql) => (await node().database.query(sql, [], { namespace })).values
const debros = (args, input = '') =>
  debrosWith(input, [...args, '--api', node().apiUrl, '--namespace', namespace])

function restore(content, ...flags) {
  const file = join(temporaryDirectory(), 'dump.sql')
  writeFileSync(file, content)
  return debros(['restore', ...flags, file])
}

async function post(body) {
  const response = await fetch(`${node().apiUrl}/db/load?namespace=${namespace}`, { method: 'POST', body })
  expect(await response.text()).not.toContain('error')
  expect(response.status).toBe(200)
}

describe.each(Object.entries(ENCODINGS))('a dump in %s', (_, encode) => {
  test.each(['\n', '\r\n', '\r'])(
    'whose lines end with %j - is loaded, restored and replaced',
    async (end) => {
      const dump = encode(LINES.join(end) + end)
      await post(dump)
      expect(await rows('SELECT a FROM t')).toEqual([[VALUE]])
      await rows('DROP TABLE t')
      expect(await restore(dump)).toMatchObject({ code: 0 })
      await rows("UPDATE t SET a = 'changed'")
      expect(await restore(gzipSync(dump), '--replace')).toMatchObject({ code: 0 })
      expect(await rows('SELECT a FROM t')).toEqual([[VALUE]])
    },
  )

  test.each([
    ['blank', ' \r\n'],
    ['a long comment', '-- CREATE TABLE u (a);\r\n'.repeat(20_000)],
    ['an open comment', `/* ${'CREATE TABLE u (a);\n'.repeat(20_000)}`],
    ['a comment with a stray CR', `\n-- old\r${'CREATE TABLE u (a);\r'.repeat(20_000)}`],
    ['only explained', 'EXPLAIN CREATE TABLE u (a);'],
  ])('that is %s - succeeds only where nothing is lost', async (_, text) => {
    expect(await restore(encode(text), '--replace')).toMatchObject({ code: 0 })
    await rows('CREATE TABLE t AS SELECT 1')
    await post(encode(text))
    expect(await restore(encode(text))).toMatchObject({ code: 0 })
    const refused = { out: '', error: expect.stringContaining('creates no table') }
    expect(await restore(encode(text), '--replace')).toMatchObject(refused)
    expect(await rows('SELECT * FROM t')).toEqual([[1]])
  })
})

test.each([
  'create view z as select 1;',
  'CREATE TEMP TABLE z (a);',
  'CREATE TABLE IF NOT EXISTS "temp".z (a)',
  'CREATE INDEX IF NOT EXISTS i ON t (a);',
])('%s - creates no table, and replaces nothing', async (dump) => {
  await rows('CREATE TABLE t AS SELECT 1 AS a')
  expect((await restore(dump, '--replace')).error).toContain('creates no table')
  expect(await rows('SELECT * FROM t')).toEqual([[1]])
  expect(
    await restore(`${dump.startsWith('create') ? dump : ''} CREATE TABLE temp (a);`, '--replace'),
  ).toMatchObject({ code: 0 })
})

test('a dump with a value that is not UTF-8 is rejected with a way out', async () => {
  const dump = Buffer.from("CREATE TABLE t (a); INSERT INTO t VALUES ('\xe9');", 'latin1')
  expect((await restore(dump)).error).toContain('import the SQLite file (.db) instead')
})

test('a dump in UTF-16 without a mark is rejected, and replaces nothing', async () => {
  await rows('CREATE TABLE old (a)')
  const { code, error } = await restore(Buffer.from(LINES.join('\n'), 'utf16le'), '--replace')
  expect([code, error]).toEqual([1, expect.stringContaining('UTF-16 without a byte-order mark')])
  expect(await rows('SELECT name FROM sqlite_schema')).toEqual([['old']])
})

test('a dump that begins with a long comment replaces the database', async () => {
  await rows('CREATE TABLE old (a)')
  const dump = `${'-- nothing yet\r'.repeat(40_000)}${LINES.join('\r')}`
  expect(await restore(dump, '--replace')).toMatchObject({ code: 0 })
  expect(await rows('SELECT name FROM sqlite_schema')).toEqual([['t']])
})

test.each([
  ['debros restore', restore],
  ['debros shell', (dump) => debros(['shell'], dump)],
])('%s - leaves out the rows of sqlite_stat4', async (_, load) => {
  const dump = `PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE t (a UNIQUE);
INSERT INTO t VALUES('sqlite_stat4');
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat1 VALUES('t','sqlite_autoindex_t_1','1 1');
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat4 VALUES('t','sqlite_autoindex_t_1','1 1','0 0','0 0',X'030f0961');
COMMIT;
`
  expect(await load(dump)).toMatchObject({ code: 0 })
  expect(await rows('SELECT a, stat FROM t, sqlite_stat1')).toEqual([['sqlite_stat4', '1 1']])
})
