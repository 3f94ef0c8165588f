/** An app's worker, its one-off scripts, and its read-only folder. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hostedApp, soon, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const DATABASE = `
export async function execute(...all) {
  const response = await fetch(process.env.TURSO_DATABASE_URL + '/v2/pipeline', {
    method: 'POST',
    headers: { authorization: 'Bearer ' + process.env.TURSO_AUTH_TOKEN },
    body: JSON.stringify({ requests: [...all.map((sql) => ({ type: 'execute', stmt: { sql } })), { type: 'close' }] }),
  })
  const { error, response: last } = (await response.json()).results.at(-2)
  if (error) throw new Error(error.message)
  return last.result.rows.map((row) => row.map(({ value }) => value))
}`

/** Runs the SQL in its query string. */
const SERVER = `import { execute } from './database.mjs'
export default { fetch: async ({ url }) => Response.json(await execute(new URL(url).searchParams.get('q') ?? 'SELECT 1')) }`

async function app(size: number) {
  const cluster = await hostedApp(size)
  const write = (files: Record<string, string>, settings?: object) => {
    if (settings) writeProject(cluster.directory, { server: 'sql.mjs', ...settings })
    for (const [name, text] of Object.entries({ 'database.mjs': DATABASE, 'sql.mjs': SERVER, ...files }))
      writeFileSync(join(cluster.directory, name), text)
  }
  const query = async (sql: string) => {
    const node = cluster.nodes.find(({ running }) => running)
    return (await node.visit(`/api?q=${encodeURIComponent(sql)}`)).replace(/^200 /, '')
  }
  write({}, {})
  expect(await cluster.debros('deploy')).toContain('exit 0')
  return { ...cluster, write, query }
}

const workerOf = (version: number) => `import { setTimeout as sleep } from 'node:timers/promises'
import { execute } from './database.mjs'
const life = crypto.randomUUID()
let isStopping = false
process.on('SIGTERM', () => (isStopping = true))
while (!isStopping) {
  const [job] = await execute('SELECT id FROM jobs WHERE life IS NULL ORDER BY id LIMIT 1').catch(() => [])
  await sleep(50)
  if (job) await execute(\`UPDATE jobs SET life = '\${life}', version = ${version}, turns = turns + 1 WHERE id = \${job[0]}\`).catch(() => {})
}
console.log('version ${version} has finished its job')`

test(
  'worker - misses no job through a deployment, a crash and the loss of its node',
  WITH_PEBBLE,
  async () => {
    const { nodes, debros, write, query } = await app(3)
    const anyDebros = (line) => debros(line, { node: nodes.find(({ running }) => running) })
    await query('CREATE TABLE jobs (id INTEGER PRIMARY KEY, life, version, turns DEFAULT 0)')
    const enqueue = (count) =>
      query(
        `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count}) INSERT INTO jobs (life) SELECT NULL FROM n`,
      )
    const drained = () => soon(() => query('SELECT count(*) FROM jobs WHERE life IS NULL')).toBe('[["0"]]')
    await enqueue(250)
    write({ 'worker.mjs': workerOf(1) }, { worker: 'worker.mjs' })
    expect(await debros('deploy')).toMatch(/^exit 0.*Waiting for its worker.*Version 3 is live/s)
    write({ 'worker.mjs': workerOf(2) })
    expect(await debros('deploy')).toContain('Version 4 is live')
    expect(await debros('logs')).toContain('version 1 has finished its job')

    await enqueue(100)
    const [, id] = /The worker runs version 4 on (\w+)\./.exec(await debros('deploy list'))
    await nodes.find((node) => node.id === id).kill()
    await drained()
    expect(
      await query('SELECT count(*), max(turns), min(version), max(version), count(DISTINCT life) FROM jobs'),
    ).toBe('[["350","1","1","2","3"]]')
    // No two lives took turns.
    expect(
      await query('SELECT count(*) FROM jobs a JOIN jobs b ON b.id = a.id + 1 AND a.life <> b.life'),
    ).toBe('[["2"]]')

    write({ 'worker.mjs': "throw new Error('no queue')" })
    expect(await anyDebros('deploy')).toMatch(
      /^exit 1.*version 5 is live, but its worker has ended.*rollback/s,
    )
    expect(await anyDebros('deploy list')).toMatch(/degraded.*has a worker that has ended/s)
    for (const node of nodes.filter(({ running }) => running)) expect(await node.probe()).toBe('200 ready')
    expect(await anyDebros('deploy rollback')).toContain('exit 0')
    await enqueue(5)
    await drained()
  },
)

test('worker - may be all that an app has', WITH_PEBBLE, async () => {
  const { nodes, debros, write } = await app(1)
  write(
    {
      'worker.mjs':
        "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15000); console.log('working'); setInterval(() => {}, 1000)",
    },
    { server: undefined, files: undefined, worker: 'worker.mjs' },
  )
  expect(await debros('deploy')).toMatch(/^exit 0(?!.*GET)/s)
  // It may block for longer than its lock lasts.
  await soon(() => debros('logs')).toContain('working')
  expect(await debros('deploy list')).toMatch(/The worker runs version 3.*The app is healthy/s)
  expect(await nodes[0].probe()).toBe('200 ready')
})

test(
  'scripts - run once, with their own identity, and pass on their output and exit code',
  WITH_PEBBLE,
  async () => {
    const { nodes, debros, write, query } = await app(1)
    await query('CREATE TABLE parents (id INTEGER PRIMARY KEY)')
    await query('CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE)')
    const keysOff = `import { execute } from './database.mjs'
    await execute('PRAGMA foreign_keys = OFF')
    await execute('INSERT INTO parents VALUES (NULL)', 'INSERT INTO children SELECT max(id) FROM parents')`
    const child = `import { execFileSync } from 'node:child_process'
    console.log(execFileSync(${JSON.stringify(process.execPath)}, ['-p', 'require("fs").existsSync("/etc/passwd")']).toString().trim())`
    write(
      {
        'release.mjs': keysOff,
        'fix.mjs': `${keysOff}\n${child}
        for (let n = 0; n < 5000; n++) console.log(n)
        console.error('with', process.argv.slice(2), process.env.TOKEN); process.exitCode = 7`,
        'long.mjs': "console.log('x'.repeat(process.argv[2]))",
        'file.mjs':
          "import { DatabaseSync } from 'node:sqlite'; new DatabaseSync('new.db').exec('CREATE TABLE t (a)')",
        'hang.mjs': "console.log('begun'); setInterval(() => {}, 1000)",
      },
      { release: 'release.mjs', childProcesses: true },
    )
    expect(await debros('deploy')).toContain('exit 0')
    const output = await debros('deploy run fix.mjs a b')
    expect(output).toMatch(/^exit 7.*true\n0\n1\n.*\n4999\n.*with \[ 'a', 'b' \] \[secret\]/s)
    expect(output.match(/^\d+$/gm)).toHaveLength(5_000)
    expect(await query('SELECT count(*) FROM children')).toBe('[["2"]]')
    await query('DELETE FROM parents')
    expect(await query('SELECT count(*) FROM children')).toBe('[["0"]]')

    expect(/x{9,}/.exec(await debros('deploy run long.mjs 900000'))[0].length).toBe(900_000)
    expect(await debros('deploy run long.mjs 5000000')).toMatch(/^exit 4.*exceeds 2 MiB/s)
    expect(await debros('deploy run file.mjs')).toMatch(/^exit 1.*read-only/s)

    const hanging = debros('deploy run hang.mjs')
    await soon(() => debros('logs')).toContain('hang.mjs: begun')
    await nodes[0].kill()
    expect(await hanging).toMatch(/^exit 4.*outcome is unknown.*may have done/s)
    nodes[0].start()
    await soon(() => debros('deploy list')).toMatch(
      /hang.mjs .* running, or unknown\n(?:.*\n){3}fix.mjs .* exit code 7\n\n/,
    )
  },
)

test('read-only code - a write fails at once, and is explained', WITH_PEBBLE, async () => {
  const { nodes, debros, write } = await app(1)
  const deploy = (start: string, settings = {}) => {
    const server = `import fs from 'node:fs'; import os from 'node:os'; import { DatabaseSync } from 'node:sqlite'
      ${start}
      export function scheduled() {}
      export default { fetch({ url }) {
        const path = new URL(url).searchParams.get('path')?.replace('TMP', os.tmpdir()).replace('HOME', os.homedir())
        if (path?.endsWith('.db')) new DatabaseSync(path).exec('CREATE TABLE t (a)')
        else if (path) fs.writeFileSync(path, 'x')
        return new Response('written', { status: path ? 200 : Number(process.env.HOME_STATUS ?? 200) })
      } }`
    write(
      { 'files.mjs': server },
      { server: 'files.mjs', files: undefined, routes: ['/'], schedules: ['0 0 1 1 *'], ...settings },
    )
    return debros('deploy')
  }
  expect(await deploy("fs.mkdirSync('uploads', { recursive: true })")).toMatch(
    /^exit 1.*nothing was switched.*read-only.*"scratch"/s,
  )
  // SQLite bypasses Node's permissions, and root bypasses modes.
  expect(await deploy("new DatabaseSync('data.db').exec('CREATE TABLE t (a)')")).toMatch(
    /^exit 1.*nothing was switched.*read-only/s,
  )
  expect(
    await deploy("fs.mkdirSync('var/cache', { recursive: true })", { scratch: ['var/cache'] }),
  ).toContain('exit 0')
  const statusOf = async (path) => (await nodes[0].visit(`/?path=${path}`)).slice(0, 3)
  for (const path of ['var/cache/a', 'var/cache/a.db', 'TMP/a', 'node_modules/.cache/a'])
    expect(await statusOf(path), path).toBe('200')
  for (const path of ['a', 'late.db', 'var/a', 'files.mjs', 'HOME/a', 'HOME/late.db', '../a', 'var/cache-2'])
    expect(await statusOf(path), path).toBe('500')
  expect(await debros('logs')).toMatch(/debros: The code's folder is read-only/)
  expect(await debros('deploy secret set DATABASE_URL', { input: 'file:local.db' })).toMatch(
    /^exit 1.*does not last/s,
  )

  expect(await deploy('process.env.HOME_STATUS = 500')).toMatch(/^exit 1.*status 500.*keep data in a file/s)
  expect(await deploy('process.env.HOME_STATUS = 400')).toMatch(/^exit 1.*has status 400.*"health"/s)
  expect(await deploy('process.env.HOME_STATUS = 400', { files: 'public' })).toMatch(
    /^exit 1.*has status 400/s,
  )
  expect(await deploy('process.env.HOME_STATUS = 400', { health: '/' })).toContain('exit 0')
})
