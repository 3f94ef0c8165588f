/** libSQL clients whose PRAGMAs end with their streams, because every statement gets a new one. */

import { DatabaseSync } from 'node:sqlite'
import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { DebrosError } from '../../src/base/index.ts'
import { SqlService } from '../../src/services/sql/database-service.ts'
import { runs } from '../runs.ts'
import { startGateway } from './gateway.ts'
import { CLOSE, execute, httpStream, openSocket } from './hrana-clients.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const node = (position = 0) => cluster.nodes[position].node
const [OFF, ON] = ['PRAGMA foreign_keys=OFF', 'PRAGMA foreign_keys=ON']
const CLOSE_STREAM = { type: 'close_stream' }
const script = (...all) => ({ type: 'sequence', sql: all.join(';') })
const remove = (id) => `DELETE FROM p WHERE id = ${id}`
const PARENT = '(id INTEGER PRIMARY KEY)'
const schema = (
  action = 'CASCADE',
) => `DROP TABLE IF EXISTS c; DROP TABLE IF EXISTS p; CREATE TABLE p ${PARENT};
  CREATE TABLE c (p INTEGER REFERENCES p ON DELETE ${action} ON UPDATE ${action});
  INSERT INTO p VALUES (1), (2), (3), (4); INSERT INTO c SELECT id FROM p`
const CHILDREN = "SELECT ifnull(group_concat(quote(p)), '') FROM c"

let namespaces = 0
/** A client that sends each request on a new stream, to the next node. */
async function client() {
  const namespace = `${cluster.namespace}-${namespaces++}`
  const issue = (rights = ['admin']) => node().identity.issue({ rights }, { namespace })
  const key = await issue()
  const init = { requireAuth: true, trustedProxies: ['127.0.0.1'] }
  const gateways = await Promise.all(cluster.nodes.map(({ node }) => startGateway(() => node, init)))
  let turn = 0
  const next = () => gateways[turn++ % gateways.length]
  const stream = (as = key) => httpStream(next(), as)
  const run = async (request, as = key) => (await stream(as).run(request, CLOSE))[0]
  await run(script(schema()))
  return { key, issue, next, stream, run }
}

test('a lost OFF keeps children for its credential and address, until ON', { tags: 'ci' }, async () => {
  const { run, stream, issue } = await client()
  expect([await run(OFF), await run(remove(1)), await run('REPLACE INTO p VALUES (4)')]).toEqual([
    'ok',
    'ok',
    'ok',
  ])
  expect(await run('INSERT INTO c VALUES (9)')).toBe('SQLITE_CONSTRAINT')
  await run(remove(2), await issue())
  await stream().post('/v2/pipeline', { requests: [execute(remove(3))] }, { 'x-forwarded-for': '192.0.2.1' })
  await run(script('BEGIN', ON, 'COMMIT')) // has no effect in a transaction
  await run('REPLACE INTO p VALUES (4)')
  expect(await run(CHILDREN)).toBe('1,4')
  await run(ON)
  await run(remove(4))
  expect(await run(CHILDREN)).toBe('1')
})

test('the mark does not wait for its stream to close, and a batch that turns keys back on leaves none', async () => {
  const { run, stream } = await client()
  await run(script(OFF, 'SELECT 1', ON))
  await run(remove(1))
  const open = stream()
  await open.run(OFF)
  await run(remove(2))
  await run(script(ON, remove(3)))
  await open.run(CLOSE)
  await run(remove(4))
  expect(await run(CHILDREN)).toBe('2')
})

test('the mark holds in and after an interactive transaction, whose lease does not delay it', async () => {
  const { run, stream, next } = await client()
  await run(OFF)
  const open = stream()
  expect(await open.run('BEGIN', remove(1), CHILDREN)).toEqual(['ok', 'ok', '1,2,3,4'])
  open.gateway = next()
  expect(await open.run(script('COMMIT', remove(2)), CHILDREN)).toEqual(['ok', '1,2,3,4'])
  expect(await open.run(script(ON, 'BEGIN', remove(3)))).toEqual(['ok'])
  expect(await run(OFF)).toBe('ok')
  expect(await open.run('COMMIT', CHILDREN)).toEqual(['ok', '1,2,4'])
})

test('on a WebSocket, the next stream need not wait for the response to closing', async () => {
  const { run, next, key } = await client()
  const { stream } = await openSocket(next(), key.text)
  const first = stream(1)
  await first(OFF)
  void first(CLOSE_STREAM)
  await stream(2)(remove(1))
  expect(await run(CHILDREN)).toBe('1,2,3,4')
})

test('OFF fails if the mark cannot be stored, with an unknown outcome beside a write', async () => {
  const { run, issue } = await client()
  const { runBatch } = SqlService.prototype
  using _ = vi.spyOn(SqlService.prototype, 'runBatch').mockImplementation(async function (batch, ...rest) {
    if (batch.statements.length === 0) throw new DebrosError('RAFT_NO_LEADER', 'no leader')
    return await runBatch.call(this, batch, ...rest)
  })
  expect(await run(OFF)).toBe('RAFT_NO_LEADER')
  expect(await run(script(OFF, remove(1)))).toBe('OUTCOME_UNKNOWN')
  expect([await run(ON), await run(OFF, await issue(['read']))]).toEqual(['ok', 'ok'])
})

const LEGACY = 'PRAGMA legacy_alter_table=ON'

test('a rebuild that renames first works for a client that closes its streams later', async () => {
  const { run, stream } = await client()
  const rebuild = [
    'ALTER TABLE p RENAME TO old',
    `CREATE TABLE p ${PARENT}`,
    'INSERT INTO p SELECT * FROM old',
    'DROP TABLE old',
  ]
  const rename = ['PRAGMA legacy_alter_table=OFF', 'ALTER TABLE p RENAME TO q']
  for (const sql of [LEGACY, OFF, ...rebuild, ...rename, ON, 'INSERT INTO c VALUES (1)'])
    expect(await stream().run(sql)).toEqual(['ok'])
  expect(await run(CHILDREN)).toBe('1,2,3,4,1')
})

test.for([
  [[LEGACY], 'SQL_REFUSED'],
  [[script(OFF, LEGACY)], 'SQL_REFUSED'],
  [[script(LEGACY, 'CREATE TABLE t (a)')], 'ok'],
  [[LEGACY, 'CREATE TABLE t (a)'], 'ok'],
  [['BEGIN', LEGACY, 'ROLLBACK'], 'ok'],
])('legacy_alter_table in %j is %s, and does not reach the next migration', async ([requests, result]) => {
  const { run, stream } = await client()
  expect((await stream().run(...requests, CLOSE))[0]).toBe(result)
  await run(script(OFF, 'ALTER TABLE p RENAME TO q', ON))
  expect(await run('INSERT INTO c VALUES (1)')).toBe('ok')
})

test('a marked client reads its keys as off, but a stream that has sent ON keeps them', async () => {
  const { run, stream } = await client()
  const [connection, read] = [stream(), 'PRAGMA foreign_keys;']
  await connection.run(ON)
  await run(OFF)
  expect(await stream().run(read, 'BEGIN', read, remove(1), 'COMMIT')).toEqual(['0', 'ok', '0', 'ok', 'ok'])
  expect(await connection.run(read, remove(2), CHILDREN)).toEqual(['1', 'ok', '1,3,4'])
})

test('the retry of an ON does not undo a later OFF', async () => {
  const { run, stream } = await client()
  const send = () => stream().post('/v2/pipeline', { requests: [execute(ON)] }, { 'idempotency-key': 'once' })
  await send()
  await run(OFF)
  await send()
  await run(remove(1))
  expect(await run(CHILDREN)).toBe('1,2,3,4')
})

test('after the COMMIT of a lossy rebuild, no write is acknowledged until ROLLBACK', async () => {
  const { run, stream } = await client()
  const [connection, insert] = [stream(), 'INSERT INTO p VALUES (50)']
  await connection.run('BEGIN', 'DROP TABLE p', `CREATE TABLE p ${PARENT}`)
  expect(await connection.run('COMMIT', insert, 'ROLLBACK', insert)).toEqual([
    'SQLITE_CONSTRAINT',
    'SQLITE_ABORT',
    'ok',
    'ok',
  ])
  expect(await run('SELECT count(*) FROM p')).toBe('5')
})

test('the error names the foreign key, through every node', async () => {
  const { stream } = await client()
  for (const _ of cluster.nodes)
    expect(await stream().send('INSERT INTO c VALUES (9)')).toMatchObject([
      { error: { foreign_key: 'c (p) REFERENCES p' } },
    ])
})

test('through a pool, no child is lost that a local file keeps, and none is adopted after a reset', {
  tags: 'ci',
}, async () => {
  const { run, stream } = await client()
  const AUTOMATIC = 'INSERT INTO p DEFAULT VALUES'
  const id = fc.integer({ min: 1, max: 5 })
  const statements = fc.oneof(
    fc.constantFrom([OFF], [OFF], [ON]),
    id.map((n) => [remove(n)]),
    id.map((n) => [`REPLACE INTO p VALUES (${n})`]),
    id.map((n) => [`UPDATE OR REPLACE p SET id = id + 1 WHERE id = ${n}`]),
    fc.constantFrom(
      ['INSERT INTO c SELECT id FROM p LIMIT 3'],
      ['DELETE FROM p', AUTOMATIC],
      ['DROP TABLE p', `CREATE TABLE p ${PARENT}`, AUTOMATIC],
      [
        `CREATE TABLE n ${PARENT}`,
        'INSERT INTO n SELECT * FROM p',
        'DROP TABLE p',
        'ALTER TABLE n RENAME TO p',
      ],
    ),
  )
  const action = fc.constantFrom('CASCADE', 'SET NULL', 'RESTRICT', 'NO ACTION')
  const steps = fc.array(fc.tuple(statements, fc.boolean()), { minLength: 6, maxLength: 12 })
  const property = fc.asyncProperty(action, steps, async (action, steps) => {
    await run(script(ON, schema(action)))
    let pragma = ON
    for (const [sqls, inTransaction] of steps) {
      // The local file starts each step with the cluster's rows, because drops and automatic keys differ by design.
      using local = new DatabaseSync(':memory:', { returnArrays: true, enableForeignKeyConstraints: false })
      const [parents, children] = [await run('SELECT json_group_array(id) FROM p'), await run(CHILDREN)]
      local.exec(`${schema(action)}; DELETE FROM c; DELETE FROM p; INSERT INTO p SELECT value FROM json_each('${parents}');
        INSERT INTO c SELECT value FROM json_each('[${children.toLowerCase()}]')`)
      local.exec(sqls.includes('DROP TABLE p') ? OFF : pragma)
      for (const sql of sqls) {
        const isPragma = sql === ON || sql === OFF
        if (isPragma) pragma = sql
        const isInteractive = inTransaction && !isPragma && sqls.length === 1
        const result = isInteractive ? (await stream().run('BEGIN', sql, 'COMMIT', CLOSE))[1] : await run(sql)
        const expected = await Promise.try(() => local.exec(sql)).then(
          () => 'ok',
          () => 'SQLITE_CONSTRAINT',
        )
        expect(result, sql).toBe(expected)
        if (result !== 'ok') break
        if (sql === AUTOMATIC) expect(await run('SELECT count(*) FROM c JOIN p ON c.p = p.id')).toBe('0')
      }
      expect(await run(CHILDREN)).toBe(local.prepare(CHILDREN).get()[0])
    }
  })
  await fc.assert(property, { numRuns: runs(60) })
})
