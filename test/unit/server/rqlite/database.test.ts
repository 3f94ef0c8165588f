import { describe, expect, test } from 'vitest'
import { DebrosError, silentLogger } from '../../../../src/base/index.ts'
import { rowsResult, statusOf, writeResult } from './fake-node.ts'
import { serve } from './serve.ts'

const FIONA = rowsResult(['id', 'name'], ['integer', 'text'], [[1, 'fiona']])
const FIONA_TEXT = '{"columns":["id","name"],"types":["integer","text"],"values":[[1,"fiona"]]}'

describe('overload', () => {
  test.each([
    ['/db/execute', 'write'],
    ['/db/query', 'read'],
    ['/db/request', 'write'],
  ])('%s - is refused before its body is read', async (path, kind) => {
    const { ask, node } = await serve()
    node.admit = (asked) => {
      if (asked === kind) throw new DebrosError('RAFT_BUSY', 'try again shortly', { retryable: true })
    }
    const answer = await ask('POST', path, { body: 'not JSON' })
    expect([answer.status, answer.headers['retry-after']]).toEqual([503, '1'])
    expect(answer.body).toBe('try again shortly\n')
  })

  test('queued writes - have their own queue', async () => {
    const { ask, node } = await serve()
    node.admit = () => {
      throw new DebrosError('RAFT_BUSY', 'try again shortly', { retryable: true })
    }
    const answer = await ask('POST', '/db/execute?queue', { body: '["INSERT INTO t VALUES (1)"]' })
    expect(answer.status).toBe(200)
  })
})

describe('requests', () => {
  // Rows 7 and 8 of the checklist.
  test.each([
    ['no Content-Type', undefined],
    ['JSON', 'application/json'],
    ['a form', 'application/x-www-form-urlencoded'],
    ['nonsense', 'nonsense'],
    ['empty', ''],
  ])('JSON body - with %s as Content-Type', async (_, contentType) => {
    const { ask, node } = await serve()
    node.answers(writeResult(1, 1))
    const answer = await ask('POST', '/db/execute', {
      body: '["INSERT INTO foo(name) VALUES(\\"fiona\\")", ["INSERT INTO foo VALUES(?)", 1]]',
      ...(contentType !== undefined && { headers: { 'content-type': contentType } }),
    })
    expect([answer.status, answer.body]).toEqual([
      200,
      '{"results":[{"last_insert_id":1,"rows_affected":1}]}',
    ])
    expect(node.calls[0]?.statements).toEqual([
      { sql: 'INSERT INTO foo(name) VALUES("fiona")', positional: [], named: {} },
      { sql: 'INSERT INTO foo VALUES(?)', positional: [1], named: {} },
    ])
  })

  test.each(['text/plain', 'text/plain; charset=utf-8', 'text/plainx'])(
    'text body - %s is one statement, wherever statements are accepted',
    async (type) => {
      const { ask, node } = await serve()
      for (const path of ['/db/execute', '/db/query', '/db/request']) {
        await ask('POST', path, { body: 'SELECT "é"; --[]', headers: { 'content-type': type } })
      }
      expect(node.calls.map(({ method, statements }) => [method, statements.map(({ sql }) => sql)])).toEqual([
        ['execute', ['SELECT "é"; --[]']],
        ['query', ['SELECT "é"; --[]']],
        ['request', ['SELECT "é"; --[]']],
      ])
    },
  )

  test('text body - must not be empty', async () => {
    const { ask, node } = await serve()
    const headers = { 'content-type': 'text/plain' }
    expect((await ask('POST', '/db/execute', { body: '', headers })).body).toBe('no statements\n')
    expect(node.calls).toEqual([])
  })

  test('text body - in UTF-8 is read so, whatever charset it declares', async () => {
    const { ask, node } = await serve()
    const headers = { 'content-type': 'text/plain; charset=iso-8859-1' }
    await ask('POST', '/db/execute', { body: "SELECT 'é'", headers })
    expect(node.calls[0].statements[0].sql).toBe("SELECT 'é'")
  })

  // fetch(url, { method: 'POST', body: JSON.stringify(...) }) sends this type.
  test.each(['["SELECT 1", ["SELECT ?", 2]]', '\n [["SELECT 1"],["SELECT ?",2]]'])(
    'text body - %j is still JSON',
    async (body) => {
      const { ask, node } = await serve()
      const headers = { 'content-type': 'text/plain;charset=UTF-8' }
      for (const path of ['execute', 'query', 'request']) await ask('POST', `/db/${path}`, { body, headers })
      await ask('POST', '/db/execute?queue', { body, headers })
      expect([...node.calls, ...node.queued].map(({ statements }) => statements)).toEqual(
        Array(4).fill([
          { sql: 'SELECT 1', positional: [], named: {} },
          { sql: 'SELECT ?', positional: [2], named: {} },
        ]),
      )
      const wrong = await ask('POST', '/db/execute', { body: '{"q": "SELECT 1"}', headers })
      expect([wrong.status, wrong.body]).toEqual([400, 'invalid request: expected an array of statements\n'])
    },
  )

  test.each([
    ['', 'invalid JSON body: it is empty'],
    ['["SELECT 1"', 'invalid JSON body: line 1, column 12: expected "," or "]", but it ends there'],
    ['[]', 'no statements'],
    ['{}', 'invalid request: expected an array of statements'],
    ['[["S", [256]]]', 'unsupported type: array of anything but integers from 0 to 255 (statement 1)'],
  ])('errors - %s is a 400', async (body, message) => {
    const { ask, node } = await serve()
    for (const path of ['/db/execute', '/db/query', '/db/request']) {
      const answer = await ask('POST', path, { body })
      expect([answer.status, answer.body]).toEqual([400, `${message}\n`])
    }
    expect(node.calls).toEqual([])
  })

  test('GET - takes the statement from q, and does nothing without one', async () => {
    const { ask, node } = await serve()
    node.answers(FIONA)
    expect((await ask('GET', '/db/query?q=SELECT+*%20FROM+foo')).body).toBe(`{"results":[${FIONA_TEXT}]}`)
    expect(node.calls[0]?.statements).toEqual([{ sql: 'SELECT * FROM foo', positional: [], named: {} }])
    expect((await ask('GET', '/db/query')).body).toBe('{"results":[]}')
    expect(node.calls).toHaveLength(1)
  })

  // Row 30 of the checklist.
  test('empty statements - are skipped, blank ones are not', async () => {
    const { post, node } = await serve()
    node.answers({ kind: 'empty', time: 0 })
    expect((await post('/db/execute', ['', [''], ' '])).body).toBe('{"results":[{}]}')
    expect(node.calls[0]?.statements.map(({ sql }) => sql)).toEqual([' '])
    const nothing = await post('/db/execute', ['', ''])
    expect([nothing.status, nothing.body]).toEqual([200, '{"results":[]}'])
    expect(node.calls).toHaveLength(1)
  })

  test('options - reach the services', async () => {
    const { post, node } = await serve()
    await post('/db/execute?transaction&timeout=2s&level=strong', ['a'])
    await post('/db/query?level=NONE&freshness=5s&freshness_strict&linearizable_timeout=3s', ['b'])
    await post('/db/request?level=strong&transaction=false', ['c'])
    expect(node.calls.map(({ method, options }) => [method, options])).toEqual([
      ['execute', expect.objectContaining({ transaction: true, timeoutMs: 2_000 })],
      [
        'query',
        expect.objectContaining({
          level: 'none',
          transaction: false,
          freshnessMs: 5_000,
          freshnessStrict: true,
          linearizableTimeoutMs: 3_000,
          timeoutMs: 30_000,
        }),
      ],
      ['request', expect.objectContaining({ level: 'strong', transaction: true, freshnessMs: 0 })],
    ])
  })

  test('forms - associative, blob_array, timings, raft_index and pretty', async () => {
    const { post, node } = await serve()
    node.answer = () =>
      node.response([rowsResult(['b'], ['blob'], [[new Uint8Array([1, 2])]])], { raftIndex: 7 })
    const text = async (query: string) => (await post(`/db/query?${query}`, ['x'])).body
    expect(await text('associative')).toBe('{"results":[{"types":{"b":"blob"},"rows":[{"b":"AQI="}]}]}')
    expect(await text('blob_array')).toBe(
      '{"results":[{"columns":["b"],"types":["blob"],"values":[[[1,2]]]}]}',
    )
    expect(await text('raft_index')).toMatch(/,"raft_index":7}$/)
    expect(await text('timings&raft_index')).toMatch(
      /^{"results":\[{"columns":\["b"\],"types":\["blob"\],"values":\[\["AQI="\]\],"time":0.25}\],"time":[0-9.e-]+,"raft_index":7}$/,
    )
    expect(await text('pretty')).toBe(
      JSON.stringify({ results: [{ columns: ['b'], types: ['blob'], values: [['AQI=']] }] }, undefined, 4),
    )
  })

  test('db_timeout and qualify_columns - reach the services', async () => {
    const { post, node } = await serve()
    await post('/db/execute?db_timeout=1.5ms', ['a'])
    await post('/db/query?db_timeout=2s&qualify_columns', ['b'])
    await post('/db/request?db_timeout=0&qualify_columns=false', ['c'])
    await post('/db/request?db_timeout=-1s', ['d'])
    expect(node.calls.map(({ options }) => [options.executionTimeoutMs, options.qualifyColumns])).toEqual([
      [1.5, undefined],
      [2_000, true],
      [0, true],
      [0, false],
    ])
  })

  test('db_timeout - one that expires too early is a top-level error', async () => {
    const { post, node } = await serve()
    node.fails(new DebrosError('SQL_TIMEOUT', 'too late'))
    const answer = await post('/db/query?db_timeout=1ns', ['a'])
    expect([answer.status, answer.body]).toEqual([200, '{"results":[],"error":"context deadline exceeded"}'])
  })

  // rqlite answers 200. Clients that try another node after a 503 would then stay with one that cannot serve them.
  test.each(['execute', 'execute?queue', 'query', 'request', 'sql'])(
    'before the node is open - /db/%s is a 503 that says so',
    async (path) => {
      const { post } = await serve({ open: false })
      const answer = await post(`/db/${path}`, ['x'])
      expect([answer.status, answer.body]).toEqual([503, 'store not open\n'])
      expect(answer.headers['retry-after']).toBe('1')
      expect(answer.headers).not.toHaveProperty('x-rqlite-served-by')
    },
  )
})

describe('failures', () => {
  const document = (message: string) => `{"results":[],"error":"${message}"}`
  const unknown = { outcome: 'unknown' } as const

  test.each([
    ['RAFT_LEADERSHIP_LOST', 'unknown', 'unknown'],
    ['CALL_TIMEOUT', 'unknown', 'unknown'],
    ['REQUEST_ANSWER_LOST', 'applied', 'applied'],
    ['SQL_REFUSED', 'not-applied', 'unknown'],
    ['SQL_SCRATCH_FAILED', 'not-applied', 'unknown'],
  ] as const)('%s - a header tells the outcome, also to a web page', async (code, outcome, underOwnId) => {
    const { ask, node } = await serve()
    node.fails(new DebrosError(code, 'x', { outcome }))
    for (const path of ['/db/execute', '/db/request']) {
      for (const [own, expected] of [
        [{}, outcome],
        [{ 'idempotency-key': 'mine' }, underOwnId],
      ] as const) {
        const headers = { 'content-type': 'application/json', ...own }
        expect((await ask('POST', path, { body: '["x"]', headers })).headers).toMatchObject({
          'x-debros-outcome': expected,
          'access-control-expose-headers': 'x-debros-outcome',
        })
      }
    }
  })

  // Row 50 of the checklist and similar ones: the answers to a write and a read.
  const noLeader: [number, string] = [503, 'leader not found\n']
  const retryable = { retryable: true } as const
  test.each<[string, Error, [number, string], [number, string]]>([
    ['no leader', new DebrosError('RAFT_NO_LEADER', 'x', retryable), noLeader, noLeader],
    ['leader changed', new DebrosError('RAFT_NOT_LEADER', 'x', retryable), noLeader, noLeader],
    [
      'leadership lost',
      new DebrosError('RAFT_LEADERSHIP_LOST', 'x', unknown),
      [200, document('leadership lost while committing log')],
      noLeader,
    ],
    ['leadership lost before proposing', new DebrosError('RAFT_LEADERSHIP_LOST', 'x'), noLeader, noLeader],
    [
      'leadership being handed over',
      new DebrosError('RAFT_TRANSFERRING', 'x', retryable),
      [503, 'leadership transfer in progress\n'],
      [503, 'leadership transfer in progress\n'],
    ],
    ['busy', new DebrosError('RAFT_BUSY', 'full', retryable), [503, 'full\n'], [503, 'full\n']],
    ['timeout', new DebrosError('CALL_TIMEOUT', 'late', unknown), [200, document('late')], [503, 'late\n']],
    ['timeout before sending', new DebrosError('CALL_TIMEOUT', 'late'), [503, 'late\n'], [503, 'late\n']],
    [
      'lost answer',
      new DebrosError('PEER_CALL_LOST', 'reset', unknown),
      [200, document('reset')],
      [503, 'reset\n'],
    ],
    ['unreachable', new DebrosError('PEER_UNREACHABLE', 'refused'), [503, 'refused\n'], [503, 'refused\n']],
    ['stopping', new DebrosError('NODE_STOPPED', 'bye', retryable), [503, 'bye\n'], [503, 'bye\n']],
    [
      'stale read',
      new DebrosError('SQL_STALE_READ', 'x'),
      [200, document('stale read')],
      [200, document('stale read')],
    ],
    [
      'pragma',
      new DebrosError('SQL_DISALLOWED_PRAGMA', 'x'),
      [200, document('disallowed pragma')],
      [200, document('disallowed pragma')],
    ],
    ['too large', new DebrosError('SQL_TOO_LARGE', 'over'), [413, 'over\n'], [413, 'over\n']],
    [
      'too large for the log',
      new DebrosError('RAFT_ENTRY_TOO_LARGE', 'over'),
      [413, 'over\n'],
      [413, 'over\n'],
    ],
    ['bad namespace', new DebrosError('NAMESPACE_INVALID', 'no'), [400, 'no\n'], [400, 'no\n']],
    ['something else', new DebrosError('SQL_SCRATCH_FAILED', 'gone'), [500, 'gone\n'], [500, 'gone\n']],
    [
      'something else that passes',
      new DebrosError('SQL_BUSY', 'soon', retryable),
      [503, 'soon\n'],
      [503, 'soon\n'],
    ],
    [
      'an engine that is gone, on this node',
      new DebrosError('SQL_ENGINE_FAILED', 'gone', unknown),
      [200, document('gone')],
      [503, 'gone\n'],
    ],
    ['a node that never was there', new DebrosError('NODE_NOT_STARTED', 'x'), [503, 'x\n'], [503, 'x\n']],
    [
      'something else with an unknown outcome',
      new DebrosError('RPC_INTERNAL', 'oops', unknown),
      [200, document('oops')],
      [500, 'oops\n'],
    ],
    ['a bug', new TypeError('secret detail'), [500, 'internal error\n'], [500, 'internal error\n']],
  ])('%s', async (_, error, write, read) => {
    const { post, node } = await serve()
    node.fails(error)
    for (const [path, [status, body]] of [
      ['/db/execute', write],
      ['/db/request', write],
      ['/db/query', read],
    ] as const) {
      const answer = await post(path, ['x'])
      expect([path, answer.status, answer.body]).toEqual([path, status, body])
      expect(answer.headers).not.toHaveProperty('x-rqlite-served-by')
      expect(answer.headers['retry-after']).toBe(status === 503 ? '1' : undefined)
    }
  })
})

describe('bugs', () => {
  test('are logged with their error, and answered without it', async () => {
    const errors: object[] = []
    const { post, node } = await serve({
      logger: { ...silentLogger, error: (fields) => void errors.push(fields) },
    })
    const error = new TypeError('secret detail')
    node.fails(error)
    expect(await post('/db/execute?q=x', ['x'])).toMatchObject({ status: 500, body: 'internal error\n' })
    expect(errors).toEqual([{ error, path: '/db/execute' }])
  })
})

describe('redirect', () => {
  const follower = async () => {
    const served = await serve()
    served.node.leader = { id: 'node2', address: '127.0.0.1:7002' }
    return served
  }

  // Row 57 of the checklist.
  test.each(['/db/execute', '/db/query', '/db/request'])(
    '%s - a follower sends the caller to the leader',
    async (path) => {
      const { post, node } = await follower()
      const answer = await post(`${path}?redirect&level=strong&q=a%20b`, ['nonsense'])
      expect([answer.status, answer.body]).toEqual([301, ''])
      expect(answer.headers.location).toBe(`http://10.0.0.2:5001${path}?redirect&level=strong&q=a%20b`)
      expect(node.calls).toEqual([])
    },
  )

  test('the body is checked first', async () => {
    const { post } = await follower()
    expect((await post('/db/execute?redirect', [])).status).toBe(400)
  })

  test('the leader answers itself', async () => {
    const { post } = await serve()
    expect((await post('/db/execute?redirect', ['x'])).status).toBe(200)
  })

  test('without the parameter the service forwards', async () => {
    const { post, node } = await follower()
    expect((await post('/db/execute', ['x'])).status).toBe(200)
    expect(node.calls).toHaveLength(1)
  })

  test('requests answered locally are not redirected', async () => {
    const { post, node } = await follower()
    expect((await post('/db/query?redirect&level=none', ['x'])).status).toBe(200)
    expect((await post('/db/query?redirect&level=auto', ['x'])).status).toBe(301)
    const { raft, ...status } = statusOf(node)
    node.status = async () => ({ ...status, raft: { ...raft, voter: false } })
    expect((await post('/db/query?redirect&level=auto', ['x'])).status).toBe(200)
    expect((await post('/db/execute?redirect&level=none', ['x'])).status).toBe(301)
  })

  test.each([
    ['no leader', (node: { leader: unknown }) => Object.assign(node, { leader: undefined }), 503],
    [
      'a leader without HTTP',
      (node: object) => Object.assign(node, { leaderApi: async () => undefined }),
      503,
    ],
    [
      'a leader that does not answer',
      (node: object) =>
        Object.assign(node, { leaderApi: () => Promise.reject(new DebrosError('RAFT_NO_LEADER', 'x')) }),
      503,
    ],
  ])('%s - is a 503', async (_, change, status) => {
    const { post, node } = await follower()
    change(node)
    const answer = await post('/db/execute?redirect', ['x'])
    expect([answer.status, answer.body]).toEqual([status, 'leader not found\n'])
  })
})

test('Idempotency-Key - names the write for the node; a request without one has no name', async () => {
  const { ask, post, node } = await serve()
  const body = JSON.stringify(['INSERT INTO t VALUES (1)'])
  await ask('POST', '/db/execute', { body, headers: { 'idempotency-key': 'order-7' } })
  await ask('POST', '/db/request', { body, headers: { 'idempotency-key': 'order-8' } })
  await post('/db/execute', ['INSERT INTO t VALUES (1)'])
  expect(node.calls.map(({ options }) => options.requestId)).toEqual(['order-7', 'order-8', undefined])
})

describe('large bodies', () => {
  test('are read as small ones are', async () => {
    const { post, ask, node } = await serve()
    const text = 'x'.repeat(400_000)
    expect((await post('/db/execute', [['INSERT ?', text, 1, [1, 2]], 'b'])).status).toBe(200)
    expect(node.calls[0]?.statements).toEqual([
      { sql: 'INSERT ?', positional: [text, 1, new Uint8Array([1, 2])], named: {} },
      { sql: 'b', positional: [], named: {} },
    ])
    const truncated = await ask('POST', '/db/query', { body: `["${text}` })
    expect([truncated.status, truncated.body]).toEqual([
      400,
      'invalid JSON body: line 1, column 2: expected a text that ends with a double quote\n',
    ])
  })

  test('hold 20,000 statements and 20 MB, as rqlite takes', async () => {
    const { post, node } = await serve()
    const text = 'é'.repeat(500)
    const statements = Array.from({ length: 20_000 }, (_, i) => [
      'INSERT INTO t VALUES(?, ?, ?)',
      i,
      null,
      text,
    ])
    expect((await post('/db/execute', statements)).status).toBe(200)
    expect(node.calls[0]?.statements).toHaveLength(20_000)
    expect(node.calls[0]?.statements.at(-1)?.positional).toEqual([19_999, null, text])
  })

  test('are limited in their number of statements', async () => {
    const { post, node } = await serve()
    const answer = await post('/db/execute', Array(50_001).fill('SELECT 1'))
    expect([answer.status, answer.body]).toEqual([
      413,
      'the statements of one request exceed the limit of 50000\n',
    ])
    expect(node.calls).toEqual([])
  })
})
