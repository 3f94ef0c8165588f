/** Nodes on small file systems of their own. */
import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { appendFileSync, existsSync, rmSync, statfsSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'

const MIB = 2 ** 20
const MOUNT = ['-rm', 'sh', '-c', 'mount -t tmpfs -o size=200m none /mnt && echo && cat']
const FULL = { code: 'DISK_FULL', outcome: 'not-applied' }
const SLOWLY = { timeout: 40_000 }

/** It exists only in the mount namespace of a child process, so nothing can be left behind. */
async function smallDisk() {
  const holder = spawn('unshare', MOUNT)
  onTestFinished(() => void holder.kill())
  await once(holder.stdout, 'data')
  const path = `/proc/${holder.pid}/root/mnt`
  const leave = (bytes: number) => {
    const { bavail, bsize } = statfsSync(path)
    appendFileSync(`${path}/filler`, Buffer.alloc(Math.max(0, bavail * bsize - bytes)))
  }
  const [port, raftPort] = await freePorts(2)
  const raftAddress = `127.0.0.1:${raftPort}`
  const start = async (options = {}) => {
    const common = {
      raftAddress,
      clusterSecret: 'the secret of this test cluster',
      http: { host: '127.0.0.1', port },
    }
    const node = await createNode({ dataDir: `${path}/data`, ...common, ...options })
    onTestFinished(() => node.stop())
    return node
  }
  const get = async (route: string) => await (await fetch(`http://127.0.0.1:${port}${route}`)).text()
  return { path, raftAddress, leave, start, get }
}

const findings = async (node: DebrosNode) =>
  diagnose(await node.cluster.checkups())
    .map(({ problem }) => problem)
    .join('\n')
const insert = (node: DebrosNode) => node.database.transaction([`INSERT INTO t VALUES (randomblob(${MIB}))`])
const count = async (node: DebrosNode) => (await node.database.query('SELECT count(*) FROM t')).values[0][0]

describe.skipIf(spawnSync('unshare', MOUNT).status !== 0)('full disk (needs unshare)', () => {
  test('one node - rejects growth, serves reads, restarts on an exhausted disk, and recovers by deleting', async () => {
    const disk = await smallDisk()
    let node = await disk.start()
    await node.database.transaction(['CREATE TABLE t (x)'])
    await expect.poll(() => existsSync(`${disk.path}/data/ballast`)).toBe(true)
    const huge =
      'WITH n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT 300) INSERT INTO t SELECT zeroblob(1e6) FROM n'
    await expect(node.database.transaction([huge])).rejects.toMatchObject(FULL)
    const retried = () =>
      node.database.transaction(['INSERT INTO t VALUES (zeroblob(9999))'], { requestId: 'once' })
    await retried()
    let rows = 1
    const fill = async () => {
      for (; ; rows++) await insert(node)
    }
    await expect(fill()).rejects.toMatchObject(FULL)
    await node.cluster.snapshot()
    disk.leave(40 * MIB)
    await expect.poll(() => findings(node)).toMatch(/the disk of \S+ is full/)
    await expect(node.storage.put(randomBytes(8), randomBytes(100))).rejects.toMatchObject(FULL)
    await retried()
    await expect(node.database.transaction(['UPDATE t SET x = x'])).rejects.toMatchObject(FULL)
    await expect(node.database.execute(['VACUUM'])).rejects.toMatchObject(FULL)
    expect(await disk.get('/readyz')).toContain('disk full')
    expect(await disk.get('/metrics')).toMatch(/^debros_disk_available_bytes\S* \d+/m)

    await node.stop()
    disk.leave(0)
    node = await disk.start()
    expect(await count(node)).toBe(rows)
    await expect(insert(node)).rejects.toMatchObject(FULL)
    await node.database.transaction([`DELETE FROM t WHERE rowid < ${rows}`])
    await expect.poll(() => insert(node), SLOWLY).toBeDefined()
    expect(await count(node)).toBe(2)
  })

  test('three nodes - a full leader hands over, and only a full majority rejects writes', async () => {
    const disks = await Promise.all([0, 1, 2].map(smallDisk))
    const nodes = [await disks[0].start({ nodeId: 'n0' })]
    for (const i of [1, 2])
      nodes.push(await disks[i].start({ nodeId: `n${i}`, joinAddresses: [disks[0].raftAddress] }))
    await nodes[0].database.transaction(['CREATE TABLE t (x)'])
    disks[0].leave(30 * MIB)
    await expect.poll(() => nodes[0].cluster.leader()?.id, SLOWLY).toMatch(/n[12]/)
    await insert(nodes[0])
    expect(await findings(nodes[1])).toContain('the disk of n0 is full')

    for (const disk of disks) disk.leave(30 * MIB)
    await expect.poll(async () => (await findings(nodes[0])).match(/is full/g)).toHaveLength(3)
    for (const node of nodes) await expect(insert(node)).rejects.toMatchObject(FULL)
    await nodes[0].database.transaction(['DELETE FROM t'])
    for (const { path } of disks) rmSync(`${path}/filler`)
    await expect.poll(() => insert(nodes[0])).toBeDefined()
    expect(await count(nodes[2])).toBe(1)
  })
})
