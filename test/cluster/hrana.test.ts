/** libSQL's protocol on the gateway: in the main thread, in I/O workers, and without a node. */

import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { json as readJson } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { DebrosError } from '../../src/base/index.ts'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { HRANA_SOCKET_LIMITS, HRANA_STORED_CHARS } from '../../src/server/gateway/limits.ts'
import { servicesOfNode } from '../../src/server/gateway/server.ts'
import { openIoWorkers } from '../../src/server/spawn-worker.ts'
import { forServers } from './for-servers.ts'
import { startGateway } from './gateway.ts'
import { AUTOCOMMIT, brief, CLOSE, execute, httpStream, integer, openSocket } from './hrana-clients.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const node = (position = 0) => cluster.nodes[position].node

let namespaces = 0
const issue = (namespace = `${cluster.namespace}-${namespaces++}`) =>
  node().identity.issue({ rights: ['admin'] }, { namespace })
const serve = (position = 0, services = undefined) =>
  startGateway(() => node(position), { requireAuth: true }, services)

/** A gateway whose calls of `batches.run` go through `run`. */
function serveThrough(run) {
  const services = servicesOfNode(forServers(node()))
  const { batches } = services
  const abandon = vi.fn((handle, options) => batches.abandon(handle, options))
  const own = { run: (batch, options) => run(batch, () => batches.run(batch, options)), abandon }
  return { abandon, started: serve(0, { ...services, batches: own }) }
}

describe('hrana 1 over HTTP', () => {
  const batch = (...all) => ({ batch: { steps: all.map((sql) => ({ stmt: { sql } })) } })
  const INSERT = 'INSERT INTO t VALUES (1)'

  test('a failed statement has an error status, but a failed step does not', async () => {
    const { post } = httpStream(await serve(), await issue())
    const error = { code: 'SQLITE_CONSTRAINT', message: 'SQLite error: UNIQUE constraint failed: t.a' }
    expect(await post('/v1/batch', batch('CREATE TABLE t (a UNIQUE)', INSERT, INSERT))).toMatchObject({
      status: 200,
      json: { result: { step_errors: [null, null, error] } },
    })
    expect(await post('/v1/execute', execute(INSERT))).toMatchObject({ status: 400, json: error })
    const { json } = await post('/v1/execute', execute('SELECT a + ? FROM t', { args: [integer(2)] }))
    expect(json.result.rows).toEqual([[integer(3)]])
    expect((await post('/v1/execute', {})).json.message).toMatch(/^invalid body/)
  })

  test('a transaction that is left open is rolled back, with an error', async () => {
    const { abandon, started } = serveThrough((_, run) => run())
    const { post, run } = httpStream(await started, await issue())
    const { json } = await post('/v1/batch', batch('CREATE TABLE t (a UNIQUE)', 'BEGIN', INSERT, INSERT))
    const codes = json.result.step_errors.map((error) => error?.code)
    expect(codes).toEqual([undefined, 'SQL_REFUSED', 'SQL_REFUSED', 'SQLITE_CONSTRAINT'])
    expect(abandon).toHaveBeenCalledOnce()
    expect((await post('/v1/batch', batch('SAVEPOINT s', INSERT))).status).toBe(520)
    expect((await post('/v1/execute', execute('BEGIN'))).status).toBe(400)
    expect(await run('SELECT count(*) FROM t')).toEqual(['0'])
  })

  test.each([
    [new DebrosError('SQLITE_BUSY', 'locked', { outcome: 'unknown' }), 520, 'OUTCOME_UNKNOWN'],
    [new Error('a defect'), 520, 'OUTCOME_UNKNOWN'],
    [new DebrosError('SQL_BUSY', 'busy', { retryable: true }), 503, 'SQL_BUSY'],
  ])('the status says whether a retry is safe: %s', async (error, status, code) => {
    const { post } = httpStream(await serveThrough(() => Promise.reject(error)).started, await issue())
    expect(await post('/v1/execute', execute(INSERT))).toMatchObject({ status, json: { code } })
  })
})

describe('hrana over HTTP', () => {
  test("errors have sqld's messages", async () => {
    const stream = httpStream(await serve(), await issue())
    const surplus = execute('SELECT 1', { args: [integer(1)] })
    const results = await stream.send('SELECT * FROM t', '', 'SELECT 1; SELECT 2', 'SELEC', surplus)
    expect(results.map(({ error }) => error.message)).toEqual([
      'SQLite error: no such table: t',
      'SQL string does not contain any statement',
      'SQL string contains more than one statement',
      'SQL string could not be parsed: near "SELEC": syntax error',
      expect.stringMatching(/^Arguments do not match SQL parameters: ./),
    ])
  })

  test('an error names the foreign key that failed', async () => {
    const stream = httpStream(await serve(), await issue())
    await stream.send('CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t)')
    const [{ error }] = await stream.send('INSERT INTO t VALUES (1, 2)')
    expect(error.foreign_key).toBe('t (parent) REFERENCES t')
  })

  test('the error that aborts a transaction has its prefix once', async () => {
    const full = new DebrosError('SQLITE_FULL', 'full')
    const { started } = serveThrough(({ steps }, run) =>
      steps[0].sql === 'SELECT 1' ? Promise.reject(full) : run(),
    )
    const [, ...failed] = await httpStream(await started, await issue()).send('BEGIN', 'SELECT 1', 'SELECT 2')
    expect(failed.map(({ error }) => error.message)).toEqual(['SQLite error: full', 'SQLite error: full'])
  })

  test('values keep their types, and results their declared types and counts', async () => {
    const stream = httpStream(await serve(), await issue())
    const args = [
      ...[{ type: 'null' }, integer(-(2n ** 63n)), { type: 'text', value: 'é' }],
      ...[
        { type: 'float', value: 2 },
        { type: 'float', value: 0.5 },
        { type: 'blob', base64: 'AQ' },
      ],
    ]
    const named_args = [{ name: 'a', value: { type: 'blob', base64: 'AQ==' } }]
    const [, inserted, selected] = await stream.send(
      'CREATE TABLE t (a VarChar(3))',
      execute('INSERT INTO t VALUES (:a) RETURNING a', { named_args }),
      execute('SELECT ?, ?, ?, ?, ?, ?, -1e999', { args }),
    )
    expect(inserted.response.result).toMatchObject({
      ...{ cols: [{ name: 'a', decltype: 'VarChar(3)' }], rows: [[args[5]]] },
      ...{ affected_row_count: 1, last_insert_rowid: '1' },
    })
    expect(selected.response.result.rows).toEqual([[...args, { type: 'float', value: -Infinity }]])
  })

  test('all requests run after an error, but a script stops at it', async () => {
    const stream = httpStream(await serve(), await issue())
    const sql =
      "CREATE TABLE t (a UNIQUE);; INSERT INTO t VALUES (';'); INSERT INTO t VALUES (';'); DROP TABLE t"
    expect(
      await stream.run(
        ...[{ type: 'sequence', sql }, { type: 'sequence', sql: '; -- nothing' }, 'SELECT nobody'],
        ...['SELECT 1; SELECT 2', 'SELECT a FROM t', CLOSE, 'SELECT 1'],
      ),
    ).toEqual([
      ...['SQLITE_CONSTRAINT', 'ok', 'SQLITE_UNKNOWN'],
      ...['SQL_MANY_STATEMENTS', ';', 'ok', 'GATEWAY_REQUEST_INVALID'],
    ])
    expect(stream.baton).toBeNull()
  })

  test('a baton carries the state and the transaction to any gateway', async () => {
    const [first, second] = [await serve(0), await serve(1)]
    const key = await issue()
    await cluster.converged()
    const stream = httpStream(first, key)
    const store = { type: 'store_sql', sql_id: 7, sql: 'SELECT last_insert_rowid()' }
    await stream.run('CREATE TABLE t (a)', 'INSERT INTO t (rowid) VALUES (41)', store)
    stream.gateway = second
    const stored = { type: 'execute', stmt: { sql_id: 7 } }
    expect(await stream.run(stored, 'BEGIN', 'INSERT INTO t VALUES (1)')).toEqual(['41', 'ok', 'ok'])
    stream.gateway = first
    expect(await httpStream(first, key).run('SELECT count(*) FROM t')).toEqual(['1'])
    expect(await stream.run(stored, AUTOCOMMIT, 'COMMIT', AUTOCOMMIT)).toEqual(['42', false, 'ok', true])
    expect(await stream.run('BEGIN', 'DELETE FROM t', CLOSE)).toEqual(['ok', 'ok', 'ok'])
    expect(await stream.run('SELECT count(*) FROM t')).toEqual(['2'])
  })

  test('a baton is only valid with its credential', async () => {
    const gateway = await serve()
    const [own, other] = [
      httpStream(gateway, await issue(`${cluster.namespace}-same`)),
      httpStream(gateway, await issue(`${cluster.namespace}-same`)),
    ]
    await own.run()
    const earlier = own.baton
    await own.run()
    expect(own.baton).not.toBe(earlier)
    for (const [stream, baton] of [
      [other, own.baton],
      [own, `e${own.baton}`],
      [own, 'nonsense'],
    ]) {
      const { status, json, headers } = await stream.post('/v3/pipeline', { baton, requests: [] })
      expect([status, headers.get('content-type')]).toEqual([400, 'application/json'])
      expect(json).toEqual({ code: 'STREAM_EXPIRED', message: json.error, error: expect.any(String) })
    }
  })

  test('malformed requests run nothing, and stored texts are limited', async () => {
    const gateway = await serve()
    const stream = httpStream(gateway, await issue())
    const deep = `${'{"type":"not","cond":'.repeat(50_000)}{"type":"is_autocommit"}${'}'.repeat(50_000)}`
    const values = [integer(2n ** 63n), { type: 'blob', base64: '?' }, { type: 'float', value: '1' }]
    for (const request of [
      `{"type":"batch","batch":{"steps":[{"stmt":{"sql":"SELECT 1"},"condition":${deep}}]}}`,
      ...values.map((value) => JSON.stringify(execute('SELECT ?', { args: [value] }))),
    ]) {
      const body = `{"requests":[${JSON.stringify(execute('CREATE TABLE t (a)'))},${request}]}`
      expect((await stream.post('/v2/pipeline', body)).status).toBe(400)
    }
    const store = (id) => ({ type: 'store_sql', sql_id: id, sql: 'SELECT 1'.padEnd(HRANA_STORED_CHARS) })
    const batch = { steps: Array(100).fill({ stmt: { sql_id: 1 } }) }
    expect(
      await stream.run(
        store(1),
        store(2),
        { type: 'batch', batch },
        { type: 'close_sql', sql_id: 1 },
        store(2),
      ),
    ).toEqual(['ok', 'GATEWAY_LIMIT_REACHED', 'SQL_TOO_LARGE', 'ok', 'ok'])
    expect(await stream.run('SELECT count(*) FROM sqlite_master')).toEqual(['0'])
    expect((await gateway.ask('POST', '/v2/pipeline', { body: { requests: [] } })).status).toBe(401)
    expect((await gateway.ask('GET', '/v3')).status).toBe(200)
    expect((await gateway.ask('GET', '/v3-protobuf')).status).toBe(404)
  })

  test('a cursor has the baton, then the entries of the steps that ran', async () => {
    const stream = httpStream(await serve(), await issue())
    const steps = [
      ...[{ stmt: { sql: 'SELECT 1 AS a' } }, { stmt: { sql: 'SELECT' } }],
      { stmt: { sql: 'SELECT 2' }, condition: { type: 'ok', step: 1 } },
    ]
    const { bytes } = await stream.post('/v3/cursor', { batch: { steps } })
    expect(
      String(bytes)
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line)),
    ).toMatchObject([
      { baton: expect.any(String), base_url: null },
      { type: 'step_begin', step: 0, cols: [{ name: 'a', decltype: null }] },
      { type: 'row', row: [integer(1)] },
      { type: 'step_end', affected_row_count: 0, last_insert_rowid: null },
      {
        type: 'step_error',
        step: 1,
        error: { code: 'SQL_PARSE_ERROR', sqlite_extended_code: 1, reason: 'syntax', kept_changes: false },
      },
    ])
  })

  test('foreign keys are on, and turning them off for nothing is an error until drops are safe', async () => {
    const older = serveThrough(async (_, run) => ({ ...(await run()), safeDrops: undefined }))
    const [gateway, key] = [await older.started, await issue()]
    const stream = httpStream(gateway, key)
    const [off, on] = ['PRAGMA foreign_keys=OFF', 'PRAGMA foreign_keys']
    expect(await httpStream(await serve(), await issue()).run(on, off, CLOSE)).toEqual(['1', 'ok', 'ok'])
    expect(await stream.run(on, off, CLOSE)).toEqual(['1', 'SQL_REFUSED', 'ok'])
    expect(await stream.run(off)).toEqual(['ok'])
    expect(await stream.run(on, CLOSE)).toEqual(['0', 'ok'])
    const { stream: open } = await openSocket(gateway, key.text)
    const [one, two] = [open(1), open(2)]
    const close = { type: 'close_stream' }
    const results = await Promise.all([one(off), one(close), two(off), two(on), two(close)])
    expect(results).toEqual(['SQL_REFUSED', 'ok', 'ok', '0', 'ok'])
  })

  test('an idempotency key applies each request of a pipeline once', async () => {
    const stream = httpStream(await serve(), await issue())
    await stream.run('CREATE TABLE t (a)')
    const requests = [execute('INSERT INTO t VALUES (1)'), execute('INSERT INTO t VALUES (2)'), CLOSE]
    for (const _ of [1, 2]) await stream.post('/v2/pipeline', { requests }, { 'idempotency-key': 'once' })
    expect(await stream.run('SELECT group_concat(a) FROM t')).toEqual(['1,2'])
  })

  test('after a transaction was lost, nothing runs until ROLLBACK', async () => {
    const { started, abandon } = serveThrough(({ steps }, run) => {
      if (steps[0].sql === 'SELECT 1') throw new DebrosError('TRANSACTION_EXPIRED', 'gone')
      return run()
    })
    const stream = httpStream(await started, await issue())
    const insert = 'INSERT INTO t VALUES (1)'
    expect(await stream.run('CREATE TABLE t (a)', 'BEGIN', 'SELECT 1')).toEqual([
      'ok',
      'ok',
      'STREAM_EXPIRED',
    ])
    expect(await stream.run(insert, AUTOCOMMIT)).toEqual(['STREAM_EXPIRED', false])
    expect(await stream.run('ROLLBACK', 'SELECT count(*) FROM t')).toEqual(['ok', '0'])
    expect(abandon).toHaveBeenCalledOnce()
  })

  test('a failed COMMIT ends a lost transaction, because Knex sends no ROLLBACK after it', async () => {
    const { started } = serveThrough(({ steps }, run) => {
      if (steps[0].sql.endsWith('lost')) throw new DebrosError('TRANSACTION_EXPIRED', 'gone')
      return run()
    })
    const stream = httpStream(await started, await issue())
    for (const last of [['COMMIT -- lost'], ['SELECT 1 -- lost', 'COMMIT']]) {
      for (const next of ['SELECT NULL', 'ROLLBACK']) {
        const expired = last.map(() => 'STREAM_EXPIRED')
        expect(await stream.run('BEGIN', ...last, AUTOCOMMIT, next)).toEqual(['ok', ...expired, true, 'ok'])
      }
    }
  })

  test('requests that were sent before a BEGIN failed are not applied one by one', async () => {
    const { started } = serveThrough(async ({ steps, state }, run) => {
      if (!steps[0].sql.startsWith('BEGIN')) return await run()
      await arrived.promise
      return { results: [{ kind: 'error', code: 'SQLITE_BUSY', message: 'database is locked' }], state }
    })
    const [arrived, key] = [Promise.withResolvers<void>(), await issue()]
    const stream = httpStream(await started, key)
    await stream.run('CREATE TABLE t (a)')
    const [requests, count] = [['BEGIN', 'INSERT INTO t VALUES (1)', 'COMMIT'], 'SELECT count(*) FROM t']
    const failed = ['SQLITE_BUSY', 'SQLITE_ABORT', 'SQLITE_ABORT']
    const { stream: open } = await openSocket(await started, key.text)
    const one = open(1)
    const overSocket = Promise.all(requests.map(one))
    await open(2)(AUTOCOMMIT)
    arrived.resolve()
    expect([await overSocket, await stream.run(...requests)]).toEqual([failed, failed])
    expect(await stream.run({ type: 'sequence', sql: 'BEGIN; SELECT 1' }, ...requests.slice(1))).toEqual(
      failed,
    )
    expect([await one('BEGIN'), await one(count)]).toEqual(['SQLITE_BUSY', '0'])
    expect([...(await stream.run('BEGIN')), ...(await stream.run(count))]).toEqual(['SQLITE_BUSY', '0'])
  })

  test('a repeated pipeline neither commits twice, nor denies its commit', async () => {
    const stream = httpStream(await serve(), await issue())
    const requests = ['BEGIN', 'INSERT INTO t VALUES (1)', 'COMMIT'].map((sql) => execute(sql))
    const send = async (body, headers?) =>
      (await stream.post('/v2/pipeline', body, headers)).json.results.map(brief)
    await stream.run('CREATE TABLE t (a)')
    expect(await send({ requests }, { 'idempotency-key': 'once' })).toEqual([
      'ok',
      'ok',
      'GATEWAY_REQUEST_INVALID',
    ])
    await stream.run('BEGIN')
    const rest = { baton: stream.baton, requests: requests.slice(1) }
    expect([...(await send(rest)), ...(await send(rest))]).toEqual([
      'ok',
      'ok',
      'OUTCOME_UNKNOWN',
      'OUTCOME_UNKNOWN',
    ])
    stream.baton = null
    expect(await stream.run('SELECT count(*) FROM t')).toEqual(['1'])
  })

  test('requests that refer to a long stored text let other callers run', async () => {
    const turns = new Set()
    let turn: object | undefined
    const { started } = serveThrough(() => {
      if (turn === undefined) setImmediate(() => (turn = undefined))
      turn ??= {}
      turns.add(turn)
      throw new DebrosError('LIMIT_EXCEEDED', 'too many requests')
    })
    const key = await issue()
    const store = { type: 'store_sql', sql_id: 1, sql: 'SELECT 1'.padEnd(HRANA_STORED_CHARS) }
    const scripts = Array(10).fill({ type: 'sequence', sql_id: 1 })
    await httpStream(await started, key).run(store, ...scripts)
    const { stream, send } = await openSocket(await started, key.text)
    await send(store)
    await Promise.all(scripts.map(stream(1)))
    expect(turns.size).toBeGreaterThanOrEqual(10)
  })

  test.each(['SQLITE_BUSY', 'TRANSACTION_EXPIRED'])(
    'an unknown outcome never looks like %s',
    async (code) => {
      const { started } = serveThrough(async ({ steps }, run) => {
        const response = await run()
        if (steps[0].sql !== 'COMMIT') return response
        throw new DebrosError(code, 'database is locked', { outcome: 'unknown', retryable: true })
      })
      const stream = httpStream(await started, await issue())
      const [, , commit] = await stream.send('BEGIN', 'CREATE TABLE t (a)', 'COMMIT')
      const error = { code: 'OUTCOME_UNKNOWN', message: expect.not.stringContaining('locked') }
      expect(commit).toEqual({ type: 'error', error })
    },
  )

  test('after OR ROLLBACK, only a client that knows of it can go on without ROLLBACK', async () => {
    const stream = httpStream(await serve(), await issue())
    const insert = 'INSERT OR ROLLBACK INTO t VALUES (1)'
    await stream.run('CREATE TABLE t (a UNIQUE)', 'BEGIN', insert, insert)
    expect(await stream.run(insert, AUTOCOMMIT, insert)).toEqual(['SQLITE_ABORT', true, 'ok'])
  })
})

describe('hrana over WebSockets', () => {
  test('a stream keeps its order, and does not wait for another', async () => {
    const held = Promise.withResolvers<void>()
    const { started } = serveThrough(async ({ steps }, run) => {
      if (steps[0].sql.startsWith('CREATE')) await held.promise
      return await run()
    })
    const { socket, stream, send } = await openSocket(await started, (await issue()).text)
    expect(socket.protocol).toBe('hrana3')
    const [one, two] = [stream(1), stream(2)]
    void send({ type: 'store_sql', sql_id: 1, sql: 'SELECT count(*) FROM t' })
    const results = Promise.all([one('CREATE TABLE t (a)'), one({ type: 'execute', stmt: { sql_id: 1 } })])
    await send({ type: 'close_sql', sql_id: 1 })
    expect(await two('SELECT 2')).toBe('2')
    held.resolve()
    expect(await results).toEqual(['ok', '0'])
  })

  test('a cursor is fetched in pieces', async () => {
    const { stream, send } = await openSocket(await serve(), (await issue()).text)
    const batch = { steps: [{ stmt: { sql: 'VALUES (1), (2)' } }] }
    void stream(1)({ type: 'open_cursor', cursor_id: 5, batch })
    const fetch = async () => (await send({ type: 'fetch_cursor', cursor_id: 5, max_count: 3 })).response
    expect(await Promise.all([fetch(), fetch()])).toMatchObject([
      { done: false, entries: [{ type: 'step_begin' }, { row: [integer(1)] }, { row: [integer(2)] }] },
      { done: true, entries: [{ type: 'step_end' }] },
    ])
  })

  test('closing a stream or the socket abandons its transactions', async () => {
    const { started, abandon } = serveThrough((_, run) => run())
    const { socket, stream } = await openSocket(await started, (await issue()).text)
    const [one, two] = [stream(1), stream(2)]
    await Promise.all([one('BEGIN'), one({ type: 'close_stream' })])
    expect(abandon).toHaveBeenCalledOnce()
    await two('BEGIN')
    socket.terminate()
    await vi.waitUntil(() => abandon.mock.calls.length === 2, { timeout: 30_000 })
  })

  test('the socket closes without a valid credential, and after a malformed message', async () => {
    const [gateway, key] = [await serve(), await issue(`${cluster.namespace}-revoked`)]
    for (const [jwt, code] of [
      [null, 'AUTH_REQUIRED'],
      ['wrong', 'AUTH_INVALID'],
    ]) {
      const { hello, closed } = await openSocket(gateway, jwt)
      expect(await hello).toMatchObject({ type: 'hello_error', error: { code } })
      expect(await closed).toBe(4401)
    }
    const [malformed, revoked] = [await openSocket(gateway, key.text), await openSocket(gateway, key.text)]
    malformed.socket.send('{"type":"request"}')
    expect(await malformed.closed).toBe(1002)
    expect(await revoked.hello).toEqual({ type: 'hello_ok' })
    await node().identity.revoke(key.id, { namespace: `${cluster.namespace}-revoked` })
    expect(await revoked.closed).toBe(4401)
  })

  test('streams are limited, and requests beyond the pending limit wait', async () => {
    const { streamsMax, pendingRequestsMax } = HRANA_SOCKET_LIMITS
    const { stream, send } = await openSocket(await serve(), (await issue()).text, ['hrana1'])
    const [first] = Array.from({ length: streamsMax }, (_, id) => stream(id))
    expect(brief(await send({ type: 'open_stream', stream_id: -1 }))).toBe('GATEWAY_LIMIT_REACHED')
    const rest = Array.from({ length: 2 * pendingRequestsMax }, () => AUTOCOMMIT)
    const results = await Promise.all(['CREATE TABLE t (a)', ...rest].map(first))
    expect(new Set(results)).toEqual(new Set(['ok', true]))
  })
})

describe('hrana elsewhere', () => {
  async function transact(run) {
    const results = []
    const describing = { type: 'describe', sql: 'SELECT a FROM t' }
    for (const one of ['BEGIN', 'CREATE TABLE t (a)', describing, 'INSERT INTO t VALUES (2.0)', 'COMMIT'])
      results.push(await run(one))
    expect([...results, await run('SELECT a FROM t')].flat()).toEqual([...Array(5).fill('ok'), 2])
  }

  test('in an I/O worker', { tags: 'ci' }, async () => {
    const pool = openIoWorkers()
    let bridged = 0
    const ioWorkers = (data, listener) => {
      const onMessage = (messages) => {
        bridged += messages.filter(({ method }) => method === 'use' || method === 'grant').length
        listener.onMessage(messages)
      }
      return pool(data, { ...listener, onMessage })
    }
    const gateway = await startGateway(node, { threads: 2, ioWorkers, namespace: cluster.namespace })
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    onTestFinished(() => agent.destroy())
    const ask = async (method, path, { headers, body }) => {
      const sent = request(gateway.url + path, { method, headers, agent }).end(JSON.stringify(body))
      const [response] = await once(sent, 'response')
      return { status: response.statusCode, json: await readJson(response) }
    }
    const { run } = httpStream({ ask }, await issue())
    // The main thread closes its connections after a response, until the agent has one to the worker.
    await vi.waitUntil(async () => (await run('SELECT 1')) && bridged > 0, { timeout: 30_000 })
    await transact(run)
    bridged = 0
    await transact((await openSocket({ ...gateway, agent }, (await issue()).text)).stream(1))
    expect(bridged).toBeGreaterThan(0)
  })

  test('in a gateway without a node', async () => {
    const services = new CallerServices({ appName: 'gateway', bootstrapPeers: node().multiaddrs })
    onTestFinished(() => services.close())
    const gateway = await serve(0, services)
    await transact(httpStream(gateway, await issue()).run)
    await transact((await openSocket(gateway, (await issue()).text)).stream(1))
  })
})

describe('results that are too large', { tags: 'ci', timeout: 120_000 }, () => {
  const rows = (count) => `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})`
  /** Within the limit for results, but six times as long in JSON. */
  const ESCAPED = "printf('%.*c', 1000000, char(1))"
  const READ = `${rows(100)} SELECT ${ESCAPED} FROM n`
  const WRITE = `${rows(100)} INSERT INTO t SELECT i FROM n RETURNING ${ESCAPED}`
  const COUNT = 'SELECT count(*) FROM t'

  test('as JSON - a read fails, a write says that it was applied, and a transaction is undone', {
    tags: 'release',
  }, async () => {
    const [gateway, key] = [await serve(), await issue()]
    const { run, post } = httpStream(gateway, key)
    expect(await run('CREATE TABLE t (a)', READ, WRITE, COUNT)).toEqual([
      'ok',
      'RESPONSE_TOO_LARGE',
      'REQUEST_ANSWER_LOST',
      '100',
    ])
    expect(await run('BEGIN', WRITE, 'COMMIT', COUNT)).toEqual([
      'ok',
      'RESPONSE_TOO_LARGE',
      'SQLITE_ABORT',
      '100',
    ])
    expect(await (await openSocket(gateway, key.text)).stream(1)(READ)).toBe('RESPONSE_TOO_LARGE')
    const cursor = await post('/v3/cursor', { batch: { steps: [{ stmt: { sql: READ } }] } })
    expect(String(cursor.bytes)).toContain('"code":"RESPONSE_TOO_LARGE"')

    const tooLarge = { status: 413, json: { code: 'RESPONSE_TOO_LARGE' } }
    expect(await post('/v1/db/query', { sql: READ })).toMatchObject(tooLarge)
    const longName = `${rows(100_000)} SELECT i AS ${'n'.repeat(10_000)} FROM n`
    expect(await post('/v1/db/query', { sql: longName })).toMatchObject(tooLarge)
    const ops = [{ kind: 'query', sql: WRITE }]
    expect(await post('/v1/db/transaction', { ops, return_results: true })).toMatchObject({
      status: 520,
      json: { code: 'REQUEST_ANSWER_LOST', error: expect.stringContaining('was applied') },
    })
    expect(await run(COUNT)).toEqual(['200'])
  })

  test('for a batch - it fails with one error, and no step is done', async () => {
    const { run, post } = httpStream(await serve(), await issue())
    await run('CREATE TABLE t (a)')
    const texts = ['BEGIN', 'INSERT INTO t VALUES (1)', `${rows(140)} SELECT ${ESCAPED} FROM n`, 'COMMIT']
    const steps = texts.map((sql, at) => ({
      stmt: { sql },
      ...(at > 0 && { condition: { type: 'ok', step: at - 1 } }),
    }))
    expect(await run({ type: 'batch', batch: { steps } }, COUNT)).toEqual(['RESPONSE_TOO_LARGE', '0'])
    const text = String((await post('/v3/cursor', { batch: { steps } })).bytes)
    expect(
      text
        .trim()
        .split('\n')
        .slice(1)
        .map((line) => JSON.parse(line).type),
    ).toEqual(['error'])
  })
})
