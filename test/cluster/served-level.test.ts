/** A cluster whose data is older than the lowest feature level that this version serves. */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SERVICE_METHODS } from '../../src/api/index.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode } from '../../src/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { level } from './older-level.ts'

vi.mock('../../src/base/feature-levels.ts', async (original) =>
  (await import('./older-level.ts')).levelsMock(await original()),
)
vi.mock('../../src/cluster/upgrade/feature-level.ts', async (original) =>
  (await import('./older-level.ts')).featureLevelMock(await original()),
)

const MIXED = {
  code: 'CLUSTER_VERSION_MIXED',
  outcome: 'not-applied',
  message: expect.stringContaining('n2'),
}

/** The stopped nodes of a cluster at feature level 4, and a function that starts one with this version. */
async function olderCluster() {
  const ports = await freePorts(3)
  const directories = ports.map(() => temporaryDirectory())
  const start = async (i: number, init = {}) => {
    const node = await createNode({
      ...{
        nodeId: `n${i}`,
        raftAddress: `127.0.0.1:${ports[i]}`,
        dataDir: directories[i],
        http: { port: 0 },
      },
      ...init,
    })
    onTestFinished(() => node.stop())
    return node
  }
  level.written = 4
  const nodes = []
  for (const i of [0, 1, 2]) {
    const joinAddresses = i === 0 ? [] : [`127.0.0.1:${ports[0]}`]
    nodes.push(await start(i, { joinAddresses, clusterSecret: 'a secret for this test' }))
  }
  await expect
    .poll(async () => (await nodes[0].cluster.status()).members.filter((one) => one.voter))
    .toHaveLength(3)
  await nodes[0].database.transaction(['CREATE TABLE t (x)', 'INSERT INTO t VALUES (1)'])
  for (const node of nodes) await node.cluster.sync()
  await Promise.all(nodes.map((node) => node.kill()))
  level.written = undefined
  return { start, directories }
}

async function expectRaised(node) {
  await expect.poll(() => node.cluster.ready).toBe(true)
  expect(node.cluster.featureLevel).toBe(8)
  await node.database.execute(['INSERT INTO t VALUES (2)'])
  expect((await node.database.query('SELECT min(x) FROM t')).values).toEqual([[1]])
  await expect.poll(async () => (await node.cluster.status()).raft.snapshotIndex).toBeGreaterThan(0)
}

test('while a member is down, no data is served, and the operator can back up and remove it', {
  tags: 'ci',
}, async () => {
  const { start, directories } = await olderCluster()
  const nodes = [await start(0), await start(1)]
  for (const node of nodes)
    await expect.poll(() => node.cluster.upgradeProblem).toContain('n2 does not respond')
  const limits = { timeoutMs: 300 }
  for (const node of nodes) {
    const calls = Object.entries(SERVICE_METHODS).flatMap(([service, methods]) =>
      Object.entries(methods)
        .filter(([method]) => !['backup', 'abandon', 'flush'].includes(method))
        .map(async ([method, { arity, kind }]) => {
          // The embedded node converts some arguments first.
          const given = { batch: [[]], compareAndSwap: [{}], query: [[]], changes: [{}], keep: ['a', {}] }[
            method
          ] ?? ['a', 'b']
          const stale = ['query', 'request', 'parts', 'get'].includes(method) && { level: 'none' }
          const args = [...given.slice(0, arity - 1), { ...limits, ...stale }]
          const result = node[service][method](...args)
          await expect(kind === 'stream' ? result.next() : result, method).rejects.toMatchObject(MIXED)
        }),
    )
    const others = [
      node.namespaces.list(limits),
      node.identity.issue({ rights: ['read'] }, limits),
      node.cluster.branch('default', 'copy', limits),
    ].map((call) => expect(call).rejects.toMatchObject(MIXED))
    await Promise.all([...calls, ...others])
    expect(node.cluster.ready).toBe(false)
    expect(await buffer((await node.database.backup({})).chunks)).not.toHaveLength(0)
    expect(await buffer((await node.cluster.backup()).chunks)).not.toHaveLength(0)
    expect(diagnose(await node.cluster.checkups())).toContainEqual(
      expect.objectContaining({
        kind: 'versions',
        problem: expect.stringContaining('debros cluster remove n2'),
      }),
    )
    expect((await debros(['status', '--api', node.apiUrl])).out).toContain('debros cluster remove n2')
    expect((await debros(['doctor', '--peers', node.multiaddrs[0]])).out).toContain('rises from 4 to 8')
  }

  const removal = await debros(['cluster', 'remove', 'n2', '--api', nodes[1].apiUrl])
  expect(removal, removal.error).toMatchObject({ code: 0 })
  for (const [i, node] of nodes.entries()) {
    await expectRaised(node)
    // The base snapshot precedes the snapshot, after which a restart would no longer see the raise.
    expect(readdirSync(join(directories[i], 'archive')).join()).toContain('base')
  }
})

test('a member without the secret gets it before the raise ends the sharing', { tags: 'ci' }, async () => {
  const { start, directories } = await olderCluster()
  // The earliest versions stored the secret on no joining node, and no digest of it.
  for (const directory of directories) rmSync(join(directory, 'cluster.secret.first'), { force: true })
  rmSync(join(directories[2], 'cluster.secret'))
  const nodes = await Promise.all([0, 1, 2].map((i) => start(i)))
  for (const node of nodes) await expectRaised(node)
  expect(readFileSync(join(directories[2], 'cluster.secret'), 'utf8')).toContain('a secret for this test')
})
