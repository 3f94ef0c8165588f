/** Rows and queries, followed through clients, commands and the gateway. */
import { beforeAll, expect, test } from 'vitest'
import { debrosWith } from '../unit/cli/fake-io.ts'
import { startGateway } from './gateway.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster

beforeAll(async () => {
  await cluster.client().database().createTable('CREATE TABLE orders (id INTEGER PRIMARY KEY, total, note)')
})

test('clients, rows - changes arrive with all their values', async () => {
  const database = cluster.client().database()
  const where = [{ column: 'total', is: '>', value: 10 }]
  await using feed = await database.changes({ tables: ['orders'], where }, { state: true })
  const values = [2n ** 60n, new Uint8Array([1, 2])]
  await database.query('INSERT INTO orders(id, total, note) VALUES (1, ?, ?)', values)
  await database.query('INSERT INTO orders(id, total) VALUES (2, 5)')
  await database.query('UPDATE orders SET total = 1 WHERE id = 1')
  await database.query('ALTER TABLE orders ADD COLUMN place')
  // Count changes, not events: a slow run also gets events that only advance the position.
  const events = []
  while (events.length < 3) events.push(...(await feed.read()).flatMap(({ changes = [] }) => changes))
  const row = { id: 1, total: 2n ** 60n, note: new Uint8Array([1, 2]) }
  expect(events).toMatchObject([
    { kind: 'insert', table: 'orders', rowId: 1, after: row },
    { kind: 'leave', rowId: 1, before: row, after: { ...row, total: 1 } },
    { kind: 'schema', tables: [{ name: 'orders', sql: expect.stringContaining('place') }] },
  ])
})

test('clients, queries - their rows stay up to date', async () => {
  const database = cluster.client().database()
  await database.query('DELETE FROM orders')
  await using feed = await database.live('SELECT id, total FROM orders WHERE total > ? ORDER BY id', [0])
  let rows = []
  const until = async (count) => {
    while (rows.length !== count) {
      for (const event of await feed.read()) {
        if (event.type === 'state') rows = [...event.items]
        for (const change of event.changes ?? []) {
          if (change.kind === 'add') rows.splice(change.at, 0, change.row)
          if (change.kind === 'change') rows[change.at] = change.row
          if (change.kind === 'remove') rows.splice(change.at, 1)
        }
      }
    }
  }
  await database.query('INSERT INTO orders(id, total) VALUES (2, 20), (1, 10)')
  await until(2)
  expect(rows).toEqual([
    { id: 1, total: 10 },
    { id: 2, total: 20 },
  ])
  await database.query('DELETE FROM orders WHERE id = 1')
  await until(1)
  expect(rows).toEqual([{ id: 2, total: 20 }])
})

test('clients, rows - conditions follow SQL, and one that can no longer be met ends the feed', async () => {
  const database = cluster.client().database()
  await database.createTable(
    'CREATE TABLE people (id INTEGER PRIMARY KEY, zip TEXT, name COLLATE NOCASE, old AS (id))',
  )
  const follow = (column, value, options = {}) =>
    database.changes({ tables: ['People'], where: [{ column, is: '=', value }] }, options)
  for (const column of ['nope', 'old'])
    await expect(follow(column, 1)).rejects.toMatchObject({ code: 'FEED_FILTER_INVALID' })
  await using zips = await follow('zip', 12345)
  await using names = await follow('NAME', 'anna')
  await using ids = await follow('rowid', '2', { state: true })
  await database.query("INSERT INTO people (zip, name) VALUES ('1', 'Anna'), ('12345', 'Ben')")
  const changesOf = async (feed) => {
    for (;;) for (const event of await feed.read()) if (event.type === 'changes') return event.changes
  }
  expect(await changesOf(zips)).toMatchObject([{ rowId: 2 }])
  expect(await changesOf(names)).toMatchObject([{ rowId: 1 }])
  expect(await changesOf(ids)).toMatchObject([{ rowId: 2 }])
  await database.transaction(["INSERT INTO people (zip) VALUES ('12345')"])
  await database.query('ALTER TABLE people RENAME COLUMN zip TO code')
  expect(await changesOf(zips)).toMatchObject([{ rowId: 3 }])
  await expect(changesOf(zips)).rejects.toThrow('no watched table has a column "zip"')
  expect(await changesOf(names)).toMatchObject([{ kind: 'schema' }])
})

test('clients, queries - rows get the new names of their columns', async () => {
  const database = cluster.client().database()
  await database.createTable('CREATE TABLE x1 (id INTEGER PRIMARY KEY, a)')
  await database.query('INSERT INTO x1 VALUES (1, 1), (2, 2)')
  await using feed = await database.live('SELECT * FROM x1')
  await database.query('ALTER TABLE x1 RENAME COLUMN a TO b')
  await database.query('UPDATE x1 SET b = 9 WHERE id = 2')
  const rows = []
  while (rows[1]?.b !== 9) {
    for (const { items = [], changes = [] } of await feed.read()) {
      rows.push(...items)
      for (const { at, row } of changes) rows[at] = row
    }
  }
  expect(rows).toEqual([
    { id: 1, b: 1 },
    { id: 2, b: 9 },
  ])
})

test('commands - changes of rows, and a live query', async () => {
  const peers = cluster.nodes[0].node.multiaddrs.join(',')
  const d = (...line) => debrosWith('', [...line, '--namespace', namespace], { BOOTSTRAP_PEERS: peers })
  await d('exec', 'DELETE FROM orders')
  await using feed = await cluster.client().database().changes()
  const [{ cursor }] = await feed.read()
  await d('exec', "INSERT INTO orders(id, total, note) VALUES (6, 70, ''), (7, 70, 'it''s seven')")
  const changed = await d(
    'changes',
    'orders',
    'ordrs',
    '--where',
    'total >= 70',
    '--where',
    "note = 'it''s seven'",
    '--from',
    cursor,
    '--count',
    '1',
    '--json',
  )
  expect(JSON.parse(changed.out)).toMatchObject({
    type: 'changes',
    changes: [{ kind: 'insert', table: 'orders', row_id: 7, after: { id: 7, total: 70 } }],
  })
  expect(changed.error).toContain('There is no table ordrs yet')
  expect(changed.error).not.toContain('orders')
  expect(await d('changes', '--where', 'total')).toMatchObject({ code: 2 })
  const live = d('query', 'SELECT count(*) AS orders FROM orders', '--live', '--count', '1')
  let isOver = false
  const ended = live.then(() => {
    isOver = true
  })
  for (let id = 10; !isOver; id++) await d('exec', `INSERT INTO orders(id) VALUES (${id})`)
  await ended
  expect((await live).out).toMatch(/orders/)
  expect(await d('query', 'SELECT 1', '--count', '1')).toMatchObject({ code: 2 })
})

test('gateway - rows and queries are events, too', async () => {
  const { url, ask } = await startGateway(() => cluster.nodes[0].node, { namespace })
  const live = new URLSearchParams({ sql: 'SELECT ? AS a, 1 AS b', args: '["x"]' })
  const stop = new AbortController()
  const response = await fetch(`${url}/v1/db/live?${live}`, { signal: stop.signal })
  let text = ''
  for await (const chunk of response.body) {
    text += Buffer.from(chunk).toString()
    if (text.includes('data:')) break
  }
  stop.abort()
  expect(text).toContain('"items":[{"a":"x","b":1}]')
  expect(await ask('GET', '/v1/db/live')).toMatchObject({ status: 400 })
  expect(await ask('GET', '/v1/db/changes?where=total')).toMatchObject({ status: 400 })
  expect(await ask('GET', '/v1/db/live?sql=DROP%20TABLE%20orders')).toMatchObject({ status: 400 })
})
