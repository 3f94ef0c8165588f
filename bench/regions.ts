/**
 * A member joins over a link with delay, and then replicates large writes. Plain TCP over the same link shows the limit of
 * the emulation. Needs what the fault suite's slow links need: network namespaces, vde_switch and wirefilter.
 *
 *   node --experimental-transform-types bench/regions.ts [--round-trip MS] [--megabytes N] [--bandwidth 2M]
 *     [--leader CHECKOUT] [--member CHECKOUT]
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { HOSTS, runInside } from '../test/faults/suite/isolation.ts'
import { addressOf, Network, namespaceOf } from '../test/faults/suite/network.ts'
import {
  describeTools,
  IP,
  missing,
  pathOf,
  TUN,
  VDE_SWITCH,
  WIREFILTER,
} from '../test/faults/suite/tools.ts'
import { removeDirectory, spawnTracked, temporaryDirectory } from '../test/processes/children.ts'
import { addFiller, execute, ready, snapshot } from './scenarios/common.ts'
import { MeasuredNode } from './systems/process-cluster.ts'

const LIMIT_MS = 300_000
const HUB = addressOf(254)
const QUEUE_PACKETS = '20000'
const WRITERS = 16
const WRITE_BYTES = 500_000

const here = join(import.meta.dirname, '..')
const { values, positionals } = parseArgs({
  // `runInside` starts this program again, as the first process of new namespaces.
  allowPositionals: process.pid === 1,
  options: {
    'round-trip': { type: 'string', default: '150' },
    megabytes: { type: 'string', default: '64' },
    bandwidth: { type: 'string' },
    leader: { type: 'string', default: here },
    member: { type: 'string', default: here },
  },
})
const options: typeof values = positionals[0] === undefined ? values : JSON.parse(positionals[0])
const bytes = Number(options.megabytes) * 1e6
const delayMs = Number(options['round-trip']) / 2

function start(host: number, root: string, directory: string, flags: readonly string[]): MeasuredNode {
  const [id, address] = [`n${host}`, `${addressOf(host)}:4001`]
  const dataDir = join(directory, id)
  const args = [
    ...[`--net=${namespaceOf(host)}`, resolve(root, 'bin/rqlited'), '-node-id', id],
    ...['-http-addr', address, '-raft-addr', `${addressOf(host)}:4002`, ...flags, dataDir],
  ]
  const node = new MeasuredNode({ id, address, dataDir, command: 'nsenter', args })
  node.start()
  return node
}

async function get<Document>(node: MeasuredNode, path: string): Promise<Document> {
  return (await (await fetch(`http://${node.address}${path}`)).json()) as Document
}

async function termOf(node: MeasuredNode): Promise<number> {
  return (await get<{ store: { raft: { term: number } } }>(node, '/status')).store.raft.term
}

async function logged(node: MeasuredNode, text: string): Promise<void> {
  while (!node.output.includes(text)) {
    if (!node.running) throw new Error(node.output)
    await sleep(10)
  }
}

function rateSince(beganMs: number): string {
  return `${(bytes / 1_000 / (performance.now() - beganMs)).toFixed(1)} MB/s`
}

async function plainTcp(): Promise<void> {
  const server = createServer().listen(4000, HUB)
  const reader = `net.connect(4000, '${HUB}').resume()`
  spawnTracked('nsenter', [`--net=${namespaceOf(2)}`, process.execPath, '-e', reader], { stdio: 'ignore' })
  const [socket] = await once(server, 'connection')
  const beganMs = performance.now()
  await once(socket.end(Buffer.alloc(bytes)).resume(), 'close')
  console.log(`plain TCP: ${rateSince(beganMs)}`)
  server.close()
}

/** `/nodes` calls each member on the connection that carries the heartbeats. */
async function measure(what: string, leader: MeasuredNode, work: Promise<unknown>): Promise<void> {
  const beganMs = performance.now()
  const rate = work.then(() => rateSince(beganMs))
  let slowestMs = 0
  while ((await Promise.race([rate, sleep(100)])) === undefined) {
    const askedMs = performance.now()
    await get(leader, '/nodes?nonvoters&timeout=10s')
    slowestMs = Math.max(slowestMs, performance.now() - askedMs)
  }
  console.log(`${what}: ${await rate}, slowest call to the member ${Math.round(slowestMs)} ms`)
}

async function write(leader: MeasuredNode): Promise<void> {
  const statement = ['INSERT INTO filler VALUES (length(?))', randomBytes(WRITE_BYTES / 2).toString('hex')]
  let left = bytes / WRITE_BYTES
  const writer = async (): Promise<void> => {
    while (left-- > 0) await execute(leader, [statement])
  }
  await Promise.all(Array.from({ length: WRITERS }, writer))
}

async function run(directory: string): Promise<void> {
  const limit = options.bandwidth === undefined ? [] : ['-b', options.bandwidth]
  // With the default queues, the emulation drops packets whenever it waits for a CPU. Both are local to the namespace.
  writeFileSync('/proc/sys/net/unix/max_dgram_qlen', QUEUE_PACKETS)
  await new Network(2).filterLink(2, ['-d', String(delayMs), ...limit], directory)
  for (const tap of ['near2', 'far2'])
    execFileSync(pathOf(IP), ['link', 'set', tap, 'txqueuelen', QUEUE_PACKETS])
  await plainTcp()
  const leader = start(1, options.leader, directory, [])
  await ready(leader)
  await addFiller(leader, bytes / 1e6)
  // More than the log retains, so that the member needs a snapshot.
  const padding = ['INSERT INTO filler VALUES (length(?))', 'x'.repeat(1e6)]
  for (let i = 0; i < 20; i++) await execute(leader, [padding])
  await snapshot(leader)
  const term = await termOf(leader)
  const member = start(2, options.member, directory, ['-join', `${addressOf(1)}:4002`])
  await logged(member, 'receiving a snapshot')
  await measure('snapshot', leader, logged(member, 'received a snapshot'))
  // As one of two voters, it has to acknowledge every write.
  while ((await get<{ n2?: { voter: boolean } }>(leader, '/nodes')).n2?.voter !== true) await sleep(100)
  await ready(member)
  await measure('log', leader, write(leader))
  console.log(`elections: ${(await termOf(leader)) - term}`)
  await Promise.all([leader.kill(), member.kill()])
}

if (positionals.length === 0) {
  if (!(bytes > 0 && delayMs >= 0)) throw new Error('--megabytes and --round-trip take positive numbers')
  const absent = missing([...HOSTS, VDE_SWITCH, WIREFILTER, TUN])
  if (absent.length > 0) throw new Error(`missing: ${describeTools(absent)}`)
  process.exit(await runInside(options, LIMIT_MS, import.meta.filename))
}
// Its input says when to stop. The kernel then ends all other processes in the namespaces.
process.stdin.on('readable', () => process.exit(1))
const directory = await temporaryDirectory('bench-regions')
await run(directory)
await removeDirectory(directory)
process.exit(0)
