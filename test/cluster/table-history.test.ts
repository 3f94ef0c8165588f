/** `debros history` lists what SQLite has changed, however the statements were written. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { responseOf } from './for-servers.ts'

let node: DebrosNode
let dataDir: string

beforeAll(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'debros-history-'))
  node = await createNode({ dataDir, http: { port: 0 } })
})

afterAll(async () => {
  await node?.stop()
  rmSync(dataDir, { recursive: true, force: true })
})

const history = (args: string) => debros(['history', ...args.split(' '), '--api', node.apiUrl!])
const changesOf = async (table: string, namespace: string) =>
  JSON.parse((await history(`${table} --namespace ${namespace} --json -n 100`)).out).toReversed()

/** The table itself has changed, or the number of rows is unknown. */
const WHOLE = null
const NOTHING = undefined

/** Each statement is a request, with the number of rows that the history of `t` must show for it. */
test.each<[string, [string, number | null | undefined][]]>([
  [
    'comments',
    [
      ['-- first\nCREATE TABLE t (a)', WHOLE],
      ['CREATE TABLE IF NOT EXISTS t (b)', NOTHING],
      ['CREATE TABLE other (t REFERENCES t)', NOTHING],
      ['CREATE INDEX i ON t (a)', WHOLE],
      ['DROP INDEX i', WHOLE],
      ['/* x */ DROP TABLE t', WHOLE],
      ['DROP TABLE IF EXISTS t', NOTHING],
    ],
  ],
  [
    'transactions',
    [
      ['SELECT 1; CREATE TABLE t (a)', WHOLE],
      ['BEGIN; INSERT INTO t VALUES (1), (2); COMMIT', 2],
      ['BEGIN; DELETE FROM t; ROLLBACK', NOTHING],
      ['BEGIN; DROP TABLE t; ROLLBACK', NOTHING],
      ['SAVEPOINT s; DROP TABLE t; ROLLBACK TO s; INSERT INTO t VALUES (3); RELEASE s', 1],
      ['ALTER TABLE t ADD b; SELECT * FROM missing', WHOLE],
      ['BEGIN; DROP TABLE t; COMMIT', WHOLE],
    ],
  ],
  [
    'migrations',
    [
      ['CREATE TABLE first (a); CREATE TABLE t (a)', WHOLE],
      ['INSERT INTO t VALUES (1), (2)', 2],
      ['DROP TABLE first', NOTHING],
      ['VACUUM', NOTHING],
      ['DROP TABLE t; CREATE TABLE t (a)', WHOLE],
      ['INSERT INTO t VALUES (1), (2)', 2],
      ['ALTER TABLE t RENAME TO old', WHOLE],
      ['ALTER TABLE old RENAME TO t', WHOLE],
      ['CREATE TABLE n (a); INSERT INTO n VALUES (1); DROP TABLE t; ALTER TABLE n RENAME TO t', WHOLE],
    ],
  ],
  [
    'without-rowid',
    [
      ['CREATE TABLE t (a PRIMARY KEY) WITHOUT ROWID; CREATE TABLE t_data (a)', WHOLE],
      ['INSERT INTO t VALUES (1), (2), (3)', 3],
      ['INSERT INTO t_data VALUES (1)', NOTHING],
      ['CREATE VIEW v AS SELECT * FROM t', NOTHING],
      ['CREATE TRIGGER g INSTEAD OF DELETE ON v BEGIN DELETE FROM t WHERE a = old.a; END', NOTHING],
      ['DELETE FROM v WHERE a = 1', 1],
      ['DELETE FROM t', 2],
    ],
  ],
  [
    'fts5',
    [
      ['CREATE VIRTUAL TABLE t USING fts5 (body)', WHOLE],
      ["INSERT INTO t VALUES ('tea'), ('green tea'), ('cup')", 3],
      ["UPDATE t SET body = 'mug' WHERE body = 'cup'", 1],
      ["DELETE FROM t WHERE t MATCH 'coffee'", NOTHING],
      ['CREATE TABLE other (a)', NOTHING],
      ["DELETE FROM t WHERE t MATCH 'tea'", 2],
      ['INSERT INTO other VALUES (1)', NOTHING],
      ['BEGIN; DELETE FROM t; ROLLBACK', NOTHING],
      ['BEGIN; DELETE FROM t; COMMIT', WHOLE],
      ["CREATE TRIGGER g AFTER INSERT ON other BEGIN INSERT INTO t VALUES ('new'); END", NOTHING],
      ['INSERT INTO other VALUES (2)', WHOLE],
      ['DELETE FROM other', NOTHING],
      ['DROP TABLE t', WHOLE],
    ],
  ],
  [
    'rtree',
    [
      ['CREATE VIRTUAL TABLE t USING rtree (id, x0, x1)', WHOLE],
      ['INSERT INTO t VALUES (1, 0, 1), (2, 1, 2)', 2],
      ['UPDATE t SET x1 = 5 WHERE id = 2', 1],
      ['DELETE FROM t WHERE id = 3', NOTHING],
      ['DELETE FROM t WHERE id = 1', 1],
    ],
  ],
  [
    'fts4',
    [
      ['CREATE VIRTUAL TABLE t USING fts4 (body)', WHOLE],
      ["INSERT INTO t VALUES ('tea'), ('cup')", 2],
      ["UPDATE t SET body = 'mug' WHERE body = 'cup'", 1],
      ['DELETE FROM t', 2],
    ],
  ],
  [
    'views',
    [
      ['CREATE TABLE base (a); CREATE VIEW t AS SELECT * FROM base', WHOLE],
      ['INSERT INTO base VALUES (1); CREATE TABLE other (a)', NOTHING],
      ['/**/DROP VIEW t', WHOLE],
    ],
  ],
])('history - %s', async (namespace, requests) => {
  for (const [sql] of requests) await responseOf(node.database.execute([sql], { namespace }))
  const changes = await changesOf('t', namespace)
  expect(changes.map(({ statements, rows }) => [statements[0], rows])).toEqual(
    requests.filter(([, rows]) => rows !== NOTHING),
  )
})

test('history - shows loads, restores and branches, if they concern the table', async () => {
  const namespace = 'loaded'
  const load = (body: string | ArrayBuffer) =>
    fetch(`${node.apiUrl}/db/load?namespace=${namespace}`, { method: 'POST', body })
  await node.database.execute(['CREATE TABLE other (a)'], { namespace: 'source' })
  await node.cluster.branch('source', namespace)
  await load('CREATE TABLE t (a); INSERT INTO t VALUES (1);')
  const file = await (await fetch(`${node.apiUrl}/db/backup?namespace=${namespace}`)).arrayBuffer()
  await load('DROP TABLE t;')
  await load(file)
  await node.cluster.restore((await node.cluster.backup({ namespace })).chunks, { replace: true })
  await expect(node.cluster.branch('source', namespace)).rejects.toMatchObject({ code: 'BRANCH_REFUSED' })
  await node.cluster.branch('source', namespace, { replace: true })
  expect((await changesOf('t', namespace)).map(({ load, rows }) => [load, rows])).toEqual([
    ['text', 1],
    ['text', WHOLE],
    ['file', WHOLE],
    ['file', WHOLE],
    ['branch', WHOLE],
  ])
  expect((await history('t --namespace loaded -n 1')).out).toContain('(replaced by a branch)')
})

test('history - shows what a device wrote while it was offline, once', async () => {
  const namespace = 'devices'
  await node.database.execute(['CREATE TABLE t (a)', 'CREATE VIRTUAL TABLE words USING fts5 (a)'], {
    namespace,
  })
  const writes = [[], ['INSERT INTO t VALUES (1), (2)'], ["INSERT INTO words VALUES ('tea')"]].map(
    (texts, i) => ({
      ...{ number: i + 1, timeMs: Date.now(), seed: randomBytes(16) },
      statements: texts.map((sql) => ({ sql, positional: [], named: {} })),
    }),
  )
  for (const some of [writes.slice(0, 1), writes.slice(1), writes.slice(1)])
    await node.database.writeFromDevice({ device: '1'.repeat(32), known: 0, writes: some }, { namespace })
  expect(await changesOf('t', namespace)).toMatchObject([{ rows: WHOLE }, { rows: 2 }])
  expect(await changesOf('words', namespace)).toMatchObject([
    {},
    { statements: ["INSERT INTO words VALUES ('tea')"] },
  ])
})

test('history - a misspelt table or namespace is an error', async () => {
  await node.database.execute(['CREATE TABLE orders (a)'], { namespace: 'shop' })
  for (const [args, error] of [
    ['odrers --namespace shop', 'no such table in shop: odrers. Did you mean orders?'],
    ['orders --namespace shpo', 'no such namespace: shpo'],
    ['orders', 'no such table in default: orders'],
  ] as const)
    expect(await history(args), args).toMatchObject({ code: 1, error: expect.stringContaining(error) })
})

test('history - misses nothing when many rows change in a short time', async () => {
  const namespace = 'many'
  // Each reported row has the name, so few of them fill the queue of changes.
  const table = 't'.repeat(2_000)
  const rows = 'WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 4000) SELECT i FROM n'
  await node.database.execute([`CREATE TABLE ${table} (a)`, `INSERT INTO ${table} ${rows}`], { namespace })
  await Promise.all(
    Array.from({ length: 8 }, () => node.database.execute([`UPDATE ${table} SET a = a + 1`], { namespace })),
  )
  expect((await changesOf(table, namespace)).map(({ rows }) => rows)).toEqual(Array(9).fill(4_000))
})
