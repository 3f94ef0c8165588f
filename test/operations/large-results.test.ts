/** Results and errors that would exhaust a node's memory, and reads that every thread must answer alike. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import { peakResidentMb } from '../processes/linux.ts'

const ROOT = join(import.meta.dirname, '../..')
const text = (length) => `printf('%.*c', ${length}, 'x')`
const numbers = (count) => `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})`

/** Nodes that believe that they have this much memory. In a cgroup, V8 limits each heap to half of it. */
function startWith(megabytes: number, options = {}) {
  const env = {
    NODE_OPTIONS: `--require "${ROOT}/test/release/memory/probe.cjs" --max-old-space-size=${megabytes / 2}`,
    PROBE_LIMIT_BYTES: `${megabytes * 2 ** 20}`,
    MALLOC_MMAP_THRESHOLD_: '262144',
  }
  return ProcessCluster.start({ env, flags: STEADY_LEADER, ...options })
}

function sender({ url }) {
  return async (statements, path = 'execute', query = '') => {
    const init = { method: 'POST', body: JSON.stringify([statements].flat()) }
    const response = await fetch(`${url}/db/${path}?timeout=120s${query}`, init)
    const body = await response.text()
    return body.startsWith('{"results":[{') ? JSON.parse(body).results : body
  }
}

test.each([
  { megabytes: 2048, messageLength: 100e6, rows: 3e6 },
  { megabytes: 512, messageLength: 1e6, rows: 5e5, valueSize: '1MiB' },
])(
  'three nodes with $megabytes MB survive huge errors and RETURNING',
  { timeout: 300_000 },
  async (sizes) => {
    const { megabytes, messageLength, rows, valueSize } = sizes
    await using cluster = await startWith(megabytes)
    const leader = await cluster.leader()
    const follower = cluster.nodes.find((node) => node !== leader)
    const send = sender(follower)
    await send([
      'CREATE TABLE loud (a)',
      `CREATE TRIGGER shout BEFORE INSERT ON loud BEGIN SELECT RAISE(ABORT, ${text(messageLength)}); END`,
      'CREATE TABLE t (v)',
      `${numbers(900)} INSERT INTO t SELECT 0 FROM n`,
    ])
    if (valueSize) {
      const args = ['namespace', 'limit', 'default', '--value-size', valueSize]
      execFileSync(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...args], {
        env: { BOOTSTRAP_PEERS: leader.clientAddress },
      })
    }

    const errors = await send(Array(25).fill('INSERT INTO loud VALUES (1)'))
    expect(errors).toHaveLength(25)
    expect(errors[0].error).toBe(`${'x'.repeat(4093)}...`)
    await send(
      `CREATE TABLE l (a); CREATE TRIGGER say BEFORE INSERT ON l BEGIN SELECT RAISE(ABORT, '${'é€'.repeat(2500)}'); END`,
    )
    await send(Array(34_000).fill('INSERT INTO l VALUES (1)'))
    expect(await send(`UPDATE t SET v = v + 1 RETURNING ${text(1e6)}`)).toMatchObject([
      { error: expect.stringMatching(/^the results .* nothing of the request was done/) },
    ])
    // Within the budget, but not within the memory of these nodes.
    const many = `${numbers(rows)} INSERT INTO many SELECT NULL FROM n RETURNING a`
    await send('CREATE TABLE many (a)')
    expect(await send(many)).toMatch(/was applied at log index \d+, but its results are too large/)
    expect(JSON.stringify(await send('SELECT a FROM many, t LIMIT 15e6', 'query', '&level=none'))).toMatch(
      valueSize ? /too many values|result too big/ : /too many values for this node's memory/,
    )

    expect(await send('UPDATE t SET v = v + 1')).toMatchObject([{ rows_affected: 900 }])
    await cluster.converged()
    for (const node of cluster.nodes) {
      const sql = 'SELECT sum(v), (SELECT count(*) FROM many) FROM t'
      expect(await sender(node)(sql, 'query', '&level=none')).toMatchObject([{ values: [[900, rows]] }])
      expect(peakResidentMb(node.pid)).toBeLessThan(megabytes)
    }
  },
)

test('reads see new statistics, a healthy full-text index, and whole values', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  const send = sender(cluster.nodes[0])
  const read = async (sql) => (await send(sql, 'query'))[0].values.flat()
  await send([
    'CREATE TABLE t (a, b); CREATE INDEX by_a ON t (a); CREATE INDEX by_b ON t (b)',
    `${numbers(1000)} INSERT INTO t SELECT i, 0 FROM n; ANALYZE`,
    'CREATE VIRTUAL TABLE words USING fts5(a)',
  ])
  // The second is too large for the main thread, so it runs in the pool.
  const plans = () =>
    Promise.all(
      ['', `/*${' '.repeat(10_000)}*/`].map(async (padding) =>
        String(await read(`EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 0 AND b = 0 ${padding}`)),
      ),
    )
  for (const plan of await plans()) expect(plan).toContain('by_a')
  await send(['UPDATE t SET a = b, b = a', 'ANALYZE'])
  for (const plan of await plans()) expect(plan).toContain('by_b')

  const CHECKS = ['PRAGMA integrity_check', 'SELECT * FROM pragma_quick_check', 'SELECT * FROM health']
  for (const check of CHECKS) {
    if (check.endsWith('health')) await send('CREATE VIEW health AS SELECT * FROM pragma_integrity_check')
    for (const padding of ['', `/*${' '.repeat(10_000)}*/`]) {
      await send("INSERT INTO words VALUES ('one')")
      await read(`SELECT count(*) FROM words('one') ${padding}`)
      await send("INSERT INTO words VALUES ('two')")
      expect(await read(`${check} ${padding}`), check).toEqual(['ok'])
    }
  }

  const svg = `SELECT length(geopoly_svg(geopoly_regular(0, 0, 1, 3), ${text(1e5)}, ${text(1e5)}))`
  expect((await read(svg))[0]).toBeGreaterThan(2e5)
})

test('a streamed row may be longer as JSON than any string', { timeout: 120_000 }, async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  const body = JSON.stringify(["SELECT printf('%.*c', 100000000, char(1))"])
  const response = await fetch(`${cluster.nodes[0].url}/db/query?stream`, { method: 'POST', body })
  let bytes = 0
  for await (const chunk of response.body) bytes += chunk.length
  expect(bytes).toBeGreaterThan(600e6)
})

test('a node with 2 GiB survives a series of libSQL results that are too large as JSON', {
  timeout: 120_000,
}, async () => {
  const gateway = `127.0.0.1:${(await freePorts(1))[0]}`
  await using cluster = await startWith(2048, {
    nodes: 1,
    flags: ['--gateway-require-auth=local', '--gateway-addr', gateway],
  })
  const [node] = cluster.nodes
  const escaped = "printf('%.*c', 1000000, char(1))"
  await sender(node)('CREATE TABLE t (a)')
  for (let i = 0; i < 4; i++) {
    for (const [sql, code] of [
      [`${numbers(100)} SELECT ${escaped} FROM n`, 'RESPONSE_TOO_LARGE'],
      [`${numbers(100)} INSERT INTO t SELECT i FROM n RETURNING ${escaped}`, 'REQUEST_ANSWER_LOST'],
    ]) {
      const init = {
        method: 'POST',
        body: JSON.stringify({ stmt: { sql } }),
        headers: { 'content-type': 'application/json' },
      }
      expect(await (await fetch(`http://${gateway}/v1/execute`, init)).json()).toMatchObject({ code })
    }
  }
  expect(peakResidentMb(node.pid)).toBeLessThan(1500)
})
