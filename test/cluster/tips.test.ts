/** Transactions that start before the earlier ones have committed. The tests hold and fail those commits. */
import { DatabaseSync } from 'node:sqlite'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import fc from 'fast-check'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { NODE } from '../../src/api/access/index.ts'
import { UNCONFIRMED } from '../../src/api/index.ts'
import { DebrosError, TIMING } from '../../src/base/index.ts'
import { LeaseQueues } from '../../src/cluster/log/lease-queues.ts'
import { Stream } from '../../src/server/gateway/hrana/stream.ts'
import { expired } from '../../src/services/batches/coordinator.ts'
import { SqlService } from '../../src/services/sql/database-service.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import { Budget } from '../../src/sql/threads/budgeted-reader.ts'
import { DraftPool } from '../../src/sql/threads/draft-pool.ts'
import { Tips } from '../../src/sql/threads/tips.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { runs } from '../runs.ts'
import { LONG_LEASES } from './timing.ts'

const BEGIN = 'BEGIN IMMEDIATE'
const STOCK = [
  'DROP TABLE IF EXISTS stock',
  'CREATE TABLE stock (id INTEGER PRIMARY KEY, n)',
  'INSERT INTO stock VALUES (1, 1), (2, 5)',
]
const SELL = 'UPDATE stock SET n = n - 1 WHERE id = 1 AND n > 0'
const MARK_SOLD_OUT = 'UPDATE stock SET n = 0 WHERE n = 0'
const ADD = 'INSERT INTO stock (n) VALUES (0) RETURNING id'
const LEFT = 'SELECT n FROM stock WHERE id = 1'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ timing: LONG_LEASES })
})
afterAll(() => cluster?.close())
afterEach(() => void vi.restoreAllMocks())

async function database(of = cluster) {
  const options = { namespace: 'shop', timeoutMs: 120_000 }
  const { node: leader } = of.nodes[await of.leader()]
  const { node } = of.nodes.find((one) => one.node !== leader)
  await node.database.transaction(STOCK, options)
  const rows = async (sql) => (await node.database.query(sql, [], options)).values
  await rows('SELECT 1')
  /** Returns a function that sends statements, and gives the last one's rows, count, or error. */
  const connect = (at = node) => {
    let last = { state: { ...NEW_SESSION, settings: { foreign_keys: 1 } }, transaction: undefined }
    const send = async (...texts: string[]) => {
      const steps = texts.map((sql) => ({ sql, positional: [], named: {} }))
      const { results, ...rest } = await at.batches.run({ ...last, steps }, { ...options, ...send.options })
      last = rest
      const result = results.at(-1)
      return result.code ?? (result.columns.length > 0 ? result.values.flat() : result.rowsAffected)
    }
    return send
  }
  return { node, leader, options, rows, connect }
}

/** Holds the next group of commits until the test lets it land or fail. */
function holdCommits() {
  const { commitInOrder } = SqlService.prototype
  const [sent, decided] = [Promise.withResolvers(), Promise.withResolvers()]
  vi.spyOn(SqlService.prototype, 'commitInOrder').mockImplementationOnce(async function (commits, leaseId) {
    sent.resolve()
    if (await decided.promise) return await commitInOrder.call(this, commits, leaseId)
    return commits.map(() => ({ status: 'rejected', reason: new DebrosError('RAFT_NO_LEADER', 'held') }))
  })
  return { sent: sent.promise, land: () => decided.resolve(true), fail: () => decided.resolve(false) }
}

/** Sells the last item, in a transaction whose commit stays in flight. */
async function sellInFlight(connect, ...more: string[]) {
  const held = holdCommits()
  const seller = connect()
  await seller(BEGIN, SELL, ...more)
  const committed = seller('COMMIT')
  await held.sent
  return { ...held, committed }
}

const isPending = async (promise) => (await Promise.race([promise, sleep(150, isPending)])) === isPending

test('tips - the next transaction starts at COMMIT, and each is an entry of its own', async () => {
  const { connect, rows, node, options } = await database()
  const drafts = vi.spyOn(DraftPool.prototype, 'begin')
  // On a busy machine, SQLite's first start can exceed the main thread's time limit, which rules out the tip for a while.
  const takesDraft = async () => {
    drafts.mockClear()
    const send = connect()
    await send(BEGIN, SELL)
    await send('ROLLBACK')
    return drafts.mock.calls.length > 0
  }
  await expect.poll(takesDraft, { timeout: 60_000 }).toBe(false)
  const indexNow = async () => (await node.database.execute(['DELETE FROM stock WHERE 0'], options)).raftIndex
  const before = await indexNow()
  const { land, committed } = await sellInFlight(connect)
  const commits = [committed]
  for (const id of [3, 4, 5]) {
    const next = connect()
    expect(await next(BEGIN, 'UPDATE stock SET n = n + 1 WHERE id = 2')).toBe(1)
    expect(await next(ADD)).toEqual([id])
    commits.push(next('COMMIT'))
  }
  expect(await isPending(Promise.race(commits))).toBe(true)
  land()
  expect(await Promise.all(commits)).toEqual([0, 0, 0, 0])
  expect((await rows('SELECT n FROM stock')).flat()).toEqual([0, 8, 0, 0, 0])
  expect([await indexNow(), drafts.mock.calls]).toEqual([before + 5, []])
})

test.for([
  ['a read', [LEFT], [0], [1]],
  ['a read after a write', ['UPDATE stock SET n = 9 WHERE id = 2', 'SELECT sum(n) FROM stock'], [9], [10]],
  ['a read after a write that undoes the sale', ['UPDATE stock SET n = n + 1', LEFT], [1], [2]],
  ['a count after such a write', ['UPDATE stock SET n = n + 1', 'DELETE FROM stock WHERE n = 1'], 1, 0],
  ['a count of zero', [SELL], 0, 1],
  ['the count of an UPDATE', [MARK_SOLD_OUT], 1, 0],
  ['the count of a DELETE', ['DELETE FROM stock WHERE n > 0'], 1, 2],
  ['the count of an INSERT', ['INSERT INTO stock (n) SELECT n FROM stock WHERE n > 0'], 1, 2],
  ['RETURNING', ['UPDATE stock SET n = n + 7 WHERE id = 1 RETURNING n'], [7], [8]],
  ['an INSERT that reads', [`INSERT INTO stock (n) VALUES ((${LEFT})) RETURNING n`], [0], [1]],
  ['an error', [`SELECT abs(-9223372036854775807 - 1 + (${LEFT})) > 0`], 'SQLITE_ERROR', [1]],
])('tips - %s shows nothing that has not committed', async ([, statements, landed, failed]) => {
  for (const [outcome, expected] of Object.entries({ land: landed, fail: failed })) {
    const { connect } = await database()
    const sale = await sellInFlight(connect)
    const reader = connect()
    expect(await reader(BEGIN, 'SELECT n FROM stock WHERE id = 2')).toEqual([5])
    const reading = reader(...statements)
    expect(await isPending(reading)).toBe(true)
    sale[outcome]()
    expect(await reading).toEqual(expected)
    expect(await reader('COMMIT')).toBe(0)
  }
})

test.for(['ROLLBACK', 'COMMIT'])('tips - a new id rests on no commit that has failed, at %s', async (end) => {
  for (const [outcome, expected] of Object.entries({ land: 0, fail: 'SQLITE_BUSY' })) {
    const { connect } = await database()
    const sale = await sellInFlight(connect, ADD)
    const late = connect()
    expect(await late(BEGIN, ADD)).toEqual([4])
    const ending = late(end)
    expect(await isPending(ending)).toBe(true)
    sale[outcome]()
    expect(await ending).toBe(expected)
    expect(await late(LEFT), 'the connection is usable').toEqual([outcome === 'land' ? 0 : 1])
  }
})

test('tips - a read waits only for the writes that reach its table, as through a trigger', async () => {
  const { connect, node, options } = await database()
  await node.database.transaction(
    [
      'CREATE TABLE notes (text)',
      'CREATE TABLE refunds (id)',
      'CREATE TRIGGER restock AFTER INSERT ON refunds BEGIN UPDATE stock SET n = n + 1; END',
    ],
    options,
  )
  const sale = await sellInFlight(connect)
  const late = connect()
  expect(await late(BEGIN, "INSERT INTO notes VALUES ('a')", 'SELECT n FROM stock WHERE id = 2')).toEqual([5])
  await late('INSERT INTO refunds VALUES (1)')
  const reading = late(LEFT)
  expect(await isPending(reading)).toBe(true)
  sale.fail()
  expect([await reading, await late('ROLLBACK')]).toEqual([[2], 0])
  await node.database.transaction(['DROP TABLE refunds', 'DROP TABLE notes'], options)
})

test('tips - a ROLLBACK after the failure of an earlier commit is a conflict, too', async () => {
  const { connect } = await database()
  const sale = await sellInFlight(connect, ADD)
  const late = connect()
  await late(BEGIN, ADD)
  sale.fail()
  await sale.committed
  expect(await late('ROLLBACK')).toBe('SQLITE_BUSY')
})

test('tips - a ROLLBACK that cannot wait for the commits before it is a conflict', async () => {
  const { connect } = await database()
  const sale = await sellInFlight(connect)
  const late = connect()
  await late(BEGIN, ADD)
  late.options = { timeoutMs: 3_000 }
  expect(await late('ROLLBACK')).toBe('SQLITE_BUSY')
  sale.land()
  await sale.committed
})

test("tips - a libSQL stream's ROLLBACK is a conflict if the node with its unconfirmed count is gone", async () => {
  const services = { batches: { run: () => Promise.reject(expired()), abandon: async () => {} } }
  const rollBack = (transaction) =>
    new Stream({ session: NEW_SESSION, transaction })
      .handle({ type: 'execute', steps: [{ sql: 'ROLLBACK' }] }, { services, options: { principal: NODE } })
      .catch(({ code }) => code)
  expect(await rollBack(`node.id.1${UNCONFIRMED}`)).toBe('SQLITE_BUSY')
  expect(await rollBack('node.id.1')).toMatchObject({ type: 'execute' })
})

test('tips - a waiter that gives up along with the holder does not keep the turn', async () => {
  const { connect, node, options } = await database()
  const steps = [{ sql: BEGIN, positional: [], named: {} }]
  const { transaction } = await node.batches.run({ steps }, options)
  const abort = new AbortController()
  const waiting = node.batches.run({ steps }, { ...options, signal: abort.signal }).catch(({ code }) => code)
  expect(await isPending(waiting)).toBe(true)
  abort.abort()
  await node.batches.abandon(transaction, options)
  expect(await waiting).toBe('CALL_ABORTED')
  const next = connect()
  expect([await next(BEGIN, LEFT), await next('COMMIT')]).toEqual([[1], 0])
})

test('tips - a callback that throws because of a new id runs again if that was wrong', async () => {
  const { connect, node, options, rows } = await database()
  const sale = await sellInFlight(connect, ADD)
  const ids = []
  await node.database.transaction(async (tx) => {
    ids.push((await tx.query(ADD)).rows[0].id)
    sale.fail()
    if (ids.at(-1) > 3) throw new Error('the stock is full')
    await tx.query(SELL)
  }, options)
  expect([ids, await rows(LEFT)]).toEqual([[4, 3], [[0]]])
})

test('tips - a write that slips in before a commit makes its successors start again', async () => {
  const { connect, leader, options } = await database()
  const sale = await sellInFlight(connect)
  const reader = connect()
  const reading = reader(BEGIN, LEFT)
  vi.spyOn(LeaseQueues.prototype, 'blocked').mockReturnValue(undefined)
  await leader.database.execute(['UPDATE stock SET n = 10 WHERE id = 1'], options)
  sale.land()
  expect([await sale.committed, await reading, await reader('COMMIT')]).toEqual([0, [9], 0])
})

test('tips - a transaction sees a write that was acknowledged before its BEGIN, without the lease', async () => {
  const { connect, leader, options } = await database()
  const [first, second] = [connect(), connect()]
  await first(BEGIN, LEFT)
  // The write is committed only while the read index is on its way, as if this node lagged.
  const { readIndex } = SqlService.prototype
  vi.spyOn(LeaseQueues.prototype, 'blocked').mockReturnValue(undefined)
  vi.spyOn(SqlService.prototype, 'readIndex').mockImplementationOnce(async function (...args) {
    await leader.database.execute(['UPDATE stock SET n = 10 WHERE id = 1'], options)
    await readIndex.apply(this, args)
  })
  const reading = second(BEGIN, LEFT)
  await first('ROLLBACK')
  expect([await reading, await second('COMMIT')]).toEqual([[10], 0])
})

test('tips - a page that has moved to the disk sends a transaction to a draft', async () => {
  const { node, options, rows } = await database()
  const add = (tx) => tx.query('UPDATE stock SET n = n + 1 WHERE id = 1')
  const evict = () =>
    vi.spyOn(Budget.prototype, 'read').mockImplementation(() => {
      throw new Error('the read has exceeded its budget')
    })
  const waited = Promise.withResolvers()
  const first = node.database.transaction(async (tx) => {
    await add(tx)
    waited.resolve(node.database.transaction(add, options))
    await sleep(150)
    evict()
  }, options)
  await Promise.all([first, waited.promise])
  expect(await rows(LEFT)).toEqual([[3]])
})

test('tips - a restore ends the open transaction', { tags: 'ci' }, async () => {
  await using own = await startCluster({ timing: { leaseMs: { idle: 300, contended: 300, renewal: 50 } } })
  const { node, options, connect } = await database(own)
  const file = await buffer((await node.database.backup(options)).chunks)
  const open = connect()
  await open(BEGIN, LEFT)
  await node.database.load(Readable.from([file]), options)
  expect([await open(SELL), await open('ROLLBACK')]).toEqual(['SQLITE_BUSY', 0])
})

test('tips - at most eight namespaces have one', { tags: 'ci' }, async () => {
  await using own = await startCluster({ nodes: 1 })
  const [{ node }] = own.nodes
  const tips = vi.spyOn(Tips.prototype, 'of')
  const all = Array.from({ length: 12 }, (_, i) => ({ namespace: `n${i}` }))
  for (const options of all) await node.database.transaction(STOCK, options)
  await Promise.all(all.map((options) => node.database.transaction((tx) => tx.query(SELL), options)))
  expect(new Set(tips.mock.calls.map(([namespace]) => namespace)).size).toBe(8)
})

test('tips - nodes and single writes take turns, with no conflict', async () => {
  const { connect, rows, leader, options } = await database()
  const client = async (node) => {
    for (let i = 0; i < 15; i++) {
      const send = connect(node)
      const [n] = await send(BEGIN, LEFT)
      await send(`UPDATE stock SET n = ${n + 1} WHERE id = 1`)
      expect(await send('COMMIT')).toBe(0)
      if (i % 5 === 0) await leader.database.execute(['UPDATE stock SET n = n + 100 WHERE id = 1'], options)
    }
  }
  await Promise.all(cluster.nodes.flatMap(({ node }) => [client(node), client(node), client(node)]))
  expect(await rows(LEFT)).toEqual([[1 + 9 * 315]])
})

const SCHEMA = [
  'CREATE TABLE t (id INTEGER PRIMARY KEY, x UNIQUE)',
  'CREATE TABLE c (t REFERENCES t ON DELETE CASCADE)',
  'CREATE TRIGGER tu AFTER UPDATE ON t BEGIN INSERT INTO c VALUES (new.id); END',
  "INSERT INTO t VALUES (1, 'a'), (2, 'b')",
]
const CONTENTS = ['SELECT * FROM t', 'SELECT * FROM c', 'SELECT name FROM sqlite_schema ORDER BY name']
const pair = fc.tuple(fc.nat(5), fc.nat(5))
const plain = pair.chain(([a, b]) =>
  fc.constantFrom(
    `INSERT OR REPLACE INTO t VALUES (${a}, ${b})`,
    `INSERT OR IGNORE INTO t (x) VALUES (printf('%.*c', ${3000 * a + b}, 'x')) RETURNING id`,
    `UPDATE OR IGNORE t SET x = ${a} WHERE id = ${b}`,
    `DELETE FROM t WHERE id = ${a} RETURNING x`,
    `SELECT count(*) FROM t WHERE id >= ${a}`,
    ...CONTENTS,
  ),
)
const other = pair.chain(([a, b]) =>
  fc.constantFrom(
    ...['', 'OR FAIL', 'OR ROLLBACK'].map(
      (or) => `INSERT ${or} INTO t VALUES (${a}, ${b}), (${b + 3}, ${a + 2})`,
    ),
    `INSERT INTO c VALUES (${a})`,
    "SELECT length(printf('%.*c', 200000, 'x'))",
    'WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30000) SELECT max(i) FROM n',
    ...['SAVEPOINT s', 'ROLLBACK TO s', 'CREATE INDEX i ON c (t)', 'DROP INDEX i'],
    'CREATE TABLE d (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)',
    ...[`INSERT INTO d VALUES (${a})`, 'DROP TABLE d'],
    ...['CREATE VIRTUAL TABLE f USING fts5 (w)', "INSERT INTO f VALUES ('w')", 'DROP TABLE f'],
  ),
)
const transaction = fc.record({
  statements: fc.array(fc.oneof({ weight: 8, arbitrary: plain }, other), { minLength: 1, maxLength: 5 }),
  end: fc.constantFrom('COMMIT', 'COMMIT', 'COMMIT', 'ROLLBACK'),
})

test('tips - transactions have the same results as one after the other in SQLite', async () => {
  const { node, options, rows } = await database()
  const property = fc.asyncProperty(fc.array(transaction, { minLength: 10, maxLength: 30 }), async (all) => {
    const drops = ['f', 'd', 'c', 't', 'stock'].map((name) => `DROP TABLE IF EXISTS ${name}`)
    await node.database.transaction([...drops, ...SCHEMA], options)
    using alone = new DatabaseSync(':memory:', { enableForeignKeyConstraints: true })
    alone.exec(SCHEMA.join(';'))
    const onAlone = (sql: string) => {
      try {
        return alone.prepare(sql).all().map(Object.values)
      } catch (error) {
        return error.message
      }
    }
    const endings = []
    for (const { statements, end } of all) {
      let last = { state: { ...NEW_SESSION, settings: { foreign_keys: 1 } }, transaction: undefined }
      const compare = async (sql: string, expected = onAlone(sql)) => {
        const response = await node.batches.run(
          { ...last, steps: [{ sql, positional: [], named: {} }] },
          options,
        )
        last = response
        expect(response.results[0].values ?? response.results[0].message, sql).toEqual(expected)
      }
      for (const sql of [BEGIN, ...statements]) if (sql === BEGIN || alone.isTransaction) await compare(sql)
      if (!alone.isTransaction) continue
      const ending = compare(end)
      // The next transaction begins while this one commits, unless a deferred key has kept it open.
      if (!alone.isTransaction) endings.push(ending)
      else await ending.then(() => compare('ROLLBACK'))
    }
    await Promise.all(endings)
    for (const sql of CONTENTS) expect(await rows(sql)).toEqual(onAlone(sql))
  })
  // A failed run leaves a transaction open, so shrinking would only time out.
  await fc.assert(property, { numRuns: runs(6), endOnFailure: true })
})

test('tips - an idle transaction keeps its turn, and then goes on with its snapshot', {
  tags: 'ci',
}, async () => {
  const leaseMs = { idle: 2_000, contended: 4_000, renewal: TIMING.leaseMs.renewal }
  await using short = await startCluster({ timing: { leaseMs } })
  const { connect, leader, options } = await database(short)
  const insert = () => leader.database.execute(['INSERT INTO stock (n) VALUES (0)'], options)
  const checkout = connect()
  await checkout(BEGIN, 'INSERT INTO stock (n) VALUES (7)')
  const waiting = insert()
  await sleep(leaseMs.idle + 2 * leaseMs.renewal)
  expect(await checkout('COMMIT')).toBe(0)
  await waiting

  const report = connect()
  expect(await report(BEGIN, 'SELECT count(*) FROM stock')).toEqual([4])
  await insert()
  expect([await report('SELECT count(*) FROM stock'), await report('COMMIT')]).toEqual([[4], 0])
})
