/** What visitors get from an ordinary app: on debros, and on PostgreSQL behind nginx. */
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../../test/processes/children.ts'
import { HttpConnection } from '../load/http-connection.ts'
import { isSelected } from '../options.ts'
import { cpuTimesOf } from '../pages/cpu.ts'
import { postgresVersion, startNginx, startPostgres } from '../pages/postgres.ts'
import { projectFor } from '../pages/project.ts'
import { quantile } from '../report/statistics.ts'
import { commandOf, type WebServer, WebServers } from '../systems/web-servers.ts'
import type { Bench, Findings, Row, Scenario, SystemName } from '../types.ts'

export const pages: Scenario = {
  name: 'pages',
  title: 'Pages of a deployed app',
  method:
    "A server-rendered page with five indexed Drizzle queries in a row, over plain HTTP. The same code runs as a deployment with @libsql/client, and behind nginx with pg. Three nodes serve at a follower, beside PostgreSQL with a synchronous standby. A transaction reads a row and updates two. The systems take turns of one second, after a warm-up. Memory is the proportional set size (PSS) of the node and its app, or of PostgreSQL, nginx and the app, with all of their child processes. Needs PostgreSQL and nginx from Debian, and npm's registry.",
  systems: ['debros', 'against'],
  short: false,
  run,
}

interface Case {
  readonly id: string
  readonly label: string
  readonly clients: number
  readonly path?: string
  /** The share of requests that are transactions. */
  readonly writes?: number
  /** Where those are sent. @default `/toggle` */
  readonly writePath?: string
  /** Whether the clients are spread over apps on all three machines. */
  readonly isSpread?: boolean
  /** The least ratio to PostgreSQL. */
  readonly target?: number
  /** Seconds. More where a row is the first to use some code. */
  readonly warmUp: number
  readonly peer?: 'sqlite'
}

const MIXED = { label: 'Pages with 10 % transactions, 32 clients', clients: 32, writes: 0.1, warmUp: 15 }
const WRITES = { clients: 32, writes: 1, warmUp: 10 }
const SPREAD = { clients: 33, isSpread: true }
const SETUPS = {
  one: {
    label: 'One node',
    cases: [
      { id: 'pages-32', label: 'Pages, 32 clients', clients: 32, target: 1.1, warmUp: 20 },
      { id: 'pages-1', label: 'Pages, 1 client', clients: 1, target: 0.85, warmUp: 2 },
      {
        id: 'prepared',
        label: 'Pages, prepared statements, 32 clients',
        clients: 32,
        path: '/prepared',
        warmUp: 4,
      },
      { id: 'file', label: 'Pages, 32 clients, beside a local file', clients: 32, peer: 'sqlite', warmUp: 6 },
      { id: 'mixed', ...MIXED, target: 1 },
      { id: 'writes-32', label: 'Transactions, 32 clients', clients: 32, writes: 1, target: 0.7, warmUp: 15 },
      { id: 'writes-1', label: 'Transactions, 1 client', clients: 1, writes: 1, target: 0.3, warmUp: 2 },
      { id: 'hot', label: 'Transactions on one row, 32 clients', ...WRITES, writePath: '/hot' },
      { id: 'insert', label: 'A plain INSERT, 32 clients', ...WRITES, writePath: '/note' },
      { id: 'prisma', label: "Prisma's nested create, 32 clients", ...WRITES, writePath: '/order' },
    ],
  },
  next: {
    label: 'One node',
    cases: [{ id: 'pages-32', label: 'Pages in Next.js, 32 clients', clients: 32, target: 0.8, warmUp: 25 }],
  },
  three: {
    label: 'Three nodes',
    cases: [
      { id: 'pages-32', label: 'Pages, 32 clients', clients: 32, target: 1, warmUp: 20 },
      { id: 'pages-1', label: 'Pages, 1 client', clients: 1, target: 0.5, warmUp: 4 },
      { id: 'mixed', ...MIXED, target: 0.85 },
      { id: 'writes-32', label: 'Transactions, 32 clients', clients: 32, writes: 1, target: 0.6, warmUp: 15 },
      { id: 'writes-1', label: 'Transactions, 1 client', clients: 1, writes: 1, warmUp: 2 },
      {
        id: 'spread-writes',
        label: 'Transactions, apps on all, 33 clients',
        ...WRITES,
        ...SPREAD,
        target: 0.4,
      },
      {
        id: 'spread-mixed',
        ...MIXED,
        ...SPREAD,
        label: 'Pages with 10 % transactions, apps on all, 33 clients',
        target: 0.7,
      },
    ],
  },
} as const satisfies Record<string, { label: string; cases: readonly Case[] }>

type Setup = keyof typeof SETUPS

/** Where visitors connect, and the processes of that machine, without their children. */
interface Site {
  readonly port: number
  /** The ports of the other machines' apps. */
  readonly others?: readonly number[]
  readonly pids: readonly number[]
}

async function run(bench: Bench): Promise<Findings> {
  const findings = { rows: [] as Row[], peerVersions: { postgres: postgresVersion() } }
  for (const setup of Object.keys(SETUPS) as Setup[]) {
    const { label, cases } = SETUPS[setup]
    const wanted: Case[] = cases
      .map((one) => ({ ...one, id: `${setup}-${one.id}`, label: `${label}: ${one.label}` }))
      .filter(({ id }) => isSelected(bench.options, id))
    if (wanted.length === 0) continue
    await using stack = new AsyncDisposableStack()
    const sites = await startSites(bench, setup, stack)
    for (const one of wanted) findings.rows.push(await measure(bench, one, sites))
  }
  if (isSelected(bench.options, 'threads')) findings.rows.push(...(await measureThreads(bench)))
  return findings
}

/** The node's CPU time for a page, with I/O workers as a share of that without them. */
async function measureThreads(bench: Bench): Promise<Row[]> {
  bench.note('I/O workers')
  await using stack = new AsyncDisposableStack()
  const [one] = SETUPS.one.cases
  const sites: Site[] = []
  for (const threads of ['0', '2']) {
    const directory = stack.adopt(await temporaryDirectory('pages'), removeDirectory)
    const servers = new WebServers(directory, undefined, { DEBROS_HTTP_THREADS: threads })
    stack.defer(() => servers.stop())
    const { leader } = await servers.startCluster(1)
    await servers.deploy(leader, await projectFor('libsql'), { server: 'server.js', routes: ['/'] })
    const site = { port: (await fill(leader)).port, pids: [leader.pid] }
    await turn(site, one, 2 * one.warmUp)
    sites.push(site)
  }
  const costOf = async (site: Site) => {
    const [pid = 0] = site.pids
    const before = cpuTimesOf(pid)
    const { rate, requests } = await turn(site, one, 3)
    const { main, all } = cpuTimesOf(pid)
    return { main: (main - before.main) / requests, all: (all - before.all) / requests, rate }
  }
  const ratios = { main: [] as number[], all: [] as number[], rate: [] as number[] }
  for (let round = 0; round < 2 * bench.options.pairs + 1; round++) {
    const [alone, helped] = [await costOf(sites[0] as Site), await costOf(sites[1] as Site)]
    for (const field of ['main', 'all', 'rate'] as const) ratios[field].push(helped[field] / alone[field])
  }
  const labels = { main: "the main thread's CPU time", all: "the node's CPU time", rate: 'the rate' }
  return (['main', 'all', 'rate'] as const).map((field) => ({
    id: `threads-${field}`,
    label: `One node: Pages, two I/O workers against none: ${labels[field]}`,
    unit: '',
    better: field === 'rate' ? 'higher' : 'lower',
    samples: { debros: ratios[field] },
  }))
}

async function startSites(bench: Bench, setup: Setup, stack: AsyncDisposableStack) {
  const [libsql, pg] = [await projectFor('libsql'), await projectFor('postgres')]
  const directory = await temporaryDirectory('pages')
  stack.defer(() => removeDirectory(directory))
  const sites = new Map<SystemName, Site>()
  const serversIn = (name: string, root?: string): WebServers => {
    mkdirSync(join(directory, name))
    return stack.adopt(new WebServers(join(directory, name), root ? commandOf(root) : undefined), (servers) =>
      servers.stop(),
    )
  }
  for (const [name, root] of bench.builds()) {
    const servers = serversIn(name, root)
    const { leader, follower, all } = await servers.startCluster(setup === 'three' ? 3 : 1)
    await servers.deploy(leader, libsql, { server: 'server.js', routes: ['/'] })
    await fill(leader)
    const next = { server: '.next/standalone', entry: 'server.js', health: '/page' }
    if (setup === 'next') await servers.deploy(leader, libsql, next)
    sites.set(name, {
      port: follower.port,
      others: all.slice(0, -1).map(({ port }) => port),
      pids: [follower.pid],
    })
  }
  const own = serversIn('own')
  const startApp = async (entry: string, url: string): Promise<WebServer> => {
    const [port = 0] = await freePorts(1)
    const env = { NODE_ENV: 'production', HOSTNAME: '127.0.0.1', PORT: `${port}`, DATABASE_URL: url }
    return await own.start({ port }, process.execPath, [entry], env)
  }
  const behindNginx = async (app: WebServer, ...pids: number[]): Promise<Site> => {
    const { port, pid } = await startNginx(own, directory, app)
    return { port, pids: [pid, app.pid, ...pids] }
  }
  const { url, pid } = await startPostgres(directory, stack, { hasStandby: setup === 'three' })
  const hono = await fill(await startApp(join(pg, 'server.js'), url))
  const app = setup === 'next' ? await startApp(join(pg, '.next/standalone/server.js'), url) : hono
  const others: number[] = []
  while (setup === 'three' && others.length < 2)
    others.push((await behindNginx(await startApp(join(pg, 'server.js'), url))).port)
  sites.set('postgres', { ...(await behindNginx(app, pid)), others })
  if (setup === 'one')
    sites.set(
      'sqlite',
      await behindNginx(await fill(await startApp(join(libsql, 'server.js'), 'file:app.db'))),
    )
  return sites
}

async function fill(server: WebServer): Promise<WebServer> {
  const connection = new HttpConnection(`127.0.0.1:${server.port}`)
  await connection.post('/setup', '').finally(() => connection.close())
  return server
}

async function measure(bench: Bench, one: Case, all: ReadonlyMap<SystemName, Site>): Promise<Row> {
  const { id, label, target, warmUp, peer = 'postgres' } = one
  bench.note(label)
  const sites = [...all].filter(([name]) => name === peer || (name !== 'postgres' && name !== 'sqlite'))
  for (const [, site] of sites) await turn(site, one, warmUp)
  const turns = sites.map((): Awaited<ReturnType<typeof turn>>[] => [])
  for (let round = 0; round < 2 * bench.options.pairs + 1; round++) {
    const order = [...sites.entries()]
    for (const [i, [, site]] of round % 2 === 0 ? order : order.reverse()) {
      bench.signal.throwIfAborted()
      turns[i]?.push(await turn(site, one, 1))
    }
  }
  const samplesOf = (field: 'rate' | 'p99' | 'memoryMb'): Row['samples'] =>
    Object.fromEntries(sites.map(([name], i) => [name, turns[i]?.map((sample) => sample[field])]))
  return {
    ...{ id, label, unit: '/s', better: 'higher' },
    ...{ samples: samplesOf('rate'), p99: samplesOf('p99'), memory: samplesOf('memoryMb') },
    ...(target && { target: { of: ['postgres'], statistic: 'median', at: 'least', bound: target } }),
  }
}

/** Rejects if any request fails. */
async function turn({ port, others = [], pids }: Site, one: Case, seconds: number) {
  const { clients, path = '/page', writes = 0, writePath = '/toggle', isSpread } = one
  const ports = isSpread ? [port, ...others] : [port]
  const sinceMs = performance.now()
  const latencies: number[] = []
  const client = async (_: unknown, i: number): Promise<void> => {
    const connection = new HttpConnection(`127.0.0.1:${ports[i % ports.length]}`)
    for (let nowMs = performance.now(); nowMs - sinceMs < 1_000 * seconds; nowMs = performance.now()) {
      await (Math.random() < writes
        ? connection.post(writePath, '')
        : connection.send(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`))
      latencies.push(performance.now() - nowMs)
    }
    connection.close()
  }
  await Promise.all(Array.from({ length: clients }, client))
  const rate = (1_000 * latencies.length) / (performance.now() - sinceMs)
  return {
    rate,
    requests: latencies.length,
    p99: quantile(latencies, 0.99),
    memoryMb: pids.reduce((sum, pid) => sum + memoryMbOf(pid), 0),
  }
}

/** With its children. Shared pages are divided among their users, or PostgreSQL's buffers would count many times. */
function memoryMbOf(pid: number): number {
  try {
    const own = Number(/^Pss: +(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) / 1024
    const children = readdirSync('/proc').filter((name) => parentOf(name) === pid)
    return children.reduce((sum, child) => sum + memoryMbOf(Number(child)), own)
  } catch {
    return 0 // it has just ended
  }
}

function parentOf(name: string): number | undefined {
  try {
    return Number(/\) \S (\d+)/.exec(readFileSync(`/proc/${name}/stat`, 'utf8'))?.[1])
  } catch {
    return undefined
  }
}
