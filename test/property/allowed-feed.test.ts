/**
 * Callers whom rules limit follow rows: what they have, and what they are told, is what their own query
 * finds. So nothing of a row gets out before the caller may read it, or after it no longer may.
 */
import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { FeedHistory } from '../../src/feeds/core/history.ts'
import { LiveQueries } from '../../src/feeds/queries/live-queries.ts'
import { AllowedFeed } from '../../src/feeds/rows/allowed-feed.ts'
import { selectionOf } from '../../src/feeds/rows/row-filter.ts'
import { RowSource } from '../../src/feeds/rows/row-source.ts'
import { SchemaCache } from '../../src/feeds/rows/schema-cache.ts'
import { compileSqlite, SqlEngine, syncedEvents } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'
import { stmt } from './random-changes.ts'
import { CREATE_MEMBERS, membership, TEAM_RULES } from './team-rules.ts'

const binary = compileSqlite()

const TABLES = {
  notes: 'id INTEGER PRIMARY KEY, owner, n',
  tags: 'id TEXT PRIMARY KEY, owner, n',
  loose: 'id, owner, n',
}
const NAMES = Object.keys(TABLES)
const SHARED = 'EXISTS (SELECT 1 FROM shares WHERE shares.id = %.id AND person = caller())'
const RULES = [
  'owner = caller()',
  'n > 1',
  `owner = caller() OR ${SHARED}`,
  SHARED,
  'n + 1 > 2',
  ...TEAM_RULES,
]

const person = fc.constantFrom('anna', 'bert')
const name = fc.constantFrom(...NAMES)
const id = fc.nat(4)
const n = fc.nat(3)
const step = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(name, id, person, n).map(([t, ...row]) => insert(t, row)) },
  fc.tuple(name, id, person).map(([t, i, who]) => `UPDATE ${t} SET owner = '${who}' WHERE id = '${i}'`),
  fc.tuple(name, id, n).map(([t, i, to]) => `UPDATE ${t} SET n = ${to} WHERE id = '${i}'`),
  fc.tuple(name, id, id).map(([t, i, to]) => `UPDATE OR IGNORE ${t} SET id = '${to}' WHERE id = '${i}'`),
  fc.tuple(name, id).map(([t, i]) => `DELETE FROM ${t} WHERE id = '${i}'`),
  fc.tuple(id, person).map(([i, who]) => `INSERT INTO shares VALUES ('${i}', '${who}')`),
  { weight: 4, arbitrary: membership },
  id.map((i) => `DELETE FROM shares WHERE id = '${i}'`),
  fc.tuple(name, fc.constantFrom(...RULES)).map(([t, allow]) => ruleFor(t, allow)),
  name.map((t) => `DELETE FROM debros_rules WHERE on_table = '${t}'`),
)

function insert(table, [i, owner, count]) {
  return `INSERT OR REPLACE INTO ${table} VALUES ('${i}', '${owner}', ${count})`
}

function ruleFor(table, allow) {
  const text = allow.replace('%', table).replaceAll("'", "''")
  return `REPLACE INTO debros_rules VALUES ('${table}', 'read', '${text}')`
}

function start(allow = 'owner = caller()') {
  const engine = new SqlEngine({ binary, elapsedMs: () => 0 })
  let index = 0
  const apply = (statements) => {
    const command = { namespace: 'n', mode: 'execute', transaction: true, timeMs: 0, seed: 1 } as const
    const item = { ...command, statements: statements.map((sql) => stmt(sql)) }
    const [result] = engine.apply([{ index: ++index, command: item, wantResults: true }])
    expect(JSON.stringify(result)).not.toContain('"error"')
  }
  apply([
    ...Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`),
    'CREATE TABLE shares (id, person)',
    CREATE_MEMBERS,
    // A table without a key is always read again, and would hide mistakes in filtering the others.
    ...NAMES.map((table) => ruleFor(table, table === 'loose' ? 'owner = caller()' : allow)),
  ])
  engine.followRows('n', index, 0)
  const applied = () => index
  const sql = {
    queryAt: async (...args) => engine.queryAt(...args),
    rowHistory: async (...args) => engine.rowHistory(...args),
  }
  const schema = new SchemaCache({ sql, applied }, 'n')
  const onSchema = async () => void (await schema.refresh())
  const source = new RowSource({ sql, applied, onEnded: () => {}, onSchema }, 'n', syncedEvents)
  const history = new FeedHistory({ source })
  const all = (table, id) => {
    const [{ columns, values = [] }] = engine.queryAt('n', [stmt(`SELECT * FROM ${table}`)], {
      caller: { id },
    }).results
    return values.map((row) => Object.fromEntries(columns.map((column, i) => [column, row[i]])))
  }
  return {
    apply,
    index: applied,
    wake: () => history.applyThrough(index),
    allowed: (me) => NAMES.flatMap((table) => all(table, me).map((row) => textOf(table, row))).sort(),
    rowsOf: all,
    /** Keeps `rows` up to date, and counts the query's runs. `onRead` can commit between any two of its reads. */
    async live(id, from, onRead = () => {}) {
      const query = { rows: [], runs: 0, setReads: 0, ruleReads: 0 }
      const queryAt = async (...args) => {
        onRead()
        if (args[2]?.caller) query.runs++
        else if (args[2]?.publicCaller) query.setReads++
        else query.ruleReads++
        return await sql.queryAt(...args)
      }
      const shared = { sql: { ...sql, queryAt }, applied, log: '0123abcd' }
      const feed = await new LiveQueries(shared).subscribe({
        ...{ ...shared, namespace: 'n', schema, caller: { id }, since: index, check: () => {} },
        statement: `SELECT * FROM ${from}`,
        changes: async (watch) => history.subscribe({ since: index, ...watch }),
      })
      const reading = (async () => {
        for await (const { items = [], changes = [] } of feed) {
          query.rows.push(...items)
          for (const { kind, at, row } of changes)
            if (kind !== 'throttled')
              query.rows.splice(at, kind === 'add' ? 0 : 1, ...(kind === 'remove' ? [] : [row]))
        }
      })()
      return Object.assign(query, { close: () => Promise.all([feed.close(), reading]) })
    },
    async follow(me, { filter = {}, continues = false } = {}) {
      const feed = new AllowedFeed({
        ...{
          sql,
          applied,
          namespace: 'n',
          schema,
          caller: { id: me },
          log: '0123abcd',
          named: filter.tables,
        },
        ...{ wantsState: true, continues, check: () => {} },
        selection: selectionOf(filter, () => schema.current),
        changes: async (watch) => history.subscribe({ since: index, ...watch }),
      })
      await feed.start()
      return feed
    },
  }
}

function textOf(table, values) {
  return JSON.stringify([table, values])
}

/** Every row that is taken away must be there, as it was. */
function replay(rows, event) {
  if (event.type === 'reset') rows.length = 0
  for (const { table, values } of event.items ?? []) rows.push(textOf(table, values))
  for (const { table, before, after } of event.changes ?? []) {
    if (before !== undefined) {
      const at = rows.indexOf(textOf(table, before))
      expect(at, `${textOf(table, before)} was never shown`).not.toBe(-1)
      rows.splice(at, 1)
    }
    if (after !== undefined) rows.push(textOf(table, after))
  }
}

test('rows by rules - at every index, followers have what a filter of all rows finds, and are told nothing else', {
  tags: 'ci',
  timeout: 240_000,
}, async () => {
  const steps = fc.array(fc.tuple(fc.array(step, { minLength: 1, maxLength: 3 }), fc.boolean()), {
    minLength: 3,
    maxLength: 20,
  })
  await fc.assert(
    fc.asyncProperty(steps, fc.constantFrom(...RULES), async (list, allow) => {
      const database = start(allow)
      const people = await Promise.all(
        ['anna', 'bert'].map(async (me) => {
          const found = new Map([[database.index(), database.allowed(me)]])
          return { me, found, rows: [], feed: await database.follow(me), error: undefined }
        }),
      )
      const reading = people.map(async (subscriber) => {
        for await (const event of subscriber.feed) {
          replay(subscriber.rows, event)
          const index = Number.parseInt(event.cursor, 10)
          expect(subscriber.rows.toSorted(), `${subscriber.me} at ${index}`).toEqual(
            subscriber.found.get(index),
          )
        }
      })
      const ended = Promise.all(reading)
      ended.catch(() => {})
      for (const [statements, isTold] of list) {
        database.apply(statements)
        for (const { me, found } of people) found.set(database.index(), database.allowed(me))
        if (!isTold) continue
        database.wake()
        await turn()
      }
      database.wake()
      for (let i = 0; i < 20; i++) await turn()
      for (const { me, rows, feed } of people) {
        expect(rows.toSorted(), `${me} at the end`).toEqual(database.allowed(me))
        await feed.close()
      }
      await ended
    }),
    { numRuns: runs(200) },
  )
})

test('live queries by rules - the filter misses no change of the result', { tags: 'ci' }, async () => {
  const steps = fc.array(
    fc.array(
      step.filter((sql) => !sql.startsWith('DELETE FROM debros')),
      { minLength: 1, maxLength: 4 },
    ),
    { minLength: 8 },
  )
  const source = fc.constantFrom(...NAMES, 'notes', 'together', 'bypassing')
  await fc.assert(
    fc.asyncProperty(steps, fc.constantFrom(...RULES), source, async (list, allow, from) => {
      const database = start(allow)
      database.apply([
        'CREATE VIEW together AS SELECT * FROM notes UNION ALL SELECT * FROM tags',
        'CREATE VIEW bypassing AS SELECT * FROM notes',
        ruleFor('bypassing', '1'),
      ])
      const left = []
      const commit = () => left.length > 0 && database.apply([left.shift()])
      const query = await database.live('anna', from, commit)
      for (const statements of list) {
        left.push(...statements)
        for (let i = 0; i < 8; i++) {
          commit()
          database.wake()
          await turn()
        }
        expect(query.rows).toEqual(database.rowsOf(from, 'anna'))
      }
      await query.close()
    }),
    { numRuns: runs(100) },
  )
})

test.each(['owner = caller()', TEAM_RULES[0]])(
  "live queries by rules - another user's commit does not run the query: %s",
  async (allow) => {
    const database = start(allow)
    database.apply(["INSERT INTO members VALUES (1, 'anna', 0)"])
    const query = await database.live('anna', 'notes')
    for (const sql of [
      insert('notes', [1, 'bert', 0]),
      "INSERT INTO members VALUES (2, 'bert', 0)",
      insert('notes', [2, 'anna', 0]),
    ]) {
      database.apply([sql])
      database.wake()
      await turn()
    }
    expect(query).toMatchObject({ rows: [{ id: 2 }], runs: 2 })
    await query.close()
  },
)

const MINE = 'SELECT team FROM members WHERE person = caller()'
const NESTED = `id IN (SELECT id FROM tasks WHERE team IN (${MINE}))`
const JOINED = 'id IN (SELECT id FROM tasks JOIN members USING (team) WHERE person = caller())'

/** Anna's team has the task of note 1, and Bert's that of note 2. */
function withTasks(allow) {
  const database = start()
  database.apply([
    'CREATE TABLE tasks (id INTEGER, Team INTEGER, title, twice AS (2 * team))',
    'CREATE TABLE open (number INTEGER)',
    "INSERT INTO tasks VALUES (1, 1, 'a'), (2, 2, 'b')",
    "INSERT INTO members VALUES (1, 'anna', 0), (2, 'bert', 0)",
    'INSERT INTO open VALUES (1)',
    'INSERT INTO notes (id) VALUES (1), (2)',
    ruleFor('notes', allow),
    ruleFor('tasks', `team IN (${MINE})`),
  ])
  const commit = async (...statements) => {
    database.apply(statements)
    database.wake()
    await turn()
  }
  return { ...database, commit }
}

test.each([NESTED, JOINED])(
  'live queries by rules - columns that the rule does not read cost nothing: %s',
  async (allow) => {
    const { live, commit } = withTasks(allow)
    const [notes, both] = [await live('anna', 'notes'), await live('anna', 'notes JOIN tasks USING (id)')]
    await commit("UPDATE tasks SET title = 'new', team = team", 'UPDATE members SET role = 1')
    expect(notes).toMatchObject({ runs: 1, setReads: 1 })
    expect(both).toMatchObject({ runs: 2, setReads: 1, rows: [{ title: 'new' }] })
    await Promise.all([notes.close(), both.close()])
  },
)

const SWAP = 'UPDATE tasks SET team = 3 - team'

test.each([
  [NESTED, SWAP],
  [NESTED, 'UPDATE tasks SET id = 3 - id'],
  [JOINED, SWAP],
  ['EXISTS (SELECT * FROM tasks t WHERE t.id = notes.id AND "TEAM" = 1)', SWAP],
  ['id IN (SELECT id FROM tasks NATURAL JOIN members WHERE person = caller())', SWAP],
  ['id IN (SELECT id FROM tasks WHERE twice = 2)', SWAP],
  ['id IN (SELECT id FROM tasks WHERE oid & 1)', 'UPDATE tasks SET rowid = rowid + 3'],
  ['id IN (SELECT id FROM tasks WHERE team IN open)', 'UPDATE open SET number = 2'],
  ['id IN (SELECT id FROM tasks WHERE team IN (SELECT * FROM open))', 'UPDATE open SET number = 2'],
])(
  'live queries by rules - every column that the rule reads counts, named or not: %s, %s',
  async (allow, sql) => {
    const { live, commit } = withTasks(allow)
    const query = await live('anna', 'notes')
    await commit(sql)
    expect(query).toMatchObject({ rows: [{ id: 2 }], runs: 2 })
    await query.close()
  },
)

test("live queries by rules - a caller's queries share its sets, and all callers share the rules", async () => {
  const { live, commit } = withTasks(NESTED)
  const queries = []
  for (const me of ['anna', 'bert', 'anna', 'bert']) queries.push(await live(me, 'notes'))
  for (const query of queries) Object.assign(query, { runs: 0, setReads: 0, ruleReads: 0 })
  await commit(SWAP)
  const total = (name) => queries.reduce((sum, query) => sum + query[name], 0)
  expect([total('setReads'), total('ruleReads')]).toEqual([2, 2])
  await commit('UPDATE notes SET n = 7 WHERE id = 2')
  const anna = { rows: [{ id: 2, n: 7 }], runs: 2 }
  const bert = { rows: [{ id: 1 }], runs: 1 }
  expect(queries).toMatchObject([anna, bert, anna, bert])
  await Promise.all(queries.map((query) => query.close()))
})

async function nextOf(database, feed) {
  database.wake()
  const [event] = await feed.read()
  return event.changes
}

test('rows by rules - a row that changes hands is deleted for one follower, and inserted for the other', async () => {
  const database = start()
  database.apply([insert('notes', [1, 'anna', 1])])
  const feeds = await Promise.all(['anna', 'bert'].map((me) => database.follow(me)))
  for (const feed of feeds) await feed.read()
  database.apply(["UPDATE notes SET owner = 'bert', n = 2"])
  const [left, entered] = await Promise.all(feeds.map((feed) => nextOf(database, feed)))
  const row = { table: 'notes', rowId: 1 }
  expect(left).toEqual([{ kind: 'delete', ...row, before: { id: 1, owner: 'anna', n: 1 } }])
  expect(entered).toEqual([{ kind: 'insert', ...row, after: { id: 1, owner: 'bert', n: 2 } }])
  await Promise.all(feeds.map((feed) => feed.close()))
})

test('rows by rules - conditions, new columns, cursors and closed tables', async () => {
  const database = start()
  database.apply([insert('notes', [1, 'anna', 1]), insert('notes', [2, 'bert', 3])])
  const filter = { tables: ['notes'], where: [{ column: 'n', is: '>', value: 1 }] }
  const feed = await database.follow('anna', { filter, continues: true })
  expect(await feed.read()).toMatchObject([
    // With this cursor, nobody can skip the state, whatever the caller may read by then.
    { type: 'reset', reason: 'history-gone', cursor: '2.0123abcd+' },
    { type: 'state', items: [], isLast: true },
    { type: 'live' },
  ])
  database.apply(['UPDATE notes SET n = n + 1'])
  expect(await nextOf(database, feed)).toMatchObject([{ kind: 'enter', rowId: 1, after: { n: 2 } }])
  database.apply(['ALTER TABLE notes ADD COLUMN more DEFAULT 5'])
  database.wake()
  const [reset, state] = await feed.read()
  expect(reset).toMatchObject({ type: 'reset', reason: 'data-replaced' })
  expect(state.items).toEqual([{ table: 'notes', rowId: 1, values: { id: 1, owner: 'anna', n: 2, more: 5 } }])
  await feed.close()
  await expect(database.follow('anna', { filter: { tables: ['shares'] } })).rejects.toMatchObject({
    code: 'FEED_FILTER_INVALID',
    message: 'no rule allows callers to read rows of shares',
  })
})

test('rows by rules - without any rules, there are no rows; the first rule shows some', async () => {
  const database = start()
  database.apply([insert('notes', [1, 'anna', 1]), 'DROP TABLE debros_rules'])
  const feed = await database.follow('anna')
  expect(await feed.read()).toMatchObject([{ type: 'state', items: [] }, { type: 'live' }])
  database.apply([ruleFor('notes', 'owner = caller()')])
  expect(await nextOf(database, feed)).toMatchObject([{ kind: 'insert', rowId: 1 }])
  database.apply(['DROP TABLE debros_rules'])
  expect(await nextOf(database, feed)).toMatchObject([{ kind: 'delete', rowId: 1 }])
  await feed.close()
})

test('rows by rules - a rule can read a full-text table, whose changes SQLite does not report', async () => {
  const database = start()
  database.apply([
    'CREATE VIRTUAL TABLE words USING fts4(t)',
    insert('notes', [1, 'bert', 1]),
    ruleFor('notes', 'id IN (SELECT docid FROM words WHERE t MATCH caller())'),
  ])
  const feed = await database.follow('anna', { filter: { tables: ['notes'] } })
  expect(await feed.read()).toMatchObject([{ type: 'state', items: [] }, { type: 'live' }])
  database.apply(["INSERT INTO words (docid, t) VALUES (1, 'for anna')"])
  expect(await nextOf(database, feed)).toMatchObject([{ kind: 'insert', rowId: 1 }])
  await feed.close()
})

test('rows by rules - many rows are followed if rules only look at the row; a changed rule sends them again', async () => {
  const database = start()
  const many = 'WITH RECURSIVE i(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM i WHERE i < 12000)'
  database.apply([`${many} INSERT INTO notes SELECT i, 'anna', i % 2 FROM i`])
  const filter = { tables: ['notes'] }
  const feed = await database.follow('anna', { filter })
  const countOf = (events) => events.reduce((sum, { items = [] }) => sum + items.length, 0)
  expect(countOf(await feed.read())).toBe(12_000)
  database.apply(["UPDATE notes SET owner = 'bert' WHERE id = 7", 'UPDATE notes SET n = 5 WHERE id = 8'])
  expect(await nextOf(database, feed)).toMatchObject([
    { kind: 'delete', rowId: 7, before: { owner: 'anna' } },
    { kind: 'update', rowId: 8, before: { n: 0 }, after: { n: 5 } },
  ])
  database.apply([ruleFor('notes', 'owner = caller() AND n = 0')])
  database.wake()
  const events = await feed.read()
  expect(events[0]).toMatchObject({ type: 'reset', reason: 'data-replaced' })
  expect(countOf(events)).toBe(5_999)
  await feed.close()
  database.apply([ruleFor('notes', 'lower(owner) = caller()')])
  await expect(database.follow('anna', { filter })).rejects.toMatchObject({
    code: 'FEED_QUERY_FAILED',
    message: expect.stringContaining('10000 rows'),
  })
})
