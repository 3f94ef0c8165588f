/** The consistency check names the replicas that are wrong, and repairs them from the others. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { type Logger, silentLogger } from '../../src/base/index.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import type { DebrosNode } from '../../src/index.ts'
import { createKvMachine, levelDatabase } from '../../src/kv/index.ts'
import type { KvOperation } from '../../src/kv/operations/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { corruptUnnoticed } from '../unit/sql/test-disk.ts'

const TIMEOUT_MS = 120_000

type Report = NonNullable<Awaited<ReturnType<DebrosNode['cluster']['status']>>['integrity']>

function nodeAt(cluster: TestCluster, position: number): DebrosNode {
  return (cluster.nodes[position] as TestCluster['nodes'][number]).node
}

const bytes = (text: string) => new TextEncoder().encode(text)

/**
 * Simulates corruption that no checksum reveals: a node that is down seems to have applied an operation that nobody
 * proposed. It continues after that, so the real entry with this index is skipped, which does not concern the key-value
 * store.
 */
async function applyAlone(path: string, operation: KvOperation): Promise<void> {
  const machine = createKvMachine({ database: levelDatabase(path), logger: silentLogger }, { location: path })
  await machine.start()
  const command = { namespace: 'default', operations: [operation] }
  await machine.apply([{ index: machine.appliedIndex + 1, command }])
  await machine.stop()
}

/** Waits for a comparison that begins now or later, and for which `holds` is true. */
async function nextReport(node: DebrosNode, holds: (report: Report) => boolean): Promise<void> {
  const { lastLogIndex } = (await node.cluster.status()).raft
  for (;;) {
    const { integrity } = await node.cluster.status()
    if (integrity !== undefined && integrity.index > lastLogIndex && holds(integrity)) return
    await sleep(20)
  }
}

const VALUE = 'a value that is easy to find in a page'

/** A stopped cluster with one row and one key. Its checkpoints contain the hashes of all blocks. */
async function stoppedCluster(nodes: number) {
  const directory = await mkdtemp(join(tmpdir(), 'debros-integrity-'))
  /** Who was named by an alarm, in any node's log. */
  const named = new Set<string>()
  const fatal: object[] = []
  const error = (fields: Partial<Report>, message: string): void => {
    if (message.startsWith('fatal error')) fatal.push(fields)
    const { diverged = [], unchecked = [] } = fields
    // Two members alone cannot tell which one is right.
    if (unchecked.length === 0) for (const id of diverged) named.add(id)
  }
  let scrubs = 0
  const debug = (_: object, message: string): void => void (message === 'scrub completed' && scrubs++)
  const logger: Logger = { ...silentLogger, error, debug, child: () => logger }
  const cluster = await startCluster({
    nodes,
    directory,
    logger,
    http: true,
    integrityIntervalMs: 200,
  })
  onTestFinished(async () => {
    await cluster[Symbol.asyncDispose]()
    await rm(directory, { recursive: true, force: true })
    // Otherwise a node that has shut down would only show as a timeout.
    expect(fatal).toEqual([])
  })
  const { storage, database } = nodeAt(cluster, 0)
  await database.execute(['CREATE TABLE t (v)', `INSERT INTO t VALUES ('${VALUE}')`])
  await storage.put(bytes('key'), bytes('value'))
  const before = scrubs
  await expect.poll(() => scrubs).toBeGreaterThan(before + 1)
  if (nodes > 1) await nextReport(nodeAt(cluster, 0), allAgree)
  const positions = [0, 1, 2].slice(0, nodes)
  for (const position of positions) await nodeAt(cluster, position).cluster.snapshot({})
  for (const position of positions) await cluster.stop(position)
  return {
    cluster,
    named,
    directory,
    restart: () => Promise.all(positions.map((position) => cluster.restart(position))),
    /** Like a lost write of 0719c321: the page matches its checksum, but not the hash of its block. */
    corruptPage: async (id: string) => {
      const path = join(directory, id, 'pages')
      const pages = await readFile(path)
      corruptUnnoticed(pages, VALUE)
      await writeFile(path, pages)
    },
    /** Each node's own data. */
    contents: () =>
      Promise.all(
        positions.map(async (position) => {
          const node = nodeAt(cluster, position)
          const { results } = await node.database.query(['SELECT v FROM t'], { level: 'none' })
          const entry = await node.storage.get(bytes('key'), { level: 'none' })
          return [(results[0] as { values: unknown }).values, Buffer.from(entry?.value ?? []).toString()]
        }),
      ),
  }
}

const INTACT = [[[VALUE]], 'value']
const allAgree = ({ agreeing }: Report): boolean => agreeing.length === 3

test('integrity - a replica with another value is named, and repaired', { timeout: TIMEOUT_MS }, async () => {
  const { cluster, directory, named, restart, contents } = await stoppedCluster(3)
  await applyAlone(join(directory, 'node1', 'kv'), {
    kind: 'put',
    key: bytes('key'),
    value: bytes('another'),
  })
  await restart()
  await nextReport(nodeAt(cluster, 1), allAgree)
  expect([...named]).toEqual(['node1'])
  expect(await contents()).toEqual([INTACT, INTACT, INTACT])
})

test('integrity - a replica is repaired although the leader has a snapshot from before its last writes', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, directory, named, restart, contents } = await stoppedCluster(3)
  const diverge = (id: string) =>
    applyAlone(join(directory, id, 'kv'), { kind: 'put', key: bytes('key'), value: bytes('another') })
  await diverge('node1')
  await restart()
  await nextReport(nodeAt(cluster, 0), allAgree)
  // The leader keeps the full snapshot of that repair for a while.
  await nodeAt(cluster, 0).storage.put(bytes('other'), bytes('value'))
  await nextReport(nodeAt(cluster, 0), allAgree)
  await cluster.stop(0)
  await diverge('node1')
  await cluster.restart(0)
  await nextReport(nodeAt(cluster, 1), allAgree)
  expect([...named]).toEqual(['node1'])
  expect(await contents()).toEqual([INTACT, INTACT, INTACT])
})

test('integrity - two replicas with the same corrupt page do not outvote the third, also under writes', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, named, restart, corruptPage, contents } = await stoppedCluster(3)
  await corruptPage('node1')
  await corruptPage('node2')
  await restart()
  let isWriting = true
  const writing = (async () => {
    for (let i = 0; isWriting && i < 100_000; i++)
      await nodeAt(cluster, 2).storage.put(bytes('other'), bytes(`${i}`))
  })()
  await expect.poll(() => named.size).toBe(2)
  await nextReport(nodeAt(cluster, 2), allAgree)
  isWriting = false
  await writing
  expect([...named].sort()).toEqual(['node1', 'node2'])
  expect(await contents()).toEqual([INTACT, INTACT, INTACT])
  for (const position of [0, 1, 2]) await cluster.kill(position)
  await restart()
  expect(await contents()).toEqual([INTACT, INTACT, INTACT])
})

test('integrity - a single node with a corrupt page raises the alarm until its database is restored', {
  timeout: TIMEOUT_MS,
}, async () => {
  const { cluster, restart, corruptPage } = await stoppedCluster(1)
  await corruptPage('node1')
  await restart()
  const get = async (path: string) => await (await fetch(`${nodeAt(cluster, 0).apiUrl}${path}`)).text()
  await expect.poll(() => get('/metrics')).toContain('debros_integrity_diverged{node="node1"} 1')
  expect(JSON.parse(await get('/status?key=store.integrity'))).toMatchObject({ state: 'DIVERGED' })
  expect(diagnose(await nodeAt(cluster, 0).cluster.checkups())).toContainEqual(
    expect.objectContaining({ kind: 'data' }),
  )
  const archiveProblem = () => nodeAt(cluster, 0).cluster.archive?.status.problem
  expect(archiveProblem()).toContain('no base snapshots')
  await nodeAt(cluster, 0).database.execute(['DELETE FROM t'])
  const body = await (await fetch(`${nodeAt(cluster, 0).apiUrl}/db/backup`)).arrayBuffer()
  expect(await get('/status?key=store.integrity')).toContain('DIVERGED')
  await fetch(`${nodeAt(cluster, 0).apiUrl}/db/load`, { method: 'POST', body })
  await expect.poll(() => get('/status?key=store.integrity')).toContain('equal')
  expect(archiveProblem()).toBeUndefined()
})
