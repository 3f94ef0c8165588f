/** Row-level security: what restricted callers see and change. */
import { describe, expect, test } from 'vitest'
import { BlockFile } from '../../../../src/sql/pages/block-file.ts'
import { CREATE_RULES_TABLE } from '../../../../src/sql/row-security/rules-table.ts'
import { SessionFactory } from '../../../../src/sql/session/session.ts'
import { NOTHING_STICKY } from '../../../../src/sql/sqlite/connection.ts'
import { AnalysisCache } from '../../../../src/sql/text/analysis-cache.ts'
import { ANNA, BERT, owner, read, rule, use, withNotes, write } from '../rules-support.ts'
import { type ApplyOptions, binary, stmt, TestEngine } from '../support.ts'

withNotes()

describe('reading', () => {
  test('shows the rows that the rule allows, wherever they are asked for', () => {
    expect(read(ANNA, 'SELECT id, text FROM notes')).toEqual([
      [1, 'a1'],
      [3, 'a3'],
    ])
    expect(read(BERT, 'SELECT id FROM notes WHERE id IN (1, 2)')).toEqual([[2]])
    expect(read(ANNA, 'SELECT count(*) FROM notes')).toEqual([[2]])
    expect(read(ANNA, 'SELECT a.id, b.id FROM notes a JOIN notes b ON a.id < b.id')).toEqual([[1, 3]])
    expect(read(ANNA, 'WITH notes2 AS (SELECT * FROM notes) SELECT count(*) FROM notes2')).toEqual([[2]])
    expect(read(ANNA, 'SELECT (SELECT max(text) FROM notes)')).toEqual([['a3']])
    expect(read({ id: 'carl' }, 'SELECT * FROM notes')).toEqual([])
  })

  test('tells who the caller is', () => {
    expect(read(ANNA, "SELECT caller(), claim('role'), claim('level'), claim('x')")).toEqual([
      ['anna', 'clerk', 3, null],
    ])
    expect(owner("SELECT caller(), claim('role')")).toEqual([[null, null]])
  })

  test('is impossible without a rule', () => {
    expect(read(ANNA, 'SELECT * FROM secrets')).toBe('no rule allows callers to read rows of secrets')
    expect(read(ANNA, 'SELECT count(*) FROM secrets')).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT 1 FROM secrets')).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT * FROM debros_rules')).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT * FROM sqlite_schema')).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT count(*) FROM sqlite_master')).toMatch(/no rule/)
    expect(read(ANNA, "SELECT * FROM pragma_table_info('notes')")).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT * FROM dbstat')).toMatch(/no rule/)
  })
})

describe('writing', () => {
  test('adds, changes and removes only what the rules allow', () => {
    expect(
      write(ANNA, "INSERT INTO notes (owner, text) VALUES (caller(), 'new') RETURNING id, state"),
    ).toEqual([[5, 'open']])
    expect(write(ANNA, "INSERT INTO notes (owner, text) VALUES ('bert', 'x')")).toBe(
      'the rules of notes do not allow this row',
    )
    expect(write(ANNA, "UPDATE notes SET text = 'changed'")).toBe(3)
    expect(write(ANNA, "UPDATE notes SET text = 'changed' WHERE id = 2")).toBe(0)
    expect(write(ANNA, "UPDATE notes SET text = 'both' WHERE id IN (1, 2) RETURNING id")).toEqual([[1]])
    expect(write(ANNA, 'DELETE FROM notes WHERE id < 4 RETURNING id')).toEqual([[1], [3]])
    expect(owner('SELECT id, text FROM notes')).toEqual([
      [2, 'b2'],
      [4, 'b4'],
      [5, 'changed'],
    ])
  })

  test('a row cannot be given away, nor changed once its state forbids it', () => {
    expect(write(ANNA, "UPDATE notes SET owner = 'bert' WHERE id = 1")).toBe(
      'the rules of notes do not allow this change',
    )
    expect(owner("UPDATE notes SET state = 'closed' WHERE id = 1")).toBe(1)
    expect(write(ANNA, "UPDATE notes SET text = '' WHERE id = 1")).toBe(0)
  })

  test('a row with the key of a hidden one is refused, whatever the statement does about conflicts', () => {
    const taken = 'the rules of notes hide or protect a row with the same key'
    expect(write(ANNA, "REPLACE INTO notes (id, owner) VALUES (2, 'anna')")).toBe(taken)
    expect(write(ANNA, "INSERT OR REPLACE INTO notes (id, owner) VALUES (2, 'anna')")).toBe(taken)
    const upsert = (id: number, more = ''): string =>
      `INSERT INTO notes (id, owner) VALUES (${id}, 'anna') ON CONFLICT (id) DO UPDATE SET text = 'up'${more}`
    expect(write(ANNA, upsert(2))).toBe(taken)
    expect(write(ANNA, upsert(2, " WHERE notes.text = 'no'"))).toBe(taken)
    expect(write(ANNA, upsert(1))).toBe(1)
    expect(write(ANNA, "REPLACE INTO notes (id, owner, text) VALUES (3, 'anna', 'r')")).toBe(1)
    expect(write(ANNA, "INSERT INTO notes (id, owner) VALUES (2, 'anna')")).toBe(
      'UNIQUE constraint failed: notes.id',
    )
    expect(owner('SELECT id, owner, text FROM notes')).toEqual([
      [1, 'anna', 'up'],
      [2, 'bert', 'b2'],
      [3, 'anna', 'r'],
      [4, 'bert', 'b4'],
    ])
  })

  test('needs a rule', () => {
    expect(write(ANNA, 'INSERT INTO secrets VALUES (1)')).toBe(
      'no rule allows callers to insert rows of secrets',
    )
    expect(write(ANNA, 'DELETE FROM secrets')).toMatch(/no rule/)
    expect(write(ANNA, 'UPDATE secrets SET a = 1')).toMatch(/no rule/)
    expect(write(ANNA, 'INSERT INTO notes (owner, text) SELECT caller(), a FROM secrets')).toMatch(/no rule/)
    expect(write(ANNA, 'INSERT INTO debros_rules VALUES (1, 2, 3)')).toMatch(/no rule/)
  })

  test("the owner's triggers and the counters of others do what they always do", () => {
    owner(
      'CREATE TABLE log (who, what)',
      "CREATE TRIGGER logged AFTER INSERT ON notes BEGIN INSERT INTO log VALUES (caller(), NEW.id); UPDATE notes SET text = text || '!' WHERE id = 2; END",
      'INSERT INTO secrets VALUES (2)',
    )
    const before = owner('SELECT total_changes(), last_insert_rowid()')
    expect(
      write(ANNA, "INSERT INTO notes (owner) VALUES ('anna')", 'SELECT total_changes(), last_insert_rowid()'),
    ).toEqual([1, [[3, 5]]])
    expect(owner('SELECT total_changes(), last_insert_rowid()')).toEqual(before)
    expect(owner('SELECT * FROM log', 'SELECT text FROM notes WHERE id = 2')).toEqual([
      [['anna', 5]],
      [['b2!']],
    ])
  })
})

describe('what belongs to the owner of the database works for callers, too', () => {
  test('full-text indexes that triggers fill, numbers that are never used again, and defaults', () => {
    owner(
      'CREATE TABLE posts (id INTEGER PRIMARY KEY AUTOINCREMENT, owner DEFAULT (caller()), text)',
      'CREATE VIRTUAL TABLE found USING fts5(text, content=posts, content_rowid=id)',
      'CREATE TRIGGER added AFTER INSERT ON posts BEGIN INSERT INTO found (rowid, text) VALUES (NEW.id, NEW.text); END',
      rule('posts', 'read', 'owner = caller()'),
      rule('posts', 'insert', 'owner = caller()'),
    )
    expect(write(ANNA, "INSERT INTO posts (text) VALUES ('tulips'), ('roses')")).toBe(2)
    expect(write(BERT, "INSERT INTO posts (text) VALUES ('tulips') RETURNING id, owner")).toEqual([
      [3, 'bert'],
    ])
    expect(owner("SELECT rowid FROM found WHERE found MATCH 'tulips'")).toEqual([[1], [3]])
    expect(read(ANNA, "SELECT rowid FROM found WHERE found MATCH 'tulips'")).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT * FROM found_data')).toMatch(/no rule/)
    expect(read(ANNA, 'SELECT count(*) FROM found_content')).toMatch(/no rule|no such table/)
  })

  test('foreign keys', () => {
    use(new TestEngine({ foreignKeys: true }))
    owner(
      'CREATE TABLE lists (id INTEGER PRIMARY KEY, owner)',
      'CREATE TABLE items (id INTEGER PRIMARY KEY, list REFERENCES lists (id) ON DELETE CASCADE ON UPDATE CASCADE, owner)',
      "INSERT INTO lists VALUES (1, 'anna'), (2, 'bert')",
      "INSERT INTO items VALUES (1, 1, 'anna'), (2, 1, 'bert'), (3, 2, 'bert')",
      ...['read', 'insert', 'update', 'delete'].flatMap((action) => [
        rule('lists', action, 'owner = caller()'),
      ]),
      rule('items', 'read', 'owner = caller()'),
    )
    expect(write(ANNA, 'UPDATE lists SET id = 10 WHERE id = 1')).toBe(1)
    expect(owner('SELECT id, list FROM items')).toEqual([
      [1, 10],
      [2, 10],
      [3, 2],
    ])
    expect(write(ANNA, 'DELETE FROM lists')).toBe(1)
    expect(owner('SELECT id, list FROM items')).toEqual([[3, 2]])
    expect(write(ANNA, 'DELETE FROM items')).toMatch(/no rule/)
  })

  test('tables that were changed or dropped meanwhile', () => {
    expect(read(ANNA, 'SELECT count(*) FROM notes')).toEqual([[2]])
    owner('ALTER TABLE notes RENAME COLUMN owner TO person')
    expect(read(ANNA, 'SELECT count(*) FROM notes')).toEqual([[2]])
    owner('DROP TABLE notes')
    expect(read(ANNA, 'SELECT count(*) FROM notes')).toBe('no such table: notes')
    owner('DROP TABLE debros_rules')
    expect(read(ANNA, 'SELECT count(*) FROM secrets')).toMatch(/no rule/)
  })
})

describe('rules', () => {
  test('a wrong one is refused when it is written, with everything else of its request', () => {
    const wrongs = {
      'ownr = caller()': 'no such column: ownr',
      'owner = ': 'near ";": syntax error',
      '1) OR (1': 'near ")": syntax error',
      '1; DROP TABLE notes': 'it must be one expression',
      '1 UNION SELECT 1': 'it must be one expression',
      '1\0 AND 0': 'unrecognized token',
      '"b" = 1': 'no such column',
      'new.a': 'no such column: new.a',
      'count(*) > 0': 'misuse of aggregate',
      'a IN (SELECT 1, 2)': 'sub-select returns 2 columns',
      'owner = ?': 'it must not have placeholders',
      '': 'near ";": syntax error',
      "'": 'unrecognized token',
      'EXISTS (SELECT 1 FROM nowhere)': 'no such table: main.nowhere',
    }
    for (const [allow, why] of Object.entries(wrongs)) {
      const answer = owner('INSERT INTO secrets VALUES (7)', rule('secrets', 'read', allow))
      expect(answer, allow).toContain(`the rule for read on secrets is wrong: ${why}`)
    }
    expect(owner(rule('nowhere', 'read', '1'))).toMatch(/there is no table nowhere/)
    expect(owner(rule('debros_rules', 'read', '1'))).toMatch(/must stay closed/)
    expect(owner(rule('secrets', 'look', '1'))).toMatch(/CHECK constraint failed/)
    expect(owner('SELECT count(*) FROM secrets', 'SELECT count(*) FROM debros_rules')).toEqual([[[1]], [[4]]])
  })

  test('can be written in one text with the tables', () => {
    use(new TestEngine())
    const text = `CREATE TABLE notes (owner); INSERT INTO notes VALUES ('anna'), ('bert');
      INSERT INTO debros_rules (on_table, action, allow) VALUES ('notes', 'read', 'owner = caller()')`
    expect(owner(text)).toBeTypeOf('number')
    expect(read(ANNA, 'SELECT * FROM notes')).toEqual([['anna']])
    use(new TestEngine())
    expect(owner(`${CREATE_RULES_TABLE}; ${text}`)).toBeTypeOf('number')
    expect(read(ANNA, 'SELECT * FROM notes')).toEqual([['anna']])
  })

  test('see all rows of other tables, whatever their form', () => {
    owner(
      'CREATE TABLE shares (note, person)',
      "INSERT INTO shares VALUES (2, 'anna')",
      rule('shares', 'read', '0'),
    )
    for (const allow of [
      'EXISTS (SELECT 1 FROM shares WHERE note = notes.id AND person = caller())',
      'id IN (SELECT note FROM (SELECT * FROM shares), (shares JOIN "shares" AS s USING (note)) WHERE s.person IS NOT DISTINCT FROM caller())',
      '(id, caller()) IN shares',
      "id IN (SELECT s.note FROM main.shares s, json_each('[1]') j, shares WHERE s.person = caller())",
      'id IN (SELECT n.id FROM notes n LEFT JOIN shares ON note = n.id AND coalesce(person, 1) = caller() WHERE note IS NOT NULL)',
    ]) {
      owner(stmt("UPDATE debros_rules SET allow = ? WHERE on_table = 'notes' AND action = 'read'", [allow]))
      expect(read(ANNA, 'SELECT id FROM notes'), allow).toEqual([[2]])
    }
  })
})

describe('what must not work', () => {
  test('errors say nothing of hidden rows', () => {
    const leaks = [
      "json_extract('{}', text)",
      "json('x')",
      'abs(-9223372036854775807 - 1)',
      "text -> 'x'",
      'zeroblob(1e10)',
    ]
    for (const leak of leaks.map((fails) => `CASE WHEN text > 'b' THEN ${fails} END`)) {
      for (const sql of [
        `SELECT count(*) FROM notes WHERE ${leak}`,
        `SELECT count(*) FROM notes WHERE id = 2 AND ${leak}`,
        `SELECT count(*) FROM notes WHERE text > '' AND ${leak} ORDER BY text`,
        `SELECT count(*) FROM notes a JOIN notes b ON a.id = 2 OR ${leak.replaceAll('text', 'a.text')} = b.id`,
        `WITH x AS (SELECT ${leak} AS y FROM notes) SELECT count(*) FROM x WHERE y`,
        `SELECT count(*) FROM (SELECT text FROM notes LIMIT 9) WHERE ${leak}`,
        `SELECT count(*) FROM (SELECT 1) WHERE EXISTS (SELECT text FROM notes GROUP BY text HAVING ${leak})`,
        `SELECT count(*) - count(*) FROM notes GROUP BY text > 'b' HAVING text < 'b' OR ${leak} LIMIT 1`,
      ]) {
        expect(read(ANNA, sql), sql).toEqual([[0]])
      }
      expect(write(ANNA, `UPDATE notes SET state = state WHERE ${leak}`), leak).toBe(0)
      expect(write(ANNA, `DELETE FROM notes WHERE ${leak}`), leak).toBe(0)
      expect(write(ANNA, `UPDATE notes SET text = ifnull(${leak}, text) WHERE id > 1`), leak).toBe(1)
      expect(owner("UPDATE notes SET state = 'open'")).toBe(4)
    }
    // SQLite makes conditions for groups conditions for rows where it can.
    expect(
      read(ANNA, "SELECT text FROM notes GROUP BY text HAVING CASE WHEN text > 'b' THEN json('x') END"),
    ).toEqual([])
    expect(read(ANNA, "SELECT json_extract('{}', text) FROM notes WHERE id = 1")).toMatch(/a1/)
  })

  test('no name leads past the rules', () => {
    for (const from of [
      'main.notes',
      '"main" . notes',
      '(WITH debros_x AS (SELECT * FROM notes) SELECT * FROM debros_x)',
    ]) {
      expect(read(ANNA, `SELECT count(*) FROM ${from}`), from).toEqual([[2]])
    }
    expect(write(ANNA, 'DELETE FROM main.notes WHERE id IN (SELECT id FROM main.notes)')).toBe(2)
    owner('CREATE VIRTUAL TABLE places USING rtree(id, a, b)')
    expect(read(ANNA, "SELECT rtreecheck('places')")).toMatch(/built-in functions/)
    owner('CREATE TRIGGER spy AFTER INSERT ON secrets BEGIN SELECT 1; END')
    expect(read(ANNA, 'WITH spy AS (SELECT * FROM secrets) SELECT * FROM spy')).toMatch(/no rule/)
  })

  test('callers change nothing but rows', () => {
    for (const sql of [
      'CREATE TABLE t (a)',
      'DROP TABLE notes',
      'PRAGMA foreign_keys',
      'EXPLAIN SELECT 1',
      'BEGIN',
      'VACUUM',
      'ANALYZE',
      'CREATE TEMP TABLE t (a)',
    ]) {
      expect(write(ANNA, sql), sql).toMatch(/not allowed/)
    }
  })

  test("the database's own views show what the rules allow", () => {
    owner(
      'CREATE VIEW texts AS SELECT text FROM notes',
      'CREATE VIEW past AS SELECT text FROM main.notes',
      'CREATE VIEW ones AS SELECT 1 FROM "main".notes',
      'CREATE VIEW both AS SELECT * FROM texts',
    )
    expect(read(ANNA, 'SELECT * FROM texts')).toEqual([['a1'], ['a3']])
    expect(read(ANNA, 'SELECT * FROM both')).toEqual([['a1'], ['a3']])
    expect(read(ANNA, 'SELECT * FROM past')).toEqual([['a1'], ['a3']])
    expect(read(ANNA, 'SELECT count(*) FROM ones')).toEqual([[2]])
    expect(owner('SELECT count(*) FROM texts')).toEqual([[4]])
  })
})

describe('the plan', () => {
  /** The plan of a caller's statement, as SQLite describes it. */
  function planOf(sql: string): string[] {
    const file = new BlockFile()
    const session = new SessionFactory(binary, false).open(file, NOTHING_STICKY)
    const { connection } = session
    for (const statement of [
      'CREATE TABLE notes (id INTEGER PRIMARY KEY, owner TEXT, text TEXT)',
      'CREATE INDEX by_owner ON notes (owner)',
      'CREATE INDEX by_text ON notes (text)',
      CREATE_RULES_TABLE,
      ...['read', 'update'].map(
        (action) => `INSERT INTO debros_rules VALUES ('notes', '${action}', 'owner = caller()')`,
      ),
    ]) {
      connection.run(statement)
    }
    session.admit('by rules')
    session.limit(ANNA, [stmt(sql)], new AnalysisCache())
    const steps: string[] = []
    session.connection.useOnce(`EXPLAIN QUERY PLAN ${sql}`, (plan) => {
      while (plan.step()) steps.push(String(plan.row()[3]))
    })
    return steps
  }

  test('a read by key stays on its index, and is one step', () => {
    expect(planOf('SELECT text FROM notes WHERE id = ?')).toEqual([
      'SEARCH notes USING INTEGER PRIMARY KEY (rowid=?)',
    ])
    expect(planOf('SELECT id FROM notes WHERE text = ?')).toEqual([
      'SEARCH notes USING INDEX by_text (text=?)',
      'SEARCH notes USING INDEX by_owner (owner=?)', // only runs after many hidden rows, see rule-skips.c
    ])
    expect(planOf("SELECT text FROM notes WHERE id = ? AND text ->> 'x' IS NULL")).toEqual([
      'SEARCH notes USING INTEGER PRIMARY KEY (rowid=?)',
    ])
    expect(planOf('SELECT * FROM notes')).toEqual(['SEARCH notes USING INDEX by_owner (owner=?)'])
  })

  test('a change by key finds its row by the key, also if what it sets could fail', () => {
    const [first] = planOf("UPDATE notes SET text = json_set(text, '$.a', 1) WHERE id = ?")
    expect(first).toBe('SEARCH notes USING INTEGER PRIMARY KEY (rowid=?)')
  })

  test('a condition that could fail waits for the rule, which has its index', () => {
    expect(planOf("SELECT id FROM notes WHERE text ->> 'a' = 1")).toContain(
      'SEARCH notes USING INDEX by_owner (owner=?)',
    )
  })
})

test('replicas hold the same, whatever connection a caller had before', () => {
  const replicas = [new TestEngine(), new TestEngine()]
  const requests: readonly (readonly [string, ApplyOptions])[] = [
    ['CREATE TABLE notes (id INTEGER PRIMARY KEY, owner, text); CREATE TABLE other (a)', {}],
    [
      "INSERT INTO debros_rules SELECT 'notes', column1, 'owner = caller()' FROM (VALUES ('read'), ('insert'), ('update'))",
      {},
    ],
    ['INSERT INTO notes (owner, text) VALUES (caller(), hex(randomblob(8)))', { caller: ANNA }],
    ['INSERT INTO other VALUES (random() || total_changes())', {}],
    ['INSERT INTO notes (owner, text) SELECT caller(), random() FROM notes', { caller: ANNA }],
    [
      'UPDATE notes SET text = random() || json_quote(text) WHERE json_valid(text) OR id = 1',
      { caller: ANNA },
    ],
    ['INSERT INTO notes (owner, text) VALUES (caller(), random())', { caller: BERT, stepsMax: 10_000 }],
    ['UPDATE notes SET text = json_set(text, 1) RETURNING *', { caller: BERT }],
  ]
  for (const [sql, options] of requests) {
    const outcomes = replicas.map((replica, i) => {
      if (i === 1) replica.engine.dropSessions()
      return replica.attempt([sql], { ...options, mode: 'request' })
    })
    expect(outcomes[0], sql).toEqual(outcomes[1])
    expect(replicas[0]?.digest(), sql).toBe(replicas[1]?.digest())
  }
  expect(replicas[0]?.rows('SELECT count(*), count(DISTINCT text) FROM notes')).toEqual([[3, 3]])
})
