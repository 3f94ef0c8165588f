/** What feature level 8 allows of PRAGMAs, and what earlier levels must still reject when they are replayed. */
import { describe, expect, it } from 'vitest'
import { HARMLESS_PRAGMAS_LEVEL } from '../../../src/base/index.ts'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { stockFile } from '../../stock-sqlite.ts'
import { ANNA } from './rules-support.ts'
import { NAMESPACE, TestEngine } from './support.ts'

const builds = compileByLevel()

function engineAt(featureLevel = HARMLESS_PRAGMAS_LEVEL, foreignKeys = false) {
  const db = new TestEngine({}, { binary: builds })
  db.engine.useFeatureLevel(featureLevel, foreignKeys)
  db.execute('CREATE TABLE t (a, b)')
  return db
}

describe('the name of a PRAGMA table in a string', () => {
  it.each([
    "SELECT 'pragma_optimize'",
    "SELECT 'pragma_page_size', 'arg'",
    "INSERT INTO t VALUES ('pragma_optimize', 'pragma_data_version'), (1, 'PRAGMA_CACHE_SIZE')",
    "SELECT (SELECT a FROM t), 'pragma_optimize' FROM t ORDER BY a, 'pragma_optimize'",
    "SELECT 1 FROM t JOIN t u ON t.a IN ('pragma_optimize', 'pragma_optimize')",
    "SELECT 1 FROM t, json_each('[]', '$') WHERE a IS DISTINCT FROM 'pragma_optimize'",
    "SELECT * FROM pragma_table_info('pragma_optimize'), (VALUES (1, 'pragma_optimize'))",
    "DELETE FROM t RETURNING a, 'pragma_optimize'",
    "CREATE TABLE u (a DEFAULT 'pragma_optimize')",
  ])('is a value from level 8 on - %s', (sql) => {
    expect(engineAt().failure([sql])).toBeUndefined()
    expect(engineAt(7).failure([sql], { featureLevel: 7 })?.message).toMatch(/^pragma_\w+ (is|must) not/)
  })

  it.each([
    "SELECT * FROM 'pragma_optimize'",
    "SELECT * FROM main.'pragma_optimize'",
    "SELECT 1 IN 'pragma_data_version'",
    "SELECT * FROM 'pragma_page_size'(512)",
    "SELECT 1 FROM (SELECT 1 AS data_version) NATURAL JOIN 'pragma_data_version'",
    "SELECT 1 FROM (SELECT 1 AS cache_size), 'pragma_cache_size' USING (cache_size)",
    "SELECT 1 FROM t JOIN t u ON t.a IN (1, 2), (('pragma_optimize'), t)",
    "SELECT 1 FROM t AS window JOIN (t, 'pragma_optimize')",
    "UPDATE t SET a = 1 FROM t u, 'pragma_optimize'",
    "CREATE VIEW v AS SELECT * FROM t, 'pragma_optimize'",
    "CREATE TABLE IF NOT EXISTS 'pragma_optimize' (a)",
    "ALTER TABLE t RENAME TO 'pragma_optimize'",
  ])('is still rejected as a table - %s', (sql) => {
    const db = engineAt()
    expect(db.failure(['INSERT INTO t VALUES (1, 2)', sql])?.message).toMatch(/^pragma_\w+ (is|must) not/)
    expect(db.rows('SELECT * FROM t')).toEqual([])
  })

  it.each(['fts4', 'fts5'])('is left to the authorizer as the content of %s', (module) => {
    const create = `CREATE VIRTUAL TABLE f USING ${module}(data_version, content='pragma_data_version')`
    const db = engineAt()
    expect(db.failure([create, 'INSERT INTO t SELECT data_version, 1 FROM f'])).toBeDefined()
    expect(db.rows('SELECT * FROM t')).toEqual([])
  })
})

describe('pragma_database_list', () => {
  const LIST = 'SELECT seq, name, file FROM pragma_database_list()'
  const ROWS = [
    [0, 'main', 'db'],
    [1, 'temp', ''],
  ]
  const VIEW = `CREATE VIEW v AS ${LIST}`

  it('has the same rows whatever the connection has done, also in views and triggers', () => {
    const [cold, warm] = [engineAt(), engineAt()]
    for (const db of [cold, warm]) {
      const trigger = 'CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO seen SELECT * FROM v; END'
      expect(db.failure([VIEW, 'CREATE TABLE seen (seq, name, file)', trigger])).toBeUndefined()
      if (db === warm) db.query('SELECT * FROM temp.sqlite_schema')
      db.execute('INSERT INTO t VALUES (1, 2)')
      for (const sql of [LIST, 'SELECT * FROM v', 'SELECT * FROM seen', 'PRAGMA database_list']) {
        expect(db.rows(sql)).toEqual(ROWS)
        expect(db.request(sql)).toMatchObject([{ values: ROWS }])
      }
      expect(db.request(`CREATE TEMP TABLE x (a); VACUUM; ${LIST}`)).toMatchObject([{ values: ROWS }])
    }
    expect(warm.digest()).toBe(cold.digest())
  })

  it('is rejected at level 7, also in an imported view, until the level is raised', () => {
    const db = engineAt(7)
    const step = { mode: 'load', step: 'commit', content: 'file', loadId: 'x'.repeat(16), offset: 0 } as const
    const command = { ...step, namespace: NAMESPACE, timeMs: 0, seed: 0, data: stockFile(VIEW) }
    db.engine.apply([{ index: 2, command, wantResults: true }])
    const old = { mode: 'request', featureLevel: 7 } as const
    for (const sql of [LIST, 'SELECT * FROM v'])
      expect(db.failure([sql], old)?.message).toBe('pragma_database_list is not supported')
    expect(db.apply(['PRAGMA database_list'], old)).toMatchObject([{ values: ROWS.slice(0, 1) }])
    db.engine.useFeatureLevel(HARMLESS_PRAGMAS_LEVEL)
    expect(db.request('SELECT * FROM v')).toMatchObject([{ values: ROWS }])
  })

  it('stays hidden from restricted callers', () => {
    expect(engineAt().failure([LIST], { mode: 'request', caller: ANNA })?.reason).toBe('denied')
  })
})

describe("PRAGMA foreign_keys in a request's transaction", () => {
  const REBUILD = `CREATE TABLE q (id INTEGER PRIMARY KEY, name); INSERT INTO q (id) SELECT id FROM p;
    DROP TABLE p; ALTER TABLE q RENAME TO p;`
  const [OFF, ON] = ['PRAGMA foreign_keys=OFF;', 'PRAGMA foreign_keys=ON;']
  const LATE = 'late-foreign-keys'

  function failureOf(statements: string[], foreignKeys: boolean, featureLevel = HARMLESS_PRAGMAS_LEVEL) {
    const db = engineAt(featureLevel, foreignKeys)
    db.execute(`CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
      INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)`)
    const failure = db.failure(statements, { transaction: true, featureLevel })
    expect(db.rows('SELECT * FROM c')).toEqual([[1]])
    expect(db.value('PRAGMA foreign_keys')).toBe(Number(foreignKeys))
    return failure?.reason
  }

  it.each([
    [[OFF + REBUILD + ON], false],
    [[`PRAGMA main.foreign_keys('No'); ${REBUILD} PRAGMA foreign_keys = 1`], false],
    [[OFF, REBUILD, ON], true],
    [[`${ON} CREATE TABLE u (a)`], true],
    [['CREATE TABLE u (a); /* not foreign_keys */ PRAGMA recursive_triggers = ON'], true],
  ])('is accepted from level 8 on - %j, keys %s', (statements, foreignKeys) => {
    expect(failureOf(statements, foreignKeys)).toBeUndefined()
    expect(failureOf(statements, foreignKeys, 7)).toBe(LATE)
  })

  it.each([
    [[OFF + REBUILD + ON], true],
    [[ON, OFF + REBUILD], false],
    [[OFF, ON, `PRAGMA foreign_keys = 256; ${REBUILD}`], true], // which SQLite reads as OFF
    [[`${ON} INSERT INTO c VALUES (9)`], false],
  ])('is rejected if the statements rely on it - %j, keys %s', (statements, foreignKeys) => {
    expect(failureOf(statements, foreignKeys)).toBe(LATE)
  })

  it('does not hide a missing semicolon', () => {
    expect(failureOf([`PRAGMA foreign_keys=OFF ${REBUILD}`], false)).toBe('syntax')
  })
})
