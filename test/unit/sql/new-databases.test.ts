/** The first write to an empty database turns its foreign keys on. */
import { expect, test } from 'vitest'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { statementsOf, TestEngine } from './support.ts'

const binary = compileByLevel()
const SCHEMA = 'CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)'
const ORPHAN = 'INSERT INTO c VALUES (7)'
const OFF = 'PRAGMA debros_foreign_keys = OFF'

function start(namespace = 'shop', featureLevel = 9) {
  const db = new TestEngine({}, { binary })
  db.engine.useFeatureLevel(featureLevel)
  return {
    engine: db.engine,
    /** Returns the extended code of the first error. */
    write: (statements, options = {}) => db.failure(statements, { namespace, ...options })?.extendedCode,
    value: (sql) => db.engine.query(namespace, statementsOf([sql]))[0].values[0][0],
  }
}

test('keys are enforced within the first request, and from then on', () => {
  const db = start()
  expect(db.write([SCHEMA, ORPHAN])).toBe(787)
  expect(db.write([ORPHAN])).toBe(787)
  expect(db.value('PRAGMA debros_foreign_keys')).toBe(1)
})

test.for([
  [['VACUUM']],
  [['PRAGMA user_version = 3']],
  [['PRAGMA foreign_keys = OFF', 'CREATE TABLE t (a)']],
  [['BEGIN', 'CREATE TABLE t (a)', 'ROLLBACK']],
  [['BEGIN', OFF, 'ROLLBACK']],
  [['SAVEPOINT s', 'CREATE TABLE t (a)', 'ROLLBACK TO s', 'RELEASE s']],
  [['CREATE TEMP TABLE t (a)', 'INSERT INTO missing VALUES (1)']],
  [['CREATE TABLE t (a)', 'DROP TABLE t', 'VACUUM']],
])('and after %j', ([first]) => {
  const db = start()
  db.write(first)
  db.write([SCHEMA])
  expect(db.write([ORPHAN])).toBe(787)
})

test('a rebuild in the first request keeps the children', () => {
  const db = start()
  const rebuild = `CREATE TABLE next (id INTEGER PRIMARY KEY); INSERT INTO next SELECT * FROM p;
    DROP TABLE p; ALTER TABLE next RENAME TO p`
  const statements = [SCHEMA, 'INSERT INTO p VALUES (7)', ORPHAN, rebuild]
  expect(db.write(statements, { transaction: true })).toBeUndefined()
  expect(db.value('SELECT count(*) FROM c')).toBe(1)
})

test('an OFF before the first table lasts, also once all tables are gone again', () => {
  const db = start()
  db.write([OFF])
  expect(db.write([SCHEMA, ORPHAN, 'DROP TABLE c', 'DROP TABLE p', 'VACUUM'])).toBeUndefined()
  expect(db.write([SCHEMA, ORPHAN])).toBeUndefined()
})

test.for(['default', '_system', '_deployments'])('%s keeps them off', (namespace) => {
  const db = start(namespace)
  expect(db.write([SCHEMA, ORPHAN])).toBeUndefined()
  expect(db.value('PRAGMA debros_foreign_keys')).toBe(0)
})

test('so does a database of level 8', () => {
  const db = start('shop', 8)
  expect(db.write([SCHEMA, ORPHAN], { featureLevel: 8 })).toBeUndefined()
  db.engine.useFeatureLevel(9)
  expect(db.write(['VACUUM', ORPHAN])).toBeUndefined()
})
