/** A write runs on a device and then in a cluster whose rows have changed: it does what the user saw, or is rejected. */
import { describe, expect, it } from 'vitest'
import { statementsOf } from '../support.ts'
import { Pair, rules } from './pair.ts'

const anna = { id: 'anna', claims: { team: 'red' } }
const CONFLICT = 'WRITE_CONFLICT'
const NOTES = [
  'CREATE TABLE n (id TEXT PRIMARY KEY, text, done DEFAULT 0)',
  "INSERT INTO n (id, text) VALUES ('z', 'last'), ('a', 'first')",
]

describe('write effects - counts', () => {
  it('an edit of a deleted row rolls the whole write back, also in a rebase', () => {
    const pair = new Pair(NOTES)
    const edit = "UPDATE n SET done = 1 WHERE id = 'z'; UPDATE n SET text = 'typed' WHERE id = 'a'"
    expect(pair.write("INSERT INTO n (id) VALUES ('b')", '', 'SELECT 1', edit)).toEqual([1, 0, 0, 2])
    pair.others("DELETE FROM n WHERE id = 'a'")
    pair.arrive("DELETE FROM n WHERE id = 'a'")
    expect(pair.shown('SELECT id, done FROM n')).toEqual([['z', 0]])
    expect(pair.sync()).toEqual([CONFLICT])
    expect(pair.row.refused[0].message).toMatch(/statement 4 changed rows on the device, but none/)
    expect(pair.rows('SELECT id, done FROM n')).toEqual([['z', 0]])
  })

  it('other counts are kept until the device knows them', () => {
    const pair = new Pair(NOTES)
    pair.write('UPDATE n SET done = done + 1')
    pair.write("UPDATE n SET done = done + 1 WHERE id = 'z'")
    pair.others("DELETE FROM n WHERE id = 'a'", 'UPDATE n SET done = 5')
    expect(pair.sync()).toEqual([[1], 'done'])
    expect(pair.row.counts).toBeUndefined()
    expect(pair.rows('SELECT done FROM n')).toEqual([[7]])
  })

  it.each([
    ['is gone', "DELETE FROM n WHERE id = 'a'", [0]],
    ['is hidden', "UPDATE n SET text = 'hidden' WHERE id = 'a'", [0]],
    ['is protected', "UPDATE n SET text = 'locked' WHERE id = 'a'", CONFLICT],
    ['no longer matches', "UPDATE n SET done = 1 WHERE id = 'a'", CONFLICT],
  ])('deleting a row that %s', (_, change, outcome) => {
    const pair = new Pair(NOTES, { caller: anna })
    pair.others(rules('n', { read: "text != 'hidden'", delete: "text != 'locked'" }), change)
    pair.write("DELETE FROM n WHERE id = 'a' AND NOT done")
    expect(pair.sync()).toEqual([outcome])
  })

  it.each([
    ['DELETE FROM n WHERE id = (SELECT min(id) FROM n)', CONFLICT],
    ['UPDATE n SET done = 1 WHERE id = (SELECT min(id) FROM n)', CONFLICT],
    ["DELETE FROM n WHERE id <= 'a'", [2]],
    ["UPDATE n SET done = 1 WHERE id <= 'a'", [2]],
  ])('%s, after a row with a lower key was added', (sql, outcome) => {
    const pair = new Pair(NOTES)
    pair.write(sql)
    pair.others("INSERT INTO n (id) VALUES ('A')")
    expect(pair.sync()).toEqual([outcome])
  })

  it('deleting other rows is fine if those of the device are gone', () => {
    const pair = new Pair(NOTES)
    pair.write("DELETE FROM n WHERE text = 'first'")
    pair.others("UPDATE n SET id = 'b' WHERE id = 'a'")
    expect(pair.sync()).toEqual(['done'])
  })

  it('an upsert that changes nothing is an idempotent insert', () => {
    const pair = new Pair(NOTES)
    pair.write("INSERT INTO n (id) VALUES ('b') ON CONFLICT DO UPDATE SET id = id")
    pair.others("INSERT INTO n (id) VALUES ('b')")
    expect(pair.sync()).toEqual(['done'])
  })

  it('many rows, with and without the same keys', () => {
    const many = 'WITH s(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM s LIMIT 1500) SELECT i, -i FROM s'
    const pair = new Pair([
      'CREATE TABLE t (a, b, PRIMARY KEY (a, b)) WITHOUT ROWID',
      `INSERT INTO t ${many}`,
    ])
    pair.write('INSERT INTO t SELECT b, a FROM t')
    pair.write('UPDATE t SET b = b + (SELECT count(*) FROM t)')
    pair.write('DELETE FROM t')
    const [, update, remove] = pair.pending.splice(0, 3, pair.pending[0])
    expect(pair.sync()).toEqual(['done'])
    pair.others('DELETE FROM t WHERE a = 7')
    pair.pending = [update]
    expect(pair.sync()).toEqual([CONFLICT])
    pair.others('DELETE FROM t')
    pair.pending = [remove]
    expect(pair.sync()).toEqual([[0]])
  })
})

describe('write effects - keys', () => {
  it.each([
    'DELETE FROM n WHERE rowid = 2',
    'DELETE FROM n WHERE id IN (SELECT id FROM n AS x WHERE x.oid = 2)',
    'UPDATE n SET _rowid_ = 9',
    "REPLACE INTO n (rowid, id) VALUES (1, 'b')",
    "INSERT INTO n (id) VALUES ('b') RETURNING rowid",
    "INSERT INTO n (id) VALUES ('b'); UPDATE n SET text = last_insert_rowid()",
  ])('rejects %s', (sql) => {
    const pair = new Pair(NOTES)
    expect(() => pair.write(sql)).toThrow(/differs? between a local replica and the cluster/)
    expect(pair.shown('SELECT count(rowid) FROM n')).toEqual([[2]])
  })

  it('rejects rowids from released devices, but not in triggers', () => {
    const pair = new Pair(NOTES)
    pair.others('CREATE TRIGGER x AFTER INSERT ON n BEGIN UPDATE n SET done = 1 WHERE rowid = new.rowid; END')
    pair.write("INSERT INTO n (id) VALUES ('b')")
    pair.write('SELECT 1')
    const statements = statementsOf(['DELETE FROM n WHERE rowid = 1'])
    pair.pending[1] = { ...pair.pending[1], statements, effects: undefined }
    expect(pair.sync()).toEqual(['done', 'SQL_FAILED'])
  })

  const ITEMS = [
    'CREATE TABLE items (id INTEGER PRIMARY KEY, name UNIQUE, n)',
    'CREATE TABLE template (name TEXT PRIMARY KEY, n) WITHOUT ROWID',
    'CREATE TABLE tags (name TEXT PRIMARY KEY, n)',
    "INSERT INTO template VALUES ('b', 1), ('c', 1)",
  ]
  const template = (name: string) => `INSERT INTO template VALUES ('${name}', 1)`
  const copy = 'INSERT INTO items (name) SELECT name FROM template'
  const item = "INSERT INTO items VALUES (1, 'x', 1)"
  const tag = "INSERT INTO tags VALUES ('x', 1)"

  it.each([
    [copy, 'UPDATE template SET n = 2', 'done'],
    [copy, template('a'), CONFLICT],
    [copy, template('d'), [3]],
    [copy, "DELETE FROM template WHERE name = 'c'", CONFLICT],
    [`${copy} LIMIT 1`, template('a'), CONFLICT],
    ['INSERT INTO tags SELECT hex(randomblob(8)), name FROM template', template('a'), CONFLICT],
    ['INSERT INTO tags SELECT * FROM template', `${template('a')}; UPDATE template SET n = 2`, [3]],
    ['INSERT INTO items (n) VALUES ((SELECT count(*) FROM template)), (0)', template('a'), 'done'],
    ['INSERT INTO items (n) SELECT count(*) FROM template', template('a'), 'done'],
    ['INSERT INTO items (id) SELECT count(*) + 1 FROM items', item, CONFLICT],
    ["INSERT INTO items (name) VALUES ('x') ON CONFLICT DO UPDATE SET n = 2", item, CONFLICT],
    ["INSERT INTO tags VALUES ('x', 1) ON CONFLICT DO UPDATE SET n = n + 1", tag, 'done'],
    ["INSERT OR IGNORE INTO tags VALUES ('x', 1), ('y', 1)", tag, [1]],
    ["INSERT OR IGNORE INTO items (name) VALUES ('x'), ('y')", item, CONFLICT],
    ["INSERT INTO items (name) VALUES ('y'); INSERT INTO tags VALUES (last_insert_rowid(), 1)", item, 'done'],
  ])('%s, after %s', (write, change, outcome) => {
    const pair = new Pair(ITEMS)
    pair.write(write)
    pair.others(change)
    expect(pair.sync()).toEqual([outcome])
  })

  it('write effects - generated keys that are taken', () => {
    const pair = new Pair(ITEMS)
    pair.write("INSERT INTO items (name) VALUES ('mine'), ('too')")
    pair.others(`INSERT INTO items (id) VALUES (${pair.shown('SELECT id FROM items')[0][0]})`)
    expect(pair.sync()).toEqual([CONFLICT])
  })

  it.each([
    ['unixepoch() > 0', 'done'],
    ['random() NOTNULL', CONFLICT],
  ])('a random default as key, under the rule %s', (insert, outcome) => {
    const pair = new Pair(['CREATE TABLE r (id PRIMARY KEY DEFAULT (randomblob(8)))'], { caller: anna })
    pair.others(rules('r', { insert }))
    pair.write('INSERT INTO r DEFAULT VALUES')
    expect(pair.sync()).toEqual([outcome])
  })

  const secret = 'code DEFAULT (randomblob(8))'
  const trigger = (on: string, body: string) => `CREATE TRIGGER "${on}" AFTER ${on} BEGIN ${body}; END`

  it.each([
    ['an unrelated table', [`CREATE TABLE s (${secret})`], 'done'],
    ['a trigger of another table', ['CREATE TABLE s (x)', trigger('INSERT ON s', 'SELECT random()')], 'done'],
    ['a child', [`CREATE TABLE s (x REFERENCES r ON DELETE CASCADE, ${secret})`], 'done'],
    ['a child that is reset', [`CREATE TABLE s (${secret} REFERENCES 'R' ON DELETE SET DEFAULT)`], CONFLICT],
    [
      'a trigger of a child',
      ['CREATE TABLE s (x REFERENCES [R] ON DELETE CASCADE)', trigger('DELETE ON s', 'SELECT random()')],
      CONFLICT,
    ],
    [
      'a table behind triggers and a view',
      [
        `CREATE TABLE É (x, ${secret}); CREATE VIEW v AS SELECT 1`,
        'CREATE TRIGGER i INSTEAD OF INSERT ON V BEGIN INSERT INTO É (x) VALUES (1); END',
        trigger('INSERT ON R', "INSERT INTO 'v' VALUES (1)"),
      ],
      CONFLICT,
    ],
    ['a view', ['CREATE VIEW v AS SELECT random()'], CONFLICT],
  ])('a random default as key, with hidden random values in %s', (_, schema, outcome) => {
    const pair = new Pair(['CREATE TABLE r (id PRIMARY KEY DEFAULT (randomblob(8)))'], { caller: anna })
    pair.others(rules('r'), ...schema)
    pair.write('INSERT INTO r DEFAULT VALUES')
    expect(pair.sync()).toEqual([outcome])
  })

  it("later writes about a rejected row do not hit somebody else's", () => {
    const pair = new Pair(ITEMS)
    pair.write("INSERT INTO items VALUES (1, 'mine', 1), (2, 'too', 1)")
    pair.write(tag)
    pair.write('UPDATE items SET n = 2 WHERE id = 1')
    pair.write('DELETE FROM items WHERE id = 2')
    pair.write('DELETE FROM items WHERE id = 1')
    pair.write('DELETE FROM tags')
    pair.others(item)
    expect(pair.sync()).toEqual(['SQL_FAILED', 'done', CONFLICT, [0], CONFLICT, 'done'])
    expect(pair.rows('SELECT * FROM items')).toEqual([[1, 'x', 1]])
  })

  it.each(['(a, b) REFERENCES P', '(b, a) REFERENCES p (Y, x)'])(
    "children of a rejected row do not get somebody else's as parent, with FOREIGN KEY %s",
    (key) => {
      const pair = new Pair([
        'CREATE TABLE p (x INT, y TEXT, PRIMARY KEY (x, y))',
        `CREATE TABLE c (id INTEGER PRIMARY KEY, a INT, b TEXT, n, FOREIGN KEY ${key})`,
        "INSERT INTO p VALUES (0, 'old'); INSERT INTO c VALUES (1, 0, 'old', 0)",
      ])
      pair.write("INSERT INTO p VALUES (1, 'new')")
      pair.write("INSERT INTO c VALUES (2, '1', 'new', 0)")
      pair.write("UPDATE c SET a = 1, b = 'new' WHERE id = 1")
      pair.write('UPDATE c SET n = 1 WHERE id = 1')
      pair.write("INSERT INTO c VALUES (3, 0, 'old', 0)")
      pair.others("INSERT INTO p VALUES (1, 'new')")
      expect(pair.sync()).toEqual(['SQL_FAILED', CONFLICT, CONFLICT, 'done', 'done'])
    },
  )

  it('a rejected upsert of an existing row does not affect later writes', () => {
    const pair = new Pair(NOTES)
    pair.write("INSERT INTO n (id) VALUES ('a') ON CONFLICT DO UPDATE SET text = 'taken'")
    pair.write("UPDATE n SET done = 1 WHERE id = 'a'")
    pair.others('CREATE UNIQUE INDEX u ON n (text)', "UPDATE n SET text = 'taken' WHERE id = 'z'")
    expect(pair.sync()).toEqual(['SQL_FAILED', 'done'])
  })
})

describe.each([
  ['unrestricted', undefined, ''],
  ['restricted', anna, ''],
  ['restricted, without rowids', anna, 'WITHOUT ROWID'],
])('write effects - partial replicas, %s', (_, caller, options) => {
  const where = [{ column: 'list', is: 'in', value: ['mine'] }] as const
  const open = () => {
    const pair = new Pair(
      [
        `CREATE TABLE t (id INTEGER PRIMARY KEY, list, code UNIQUE, n) ${options}`,
        "INSERT INTO t VALUES (1, 'mine', 1, 0)",
      ],
      { caller, tables: [{ name: 'T', where }] },
    )
    pair.others("INSERT INTO t VALUES (2, 'other', 2, 0), (3, 'other', 3, 0)", rules('t', { read: 'n >= 0' }))
    return pair
  }

  it.each([
    ['DELETE FROM t', []],
    ['UPDATE t SET n = (SELECT count(*) FROM t)', [[1, 1]]],
    ['UPDATE t SET n = (2 IN (SELECT id FROM t)) + (SELECT max(id) FROM t)', [[1, 1]]],
    ['UPDATE t SET n = x.id FROM t AS x WHERE x.id >= t.id', [[1, 1]]],
    ["UPDATE t SET list = 'other', n = 5", [[1, 5]]],
    ["REPLACE INTO t VALUES (4, 'other', 1, 7)", [[4, 7]]],
  ])('%s sees only its part', (sql, own) => {
    const pair = open()
    pair.write(sql)
    expect(pair.sync()).toEqual(['done'])
    expect(pair.rows('SELECT id, n FROM t WHERE id NOT IN (2, 3)')).toEqual(own)
    expect(pair.rows('SELECT count(*) FROM t WHERE id IN (2, 3) AND n = 0')).toEqual([[2]])
    // The compiled statement is not reused without the filter, nor the other way round.
    expect(pair.cluster.apply(['DELETE FROM t'], { caller })).toMatchObject([
      { rowsAffected: 2 + own.length },
    ])
  })

  it.each([
    "REPLACE INTO t VALUES (2, 'mine', 9, 0)",
    "REPLACE INTO t VALUES (9, 'mine', 2, 0)",
    'UPDATE OR REPLACE t SET code = 2',
    "INSERT INTO t VALUES (2, 'mine', 9, 0) ON CONFLICT DO UPDATE SET n = 1",
  ])('%s does not reach outside', (sql) => {
    const pair = open()
    pair.write(sql)
    expect(pair.sync()).toEqual([CONFLICT])
  })

  it('triggers see everything', () => {
    const pair = open()
    pair.others('CREATE TRIGGER x AFTER DELETE ON t BEGIN UPDATE t SET n = 9; END')
    pair.write('DELETE FROM t')
    expect(pair.sync()).toEqual(['done'])
    expect(pair.rows('SELECT n FROM t')).toEqual([[9], [9]])
  })

  it('UPDATE OR REPLACE does not reach outside when it uses a partial index', () => {
    const pair = new Pair(
      [
        `CREATE TABLE t (id INTEGER PRIMARY KEY, list TEXT, code UNIQUE, n) ${options}`,
        "CREATE INDEX mine ON t (n) WHERE list = 'mine'",
        "INSERT INTO t VALUES (1, 'mine', 1, 0)",
      ],
      { caller, tables: [{ name: 't', where: [{ column: 'list', is: '=', value: 'mine' }] }] },
    )
    pair.others(rules('t'), "INSERT INTO t VALUES (2, 'other', 2, 0)")
    pair.write("UPDATE OR REPLACE t SET code = 2 WHERE list = 'mine' AND n = 0")
    expect(pair.sync()).toEqual([CONFLICT])
  })

  it.runIf(caller)('a filter says nothing about hidden rows', () => {
    const messages = ['mine', 'other'].map((list) => {
      const pair = open()
      pair.others(`UPDATE t SET n = -1, list = '${list}' WHERE id = 2`)
      pair.write("REPLACE INTO t VALUES (2, 'mine', 9, 0)")
      pair.sync()
      return pair.row.refused[0].message
    })
    expect(messages[0]).toBe(messages[1])
  })

  it.each([
    [{ parts: [{ table: 't', where: 'id IN (SELECT id FROM t)' }] }, 'SQL_FAILED'],
    [{ parts: [{ table: 't', where: '1; DELETE FROM t' }] }, 'SQL_FAILED'],
    [{ parts: [{ table: 't', where: '"gone" = 1' }] }, 'SQL_FAILED'],
    [{ parts: [null] }, 'SQL_REFUSED'],
    [{ segments: [[{ keys: 1 }]] }, 'SQL_REFUSED'],
    [[], 'SQL_REFUSED'],
    [null, 'SQL_REFUSED'],
  ])('rejects the effects %j', (effects, code) => {
    const pair = open()
    pair.write('DELETE FROM t')
    pair.pending[0] = { ...pair.pending[0], effects: effects as never }
    expect(pair.sync()).toEqual([code])
  })
})

describe('write effects - rows that pending writes have moved outside the filter', () => {
  const open = (omitted: string[] = []) => {
    const pair = new Pair(
      ['CREATE TABLE t (a, b, done, PRIMARY KEY (a, b))', "INSERT INTO t VALUES ('it''s', x'00', 0)"],
      {
        caller: anna,
        tables: [{ name: 'T', where: [{ column: 'done', is: '=', value: 0 }] }],
        schema: [{ name: 't', key: ['a', 'b'], omitted } as never],
      },
    )
    pair.others(rules('t'), "INSERT INTO t VALUES ('it''s', 1, 1)")
    return pair
  }

  it.each([
    ['UPDATE t SET done = 0', [[0], [1]]],
    ['DELETE FROM t', [[1]]],
    ["REPLACE INTO t VALUES ('it''s', x'00', 2)", [[1], [2]]],
    ["INSERT INTO t VALUES ('it''s', x'00', 2) ON CONFLICT DO UPDATE SET done = 3", [[1], [3]]],
  ])('%s reaches them, and no others', (sql, rows) => {
    const pair = open()
    pair.write('UPDATE t SET done = NULL')
    expect(pair.write(sql)).toEqual([1])
    expect(pair.sync()).toEqual(['done', 'done'])
    expect(pair.rows('SELECT done FROM t ORDER BY done')).toEqual(rows)
  })

  it('so do later statements of the same write, and subqueries', () => {
    const pair = open()
    pair.write('UPDATE t SET done = 1', 'UPDATE t SET done = 2')
    pair.write("INSERT INTO t SELECT 'count', count(*), 0 FROM t")
    expect(pair.sync()).toEqual(['done', 'done'])
    expect(pair.rows("SELECT done FROM t WHERE a != 'count' ORDER BY done")).toEqual([[1], [2]])
  })

  it('a write that fails reports its own error', () => {
    const pair = open()
    pair.write('UPDATE t SET done = 1')
    expect(() => pair.write('INSERT INTO t SELECT * FROM t')).toThrow('UNIQUE')
  })

  it('a filter on an omitted column is left to the cluster', () => {
    const pair = open(['done'])
    pair.arrive('UPDATE t SET done = NULL')
    pair.write('DELETE FROM t')
    expect(pair.pending[0].effects?.parts?.[0].where).toBe('("T"."done" IS 0)')
  })
})

describe('write effects - from a faulty client', () => {
  const outcomeOf = (json: string, limits = {}) => {
    const pair = new Pair(NOTES)
    pair.write("DELETE FROM n WHERE id = 'none'")
    pair.effectsJson = json
    Object.assign(pair.limits, limits)
    return pair.sync()[0]
  }
  const probing = (probe: string) => JSON.stringify({ segments: [[{ count: 1, probe }]] })

  it('the values of a probe are not read', () => {
    expect(outcomeOf(probing("n WHERE 0 GROUP BY id UNION ALL SELECT x'00'"))).toBe(CONFLICT)
  })

  it('unknown fields may be nested deeply', () => {
    expect(outcomeOf(`{"parts":[{"later":${'['.repeat(1e5)}${']'.repeat(1e5)}}]}`)).toBe('done')
  })

  it('names are limited', () => {
    const omitted = Array.from({ length: 10_000 }, (_, i) => `c${i}`)
    expect(outcomeOf(JSON.stringify({ parts: [{ table: 'n', omitted }] }))).toBe('SQL_REFUSED')
  })

  it('their size counts toward the budget', () => {
    expect(outcomeOf(JSON.stringify({ later: 'x'.repeat(2e5) }), { stepsMax: 1e5 })).toBe('SQL_FAILED')
  })

  it('they are ignored below feature level 5', () => {
    expect(outcomeOf(probing('n'))).toBe(CONFLICT)
    expect(outcomeOf(probing('n'), { featureLevel: 4 })).toBe('done')
  })
})

describe('write effects - omitted columns', () => {
  const open = (key = '') =>
    new Pair(
      [`CREATE TABLE p (id TEXT PRIMARY KEY ${key}, title, photo)`, "INSERT INTO p VALUES ('a', 'A', NULL)"],
      {
        schema: [{ name: 'p', omitted: ['photo'] } as never],
      },
    )

  it('can be written, and are not part of *', () => {
    const pair = open()
    pair.write("UPDATE p SET photo = 'new' RETURNING *")
    pair.write("REPLACE INTO p VALUES ('a', 'B', 'newer')")
    pair.write(
      "INSERT INTO p (id, photo) VALUES ('a', 'newest') ON CONFLICT DO UPDATE SET photo = excluded.photo",
    )
    expect(pair.shown('SELECT * FROM p')).toEqual([['a', 'B']])
    expect(pair.sync()).toEqual(['done', 'done', 'done'])
    expect(pair.rows('SELECT * FROM p')).toEqual([['a', 'B', 'newest']])
  })

  it.each([
    'SELECT photo FROM p',
    'SELECT 1 FROM p JOIN p AS q USING (photo)',
    'DELETE FROM p WHERE photo ISNULL',
    "UPDATE p SET title = 'B' RETURNING photo",
    "INSERT INTO p (id) VALUES ('a') ON CONFLICT DO UPDATE SET title = photo",
  ])('cannot be read by %s', (sql) => {
    const pair = open()
    expect(() => pair.write(sql)).toThrow('p.photo is not synced')
    expect(() => pair.shown(sql)).toThrow('p.photo is not synced')
  })

  it.each([
    ['REPLACE', ''],
    ['INSERT', 'ON CONFLICT REPLACE'],
  ])('are not reset by %s %s', (verb, key) => {
    const pair = open(key)
    expect(() => pair.write(`${verb} INTO p (id, title) VALUES ('a', 'B')`)).toThrow('would reset')
    pair.write(`${verb} INTO p (id, title) VALUES ('b', 'B')`)
    pair.others("INSERT INTO p VALUES ('b', 'C', 'photo')")
    expect(pair.sync()).toEqual([CONFLICT])
  })
})

it('write effects - the device knows its caller', () => {
  const pair = new Pair(['CREATE TABLE o (owner PRIMARY KEY NOT NULL DEFAULT (caller()), team)'], {
    caller: anna,
  })
  pair.others(rules('o'))
  pair.write("INSERT INTO o (team) VALUES (claim('team'))")
  pair.view.invalidate()
  expect(pair.shown('SELECT * FROM o WHERE owner = caller()')).toEqual([['anna', 'red']])
  expect(pair.sync()).toEqual(['done'])
})

describe('write effects - migrations', () => {
  const TABLES = ['people', 'old'].map(
    (name) => `CREATE TABLE ${name} (id TEXT PRIMARY KEY, phone, mail, note)`,
  )
  const alter = (...changes) => changes.map((change) => `ALTER TABLE people ${change}`).join(';')
  const REPLACED = alter('DROP phone', 'ADD city')
  const SWAPPED = alter('RENAME phone TO x', 'RENAME mail TO phone', 'RENAME x TO mail')
  const REBUILT = 'DROP TABLE people; CREATE TABLE people (id TEXT PRIMARY KEY, mail, phone, note)'
  const BY_POSITION = "INSERT INTO people VALUES ('1', '555', 'a@example.org', '')"
  const BY_NAME = "INSERT INTO people (id, mail) VALUES ('1', 'a@example.org')"
  const start = () =>
    new Pair([...TABLES, "INSERT INTO people VALUES ('0', '1', '2', '3')"], {
      schema: [{ name: 'people' }, { name: 'old' }],
    })

  it.each([
    [BY_POSITION, REPLACED, CONFLICT],
    [BY_POSITION, REBUILT, CONFLICT],
    [BY_POSITION.replace('people', 'main."People" AS p'), SWAPPED, CONFLICT],
    ['INSERT INTO old (id, phone, mail, note) SELECT * FROM people', REPLACED, CONFLICT],
    ['UPDATE people SET mail = "phone"', REPLACED, CONFLICT],
    [BY_NAME, SWAPPED, CONFLICT],
    [BY_NAME, alter('RENAME mail TO old_mail', 'ADD mail'), CONFLICT],
    [BY_NAME, REPLACED, 'done'],
    [`${BY_NAME} RETURNING id, *`, alter('ADD city'), 'done'],
    ["UPDATE people SET note = 'archived', mail = date(0)", alter('ADD archived', 'ADD date'), 'done'],
    [`${BY_NAME} RETURNING id; ${BY_POSITION.replace('1', '2')}`, REPLACED, CONFLICT],
    [BY_NAME, alter('RENAME phone TO tel'), 'done'],
    ['UPDATE people SET note = (SELECT count(*) * 2 FROM people)', SWAPPED, 'done'],
  ])('%s, then %s: %s', (sql, migration, outcome) => {
    const pair = start()
    pair.write(sql)
    pair.others(migration)
    pair.arrive(migration)
    const all = 'SELECT * FROM people LEFT JOIN old'
    const shown = pair.shown(all)
    expect(pair.sync()).toEqual([outcome])
    expect(pair.rows(all)).toEqual(shown)
  })

  it('entries of feature level 5 replay without the check', () => {
    const pair = start()
    pair.limits.featureLevel = 5
    pair.write(BY_POSITION)
    pair.others(REPLACED)
    expect(pair.sync()).toEqual(['done'])
  })
})
