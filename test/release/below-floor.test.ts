/**
 * An operator skips a release, and replaces the nodes of a running 0.4.0 cluster with this version. The new nodes serve
 * nobody, and let the old ones go on, until no old member is left. Then the feature level rises by itself.
 */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { commitOf } from '../../scripts/releases.ts'
import { SERVED_LEVEL_MIN } from '../../src/base/feature-levels.ts'
import { createDatabaseClient, newClient } from '../../src/client/index.ts'
import { rowsOf } from '../cluster/replicas.ts'
import { findingsAt } from '../operations/remedies.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { releasedProgram } from '../upgrades/released-program.ts'

const THIS = join(import.meta.dirname, '../..')
const OPTIONS = { timeout: 900_000 }
const MIXED = { code: 'CLUSTER_VERSION_MIXED', outcome: 'not-applied' }

/** Inserts 0, 1, 2 and so on, through whichever node serves. The first failed write ends it. */
function startWriter({ nodes }: ProcessCluster) {
  const client = createDatabaseClient({ urls: nodes.map(({ url }) => url), timeoutMs: 120_000 })
  let acknowledged = 0
  let isRunning = true
  const writing = (async () => {
    for (; isRunning; acknowledged++) {
      const results = await client.execute([['INSERT INTO t VALUES (?)', acknowledged]])
      expect(results).toMatchObject([{ rows_affected: 1 }])
      await sleep(20)
    }
  })()
  writing.catch(() => {}) // until `more` or `stop`
  return {
    async more(): Promise<void> {
      const wanted = acknowledged + 20
      await Promise.race([writing, expect.poll(() => acknowledged).toBeGreaterThanOrEqual(wanted)])
    },
    /** Returns the acknowledged rows. */
    async stop(): Promise<number[][]> {
      isRunning = false
      await writing
      return Array.from({ length: acknowledged }, (_, i) => [i])
    },
    [Symbol.dispose]() {
      isRunning = false
    },
  }
}

async function startOld(): Promise<ProcessCluster> {
  const { root, missing } = await releasedProgram(commitOf('0.4.0')!)
  expect(missing).toBeUndefined()
  return await ProcessCluster.start({ root, flags: STEADY_LEADER })
}

async function replace(cluster: ProcessCluster, node: ProcessNode): Promise<void> {
  await node.stop()
  node.root = THIS
  cluster.restart(node)
}

/** The node is not ready, and names exactly these members. */
async function expectWaiting({ url }: ProcessNode, members: readonly ProcessNode[]): Promise<void> {
  const readiness = async () => {
    const response = await fetch(`${url}/readyz`).catch(() => undefined)
    const steps = (await response?.text())?.matchAll(/(\w+) runs [^;]+: upgrade or remove it/g)
    return [response?.status, Array.from(steps ?? [], ([, id]) => id).sort()]
  }
  await expect.poll(readiness, { interval: 200 }).toEqual([503, members.map(({ id }) => id)])
}

async function expectRaised(cluster: ProcessCluster, writer: ReturnType<typeof startWriter>): Promise<void> {
  await cluster.ready()
  await writer.more()
  const rows = await writer.stop()
  await cluster.converged()
  for (const node of cluster.nodes.filter(({ running }) => running)) {
    expect((await debros(['status', '--api', node.url])).out).toContain(`level ${SERVED_LEVEL_MIN}`)
    expect(await rowsOf(node, 't')).toEqual(rows)
    expect(node.output).not.toMatch(/DATA DIVERGED|DATA CORRUPT|fatal/)
  }
}

test(
  'below the floor - a new node serves only operators, until all members are upgraded',
  OPTIONS,
  async () => {
    await using cluster = await startOld()
    const [first, second, third] = cluster.nodes as [ProcessNode, ProcessNode, ProcessNode]
    await first.client.execute(['CREATE TABLE t (i INTEGER)'])
    using writer = startWriter(cluster)
    await writer.more()

    await replace(cluster, first)
    await expectWaiting(first, [second, third])
    await writer.more()
    for (const path of ['query?q=SELECT+1&level=none', 'query?q=SELECT+1', 'execute']) {
      const write = { method: 'POST', body: '["INSERT INTO t VALUES (-1)"]' }
      const response = await fetch(`${first.url}/db/${path}`, path === 'execute' ? write : {})
      expect([response.status, await response.text()], path).toEqual([
        503,
        expect.stringContaining('node2 runs'),
      ])
    }
    {
      await using client = newClient({
        appName: 'default',
        bootstrapPeers: [first.clientAddress],
        timeoutMs: 5_000,
      })
      await Promise.all(
        [
          client.database().query('SELECT 1'),
          client.storage().get('key'),
          client.storage().put('key', 'value'),
        ].map((call) => expect(call).rejects.toMatchObject(MIXED)),
      )
    }

    const named = expect.stringMatching(
      /node2 runs .*: upgrade or remove it; node3 runs .*: upgrade or remove it/,
    )
    expect((await debros(['status', '--api', first.url])).out).toEqual(named)
    expect(await findingsAt('--api', first.url)).toContainEqual(expect.objectContaining({ problem: named }))
    const backup = join(temporaryDirectory(), 'backup')
    expect(await debros(['backup', `${backup}.sqlite`, '--api', first.url])).toMatchObject({ code: 0 })
    expect(await debros(['backup', '--all', `${backup}.tar.gz`, '--api', first.url])).toMatchObject({
      code: 0,
    })
    expect(await debros(['backup', 'verify', `${backup}.tar.gz`])).toMatchObject({ code: 0 })

    // It is made the leader, and gives way.
    const terms = () => first.output.split('this node is now the leader').length
    const before = terms()
    const body = JSON.stringify({ id: first.id })
    await fetch(`${(await cluster.leader()).url}/leader`, { method: 'POST', body })
    await expect.poll(terms).toBeGreaterThan(before)
    await expect.poll(async () => (await cluster.leader()).id).not.toBe(first.id)
    await writer.more()

    await replace(cluster, second)
    for (const node of [first, second]) await expectWaiting(node, [third])
    await expect.poll(async () => (await cluster.leader()).id).toBe(third.id)
    await writer.more()

    await replace(cluster, third)
    await expectRaised(cluster, writer)
  },
)

test('below the floor - the level rises when the last old member is removed', OPTIONS, async () => {
  await using cluster = await startOld()
  const [first, second, third] = cluster.nodes as [ProcessNode, ProcessNode, ProcessNode]
  await first.client.execute(['CREATE TABLE t (i INTEGER)'])
  using writer = startWriter(cluster)
  await replace(cluster, first)
  await expectWaiting(first, [second, third])
  await replace(cluster, second)
  await expectWaiting(second, [third])
  await writer.more()

  await third.kill()
  await expect
    .poll(async () => await (await fetch(`${first.url}/readyz`)).text())
    .toContain('cluster remove node3')
  expect(await debros(['cluster', 'remove', third.id, '--api', first.url])).toMatchObject({ code: 0 })
  await expectRaised(cluster, writer)
})
