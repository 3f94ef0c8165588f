/**
 * Upgrades a cluster from a recent release to the single executable, back, and up again. Until the upgrade is finalized,
 * the previous version takes this one's files, snapshots and off-site archive. Afterwards it rejects the data.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { rowsOf } from '../cluster/replicas.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { debros, EXECUTABLE, LoadedCluster } from './loaded-cluster.ts'
import { PREVIOUS, RELEASES, releasedProgram } from './released-program.ts'

/** The releases with an off-site archive. The other files of this folder start from older ones. */
const RECENT = RELEASES.slice(RELEASES.indexOf('0719c321'), RELEASES.indexOf(PREVIOUS) + 1)

test.for(RECENT)(
  'upgrades - from %s to the executable and back, under load',
  { timeout: 900_000 },
  async (commit, { skip, onTestFinished }) => {
    const previous = await releasedProgram(commit)
    if (previous.missing !== undefined) return skip(previous.missing)
    const directory = await temporaryDirectory('offsite')
    onTestFinished(() => removeDirectory(directory))
    const config = join(directory, 'backup.json')
    const sub = { dir: join(directory, 'backups'), name: 'db.sqlite.gz' }
    await writeFile(config, JSON.stringify({ version: 1, type: 'file', interval: '1h', sub }))
    await using loaded = await LoadedCluster.start({
      ...{ root: previous.root, snapshots: { threshold: 1_000_000, trailing: 20 } },
      flags: ['--auto-backup', config],
    })
    const { cluster, nodes } = loaded
    const [first, second, third] = nodes
    /** 0719c321 can lose a write that overlaps with a checkpoint, so nodes take snapshots only here. */
    const snapshots = async (): Promise<void> => {
      await loaded.moreWrites()
      await loaded.writers.paused(async () => {
        for (const node of nodes) {
          await node.client.query(['SELECT 1'], { level: 'linearizable' })
          expect((await fetch(`${node.url}/snapshot`, { method: 'POST' })).ok).toBe(true)
        }
      })
    }
    /** Waits until the leader has uploaded what was written before, in the format of the previous version. */
    const uploaded = async (): Promise<void> => {
      const body = JSON.stringify(['CREATE TABLE IF NOT EXISTS uploaded (a)'])
      const response = await fetch(`${first.url}/db/execute?raft_index&timeout=60s`, { method: 'POST', body })
      const { raft_index: index } = (await response.json()) as { raft_index: number }
      await cluster.until(60_000, 'the off-site archive to be current', async () => {
        const text = await readFile(join(sub.dir, 'db.archive/catalog.json'), 'utf8').catch(() => '{}')
        const { logs, tail } = JSON.parse(text)
        return (commit === '0719c321' ? logs?.at(-1) : tail)?.to >= index
      })
    }

    await snapshots()
    await loaded.roll(third, EXECUTABLE)
    await cluster.lead(third)
    // The log no longer starts at 1, so a node of the previous version gets a snapshot from this one.
    await second.kill()
    await second.wipe()
    cluster.restart(second)
    await cluster.ready(120_000)
    for (const node of [second, first]) await loaded.roll(node, EXECUTABLE)
    await snapshots()
    await uploaded()

    for (const node of nodes) await loaded.roll(node, undefined)
    await snapshots()
    await uploaded()

    for (const node of nodes) await loaded.roll(node, EXECUTABLE)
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
  },
)
