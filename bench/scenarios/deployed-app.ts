/** What it costs to run a route in the cluster, instead of in a server of its own. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { deployKeyOf, operatorOf } from '../../src/deploy/format/keys.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, spawnTracked, temporaryDirectory } from '../../test/processes/children.ts'
import { HttpConnection } from '../load/http-connection.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'

const ROOT = join(import.meta.dirname, '../..')
const CLIENTS = 32
const TURNS = { warmUp: 15, measured: 10 }
const SECRET = 'the secret of this benchmark'
const APP = `import { Hono } from 'hono'
export default new Hono().get('/api/tasks/:id', async (c) =>
  c.json((await c.env.client.database().query('SELECT * FROM tasks WHERE id = ?', [c.req.param('id')])).rows))`

export const deployedApp: Scenario = {
  name: 'deployed-app',
  title: 'A deployed route against a server behind nginx',
  method: `One node, and a Hono route with one point read, over plain HTTP with ${CLIENTS} clients. The same bundle runs as a deployment, and as a Node server behind nginx with keep-alive. They take turns of one second, after ${TURNS.warmUp} turns of warm-up each. Needs nginx in PATH.`,
  systems: ['debros', 'against'],
  short: false,
  run,
}

type Rates = readonly [deployed: number, behindNginx: number]

async function run(bench: Bench): Promise<Findings> {
  execFileSync('nginx', ['-v'], { stdio: 'ignore' })
  await using stack = new AsyncDisposableStack()
  const builds: { name: string; measure: () => Promise<Rates>; turns: Rates[] }[] = []
  for (const [name, root] of bench.builds())
    builds.push({ name, measure: await startServers(root, stack), turns: [] })
  for (let turn = 0; turn < TURNS.warmUp + TURNS.measured; turn++)
    for (const { measure, turns } of builds) turns.push(await measure())
  const rowOf = (label: string, unit: string, of: (rates: Rates) => number): Row => {
    const samples = builds.map(({ name, turns }) => [name, turns.slice(TURNS.warmUp).map(of)])
    return { id: label, label, unit, better: 'higher', samples: Object.fromEntries(samples) }
  }
  const target = { of: 'debros', statistic: 'median', at: 'least', bound: 0.7 } as const
  const ratio = { ...rowOf('deployed / behind nginx', '', ([a, b]) => a / b), target }
  return { rows: [rowOf('deployed', '/s', ([a]) => a), rowOf('behind nginx', '/s', ([, b]) => b), ratio] }
}

/** Starts both servers on a node of the build in `root`. Returns a function that measures one turn. */
async function startServers(root: string, stack: AsyncDisposableStack): Promise<() => Promise<Rates>> {
  const program = join(root, 'dist/cli/main.js')
  const { buildSync } = await import('esbuild')
  const cwd = await temporaryDirectory('deployed-app')
  const write = (name: string, text: string): void => writeFileSync(join(cwd, name), text, { mode: 0o600 })
  const [http, raft, p2p, gateway, own, proxy] = await freePorts(6)
  const flags = [
    ...['--app', 'bench=http://localhost', '--gateway-addr', `127.0.0.1:${gateway}`],
    ...['--rqlite-http-port', `${http}`, '--rqlite-raft-port', `${raft}`],
    ...['--listen-address', `/ip4/127.0.0.1/tcp/${p2p}`, '--cluster-secret-file', 'secret'],
  ]
  write('secret', SECRET)
  write('debros.json', JSON.stringify({ namespace: 'bench', server: 'app.mjs' }))
  buildSync({
    stdin: { contents: APP, resolveDir: ROOT },
    bundle: true,
    format: 'esm',
    outfile: join(cwd, 'app.mjs'),
  })
  const config = { appName: 'bench', bootstrapPeers: [`127.0.0.1:${p2p}`] }
  write(
    'own.mjs',
    `import { serve } from '${import.meta.resolve('@hono/node-server')}'
    import { newClient } from '${LIBRARY}'
    import app from './app.mjs'
    const admin = newClient(${JSON.stringify({ ...config, credentials: operatorOf(SECRET) })})
    await admin.database().query("CREATE TABLE tasks (id INTEGER PRIMARY KEY, title); INSERT INTO tasks VALUES (1, 'Buy tea')")
    const client = newClient({ ...${JSON.stringify(config)}, apiKey: (await admin.keys().issue()).text })
    serve({ fetch: (request) => app.fetch(request, { client }), hostname: '127.0.0.1', port: ${own} })`,
  )
  write(
    'nginx.conf',
    `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; upstream app { server 127.0.0.1:${own}; keepalive ${CLIENTS}; }
      server { listen 127.0.0.1:${proxy};
        location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; } } }`,
  )
  const servers = [
    spawnTracked(process.execPath, [program, 'node', ...flags], { cwd, stdio: 'ignore' }),
    spawnTracked(process.execPath, ['own.mjs'], { cwd, stdio: 'inherit' }),
    spawnTracked('nginx', ['-p', cwd, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' }),
  ]
  stack.defer(async () => {
    await Promise.all(servers.map((server) => server.kill() && once(server, 'exit')))
    await removeDirectory(cwd)
  })
  const env = {
    DEBROS_URL: `http://localhost:${gateway}`,
    DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, 'bench', 1),
  }
  execFileSync(process.execPath, [program, 'deploy'], { cwd, env })
  await sleep(3_000)
  return async () => [await rateAt(gateway), await rateAt(proxy)]
}

async function rateAt(port: number | undefined): Promise<number> {
  const sinceMs = performance.now()
  let count = 0
  const client = async (): Promise<void> => {
    const connection = new HttpConnection(`127.0.0.1:${port}`)
    for (; performance.now() - sinceMs < 1_000; count++)
      await connection.send('GET /api/tasks/1 HTTP/1.1\r\nHost: localhost\r\n\r\n')
    connection.close()
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
  return (1_000 * count) / (performance.now() - sinceMs)
}
