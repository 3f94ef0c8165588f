/** Which rows, columns and tables a replica has, and what exists only on the device. */
import { describe, expect, test, vi } from 'vitest'
import { checkConditions, conditionsFromWire, conditionsToWire } from '../../../../src/sql/portable/index.ts'
import { rowsIn, startReplica, startSource } from '../../../property/fed-replica.ts'

const named = (...names) => names.map((name) => ({ name }))
const NOTES = [
  'CREATE TABLE notes (id TEXT PRIMARY KEY, text)',
  "INSERT INTO notes VALUES ('a', 'green tea')",
]
const MANY = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000)`

async function synced(source, options) {
  const replica = startReplica(source, options)
  await replica.sync()
  await replica.state.save()
  return replica
}

describe('conditions', () => {
  const one = { column: 'a', is: '=', value: 1 } as const
  const nested = (depth) => (depth === 0 ? one : { or: [nested(depth - 1)] })

  test.each([
    [[nested(5)]],
    [[{ or: new Array(100).fill([]) }]],
    [[{ or: one }]],
    [[{ ...one, or: [] }]],
    [[{ ...one, is: 'in' }]],
    [[{ ...one, value: [1] }]],
    [[{ ...one, is: 'in', value: new Array(1_001).fill(1) }]],
    [[{ ...one, is: 'IS 1 OR 1 =' }]],
    [[null]],
    [conditionsFromWire(conditionsToWire([nested(1)]).slice(1))],
  ])('invalid ones are rejected (%#)', (where) => {
    expect(() => checkConditions(where)).toThrow(expect.objectContaining({ code: 'FEED_FILTER_INVALID' }))
  })

  test('IN and OR select rows, also under a rule', async () => {
    const source = startSource([
      'CREATE TABLE t (id INTEGER PRIMARY KEY, list)',
      "INSERT INTO t VALUES (1, 'a'), (2, NULL), (3, 'c'), (4, 'c'), (5, 'a'), (6, 'a' || char(0) || 'b')",
      "INSERT INTO debros_rules VALUES ('t', 'read', 'id <> 5')",
    ])
    const listed = { column: 'list', is: 'in', value: ['a', null, 'a\0b'] }
    const where = [
      {
        or: [
          listed,
          [
            { column: 'list', is: '=', value: 'c' },
            { column: 'id', is: '>', value: 3 },
          ],
        ],
      },
    ]
    const replica = await synced(source, { tables: [{ name: 't', where }], caller: { id: 'ann' } })
    expect(replica.query('SELECT id FROM t').flat()).toEqual([1, 2, 4, 6])
  })
})

test('omitted columns are never sent, and their constraints stay in the cluster', async () => {
  const source = startSource([
    `CREATE TABLE t (id INTEGER PRIMARY KEY, kind TEXT NOT NULL CHECK (kind <> 'photo' OR "Photo" NOTNULL),
      half INT AS (size / 2) NOT NULL, photo TEXT NOT NULL ON CONFLICT IGNORE UNIQUE,
      size INT AS (length(photo)) STORED, isPhoto INT AS (kind = 'photo')) STRICT`,
    'CREATE UNIQUE INDEX one ON t (kind) WHERE photo ISNULL',
    "INSERT INTO t VALUES (1, 'photo', 'secret 1'), (2, 'photo', 'secret 2')",
  ])
  const replica = startReplica(source, { tables: [{ name: 't', columns: ['kind'] }] })
  const events = await replica.sync()
  expect(events[0].tables[0].omitted).toEqual(['half', 'photo', 'size'])
  source.apply("UPDATE t SET photo = photo || '!'", "INSERT INTO t VALUES (3, 'text', 'secret 3')")
  events.push(...(await replica.sync()), ...(await replica.sync({ isCompared: true })))
  expect(rowsIn(events)).toEqual([
    [1, 'photo'],
    [2, 'photo'],
    [3, 'text'],
  ])
  await replica.write("UPDATE t SET kind = 'photo' WHERE id = 3")
  expect(replica.query('SELECT sum(isPhoto) FROM t')).toEqual([[3]])
  expect(() => replica.write('UPDATE t SET kind = NULL')).toThrow(/NOT NULL/)
  replica.state.want(named('t'))
  await replica.sync()
  expect(replica.query('SELECT photo FROM t WHERE id = 1')).toEqual([['secret 1!']])
})

test('rows that the cluster has accepted arrive whatever their CHECK says on the device', async () => {
  const source = startSource([
    'CREATE TABLE t (id PRIMARY KEY, owner CHECK (owner IS caller()))',
    'PRAGMA ignore_check_constraints = ON',
    "INSERT INTO t VALUES (1, 'bob')",
  ])
  const replica = await synced(source, { tables: named('t') })
  expect(replica.query('SELECT owner FROM t')).toEqual([['bob']])
  expect(() => replica.write("INSERT INTO t VALUES (2, 'bob')")).toThrow(/CHECK/)
})

test('the size counts visible rows, and an interrupted download resumes', async () => {
  const source = startSource([
    NOTES[0],
    `${MANY} INSERT INTO notes SELECT i, i % 2 FROM n`,
    "INSERT INTO debros_rules VALUES ('notes', 'read', 'text = 1')",
  ])
  const replica = startReplica(source, { tables: named('notes'), caller: { id: 'ann' } })
  const first = await replica.sync({}, ({ type }) => type === 'rows')
  const left = 1_000 - rowsIn(first).length
  expect(first).toContainEqual({ type: 'size', rows: 1_000 })
  const second = await replica.sync()
  expect(second).toContainEqual({ type: 'size', rows: left })
  expect(rowsIn(second)).toHaveLength(left)
  expect(replica.query('SELECT count(*) FROM notes')).toEqual([[1_000]])
})

test.each([
  ['ALTER TABLE tags RENAME TO away', 'ALTER TABLE away RENAME TO tags', /no table tags/],
  ['ALTER TABLE tags RENAME n TO m', 'ALTER TABLE tags RENAME m TO n', /column n/],
  [
    "DELETE FROM debros_rules WHERE on_table = 'tags'",
    "INSERT INTO debros_rules VALUES ('tags', 'read', '1')",
    /tags/,
  ],
])('after %s, the other tables go on', async (close, open, reason) => {
  const source = startSource([
    ...NOTES,
    'CREATE TABLE tags (tag PRIMARY KEY, n)',
    "INSERT INTO tags VALUES ('x', 1)",
    "INSERT INTO debros_rules VALUES ('notes', 'read', '1'), ('tags', 'read', '1')",
  ])
  const tables = [{ name: 'tags', where: [{ column: 'n', is: '>', value: 0 }] }, { name: 'notes' }]
  const replica = await synced(source, { tables, caller: { id: 'ann' } })
  source.apply(close, "UPDATE notes SET text = 'later'")
  await expect(synced(source, { tables, caller: { id: 'bob' } })).rejects.toThrow(reason)
  await replica.sync()
  expect(replica.state.status.closedTables).toEqual([
    { table: 'tags', reason: expect.stringMatching(reason) },
  ])
  expect(replica.query('SELECT text, (SELECT count(*) FROM tags) FROM notes')).toEqual([['later', 0]])
  source.apply(open)
  await replica.sync()
  expect(replica.state.status).toEqual({})
  expect(replica.query('SELECT tag FROM tags')).toEqual([['x']])
})

test('a write that is stored stays, even if new tables cannot be stored', async () => {
  const replica = startReplica(startSource(NOTES), { tables: named('notes') })
  await replica.sync()
  vi.spyOn(replica.storage.files.pages, 'flush').mockRejectedValue(new Error('full'))
  await replica.write("DELETE FROM notes WHERE id = 'a'")
  expect(replica.state.waiting()).toHaveLength(1)
})

test('corruption that the digests reveal starts a new download', async () => {
  const source = startSource([NOTES[0], `${MANY} INSERT INTO notes SELECT i, hex(zeroblob(200)) FROM n`])
  const replica = await synced(source, { tables: named('notes') })
  replica.restart()
  replica.storage.damage('pages')
  await expect(replica.sync({ isCompared: true })).rejects.toMatchObject({ code: 'REPLICA_DAMAGED' })
  await replica.sync()
  expect(replica.query('SELECT count(*) FROM notes')).toEqual([[2_000]])
})

test('a new cluster that is still empty closes no tables', async () => {
  const replica = await synced(startSource(NOTES), { tables: named('notes') })
  const request = replica.state.request({ isCompared: true })
  const feed = await startSource(['SELECT 1']).follow(request, undefined)
  await expect(feed[Symbol.asyncIterator]().next()).rejects.toMatchObject({ retryable: true })
})

describe('the local schema', () => {
  const DRAFTS = 'CREATE TABLE drafts (id INTEGER PRIMARY KEY, text)'
  const tables = named('notes')

  test('a full-text index follows downloads, changes, pending writes and migrations', async () => {
    const source = startSource(NOTES)
    const schema = [
      "CREATE VIRTUAL TABLE search USING fts5(text, content='notes')",
      'CREATE INDEX by_text ON notes (text)',
      "CREATE VIEW teas AS SELECT notes.id FROM search('tea') JOIN notes ON notes.rowid = search.rowid",
    ]
    const replica = await synced(source, { tables, schema })
    const found = () => [
      replica.query('SELECT id FROM teas ORDER BY id').flat().join(''),
      replica.query("SELECT count(*) FROM search('tea')")[0][0],
    ]
    expect(found()).toEqual(['a', 1])
    source.apply("UPDATE notes SET text = 'milk'", "INSERT INTO notes VALUES ('b', 'tea'), ('c', 'tea')")
    await replica.sync()
    expect(found()).toEqual(['bc', 2])
    await replica.write("REPLACE INTO notes (id, text) VALUES ('b', 'coffee'), ('d', 'iced tea')")
    expect(found()).toEqual(['cd', 2])
    for (const change of ['CREATE INDEX other ON notes (text, id)', 'ALTER TABLE notes ADD more']) {
      source.apply(change)
      await replica.sync()
      expect(found()).toEqual(['cd', 2])
      expect(replica.query('SELECT count(*) FROM notes INDEXED BY by_text')).toEqual([[4]])
    }
    source.apply('ALTER TABLE notes RENAME text TO body')
    await replica.sync()
    expect(replica.state.status.problem.message).toMatch(/no such column.*CREATE VIRTUAL TABLE search/)
    expect(replica.query("SELECT body FROM notes WHERE id = 'a'")).toEqual([['milk']])
  })

  test('local-only rows survive a crash, a catch-up, a refetch and app updates, and are never queued', async () => {
    const source = startSource(NOTES)
    const replica = await synced(source, { tables, schema: [DRAFTS] })
    const add = (text) => replica.write(`INSERT INTO drafts (text) VALUES ('${text}')`, text)
    const drafts = () => replica.query('SELECT text FROM drafts ORDER BY text').flat()
    await add('a')
    replica.restart()
    await add('a') // a retried call
    await replica.sync({ isNew: true }, ({ type }) => type === 'rows')
    await add('b')
    await replica.sync()
    expect(drafts()).toEqual(['a', 'b'])
    expect(replica.state.waiting()).toEqual([])
    await replica.state.save()
    const strict = ['CREATE TABLE drafts (text, title NOT NULL)']
    expect(() => replica.restart({ schema: strict })).toThrow(/NOT NULL/)
    replica.restart({ schema: [] })
    await replica.sync()
    await replica.state.save()
    replica.restart({ schema: ["CREATE TABLE drafts (title DEFAULT 'new', text)"] })
    expect(replica.query('SELECT title || text FROM drafts ORDER BY 1').flat()).toEqual(['newa', 'newb'])
  })

  test('local-only rows survive a read that fails while the replica opens', async () => {
    const replica = await synced(startSource(NOTES), { tables, schema: [DRAFTS] })
    await replica.write("INSERT INTO drafts (text) VALUES ('kept')")
    const { pages } = replica.storage.files
    const read = vi.spyOn(pages, 'read')
    replica.restart()
    for (let good = read.mock.calls.length - 1; good >= 0; good--) {
      read.mockReset()
      for (let i = 0; i < good; i++) read.mockImplementationOnce(Object.getPrototypeOf(pages).read)
      read.mockImplementationOnce(() => {
        throw new Error('the disk is busy')
      })
      try {
        replica.restart()
      } catch {
        replica.restart()
      }
      expect(replica.query('SELECT text FROM drafts')).toEqual([['kept']])
    }
  })

  test('a view of a table that has not arrived says so', async () => {
    const replica = await synced(startSource(NOTES), { tables })
    replica.restart({ tables: named('notes', 'Tags'), schema: ['CREATE VIEW shown AS SELECT * FROM tags'] })
    expect(() => replica.query('SELECT * FROM shown')).toThrow(/tags have not arrived/)
  })

  test('the status tells when corruption has emptied local-only tables', async () => {
    const replica = await synced(startSource(NOTES), { tables, schema: [DRAFTS] })
    replica.storage.damage('pages')
    await replica.storage.files.pages.flush()
    replica.restart()
    await replica.sync()
    expect(replica.state.status.problem).toMatchObject({ code: 'REPLICA_DAMAGED' })
  })

  test('a write to local-only tables is not queued because its first statement needs an index', async () => {
    const source = startSource([...NOTES, 'CREATE UNIQUE INDEX one ON notes (text)'])
    const replica = await synced(source, { tables, schema: [DRAFTS] })
    const upsert = "INSERT INTO notes VALUES ('b', 'b') ON CONFLICT (text) DO UPDATE SET text = "
    expect(() => replica.write(`${upsert} (SELECT text FROM drafts)`)).toThrow(/not both/)
  })

  test('a table that was synced before an update is local-only even before the next sync', async () => {
    const replica = await synced(startSource([...NOTES, DRAFTS]), { tables: named('notes', 'drafts') })
    replica.restart({ tables, schema: [DRAFTS] })
    await replica.write("INSERT INTO drafts (text) VALUES ('private')")
    expect(replica.state.waiting()).toEqual([])
    await replica.sync()
    expect(replica.query('SELECT text FROM drafts')).toEqual([['private']])
  })

  test('a write uses one kind of table', async () => {
    const schema = [DRAFTS, 'CREATE VIEW every AS SELECT * FROM notes']
    const replica = await synced(startSource(NOTES), { tables, schema })
    for (const sql of [
      "INSERT INTO drafts (text) VALUES ('x'); DELETE FROM notes",
      'INSERT INTO notes SELECT id, text FROM drafts',
      'DELETE FROM notes WHERE id IN (SELECT id FROM every)',
    ]) {
      expect(() => replica.write(sql)).toThrow(/not both/)
    }
    await replica.write("UPDATE notes SET text = 'drafts'")
    await replica.write("INSERT INTO drafts (text) VALUES ('notes')")
    expect(replica.state.waiting()).toHaveLength(1)
    expect(replica.query('SELECT notes.text, drafts.text FROM notes, drafts')).toEqual([['drafts', 'notes']])
  })

  test.each([
    'DROP TABLE notes',
    'CREATE UNIQUE INDEX one ON notes (text)',
    'CREATE VIEW v AS SELECT 1; DELETE FROM notes',
    'CREATE TABLE Notes (id)',
    'CREATE TABLE broken (',
  ])('%s is rejected', (sql) => {
    expect(() => startReplica(undefined, { tables, schema: [sql] })).toThrow(/`schema`/)
  })
})

describe('foreign-key actions', () => {
  const LISTS = [
    'CREATE TABLE users (id PRIMARY KEY)',
    'CREATE TABLE lists (id TEXT PRIMARY KEY, parent REFERENCES lists ON DELETE CASCADE ON UPDATE CASCADE)',
    `CREATE TABLE items (id TEXT PRIMARY KEY, list REFERENCES Lists (id) ON DELETE SET NULL ON UPDATE CASCADE,
      owner REFERENCES users ON DELETE CASCADE)`,
    "INSERT INTO lists VALUES ('a', NULL), ('b', 'a'), ('c', 'b'), ('d', 'c'), ('e', NULL)",
    "INSERT INTO items VALUES ('x', 'd', NULL), ('y', 'e', NULL)",
  ]
  const ALL = 'SELECT * FROM lists UNION ALL SELECT id, list FROM items ORDER BY 1'

  test.each([true, false])('are as in the cluster, with enforcement %s', async (foreignKeys) => {
    const source = startSource(['PRAGMA debros_foreign_keys = OFF', ...LISTS], { foreignKeys })
    const replica = await synced(source, { tables: named('lists', 'items') })
    source.apply("UPDATE lists SET parent = 'e' WHERE id = 'a'") // arrives as a delete and an insert
    await replica.sync()
    expect(replica.query(ALL)).toEqual(source.query(ALL))
    for (const sql of ["UPDATE lists SET id = 'f' WHERE id = 'e'", "DELETE FROM lists WHERE id = 'a'"]) {
      source.apply(sql)
      await replica.write(sql)
      expect(replica.query(ALL)).toEqual(source.query(ALL))
    }
    expect(replica.query('SELECT id FROM lists')).toHaveLength(foreignKeys ? 1 : 4)
    await replica.write("INSERT INTO items VALUES ('z', 'not synced', 'nor this')")
  })
})
