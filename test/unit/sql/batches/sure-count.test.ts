import { DatabaseSync } from 'node:sqlite'
import { expect, test } from 'vitest'
import { isSureCount } from '../../../../src/sql/batches/sure-count.ts'

/** Whether the write's real count is recognized on the data from before it. No other count may be. */
function isSure(sql: string, positional = [], named = {}): boolean {
  using db = new DatabaseSync(':memory:')
  db.exec(`CREATE TABLE t (id INTEGER PRIMARY KEY, n, "where"); INSERT INTO t VALUES (1, 0, 0), (2, 5, 0), (3, 5, 0);
    SAVEPOINT before`)
  const { changes } = db.prepare(sql).run(named, ...positional)
  db.exec('ROLLBACK TO before')
  const count = (query) => Object.values(db.prepare(query.sql).get(query.named, ...query.positional))[0]
  const step = { sql, positional, named }
  expect(isSureCount(step, Number(changes) + 7, count)).toBe(false)
  return isSureCount(step, Number(changes), count)
}

test.for([
  ['UPDATE t SET n = 1'],
  ['UPDATE t SET n = 1; -- all'],
  ['update "t" set "n" = ?, "where" = "t"."n" + ? where "t"."n" = ?', [1, 2, 5]],
  ['UPDATE main.t AS x SET n = (SELECT max(n) FROM t WHERE id > ?2) WHERE x.id = ?1;', [1, 9]],
  ["UPDATE t SET n = :a || ' where ' /* where */ WHERE n > :a AND id < @b", [], { a: 1, b: 3 }],
  ['DELETE FROM t'],
  ['DELETE FROM t WHERE id IN (?, ?, 9)', [1, 2]],
  ['INSERT INTO t DEFAULT VALUES'],
  ['INSERT INTO t (n, "where") VALUES (1, 2), (?, max(1, 2)) RETURNING id, n', [1]],
  ['INSERT INTO t (id) VALUES (1), (9) ON CONFLICT (id) DO UPDATE SET n = 1, "where" = 2'],
  ['REPLACE INTO t (id) VALUES (1)'],
])('sure count - %s', ([sql, positional, named]) => {
  expect(isSure(sql, positional, named)).toBe(true)
})

test.for([
  'INSERT OR IGNORE INTO t (id) VALUES (9)',
  'INSERT INTO t (id) VALUES (9) ON CONFLICT DO NOTHING',
  'INSERT INTO t (id) VALUES (2) ON CONFLICT DO UPDATE SET n = 1 WHERE n > 0',
  'INSERT INTO t (n) SELECT n FROM t WHERE id = 1',
  'UPDATE OR IGNORE t SET n = 1',
  'UPDATE t SET n = o.n FROM t AS o WHERE o.id = t.id + 1',
  'WITH one AS (SELECT 1) DELETE FROM t WHERE id IN one',
])('sure count - not %s', (sql) => {
  expect(isSure(sql)).toBe(false)
})
