/** The automatic keys of a parent with orphans, and the name of a key that failed. */

import { describe, expect, test } from 'vitest'
import { createPrng } from '../../../src/base/index.ts'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { BatchEngine } from './batches/support.ts'
import { TestEngine, tag } from './support.ts'

const ON = 'PRAGMA debros_foreign_keys = ON'
const PARENT = 'CREATE TABLE p (id INTEGER PRIMARY KEY, a DEFAULT 0, UNIQUE (a, id))'
const INSERT = 'INSERT INTO p DEFAULT VALUES'
const rules = (table, read = '1') =>
  `INSERT INTO debros_rules VALUES ('${table}', 'read', '${read}'), ('${table}', 'insert', '1')`

function database(...statements) {
  const db = new BatchEngine()
  expect(db.execute(...statements, ON).filter(({ kind }) => kind === 'error')).toEqual([])
  return db
}

describe('the first automatic key', () => {
  const keys = (db) => db.rows('SELECT id FROM p ORDER BY id').join()
  const ORPHAN = 'CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED); INSERT INTO c VALUES (7)'

  test.for([
    '(p REFERENCES p)',
    '(p TEXT REFERENCES P (ID)); CREATE INDEX i ON c (p)',
    '(p INTEGER REFERENCES p); CREATE INDEX i ON c (p)',
    '(p REAL REFERENCES p); CREATE INDEX i ON c (p DESC)',
    '(p INTEGER REFERENCES p); CREATE INDEX i ON c (p) WHERE p < 10',
    '(x, p INTEGER PRIMARY KEY REFERENCES p) WITHOUT ROWID',
    '(x, p TEXT PRIMARY KEY REFERENCES p) WITHOUT ROWID',
    '(p INTEGER PRIMARY KEY REFERENCES p)',
    '(p, q AS (p) REFERENCES p)',
    '(p, a DEFAULT 0, FOREIGN KEY (a, p) REFERENCES p (a, id))',
  ])('is above the orphans in c %s', (child) => {
    const db = database(PARENT, `CREATE TABLE c ${child}`)
    const values = ['NULL', 9, "'10'", -3, 11.5, "'x'", "x'3939'", 2n ** 63n - 1n]
    db.execute('PRAGMA foreign_keys = OFF', ...values.map((value) => `INSERT INTO c (p) VALUES (${value})`))
    db.execute(INSERT, INSERT)
    expect(keys(db)).toBe('11,12')
  })

  test.for([
    'INSERT INTO p VALUES (NULL, 0)',
    'INSERT INTO p SELECT NULL, 0',
    'CREATE TABLE t (a); CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO p (a) VALUES (0); END; INSERT INTO t VALUES (0)',
    `DROP TABLE p; CREATE TABLE p (id INTEGER PRIMARY KEY AUTOINCREMENT); ${INSERT}`,
  ])('is above those of all children in %s', (sql) => {
    const db = database(PARENT, ORPHAN, 'CREATE TABLE d (x REFERENCES p); INSERT INTO d VALUES (3)')
    db.execute(sql)
    expect(keys(db)).toBe('8')
  })

  test('is above orphans that the caller cannot see', () => {
    const db = database(PARENT, ORPHAN, rules('p'))
    db.apply([INSERT], { caller: { id: 'bob' } })
    expect(keys(db)).toBe('8')
  })

  test('is 1 for a child that waits for a recreated parent, in that transaction only', () => {
    const db = database(PARENT, ORPHAN, 'DELETE FROM c')
    db.apply(['DROP TABLE p', PARENT, 'INSERT INTO c VALUES (1)', INSERT], { transaction: true })
    expect(keys(db)).toBe('1')
    db.execute('DROP TABLE p', PARENT, INSERT)
    expect(keys(db)).toBe('2')
  })

  test('is 1 for a waiting child, with keys off, and at level 6', () => {
    const [waiting, off] = [database(PARENT, ORPHAN), database(PARENT, ORPHAN)]
    waiting.apply(['INSERT INTO c VALUES (1)', INSERT], { transaction: true })
    off.execute('PRAGMA foreign_keys = OFF', INSERT)
    const old = new TestEngine({}, { binary: compileByLevel() })
    old.engine.useFeatureLevel(6)
    for (const sql of [PARENT, ORPHAN, ON, INSERT]) old.apply([sql], { featureLevel: 6 })
    expect([waiting, off, old].map(keys)).toEqual(['1', '1', '1'])
  })
})

describe("an unrestricted caller's automatic key", () => {
  test('skips the orphans of a table without an index from when a rule reads their key', () => {
    const db = database(
      PARENT,
      'CREATE TABLE c (p REFERENCES p)',
      INSERT,
      'INSERT INTO c VALUES (2), (3)',
      rules('p'),
    )
    db.execute(INSERT)
    db.execute(rules('c', 'p > 0'))
    db.execute(INSERT)
    expect(db.rows('SELECT id FROM p ORDER BY id').join()).toBe('1,2,4')
  })

  test('skips orphans in its own table', () => {
    const table = 'CREATE TABLE t (id INTEGER PRIMARY KEY, up REFERENCES t)'
    const db = database(table, 'INSERT INTO t VALUES (1, 2)', rules('t', 'up > 0'))
    db.execute('INSERT INTO t DEFAULT VALUES')
    expect(db.rows('SELECT id FROM t').join()).toBe('1,3')
  })

  const CHILD = 'CREATE TABLE c (p REFERENCES p, x)'
  const VIEW = 'CREATE VIEW v AS SELECT * FROM c'
  const TRIGGER = 'CREATE TRIGGER r AFTER DELETE ON c BEGIN SELECT 1; END'

  test.for([
    [2, CHILD, rules('c')],
    [2, 'CREATE TABLE c (p INTEGER REFERENCES p); CREATE INDEX i ON c (p)', rules('c')],
    [2, CHILD, "INSERT INTO debros_rules VALUES ('c', 'insert', 'p > 0')"],
    [2, CHILD, rules('p', 'p.a = 0')],
    [2, CHILD, VIEW, TRIGGER, rules('c')],
    [2, 'CREATE TABLE c (x REFERENCES p, p REFERENCES p, y REFERENCES p)', rules('c', 'x = y')],
    [3, 'CREATE TABLE c (x REFERENCES p, p REFERENCES p, y REFERENCES p)', rules('c', 'p > 0')],
    [3, CHILD, "INSERT INTO debros_rules VALUES ('C', 'delete', 'P > 0')"],
    [3, CHILD, VIEW, rules('p', 'id IN (SELECT x FROM v)')],
    [3, 'CREATE TABLE c (p INTEGER PRIMARY KEY REFERENCES p)', rules('c', 'rowid > 0')],
    [3, 'CREATE TABLE c (p REFERENCES p, x AS (p))', rules('c', 'x > 0')],
  ])('is %i beside the orphan 2, after %s; %s', ([key, ...schema]) => {
    const db = database(PARENT, INSERT, ...schema, 'INSERT INTO c (p) VALUES (2)')
    db.execute(INSERT)
    expect(db.rows('SELECT max(id) FROM p').join()).toBe(`${key}`)
  })
})

describe.for([
  ['the server', {}],
  ['a restricted caller', { caller: { id: 'bob' } }],
])('the automatic keys of %s', ([, options]) => {
  const keys = (db) => db.rows('SELECT id FROM p ORDER BY id').join()
  const HUGE = 4n * 10n ** 18n

  test.for([
    '(p REFERENCES p)',
    '(p REFERENCES p); CREATE INDEX i ON c (p)',
    '(p REFERENCES p); CREATE INDEX i ON c (p DESC)',
    '(p TEXT REFERENCES p); CREATE INDEX i ON c (p)',
    '(p INTEGER REFERENCES p); CREATE INDEX i ON c (p)',
    '(p REAL REFERENCES p); CREATE INDEX i ON c (p DESC)',
    '(p INTEGER PRIMARY KEY REFERENCES p)',
    '(x, p INTEGER PRIMARY KEY REFERENCES p) WITHOUT ROWID',
  ])('skip only the keys that orphans use in c %s', (child) => {
    for (const setting of ['ON', 'OFF']) {
      const db = database(
        `${PARENT}; ${INSERT}; CREATE TABLE c ${child}`,
        `INSERT INTO c (p) VALUES (-1), (2), ('4'), (7.0), (10), (1000), (${HUGE})`,
        'CREATE TABLE d (p INTEGER PRIMARY KEY REFERENCES p); INSERT INTO d VALUES (3), (8), (12)',
        `CREATE TABLE t (a); CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO p (a) VALUES (0); END`,
        ...['p', 't'].map((table) => rules(table)),
        ...['c', 'd'].map((table) => rules(table, 'p > 0')),
      )
      db.execute(`PRAGMA debros_foreign_keys = ${setting}`)
      db.apply(['INSERT INTO p (a) VALUES (0), (0), (0)', 'INSERT INTO t VALUES (0), (0)'], options)
      expect(keys(db)).toBe('1,5,6,9,11,13')
    }
  })

  test.for([
    ['OFF', 1000],
    ['ON', HUGE],
  ])('start at 1 in an empty table with keys %s, despite the orphan %s', ([setting, orphan]) => {
    const child = `CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES (${orphan})`
    const db = database(PARENT, child, rules('p'), rules('c', 'p > 0'))
    db.execute(`PRAGMA debros_foreign_keys = ${setting}`)
    db.apply([INSERT], options)
    expect(keys(db)).toBe('1')
  })
})

describe('a failed foreign key', () => {
  const family = () =>
    database(
      PARENT,
      `CREATE TABLE c (gone REFERENCES p ON DELETE CASCADE, plain REFERENCES p, strict REFERENCES p ON DELETE RESTRICT,
        early REFERENCES p DEFERRABLE INITIALLY DEFERRED, late REFERENCES p DEFERRABLE INITIALLY DEFERRED,
        x, y CHECK (y <> 0), FOREIGN KEY (x, y) REFERENCES p (a, id))`,
      'INSERT INTO p (id) VALUES (1), (2); INSERT INTO c (gone, plain, strict) VALUES (1, NULL, NULL), (NULL, 1, 2)',
    )
  const add = (column, key = 9) => `INSERT INTO c (${column}) VALUES (${key})`

  test.for([
    ['plain', [add('plain')]],
    ['x, y', ['INSERT INTO c (x, y) VALUES (0, 1), (1, 1)']],
    ['plain', ['DELETE FROM p WHERE id = 1']],
    ['strict', ['DELETE FROM p WHERE id = 2']],
    ['plain', ['UPDATE c SET plain = 9 RETURNING *']],
    ['late', [add('late')]],
    ['late', ['BEGIN', add('early', 8), add('late'), 'INSERT INTO p (id) VALUES (8)', 'COMMIT', 'ROLLBACK']],
    ['late', ['BEGIN', add('late'), 'SAVEPOINT s', add('early'), 'ROLLBACK TO s', 'COMMIT', 'ROLLBACK']],
    ['late', ['BEGIN', add('late'), 'INSERT INTO c (early, y) VALUES (9, 1), (9, 0)', 'COMMIT', 'ROLLBACK']],
    ['plain', ['BEGIN', add('early'), 'UPDATE c SET plain = 9', 'ROLLBACK']],
    ['plain', ['BEGIN', 'PRAGMA defer_foreign_keys = ON', add('plain'), 'COMMIT', 'ROLLBACK']],
  ])('is (%s) after %j', ([columns, statements]) => {
    const db = family()
    db.execute(add('gone'))
    expect(db.batch(statements).results.findLast(({ kind }) => kind === 'error')).toMatchObject({
      message: 'FOREIGN KEY constraint failed',
      details: { foreignKey: `c (${columns}) REFERENCES p` },
    })
  })

  test('is named at the commit of a request, and to its retry', () => {
    const db = family()
    for (const _ of [1, 2]) {
      const failure = db.failure([add('late')], { transaction: true, request: tag('once') })
      expect(failure.foreignKey).toBe('c (late) REFERENCES p')
    }
  })

  test('has a name of limited length', () => {
    const db = database(PARENT, `CREATE TABLE c (${'x'.repeat(10_000)} REFERENCES p)`)
    expect(db.failure(['INSERT INTO c VALUES (1)']).foreignKey).toHaveLength(255)
  })

  test('is not named to a restricted caller', () => {
    const db = family()
    db.execute(rules('c'))
    for (const column of ['plain', 'late'])
      expect(db.failure([add(column)], { caller: { id: 'bob' } })).toEqual({
        message: 'FOREIGN KEY constraint failed',
        extendedCode: 787,
        keptChanges: false,
      })
  })
})

describe.for([
  '(id INTEGER PRIMARY KEY, p KEY)',
  '(id INTEGER PRIMARY KEY, p INTEGER KEY); CREATE INDEX i ON c (p)',
  '(x, id TEXT PRIMARY KEY, p TEXT KEY) WITHOUT ROWID; CREATE INDEX i ON c (p)',
  '(p INTEGER KEY, id REAL PRIMARY KEY) WITHOUT ROWID',
])('a restricted caller, with an orphan in c %s', (child) => {
  const allow = (table, read = '1') =>
    `INSERT INTO debros_rules VALUES ('${table}', 'read', '${read}'), ('${table}', 'insert', '1'), ('${table}', 'update', '1'), ('${table}', 'delete', '1')`
  const start = (key = '', access = allow('c', 'p IN (SELECT id FROM p)')) =>
    database(
      PARENT,
      `CREATE TABLE c ${child.replace(/(?<!PRIMARY) KEY/, ` REFERENCES p ${key}`)}`,
      `${INSERT}; INSERT INTO c (id, p) VALUES (1, 1), (2, 2)`,
      allow('p'),
      access,
    )
  const run = (db, ...statements) =>
    JSON.stringify(db.apply(statements, { caller: { id: 'bob' }, transaction: true }), (_, value) =>
      typeof value === 'bigint' ? 0 : value,
    )
  const ADOPT = 'INSERT INTO p VALUES (2, 0)'
  const DEFERRED = 'DEFERRABLE INITIALLY DEFERRED'

  test.for([
    ['', ADOPT],
    ['', "INSERT OR IGNORE INTO p VALUES (5, 0), ('2', 0)"],
    ['ON UPDATE CASCADE', 'UPDATE p SET id = 2'],
    ['ON UPDATE CASCADE', 'INSERT INTO p VALUES (1, 1) ON CONFLICT DO UPDATE SET id = 2'],
    ['', 'UPDATE p SET id = 2'],
    [DEFERRED, 'INSERT INTO c (id, p) VALUES (3, 9)', ADOPT],
    [DEFERRED, 'INSERT INTO c (id, p) VALUES (3, 9)', INSERT],
    [DEFERRED, 'INSERT INTO c (id, p) VALUES (3, 2)', ADOPT],
  ])('cannot adopt it: %s %s', ([key, ...statements]) => {
    const db = start(key)
    expect(run(db, ...statements)).toContain('deleted parent')
    expect(db.rows('SELECT id FROM p').join()).toBe('1')
  })

  test.for([
    ['', INSERT, INSERT],
    ['', 'UPDATE p SET id = id'],
    [DEFERRED, 'UPDATE c SET p = 1', 'DELETE FROM p', 'INSERT INTO p VALUES (1, 0)'],
    ['ON UPDATE CASCADE', 'UPDATE p SET id = id', 'UPDATE p SET id = 7'],
    [DEFERRED, 'DELETE FROM p', 'INSERT INTO p VALUES (1, 0)'],
    [DEFERRED, 'INSERT INTO c (id, p) VALUES (3, 9), (4, 9)', 'INSERT INTO p VALUES (9, 0)'],
  ])('can still write: %s %s', ([key, ...statements]) => {
    const db = start(key)
    expect(run(db, ...statements)).not.toContain('error')
    expect(db.rows('PRAGMA foreign_key_check')).toHaveLength(1)
  })

  test('cannot adopt it through a view or a rule of another table', () => {
    const view = 'CREATE VIEW v AS WITH w AS (SELECT p FROM c) SELECT a FROM p JOIN w ON w.p = id'
    for (const access of [
      `${view}; INSERT INTO debros_rules VALUES ('v', 'read', 'a = 0')`,
      "CREATE VIRTUAL TABLE f USING fts5 (p, content=c); CREATE VIEW v AS SELECT p FROM f; INSERT INTO debros_rules VALUES ('v', 'read', 'p > 0')",
      `CREATE TABLE d (x); ${allow('d', 'x IN (SELECT C.id FROM C JOIN p ON p.id = C.p)')}`,
    ])
      expect(run(start('', access), ADOPT)).toContain('deleted parent')
  })

  test.for(['INSERT INTO p SELECT * FROM d', `UPDATE c SET p = p; ${ADOPT}`])(
    'nor through the trigger %s',
    (body) => {
      const db = start(DEFERRED)
      db.execute(
        PARENT.replace(' p ', ' d '),
        allow('d'),
        `CREATE TRIGGER t AFTER INSERT ON d BEGIN ${body}; END`,
      )
      expect(run(db, 'INSERT INTO d VALUES (2, 0)')).toContain('deleted parent')
    },
  )

  test.for(['', 'WITHOUT ROWID'])('can save a row that is its own parent %s', (kind) => {
    const db = start()
    db.execute(`CREATE TABLE s (id TEXT PRIMARY KEY, p TEXT REFERENCES s) ${kind}`, allow('s', 'p NOTNULL'))
    const rows = "INSERT INTO s VALUES ('b', 'a'), ('a', NULL), ('c', 'c')"
    expect(run(db, rows, 'UPDATE s SET id = id', 'UPDATE s SET id = id, p = p')).not.toContain('error')
  })

  test.for(['', DEFERRED, `ON DELETE SET NULL ON UPDATE CASCADE ${DEFERRED}`])(
    'is denied nothing else in random transactions: %s',
    (key) => {
      const prng = createPrng(1)
      const [guarded, free] = [start(key, allow('c', 'p IS NOT 2')), start(key, allow('c', 'id <> 2'))]
      const id = () => prng.pick([1, 3, 4, 5])
      const statement = () =>
        prng.pick([
          `INSERT OR IGNORE INTO p VALUES (${id()}, 0), (${id()}, 0)`,
          `REPLACE INTO p VALUES (${id()}, 0)`,
          `UPDATE p SET id = ${id()} WHERE id = ${id()}`,
          `DELETE FROM p WHERE id = ${id()}`,
          `REPLACE INTO c (id, p) VALUES (${id()}, ${id()})`,
          `UPDATE c SET p = ${id()} WHERE id = ${id()}`,
          `DELETE FROM c WHERE id = ${id()}`,
        ])
      for (let i = 0; i < 60; i++) {
        const statements = Array.from({ length: 4 }, statement)
        expect(run(guarded, ...statements, ADOPT)).toContain('error')
        run(free, ...statements, 'SELECT nothing')
        expect(run(guarded, ...statements), statements.join('; ')).toBe(run(free, ...statements))
      }
    },
  )

  describe('while keys are off', () => {
    const startOff = (...args) => {
      const db = start(...args)
      db.execute('PRAGMA debros_foreign_keys = OFF')
      return db
    }
    const children = (db) => db.rows('SELECT p + 0 FROM c ORDER BY 1').join()

    test.for([
      [ADOPT],
      ["INSERT OR IGNORE INTO p VALUES (5, 0), ('2', 0)"],
      ['REPLACE INTO p VALUES (2, 0)'],
      ['UPDATE p SET id = 2'],
      ['UPDATE p SET rowid = 2'],
      ['INSERT INTO p VALUES (1, 1) ON CONFLICT DO UPDATE SET id = 2'],
      ['INSERT INTO c (id, p) VALUES (3, 2)', ADOPT],
    ])('cannot adopt it: %s', (statements) => {
      const db = startOff()
      const failure = db.failure(statements, { caller: { id: 'bob' }, transaction: true })
      expect(failure).toMatchObject({ extendedCode: 787, message: expect.stringContaining('deleted parent') })
      expect(db.rows('SELECT id FROM p').join()).toBe('1')
    })

    test('gets an automatic key above it, and above the children of a parent that was just deleted', () => {
      const db = startOff()
      expect(
        run(db, INSERT, 'INSERT INTO c (id, p) VALUES (3, 3)', 'DELETE FROM p WHERE id = 3'),
      ).not.toContain('error')
      expect(run(db, INSERT)).not.toContain('error')
      expect(db.rows('SELECT id FROM p ORDER BY id').join()).toBe('1,4')
      expect(run(db, 'INSERT INTO p VALUES (3, 0)')).toContain('deleted parent')
    })

    test.for([
      ['1,2', 'REPLACE INTO p VALUES (1, 5)'],
      ['1,2', 'REPLACE INTO p VALUES (1, 0)'],
      ['1,2', 'UPDATE p SET id = id', 'UPDATE p SET id = 7', 'UPDATE p SET id = 1'],
      ['1,2', 'DELETE FROM p', 'INSERT INTO p VALUES (1, 0)'],
      ['1,2,9', 'INSERT INTO c (id, p) VALUES (3, 9)'],
      ['1,2,9', 'INSERT INTO c (id, p) VALUES (3, 9)', 'INSERT INTO p VALUES (9, 0)'],
      ['2,9', 'UPDATE c SET p = 9', 'INSERT INTO p VALUES (9, 0)'],
    ])('meets no action and no other check: %s after %s', ([left, ...statements]) => {
      const db = startOff('ON DELETE CASCADE ON UPDATE RESTRICT')
      expect(run(db, ...statements)).not.toContain('error')
      expect(children(db)).toBe(left)
    })

    test('cannot adopt it after overwriting it and taking that back', () => {
      const db = startOff()
      const overwrite = 'REPLACE INTO c (id, p) VALUES (2, 2)'
      db.execute("UPDATE debros_rules SET allow = '1' WHERE on_table = 'c' AND action <> 'read'")
      const steps = ['BEGIN', 'SAVEPOINT s', overwrite, 'ROLLBACK TO s', ADOPT, 'COMMIT']
      const { results } = db.batch(steps, { caller: { id: 'bob' } })
      expect(results[4]).toMatchObject({ code: 'SQLITE_CONSTRAINT', details: { extendedCode: 787 } })
    })

    test('is not troubled by a key without a parent table, or without a unique index', () => {
      const db = startOff()
      db.execute('CREATE TABLE d (x REFERENCES missing, y REFERENCES p (a))', allow('d', 'x = y'))
      const writes = [
        'INSERT INTO d VALUES (1, 1)',
        INSERT,
        'UPDATE p SET a = 1',
        'UPDATE d SET x = 2, y = 2',
      ]
      expect(run(db, ...writes, 'DELETE FROM p', 'DELETE FROM d')).not.toContain('error')
    })

    test('gets the keys of SQLite if no rule reads them, and at level 8', () => {
      const old = new TestEngine({}, { binary: compileByLevel() })
      old.engine.useFeatureLevel(8)
      const access = [allow('p'), allow('c', 'p IN (SELECT id FROM p)')]
      old.execute(PARENT, INSERT, 'CREATE TABLE c (p REFERENCES p); INSERT INTO c VALUES (2)', ...access)
      for (const db of [startOff('', allow('c')), old]) {
        expect(run(db, INSERT)).not.toContain('error')
        expect(db.rows('SELECT id FROM p ORDER BY id').join()).toBe('1,2')
      }
    })
  })

  test.for(['ON', 'OFF'])('does not get it through an automatic key of the server, with keys %s', (keys) => {
    const added = (db) => {
      db.execute(`PRAGMA debros_foreign_keys = ${keys}`)
      db.execute(INSERT)
      return db.rows('SELECT max(id) FROM p').join()
    }
    const view = `CREATE VIEW v AS SELECT * FROM c; ${allow('v')}`
    const other = `CREATE TABLE d (x); ${allow('d', 'x IN (SELECT id FROM c)')}`
    expect([start(), start('', view), start('', other)].map(added)).toEqual(['3', '3', '3'])
    expect(added(start('', 'DROP TABLE debros_rules'))).toBe('2')
    const asked = start()
    asked.execute(`PRAGMA debros_foreign_keys = ${keys}`)
    expect(asked.execute(ADOPT)).toMatchObject([{ kind: 'write' }])
  })

  test('pays nothing for a key that no rule reads', () => {
    expect(run(start('', allow('c')), ADOPT)).not.toContain('error')
  })
})
