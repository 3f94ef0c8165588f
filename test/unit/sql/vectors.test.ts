import { hash } from 'node:crypto'
import { expect, test } from 'vitest'
import { TABLES_QUESTIONS, tablesRead } from '../../../src/sql/index.ts'
import { Dice } from '../../property/noninterference/dice.ts'
import { stmt, TestEngine } from './support.ts'

const blob = (values: number[]) => new Uint8Array(Float32Array.from(values).buffer)
const errors = (results) => results.flatMap(({ message }) => message ?? [])

function withDocs(...more: string[]) {
  const db = new TestEngine()
  const results = db.execute(
    'CREATE TABLE docs (name TEXT PRIMARY KEY, e F32_BLOB(2), kind)',
    'CREATE INDEX near ON docs (libsql_vector_idx(e))',
    `INSERT INTO docs VALUES ('up', vector('[0,1]'), 1), ('z', vector('[9,0]'), 1), ('a', '[1,0]', 2),
      ('none', NULL, 1), ('zero', vector('[0,0]'), 1), ('back', vector('[-1,0]'), 2)`,
    ...more,
  )
  expect(errors(results)).toEqual([])
  return db
}
const top = (args: string) => `SELECT name FROM vector_top_k(${args}) JOIN docs ON docs.rowid = id`

test('vectors - convert between text and little-endian floats without loss', () => {
  const db = new TestEngine()
  expect(db.value("SELECT hex(vector32(' [ 1,\n2e0 ] '))")).toBe('0000803F00000040')
  expect(db.value("SELECT vector_extract('[0.1,1e10,1.23456789,-3]')")).toBe('[0.1,1e+10,1.2345679,-3]')
  expect(db.rows("SELECT hex(vector(x'0000803f01')), vector(NULL)")).toEqual([['0000803F', null]])
  const dice = new Dice(1)
  const bytes = blob(
    Array.from({ length: 5_000 }, () => (dice.below(2 ** 30) - 2 ** 29) * 2 ** (dice.below(260) - 170)),
  )
  expect(db.value('SELECT vector_distance_l2(vector_extract(?1), ?1)', bytes)).toBe(0)
})

test('vectors - distances match float64 at any length and magnitude, with the same bits on every machine', () => {
  const [db, dice, all] = [new TestEngine(), new Dice(2), []]
  for (const length of [1, 7, 8, 9, 100, 1_536]) {
    for (const scale of [1, 2 ** -110, 2 ** 100]) {
      const [a, b] = [0, 1].map(() => Array.from({ length }, () => (dice.below(2e6) - 1e6) * scale))
      const sum = (term) => a.reduce((total, x, i) => total + term(x, b[i]), 0)
      const [[cos, l2]] = db.rows(
        'SELECT vector_distance_cos(?1, ?2), vector_distance_l2(?1, ?2)',
        blob(a),
        `[${b}]`,
      )
      expect(cos).toBeCloseTo(
        1 - sum((x, y) => x * y) / Math.sqrt(sum((x) => x * x) * sum((_, y) => y * y)),
        5,
      )
      expect(l2 / Math.sqrt(sum((x, y) => (x - y) ** 2))).toBeCloseTo(1, 5)
      all.push(cos, l2)
    }
  }
  expect(hash('sha256', all.join()).slice(0, 16)).toMatchInlineSnapshot(`"24dbeb2108c80096"`)
})

test('vectors - an index rejects bad vectors, and the statement changes nothing', () => {
  const db = withDocs()
  const before = db.rows('SELECT * FROM docs')
  const texts = [
    '[1]',
    '[1,2,3]',
    '[]',
    '',
    '[1,]',
    '[1 2]',
    '[1,2]x',
    '[1,2]\0',
    '[1,NaN]',
    '[1,1e39]',
    '[1,2x]',
    '[1,2',
  ]
  for (const bad of [...texts, 7, blob([1, Number.NaN]), blob([1, Infinity]), new Uint8Array(7)]) {
    const replace = stmt("REPLACE INTO docs VALUES ('a', ?, 0)", [bad])
    const update = stmt("UPDATE docs SET e = iif(name = 'zero', ?, '[5,5]')", [bad])
    expect(errors(db.execute('BEGIN', replace, update, 'COMMIT')), String(bad)).toEqual(
      Array(2).fill(expect.stringContaining('vector')),
    )
  }
  expect(db.rows('SELECT * FROM docs')).toEqual(before)
  expect(db.value('PRAGMA integrity_check')).toBe('ok')
})

test('vectors - invalid indexes and searches are errors that say why', () => {
  const db = withDocs()
  for (const [sql, why] of [
    ['CREATE INDEX i ON docs (libsql_vector_idx(kind))', 'F32_BLOB(n)'],
    ['CREATE INDEX i ON docs (libsql_vector_idx())', 'F32_BLOB(n)'],
    ["CREATE INDEX i ON docs (libsql_vector_idx(e, 'metric=dot'))", 'unknown option'],
    ['CREATE UNIQUE INDEX i ON docs (libsql_vector_idx(e))', 'UNIQUE'],
    ['CREATE INDEX i ON docs (kind, libsql_vector_idx(e))', 'one column'],
    ['SELECT vector_distance_cos(e, e) FROM docs', 'IS NOT NULL'],
    [top(''), 'expected vector_top_k'],
    [top("'sqlite_autoindex_docs_1', '[1,0]', 1"), 'no such vector index'],
    [top("'near', '[1]', 1"), 'dimensions are different'],
    [top("'near', e, 1"), 'no such column: e'],
    ...['-1', '1.5', 'NULL'].map((k) => [top(`'near', '[1,0]', ${k}`), 'non-negative integer']),
  ])
    expect(errors(db.request(sql)), sql).toEqual([expect.stringContaining(why)])
})

test('vector_top_k - returns the nearest first, breaks ties by primary key, and skips NULL', () => {
  const db = withDocs(
    "CREATE INDEX part ON docs (libsql_vector_idx(e, 'metric=l2', 'max_neighbors=20')) WHERE abs(kind) = 1",
    'CREATE INDEX kinds ON docs (kind, name DESC)',
    "CREATE TABLE keyed (k TEXT PRIMARY KEY, e FLOAT32(1)) WITHOUT ROWID; INSERT INTO keyed VALUES ('k', '[1]')",
    'CREATE INDEX keys ON keyed (libsql_vector_idx(e)); ANALYZE; VACUUM',
  )
  expect(db.rows(top("'near', ?, ?"), blob([1, 0]), 9).join()).toBe('a,z,up,back,zero')
  expect(db.rows(`${top("'near', '[1,0]', 9")} WHERE kind = 2`).join()).toBe('a,back')
  expect(db.rows(top("'part', '[1,0]', 9")).join()).toBe('zero,up,z')
  expect(db.rows(top("'near', '[1,0]', 0"))).toEqual([])
  expect(db.rows("SELECT *, v.rowid FROM vector_top_k('near', '[0,3]', 1.0) v")).toEqual([[1, 1]])
  expect(db.rows("SELECT * FROM vector_top_k('keys', '[3]', 1)")).toEqual([['k']])
})

test('vector_top_k - works in subqueries, views and triggers, also after renames', () => {
  const db = withDocs(
    "CREATE VIEW v AS SELECT id FROM vector_top_k('near', (SELECT e FROM docs WHERE name = 'back'), 1) AS k",
    'CREATE TABLE asked (e, found)',
    "CREATE TRIGGER t AFTER INSERT ON asked BEGIN UPDATE asked SET found = (SELECT id FROM vector_top_k('near', new.e, 1)); END",
  )
  const each = "SELECT (SELECT id FROM vector_top_k('near', e, 1)) FROM docs WHERE rowid < 4 ORDER BY rowid"
  expect(db.rows(each).join()).toBe('1,3,3')
  expect(
    db.value(
      "WITH docs (e) AS (SELECT '[0,1]') SELECT id FROM vector_top_k('near', (SELECT e FROM docs), 1)",
    ),
  ).toBe(1)
  const renames = [
    'ALTER TABLE docs RENAME e TO f',
    'ALTER TABLE docs RENAME TO texts',
    'ALTER TABLE asked RENAME e TO q',
  ]
  expect(errors(db.execute(...renames, "INSERT INTO asked (q) VALUES ('[0,2]')"))).toEqual([])
  expect(db.rows('SELECT id, found FROM v, asked')).toEqual([[6, 1]])
  expect(tablesRead('SELECT * FROM v', db.read(TABLES_QUESTIONS)).names).toContain('texts')
  const withoutIndex = [
    'DROP INDEX near',
    'ALTER TABLE asked RENAME q TO r',
    'CREATE INDEX near ON texts (libsql_vector_idx(f))',
  ]
  expect(errors(db.execute(...withoutIndex, "INSERT INTO asked (r) VALUES ('[1,0]')"))).toEqual([])
})

test('vectors - an index stores no copy of them, and searches count towards budgets', () => {
  const db = new TestEngine()
  const fill =
    'INSERT INTO t WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200) SELECT ? FROM n'
  db.execute('CREATE TABLE t (e F32_BLOB(1536))', stmt(fill, [blob(Array(1_536).fill(1))]))
  const pages = db.value('PRAGMA page_count')
  db.execute('CREATE INDEX i ON t (libsql_vector_idx(e))')
  expect(db.value('PRAGMA page_count')).toBe(pages + 1)
  const remove = "DELETE FROM t WHERE rowid IN (SELECT id FROM vector_top_k('i', (SELECT e FROM t), 1))"
  expect(errors(db.apply([remove], { stepsMax: 80_000, countsWork: true }))).toEqual(['execute timeout'])
  expect(db.apply([remove], { stepsMax: 800_000, countsWork: true })).toMatchObject([{ rowsAffected: 1 }])
})
