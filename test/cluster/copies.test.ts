/** Copies of tables on devices, over the client protocol, while nodes fail. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { ReplicaEvent, ReplicaRequest } from '../../src/api/index.ts'
import type { NetworkClient } from '../../src/client/index.ts'
import { compileSqlite } from '../../src/sql/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { ownMemory } from '../caller-memory.ts'
import { DeviceCopy } from '../property/device-copy.ts'

const binary = compileSqlite()
let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster()
})
afterAll(() => cluster.close())

function clientOf(appName: string, config = {}): NetworkClient {
  const client = cluster.client({ appName, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

/** Follows until it is stopped, as devices do: it asks again whenever the feed ends. Notes what came in each attempt. */
function follow(client: NetworkClient, copy: DeviceCopy, tables: ReplicaRequest['tables']) {
  const closing = new AbortController()
  const attempts: string[][] = []
  const run = async () => {
    for (let withHave = false; !closing.signal.aborted; withHave = true) {
      const types: string[] = []
      attempts.push(types)
      try {
        const request = copy.request(tables, { withFrom: true, withHave })
        for await (const event of client.services().copies.follow(request, { signal: closing.signal })) {
          types.push(event.type)
          copy.apply(event)
        }
      } catch (error) {
        if (!closing.signal.aborted && error.retryable !== true) throw error
      }
      copy.disconnect()
    }
  }
  const running = run()
  running.catch(() => {})
  return {
    attempts,
    async stop() {
      closing.abort()
      await running
    },
  }
}

const NOTES = [{ name: 'notes' }]

test('copies - continue at another node with the changes alone, and equal the cluster', {
  tags: 'ci',
}, async () => {
  const client = clientOf('plane')
  const database = client.database()
  await database.createTable('CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE, size REAL)')
  const insert = (from: number, count: number) =>
    database.query(
      `WITH RECURSIVE n(i) AS (SELECT ${from} UNION ALL SELECT i + 1 FROM n WHERE i < ${from + count - 1})
        INSERT INTO notes SELECT i, 'note ' || i, i FROM n`,
    )
  await insert(1, 3_000)
  const copy = new DeviceCopy(binary)
  // Another connection, whose node dies.
  const position = await cluster.leader()
  const inOrder = [...cluster.nodes.slice(position), ...cluster.nodes.slice(0, position)]
  const bootstrapPeers = inOrder.flatMap(({ node }) => node.multiaddrs)
  const device = follow(clientOf('plane', { bootstrapPeers }), copy, NOTES)
  const count = (): unknown => copy.texts('notes', 'SELECT count(*), sum(size), max(text) FROM notes')
  const isEqual = async () => {
    const { values } = await database.query('SELECT count(*), sum(size), max(text) FROM notes')
    await vi.waitFor(() => expect(count()).toEqual(values), { timeout: 60_000 })
  }
  await isEqual()
  expect(device.attempts[0]?.slice(0, 4)).toEqual(['schema', 'size', 'parts', 'rows'])

  await cluster.kill(position)
  await insert(10_001, 50)
  await database.query("UPDATE notes SET id = id + 20000, text = 'x' || text WHERE id < 10")
  await isEqual()
  await expect.poll(() => new Set(device.attempts.slice(1).flat())).toEqual(new Set(['changes', 'live']))
  await cluster.restart(position)

  // Only the parts that differ come again if the tables have changed.
  const known = device.attempts.length
  await database.query('ALTER TABLE notes ADD COLUMN more')
  await database.query('DELETE FROM notes WHERE id = 77')
  await isEqual()
  expect(device.attempts.slice(known - 1).flat()).toContain('reset')
  expect(device.attempts.slice(known).flat()).toContain('schema')
  await device.stop()
})

test('copies - contain what the rules allow, and what they allow from now on', async () => {
  const owner = clientOf('default')
  const database = owner.database()
  const { text: apiKey, id: me } = await owner.keys().issue({ rights: ['rows'] })
  await database.transaction([
    'CREATE TABLE letters (id TEXT PRIMARY KEY, owner, text)',
    'CREATE TABLE shares (letter, person)',
    `INSERT INTO letters VALUES ('a', '${me}', 'mine'), ('b', 'nobody', 'secret'), ('c', 'nobody', 'shared later')`,
    "INSERT INTO debros_rules VALUES ('letters', 'read', 'owner = caller()')",
  ])
  const copy = new DeviceCopy(binary)
  const device = follow(clientOf('default', { apiKey }), copy, [{ name: 'letters' }])
  const has = (ids: readonly string[]) =>
    vi.waitFor(
      () =>
        expect(copy.texts('letters', 'SELECT id FROM letters ORDER BY id')).toEqual(ids.map((id) => [id])),
      { timeout: 60_000 },
    )
  await has(['a'])
  await database.query(`UPDATE letters SET owner = '${me}' WHERE id = 'b'`)
  await has(['a', 'b'])
  const before = device.attempts.length
  // From now on, another table decides.
  const allow = 'owner = caller() OR id IN (SELECT letter FROM shares WHERE person = caller())'
  await database.query('UPDATE debros_rules SET allow = ?', [allow])
  await database.query(`INSERT INTO shares VALUES ('c', '${me}')`)
  await has(['a', 'b', 'c'])
  expect(device.attempts.length).toBe(before + 1)
  await database.query('DELETE FROM shares')
  await database.query("UPDATE letters SET owner = 'nobody' WHERE id = 'a'")
  await has(['b'])
  await device.stop()
})

test('copies - the outcome of a write comes together with what it has changed', async () => {
  const client = clientOf('writes')
  await client.database().createTable('CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)')
  const { copies } = client.services()
  const { device } = new DeviceCopy(binary)
  const closing = new AbortController()
  const events: ReplicaEvent[] = []
  const following = (async () => {
    for await (const event of copies.follow({ device, tables: NOTES }, { signal: closing.signal }))
      events.push(event)
  })().catch(() => {})
  const write = (number: number, ...texts: readonly string[]) => ({
    ...{ number, timeMs: Date.now(), seed: new Uint8Array(16).fill(number) },
    statements: texts.map((sql) => ({ sql, positional: [], named: {} })),
  })
  const send = (...writes) => copies.write({ device, known: 0, writes }, { signal: closing.signal })
  const last = () => events.findLast((event) => event.type === 'changes')
  await vi.waitFor(() => expect(events.at(-1)).toMatchObject({ type: 'live', device: { last: 0 } }), {
    timeout: 60_000,
  })
  await send(write(1))
  await send(write(2, "INSERT INTO notes VALUES (7, 'seven')"))
  await vi.waitFor(() => expect(last()).toMatchObject({ device: { last: 2 } }), { timeout: 60_000 })
  expect(last()).toMatchObject({ changes: [{ table: 'notes', removed: [], rows: [[7, 'seven']] }] })
  await send(write(3, 'INSERT INTO notes VALUES (8, NULL)'))
  await vi.waitFor(() => expect(last()).toMatchObject({ device: { last: 3 } }), { timeout: 60_000 })
  expect(last()).toMatchObject({ changes: [], device: { refused: [{ number: 3, code: 'SQL_FAILED' }] } })
  closing.abort()
  await following
})

test('copies - what cannot be synced is refused with the reason', { tags: 'ci' }, async () => {
  const client = clientOf('refusals', { timeoutMs: 10_000 })
  await client
    .database()
    .transaction([
      'CREATE TABLE loose (a)',
      'CREATE TABLE t (id INTEGER PRIMARY KEY)',
      'CREATE VIEW v AS SELECT 1 AS id',
    ])
  const device = '0'.repeat(32)
  const firstOf = async (request: ReplicaRequest, asking = client): Promise<ReplicaEvent | undefined> => {
    for await (const event of asking
      .services()
      .copies.follow(request, { signal: AbortSignal.timeout(100_000) }))
      return event
    return undefined
  }
  const refused = (request: ReplicaRequest) => expect(firstOf(request)).rejects
  await refused({ device, tables: [{ name: 'loose' }] }).toMatchObject({
    code: 'FEED_FILTER_INVALID',
    message: 'loose has no PRIMARY KEY, by which replicas identify its rows',
  })
  await refused({ device, tables: [{ name: 'v' }] }).toMatchObject({
    code: 'FEED_FILTER_INVALID',
    retryable: false,
  })
  // A migration may create it in a moment, so the client retries until its timeout.
  const impatient = clientOf('refusals', { timeoutMs: 4_000 })
  await impatient.connect({ timeoutMs: 60_000 })
  await expect(firstOf({ device, tables: [{ name: 'gone' }] }, impatient)).rejects.toMatchObject({
    code: 'FEED_FILTER_INVALID',
    retryable: true,
  })
  const where = [{ column: 'x', is: '=', value: 1 }] as const
  await refused({ device, tables: [{ name: 't', where }] }).toMatchObject({ code: 'FEED_FILTER_INVALID' })
  await refused({ device: 'me', tables: [{ name: 't' }] }).toMatchObject({ code: 'REQUEST_INVALID' })
  await refused({ device, tables: [{ name: 't' }], from: 'yesterday' }).toMatchObject({
    code: 'FEED_CURSOR_INVALID',
  })
  const have = { tables: [{ name: 't', parts: 2, digests: new Uint8Array(16) }] }
  await refused({ device, tables: [{ name: 't' }], have }).toMatchObject({ code: 'REQUEST_INVALID' })
  await expect(firstOf({ device, tables: [{ name: 'T' }] })).resolves.toMatchObject({
    type: 'schema',
    tables: [{ name: 't', key: ['id'], keepsRows: false }],
  })
})

test('copies - a device that leaves during its download frees the read-ahead buffer', async () => {
  const client = clientOf('leaver')
  await client.database().createTable('CREATE TABLE notes (id INTEGER PRIMARY KEY, photo)')
  await client.database().query(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400)
    INSERT INTO notes SELECT i, zeroblob(50000) FROM n`)
  const memory = ownMemory(512 * 2 ** 20)
  const request = new DeviceCopy(binary).request(NOTES, { withFrom: false, withHave: false })
  for await (const { type } of client.services().copies.follow(request)) {
    if (type !== 'rows') continue
    await expect.poll(() => memory.status.uses.get('responses')).toBeGreaterThan(5_000_000)
    break
  }
  await expect.poll(() => memory.usedBytes).toBe(0)
})
