/** Row-level security where SQLite's own parse and its own changes have to decide. The basics are in rules.test.ts. */
import { describe, expect, test } from 'vitest'
import { ANNA, BERT, db, owner, read, rule, use, withNotes, write } from '../rules-support.ts'
import { stmt, TestEngine } from '../support.ts'

withNotes()

const DENIED = /^the rules of \w+ /

/** Runs statements of the owner that must succeed. */
function setUp(...statements: Parameters<typeof owner>): void {
  for (const result of db.request(...statements)) expect(result).not.toMatchObject({ kind: 'error' })
}

function rules(table: string, allows: Record<string, string>): void {
  setUp(
    ...Object.entries(allows).map(([action, allow]) =>
      stmt('REPLACE INTO debros_rules VALUES (?, ?, ?)', [table, action, allow]),
    ),
  )
}

const IS_ADMIN = `EXISTS (SELECT 1 FROM members m WHERE m.team = members.team AND m.person = caller() AND m.role = 'admin')`

function teams(kind = ''): void {
  setUp(
    `CREATE TABLE members (team INTEGER, person TEXT, role TEXT, PRIMARY KEY (team, person)) ${kind}`,
    'CREATE TABLE docs (team INTEGER, text TEXT)',
    "INSERT INTO members VALUES (1, 'bert', 'admin'), (2, 'anna', 'admin')",
    "INSERT INTO docs VALUES (1, 'secret'), (2, 'mine')",
  )
  rules('members', { read: '1', insert: IS_ADMIN, update: IS_ADMIN, delete: IS_ADMIN })
  rules('docs', { read: 'team IN (SELECT team FROM members WHERE person = caller())' })
}

describe('writes', () => {
  test('a row cannot satisfy its own rule', () => {
    teams()
    expect(write(ANNA, "INSERT INTO members VALUES (1, caller(), 'admin')")).toMatch(DENIED)
    expect(write(ANNA, "INSERT INTO members VALUES (2, 'carl', 'guest'), (1, caller(), 'admin')")).toMatch(
      DENIED,
    )
    expect(write(ANNA, 'UPDATE members SET team = 1 WHERE person = caller()')).toMatch(DENIED)
    expect(
      write(ANNA, "INSERT INTO members VALUES (2, caller(), 'x') ON CONFLICT DO UPDATE SET team = 1"),
    ).toMatch(DENIED)
    expect(owner("SELECT count(*) FROM members WHERE team = 1 OR role = 'guest'")).toEqual([[1]])
  })

  test.each(['', 'WITHOUT ROWID'])(
    'what the state before the statement allows is done exactly once %s',
    (kind) => {
      teams(kind)
      setUp(
        'CREATE TABLE log (n)',
        'CREATE TRIGGER logged AFTER INSERT ON members BEGIN INSERT INTO log VALUES (1); END',
      )
      const add = stmt(
        "INSERT INTO members VALUES (2, ?, hex(randomblob(4))), (2, ?, 'x') RETURNING person",
        ['c', 'd'],
      )
      expect(
        db.apply([add, 'SELECT total_changes()'], { caller: ANNA, mode: 'request', transaction: true }),
      ).toMatchObject([{ values: [['c'], ['d']] }, { values: [[4]] }])
      expect(owner('SELECT count(*) FROM log')).toEqual([[2]])
      expect(write(ANNA, "REPLACE INTO members VALUES (2, caller(), 'admin')")).toBe(1)
      expect(write(ANNA, 'DELETE FROM members')).toBe(3)
    },
  )

  test('a row that will be denied opens nothing to the rest of its statement', () => {
    teams()
    const probe = (fails: string) =>
      write(
        ANNA,
        `INSERT INTO members VALUES (1, caller(), 'admin') RETURNING (SELECT ${fails} FROM docs WHERE team = members.team)`,
      )
    expect(probe("json_extract('{}', text)")).toMatch(DENIED)
    // It would never end if it saw the hidden row.
    expect(
      probe(
        '(WITH RECURSIVE r(n) AS (SELECT length(text) UNION ALL SELECT n FROM r) SELECT count(*) FROM r)',
      ),
    ).toMatch(DENIED)
  })

  test('a statement is not run again without end', () => {
    teams()
    setUp(
      "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LIMIT 150) INSERT INTO members SELECT 2, n, '' FROM r",
    )
    const update =
      'UPDATE members SET role = (SELECT max(text) FROM docs WHERE team = members.team) WHERE team = 2 AND person <> caller()'
    expect(write(ANNA, update)).toMatch('write fewer rows at a time')
    expect(write(ANNA, `${update} AND person LIKE '1_'`)).toBe(10)
    expect(write(ANNA, "UPDATE members SET role = 'guest' WHERE team = 2 AND person <> caller()")).toBe(150)
  })

  test('rules that count rows hold after each row, and before its triggers', () => {
    rules('notes', { insert: '(SELECT count(*) FROM notes WHERE owner = caller()) <= 3' })
    expect(write(ANNA, 'INSERT INTO notes (owner) VALUES (caller()), (caller())')).toMatch(DENIED)
    expect(write(ANNA, 'INSERT INTO notes (owner) VALUES (caller())')).toBe(1)
    expect(write(ANNA, 'INSERT INTO notes (owner) VALUES (caller())')).toMatch(DENIED)
    setUp(
      'CREATE TABLE buys (cents)',
      'UPDATE secrets SET a = 100',
      'CREATE TRIGGER pay AFTER INSERT ON buys BEGIN UPDATE secrets SET a = a - NEW.cents; END',
      rule('buys', 'insert', 'cents <= (SELECT a FROM secrets)'),
    )
    expect(write(ANNA, 'INSERT INTO buys VALUES (80), (80)')).toMatch(DENIED)
    expect(write(ANNA, 'INSERT INTO buys VALUES (80), (20)')).toBe(2)
    expect(owner('SELECT a FROM secrets')).toEqual([[0]])
  })

  test.each(['', 'WITHOUT ROWID'])('whatever REPLACE removes must pass the delete rule %s', (kind) => {
    setUp(
      `CREATE TABLE pages (id INTEGER PRIMARY KEY, owner, slug NOT NULL DEFAULT 'home' UNIQUE, tag UNIQUE ON CONFLICT REPLACE) ${kind}`,
      "INSERT INTO pages VALUES (1, 'bert', 'home', 'b'), (2, 'anna', 'mine', 'a')",
    )
    rules('pages', {
      read: 'owner = caller()',
      insert: 'owner = caller()',
      update: 'owner = caller()',
    })
    const own = "REPLACE INTO pages VALUES (2, caller(), 'new', 'a')"
    expect(write(ANNA, own)).toBe('no rule allows callers to delete rows of pages')
    rules('pages', { delete: 'owner = caller()' })
    for (const sql of [
      'REPLACE INTO pages (id, owner, slug) VALUES (3, caller(), NULL)',
      "REPLACE INTO pages VALUES (1, caller(), 'x', 'x')",
      "INSERT INTO pages VALUES (3, caller(), 'x', 'b')",
      "UPDATE OR REPLACE pages SET slug = 'home'",
      'UPDATE OR REPLACE pages SET id = 1',
    ]) {
      expect(write(ANNA, sql), sql).toMatch(DENIED)
    }
    expect(write(ANNA, own)).toBe(1)
    expect(owner('SELECT owner, slug FROM pages ORDER BY id')).toEqual([
      ['bert', 'home'],
      ['anna', 'new'],
    ])
  })

  test("the caller's conflict clause does not reach into triggers, and keeps no part of a statement", () => {
    setUp(
      'CREATE TABLE wallets (cents CHECK (cents >= 0))',
      'INSERT INTO wallets VALUES (100)',
      'CREATE TABLE buys (cents)',
      'CREATE TRIGGER pay AFTER INSERT ON buys BEGIN UPDATE wallets SET cents = cents - NEW.cents; END',
      rule('buys', 'insert', '1'),
    )
    for (const clause of ['IGNORE', 'FAIL', 'REPLACE', 'ROLLBACK']) {
      expect(write(ANNA, `INSERT OR ${clause} INTO buys VALUES (1), (500)`), clause).toMatch(
        'CHECK constraint failed',
      )
    }
    expect(owner('SELECT count(*), (SELECT cents FROM wallets) FROM buys')).toEqual([[0, 100]])
    teams()
    expect(write(ANNA, "INSERT OR FAIL INTO members VALUES (1, caller(), 'admin'), (1, 'bert', '')")).toMatch(
      DENIED,
    )
    expect(owner('SELECT count(*) FROM members')).toEqual([[2]])
  })

  test('old. and new. protect columns, and allow transitions', () => {
    rules('notes', {
      update:
        "owner = caller() AND old.state = 'open' AND new.state IN ('open', 'done') AND new.text IS old.text",
    })
    expect(write(ANNA, "UPDATE notes SET text = 'x'")).toMatch(DENIED)
    expect(write(ANNA, "UPDATE notes SET state = 'paid'")).toMatch(DENIED)
    expect(write(ANNA, "UPDATE notes SET state = 'done' WHERE id = 1")).toBe(1)
    expect(write(ANNA, "UPDATE notes SET state = 'done' FROM (SELECT 1)")).toBe(1)
    expect(write(ANNA, "UPDATE notes SET state = 'open'")).toBe(0)
  })

  test('rules compare changed rows as they compare stored ones', () => {
    setUp(
      "CREATE TABLE t (who TEXT COLLATE NOCASE, n INTEGER, meta, kind AS (meta ->> 'k'), twice AS (kind || kind), size AS (n * 2) STORED)",
    )
    const allow = "who = 'ANNA' AND n = '7' AND twice = 'aa' AND size = 14 AND rowid > 0"
    rules('t', {
      read: allow,
      insert: allow,
      update: `${allow} AND old.twice = new.twice`,
      delete: allow,
    })
    expect(write(ANNA, `INSERT INTO t VALUES ('anna', '7', '{"k":"b"}')`)).toMatch(DENIED)
    expect(write(ANNA, `INSERT INTO t VALUES ('anna', '7', '{"k":"a"}') RETURNING rowid`)).toEqual([[1]])
    expect(write(ANNA, `UPDATE t SET meta = '{"k":"b"}'`)).toMatch(DENIED)
    expect(write(ANNA, "UPDATE t SET who = 'Anna'", 'SELECT rowid FROM t', 'DELETE FROM t')).toEqual([
      1,
      [[1]],
      1,
    ])
  })

  test('an upsert works with a unique index on an expression', () => {
    setUp('CREATE UNIQUE INDEX by_lower ON notes (lower(text))')
    const upsert = (text: string) =>
      write(
        ANNA,
        `INSERT INTO notes (owner, text) VALUES (caller(), '${text}') ON CONFLICT (lower(text)) DO UPDATE SET text = excluded.text WHERE json_extract('{}', iif(id = 2, text, '$')) NOTNULL`,
      )
    expect([upsert('A1'), upsert('new'), upsert('B2')]).toEqual([1, 1, expect.stringMatching(DENIED)])
  })

  test('RETURNING needs the read rule after triggers', () => {
    teams()
    setUp(
      'CREATE TABLE teams (id INTEGER PRIMARY KEY, isOwn)',
      "CREATE TRIGGER founder AFTER INSERT ON teams WHEN NEW.isOwn BEGIN INSERT INTO members VALUES (NEW.id, caller(), 'admin'); END",
    )
    rules('teams', { insert: '1', read: 'id IN (SELECT team FROM members WHERE person = caller())' })
    expect(write(ANNA, 'INSERT INTO teams VALUES (7, 1) RETURNING id')).toEqual([[7]])
    expect(write(ANNA, 'INSERT INTO teams VALUES (8, 0) RETURNING id')).toMatch(DENIED)
    expect(write(ANNA, 'INSERT INTO teams VALUES (8, 0)')).toBe(1)
  })

  test('a skipped row must pass its rule if its BEFORE triggers have changed something', () => {
    setUp(
      'CREATE TABLE buys (id INTEGER PRIMARY KEY, twice AS (cents * 2), owner NOT NULL, cents)',
      "INSERT INTO buys VALUES (1, 'anna', 1)",
      'CREATE TRIGGER i BEFORE INSERT ON buys BEGIN UPDATE secrets SET a = a - NEW.cents; END',
      'CREATE TRIGGER u BEFORE UPDATE ON buys BEGIN UPDATE secrets SET a = a - NEW.cents; END',
    )
    const allow = 'owner = caller() AND twice > 0'
    rules('buys', { read: '1', insert: allow, update: allow })
    for (const sql of [
      'INSERT OR IGNORE INTO buys VALUES (1, caller(), -500)',
      'INSERT INTO buys VALUES (1, caller(), -500), (2, caller(), 1) ON CONFLICT DO NOTHING',
      'INSERT INTO buys VALUES (1, caller(), -500) ON CONFLICT DO UPDATE SET cents = 1',
      'UPDATE OR IGNORE buys SET cents = -500, owner = NULL',
    ]) {
      expect(write(ANNA, sql), sql).toMatch(DENIED)
    }
    expect(owner('SELECT a FROM secrets')).toEqual([[1]])
    expect(write(ANNA, 'INSERT INTO buys VALUES (1, caller(), 5) ON CONFLICT DO UPDATE SET cents = 2')).toBe(
      1,
    )
  })

  test('tests against the state before the statement count towards its limit', () => {
    setUp(
      'WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LIMIT 1000) INSERT INTO secrets SELECT 1 FROM r',
    )
    rules('secrets', { read: 'a IN (SELECT +a FROM secrets)', delete: '1' })
    const results = db.apply(['DELETE FROM secrets'], { caller: ANNA, stepsMax: 1_000_000 })
    expect(results).toEqual([{ kind: 'error', message: 'execute timeout' }])
    expect(owner('SELECT count(*) FROM secrets')).toEqual([[1001]])
  })

  test('no trigger changes the rules for a restricted caller', () => {
    setUp('CREATE TRIGGER opens AFTER INSERT ON notes BEGIN DELETE FROM debros_rules; END')
    expect(write(ANNA, 'INSERT INTO notes (owner) VALUES (caller())')).toMatch('restricted callers')
  })
})

describe('reads', () => {
  const FAILS = "json_extract('{}', iif(notes.text > 'b', notes.text, '$')) NOTNULL"

  test.each([
    `SELECT count(*) FROM notes WHERE ${FAILS} AND owner = 'anna'`,
    `SELECT count(*) FROM notes INDEXED BY by_text WHERE text > '' AND ${FAILS}`,
    `SELECT count(*) FROM notes WHERE (text > 'a' AND ${FAILS}) OR (id > 0 AND ${FAILS})`,
    `SELECT count(*) FROM notes a CROSS JOIN notes ON a.state = notes.state AND ${FAILS} WHERE a.id = 1`,
    `SELECT count(*) FROM (SELECT 1 AS x) RIGHT JOIN notes ON x = id AND ${FAILS} WHERE ${FAILS}`,
    `SELECT count(notes.id) FROM json_each('[1,2,3,4]') j LEFT JOIN notes ON notes.id = j.value AND ${FAILS}`,
    "SELECT count(*) FROM json_each('[1,2,3,4]') WHERE value IN (SELECT id FROM notes)",
    `SELECT count(*) FROM json_each('[1,2,3,4]') j WHERE EXISTS (SELECT 1 FROM notes WHERE ${FAILS} AND notes.id = j.value)`,
  ])('no expression runs on a hidden row: %s', (sql) => {
    expect(read(ANNA, sql)).toEqual([[2]])
  })

  test.each([
    "text >= 'b' AND text < json(id0)",
    "text <= 'zz' AND text > json(id0) ORDER BY text DESC",
    'id >= 4 AND id < json(id0)',
  ])('the end of a range fails whether or not a hidden row is in it: %s', (where) => {
    const probe = () => read(ANNA, `SELECT id FROM notes WHERE ${where.replace('id0', "'x'")}`)
    const withHidden = probe()
    setUp("DELETE FROM notes WHERE owner = 'bert'")
    expect(probe()).toEqual(withHidden)
  })

  test('an unbalanced parenthesis is a syntax error', () => {
    expect(write(ANNA, "UPDATE notes SET text = json_extract('{}', text) WHERE id = 2) OR (0")).toMatch(
      'syntax error',
    )
  })

  test('INSERT … SELECT * copies only visible rows', () => {
    setUp("CREATE TABLE copy (id INTEGER PRIMARY KEY, owner TEXT, text TEXT, state TEXT DEFAULT 'open')")
    rules('copy', { insert: '1' })
    expect(write(ANNA, 'INSERT INTO copy SELECT * FROM notes')).toBe(2)
  })

  test("a rule may use WITH, VALUES and views, and the caller's names do not reach it", () => {
    setUp(
      'CREATE TABLE folders (id INTEGER PRIMARY KEY, parent, owner)',
      "INSERT INTO folders VALUES (1, NULL, 'anna'), (2, 1, NULL), (3, 2, NULL), (4, NULL, 'bert')",
      'CREATE VIEW roots AS SELECT id, owner FROM folders WHERE parent IS NULL',
    )
    rules('folders', {
      read: `id IN (WITH RECURSIVE tree(id) AS (SELECT id FROM roots WHERE owner = caller()
        UNION SELECT f.id FROM folders f JOIN tree ON f.parent = tree.id) SELECT id FROM tree) AND id NOT IN (VALUES (8), (9))`,
    })
    expect(read(ANNA, 'SELECT count(*) FROM folders', 'SELECT id FROM roots')).toEqual([[[3]], [[1]]])
    const shadowed = 'WITH roots(id, owner) AS (SELECT 4, caller()), tree(id) AS (SELECT 4)'
    expect(
      read(ANNA, `${shadowed} SELECT max(id) FROM folders WHERE id IN (SELECT 4 UNION SELECT 3)`),
    ).toEqual([[3]])
  })
})

describe('views with rules', () => {
  test("show columns and totals of hidden rows with the owner's rights", () => {
    setUp(
      'CREATE VIEW totals AS SELECT owner, count(*) AS notes, (SELECT a FROM secrets) AS a FROM notes GROUP BY owner',
      'CREATE VIEW titles AS SELECT id, text FROM notes',
    )
    expect(read(ANNA, 'SELECT * FROM totals')).toMatch('no rule')
    rules('totals', { read: '1' })
    rules('titles', { read: 'id <> 4' })
    expect(read(ANNA, 'SELECT * FROM totals')).toEqual([
      ['anna', 2, 1],
      ['bert', 2, 1],
    ])
    expect(
      read(
        ANNA,
        "SELECT text FROM titles WHERE id IN (2, 4) AND json_extract('{}', iif(id = 4, text, '$')) NOTNULL",
      ),
    ).toEqual([['b2']])
    expect(read(ANNA, 'SELECT count(*) FROM titles JOIN notes USING (id)')).toEqual([[2]])
  })

  test('give restricted callers full-text search', () => {
    setUp(
      'CREATE VIRTUAL TABLE found USING fts5(text)',
      "INSERT INTO found (rowid, text) VALUES (1, 'red tulips'), (2, 'red roses'), (3, 'daisies')",
      "CREATE VIEW search AS SELECT rowid AS id, found AS words, rank, highlight(found, 0, '[', ']') AS hit FROM found",
    )
    rules('search', { read: 'id IN (SELECT id FROM notes WHERE owner = caller())' })
    const search = stmt('SELECT id, hit FROM search WHERE words MATCH ? || char(42) ORDER BY rank', ['re'])
    expect([read(ANNA, search), read(BERT, search)]).toEqual([[[1, '[red] tulips']], [[2, '[red] roses']]])
    expect(read(ANNA, "SELECT text FROM search JOIN notes USING (id) WHERE words MATCH 'red'")).toEqual([
      ['a1'],
    ])
    expect(owner(rule('found', 'read', '1'))).toMatch('put the rule on a view')
  })

  test('let no term in whose error could depend on a hidden row', () => {
    setUp(
      'CREATE VIRTUAL TABLE found USING fts5(text)',
      'INSERT INTO found (rowid, text) SELECT id, text FROM notes',
      'CREATE VIEW plain AS SELECT * FROM notes',
      'CREATE VIEW search AS SELECT rowid AS id, found AS words, rank FROM found',
      'CREATE VIEW joined AS SELECT n.text, f.rowid AS id, found AS words FROM notes n CROSS JOIN found f',
    )
    for (const view of ['plain', 'search', 'joined']) {
      rules(view, {
        read: `EXISTS (SELECT 1 FROM notes o WHERE o.id = ${view}.id AND owner = caller())`,
      })
    }
    for (const sql of [
      "SELECT id FROM plain WHERE text = ? AND text MATCH 'x'",
      "SELECT id FROM search WHERE words MATCH ? AND rank MATCH 'nope()' AND rank < 0",
      `SELECT id FROM joined WHERE text = ? AND words = '"'`,
    ]) {
      expect(read(ANNA, stmt(sql, ['b2'])), sql).toEqual(read(ANNA, stmt(sql, ['b9'])))
    }
    setUp('CREATE VIEW lax AS SELECT "text", "no column" FROM notes')
    expect(owner(rule('lax', 'read', '1'))).toMatch('no such column')
  })

  test('give their triggers the values that the rule has seen', () => {
    setUp(
      'CREATE VIEW ids AS SELECT id FROM notes',
      'CREATE TRIGGER i INSTEAD OF INSERT ON ids BEGIN UPDATE secrets SET a = typeof(NEW.id); END',
      rule('ids', 'insert', "typeof(id) = 'integer'"),
    )
    write(ANNA, "INSERT INTO ids VALUES ('5')")
    expect(owner('SELECT a FROM secrets')).toEqual([['integer']])
  })

  test('with INSTEAD OF triggers are named, atomic steps', () => {
    teams()
    setUp(
      'CREATE TABLE invitations (token, team)',
      "INSERT INTO invitations VALUES ('abc', 1)",
      'CREATE VIEW accept (token) AS SELECT NULL WHERE 0',
      `CREATE TRIGGER accepts INSTEAD OF INSERT ON accept BEGIN
        INSERT INTO members SELECT team, caller(), 'guest' FROM invitations WHERE token = NEW.token;
        DELETE FROM invitations WHERE token = NEW.token; END`,
    )
    expect(write(ANNA, "INSERT INTO accept VALUES ('abc')")).toMatch('no rule')
    rules('accept', { insert: 'token IN (SELECT token FROM invitations)' })
    expect(write(ANNA, "INSERT INTO accept VALUES ('abc'), ('abc')")).toMatch(DENIED)
    expect(write(ANNA, "INSERT INTO accept VALUES ('abc')", 'SELECT count(*) FROM docs')).toEqual([0, [[2]]])
    expect(write(BERT, "INSERT INTO accept VALUES ('abc')")).toMatch(DENIED)
  })

  test('are updated and deleted by their own rules', () => {
    setUp(
      'CREATE VIEW titles AS SELECT id, text FROM notes',
      'CREATE TRIGGER u INSTEAD OF UPDATE ON titles BEGIN UPDATE notes SET text = NEW.text WHERE id = OLD.id; END',
      'CREATE TRIGGER d INSTEAD OF DELETE ON titles BEGIN DELETE FROM notes WHERE id = OLD.id; END',
    )
    rules('titles', { read: 'id < 4', update: "id > 1 AND new.text <> ''", delete: 'id > 2' })
    expect(write(ANNA, "UPDATE titles SET text = ''")).toMatch(DENIED)
    const results = write(
      ANNA,
      "UPDATE titles SET text = text || '!'",
      "UPDATE titles SET text = text || x FROM (SELECT '?' AS x)",
      'DELETE FROM titles',
    )
    expect(results).toEqual([0, 0, 0])
    expect(owner('SELECT group_concat(text) FROM (SELECT text FROM notes ORDER BY id)')).toEqual([
      ['a1,b2!?,b4'],
    ])
  })
})

describe('schema changes', () => {
  const ruleOf = (table: string) =>
    owner(`SELECT allow FROM debros_rules WHERE on_table = '${table}' AND action = 'read'`)
  const docs = () => read(ANNA, 'SELECT text FROM docs')

  test('renames rewrite rules', () => {
    teams()
    setUp('ALTER TABLE members RENAME COLUMN team TO team_id')
    expect([docs(), ruleOf('docs')]).toEqual([
      [['mine']],
      [['team IN (SELECT team_id FROM members WHERE person = caller())']],
    ])
    setUp(
      'ALTER TABLE members RENAME TO "the crew"',
      'ALTER TABLE docs RENAME TO old',
      'ALTER TABLE old RENAME TO docs',
    )
    expect(docs()).toEqual([['mine']])
    expect(write(ANNA, `INSERT INTO "the crew" VALUES (2, 'carl', ''), (1, 'carl', '')`)).toMatch(DENIED)
    expect(write(ANNA, `INSERT INTO "the crew" VALUES (2, 'carl', '')`)).toBe(1)
    rules('notes', { update: 'new.text = old.text -- a comment' })
    setUp('ALTER TABLE notes RENAME text TO body')
    expect(write(ANNA, "UPDATE notes SET state = 'x'", "UPDATE notes SET body = ''")).toEqual([
      2,
      expect.stringMatching(DENIED),
    ])
  })

  test('a column that disappears closes the table, until it is back', () => {
    teams()
    setUp('DROP TABLE members', "CREATE TABLE members AS SELECT 2 AS team_id, 'anna' AS person")
    expect(docs()).toBe('the rule for read on docs is wrong: no such column: members.team')
    setUp('ALTER TABLE members ADD COLUMN team DEFAULT 2')
    expect(docs()).toEqual([['mine']])
    setUp('ALTER TABLE members DROP COLUMN team')
    expect(docs()).toMatch('no such column: members.team')
  })

  test.each([
    [
      'team IN (SELECT team FROM (SELECT team FROM members WHERE person = caller()))',
      'members RENAME team TO t',
      'docs',
    ],
    [
      'EXISTS (SELECT 1 FROM members NATURAL JOIN docs d WHERE person = caller() AND d.team = docs.team)',
      'members RENAME team TO t',
      'docs',
    ],
    [
      'EXISTS (SELECT 1 FROM members m WHERE m.team = docs.team AND person = caller())',
      'docs RENAME TO m',
      'm',
    ],
  ])('a rule whose meaning cannot be kept fails closed: %s', (allow, change, table) => {
    teams()
    rules('docs', { read: allow })
    setUp('ALTER TABLE secrets RENAME TO other')
    expect(docs()).toEqual([['mine']])
    setUp(`ALTER TABLE ${change}`)
    expect(read(ANNA, `SELECT text FROM ${table}`)).toMatch(
      'a schema change has altered the meaning of this rule',
    )
  })

  test('a rule that is broken during a rename does not come back with another meaning', () => {
    teams()
    setUp('CREATE TABLE next AS SELECT * FROM members', 'DROP TABLE members')
    setUp('ALTER TABLE docs RENAME team TO old_team', 'ALTER TABLE docs ADD team DEFAULT 2')
    setUp('ALTER TABLE next RENAME TO members')
    expect(docs()).toMatch('a schema change has altered the meaning of this rule')
    expect(read(ANNA, 'SELECT count(*) FROM members')).toEqual([[2]])
  })

  test('a renamed table with rules of its own does not get those of a dropped one', () => {
    setUp('CREATE TABLE next AS SELECT * FROM notes', rule('next', 'read', '1'), 'DROP TABLE notes')
    setUp('ALTER TABLE next RENAME TO notes')
    expect(write(ANNA, 'SELECT count(*) FROM notes', 'DELETE FROM notes')).toEqual([
      [[4]],
      expect.stringMatching('no rule'),
    ])
  })

  test('a rename that SQLite cannot carry into a rule names that rule', () => {
    setUp('CREATE VIEW own AS SELECT owner FROM notes', rule('own', 'read', 'owner = caller()'))
    expect(owner('ALTER TABLE notes RENAME owner TO who')).toMatch(
      'this would break the rule for read on own',
    )
  })

  test('a table of rules with other columns closes everything, and stops nothing', () => {
    setUp('ALTER TABLE debros_rules RENAME allow TO x')
    expect(read(ANNA, 'SELECT * FROM notes')).toMatch('no rule')
  })

  test('a new column does not capture a name of the outer table', () => {
    setUp('CREATE TABLE shares (note, person)', "INSERT INTO shares VALUES (2, 'anna')")
    rules('notes', {
      read: 'EXISTS (SELECT 1 FROM shares s JOIN secrets ON note = id WHERE person = caller())',
    })
    setUp('ALTER TABLE shares ADD COLUMN id DEFAULT 2')
    expect(read(ANNA, 'SELECT id FROM notes')).toEqual([[2]])
  })

  test('rules that they do not concern keep their text, and a rollback restores the others', () => {
    teams()
    const before = owner('SELECT * FROM debros_rules')
    setUp('ALTER TABLE members ADD COLUMN since', 'ALTER TABLE secrets RENAME TO other', 'DROP TABLE notes')
    setUp('BEGIN', 'ALTER TABLE members RENAME team TO x', 'ROLLBACK')
    expect(owner('ALTER TABLE members RENAME team TO person')).toMatch('duplicate column')
    expect(owner('SELECT * FROM debros_rules')).toEqual(before)
  })
})

test('replicas hold the same after reruns and renames, whatever their connections did before', () => {
  const digests = [false, true].map((dropsSessions) => {
    use(new TestEngine())
    setUp('CREATE TABLE notes (a)', rule('notes', 'read', '1'))
    teams()
    for (const [sql, caller, stepsMax] of [
      ["INSERT INTO members VALUES (2, random(), hex(randomblob(8))), (2, random(), '')", ANNA, 0],
      ["INSERT INTO members VALUES (1, caller(), 'admin')", ANNA, 0],
      [
        'ALTER TABLE members RENAME team TO t; INSERT INTO notes VALUES (random() || changes())',
        undefined,
        0,
      ],
      ["UPDATE members SET person = random() WHERE role <> 'admin'", ANNA, 10_000],
      ["UPDATE members SET person = random() WHERE role <> 'admin'", ANNA, 150],
    ] as const) {
      if (dropsSessions) db.engine.dropSessions()
      db.apply([sql], { caller, stepsMax, mode: 'request' })
    }
    expect(owner('SELECT count(*) FROM members')).toEqual([[4]])
    return db.digest()
  })
  expect(digests[0]).toBe(digests[1])
})
