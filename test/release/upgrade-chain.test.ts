/**
 * Takes one cluster through every released version to this one, under load. test/upgrades starts each upgrade from new
 * data; here, each version inherits what all earlier ones wrote.
 */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { createDatabaseClient, DatabaseClientError, newClient } from '../../src/client/index.ts'
import { rowsOf } from '../cluster/replicas.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { RELEASES, releasedProgram } from '../upgrades/released-program.ts'

const THIS = join(import.meta.dirname, '../..')

/** Inserts numbers through all nodes in turn. */
function startLoad({ nodes }: ProcessCluster) {
  const acknowledged: number[] = []
  const rejected: number[] = []
  let isRunning = true
  const writing = (async () => {
    for (let i = 0; isRunning; i++) {
      const client = createDatabaseClient({ urls: [nodes[i % nodes.length]!.url], timeoutMs: 5_000 })
      try {
        expect(await client.execute([['INSERT INTO load (value) VALUES (?)', i]])).toMatchObject([
          { rows_affected: 1 },
        ])
        acknowledged.push(i)
      } catch (error) {
        if (!(error instanceof DatabaseClientError)) throw error
        if (error.outcome === 'not-applied') rejected.push(i)
      }
      await sleep(10)
    }
  })()
  const stop = async () => {
    isRunning = false
    await writing
  }
  return { acknowledged, rejected, stop, [Symbol.asyncDispose]: stop }
}

test('upgrades - along all released versions, with a local replica and an archive', {
  timeout: 1_500_000,
}, async () => {
  const roots: string[] = []
  for (const commit of RELEASES) {
    const { root, missing } = await releasedProgram(commit)
    roots.push(root ?? expect.fail(missing))
  }
  // 0719c321 can lose a write that overlaps with a checkpoint.
  await using cluster = await ProcessCluster.start({
    root: roots[0],
    snapshots: { threshold: 1_000_000, trailing: 20 },
  })
  const first = cluster.nodes[0]!
  await first.client.execute([
    'CREATE TABLE load (value INTEGER, id INTEGER PRIMARY KEY)',
    'CREATE TABLE notes (id TEXT PRIMARY KEY)',
  ])
  await using load = startLoad(cluster)

  const debros = (...args: string[]) =>
    promisify(execFile)(process.execPath, [join(first.root, 'dist/cli/main.js'), ...args, '--api', first.url])
  const moreWrites = async () => {
    const wanted = load.acknowledged.length + 30
    await cluster.until(120_000, 'more writes', async () => load.acknowledged.length >= wanted)
  }
  const upgradeTo = async (root: string) => {
    for (const node of cluster.nodes) {
      await moreWrites()
      await node.stop()
      node.root = root
      cluster.restart(node)
      await cluster.ready(120_000)
    }
    await moreWrites()
    await debros('cluster', 'finalize')
    await moreWrites()
  }
  // The first version with local replicas and an archive writes them.
  const later = RELEASES.indexOf('0719c321') + 1
  for (const root of roots.slice(1, later)) await upgradeTo(root)

  const previous = await import(join(first.root, 'dist/client/index.js'))
  const app = { appName: 'default', bootstrapPeers: cluster.nodes.map(({ clientAddress }) => clientAddress) }
  const device = { tables: ['load', 'notes'], owner: 'anna', directory: temporaryDirectory() }
  const note = (id: string) => [{ sql: 'INSERT INTO notes VALUES (?)', positional: [id] }]
  let restorePoint: number
  {
    await using client = previous.newClient(app)
    await using replica = await client.replica(device)
    await replica.write(note('1 before'))
    await expect.poll(() => replica.waiting()).toEqual([])
    const body = JSON.stringify(["INSERT INTO notes VALUES ('2 restore point')"])
    restorePoint = (
      await (await fetch(`${first.url}/db/execute?raft_index`, { method: 'POST', body })).json()
    ).raft_index
    for (const root of [...roots.slice(later), THIS]) await upgradeTo(root)
    await replica.write(note('3 after'))
    await expect.poll(() => replica.waiting()).toEqual([])
  }
  {
    await using client = previous.newClient({ ...app, bootstrapPeers: ['/ip4/127.0.0.1/tcp/1'] })
    await using offline = await client.replica(device)
    await offline.write(note('4 offline'))
  }
  await using client = newClient(app)
  await using replica = await client.replica(device)
  await expect.poll(() => replica.waiting()).toEqual([])
  await load.stop()
  await cluster.converged()

  const notes = [['1 before'], ['2 restore point'], ['3 after'], ['4 offline']]
  const rows = await rowsOf(first, 'load')
  const stored = new Set(rows.map(([value]) => value))
  expect(stored.size).toBe(rows.length)
  expect(load.acknowledged.filter((value) => !stored.has(value))).toEqual([])
  expect(load.rejected.filter((value) => stored.has(value))).toEqual([])
  for (const node of cluster.nodes) {
    expect(await rowsOf(node, 'load')).toEqual(rows)
    expect(await rowsOf(node, 'notes')).toEqual(notes)
    expect(node.output).not.toMatch(/DATA DIVERGED|DATA CORRUPT|fatal/)
  }
  await expect.poll(async () => (await replica.query('SELECT * FROM load ORDER BY 1')).values).toEqual(rows)

  await debros('restore', '--at', String(restorePoint), '--namespace', 'default', '--yes')
  await expect
    .poll(async () => (await replica.query('SELECT * FROM notes ORDER BY 1')).values)
    .toEqual(notes.slice(0, 2))
})
