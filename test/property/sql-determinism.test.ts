/**
 * Replicas that apply the same commands end up with the same bytes and give the same results, despite restarts from a
 * snapshot, local reads, retries, pages on disk, and changes of the capture settings or of SQLite's build. The fuzzer
 * (test/fuzz) varies the SQL instead.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import fc from 'fast-check'
import { afterAll, describe, expect, it } from 'vitest'
import { FIRST_LEVEL, SQLITE_BUILD_LEVEL } from '../../src/base/index.ts'
import type { RequestOutcome } from '../../src/raft/dedup/index.ts'
import {
  compileSqlite,
  type SqlApplyItem,
  type SqlCommand,
  SqlEngine,
  type SqlParameter,
  type SqlResult,
  type SqlStatement,
} from '../../src/sql/index.ts'
import { openPageFile, PageFile } from '../../src/sql/pages/page-disk.ts'
import { compileByLevel, type SqliteBinary } from '../../src/sql/sqlite/sqlite-binary.ts'
import { runs } from '../runs.ts'
import { digestOf, restoreInto, snapshotOf } from '../unit/sql/support.ts'

const binary = compileSqlite()
const byRules = compileByLevel()

/** Instances with more memory in use than is guaranteed to be the same everywhere. None of it is ever needed. */
const large: SqliteBinary = {
  instantiate: () => {
    const instance = binary.instantiate()
    instance.api._malloc(1024 * 1024 * 1024)
    return instance
  },
}

const SCHEMA = [
  `CREATE TABLE a (id INTEGER PRIMARY KEY, x UNIQUE, y DEFAULT (random()), z DEFAULT CURRENT_TIMESTAMP)`,
  `CREATE TABLE b (id INTEGER PRIMARY KEY AUTOINCREMENT, x TEXT, y DEFAULT (randomblob(8)),
     a REFERENCES a (id) ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)`,
  `CREATE TABLE c (x PRIMARY KEY, y, z AS (x || '!') STORED) WITHOUT ROWID`,
  `CREATE VIRTUAL TABLE f USING fts4(x)`,
  `CREATE VIRTUAL TABLE f5 USING fts5(x, y UNINDEXED, prefix = 2, locale = 1)`,
  `CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, y0, y1, +what)`,
  `CREATE VIRTUAL TABLE shapes USING geopoly(what)`,
]

const TRIGGER = `CREATE TRIGGER IF NOT EXISTS g AFTER INSERT ON a BEGIN
  INSERT INTO b (x, a) VALUES (random() || '-' || last_insert_rowid(), new.id);
  SELECT CASE new.x WHEN 5 THEN raise(ROLLBACK, 'rollback') WHEN 3 THEN raise(FAIL, 'fail')
    WHEN 2 THEN raise(ABORT, 'abort') END;
END`

const id = fc.integer({ min: 1, max: 12 })
const value: fc.Arbitrary<SqlParameter> = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom(1, 2, 3, 5, 'x', 'yy', null, true) },
  fc.constantFrom(2n ** 60n, 9223372036854775807n, 1.5),
  fc.constant({ real: 2 }),
  fc.integer({ min: 1, max: 6000 }).map((length) => 'z'.repeat(length)),
  fc.integer({ min: 0, max: 5000 }).map((length) => new Uint8Array(length).fill(length)),
)

function stmt(sql: string, ...positional: SqlParameter[]): SqlStatement {
  return { sql, positional, named: {} }
}

const pick = <T>(...choices: T[]): fc.Arbitrary<T> => fc.constantFrom(...choices)
const fixed = (...choices: string[]): fc.Arbitrary<SqlStatement> => pick(...choices).map((sql) => stmt(sql))

const anyTable = pick('a', 'b', 'c', 'f', 'f5', 'boxes', 'shapes')

const write: fc.Arbitrary<SqlStatement> = fc.oneof(
  value.map((x) => stmt('INSERT INTO a (x) VALUES (?)', x)),
  value.map((x) => stmt('INSERT INTO a (x) VALUES (?) RETURNING *', x)),
  fc
    .tuple(pick('ROLLBACK', 'FAIL', 'IGNORE', 'REPLACE', 'ABORT'), id, value, id, value)
    .map(([or, i, x, j, y]) => stmt(`INSERT OR ${or} INTO a (id, x) VALUES (?, ?), (?, ?)`, i, x, j, y)),
  fc.tuple(id, value).map(([i, x]) => ({
    sql: `INSERT INTO a (id, x) VALUES (:i, :x)
      ON CONFLICT (id) DO UPDATE SET x = excluded.x || last_insert_rowid(), y = changes()`,
    positional: [],
    named: { i, x },
  })),
  fc.tuple(value, pick(null, 1, 2, 99)).map(([x, a]) => stmt('INSERT INTO b (x, a) VALUES (?, ?)', x, a)),
  fc.tuple(value, value).map(([x, y]) => stmt('INSERT OR REPLACE INTO c (x, y) VALUES (?, ?)', x, y)),
  value.map((x) => stmt('INSERT INTO a (id, x) VALUES (9223372036854775807, ?)', x)),
  fc.integer({ min: 1, max: 300 }).map((rows) =>
    stmt(
      `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT ?)
         INSERT INTO b (x, y) SELECT i, randomblob(300) FROM r`,
      rows,
    ),
  ),
  fc
    .integer({ min: 1, max: 9999 })
    .map((n) =>
      stmt('INSERT INTO f (x) VALUES (?)', Array.from({ length: 600 }, (_, i) => `w${i * n}`).join(' ')),
    ),
  fc.integer({ min: 1, max: 9999 }).map((n) =>
    stmt(
      `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT 60)
           INSERT INTO f5 (x, y) SELECT 'w' || (i * ?1) || ' v' || (i % 7) || ' ' || random(), i FROM r`,
      n,
    ),
  ),
  fc.tuple(id, fc.integer({ min: 1, max: 200 })).map(([n, rows]) =>
    stmt(
      `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT ?2)
         INSERT OR REPLACE INTO boxes SELECT i * ?1, i, i + 2.5, -i, i * i / 3.0, random() FROM r`,
      n,
      rows,
    ),
  ),
  fc.integer({ min: 3, max: 60 }).map((rows) =>
    stmt(
      `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT ?)
         INSERT INTO shapes (_shape, what) SELECT geopoly_regular(i, i % 9, 1 + i % 5, 3 + i % 4), i FROM r`,
      rows,
    ),
  ),
  fixed(
    "INSERT INTO f5 (f5) VALUES ('optimize')",
    "INSERT INTO f5 (f5, rank) VALUES ('merge', -3)",
    "INSERT INTO f5 (f5, rank) VALUES ('automerge', 2)",
    "INSERT INTO f5 (f5, rank) VALUES ('crisismerge', 3)",
    "INSERT INTO f5 (f5, rank) VALUES ('pgsz', 100)",
    "INSERT INTO f5 (f5) VALUES ('rebuild')",
    "INSERT INTO f5 (x) VALUES (fts5_locale('de', 'zwei w1'))",
    "INSERT INTO b (x) VALUES (hex(fts5_locale('de', 'zwei')))",
    "UPDATE f5 SET x = x || ' more' WHERE f5 MATCH 'v3'",
    "DELETE FROM f5 WHERE f5 MATCH 'v1 OR w9*'",
    'DELETE FROM boxes WHERE x0 > 5 AND y1 < 40',
    'UPDATE boxes SET x1 = x1 + 1, what = random() WHERE id % 3 = 0',
    'DELETE FROM shapes WHERE geopoly_overlap(_shape, geopoly_bbox(geopoly_regular(2, 2, 2, 4)))',
    'INSERT INTO b (x, y) SELECT name, sum(payload) FROM dbstat GROUP BY name ORDER BY name LIMIT 5',
  ),
  fc
    .tuple(pick('a', 'b', 'c'), value, id)
    .map(([t, x, i]) => stmt(`UPDATE ${t} SET x = ? WHERE x > ?`, x, i)),
  anyTable.map((t) => stmt(`DELETE FROM ${t} WHERE random() % 2`)),
  anyTable.map((t) => stmt(`DELETE FROM ${t}`)),
  id.map((i) => stmt('DELETE FROM a WHERE id < ?', i)),
  fixed(
    'INSERT INTO b (id, x) VALUES (9223372036854775807, total_changes())',
    'INSERT OR IGNORE INTO c (x, y) SELECT random(), x FROM a ORDER BY random() LIMIT 5',
    'INSERT INTO b (x) SELECT a.x FROM a JOIN b ON b.a = a.id JOIN c ON c.y = a.x',
    "INSERT INTO b (x) VALUES (datetime('now', 'localtime') || julianday('now'))",
    "INSERT INTO f (x) VALUES ('one two')",
    "INSERT INTO f (x) VALUES ('two ' || random())",
    "INSERT INTO f (f) VALUES ('optimize')",
    "INSERT INTO f (f) VALUES ('merge=2,2')",
    "INSERT INTO f (f) VALUES ('automerge=2')",
    'INSERT INTO b (x) VALUES (abs(-9223372036854775808))',
    'INSERT INTO a (x) VALUES (7); DELETE FROM b; INSERT INTO nope VALUES (1); DELETE FROM a',
    'CREATE TABLE IF NOT EXISTS d (x); INSERT INTO d VALUES (random()); DROP TABLE d; SELECT changes()',
    'INSERT INTO b (x) SELECT name FROM pragma_table_list',
    'INSERT INTO b (x) SELECT sql FROM sqlite_temp_schema',
    'BEGIN',
    'nonsense',
  ),
)

const ddl = fc.oneof(
  { weight: 3, arbitrary: fixed(TRIGGER) },
  {
    weight: 3,
    arbitrary: fc
      .tuple(pick('i', 'j'), pick('a', 'b', 'c'))
      .map(([i, t]) => stmt(`CREATE INDEX IF NOT EXISTS ${i}${t} ON ${t} (y, x)`)),
  },
  id.map((i) => stmt(`PRAGMA user_version = ${i}`)),
  id.map((i) => stmt(`ALTER TABLE a ADD COLUMN n${i} DEFAULT 7`)),
  fixed(
    'ANALYZE',
    'DELETE FROM sqlite_stat1',
    "UPDATE sqlite_stat1 SET stat = '1000000 1'",
    'VACUUM',
    'REINDEX',
    'DROP TRIGGER IF EXISTS g',
    'DROP INDEX IF EXISTS ia',
    'ALTER TABLE b RENAME TO b2',
    'ALTER TABLE b2 RENAME TO b',
    'DROP TABLE c',
    SCHEMA[2] as string,
    'CREATE VIEW IF NOT EXISTS v AS SELECT a.x, b.y FROM a LEFT JOIN b ON b.a = a.id',
    'DROP VIEW IF EXISTS v',
    'CREATE UNIQUE INDEX IF NOT EXISTS u ON b (x COLLATE NOCASE)',
    'DROP INDEX IF EXISTS u',
    'CREATE TABLE IF NOT EXISTS pragma_table_xinfo (x)',
    'CREATE TABLE IF NOT EXISTS pragma_table_list (x)',
    'DROP TRIGGER IF EXISTS sys_row_change_1_insert',
  ),
)

const read = fixed(
  'SELECT * FROM a ORDER BY random()',
  'SELECT * FROM a, b LIMIT 3',
  'SELECT total_changes(), changes(), last_insert_rowid(), random(), CURRENT_TIME',
  "SELECT * FROM f WHERE f MATCH 'two'",
  "SELECT rowid, bm25(f5), highlight(f5, 0, '<', '>') FROM f5 WHERE f5 MATCH 'v2 OR zwei' ORDER BY rank",
  'SELECT * FROM boxes WHERE x0 < 30 AND x1 > 7',
  'SELECT what, geopoly_area(_shape) FROM shapes WHERE geopoly_within(_shape, geopoly_regular(3, 3, 9, 8))',
  'SELECT optimize(f) FROM f LIMIT 1',
  'SELECT page_count, freelist_count FROM pragma_page_count, pragma_freelist_count',
  'WITH r AS (SELECT max(x) AS x FROM a) SELECT * FROM r',
  'PRAGMA integrity_check',
  'EXPLAIN QUERY PLAN SELECT * FROM a, b, c WHERE a.x = b.x AND b.y = c.y',
  'EXPLAIN CREATE INDEX k ON b (x)',
  'SELECT * FROM sqlite_temp_schema',
)

const statement = fc.oneof(
  { weight: 12, arbitrary: write },
  { weight: 3, arbitrary: ddl },
  { weight: 2, arbitrary: read },
)

/** A local read may contain anything. */
const question = fc.oneof(
  statement,
  statement.map((asked) => ({ ...asked, sql: `EXPLAIN ${asked.sql}` })),
  statement.map((asked) => ({ ...asked, sql: `explain query plan ${asked.sql}` })),
)

const command = fc.record({
  namespace: fc.constant('n'),
  mode: fc.constantFrom(
    'execute' as const,
    'execute' as const,
    'request' as const,
    'request' as const,
    'query' as const,
  ),
  transaction: fc.boolean(),
  statements: fc.array(statement, { minLength: 1, maxLength: 4 }),
  timeMs: fc.integer({ min: 0, max: 4e12 }),
  seed: fc.integer({ min: 0, max: 0xffff_ffff }),
  // Sometimes enough for everything, for nothing, or for half.
  stepsMax: fc.oneof(
    fc.constantFrom(0, 1_000_000),
    fc.integer({ min: 1, max: 60 }),
    fc.integer({ min: 1, max: 3_000 }),
  ),
  qualifyColumns: fc.boolean(),
})

/** The settings of change capture from an entry on, if they change there. */
const capture = fc.oneof(
  { weight: 8, arbitrary: fc.constant('as before' as const) },
  { weight: 1, arbitrary: fc.constant('nothing' as const) },
  {
    weight: 2,
    arbitrary: fc.record({
      serviceId: fc.constant(''),
      rowIdsOnly: fc.boolean(),
      tableFilter: fc.constantFrom('', '(?i)^[AC]'),
    }),
  },
)

const disturbance = fc.oneof(
  { weight: 3, arbitrary: fc.constant(undefined) },
  { weight: 1, arbitrary: fc.constant('lose the connection' as const) },
  { weight: 1, arbitrary: fc.constant('serve another database' as const) },
  { weight: 1, arbitrary: fc.constant('restart from a snapshot' as const) },
  { weight: 1, arbitrary: fc.constant('compute a digest' as const) },
  { weight: 3, arbitrary: fc.array(question, { minLength: 1, maxLength: 4 }) },
)

/** Attempts at one of a few requests, so that some are repetitions, or writes without a request. */
const request = fc.option(
  fc.integer({ min: 0, max: 20 }).map((i) => ({ id: `request ${i}`.padEnd(16), since: 0, timeMs: 0 })),
  { nil: undefined },
)

type Disturbance =
  | undefined
  | 'lose the connection'
  | 'serve another database'
  | 'restart from a snapshot'
  | 'compute a digest'
  | SqlStatement[]

function disturb(engine: SqlEngine, what: Disturbance): void {
  if (what === 'lose the connection') engine.dropSessions()
  else if (what === 'serve another database') engine.query('other', [stmt('SELECT random(), 1 / 0')])
  else if (what === 'restart from a snapshot') restoreInto(engine, snapshotOf(engine))
  else if (what === 'compute a digest') digestOf(engine)
  else if (what !== undefined) {
    engine.query('n', what)
    engine.classify('n', what)
  }
}

function withoutTime(outcome: RequestOutcome<readonly SqlResult[]> | undefined): unknown {
  if (outcome?.kind !== 'done') return outcome
  const result = outcome.result.map((each) => ('time' in each ? { ...each, time: 0 } : each))
  return { ...outcome, result }
}

/** Gives most commands something to work on. */
const setUp: SqlApplyItem = {
  index: 1,
  wantResults: false,
  command: {
    namespace: 'n',
    mode: 'execute',
    transaction: false,
    statements: [...SCHEMA, "INSERT INTO a (x) VALUES ('p'), ('q'), (11)", TRIGGER].map((sql) => stmt(sql)),
    timeMs: 0,
    seed: 1,
  },
}

describe('sql determinism', () => {
  const directory = mkdtempSync(join(tmpdir(), 'debros-pages-'))
  const pages = openPageFile(directory)
  afterAll(() => {
    pages.close()
    rmSync(directory, { recursive: true })
  })

  it('replicas that apply the same commands stay the same, whatever else happens to them', async () => {
    const step = fc.record({ command, request, disturbance, capture })
    const program = fc.array(step, { minLength: 1, maxLength: 30, size: 'max' })
    await fc.assert(
      fc.asyncProperty(program, fc.boolean(), fc.boolean(), async (steps, foreignKeys, captures) => {
        await turn() // releases the engines of the previous run
        let clock = 0
        // The engines of earlier runs no longer use it.
        const pageFile = new PageFile(pages.shared)
        const [plain, disturbed, batched] = [0, 1, 2].map(
          // In the second one, all databases share an instance of SQLite, and most pages are on disk.
          (i) => {
            const disk = i === 1 ? { file: pageFile, cacheBytes: 64 * 1024 } : undefined
            const components = { binary, now: () => i * 1e12 + clock++, disk }
            return new SqlEngine(components, { foreignKeys, sessionsMax: i || 64 })
          },
        ) as [SqlEngine, SqlEngine, SqlEngine]
        const engines = [plain, disturbed, batched]
        const items = steps.map((each, i) => ({
          index: i + 2,
          command: each.command,
          request: each.request,
          wantResults: true,
        }))

        const settings = { serviceId: '', rowIdsOnly: false, tableFilter: '' }
        if (captures) for (const engine of engines) engine.configureChanges(settings, 1)
        const configure = (engine: SqlEngine, i: number): void => {
          const wanted = steps[i]?.capture ?? 'as before'
          if (wanted !== 'as before') {
            engine.configureChanges(wanted === 'nothing' ? undefined : wanted, i + 1)
          }
        }

        plain.apply([setUp])
        const expected = items.map((item, i) => {
          configure(plain, i)
          return withoutTime(plain.apply([item])[0])
        })
        disturbed.apply([setUp])
        for (const [i, item] of items.entries()) {
          disturb(disturbed, steps[i]?.disturbance)
          configure(disturbed, i)
          const results = withoutTime(disturbed.apply([item])[0])
          if (!isDeepStrictEqual(results, expected[i])) expect(results).toEqual(expected[i]) // which is slow
        }
        // Nobody waits for the results here, which must not change the effects.
        let batch = [setUp]
        for (const [i, item] of items.entries()) {
          if (steps[i]?.capture !== 'as before') {
            batched.apply(batch)
            batch = []
            configure(batched, i)
          }
          batch.push({ ...item, wantResults: i % 4 === 0 })
        }
        batched.apply(batch)

        const state = snapshotOf(plain)
        expect(snapshotOf(disturbed).equals(state)).toBe(true)
        expect(snapshotOf(batched).equals(state)).toBe(true)

        const restored = new SqlEngine({ binary }, { foreignKeys })
        restoreInto(restored, state)
        const digest = digestOf(restored)
        for (const engine of engines) expect(digestOf(engine)).toBe(digest)
      }),
      { numRuns: runs(30) },
    )
  })

  it('replicas that change to another build at the same entry stay the same, also if one starts in between', {
    tags: 'ci',
  }, async () => {
    const step = fc.record({ command, request, disturbance })
    const steps = fc.array(step, { minLength: 1, maxLength: 12, size: 'max' })
    await fc.assert(
      fc.asyncProperty(steps, steps, async (before, after) => {
        await turn()
        const start = () => new SqlEngine({ binary: byRules })
        const [plain, disturbed] = [start(), start()]
        let index = 0
        const apply = (engines: readonly SqlEngine[], each: (typeof before)[number] | undefined): void => {
          const item = { ...(each ?? setUp), index: ++index, wantResults: true }
          const [expected, ...others] = engines.map((engine, i) => {
            if (i > 0) disturb(engine, each?.disturbance)
            return withoutTime(engine.apply([item])[0])
          })
          for (const results of others) expect(results).toEqual(expected)
        }
        const startFrom = (engine: SqlEngine, featureLevel: number): SqlEngine => {
          const started = start()
          restoreInto(started, snapshotOf(engine))
          started.useFeatureLevel(featureLevel)
          return started
        }

        for (const each of [undefined, ...before]) apply([plain, disturbed], each)
        const earlier = startFrom(plain, FIRST_LEVEL)
        const engines = [plain, disturbed, earlier]
        for (const engine of engines) engine.useFeatureLevel(SQLITE_BUILD_LEVEL)
        expect(digestOf(plain)).toBe(digestOf(earlier))
        engines.push(startFrom(plain, SQLITE_BUILD_LEVEL))
        // Again, for the tables that the first build could not create.
        for (const each of [undefined, ...after]) apply(engines, each)
        const [digest, ...others] = engines.map(digestOf)
        for (const other of others) expect(other).toBe(digest)
      }),
      { numRuns: runs(12) },
    )
  })

  it('writing a full-text index does not count as changes, in a fresh instance either', () => {
    const insert = stmt("INSERT INTO f5 (x) VALUES ('some'), ('words')")
    const counts = [binary, large].map((build) => {
      const engine = new SqlEngine({ binary: build })
      engine.apply([setUp])
      engine.apply([
        {
          ...setUp,
          index: 2,
          command: { ...setUp.command, statements: [insert], stepsMax: 1_000_000 } as SqlCommand,
        },
      ])
      return engine.query('n', [stmt('SELECT changes()')])[0]
    })
    expect(counts).toEqual([2, 2].map((n) => expect.objectContaining({ values: [[n]] })))
  })
})
