/** Followed queries have the same rows as a new run of the query, at every index that they report, whatever changes. */
import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { liveEvent } from '../../src/api/index.ts'
import { FeedHistory } from '../../src/feeds/core/history.ts'
import { LiveQueries } from '../../src/feeds/queries/live-queries.ts'
import { RowSource } from '../../src/feeds/rows/row-source.ts'
import { compileSqlite, SqlEngine, syncedEvents } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'
import { command, setUp, stmt } from './random-changes.ts'

const binary = compileSqlite()
const LOG = '0123abcd'

const table = fc.constantFrom('a', 'b', 'c', 'd')
/** Each has the columns x, y and z. */
const source = fc
  .tuple(
    fc.constantFrom(
      (t) => `SELECT x, y, 0 AS z FROM ${t}`,
      (t, u) => `SELECT l.x, r.y, l.y AS z FROM ${t} l JOIN ${u} r ON l.x = r.x`,
      (t, u) => `SELECT l.x, r.y, r.x AS z FROM ${t} l LEFT JOIN ${u} r ON l.y = r.y`,
      (t, u) => `SELECT x, y, 1 AS z FROM ${t} UNION ALL SELECT y, x, 2 FROM ${u}`,
      (t, u) => `SELECT x, y, NULL AS z FROM ${t} EXCEPT SELECT y, x, NULL FROM ${u}`,
      (t) => `SELECT x, count(*) AS y, total(y) AS z FROM ${t} GROUP BY x`,
      (t, u) => `SELECT x, y, (SELECT max(y) FROM ${u} WHERE x = l.x) AS z FROM ${t} l`,
      (t) => `SELECT x, y, row_number() OVER (ORDER BY x, y) AS z FROM ${t}`,
    ),
    table,
    table,
  )
  .map(([sqlOf, t, u]) => sqlOf(t, u))
const query = fc
  .tuple(
    fc.constantFrom('*', 'DISTINCT x, z', 'x, x, y', 'count(*), min(x), total(y)', "y || '-' AS t, z"),
    source,
    fc.oneof(
      fc.constantFrom('', '', 'WHERE x IS NOT NULL', 'WHERE y > 1', 'WHERE z IS NULL'),
      table.map((t) => `WHERE EXISTS (SELECT 1 FROM ${t} WHERE y = s.x)`),
      table.map((t) => `WHERE x NOT IN (SELECT x FROM ${t} WHERE x IS NOT NULL)`),
    ),
    fc.constantFrom(
      '',
      'ORDER BY 1',
      'ORDER BY y DESC, x, z LIMIT 3',
      'ORDER BY x LIMIT 2 OFFSET 1',
      'GROUP BY y HAVING count(*) > 1',
    ),
  )
  .map(([columns, from, where, end]) => `SELECT ${columns} FROM (${from}) AS s ${where} ${end}`)

function replay(rows, events) {
  for (const event of events) {
    if (event.type === 'reset') rows.length = 0
    if (event.type === 'state') rows.push(...event.items)
    for (const change of event.changes ?? []) {
      if (change.kind === 'add') rows.splice(change.at, 0, change.row)
      if (change.kind === 'change') rows[change.at] = change.row
      if (change.kind === 'remove') rows.splice(change.at, 1)
    }
  }
}

/** The rows as objects. Columns with the same name are numbered. */
function objectsOf({ columns, values }) {
  const names = new Set<string>()
  for (const column of columns) {
    let name = column
    for (let i = 1; names.has(name); i++) name = `${column}:${i}`
    names.add(name)
  }
  return values.map((row) => Object.fromEntries([...names].map((name, i) => [name, row[i]])))
}

const write = (statements: readonly string[], transaction = false) => ({
  ...({ namespace: 'n', mode: 'execute', transaction, timeMs: 0, seed: 1 } as const),
  statements: statements.map((sql) => stmt(sql)),
})

/** A database with a history of changes, and followed queries. */
function start(first = setUp) {
  const engine = new SqlEngine({ binary, elapsedMs: () => 0 })
  engine.apply([first])
  engine.followRows('n', 1, 0)
  let index = 1
  const applied = () => index
  const sql = {
    queryAt: async (...args) => engine.queryAt(...args),
    rowHistory: async (...args) => engine.rowHistory(...args),
  }
  const onEnded = () => {}
  const history = new FeedHistory({
    source: new RowSource({ sql, applied, onEnded }, 'n', syncedEvents),
  })
  const queries = new LiveQueries({ sql, log: LOG, applied })
  return {
    apply(item) {
      engine.apply([{ index: ++index, command: item, wantResults: false }])
      return index
    },
    wake: () => history.applyThrough(index),
    /** Undefined if the query fails. */
    rowsOf(statement) {
      const [result] = engine.queryAt('n', [stmt(statement)]).results
      return result.kind === 'rows' ? objectsOf(result) : undefined
    },
    follow: (statement, from) =>
      queries.subscribe({
        ...{ namespace: 'n', statement, since: index, from, sql, applied },
        changes: async (watch) => history.subscribe({ since: index, ...watch }),
        check: () => {},
      }),
  }
}

test('live queries - they equal the query run afresh, at every index that they report', {
  tags: 'ci',
  timeout: 240_000,
}, async () => {
  const steps = fc.array(fc.record({ item: command, isTold: fc.boolean(), isRead: fc.boolean() }), {
    minLength: 5,
    maxLength: 25,
  })
  await fc.assert(
    fc.asyncProperty(query, steps, async (statement, list) => {
      const database = start()
      const afresh = new Map([[1, database.rowsOf(statement)]])
      const feed = await database.follow(statement)
      const rows = []
      let cursor = ''
      const take = (events) => {
        for (const event of events) {
          replay(rows, [event])
          cursor = event.cursor
          const expected = afresh.get(Number.parseInt(cursor, 10))
          expect(rows, `${statement} at ${cursor}`).toEqual(expected)
        }
      }
      let reading: Promise<unknown> | undefined
      const read = async () => {
        reading ??= feed.read()
        const events = await Promise.race([reading, turn()])
        if (events === undefined) return false
        reading = undefined
        take(events)
        return true
      }
      await read()
      for (const { item, isTold, isRead } of list) {
        const index = database.apply(item)
        afresh.set(index, database.rowsOf(statement))
        if (isTold) database.wake()
        if (isRead) await read()
      }
      database.wake()
      await turn()
      while (await read());
      const last = [...afresh.values()].at(-1)
      expect(rows, `${statement} at the end`).toEqual(last)

      // After reconnecting, a subscriber has the same rows, whether they were sent again or not.
      const again = await database.follow(statement, cursor)
      const events = await again.read()
      expect(['live', 'reset']).toContain(events[0].type)
      replay(rows, events)
      expect(rows, `${statement} from ${cursor}`).toEqual(last)
      await Promise.all([again.close(), feed.close()])
    }),
    { numRuns: runs(200) },
  )
})

test('live queries - a cursor from before a recovery leads to a reset, not to wrong rows', async () => {
  const database = start()
  const statement = 'SELECT x FROM a'
  const feed = await database.follow(statement)
  const [{ cursor }] = await feed.read()
  expect(cursor).toBe(`1.${LOG}`)
  for (const from of ['1.fedc9876', `2.${LOG}`]) {
    const again = await database.follow(statement, from)
    expect(await again.read()).toMatchObject([
      { type: 'reset', reason: 'data-replaced' },
      { type: 'state', items: [] },
      { type: 'live', cursor },
    ])
  }
  expect(await (await database.follow(statement, cursor)).read()).toEqual([liveEvent(cursor)])
})

test('live queries - full-text tables, whose changes SQLite does not report, are followed too', async () => {
  const database = start()
  database.apply(write(['CREATE VIRTUAL TABLE f USING fts4(t)', "INSERT INTO f VALUES ('one thing')"]))
  database.wake()
  const feed = await database.follow("SELECT t FROM f WHERE f MATCH 'thing'")
  const rows = []
  replay(rows, await feed.read())
  expect(rows).toEqual([{ t: 'one thing' }])
  database.apply(write(["INSERT INTO f VALUES ('another thing')"]))
  database.wake()
  replay(rows, await feed.read())
  expect(rows).toEqual([{ t: 'one thing' }, { t: 'another thing' }])
  await feed.close()
})

const TABLES = [
  'CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, x, y)',
  'CREATE TABLE b (x, y TEXT)',
  'CREATE VIEW v AS SELECT * FROM a',
  'INSERT INTO a (x, y) VALUES (1, 2), (2, 3)',
  'INSERT INTO b VALUES (1, 2), (1, 3)',
]
const QUERIES = [
  'SELECT * FROM a',
  'SELECT x, "y" FROM [A] ORDER BY id DESC',
  'SELECT * FROM b AS a',
  'SELECT * FROM v',
  'SELECT * FROM w',
  'SELECT a.id FROM a LEFT JOIN b ON b.x = a.id',
  'SELECT * FROM a NATURAL JOIN b',
  'SELECT type, name, tbl_name, sql FROM sqlite_schema',
  'SELECT name, seq FROM sqlite_sequence',
  "SELECT name FROM pragma_index_list('b')",
]
const CHANGES = [
  'INSERT INTO a (x) VALUES (1)',
  'INSERT INTO a DEFAULT VALUES',
  'INSERT INTO b (x) VALUES (1)',
  'INSERT INTO b SELECT id, id FROM a',
  'DELETE FROM b WHERE rowid % 2 = 0',
  'DELETE FROM b',
  'UPDATE a SET id = id + 10',
  'UPDATE a SET x = 9 WHERE id = 2',
  'ALTER TABLE a RENAME COLUMN x TO z',
  'ALTER TABLE a RENAME z TO x',
  'ALTER TABLE b RENAME COLUMN y TO "Y"',
  'ALTER TABLE a ADD COLUMN n DEFAULT 1',
  'ALTER TABLE a DROP COLUMN n',
  'ALTER TABLE a DROP COLUMN y',
  'ALTER TABLE a RENAME TO c',
  'ALTER TABLE c RENAME TO a',
  'DROP TABLE IF EXISTS a',
  'CREATE TABLE IF NOT EXISTS a (id INTEGER PRIMARY KEY, y, x)',
  'DROP TABLE IF EXISTS b',
  'CREATE TABLE IF NOT EXISTS b AS SELECT id AS x, 5 AS y FROM a',
  'DROP VIEW IF EXISTS v',
  'CREATE VIEW IF NOT EXISTS v AS SELECT x, y FROM b',
  'CREATE VIEW IF NOT EXISTS w AS SELECT count(*) AS n, * FROM v',
  'CREATE UNIQUE INDEX IF NOT EXISTS i ON b (x)',
  'DROP INDEX IF EXISTS i',
  'CREATE TRIGGER IF NOT EXISTS g AFTER INSERT ON a BEGIN INSERT INTO b (x) VALUES (new.id); END',
  'DROP TRIGGER IF EXISTS g',
  'CREATE TRIGGER IF NOT EXISTS h INSTEAD OF INSERT ON v BEGIN DELETE FROM b; END',
  'INSERT INTO v DEFAULT VALUES',
]

/** Follows until the end, as an application would. */
async function hold(database, statement, afresh) {
  const feed = await database.follow(statement)
  const held = { rows: [], error: undefined }
  const follow = async () => {
    for await (const event of feed) {
      replay(held.rows, [event])
      const index = Number.parseInt(event.cursor, 10)
      expect(held.rows, `${statement} at ${index}`).toEqual(afresh.get(index))
    }
  }
  follow().catch((error: unknown) => {
    held.error = error
  })
  return { held, feed }
}

test('live queries - whatever happens to tables, views, indexes and triggers, they end with what the query answers', {
  tags: 'ci',
  timeout: 240_000,
}, async () => {
  const step = fc.tuple(fc.subarray(CHANGES, { minLength: 1, maxLength: 3 }), fc.boolean(), fc.boolean())
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom(...QUERIES),
      fc.array(step, { minLength: 1, maxLength: 12 }),
      async (statement, steps) => {
        const database = start({ index: 1, wantResults: false, command: write(TABLES) })
        const afresh = new Map([[1, database.rowsOf(statement)]])
        if (afresh.get(1) === undefined) database.apply(write(['CREATE VIEW w AS SELECT x FROM v']))
        afresh.set(2, database.rowsOf(statement))
        const { held, feed } = await hold(database, statement, afresh)
        for (const [statements, transaction, isTold] of steps) {
          const index = database.apply(write(statements, transaction))
          afresh.set(index, database.rowsOf(statement))
          if (!isTold) continue
          database.wake()
          await turn()
        }
        database.wake()
        const last = [...afresh.values()].at(-1)
        await vi.waitFor(
          () => {
            if (held.error === undefined) expect(held.rows).toEqual(last)
            else {
              // The query did fail for a while.
              expect(held.error).toMatchObject({ code: 'FEED_QUERY_FAILED' })
              expect([...afresh.values()]).toContain(undefined)
            }
          },
          { interval: 2 },
        )
        await feed.close()
      },
    ),
    { numRuns: runs(400) },
  )
})
