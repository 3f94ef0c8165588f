/**
 * Copies of tables on devices equal the cluster at every cursor, whatever happens there, and whenever they come back. Those of
 * callers whom rules limit have exactly what a query of theirs would find.
 */
import { setImmediate as turn } from 'node:timers/promises'
import fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { replicaEventFromWire, replicaMessageToWire } from '../../src/api/index.ts'
import { FeedHistory } from '../../src/feeds/core/history.ts'
import { RowSource } from '../../src/feeds/rows/row-source.ts'
import { SchemaCache } from '../../src/feeds/rows/schema-cache.ts'
import { ReplicaFeed } from '../../src/feeds/sync/replica-feed.ts'
import { compileSqlite, SqlEngine, syncedEvents } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'
import { DeviceCopy } from './device-copy.ts'
import { stmt } from './random-changes.ts'
import { CREATE_MEMBERS, membership, TEAM_RULES } from './team-rules.ts'

const binary = compileSqlite()
const LOG = '0123abcd'

const TABLES = {
  notes: '(id INTEGER PRIMARY KEY, owner TEXT, n)',
  tags: '(id TEXT PRIMARY KEY COLLATE NOCASE, owner TEXT, n UNIQUE)',
  pairs: '(a, b, twice AS (n * 2), owner TEXT, n, PRIMARY KEY (b, a)) WITHOUT ROWID',
}
const COLUMNS = { notes: ['id', 'owner', 'n'], tags: ['id', 'owner', 'n'], pairs: ['b', 'a', 'owner', 'n'] }
const KEYS = { notes: 'id', tags: 'id', pairs: 'b, a' }
const NAMES = Object.keys(TABLES)

const name = fc.constantFrom(...NAMES)
const person = fc.constantFrom('anna', 'bert')
const id = fc.constantFrom('1', '2', '3', '4')
const textId = fc.constantFrom("'a'", "'A'", "'b'", "'c'", 'NULL')
const value = fc.constantFrom('1', '1.0', '2', "'x'", "x'00ff'", 'NULL', '9007199254740993', '0.5', '-0.0')
const RULES = [
  'owner = caller()',
  'owner = caller() OR n > 1',
  'id IN (SELECT note FROM shares WHERE person = caller())',
  'lower(owner) = caller()',
  ...TEAM_RULES,
]

const step = fc.oneof(
  fc.tuple(id, person, value).map(([i, who, n]) => `REPLACE INTO notes VALUES (${i}, '${who}', ${n})`),
  fc.tuple(textId, person, value).map(([i, who, n]) => `REPLACE INTO tags VALUES (${i}, '${who}', ${n})`),
  fc
    .tuple(id, id, person, value)
    .map(([a, b, who, n]) => `REPLACE INTO pairs VALUES (${a}, ${b}, '${who}', ${n})`),
  fc
    .tuple(name, person, value)
    .map(([t, who, n]) => `UPDATE OR REPLACE ${t} SET owner = '${who}' WHERE n IS ${n}`),
  fc.constantFrom(
    'UPDATE notes SET id = 10 - id',
    'UPDATE OR REPLACE notes SET id = id + 1 WHERE n > 0',
    'UPDATE OR IGNORE tags SET id = upper(id)',
    'UPDATE pairs SET a = b, b = a WHERE a <> b AND n IS NOT 1',
    'UPDATE tags SET n = CASE n WHEN 1 THEN -2 ELSE n END; UPDATE OR IGNORE tags SET n = 1 WHERE n = 2; UPDATE OR IGNORE tags SET n = 2 WHERE n = -2',
    'DELETE FROM notes WHERE id > 2',
    'DELETE FROM tags',
    'DELETE FROM pairs WHERE a = 1',
  ),
)
const share = fc.tuple(id, person).map(([i, who]) => `INSERT INTO shares VALUES (${i}, '${who}')`)
/** Each is a transaction of its own. */
const upheaval = fc.oneof(
  fc.constantFrom(
    ['ALTER TABLE notes ADD COLUMN more DEFAULT 1.0'],
    ['DROP TABLE tags', `CREATE TABLE tags ${TABLES.tags}`, "INSERT INTO tags VALUES ('d', 'anna', 7)"],
    ['CREATE INDEX IF NOT EXISTS by_owner ON notes (owner)'],
    ['DROP INDEX IF EXISTS by_owner'],
    ['CREATE TABLE IF NOT EXISTS other (x)'],
    ['VACUUM'],
    ['DELETE FROM shares'],
  ),
  fc.tuple(name, fc.constantFrom(...RULES)).map(([table, allow]) => [ruleFor(table, allow)]),
  name.map((table) => [`DELETE FROM debros_rules WHERE on_table = '${table}'`]),
)
const transaction = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.array(
      fc.oneof({ weight: 5, arbitrary: step }, share, { weight: 3, arbitrary: membership }),
      { minLength: 1, maxLength: 4 },
    ),
  },
  upheaval,
)

function ruleFor(table, allow) {
  const own = table === 'pairs' ? allow.replace('id IN', 'a IN') : allow
  return `REPLACE INTO debros_rules VALUES ('${table}', 'read', '${own.replace('%', table).replaceAll("'", "''")}')`
}

/** `isSlow`: entries can be applied between any two reads. */
function start(allow = 'owner = caller()', { isSlow = false } = {}) {
  const engine = new SqlEngine({ binary, elapsedMs: () => 0 })
  let index = 0
  const apply = (statements) => {
    const isAlone = statements.length === 1
    const command = { namespace: 'n', mode: 'execute', transaction: !isAlone, timeMs: 0, seed: 1 } as const
    const item = { ...command, statements: statements.map((sql) => stmt(sql)) }
    engine.apply([{ index: ++index, command: item, wantResults: true }])
  }
  apply([
    ...NAMES.map((table) => `CREATE TABLE ${table} ${TABLES[table]}`),
    'CREATE TABLE shares (note, person)',
    CREATE_MEMBERS,
    ...NAMES.map((table) => ruleFor(table, allow)),
  ])
  engine.followRows('n', index, 0)
  const applied = () => index
  const work = { queries: 0, reads: 0, selected: [], counted: 0, beforeRead: () => {} }
  const sql = {
    async queryAt(...args) {
      work.queries++
      if (isSlow && work.queries % 3 === 0) await turn()
      return engine.queryAt(...args)
    },
    rowHistory: async (...args) => engine.rowHistory(...args),
    async *readForReplica(namespace, read) {
      if (isSlow) await turn()
      if (!read.onlyDescribes) work.reads++
      work.beforeRead()
      const pieces = []
      engine.readForReplica(namespace, read, (piece) => void pieces.push(piece))
      yield* pieces
    },
  }
  const schema = new SchemaCache({ sql, applied }, 'n')
  const source = new RowSource({ sql, applied, onEnded: () => {} }, 'n', syncedEvents)
  const history = new FeedHistory({ source, log: LOG })
  return {
    apply,
    work,
    index: applied,
    wake: () => history.applyThrough(index),
    /** What a query finds, with the types of all values. */
    find(table, me, where = '1') {
      const sql = textsSql(table, where)
      const [result] = engine.query('n', [stmt(sql)], me === undefined ? {} : { caller: { id: me } })
      return result.kind === 'rows' ? result.values : []
    },
    async follow(request, me) {
      if (request.tables.some(({ where }) => where !== undefined)) await schema.refresh()
      const caller = me === undefined ? undefined : { id: me }
      return new ReplicaFeed({
        ...{ request, namespace: 'n', caller, sql, schema, applied, log: LOG },
        ...{ owner: '', check: () => {} },
        takeQuery() {
          work.counted++
          return () => work.counted--
        },
        async changes(watch) {
          const select = (entry) => work.selected.push(me) && watch.select(entry)
          return history.subscribe({ since: index, ...watch, select })
        },
      })
    },
  }
}

function textsSql(table, where = '1') {
  const columns = COLUMNS[table].map((column) => `typeof(${column}) || quote(${column})`)
  const keys = KEYS[table].split(', ').map((column) => `${column} IS NOT NULL`)
  return `SELECT ${columns} FROM ${table} WHERE ${keys.join(' AND ')} AND ${where} ORDER BY ${KEYS[table]}`
}

const WHERE = { sql: 'n > 1', conditions: [{ column: 'N', is: '>', value: 1 }] } as const

/** Follows until it is stopped, and comes back after each end, in one of the ways that devices have. */
function device(database, me, { seed, where = false }) {
  const copy = new DeviceCopy(binary)
  const found = new Map()
  const tables = NAMES.map((name) => ({ name, ...(where && { where: WHERE.conditions }) }))
  const note = () =>
    found.set(
      database.index(),
      NAMES.map((table) => database.find(table, me, where ? WHERE.sql : '1')),
    )
  note()
  let feed: Awaited<ReturnType<typeof database.follow>> | undefined
  let isStopped = false
  let attempt = 0
  const run = async () => {
    let mustHave = false
    while (!isStopped) {
      const way = (seed + attempt++) % 3
      const withHave = mustHave || way !== 0
      const request = copy.request(tables, { withFrom: way !== 1, withHave: withHave && attempt > 1 })
      mustHave = false
      feed = await database.follow(request, me)
      if (isStopped) await feed.close()
      const messages = feed[Symbol.asyncIterator]()
      for (;;) {
        // A table may be closed just now, or its rule may just have changed.
        const next = await messages.next().catch((error) => {
          if (error.code !== 'FEED_FILTER_INVALID' && !error.retryable) throw error
          return { done: true, value: undefined }
        })
        if (next.done === true) break
        const message = next.value
        const event = replicaEventFromWire(replicaMessageToWire(message))
        if (event.type === 'reset') mustHave = true
        if (!copy.apply(event)) continue
        const index = Number.parseInt(copy.cursor, 10)
        const rows = NAMES.map((table) => copy.texts(table, textsSql(table)))
        expect(rows, `${me ?? 'all'} at ${index}`).toEqual(found.get(index))
      }
      copy.disconnect()
      await turn()
    }
  }
  const running = run().catch(async (error) => {
    isStopped = true
    throw error
  })
  running.catch(() => {})
  return {
    copy,
    note,
    disconnect: () => feed?.close(),
    /** Whether it has what is there now. Callers whom rules limit only hear of what they may read. */
    isCurrent() {
      const rows = NAMES.map((table) => copy.texts(table, textsSql(table)))
      return JSON.stringify(rows) === JSON.stringify(found.get(database.index()))
    },
    async stop() {
      isStopped = true
      await feed?.close()
      await running
    },
  }
}

test('copies - equal the cluster at every cursor, however they come back', {
  tags: 'ci',
  timeout: 600_000,
}, async () => {
  const history = fc.array(fc.tuple(transaction, fc.constantFrom('tell', 'tell', 'wait', 'disconnect')), {
    minLength: 3,
    maxLength: 25,
  })
  await fc.assert(
    fc.asyncProperty(
      history,
      fc.nat(2),
      fc.constantFrom(...RULES),
      fc.boolean(),
      async (list, seed, allow, isSlow) => {
        const database = start(allow, { isSlow })
        const devices = [
          device(database, undefined, { seed }),
          device(database, undefined, { seed: seed + 1, where: true }),
          device(database, 'anna', { seed }),
          device(database, 'bert', { seed: seed + 2 }),
        ]
        for (const [statements, then] of list) {
          database.apply(statements)
          for (const { note } of devices) note()
          if (then === 'wait') continue
          database.wake()
          for (let i = 0; i < (isSlow ? 3 : 1); i++) await turn()
          if (then === 'disconnect') for (const { disconnect } of devices) await disconnect()
        }
        // A table that was never open cannot be synced.
        database.apply(
          NAMES.map((table) => ruleFor(table, 'owner = caller()').replace('REPLACE', 'INSERT OR IGNORE')),
        )
        for (const { note } of devices) note()
        database.apply(["REPLACE INTO notes (id, owner, n) VALUES (1, 'anna', 5), (2, 'bert', 6)"])
        for (const { note } of devices) note()
        for (let i = 0; i < 1_000 && !devices.every(({ isCurrent }) => isCurrent()); i++) {
          database.wake()
          await turn()
        }
        for (const { stop } of devices) await stop()
        expect(devices.map(({ isCurrent }) => isCurrent())).toEqual(devices.map(() => true))
      },
    ),
    { numRuns: runs(60) },
  )
})

async function typesOf(feed, until) {
  const types = []
  for await (const { type } of feed) if (types.push(type) && type === until) break
  return types
}

test('copies - a cursor is only enough for the same caller, conditions and tables', async () => {
  const database = start()
  const copy = new DeviceCopy(binary)
  const tables = [{ name: 'notes' }]
  for await (const message of await database.follow(copy.request(tables, {}), 'anna')) {
    if (copy.apply(replicaEventFromWire(replicaMessageToWire(message)))) break
  }
  const continued = async (where, me) => {
    const feed = await database.follow(copy.request([{ ...tables[0], ...where }], { withFrom: true }), me)
    return await typesOf(feed, 'live')
  }
  expect(await continued({}, 'anna')).toEqual(['live'])
  expect(await continued({}, 'bert')).toEqual(['reset'])
  expect(await continued({}, undefined)).toEqual(['reset'])
  expect(await continued({ where: WHERE.conditions }, 'anna')).toEqual(['reset'])
  database.apply(['ALTER TABLE notes ADD COLUMN more'])
  expect(await continued({}, 'anna')).toEqual(['reset'])
})

const [NESTED, JOINED] = TEAM_RULES
const NOTES = [{ name: 'notes' }]
const join = (team, who) => `INSERT INTO members VALUES (${team}, '${who}', 0)`
const leave = (who) => `DELETE FROM members WHERE person = '${who}'`
const note = (id, who) => `REPLACE INTO notes VALUES (${id}, '${who}', 0)`

/** Lets the feeds do all that they can. They need nothing but turns of the event loop. */
async function settle(database) {
  database.wake()
  for (let i = 0; i < 5; i++) await turn()
}

/** Collects what a device gets from now on: the ids of changed rows, or else the type of the message. */
async function subscribe(database, me, copy = new DeviceCopy(binary), more = {}) {
  const feed = await database.follow({ ...copy.request(NOTES, { withFrom: true }), ...more }, me)
  onTestFinished(() => feed.close())
  const told = []
  void (async () => {
    for await (const message of feed) {
      copy.apply(replicaEventFromWire(replicaMessageToWire(message)))
      told.push(message.changes?.flatMap(({ rows }) => rows.map(([id]) => id)) ?? message.type)
    }
  })()
  await settle(database)
  return { copy, told, close: () => feed.close() }
}

async function team(allow) {
  const database = start(allow)
  database.apply(['CREATE TABLE debros_devices (device, owner, last, mark, day, refused)'])
  database.apply([join(1, 'anna'), join(1, 'bert'), join(2, 'carl')])
  const [anna, carl] = [await subscribe(database, 'anna'), await subscribe(database, 'carl')]
  // Subscribers fall asleep with the first entry that does not concern them.
  database.apply(['INSERT INTO shares VALUES (1, 1)'])
  await settle(database)
  for (const list of [anna.told, carl.told, database.work.selected]) list.length = 0
  Object.assign(database.work, { queries: 0, reads: 0 })
  return { database, anna, carl }
}

test('team rules - a write costs no query, and nothing for subscribers that it does not concern', async () => {
  const { database, anna } = await team(NESTED)
  database.apply([note(1, 'bert')])
  database.apply([join(3, 'dora')])
  database.apply([`INSERT INTO debros_devices VALUES ('${'f'.repeat(32)}', '', 1, '', 0, '[]')`])
  await settle(database)
  expect(anna.told).toEqual([[1]])
  expect(database.work).toMatchObject({ queries: 0, reads: 0, counted: 0 })
  expect(database.work.selected).not.toContain('carl')
})

test('team rules - only a caller whose set has changed reads again', async () => {
  const { database, anna, carl } = await team(JOINED)
  database.apply([join(2, 'dora'), note(1, 'bert')])
  await settle(database)
  expect([anna.told, carl.told]).toEqual([[[1]], ['reset']])
  expect(database.work).toMatchObject({ queries: 2, reads: 0 })
})

test('team rules - a lagging feed sends nothing that existed only while the caller was no member', async () => {
  const { database, anna } = await team(NESTED)
  for (const sql of [leave('anna'), note(1, 'bert'), note(2, 'bert'), 'DELETE FROM notes WHERE id = 1'])
    database.apply([sql])
  database.apply([join(1, 'anna')])
  await settle(database)
  expect(anna.told).toEqual([[2]])
})

test('team rules - a membership that ends between computing the sets and reading the rows', async () => {
  const { database } = await team(NESTED)
  database.work.beforeRead = () => {
    database.work.beforeRead = () => {}
    database.apply([leave('bert')])
  }
  const bert = await subscribe(database, 'bert')
  database.apply([note(1, 'anna')])
  await settle(database)
  expect(bert.told).not.toContainEqual([1])
  expect(bert.told).not.toContain('reset')
})

test.each([NESTED, 'lower(owner) = caller()'])('a cursor is enough under the rule %s', async (allow) => {
  const { database, anna } = await team(allow)
  await anna.close()
  database.apply([join(3, 'dora')])
  if (allow === NESTED) database.apply([note(1, 'bert'), note(2, 'carl')])
  const { told } = await subscribe(database, 'anna', anna.copy)
  expect(told).toEqual(allow === NESTED ? [[1], 'live'] : ['live'])
  expect(database.work).toMatchObject({ reads: 0, counted: allow === NESTED ? 0 : 2 })
})

test.each([
  ['joined', NESTED, join(1, 'dora')],
  ['the rule changed', 'owner = caller()', ruleFor('notes', 'n = 0')],
])('a cursor that is made up does not reveal rows from before %s', async (_, allow, change) => {
  const { database } = await team(allow)
  const before = database.index()
  for (const sql of [note(1, 'bert'), 'DELETE FROM notes', change]) database.apply([sql])
  const { copy } = await subscribe(database, 'dora')
  const { told } = await subscribe(database, 'dora', copy, { from: copy.cursor.replace(/^\d+/, before) })
  expect(told).toEqual(['reset'])
})

test('copies - only the parts that differ are sent again', async () => {
  const database = start()
  const copy = new DeviceCopy(binary)
  database.apply([
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) INSERT INTO notes SELECT i, 'anna', i FROM n",
  ])
  const tables = [{ name: 'notes' }, { name: 'tags' }]
  const rowsOf = async (request) => {
    let rows = 0
    for await (const message of await database.follow(request)) {
      const event = replicaEventFromWire(replicaMessageToWire(message))
      if (event.type === 'rows') rows += event.rows.length
      if (copy.apply(event)) break
    }
    return rows
  }
  expect(await rowsOf(copy.request(tables, {}))).toBe(1_000)
  expect(await rowsOf(copy.request(tables, { withHave: true }))).toBe(0)
  database.apply(['UPDATE notes SET n = 0 WHERE id = 500'])
  const rows = await rowsOf(copy.request(tables, { withHave: true })) // of 4 parts
  expect(rows).toBeGreaterThan(200)
  expect(rows).toBeLessThan(300)
})
