/** `debros node` as an operator sees it: its output and exit codes when it cannot do its work. */
import { type ChildProcess, execFile } from 'node:child_process'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createDatabaseClient } from '../../src/client/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { endProcess, spawnTracked } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'

const PROGRAM = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

let cluster: ProcessCluster
let directory: string

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'debros-command-'))
  cluster = await ProcessCluster.start()
})

afterAll(async () => {
  await cluster.close()
  await rm(directory, { recursive: true, force: true })
})

interface Ended {
  readonly code: number | string | null | undefined
  readonly stderr: string
}

/** Runs `debros` until it exits. After a minute it is killed, and has no exit code. */
function debros(...args: string[]): Promise<Ended> {
  return new Promise((resolve) => {
    execFile(process.execPath, [PROGRAM, ...args], (error, _stdout, stderr) => {
      resolve({ code: error === null ? 0 : error.code, stderr })
    })
  })
}

async function nodeArguments(name: string, change: Record<string, string> = {}): Promise<string[]> {
  const [http, raft, p2p] = await freePorts(3)
  const flags: Record<string, string> = {
    '--id': name,
    '--data': join(directory, name),
    '--rqlite-http-port': String(http),
    '--rqlite-raft-port': String(raft),
    '--raft-host': '127.0.0.1',
    '--listen-address': `/ip4/127.0.0.1/tcp/${p2p}`,
    ...change,
  }
  return ['node', ...Object.entries(flags).flat()]
}

/** Resolves once its log says that it is ready. Afterwards nobody reads its output. */
async function startNode(program: string, args: readonly string[]): Promise<ChildProcess> {
  const node = spawnTracked(process.execPath, [program, ...args], { stdio: ['ignore', 'pipe', 'ignore'] })
  for await (const line of createInterface(node.stdout as Readable)) if (line.includes('ready')) break
  return node
}

async function expectUnharmed(): Promise<void> {
  for (const node of cluster.nodes) {
    const [result] = await node.client.query(['SELECT 1'], { level: 'linearizable' })
    expect(result).toMatchObject({ values: [[1]] })
  }
  const { nodes } = (await (cluster.nodes[0] as ProcessNode).client.nodes()) as { nodes: unknown[] }
  expect(nodes).toHaveLength(3)
}

test('debros node - a cluster of commands survives its leader and takes it back', async () => {
  const leader = await cluster.leader()
  await leader.client.execute(['CREATE TABLE t (v INTEGER PRIMARY KEY)'])
  await leader.kill()
  const survivor = await cluster.leader() // however long the election takes on a busy machine
  const [written] = await survivor.client.execute(['INSERT INTO t VALUES (1)'])
  expect(written).toMatchObject({ rows_affected: 1 })
  cluster.restart(leader)
  await cluster.ready()
  await cluster.converged()
  const [rows] = await leader.client.query(['SELECT v FROM t'], { level: 'none' })
  expect(rows).toMatchObject({ values: [[1]] })
})

test('debros node - SIGTERM ends it cleanly', async () => {
  const node = cluster.nodes[2] as ProcessNode
  expect(await node.stop()).toBe(0)
  cluster.restart(node)
  await cluster.ready()
})

test('debros node - SIGTERM ends it cleanly even if nobody reads its log', async () => {
  const node = await startNode(PROGRAM, await nodeArguments('unread'))
  node.stdout?.destroy()
  expect(await endProcess(node, 'SIGTERM')).toBe(0)
})

test('debros node - reads, and loads files, after its program file was deleted', async () => {
  const root = fileURLToPath(new URL('../../', import.meta.url))
  const installed = join(directory, 'installed')
  await mkdir(installed)
  // Node's own cp takes ten times as long for thousands of files.
  await promisify(execFile)('cp', ['-R', join(root, 'dist'), join(root, 'package.json'), installed])
  await symlink(join(root, 'node_modules'), join(installed, 'node_modules'))
  const args = await nodeArguments('orphan')
  const node = await startNode(join(installed, 'dist/cli/main.js'), args)
  await rm(installed, { recursive: true })

  // Threads for reading and for checking files are started only now.
  const url = `http://127.0.0.1:${args[args.indexOf('--rqlite-http-port') + 1]}`
  const client = createDatabaseClient({ urls: [url] })
  await client.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (7)'])
  expect(await client.query(['SELECT v FROM t'])).toMatchObject([{ values: [[7]] }])
  const file = await (await fetch(`${url}/db/backup`)).bytes()
  const loaded = await fetch(`${url}/db/load`, { method: 'POST', body: file })
  expect(loaded.status).toBe(200)
  expect(await endProcess(node, 'SIGTERM')).toBe(0)
})

test('debros node - a data directory in use is refused', async () => {
  const { dataDir } = cluster.nodes[0] as ProcessNode
  const ended = await debros(...(await nodeArguments('second', { '--data': dataDir })))
  expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('is used by another process') })
  await expectUnharmed()
})

test('debros node - a wrong cluster secret is refused by the members', async () => {
  const secretFile = join(directory, 'wrong.secret')
  await writeFile(secretFile, 'a secret that is long enough but wrong\n', { mode: 0o600 })
  const { raftAddress } = cluster.nodes[0] as ProcessNode
  const flags = { '--cluster-secret-file': secretFile, '--rqlite-join-address': raftAddress }
  const ended = await debros(...(await nodeArguments('intruder', flags)))
  expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('the cluster secret is wrong') })
  await expectUnharmed()
})

test('debros node - ports in use are named', async () => {
  const taken = cluster.nodes[0] as ProcessNode
  const http = new URL(taken.url).port
  const raft = taken.raftAddress.split(':')[1] as string
  const [httpEnded, raftEnded] = await Promise.all([
    debros(...(await nodeArguments('port1', { '--rqlite-http-port': http }))),
    debros(...(await nodeArguments('port2', { '--rqlite-raft-port': raft }))),
  ])
  expect(httpEnded).toMatchObject({ code: 1, stderr: expect.stringContaining(`127.0.0.1:${http} is in use`) })
  expect(raftEnded).toMatchObject({ code: 1, stderr: expect.stringContaining(raft) })
  await expectUnharmed()
})

test('debros node - an unknown YAML key is refused with a suggestion', async () => {
  const file = join(directory, 'bad.yaml')
  await writeFile(file, 'node:\n  data_dirr: ./x\n')
  const ended = await debros('node', '--config', file)
  expect(ended.code).not.toBe(0)
  expect(ended.stderr).toContain('did you mean "node.data_dir"?')
})

test('HTTP - invalid requests get a clear answer, and the cluster is unharmed', async () => {
  const { url } = cluster.nodes[1] as ProcessNode
  const post = async (path: string, body: string | ReadableStream) => {
    const init: RequestInit = {
      method: 'POST',
      body,
      headers: { 'Content-Type': 'application/json' },
      duplex: 'half',
    }
    const response = await fetch(`${url}${path}`, init)
    return { status: response.status, text: await response.text() }
  }
  expect(await post('/db/execute', '{"nonsense"')).toMatchObject({
    status: 400,
    text: expect.stringMatching(/^invalid JSON body/),
  })
  expect((await post('/nothing/here', '[]')).status).toBe(404)
  expect(await post('/db/execute?errors=v1', '["SELEC 1"]')).toMatchObject({
    status: 200,
    text: '{"results":[{"error":"near \\"SELEC\\": syntax error"}]}',
  })
  const chunk = new Uint8Array(1024 * 1024).fill(32)
  let sent = 0
  const endless = new ReadableStream({
    pull: (controller) => (sent++ < 100 ? controller.enqueue(chunk) : controller.close()),
  })
  // A server that stops reading may close the connection before everything is sent. Either is an answer.
  const large = await post('/db/execute', endless).catch(() => undefined)
  if (large !== undefined) expect(large.status).toBe(413)
  await expectUnharmed()
})
