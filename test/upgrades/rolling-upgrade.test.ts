/**
 * Upgrades a cluster from the last release to the single executable, back, and up again. Until the upgrade is finalized,
 * the previous version takes this one's files, snapshots and off-site archive. Afterwards it rejects data of a new level.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { commitOf } from '../../scripts/releases.ts'
import { newClient } from '../../src/client/index.ts'
import { rowsOf } from '../cluster/replicas.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'
import { debros, EXECUTABLE, LoadedCluster } from './loaded-cluster.ts'
import { PREVIOUS, releasedProgram } from './released-program.ts'

const timeout = 900_000

/** Topics that are not durable travel outside the log, so no feature level protects them in a mixed cluster. */
async function expectTopicsShared(nodes: readonly ProcessNode[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const topics = nodes.map(({ clientAddress }) =>
    stack.use(newClient({ appName: 'default', bootstrapPeers: [clientAddress] })).pubsub(),
  )
  const heard = nodes.map((): string[] => [])
  for (const [i, pubsub] of topics.entries())
    await pubsub.subscribe('news', (_topic, data) => heard[i]!.push(new TextDecoder().decode(data)))
  const sent: string[] = []
  for (const [i, { id }] of nodes.entries()) {
    await topics[i]!.publish('news', id)
    sent.push(id)
    await expect.poll(() => heard).toEqual(nodes.map(() => sent))
  }
}

/** Members report their links to each other outside the log, too. */
async function expectQuorumKnown({ url }: ProcessNode): Promise<void> {
  const quorum = async () => JSON.parse((await debros('status', '--json', '--api', url)).stdout).quorum
  await expect.poll(quorum).toMatchObject({ can_fail: 1, broken_links: [] })
}

/** `goingBack` is the number of nodes that return to the release for a while. */
async function upgradeFrom(commit: string, goingBack: 1 | 3): Promise<void> {
  const { root, missing } = await releasedProgram(commit)
  expect(missing).toBeUndefined()
  const directory = await temporaryDirectory('offsite')
  onTestFinished(() => removeDirectory(directory))
  const config = join(directory, 'backup.json')
  const sub = { dir: join(directory, 'backups'), name: 'db.sqlite.gz' }
  await writeFile(config, JSON.stringify({ version: 1, type: 'file', interval: '1h', sub }))
  await using loaded = await LoadedCluster.start({
    ...{ root, snapshots: { threshold: 1_000_000, trailing: 20 } },
    flags: ['--auto-backup', config],
  })
  const { cluster, nodes } = loaded
  const [first, second, third] = nodes
  const snapshots = async (): Promise<void> => {
    await loaded.moreWrites()
    for (const { url } of nodes) expect((await fetch(`${url}/snapshot`, { method: 'POST' })).ok).toBe(true)
  }
  /** The log no longer starts at 1, so the node gets a snapshot from the leader. */
  const replaceDisk = async (node: ProcessNode, executable: string | undefined): Promise<void> => {
    await node.kill()
    await node.wipe()
    node.executable = executable
    cluster.restart(node)
    await cluster.ready(120_000)
    await cluster.allVoters()
  }
  /** Waits until the leader has uploaded what was written before. */
  const uploaded = async (): Promise<void> => {
    const body = JSON.stringify(['CREATE TABLE IF NOT EXISTS uploaded (a)'])
    const response = await fetch(`${first.url}/db/execute?raft_index&timeout=60s`, { method: 'POST', body })
    const { raft_index: index } = (await response.json()) as { raft_index: number }
    await cluster.until(60_000, 'the off-site archive to be current', async () => {
      const text = await readFile(join(sub.dir, 'db.archive/catalog.json'), 'utf8').catch(() => '{}')
      return JSON.parse(text).tail?.to >= index
    })
  }

  // Each version sends a snapshot to the other.
  await snapshots()
  await cluster.lead(first)
  await replaceDisk(third, EXECUTABLE)
  await cluster.lead(third)
  await replaceDisk(second, undefined)
  await expectTopicsShared(nodes)
  for (const node of [second, third]) await expectQuorumKnown(node)
  for (const node of [second, first]) await loaded.roll(node, EXECUTABLE)
  await snapshots()
  await uploaded()

  const returning = nodes.slice(0, goingBack)
  for (const node of returning) await loaded.roll(node, undefined)
  await cluster.lead(first)
  await snapshots()
  await uploaded()

  for (const node of returning) await loaded.roll(node, EXECUTABLE)
  await loaded.finalize()
  const rows = await loaded.finish()

  await using empty = await ProcessCluster.start({ nodes: 1, executable: EXECUTABLE })
  // A clean stop uploads the last writes.
  const leader = await cluster.leader()
  await leader.stop()
  cluster.restart(leader)
  const secret = join(first.dataDir, 'cluster.secret')
  await debros('restore', '--from', config, '--key-file', secret, '--api', empty.nodes[0]!.url)
  expect(await rowsOf(empty.nodes[0]!, 't')).toEqual(rows)
  await cluster.ready(120_000)
  await loaded.expectNoWayBack()
}

test('upgrades - from the last release to the executable and back, under load', { timeout }, () =>
  upgradeFrom(PREVIOUS, 1),
)

test('upgrades - from the tag of 0.5.0, and back with all nodes', { timeout, tags: 'release' }, () =>
  upgradeFrom(commitOf('0.5.0')!, 3),
)
