import { expect, test } from 'vitest'
import { RiskyWrites } from '../../../../src/console/risky-writes.ts'

test.each([
  ['delete from t -- WHERE id = 1', 1],
  [`UPDATE t SET "where" = 'WHERE'`, 1],
  ['UPDATE t SET a = (SELECT max((a)) FROM u WHERE b)', 1],
  ['WITH x AS (SELECT 1 WHERE 1) DELETE FROM t', 1],
  ['DROP TABLE t', 1],
  ['ALTER TABLE t DROP a', 1],
  ['UPDATE t SET a=abs((1)) where(id=1)', 0],
  ['WITH x AS (SELECT 1) INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1', 0],
  ['CREATE TRIGGER x AFTER DELETE ON t BEGIN DELETE FROM u; END', 0],
  ['EXPLAIN DELETE FROM t', 0],
])('risky writes - %s', (sql, count) => {
  expect(new RiskyWrites().find([sql])).toHaveLength(count)
})

test('risky writes - each tried write needs its own confirmation, even after an edit', () => {
  const [first, second, edited] = [1, 2, 3].map((id) => `DELETE FROM t WHERE id = ${id}`)
  const writes = new RiskyWrites()
  writes.tried([first, second, 'SELECT 1'])
  expect(writes.find([edited, 'SELECT 1', 'DELETE FROM u WHERE a'])).toMatchObject([{ sql: edited }])
  writes.confirmed([first])
  expect(writes.find([first, second])).toMatchObject([{ sql: second }])
})

test.each([
  'DELETE FROM "t" WHERE a = 1',
  'delete from main.[T] where a = 2',
  'WITH replace(a) AS (SELECT 1) DELETE FROM `t` WHERE a IN replace',
  'UPDATE OR IGNORE t AS x SET a = 1 WHERE b',
  'REPLACE INTO "main"."t"(a) VALUES (1)',
])('risky writes - a tried write is recognized as %s', (sql) => {
  const writes = new RiskyWrites()
  expect(writes.find([sql])).toEqual([])
  writes.tried(['DELETE FROM t WHERE a = 1', 'UPDATE t SET a = 1 WHERE b', 'INSERT INTO t VALUES (1)'])
  writes.confirmed(['DELETE FROM t WHERE a = 3'])
  expect(writes.find([sql])).toHaveLength(1)
})
