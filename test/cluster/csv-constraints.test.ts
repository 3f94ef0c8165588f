/** `.import` into tables whose constraints and triggers skip, replace or reject rows. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

let cluster: TestCluster
let namespaces = 0
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, http: true })
})
afterAll(() => cluster.close())

async function shell(schema, input) {
  const { node } = cluster.nodes[0]
  const namespace = `n${namespaces++}`
  await node.database.query(`PRAGMA debros_foreign_keys = ON; ${schema}`, [], { namespace })
  const { out, error } = await debrosWith(input, ['shell', '--api', node.apiUrl, '--namespace', namespace])
  return out + error
}

const IGNORE = 'CREATE TABLE t (a UNIQUE ON CONFLICT IGNORE, b)'
const TRIGGER = `CREATE TABLE t (a, b); CREATE TABLE log (a);
  CREATE TRIGGER g BEFORE INSERT ON T BEGIN INSERT INTO log VALUES (1); SELECT RAISE(IGNORE) WHERE new.a = '1'; END`
const VIEW = `CREATE TABLE u (a TEXT, b TEXT); CREATE VIEW t AS SELECT * FROM u;
  CREATE TRIGGER g INSTEAD OF INSERT ON t BEGIN INSERT INTO u VALUES (new.a, new.b); END`
const TREE = 'CREATE TABLE t (a TEXT PRIMARY KEY, b INT REFERENCES T)'
const child = (key = '') =>
  `CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE t (a, b INT REFERENCES p ${key})`
const DEFERRED = child('DEFERRABLE INITIALLY DEFERRED')

const TWICE = '1,\n1,\n2,\n'
const MANY = Array.from({ length: 9_997 }, (_, i) => `x${i},\n`).join('')
const LONG = `${'x'.repeat(4_200_000)},\n`

test.each([
  ['ignored conflicts', IGNORE, TWICE, /^2 rows imported into t; 1 row skipped/],
  ['ignored conflicts among many rows', IGNORE, TWICE + MANY, /^9,999 rows imported into t; 1 row skipped/],
  ['ignored conflicts in a large file', IGNORE, TWICE + LONG, /^up to 4 rows imported/],
  ['a trigger that ignores', TRIGGER, TWICE, /^1 row imported into t; 2 rows skipped/],
  ['replaced rows', IGNORE.replace('IGNORE', 'REPLACE'), TWICE, /^3 rows imported.*are replaced/],
  ['a view', VIEW, TWICE, /^up to 3 rows imported into t; the view's triggers/],
  ['a deferred key', DEFERRED, '1,9\n2,\n', /FOREIGN KEY.*t\.csv\)/],
  ['a deferred key among many rows', DEFERRED, `1,9\n${MANY}`, /FOREIGN KEY.*t\.csv\)/],
  ['an immediate key in the last row', child(), '1,\n2,9\n', /FOREIGN KEY.*t\.csv, line 3\)/],
  ['a later parent', TREE, '1,2\n2,\n', /^2 rows imported/],
  ['a later parent among many rows', TREE, `1,2\n${MANY}2,\n`, /^9,999 rows imported/],
  ['a later parent in a large file', TREE, `1,2\n${LONG}2,\n`, /move it above its children.*line 2\)/],
  ['a missing parent', TREE, '1,9\n2,\n', /FOREIGN KEY.*t\.csv\)/],
])('.import - %s', { tags: 'ci' }, async (_, schema, rows, expected) => {
  const file = join(temporaryDirectory(), 't.csv')
  writeFileSync(file, `a,b\n${rows}`)
  expect(await shell(schema, `.import ${file} t\n`)).toMatch(expected)
})

test('a script - does not blame its last statement for a deferred key', async () => {
  const script = 'BEGIN;\nINSERT INTO t VALUES (1, 9);\nINSERT INTO t VALUES (2, NULL);\nCOMMIT;\n'
  expect(await shell(DEFERRED, script)).toMatch(/FOREIGN KEY.*\(lines 2 to 3\)/)
})
