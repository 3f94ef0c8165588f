/** Batches and interactive transactions, as servers get them, on three nodes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { COMMIT_FAILED } from '../../src/api/index.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/index.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { LONG_LEASES } from './timing.ts'

let cluster: TestCluster
let directory: string
let count = 0

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'debros-batches-'))
  cluster = await startCluster({ directory, http: true })
})
afterAll(async () => {
  await cluster?.close()
  rmSync(directory, { recursive: true, force: true })
})

const nodeAt = (position: number) => cluster.nodes[position % 3].node
const ok = (step: number) => ({ type: 'ok', step })
const failed = (step: number) => ({ type: 'error', step })
const stepsOf = (steps) =>
  steps.map((step) => {
    const [sql, condition, ...positional] = typeof step === 'string' ? [step] : step
    return { sql, condition, positional, named: {} }
  })
/** For each step: its rows, its error's code, or `skipped`. */
const brief = ({ results }) => results.map((result) => result.values?.flat() ?? result.code ?? result.kind)

/** A caller that keeps its state and its handle. */
function connect(options, position = 0) {
  const connection = {
    state: NEW_SESSION,
    transaction: undefined,
    async at(node: number, ...steps) {
      const { state, transaction } = connection
      const batch = { steps: stepsOf(steps), state, transaction }
      const response = await nodeAt(node).batches.run(batch, { timeoutMs: 120_000, ...options })
      Object.assign(connection, { state: response.state, transaction: response.transaction })
      return brief(response)
    },
    run: (...steps) => connection.at(position, ...steps),
  }
  return connection
}

async function database() {
  const namespace = `n${count++}`
  const setup = ['CREATE TABLE t (id INTEGER PRIMARY KEY, n)', 'INSERT INTO t VALUES (1, 0)']
  await nodeAt(0).database.transaction(setup, { namespace })
  const rows = async () => (await connect({ namespace }).run('SELECT n FROM t ORDER BY id'))[0]
  const keyWith = async (rights) => {
    const { text } = await nodeAt(0).identity.issue({ rights }, { namespace })
    const [principal] = await Promise.all(
      [0, 1, 2].map((at) => nodeAt(at).identity.authenticate({ kind: 'key', text }, '127.0.0.1')),
    )
    return principal
  }
  return { namespace, rows, keyWith }
}

describe('batches', () => {
  test('a step needs only its text', async () => {
    const { namespace } = await database()
    const run = (steps) => nodeAt(0).batches.run({ steps, state: NEW_SESSION }, { namespace })
    expect(brief(await run([{ sql: 'SELECT 1' }, { sql: 'SELECT ?', positional: [2] }]))).toEqual([[1], [2]])
    for (const steps of [[{}], [null], undefined])
      await expect(run(steps)).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  })

  test('errors have their details at every node, and in transactions', { tags: 'ci' }, async () => {
    const { namespace } = await database()
    const duplicate = 'INSERT INTO t VALUES (1, 1)'
    const details = { extendedCode: 1555, keptChanges: false }
    for (const { batches, database } of [0, 1, 2].map(nodeAt)) {
      const { results } = await batches.run(
        { steps: stepsOf([duplicate]), state: NEW_SESSION },
        { namespace },
      )
      expect(results).toMatchObject([{ code: 'SQLITE_CONSTRAINT', details }])
      const failing = database.transaction((tx) => tx.query(duplicate), { namespace })
      await expect(failing).rejects.toMatchObject({ code: 'SQL_FAILED', sqliteExtendedCode: 1555, details })
    }
  })

  test('steps before, between and after transactions see the results of earlier ones', async () => {
    const { namespace, rows } = await database()
    const one = connect({ namespace })
    expect(
      await one.run('INSERT INTO t VALUES (1, 1)', ['INSERT INTO t VALUES (2, 2)', failed(0)], 'BEGIN', [
        'INSERT INTO t VALUES (3, last_insert_rowid() + 1)',
        { type: 'and', conds: [ok(1), ok(2), { type: 'not', cond: ok(0) }] },
      ]),
    ).toEqual(['SQLITE_CONSTRAINT', [], [], []])
    expect(await rows()).toEqual([0, 2])
    expect(
      await one.at(
        1,
        'COMMIT',
        ['ROLLBACK', failed(0)],
        ['INSERT INTO t VALUES (4, 4)', { type: 'is_autocommit' }],
        ['SAVEPOINT a', ok(2)],
        ['DELETE FROM t', ok(3)],
      ),
    ).toEqual([[], 'skipped', [], [], []])
    expect(await one.at(2, 'ROLLBACK', 'SELECT count(*) FROM t')).toEqual([[], [4]])
    expect([one.transaction, await rows()]).toEqual([undefined, [0, 2, 3, 4]])
  })

  test('a transaction stays open if its COMMIT is skipped', async () => {
    const { namespace, rows } = await database()
    const one = connect({ namespace })
    const inserts = ['INSERT INTO t VALUES (2, 2)', 'BEGIN', 'INSERT INTO t VALUES (3, 3)']
    const results = await one.run(...inserts, 'INSERT INTO t VALUES (1, 1)', ['COMMIT', ok(3)])
    expect(results).toEqual([[], [], [], 'SQLITE_CONSTRAINT', 'skipped'])
    expect(await rows()).toEqual([0, 2])
    await one.run('COMMIT')
    expect(await rows()).toEqual([0, 2, 3])
  })

  test('a named request is applied once, through any node', async () => {
    const { namespace, rows } = await database()
    for (const at of [0, 1, 2])
      await connect({ namespace, requestId: 'once' }, at).run('UPDATE t SET n = n + 1', 'SELECT n FROM t')
    expect(await rows()).toEqual([1])
  })

  test('a batch that is larger than an entry is applied, also as a transaction', { tags: 'ci' }, async () => {
    const { namespace, rows } = await database()
    const large = [
      'INSERT INTO t (n) VALUES (length(?))',
      { type: 'and', conds: [] },
      new Uint8Array(9_000_000),
    ]
    const one = connect({ namespace })
    expect(await one.run(large, 'BEGIN', large)).toEqual([[], [], []])
    expect(await one.run('COMMIT')).toEqual([[]])
    expect(await rows()).toEqual([0, 9_000_000, 9_000_000])
  })

  test('an invalid step rejects the batch before any part runs', async () => {
    const { namespace, rows } = await database()
    const run = connect({ namespace }).run('DELETE FROM t', 'BEGIN', ['SELECT 1', { type: 'maybe' }])
    await expect(run).rejects.toMatchObject({ code: 'REQUEST_INVALID', outcome: 'not-applied' })
    expect(await rows()).toEqual([0])
  })
})

describe('callers', () => {
  test('a restricted caller has whole batches under its rules, but no open transaction', async () => {
    const { namespace, rows, keyWith } = await database()
    const rules = "INSERT INTO debros_rules VALUES ('t', 'read', 'n > 0'), ('t', 'insert', 'n > 0')"
    await nodeAt(0).database.query(rules, [], { namespace })
    const one = connect({ namespace, principal: await keyWith(['rows']) })
    expect(await one.run('BEGIN', 'INSERT INTO t (n) VALUES (5)', 'SELECT n FROM t', 'COMMIT')).toEqual([
      [],
      [],
      [5],
      [],
    ])
    expect(await one.run('INSERT INTO t (n) VALUES (6)', 'BEGIN', 'INSERT INTO t (n) VALUES (7)')).toEqual([
      [],
      'SQL_REFUSED',
      'SQL_REFUSED',
    ])
    expect([one.transaction, await rows()]).toEqual([undefined, [0, 5, 6]])
  })

  test('a read-only caller reads one snapshot, and cannot write', async () => {
    const { namespace, rows, keyWith } = await database()
    const one = connect({ namespace, principal: await keyWith(['read']) })
    expect(await one.run('DELETE FROM t')).toEqual(['SQLITE_READONLY'])
    await one.run('BEGIN IMMEDIATE')
    await connect({ namespace }).run('UPDATE t SET n = 1')
    expect(await one.at(1, 'SELECT n FROM t', 'DELETE FROM t', 'COMMIT')).toEqual([
      [0],
      'SQLITE_READONLY',
      [],
    ])
    expect(await rows()).toEqual([1])
  })

  test('a handle is valid only for its principal and namespace, until the credential is revoked', async () => {
    const { namespace, rows, keyWith } = await database()
    const [principal, other] = [await keyWith(['read', 'write']), await keyWith(['read', 'write'])]
    const own = connect({ namespace })
    await own.run('BEGIN READONLY')
    const one = connect({ namespace, principal })
    await one.run('BEGIN', 'DELETE FROM t')
    for (const [options, { transaction }] of [
      [{ namespace, principal: other }, one],
      [{ namespace }, one],
      [{ namespace, caller: { id: 'anna' } }, own],
      [{ namespace: 'elsewhere' }, own],
    ]) {
      for (const at of [0, 1]) {
        const stranger = Object.assign(connect(options, at), { transaction })
        await expect(stranger.run('COMMIT')).rejects.toMatchObject({ code: 'TRANSACTION_EXPIRED' })
        await nodeAt(at).batches.abandon(transaction, options)
      }
    }
    expect(await one.at(1, 'SELECT count(*) FROM t')).toEqual([[0]])
    await nodeAt(0).identity.revoke(principal.id)
    for (const at of [0, 1])
      await expect(one.at(at, 'COMMIT')).rejects.toMatchObject({ outcome: 'not-applied' })
    expect(await rows()).toEqual([0])
  })
})

describe('transactions', () => {
  test('20 clients read, modify and write without a retry', { tags: 'ci' }, async ({ onTestFinished }) => {
    const usual = cluster
    onTestFinished(() => {
      cluster = usual
    })
    await using patient = await startCluster({ timing: LONG_LEASES })
    cluster = patient
    const { namespace, rows } = await database()
    const client = async (_, i: number) => {
      const one = connect({ namespace }, i)
      for (let round = 0; round < 5; round++) {
        const [, [n]] = await one.run('BEGIN', 'SELECT n FROM t')
        expect(await one.at(i + round, `UPDATE t SET n = ${n + 1}`)).toEqual([[]])
        expect(await one.run('COMMIT')).toEqual([[]])
      }
    }
    await Promise.all(Array.from({ length: 20 }, client))
    expect(await rows()).toEqual([100])
  })

  test('an idle transaction loses the lease, and fails only if what it read has changed', {
    tags: 'ci',
  }, async () => {
    const { namespace, rows } = await database()
    const [first, second, third] = [0, 1, 2].map((at) => connect({ namespace }, at))
    await first.run('BEGIN', 'SELECT n FROM t WHERE id = 1')
    await second.run('BEGIN', 'SELECT count(*) FROM t')
    await third.run('BEGIN', 'UPDATE t SET n = 1', 'SELECT n FROM t')
    await connect({ namespace }).run('UPDATE t SET n = 7')
    expect(await first.run('SELECT n FROM t', 'DELETE FROM t', 'SELECT 1')).toEqual([
      [0],
      'SQLITE_BUSY',
      'SQLITE_BUSY',
    ])
    expect(await first.run('DELETE FROM t', 'ROLLBACK', 'SELECT n FROM t')).toEqual(['SQLITE_BUSY', [], [7]])
    expect(await second.run('UPDATE t SET n = n + 1 RETURNING n', 'COMMIT')).toEqual([[8], []])
    await connect({ namespace }).run('INSERT INTO t VALUES (2, 2)')
    expect(await third.run('COMMIT')).toEqual(['SQLITE_BUSY'])
    expect(third.transaction).toBe(COMMIT_FAILED)
    expect(await third.run('ROLLBACK', 'ROLLBACK')).toEqual([[], 'SQLITE_ERROR'])
    expect(await rows()).toEqual([8, 2])
  })

  test('after an error has rolled a transaction back, its statements are not applied one by one', async () => {
    const { namespace, rows } = await database()
    const one = connect({ namespace })
    expect(await one.run('BEGIN', 'INSERT OR ROLLBACK INTO t VALUES (1, 1)')).toEqual([
      [],
      'SQLITE_CONSTRAINT',
    ])
    expect(await one.run('DELETE FROM t', 'COMMIT', 'ROLLBACK')).toEqual(['SQLITE_ABORT', 'SQLITE_ABORT', []])
    expect([one.transaction, await rows()]).toEqual([undefined, [0]])
  })

  test('a retry through any node gets the first response, also for COMMIT', async () => {
    const { namespace, rows } = await database()
    const one = connect({ namespace })
    await one.run('BEGIN', 'CREATE TABLE fresh (a INTEGER)')
    const described = { sql: 'SELECT a FROM fresh WHERE a = :a', transaction: one.transaction }
    expect(await nodeAt(1).batches.describe(described, { namespace })).toMatchObject({
      parameters: [':a'],
      columns: [{ name: 'a', declaredType: 'INTEGER' }],
    })
    for (const sql of ['UPDATE t SET n = n + 1 RETURNING n, 2.0, random()', 'COMMIT']) {
      const batch = { steps: stepsOf([sql]), state: one.state, transaction: one.transaction }
      const send = (at: number) => nodeAt(at).batches.run(batch, { namespace })
      const responses = [...(await Promise.all([0, 1, 2].map(send))), await send(1)]
      for (const response of responses) expect(response).toEqual(responses[0])
      await expect(one.run('SELECT 1')).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
      one.transaction = responses[0].transaction
    }
    expect([one.transaction, await rows()]).toEqual([undefined, [1]])
  })

  test('feeds, history and point-in-time recovery see one transaction', { tags: 'ci' }, async () => {
    const { namespace } = await database()
    await using feed = await nodeAt(1).database.changes({ tables: ['t'] }, { namespace })
    const [dropped, one] = [connect({ namespace }), connect({ namespace })]
    await dropped.run('BEGIN', 'DELETE FROM t')
    await nodeAt(2).batches.abandon(dropped.transaction, { namespace })
    await expect(dropped.run('COMMIT')).rejects.toMatchObject({ code: 'TRANSACTION_EXPIRED' })
    for (const sql of [
      'BEGIN',
      'INSERT INTO t VALUES (2, random())',
      'UPDATE t SET n = 5 WHERE id = 1',
      'COMMIT',
    ])
      await one.run(sql)
    let events = []
    while (events.length === 0) events = (await feed.read()).filter(({ type }) => type === 'changes')
    expect(events).toMatchObject([{ changes: [{ kind: 'insert' }, { kind: 'update' }] }])

    const cli = (args: string) =>
      debros([...args.split(' '), '--namespace', namespace, '--api', nodeAt(0).apiUrl])
    const [last] = JSON.parse((await cli('history t --json -n 1')).out)
    expect(last).toMatchObject({
      rows: 2,
      statements: [expect.stringMatching(/^INSERT/), expect.stringMatching(/^UPDATE/)],
    })
    expect(await cli(`restore --before ${last.before} --as earlier`)).toMatchObject({ code: 0 })
    expect(await cli(`restore --at ${last.before} --as later`)).toMatchObject({ code: 0 })
    const rowsIn = async (name: string) =>
      (await connect({ namespace: name }).run('SELECT n FROM t ORDER BY id'))[0]
    expect([await rowsIn('earlier'), await rowsIn('later')]).toEqual([[0], await rowsIn(namespace)])
  })

  test('a read replica has transactions, and forwards those of others', { tags: 'ci' }, async () => {
    const { namespace, rows } = await database()
    const init = { joinAddresses: [nodeAt(0).raftAddress], clusterSecret: cluster.secret, voter: false }
    const replica = await createNode({ ...init, dataDir: new MemoryDataDir() })
    onTestFinished(() => replica.kill())
    await expect.poll(() => replica.cluster.ready, { timeout: 60_000 }).toBe(true)
    const atReplica = (transaction, ...steps) =>
      replica.batches.run({ steps: stepsOf(steps), state: NEW_SESSION, transaction }, { namespace })
    const one = connect({ namespace })
    await one.run('BEGIN', 'UPDATE t SET n = 1')
    expect(brief(await atReplica(one.transaction, 'COMMIT'))).toEqual([[]])
    one.transaction = (await atReplica(undefined, 'BEGIN', 'UPDATE t SET n = n + 1')).transaction
    expect([await one.run('COMMIT'), await rows()]).toEqual([[[]], [2]])
  })

  test('a commit beyond the quota applies nothing, and a full namespace can still delete', async () => {
    const { namespace, rows } = await database()
    await nodeAt(0).namespaces.limit(namespace, { storedBytes: 200_000 })
    const one = connect({ namespace })
    const large = 'INSERT INTO t (n) VALUES (zeroblob(300000))'
    expect(await one.run('BEGIN', large)).toEqual([[], []])
    expect(await one.run('COMMIT', 'ROLLBACK')).toEqual(['LIMIT_EXCEEDED', []])
    await one.run('BEGIN', 'INSERT INTO t (n) VALUES (zeroblob(100000))')
    await nodeAt(0).namespaces.limit(namespace, { storedBytes: 1_000 })
    await cluster.converged()
    expect([await one.run('COMMIT'), await rows()]).toEqual([['LIMIT_EXCEEDED'], [0]])
    await one.run('BEGIN', 'DELETE FROM t')
    expect([await one.run('COMMIT'), await rows()]).toEqual([[[]], []])
  })

  test("a transaction survives the leader's death, unless its draft was there", async () => {
    const { namespace } = await database()
    const leader = await cluster.leader()
    const [lost, one] = [connect({ namespace }, leader), connect({ namespace }, leader + 1)]
    await lost.run('BEGIN READONLY')
    await one.run('BEGIN', 'UPDATE t SET n = n + 1')
    await cluster.kill(leader)
    // Without a leader, a call gives up after some election timeouts.
    await cluster.leader()
    expect(await one.at(leader + 2, 'UPDATE t SET n = n + 1', 'COMMIT', 'SELECT n FROM t')).toEqual([
      [],
      [],
      [2],
    ])
    await expect(lost.at(leader + 1, 'SELECT 1')).rejects.toMatchObject({ code: 'TRANSACTION_EXPIRED' })
  })
})
