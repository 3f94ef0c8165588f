import { expect, test } from 'vitest'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { TestEngine } from './support.ts'

const binary = compileByLevel()

function rowidsAfterVacuum(featureLevel: number, definition: string): string {
  const db = new TestEngine({}, { binary })
  db.engine.useFeatureLevel(featureLevel)
  const results = db.apply(
    [`CREATE TABLE t ${definition}`, 'INSERT INTO t (rowid, a) VALUES (-4, 1), (3, 2), (70, 3)', 'VACUUM'],
    { featureLevel },
  )
  expect(results.filter(({ kind }) => kind === 'error')).toEqual([])
  return db.rows('SELECT _rowid_ FROM t ORDER BY a').join()
}

test.for([
  '(a)',
  '(a INT, b ANY) STRICT',
  '(a CHECK (a > 0) REFERENCES other, b DEFAULT (random()) COLLATE NOCASE)',
  `(a, b AS (a || "text") STORED, c AS (CASE WHEN a IN (1, 2) THEN lower(b) END))`,
  '(a); CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END',
  '(a); ALTER TABLE t ADD COLUMN b DEFAULT 5',
  '(a, v F32_BLOB(2)); CREATE INDEX i ON t (libsql_vector_idx(v))',
  '(a); CREATE INDEX i ON t (a + 1) WHERE a > 1',
])('VACUUM keeps the rowids of t %s', (definition) => {
  expect(rowidsAfterVacuum(9, definition)).toBe('-4,3,70')
})

test('entries of level 8 renumber them, as they did', () => {
  expect(rowidsAfterVacuum(8, '(a)')).toBe('1,2,3')
})
