/** What an app's files and pages cost, beside Caddy. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { finished } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { removeDirectory, temporaryDirectory } from '../../test/processes/children.ts'
import { residentMb } from '../../test/processes/linux.ts'
import { buildApp, createApp } from '../../test/release/framework-apps.ts'
import { cpuSecondsOf } from '../cpu.ts'
import { HttpConnection } from '../load/http-connection.ts'
import { isSelected } from '../options.ts'
import { type WebServer, WebServers } from '../systems/web-servers.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'

const CLIENTS = 32
const PAUSED = 600
const LARGE_MIB = 48

export const webServer: Scenario = {
  name: 'web-server',
  title: "An app's files and pages, beside Caddy",
  method: `The leader of three nodes and Caddy take turns with ${CLIENTS} clients, over plain HTTP/1.1 without compression. The files have 10 KiB and ${LARGE_MIB} MiB. Paused downloads go to a restarted follower, after one whole download. The SvelteKit page reads through Drizzle, from the same node in both cases. Needs Linux, caddy in PATH, and npm's registry. "--only files" or "--only page" runs one half.`,
  systems: ['debros'],
  short: false,
  run,
}

interface Setup {
  readonly servers: WebServers
  readonly node: WebServer
  readonly follower: WebServer
  readonly directory: string
  /** How many turns of one second are measured. */
  readonly turns: number
}

/** The samples of debros, and of Caddy. */
type Pairs = readonly (readonly [number, number])[]

async function run({ options }: Bench): Promise<Findings> {
  execFileSync('caddy', ['version'], { stdio: 'ignore' })
  const directory = await temporaryDirectory('web-server')
  const servers = new WebServers(directory)
  const rows: Row[] = []
  try {
    const { leader: node, follower } = await servers.startCluster()
    const setup = { servers, directory, node, follower, turns: options.short ? 3 : 10 }
    for (const [half, measure] of Object.entries({ files: fileRows, page: pageRows }))
      if (isSelected(options, half))
        for (const row of await measure(setup)) rows.push({ ...row, id: `${half}-${row.id}` })
    return { rows }
  } catch (error) {
    return { rows, failure: String(error) }
  } finally {
    await servers.stop()
    await removeDirectory(directory)
  }
}

async function fileRows({ servers, node, follower, directory, turns }: Setup): Promise<Row[]> {
  mkdirSync(join(directory, 'public'))
  writeFileSync(join(directory, 'public/small.txt'), randomBytes(5 * 1024).toString('hex'))
  writeFileSync(join(directory, 'public/large.bin'), randomBytes(LARGE_MIB * 1024 * 1024))
  await servers.deploy(node, directory, { files: 'public' })
  const caddy = await servers.startCaddy('root * public\nfile_server')
  // In a process that has received the upload, freed memory would hide what paused downloads take.
  const restarted = await servers.restart(follower)
  const coldMb = residentMb(restarted.pid)
  await finished((await download(restarted)).resume())
  const unpackingMb = residentMb(restarted.pid) - coldMb
  const small = await inTurns(turns, node, caddy, (one) =>
    cpuMicrosOf(one, () => requestsInSecond(one, '/small.txt')),
  )
  const paused = { node: await pausedMegabytes(restarted), caddy: await pausedMegabytes(caddy) }
  const before = await servers.raftStatus()
  if (before.state !== 'Leader') throw new Error('the leader has changed before the downloads')
  const large = (one: WebServer): Promise<number> => cpuMicrosOf(one, () => saturate(one, 2_000 * turns))
  return [
    ...compared('small file, CPU µs', '', small, target('most', 2)),
    rowOf('first download, which unpacks the file: debros', 'MB', [unpackingMb]),
    rowOf(`${PAUSED} paused downloads: debros`, 'MB', [paused.node], target('most', 80)),
    rowOf(`${PAUSED} paused downloads: Caddy`, 'MB', [paused.caddy]),
    ...compared('large file, CPU µs per MiB', '', [[await large(node), await large(caddy)]]),
    rowOf(
      'elections under saturating downloads',
      '',
      [(await servers.raftStatus()).term - before.term],
      target('most', 0),
    ),
  ]
}

async function pageRows({ servers, node, directory, turns }: Setup): Promise<Row[]> {
  const folder = await createApp(directory, 'sveltekit')
  // As generated, the build cannot load libSQL's native module, and so runs only as a deployment.
  const database = join(folder, 'src/lib/server/db/index.ts')
  writeFileSync(database, readFileSync(database, 'utf8').replace(/orm\/libsql|@libsql\/client/g, '$&/web'))
  writeFileSync(join(folder, '.env'), `DATABASE_URL=http://127.0.0.1:${node.port}`)
  await buildApp(folder, 1)
  await servers.deploy(node, folder, { server: 'build', files: 'build/client', migrations: 'drizzle' })
  const own = await servers.startOwnServer(node, join(folder, 'build/index.js'))
  const caddy = await servers.startCaddy(`reverse_proxy 127.0.0.1:${own.port}`)
  const rates = await inTurns(turns, node, caddy, async (one) => {
    const sinceMs = performance.now()
    return (1_000 * (await requestsInSecond(one, '/'))) / (performance.now() - sinceMs)
  })
  return compared('SvelteKit page', '/s', rates, target('least', 0.8)).map((row) => ({
    ...row,
    better: 'higher',
  }))
}

/** Warms up for twice as many turns. */
async function inTurns(
  turns: number,
  node: WebServer,
  caddy: WebServer,
  measure: (server: WebServer) => Promise<number>,
): Promise<Pairs> {
  const pairs: [number, number][] = []
  while (pairs.length < 3 * turns) pairs.push([await measure(node), await measure(caddy)])
  return pairs.slice(-turns)
}

/** The server's CPU time for each unit that `work` counts. */
async function cpuMicrosOf({ pid }: WebServer, work: () => Promise<number>): Promise<number> {
  const before = cpuSecondsOf(pid)
  const count = await work()
  return (1e6 * (cpuSecondsOf(pid) - before)) / count
}

async function requestsInSecond({ port }: WebServer, path: string): Promise<number> {
  const untilMs = performance.now() + 1_000
  let count = 0
  const client = async (): Promise<void> => {
    const connection = new HttpConnection(`127.0.0.1:${port}`)
    for (; performance.now() < untilMs; count++)
      await connection.send(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
    connection.close()
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
  return count
}

async function download({ port }: WebServer, start = 0): Promise<IncomingMessage> {
  const headers = { host: 'localhost', range: `bytes=${start}-` }
  const [response] = await once(
    get({ host: '127.0.0.1', port, path: '/large.bin', headers, agent: false }),
    'response',
  )
  if (response.statusCode !== 206) throw new Error(`a download got status ${response.statusCode}`)
  return response
}

/** Returns the downloaded MiB. */
async function saturate(server: WebServer, ms: number): Promise<number> {
  const untilMs = performance.now() + ms
  let count = 0
  const client = async (): Promise<void> => {
    for (; performance.now() < untilMs; count++) await finished((await download(server)).resume())
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
  return count * LARGE_MIB
}

/** The peak growth of resident memory. The downloads start at different places, so that they cannot share buffers. */
async function pausedMegabytes(server: WebServer): Promise<number> {
  const before = residentMb(server.pid)
  const downloads: IncomingMessage[] = []
  for (let i = 0; i < PAUSED; i++) downloads.push(await download(server, i * 64_000))
  let peak = before
  for (let second = 0; second < 5; second++) {
    await sleep(1_000)
    peak = Math.max(peak, residentMb(server.pid))
  }
  for (const one of downloads) one.destroy()
  return peak - before
}

function compared(label: string, unit: string, pairs: Pairs, ofRatio?: Target): Row[] {
  const ours = pairs.map(([a]) => a)
  const theirs = pairs.map(([, b]) => b)
  const ratios = pairs.map(([a, b]) => a / b)
  return [
    rowOf(`${label}: debros`, unit, ours),
    rowOf(`${label}: Caddy`, unit, theirs),
    rowOf(`${label}: debros / Caddy`, '', ratios, ofRatio),
  ]
}

function rowOf(label: string, unit: string, samples: readonly number[], goal?: Target): Row {
  return {
    id: label,
    label,
    unit,
    better: 'lower',
    samples: { debros: samples },
    ...(goal && { target: goal }),
  }
}

function target(at: Target['at'], bound: number): Target {
  return { of: 'debros', statistic: 'median', at, bound }
}
