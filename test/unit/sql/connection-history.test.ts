/**
 * A connection's history decides no result. Each case runs on a replica that keeps its connection, and on one that is
 * restored from a snapshot before every request. See docs/internals/decisions/determinism.md.
 */
import { describe, expect, it } from 'vitest'
import { BlockFile } from '../../../src/sql/pages/block-file.ts'
import { SessionFactory } from '../../../src/sql/session/session.ts'
import { NOTHING_STICKY } from '../../../src/sql/sqlite/connection.ts'
import { ANNA, rule } from './rules-support.ts'
import { type ApplyOptions, binary, restoreInto, type Statement, stmt, TestEngine } from './support.ts'

type Request = Statement | Statement[]

/** Expects the same results and bytes on both replicas. Returns the last result of each request, in brief. */
function onBoth(requests: Request[], options: ApplyOptions = {}): unknown[] {
  const warm = new TestEngine()
  const cold = new TestEngine()
  return requests.map((request) => {
    restoreInto(cold.engine, cold.snapshot())
    const [results, others] = [warm, cold].map((db) =>
      db.apply([request].flat(), { mode: 'request', ...options }),
    )
    expect(others, JSON.stringify(request).slice(0, 200)).toEqual(results)
    expect(cold.digest(), JSON.stringify(request).slice(0, 200)).toBe(warm.digest())
    const last = results.at(-1)
    return last.values ?? last.message ?? 'done'
  })
}

const times = (count: number, text: (i: number) => string) => Array.from({ length: count }, (_, i) => text(i))
const series = (count: number) =>
  `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`

describe('compiling draws no random numbers', () => {
  const TABLES = times(7, (i) => `CREATE TABLE t${i} AS SELECT 1 AS id`)
  const JOIN = times(7, (i) => `t${i}`).join()

  it.each([
    ['UPDATE with FROM', `UPDATE users SET token = hex(randomblob(16)) FROM ${JOIN}`],
    [
      'window functions',
      `INSERT INTO users SELECT random() + ${['sum', 'min', 'max', 'avg', 'count', 'total'].map((name) => `${name}(id) OVER ()`).join('+')} FROM t0`,
    ],
    ['a view, whose names are cached', 'INSERT INTO users SELECT random() FROM v'],
  ])('%s', (_name, sql) => {
    const schema = [
      ...TABLES,
      'CREATE TABLE users AS SELECT 0 AS token',
      `CREATE VIEW v AS SELECT * FROM ${JOIN}`,
    ]
    expect(onBoth([schema, sql, sql])).toEqual(['done', 'done', 'done'])
  })

  it('duplicate column names are numbered in order', () => {
    const results = onBoth([
      [...TABLES, `CREATE VIEW v AS SELECT *, 1 AS "id:7", 1 AS id FROM ${JOIN}`],
      'SELECT * FROM v',
      'CREATE TABLE copy AS SELECT * FROM v',
      "SELECT group_concat(name, ' ') FROM pragma_table_info('copy')",
    ])
    expect(results.at(-1)).toEqual([['id id:1 id:2 id:3 id:4 id:5 id:6 id:7 id:8']])
  })

  it('the work for duplicate names stays linear', () => {
    const sql = `SELECT count(*) FROM (SELECT ${times(2000, () => '1 AS id')})`
    expect(onBoth([sql], { countsWork: true, stepsMax: 900_000 })).toEqual([[[1]]])
  })
})

describe('after every table was emptied', () => {
  const emptied = (...suffixes: string[]) =>
    ['x', ...suffixes.map((s) => `x_${s}`)].map((t) => `DELETE FROM ${t}`)
  const FTS5 = emptied('data', 'idx', 'content', 'docsize', 'config')
  const TEXT = "INSERT INTO x VALUES ('word')"
  const SEARCH = "SELECT count(*) FROM x WHERE x MATCH 'word'"

  it('FTS5 asks for a rebuild, and works after it', () => {
    const rebuild = "INSERT INTO x (x) VALUES ('rebuild')"
    const results = onBoth([
      'CREATE VIRTUAL TABLE x USING fts5 (a)',
      TEXT,
      FTS5,
      [TEXT, TEXT],
      rebuild,
      TEXT,
      SEARCH,
    ])
    expect(results.slice(3)).toEqual([expect.stringContaining("run 'rebuild'"), 'done', 'done', [[1]]])
  })

  it("a contentless FTS5 table works after 'delete-all'", () => {
    const results = onBoth([
      "CREATE VIRTUAL TABLE x USING fts5 (a, content = '')",
      TEXT,
      emptied('data', 'idx', 'docsize', 'config'),
      "INSERT INTO x (x) VALUES ('delete-all')",
      TEXT,
      SEARCH,
    ])
    expect(results.slice(3)).toEqual(['done', 'done', [[1]]])
  })

  it('FTS4 just works', () => {
    const cleanUp = emptied('content', 'segments', 'segdir', 'docsize', 'stat')
    expect(onBoth(['CREATE VIRTUAL TABLE x USING fts4 (a)', TEXT, cleanUp, TEXT, SEARCH]).at(-1)).toEqual([
      [1],
    ])
  })

  it.each([
    ['fts5 (a)', TEXT, FTS5],
    ['rtree (id, a, b)', 'INSERT INTO x VALUES (1, 2, 3)', emptied('node', 'rowid', 'parent')],
    ['geopoly ()', 'INSERT INTO x VALUES (geopoly_regular(0, 0, 1, 3))', emptied('node', 'rowid', 'parent')],
  ])('%s rejects writes, and can be dropped and created again', (module, insert, cleanUp) => {
    const create = `CREATE VIRTUAL TABLE x USING ${module}`
    const results = onBoth([create, insert, cleanUp, insert, 'DROP TABLE x', create, insert])
    expect(results.slice(3)).toEqual([expect.stringMatching(/rebuild|malformed/), 'done', 'done', 'done'])
  })

  it('FTS5 can be dropped after its shadow tables', () => {
    const drops = ['x_config', 'x_data', 'x'].map((table) => `DROP TABLE ${table}`)
    expect(onBoth(['CREATE VIRTUAL TABLE x USING fts5 (a)', TEXT, drops]).at(-1)).toBe('done')
  })
})

describe('a virtual table that finds its shadow tables corrupt', () => {
  const SCHEMA = ['CREATE VIRTUAL TABLE x USING fts5 (a)', "INSERT INTO x VALUES ('word')"]
  const CORRUPT = expect.stringMatching(/corrupt|malformed/)

  it('fails a transaction at its commit', () => {
    const requests = [SCHEMA, 'DELETE FROM x_data WHERE id = 10', "INSERT INTO x VALUES ('more')"]
    expect(onBoth(requests, { transaction: true }).at(-1)).toEqual(CORRUPT)
  })

  it.each(['1 - 1', "json('{')"])(
    'fails its statement although a row of another table has CHECK (%s)',
    (check) => {
      const violated = [
        `CREATE TABLE t (a CHECK (a = 0 OR ${check}))`,
        'PRAGMA ignore_check_constraints = ON',
        'INSERT INTO t VALUES (1)',
      ]
      expect(onBoth([SCHEMA, violated, 'DELETE FROM x_data', "SELECT * FROM x ('word')"]).at(-1)).toEqual(
        CORRUPT,
      )
    },
  )
})

describe('virtual tables carry nothing from one request to the next', () => {
  const FTS5 = ['CREATE VIRTUAL TABLE x USING fts5 (a)', 'CREATE TABLE t (a)']
  const TEXT = "INSERT INTO x VALUES ('word')"
  const words = (count: number) =>
    `${series(count)} INSERT INTO x SELECT 'w' || i || ' ' || hex(randomblob(20)) FROM n`

  it.each<[string, Request[]]>([
    ["FTS5's cursor numbers", [FTS5, TEXT, ...times(2, () => 'INSERT INTO t SELECT x FROM x')]],
    ["MATCH '*id'", [FTS5, TEXT, ...times(2, () => "INSERT INTO t SELECT x FROM x WHERE x MATCH '*id'")]],
    ["MATCH '*reads'", [FTS5, TEXT, "INSERT INTO t SELECT x FROM x WHERE x MATCH '*reads'"]],
    [
      "the version of FTS5's settings",
      [
        FTS5,
        "INSERT INTO x (x, rank) VALUES ('automerge', 2)",
        TEXT,
        "INSERT INTO x (x) VALUES ('rebuild')",
        TEXT,
      ],
    ],
    [
      "FTS5's settings, written directly",
      [FTS5, TEXT, "INSERT INTO x_config VALUES ('pgsz', 32)", words(20)],
    ],
    [
      "FTS5's settings, written by a trigger",
      [
        [...FTS5, "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO x_config VALUES ('pgsz', 32); END"],
        TEXT,
        ['INSERT INTO t VALUES (1)', words(20)],
      ],
    ],
    [
      "FTS5's count of rows without tokens",
      [
        "CREATE VIRTUAL TABLE x USING fts5 (a, content = '', contentless_delete = 1)",
        "INSERT INTO x VALUES ('')",
        TEXT,
      ],
    ],
    [
      "the parameters of FTS5's own statements",
      [
        [
          "CREATE VIRTUAL TABLE x USING fts5 (a, content = '', contentless_delete = 1)",
          `${series(70)} INSERT INTO x SELECT 'word w' || i FROM n`,
        ],
        "UPDATE x SET a = 'other' WHERE rowid % 7 = 1",
        TEXT,
      ],
    ],
    ["FTS5's settings, whose table is dropped", [FTS5, TEXT, ['DROP TABLE x_config', TEXT]]],
    [
      "R*Tree's row estimate",
      [
        [
          'CREATE VIRTUAL TABLE r USING rtree (id, a, b)',
          'CREATE TABLE t (a); CREATE TABLE s (k INTEGER PRIMARY KEY)',
          `${series(3)} INSERT INTO r SELECT 9 - i, i, i FROM n`,
          `${series(1000)} INSERT INTO s SELECT i FROM n`,
        ],
        'SELECT * FROM r',
        ['ANALYZE', 'INSERT INTO t SELECT id FROM r, s WHERE id = k'],
      ],
    ],
  ])('%s', (_name, requests) => {
    onBoth(requests)
  })

  it('EXPLAIN shows no address', () => {
    expect(onBoth([FTS5, 'EXPLAIN SELECT * FROM x']).at(-1).flat()).toContain('vtab')
  })

  it("FTS4's automerge setting, which is deleted with the last row", { tags: 'ci' }, () => {
    const setUp = ['CREATE VIRTUAL TABLE x USING fts4 (a)', "INSERT INTO x (x) VALUES ('automerge=2')", TEXT]
    onBoth([setUp[0], setUp.slice(1), 'DELETE FROM x', ...times(20, () => words(4000))])
  })
})

it('a plan that depends on parameters is the same for a cached statement', () => {
  const sql = 'INSERT INTO copy SELECT b FROM t WHERE a = ? AND b LIKE ? LIMIT ?'
  onBoth([
    [
      'CREATE TABLE copy (b); CREATE TABLE t (a, b TEXT COLLATE NOCASE); CREATE INDEX i ON t (b DESC) WHERE a = 1',
      `${series(20)} INSERT INTO t SELECT i % 3, 'x' || i FROM n`,
    ],
    ...[1, 2, 1, null, 0].flatMap((a) => ['x%', '%'].map((like) => stmt(sql, [a, like, 3]))),
  ])
})

it('a computed NaN has the same bits on every CPU', () => {
  const sql = "SELECT hex(substr(geopoly_xform('[[0,0],[1,0],[0,1],[0,0]]', 9e999, 0, 0, 1, 0, 0), 5, 4))"
  expect(onBoth([sql])).toEqual([[['0000C07F']]])
})

describe('a connection says whether it has bypassed its caches', () => {
  const SCHEMA = [
    'CREATE VIRTUAL TABLE f5 USING fts5 (a)',
    'CREATE VIRTUAL TABLE f4 USING fts4 (a)',
    'CREATE VIRTUAL TABLE f3 USING fts3 (a)',
    'CREATE VIRTUAL TABLE r USING rtree (id, a, b)',
    'CREATE VIRTUAL TABLE g USING geopoly ()',
    'CREATE TABLE t (a PRIMARY KEY)',
    'CREATE TABLE child (a REFERENCES t ON DELETE CASCADE)',
    'CREATE TRIGGER gone AFTER DELETE ON child BEGIN DELETE FROM r_parent; END',
    'CREATE TRIGGER indexed AFTER INSERT ON t BEGIN INSERT INTO f5 VALUES (new.a); END',
    'CREATE TRIGGER spy AFTER INSERT ON g_rowid BEGIN SELECT 1; END',
    'ANALYZE',
  ]

  function bypasses(...statements: string[]): boolean {
    const session = new SessionFactory(binary, true).open(new BlockFile(), NOTHING_STICKY)
    session.vfs.begin(0, 'write')
    for (const sql of SCHEMA) session.connection.run(sql)
    session.reopen(NOTHING_STICKY)
    for (const sql of statements) session.connection.run(sql)
    return session.connection.bypassesCaches
  }

  it('not for ordinary statements', () => {
    const ordinary = ['f5', 'f4', 'f3'].flatMap((table) => [
      `INSERT INTO ${table} VALUES ('a b'), ('c')`,
      `UPDATE ${table} SET a = 'd' WHERE ${table} MATCH 'c'`,
      `INSERT INTO ${table} (${table}) VALUES ('optimize')`,
      `DELETE FROM ${table}`,
    ])
    const others = [
      `${series(500)} INSERT INTO r SELECT i, i, i FROM n`,
      'DELETE FROM r',
      'SELECT * FROM f5_data',
      `INSERT INTO t ${times(500, (i) => `SELECT ${i}`).join(' UNION ALL ')}`,
    ]
    expect(bypasses(...ordinary, ...others)).toBe(false)
    expect(bypasses('BEGIN', 'SAVEPOINT s', ...ordinary, ...others, 'COMMIT')).toBe(false)
    expect(bypasses("SELECT * FROM json_each('[1]')", 'CREATE TABLE other (a)', 'ANALYZE t')).toBe(false)
  })

  it.each([
    ['DELETE FROM f5_config'],
    ['UPDATE f4_stat SET value = 1'],
    ['INSERT INTO r_rowid VALUES (1, 1)'],
    ['DELETE FROM g_node'],
    ['DELETE FROM t'],
    ['INSERT INTO g VALUES (geopoly_regular(0, 0, 1, 3))'],
    ['DELETE FROM sqlite_stat1'],
    ["INSERT INTO f5 (f5) VALUES ('rebuild')"],
    ["INSERT INTO f3 (f3) VALUES ('automerge=2')"],
    ['SELECT * FROM r', 'ANALYZE'],
    ['SELECT * FROM f5', 'DROP TABLE f5_idx'],
  ])('for %s', (...statements) => {
    expect(bypasses(...statements)).toBe(true)
  })
})

describe('a virtual table', () => {
  it('does not cache a view in the place of its shadow table', () => {
    const results = onBoth([
      ['CREATE VIRTUAL TABLE x USING fts5 (a)', "INSERT INTO x VALUES ('word')"],
      ['ALTER TABLE x_config RENAME TO settings', 'CREATE VIEW x_config AS SELECT * FROM settings'],
      "INSERT INTO x VALUES ('one')",
      "UPDATE settings SET v = 99 WHERE k = 'version'",
      "INSERT INTO x VALUES ('two')",
    ])
    expect(results.at(-1)).toContain('invalid fts5 file format')
  })

  it.each(['INSERT INTO t VALUES (1)', 'UPDATE t SET a = 1', 'DELETE FROM t'])(
    'that a rule reads does not take the RETURNING of %s',
    (sql) => {
      const db = new TestEngine()
      db.execute(
        'CREATE TABLE t AS SELECT 1 AS a',
        'CREATE VIRTUAL TABLE area USING rtree (id, low, high)',
        'INSERT INTO area VALUES (1, 0, 9)',
        ...['read', 'insert', 'update', 'delete'].map((action) =>
          rule('t', action, 'a IN (SELECT id FROM area)'),
        ),
      )
      db.engine.dropSessions()
      expect(db.apply([`${sql} RETURNING a`], { caller: ANNA })).toMatchObject([
        { kind: 'rows', values: [[1]] },
      ])
    },
  )
})
