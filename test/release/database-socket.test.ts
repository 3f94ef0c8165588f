/** A deployed app cannot tell its database socket from HTTP. Needs `make binary` and a package registry. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildSync } from 'esbuild'
import fc from 'fast-check'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type WebServer, WebServers } from '../../bench/systems/web-servers.ts'
import { Project, sample } from '../conformance/libsql/harness.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ROOT } from '../samples/pages.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 })

let project: Project
let directory: string
let servers: WebServers
let nodes: Record<'leader' | 'follower', WebServer>

beforeAll(async () => {
  project = await Project.install()
  directory = await temporaryDirectory('database-socket')
  servers = new WebServers(directory, [join(ROOT, 'dist/binary/debros')])
  nodes = await servers.startCluster()
})

afterAll(async () => {
  await servers?.stop()
  await Promise.all([project?.remove(), removeDirectory(directory)])
})

/** Compiles the project's own files, and leaves its packages to be imported. */
async function deploy(entry: string, settings = {}) {
  const outfile = join(project.directory, 'server.mjs')
  const options = { bundle: true, format: 'esm', platform: 'node', packages: 'external' }
  buildSync({
    ...options,
    entryPoints: [join(project.directory, entry)],
    outfile,
    external: ['./node_modules/*'],
  })
  await servers.deploy(nodes.leader, project.directory, {
    server: 'server.mjs',
    routes: ['/'],
    health: false,
    ...settings,
  })
}

async function ask(path: string, body = {}, { port } = nodes.follower) {
  const response = await fetch(`http://localhost:${port}${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  })
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
  return await response.json()
}

const each = (sql) => ask('/each', { kind: 'execute', statements: [{ sql }] })
const logs = () => servers.debros(nodes.leader, project.directory, 'logs')
const list = () => servers.debros(nodes.leader, project.directory, 'deploy', 'list')

async function expectEqualErrors(sql: string, code: string) {
  const { hook, fetch, http } = await each(sql)
  expect([hook, fetch]).toEqual([http, http])
  expect(http.error).toContain(code)
}

const USERS = 'CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT, age INTEGER)'
const POSTS =
  'CREATE TABLE posts (id INTEGER PRIMARY KEY, author INTEGER NOT NULL REFERENCES users ON DELETE CASCADE, title TEXT)'

test("database socket - the conformance suite's programs pass as an app", async () => {
  const read = (name) => project.run(['cat', name])
  await project.run([process.execPath, 'node_modules/prisma/build/index.js', 'generate'], {
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
  })
  await project.write('raw-code.ts', sample('raw-code.ts'))
  const programs = {
    'libsql-client': '',
    'drizzle-app': `${USERS}; ${POSTS}; INSERT INTO users (name) VALUES ('Ada')`,
    'prisma-app': `${await read('prisma-1.sql')}${await read('prisma-2.sql')}; PRAGMA debros_extended_errors = ON`,
    'kysely-app': USERS.replace(', age INTEGER', ''),
    'better-auth-app': '',
  }
  const imports = Object.keys(programs).map((name) => `'/${name}': () => import('./${name}.ts')`)
  await project.write(
    'programs.ts',
    `import { createServer } from 'node:http'
    import { json } from 'node:stream/consumers'
    import { createClient } from '@libsql/client'
    const client = createClient({ url: process.env.DATABASE_URL })
    createServer(async (request, response) => {
      const { rows } = await client.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'")
      await client.migrate(rows.map(({ name }) => 'DROP TABLE "' + name + '"'))
      await client.execute('PRAGMA debros_extended_errors = OFF')
      await client.executeMultiple((await json(request)).setup)
      const error = await ({ ${imports.join()} })[request.url]().then(() => null, (error) => error.stack)
      response.end(JSON.stringify(error))
    }).listen(process.env.PORT)`,
  )
  await deploy('programs.ts')
  for (const [name, setup] of Object.entries(programs))
    expect(await ask(`/${name}`, { setup }).catch(async (error) => error + (await logs())), name).toBeNull()
  expect(await list()).toContain('Queries: @libsql/client over the socket\n')
})

const VALUE = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.oneof(fc.integer(), fc.double({ noNaN: true, noDefaultInfinity: true }), fc.string()),
  },
  { weight: 2, arbitrary: fc.constantFrom(null, 2 ** 53, 1e300, 'a\nb\0c', '\ud800', '😀', true, {}) },
  fc.constantFrom(
    ...['-0', 'NaN', 'Infinity'].map((of) => ({ as: 'number', of })),
    ...['1', '9223372036854775807', '9223372036854775808'].map((of) => ({ as: 'bigint', of })),
    ...[
      { as: 'bytes', of: 'a' },
      { as: 'date', of: 5 },
      { as: 'long', of: 1_100_000 },
    ],
  ),
)
const STATEMENT = fc.oneof(
  fc.record({
    sql: fc.constantFrom(
      'SELECT ?1 AS a, typeof(?1), ?2 AS a, CAST(?2 AS INTEGER), CAST(?1 AS REAL)',
      'INSERT INTO t (a, b) VALUES (?, ?) RETURNING *',
      'INSERT INTO t (id, c) VALUES (?, ?)',
      'UPDATE t SET a = ? WHERE id <> ?',
      'INSERT INTO child VALUES (?)',
    ),
    args: fc.oneof({ weight: 9, arbitrary: fc.tuple(VALUE, VALUE) }, fc.tuple(VALUE), fc.constant({ a: 1 })),
  }),
  fc.record({
    sql: fc.constantFrom(
      ...[
        'SELECT * FROM t',
        'SELECT * FROM t WHERE 0',
        'select "a", "no column" from t',
        'SELECT 1; SELECT 2',
        '',
      ],
      'SELECT 1 AS length, 2 AS "0", 3 AS __proto__, 4 AS toString, 5 AS "", 6 AS "9", 7 AS "1"',
      ...[
        "SELECT x'00ff', 1.0, -0.0",
        'SELECT 1e999, 1e20',
        'SELECT 9007199254740993',
        'SELECT -9007199254740991, -0.0, 2.0',
      ],
      ...[
        'SELECT last_insert_rowid(), changes()',
        'SELECT abs(-9223372036854775808)',
        'SELECT * FROM missing',
      ],
      ...[
        'DELETE FROM t',
        "INSERT INTO t (c) VALUES ('x')",
        'CREATE TABLE made (a)',
        'CREATE TEMP TABLE made (a)',
      ],
      ...['BEGIN', 'COMMIT', 'ROLLBACK', 'SAVEPOINT a', 'PRAGMA foreign_keys', 'ATTACH 1 AS a', 'SELEC'],
    ),
  }),
)
const CALL = fc.record({
  kind: fc.constantFrom(
    ...Array(6).fill('execute'),
    'two arguments',
    'batch',
    ...Array(4).fill('transaction'),
  ),
  statements: fc.array(
    fc.tuple(STATEMENT, fc.nat(5)).map(([one, n]) => ({ ...one, inBatch: n === 5 })),
    { minLength: 1, maxLength: 3 },
  ),
  mode: fc.constantFrom('write', 'deferred', 'read'),
  end: fc.constantFrom('commit', 'commit', 'rollback', 'close'),
})

test('database socket - generated calls have the same results as over HTTP', async () => {
  await deploy('differential.ts')
  const last = [
    { kind: 'close', statements: [] },
    { kind: 'execute', statements: [{ sql: 'SELECT 1' }] },
  ]
  for (const name of ['esm', 'cjs', 'web', 'prismas', 'kyselys'])
    for (const intMode of [undefined, 'bigint', 'string']) {
      // After the largest rowid, SQLite draws the next at random.
      const isRepeatable = (call) => !/\(id, c\)[^\]]*9223372036854775807/.test(JSON.stringify(call))
      const calls = [...fc.sample(CALL.filter(isRepeatable), 70), ...last]
      const outcomes = await ask('/compare', { name, intMode, calls })
      for (const [i, call] of calls.entries())
        for (const path of ['hook', 'fetch'])
          expect(outcomes[path][i], JSON.stringify({ name, intMode, path, call })).toEqual(outcomes.http[i])
    }
  expect(await list()).toMatch(/Queries: a bundled .*; @libsql\/client over the socket/)
})

test('database socket - a timeout is the same error', async () => {
  await using admin = await servers.admin()
  await admin.namespaces().limit('bench', { readTimeMs: 200, writeTimeMs: 200 })
  const endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
  await expectEqualErrors(`SELECT (${endless})`, 'SQL_TIMEOUT')
  await expectEqualErrors(`INSERT INTO t (a) ${endless}`, 'SQL_TIMEOUT')
  await admin.namespaces().limit('bench', { readTimeMs: null, writeTimeMs: null })
})

test('database socket - the transaction of a process that ends is rolled back', async () => {
  await ask('/begin', { sql: "INSERT INTO t (c) VALUES ('uncommitted')" })
  await ask('/exit').catch(() => {})
  await using admin = await servers.admin()
  // The write lease of a transaction that is merely idle would outlast this timeout.
  await admin.database().query("INSERT INTO t (c) VALUES ('uncommitted')", [], { timeoutMs: 3_000 })
})

test('database socket - 400 readers cause no election', async () => {
  const before = await servers.raftStatus()
  const load = {
    sql: 'SELECT count(*) FROM t WHERE id <> ?',
    count: 400,
  }
  const { acknowledged, errors } = await ask('/load', { ...load, ms: 8_000 }, nodes.leader)
  expect([errors, acknowledged.length > 400, (await servers.raftStatus()).term]).toEqual([
    [],
    true,
    before.term,
  ])
})

test('database socket - a burst of large reads succeeds', async () => {
  expect(await ask('/burst', { count: 64, chars: 12_000_000 })).toEqual([12_000_000])
})

test('database socket - an aborted BEGIN does not take the write lease later', async () => {
  expect((await ask('/abort')).error).toContain('TimeoutError')
  await using admin = await servers.admin()
  await admin.database().query('INSERT INTO aborted VALUES (2)', [], { timeoutMs: 3_000 })
})

test('database socket - a cache around fetch swallows no write', async () => {
  expect(await ask('/cached')).toEqual([true, 2])
})

test('database socket - can be turned off', async () => {
  await deploy('differential.ts', { databaseSocket: false })
  await expect(ask('/compare', { name: 'esm', calls: [] })).rejects.toThrow('hook takes another path')
  expect(await list()).toContain('Queries: over TCP')
  expect(await ask('/cached')).toEqual([true, 2])
  await deploy('differential.ts')
})

test.each(['SIGTERM', 'SIGKILL'])(
  'database socket - writes are applied once while a node gets %s',
  async (signal) => {
    const table = `during_${signal}`
    await each(`CREATE TABLE IF NOT EXISTS ${table} (n)`)
    const loading = ask('/load', { sql: `INSERT INTO ${table} VALUES (?)`, count: 9, ms: 6_000 })
    await sleep(1_500)
    // The app's own node stops, after its requests. Or the leader is killed.
    const role = signal === 'SIGTERM' ? 'follower' : 'leader'
    nodes[role] = await servers.restart(nodes[role], signal)
    const { acknowledged, errors } = await loading
    await using admin = await servers.admin()
    const stored = (await admin.database().query(`SELECT n FROM ${table}`)).rows.map(({ n }) => n)
    const unique = new Set(stored)
    expect([unique.size, acknowledged.filter((n) => !unique.has(n))]).toEqual([stored.length, []])
    if (!errors.includes('OUTCOME_UNKNOWN')) expect(stored.length).toBe(acknowledged.length)
  },
)

test('database socket - a revoked key is the same error, also for an open transaction', async () => {
  await using admin = await servers.admin()
  // In one request, because the node then starts another process with a new key.
  const asking = ask('/revoked')
  await expect.poll(async () => (await admin.database().query('SELECT * FROM waiting')).rows).toEqual([])
  for (const { id } of await admin.keys().list()) await admin.keys().revoke(id)
  const [{ hook, fetch, http }, commit] = await asking
  expect([hook, fetch]).toEqual([http, http])
  for (const { error } of [http, commit]) expect(error).toContain('AUTH_INVALID')
})
