/** Why a statement failed, and whether it changed anything, is the same on every way in, whatever its text and message. */
import { once } from 'node:events'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { createDatabaseClient, DebrosError, type NetworkClient } from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { startGateway } from './gateway.ts'
import { PATIENT_READS } from './timing.ts'

let cluster: TestCluster
let client: NetworkClient
/** It forwards writes, unless the leader changes. */
let node: TestCluster['nodes'][number]['node']

const RAISED = ['execute timeout', 'UNIQUE constraint failed: x', 'no such table: x', 'no rule allows this']

beforeAll(async () => {
  cluster = await startCluster({ timing: PATIENT_READS, nodes: 2, http: true })
  client = cluster.client()
  const leader = await cluster.leader()
  node = cluster.nodes[1 - leader].node
  await node.database.transaction([
    'CREATE TABLE t (id INTEGER PRIMARY KEY, v)',
    'CREATE TABLE child (id REFERENCES t ON DELETE RESTRICT)',
    "INSERT INTO t VALUES (1, 'first')",
    'INSERT INTO child VALUES (1)',
    ...RAISED.map(
      (text, i) => `CREATE TRIGGER raise${i} BEFORE INSERT ON t WHEN new.v = '${text}'
        BEGIN SELECT RAISE(ABORT, '${text}'); END`,
    ),
  ])
})
beforeEach(async () => {
  await node.database.query('DELETE FROM t WHERE id > 1')
})
afterAll(() => cluster?.close())

const rejection = (call: Promise<unknown>) => call.then(expect.unreachable, (error) => error)

async function post(path: string, body: object) {
  return await (await fetch(node.apiUrl + path, { method: 'POST', body: JSON.stringify(body) })).json()
}

async function throughGateway(sql: string, threads: number) {
  const { ask } = await startGateway(() => node, { threads })
  const { status, json } = await ask('POST', '/v1/db/exec', { body: { sql } })
  expect([status, json.code]).toEqual([400, 'SQL_ERROR'])
  const { error: message, sql_code: sqlCode, sqlite_code: sqliteCode, outcome } = json
  return { message, sqlCode, sqliteCode, sqliteExtendedCode: json.sqlite_extended_code, outcome }
}

const CONSTRAINT = { sqliteCode: 'SQLITE_CONSTRAINT', outcome: 'not-applied' }
const DUPLICATE = { ...CONSTRAINT, sqlCode: 'unique', sqliteExtendedCode: 1555 }
const CASES = [
  ["INSERT INTO t VALUES (1, 'pass or fail')", DUPLICATE, 1],
  ['INSERT OR FAIL INTO t VALUES (1, 1), (2, 2)', DUPLICATE, 1],
  ['BEGIN; INSERT INTO t VALUES (2, 2); INSERT INTO t VALUES (1, 1); COMMIT', DUPLICATE, 1],
  ['INSERT OR FAIL INTO t VALUES (2, 2), (1, 1)', { ...DUPLICATE, outcome: 'unknown' }, 2],
  [
    'BEGIN; INSERT INTO t VALUES (2, 2); COMMIT; INSERT INTO t VALUES (1, 1)',
    { ...DUPLICATE, outcome: 'unknown' },
    2,
  ],
  ['PRAGMA foreign_keys = ON; DELETE FROM t', { ...CONSTRAINT, sqlCode: 'foreign-key' }, 1],
  ...RAISED.map((message) => [
    `INSERT INTO t VALUES (2, '${message}')`,
    { ...CONSTRAINT, message, sqlCode: 'other', sqliteExtendedCode: 1811 },
    1,
  ]),
] as [sql: string, error: object, rows: number][]

describe.each([
  ['an embedded node', (sql) => rejection(node.database.query(sql))],
  ['the client library', (sql) => rejection(client.database().query(sql))],
  ['the HTTP client', (sql) => rejection(createDatabaseClient({ urls: [node.apiUrl] }).query(sql))],
  ['the gateway', (sql) => throughGateway(sql, 0)],
])('SQL errors through %s', (_, fail) => {
  test.each(CASES)('%s', async (sql, error, rows) => {
    expect(await fail(sql)).toMatchObject(error)
    expect((await node.database.query('SELECT count(*) FROM t')).values).toEqual([[rows]])
  })
})

test('SQL errors - pass through I/O workers', async () => {
  const error = await throughGateway(`INSERT INTO t VALUES (2, '${RAISED[1]}')`, 1)
  expect(error).toMatchObject({ sqlCode: 'other', sqliteExtendedCode: 1811 })
})

test.each([
  ['SELECT 1; INSERT INTO t VALUES (1, 1)', false],
  ['INSERT INTO t VALUES (2, 2); INSERT INTO t VALUES (1, 1)', true],
])("SQL errors - those of libSQL's sequences cover the statements before: %s", async (sql, kept) => {
  const { ask } = await startGateway(() => node, { threads: 0 })
  const { json } = await ask('POST', '/v2/pipeline', {
    body: { requests: [{ type: 'sequence', sql }, { type: 'close' }] },
  })
  expect(json.results[0].error).toMatchObject({ kept_changes: kept })
})

test('SQL errors - the gateway sends the reason', async () => {
  const { ask } = await startGateway(() => node, { threads: 0 })
  const { json } = await ask('POST', '/v1/db/exec', { body: { sql: 'DELETE FROM nope' } })
  expect(json).toMatchObject({ sql_code: 'other', reason: 'no-such-table' })
})

test('SQL errors - a transaction keeps nothing, even with OR FAIL', async () => {
  const failed = client.database().transaction(['INSERT OR FAIL INTO t VALUES (2, 2), (1, 1)'])
  await expect(failed).rejects.toMatchObject(DUPLICATE)
})

test('SQL errors - rows that a statement leaves in an interactive transaction count until it is rolled back', async () => {
  const partial = 'INSERT OR FAIL INTO t VALUES (2, 2), (1, 1)'
  const database = client.database()
  await expect(database.transaction((tx) => tx.query(partial))).rejects.toMatchObject(DUPLICATE)
  const nested = await database.transaction((tx) =>
    rejection(tx.transaction((inner) => inner.query(partial))),
  )
  expect(nested).toMatchObject({ ...DUPLICATE, details: { keptChanges: false } })
  const caught = await database.transaction((tx) => rejection(tx.query(partial)))
  expect(caught).toMatchObject({ ...DUPLICATE, outcome: 'unknown' })
  expect((await database.query('SELECT count(*) FROM t')).values).toEqual([[2]])
})

test('SQL errors - a conflict has a reason, but no sqlCode, which applications take for a permanent failure', () => {
  const error = new DebrosError('TRANSACTION_CONFLICT', '', {
    details: { reason: 'conflict', keptChanges: false },
  })
  expect(error.sqlCode).toBeUndefined()
})

test("SQL errors - rqlite's API has details only on request, and the console always", async () => {
  const statements = ["INSERT INTO t VALUES (2, 'execute timeout')"]
  const [error, details] = ['execute timeout', { extendedCode: 1811, keptChanges: false }]
  expect((await post('/db/execute?errors=v1', statements)).results).toEqual([{ error }])
  expect((await post('/db/execute?errors=v1&error_details', statements)).results).toEqual([
    { error, error_details: details },
  ])
  expect(
    (await post('/console/api/sql', { statements: statements.map((sql) => ({ sql })) })).results,
  ).toEqual([{ kind: 'error', message: error, details }])
})

test('SQL errors - streams and live queries have details', async () => {
  const sql = 'SELECT * FROM nope'
  const details = { extendedCode: 1, reason: 'no-such-table', keptChanges: false }
  for (const database of [node.database, client.database()]) {
    await expect(Array.fromAsync(database.rows(sql))).rejects.toMatchObject({ details })
    await expect(database.live(sql).then((feed) => feed.read())).rejects.toMatchObject({ details })
  }
  expect(await post('/db/query?stream', [sql])).toEqual({ error: 'no such table: nope' })
  expect(await post('/db/query?stream&error_details', [sql])).toMatchObject({ error_details: details })
})

test('SQL errors - a WebSocket has the codes of a live query', async () => {
  const { url } = await startGateway(() => node)
  const socket = new WebSocket(`${url.replace('http', 'ws')}/v1/ws`)
  onTestFinished(() => socket.terminate())
  const frames = []
  socket.on('message', (data) => frames.push(JSON.parse(data.toString())))
  await once(socket, 'open')
  socket.send(JSON.stringify({ op: 'subscribe', id: 'a', what: 'query', sql: 'SELECT * FROM nope' }))
  await expect.poll(() => frames.find(({ error }) => error)).toMatchObject({ sqlite_code: 'SQLITE_ERROR' })
})

test('SQL errors - a write that fails in a local replica has the codes', async () => {
  await using replica = await client.replica({ tables: ['t'], owner: 'anna', inMemory: true })
  await replica.synced()
  await expect(replica.write("INSERT INTO t VALUES (1, 'pass or fail')")).rejects.toMatchObject(DUPLICATE)
})

test.each(RAISED)('SQL errors - an offline write that a trigger rejects with %s', async (message) => {
  await using replica = await client.replica({ tables: ['t'], owner: 'anna', inMemory: true })
  await replica.synced()
  const { outcome } = await replica.write(`INSERT INTO t VALUES (2, '${message}')`)
  expect(await outcome).toMatchObject({ message, sqlCode: 'other', sqliteExtendedCode: 1811 })
})

test('SQL errors - commands give no advice for what a trigger has raised', async () => {
  const exec = (sql) => debros(['exec', '--peers', node.multiaddrs[0], sql])
  const advice = 'use --namespace'
  expect(JSON.stringify(await exec('DELETE FROM nope'))).toContain(advice)
  expect(JSON.stringify(await exec("INSERT INTO t VALUES (2, 'no such table: x')"))).not.toContain(advice)
})
