/** The namespace's settings, and what libSQL streams get from feature level 6 on. */
import { expect, test } from 'vitest'
import { NEW_SESSION } from '../../../../src/sql/portable/index.ts'
import { compileByLevel } from '../../../../src/sql/sqlite/sqlite-binary.ts'
import { BatchEngine, brief, WITH_KEYS } from './support.ts'

const binary = compileByLevel()
const state = { ...NEW_SESSION, settings: { foreign_keys: 1, strict_quotes: 1 } }
const ON = 'PRAGMA debros_foreign_keys = ON'
const errors = (results) => results.flatMap(({ message }) => message ?? [])

function albums(featureLevel = 6) {
  const db = new BatchEngine({}, { binary })
  db.engine.useFeatureLevel(featureLevel)
  db.execute(
    'CREATE TABLE albums (id INTEGER PRIMARY KEY); CREATE TABLE photos (album REFERENCES albums ON DELETE CASCADE)',
    'INSERT INTO albums VALUES (1), (2); INSERT INTO photos VALUES (1), (2), (99)',
  )
  return Object.assign(db, { photos: () => db.rows('SELECT album FROM photos').join() })
}

const rebuild = (where = '') => [
  'CREATE TABLE next (id INTEGER PRIMARY KEY)',
  `INSERT INTO next SELECT * FROM albums ${where}`,
  'DROP TABLE albums',
  'ALTER TABLE next RENAME TO albums',
]

test('safe drops - a rebuild on a stream keeps child rows, whatever became of the PRAGMA', () => {
  const db = albums()
  for (const sql of rebuild()) expect(errors(db.batch([sql], { state }).results)).toEqual([])
  const inside = ['BEGIN', 'PRAGMA foreign_keys=OFF', ...rebuild(), ...rebuild(), 'COMMIT']
  expect(errors(db.batch(inside, { state }).results)).toEqual([])
  expect(db.photos()).toBe('1,2,99')
  db.batch(['DELETE FROM albums WHERE id = 1'], { state })
  expect(db.photos()).toBe('2,99')
})

test('safe drops - entries of level 5, and other sessions without the setting, cascade as they did', () => {
  const [old, plain] = [albums(5), albums()]
  old.batch(rebuild(), { state, featureLevel: 5 })
  plain.batch(['SELECT 1'], { state })
  plain.batch(rebuild(), { state: WITH_KEYS })
  expect([old.photos(), plain.photos()]).toEqual(['99', '99'])
  expect(errors(old.apply([ON, 'DELETE FROM photos'], { featureLevel: 5 }))).toEqual([
    'PRAGMA debros_foreign_keys is not supported with a value',
  ])
  expect(old.photos()).toBe('99')
})

test.for([
  ['BEGIN', 'COMMIT'],
  ['SAVEPOINT s', 'RELEASE s'],
])('safe drops - after %s, new orphans fail %s until they are repaired', ([begin, commit]) => {
  const db = albums()
  const lossy = [begin, ...rebuild('WHERE id = 1'), 'SAVEPOINT t', 'ROLLBACK TO t', commit]
  const { results } = db.batch([...lossy, 'INSERT INTO albums VALUES (2)', commit], { state })
  expect(errors(results)).toEqual([expect.stringMatching(/^FOREIGN KEY constraint failed: .* albums/)])
  expect(results[lossy.length - 1]).toMatchObject({
    code: 'SQLITE_CONSTRAINT',
    details: { extendedCode: 787 },
  })
  expect(db.rows('SELECT id FROM albums').join()).toBe('1,2')
})

const RECREATE = 'DROP TABLE albums; CREATE TABLE albums (id INTEGER PRIMARY KEY, owner REFERENCES users)'
const REFILL = 'INSERT INTO albums (id) VALUES (1), (2)'
const DEFER = 'PRAGMA defer_foreign_keys = ON'

test.for([
  [false, 'DROP TABLE albums; CREATE TABLE albums AS SELECT 1 AS id'],
  [false, 'DROP TABLE albums; CREATE VIEW albums AS SELECT 1 AS id'],
  [false, `${RECREATE}; ALTER TABLE albums RENAME TO other`],
  [
    false,
    `ALTER TABLE albums RENAME TO old; CREATE TABLE albums (id PRIMARY KEY); ${REFILL}; DROP TABLE old`,
  ],
  [false, `${RECREATE}; INSERT INTO albums VALUES (1, 77), (2, 77)`],
  [false, `${RECREATE}; ${REFILL}; INSERT INTO photos VALUES (7)`],
  [false, `${DEFER}; CREATE TABLE t (u REFERENCES users); INSERT INTO t VALUES (5); ${RECREATE}; ${REFILL}`],
  [true, `${DEFER}; ${RECREATE}; INSERT INTO photos VALUES (1), (2), (2), (NULL), ('1'); ${REFILL}`],
  [true, `${RECREATE}; ${REFILL}; ALTER TABLE albums RENAME TO other`],
  [true, 'DROP TABLE albums'],
])('safe drops - commits: %s, for %s', ([commits, sql]) => {
  const db = albums()
  db.execute(ON, 'CREATE TABLE users (id INTEGER PRIMARY KEY)')
  const found = errors(db.apply(['SELECT 1', sql], { transaction: true }))
  expect(found).toEqual(commits ? [] : [expect.stringContaining('FOREIGN KEY constraint failed')])
})

test('setting - is the default for every caller, survives VACUUM, and yields only to an unrestricted PRAGMA', () => {
  const db = albums()
  db.execute(
    ON,
    'VACUUM',
    "INSERT INTO debros_rules VALUES ('albums', 'read', '1'), ('albums', 'delete', '1')",
  )
  expect([db.value('PRAGMA debros_foreign_keys'), db.value('PRAGMA foreign_keys')]).toEqual([1, 1])
  expect(errors(db.apply(rebuild('WHERE 0'), { transaction: true }))).toEqual([
    expect.stringContaining('albums'),
  ])
  expect(errors(db.execute(...rebuild(), 'INSERT INTO photos VALUES (7)'))).toEqual([
    'FOREIGN KEY constraint failed',
  ])
  db.batch(['PRAGMA foreign_keys=OFF', 'DELETE FROM albums WHERE id = 1'], { caller: { id: 'ann' } })
  db.execute('PRAGMA foreign_keys=OFF', 'INSERT INTO photos VALUES (8)')
  expect(db.photos()).toBe('2,99,8')
  expect(errors(db.apply(['PRAGMA debros_foreign_keys = OFF'], { caller: { id: 'ann' } }))).toHaveLength(1)
  expect(errors(db.execute('PRAGMA debros_foreign_keys = maybe'))).toEqual([
    expect.stringContaining('ON or OFF'),
  ])
  expect(db.value('PRAGMA foreign_keys')).toBe(1)
  db.execute('PRAGMA debros_foreign_keys = OFF')
  expect(errors(db.execute('INSERT INTO photos VALUES (7)'))).toEqual([])
})

test('streams - never mistake a real table for a temporary one that has ended', () => {
  const db = albums()
  const create = 'CREATE TEMP TABLE photos (a)'
  expect(brief(db.batch([create], { state }))).toEqual(['SQL_REFUSED'])
  for (const steps of [
    [create, 'SELECT 1'],
    ['BEGIN', create, 'COMMIT'],
  ]) {
    const first = db.batch(steps, { state })
    expect(errors(first.results)).toEqual([])
    expect(brief(db.batch(['DROP TABLE photos'], { state: first.state }))).toEqual(['SQL_REFUSED'])
    expect(brief(db.readBatch(['SELECT * FROM photos'], { state: first.state }))).toEqual(['SQL_REFUSED'])
  }
  const tidy = db.batch([create, 'CREATE TEMP TABLE other (a)', 'DROP TABLE photos'], { state })
  expect(tidy.state.settings).toEqual(state.settings)
  expect(db.photos()).toBe('1,2,99')
})

test('streams - get extended codes if the namespace asks, and can EXPLAIN without arguments', () => {
  const db = albums()
  const failing = ['INSERT INTO albums VALUES (1)', 'INSERT INTO photos VALUES (7)']
  expect(brief(db.batch(failing, { state }))).toEqual(Array(2).fill('SQLITE_CONSTRAINT'))
  db.execute('PRAGMA debros_extended_errors = ON')
  expect(brief(db.batch(failing, { state }))).toEqual([
    'SQLITE_CONSTRAINT_PRIMARYKEY',
    'SQLITE_CONSTRAINT_FOREIGNKEY',
  ])
  expect(brief(db.batch(failing, { state: WITH_KEYS }))).toEqual(Array(2).fill('SQLITE_CONSTRAINT'))
  expect(brief(db.readBatch(['EXPLAIN SELECT ?', 'SELECT ?'], { state }))).toEqual([
    expect.any(Array),
    'ARGS_INVALID',
  ])
})
