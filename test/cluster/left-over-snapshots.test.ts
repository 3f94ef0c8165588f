/** Found by `npm run faults -- --workload pages --nemesis checkpoints,outages --nodes 3 --seconds 20 --seed 1`. */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SnapshotKeeper } from '../../src/raft/snapshot-keeper.ts'
import { startCluster } from '../../src/testing/index.ts'

test.each(['stop', 'kill'] as const)(
  'snapshot - one that the log had not recorded before a %s is deleted at the start',
  { tags: 'ci' },
  async (how) => {
    const directory = await mkdtemp(join(tmpdir(), 'debros-snapshots-'))
    onTestFinished(() => rm(directory, { recursive: true }))
    await using cluster = await startCluster({ nodes: 1, directory })
    const node = () => (cluster.nodes[0] as (typeof cluster.nodes)[number]).node
    await node().database.execute(['CREATE TABLE t (v)'])
    await node().cluster.snapshot({})
    const { location } = (await node().cluster.status()).snapshots
    const recorded = await readdir(location)

    // Holds the node between saving a snapshot and recording it, as pending log writes do.
    const held = vi.spyOn(SnapshotKeeper.prototype, 'takeCompaction').mockReturnValue(undefined)
    onTestFinished(() => held.mockRestore())
    await node().database.execute(['INSERT INTO t VALUES (7)'])
    const interrupted = expect(node().cluster.snapshot({})).rejects.toThrow()
    await expect.poll(() => node().counters.get('store', 'num_snapshots'), { timeout: 30_000 }).toBe(2)
    await cluster[how](0)
    await interrupted
    held.mockRestore()
    expect(await readdir(location)).toHaveLength(2)

    await cluster.restart(0)
    await cluster.converged()
    await expect.poll(() => readdir(location), { timeout: 10_000 }).toEqual(recorded)
    expect((await node().database.query(['SELECT v FROM t'])).results).toMatchObject([{ values: [[7]] }])
  },
)
