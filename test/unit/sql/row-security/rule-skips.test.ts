/** Skipping hidden rows changes neither results nor their order. rule-costs.test.ts shows that it saves work. */
import { expect, test } from 'vitest'
import { rule } from '../rules-support.ts'
import { TestEngine } from '../support.ts'

const MINE = 'SELECT team FROM members WHERE person = caller()'
const RULES = [
  `team IN (${MINE})`,
  `claim('role') = 'admin' OR team = 7 OR team IN (${MINE})`,
  'EXISTS (SELECT 1 FROM members m WHERE m.team = t.team AND person = caller())',
  'team IN (SELECT team FROM mine)',
  `team IN (WITH RECURSIVE r(n) AS (${MINE} UNION SELECT 7 FROM r) SELECT n FROM r)`,
]
const LOOPS = [
  "INDEXED BY by_word WHERE word = 'a'",
  "INDEXED BY by_word WHERE word = 'a' ORDER BY id DESC",
  "INDEXED BY by_word WHERE word IN ('a', 'b', 'c') ORDER BY word DESC",
  "INDEXED BY by_word WHERE word LIKE 'b%'",
  'INDEXED BY by_word WHERE word IS NULL',
  'INDEXED BY by_word ORDER BY word NULLS LAST',
  'INDEXED BY by_pair WHERE n = 2 AND x IN (0, 0.5, 1, 9)',
  'INDEXED BY by_pair WHERE n IN (1, 2) AND x < 2 ORDER BY x LIMIT 9',
  'INDEXED BY by_pair WHERE (n, x) > (0, 1) ORDER BY n DESC, x',
  'INDEXED BY by_code WHERE code > 5',
  'NOT INDEXED WHERE id BETWEEN 9 AND 2500',
  'NOT INDEXED ORDER BY id DESC',
]
const QUERIES = LOOPS.flatMap((loop) => [
  ...['*', 'DISTINCT word', 'max(x)'].map((columns) => `SELECT ${columns} FROM t ${loop}`),
  `SELECT (SELECT group_concat(id + value) FROM t ${loop}) FROM json_each('[1,2]')`,
  `SELECT value, t.id FROM (SELECT 1 AS value UNION SELECT 2) LEFT JOIN t ${loop.replace('WHERE', 'ON')}`,
])

function tableOf(options: string, where: string) {
  const db = new TestEngine()
  db.execute(
    `CREATE TABLE t (id INTEGER PRIMARY KEY, team INTEGER, word TEXT COLLATE NOCASE, n, x REAL, code NOT NULL) ${options}`,
    `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 3000) INSERT INTO t
      SELECT i, i % 199, nullif(substr('aAbB-', 1 + i % 5, 1), '-'), i % 3, nullif(i % 7, 6) / 2.0, i * 17 % 3001 FROM s WHERE ${where}`,
    'CREATE INDEX by_team ON t (team); CREATE INDEX by_word ON t (word); CREATE INDEX by_pair ON t (n, x DESC)',
    'CREATE UNIQUE INDEX by_code ON t (code)',
    'CREATE TABLE members (person TEXT, team INTEGER, PRIMARY KEY (person, team))',
    "INSERT INTO members VALUES ('a', 7), ('a', 8), ('b', 7)",
    `CREATE VIEW mine AS ${MINE}`,
  )
  return db
}

test.each(['', 'WITHOUT ROWID'])(
  'rule skips - results equal those without hidden rows %s',
  { tags: 'ci' },
  (options) => {
    const engines = [tableOf(options, '1'), tableOf(options, 'i % 199 IN (7, 8)')]
    for (const text of RULES) {
      for (const db of engines) {
        if (text !== RULES[0]) db.execute('DELETE FROM debros_rules')
        db.execute(rule('t', 'read', text))
      }
      for (const sql of QUERIES)
        for (const id of ['a', 'b']) {
          const [crowded, alone] = engines.map((db) => db.read([sql], { caller: { id } })[0])
          expect(crowded.message, sql).toBeUndefined()
          expect(crowded.values, `${sql} under ${text}`).toEqual(alone.values)
        }
    }
  },
)

const OPEN = "SELECT id FROM t INDEXED BY by_status WHERE status = 'open'"
const caller = { id: 'a', claims: { json: 'malformed' } }

/** OPEN finds row 0 among 4,000 hidden ones. Only the list reaches the caller's other rows, of which there are `done`. */
function crowded({ allow = '1', done = 1, bytes = 1, key = 'x' }) {
  const db = new TestEngine()
  const times = (n) => `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ${n})`
  const results = db.execute(
    'CREATE TABLE t (id INTEGER PRIMARY KEY, owner TEXT, status TEXT, x)',
    `CREATE INDEX by_owner ON t (owner); CREATE INDEX by_status ON t (status, ${key})`,
    `${times(4001)} INSERT INTO t SELECT i - 1, iif(i = 1, 'a', 'b'), 'open', 0 FROM s`,
    `${times(done)} INSERT INTO t SELECT NULL, 'a', 'done', zeroblob(${bytes}) FROM s`,
    'CREATE TABLE big (n); INSERT INTO big VALUES (9223372036854775807), (1)',
    "CREATE VIEW claimed AS SELECT value FROM json_each(claim('json'))",
    rule('t', 'read', `owner = caller() AND (status = 'open' OR ${allow})`),
  )
  expect(results.filter(({ kind }) => kind === 'error')).toEqual([])
  return db
}

test.each([
  "x = claim('json') ->> 'x'",
  "x IN (SELECT value FROM json_each(claim('json')))",
  'x IN (SELECT value FROM claimed)',
  'x = (SELECT sum(n) FROM big)',
  "x IN (SELECT n FROM big LIMIT claim('json'))",
  "x IN (SELECT n FROM big LIMIT 1 OFFSET 'x')",
  'x IN (SELECT count(*) OVER (ROWS -1 PRECEDING) FROM big)',
])('rule skips - hidden rows do not make a query fail under %s', (allow) => {
  expect(crowded({ allow }).read([OPEN], { caller })).toMatchObject([{ values: [[0]] }])
})

test.each([
  { countsWork: true, stepsMax: 60_000 },
  { countsWork: false, stepsMax: 32_000 },
])('rule skips - no list is paid from the budget %o', (budget) => {
  const db = crowded({ done: 2000 })
  for (const limits of [{}, budget])
    expect(db.apply([OPEN], { caller, mode: 'request', ...limits })).toMatchObject([{ values: [[0]] }])
})

test('rule skips - the work for a list of wide keys is bounded', () => {
  const [few, many] = [60, 240].map((done) => {
    let checks = 0
    const results = crowded({ done, bytes: 20_000 }).read([OPEN], { caller, isAbandoned: () => ++checks < 0 })
    expect(results).toMatchObject([{ values: [[0]] }])
    return checks
  })
  expect(many).toBeLessThan(1.5 * few)
})

test('rule skips - a key may exceed the limit for values', () => {
  const db = crowded({ bytes: 40_000, key: 'x, x COLLATE NOCASE' })
  expect(db.read([OPEN], { caller, valueBytesMax: 65_536 })).toMatchObject([{ values: [[0]] }])
})

test('rule skips - a list may use a partial index that fixes a column of its keys', () => {
  const db = new TestEngine()
  db.execute(
    'CREATE TABLE t (team INTEGER, doc INTEGER, status TEXT)',
    "CREATE UNIQUE INDEX active ON t (team, doc) WHERE status = 'active'; CREATE INDEX by_doc ON t (doc, status)",
    "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 500) INSERT INTO t SELECT i, 5, 'active' FROM s",
    "CREATE TABLE members (person TEXT, team INTEGER, PRIMARY KEY (person, team)); INSERT INTO members VALUES ('a', 400)",
  )
  db.apply([rule('t', 'read', `team IN (${MINE}) AND status = 'active'`)])
  expect(db.read(['SELECT team FROM t WHERE doc = 5'], { caller: { id: 'a' } })).toMatchObject([
    { values: [[400]] },
  ])
})

const COUNT_OPEN = "SELECT count(*) FROM t WHERE status = 'open'"

function openTasks(allow: string) {
  const db = new TestEngine()
  db.execute(
    'CREATE TABLE t (team INTEGER, status); CREATE INDEX by_team ON t (team); CREATE INDEX by_status ON t (status)',
    "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 200) INSERT INTO t SELECT i, 'open' FROM s",
    "CREATE TABLE members (person TEXT, team INTEGER, PRIMARY KEY (person, team)); INSERT INTO members VALUES ('a', 150)",
  )
  db.apply([rule('t', 'read', allow)])
  return db
}

test("rule skips - a rule with many alternatives compiles within a caller's budget", () => {
  const db = openTasks(
    [`team IN (${MINE})`, ...Array.from({ length: 100 }, (_, i) => `team = ${2_000 + i}`)].join(' OR '),
  )
  const options = {
    caller: { id: 'a' },
    mode: 'request',
    featureLevel: 7,
    countsWork: true,
    stepsMax: 1_000_000,
  }
  expect(db.apply([COUNT_OPEN], options)).toMatchObject([{ values: [[1]] }])
})

test('rule skips - a row that an alternative finds, but the rest of the rule hides, stays hidden', () => {
  const db = openTasks(`(team IN (${MINE}) OR team = 190) AND team + 0 <> 190`)
  expect(db.read([COUNT_OPEN], { caller: { id: 'a' } })).toMatchObject([{ values: [[1]] }])
})

test('rule skips - a statement with many loops stays within its memory', () => {
  const sql = Array(250).fill(COUNT_OPEN).join(' UNION ALL ')
  const options = { caller: { id: 'a' }, valueBytesMax: 2 ** 20 }
  expect(openTasks(`team IN (${MINE})`).read([sql], options)).toMatchObject([
    { values: Array(250).fill([1]) },
  ])
})
