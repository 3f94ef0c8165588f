/** The stored directories of three older nodes start together on this version, without an operator, and lose nothing. */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { SERVED_LEVEL_MIN } from '../../src/base/feature-levels.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { readPeerId } from '../../src/p2p/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { unpackTarball } from '../fixtures/released/copied.ts'
import { type KilledRecord, NODE_IDS, RECORD_FILE, type StuckRecord } from '../fixtures/released/nodes.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const RELEASED = join(import.meta.dirname, '../fixtures/released')
const VERSIONS = globSync('*/killed-nodes.tar.gz', { cwd: RELEASED }).map(dirname).sort()
const LOCAL = { level: 'none' } as const

function unpack<Recorded>(path: string): { directory: string; record: Recorded } {
  const directory = temporaryDirectory()
  unpackTarball(path, directory)
  return { directory, record: JSON.parse(readFileSync(join(directory, RECORD_FILE), 'utf8')) }
}

/**
 * Every node gets a new port, so the nodes find each other as the manual says for moved ones: by bootstrap peers. That
 * needs no secret. Only the first node is given `clusterSecret`.
 */
async function startTogether(directory: string, clusterSecret?: string): Promise<DebrosNode[]> {
  const ports = await freePorts(NODE_IDS.length)
  const peers: string[] = []
  for (const [i, id] of NODE_IDS.entries()) {
    const peerId = await readPeerId(join(directory, id, 'identity.key'))
    peers.push(`/ip4/127.0.0.1/tcp/${ports[i]}/p2p/${peerId}`)
  }
  const starting = NODE_IDS.map((id, i) =>
    createNode({
      ...{ dataDir: join(directory, id), raftAddress: `127.0.0.1:${ports[i]}` },
      ...{ listenAddresses: ['/ip4/127.0.0.1/tcp/0'], bootstrapPeers: peers.toSpliced(i, 1) },
      ...(i === 0 && { clusterSecret }),
    }),
  )
  onTestFinished(
    async () => void (await Promise.allSettled(starting.map(async (node) => (await node).kill()))),
  )
  const nodes = await Promise.all(starting)
  await expect.poll(() => nodes.map(({ cluster }) => cluster.ready)).toEqual([true, true, true])
  return nodes
}

/** The replica's own rows, once it has applied every write. */
async function rowsOf(node: DebrosNode, query: string): Promise<unknown[]> {
  await node.cluster.sync()
  return (await node.database.query(query, [], LOCAL)).values.flat()
}

function expectKept<T>(found: readonly T[], sent: Record<'acknowledged' | 'unknown', readonly T[]>): void {
  expect(sent.acknowledged.length).toBeGreaterThan(100)
  expect(new Set(found).difference(new Set(sent.unknown))).toEqual(new Set(sent.acknowledged))
}

test.for(VERSIONS)(
  'released clusters - three nodes of %s that were killed under writes lose nothing',
  { tags: 'ci' },
  async (version) => {
    const { directory, record } = unpack<KilledRecord>(`${version}/killed-nodes.tar.gz`)
    const nodes = await startTogether(directory, record.secret)
    const replicas: unknown[] = []
    for (const node of nodes) {
      const rows = await rowsOf(node, 'SELECT value FROM load')
      const { entries } = await node.storage.list({ ...LOCAL, limit: 1_000 })
      const keys = entries.map(({ key }) => Buffer.from(key).toString('base64'))
      expectKept(rows, record.history.rows)
      expectKept(keys, record.history.keys)
      expect(entries.map(({ value }) => value)).toEqual(entries.map(({ key }) => key))
      expect((await node.cluster.status()).featureLevel).toBe(SERVED_LEVEL_MIN)
      replicas.push({ rows, entries })
    }
    expect(replicas).toEqual(nodes.map(() => replicas[0]))

    // 5bd3c95 stored no secret, so two of its nodes have had to fetch it.
    for (const id of NODE_IDS)
      expect(readFileSync(join(directory, id, 'cluster.secret'), 'utf8'), id).toContain(record.secret)
    await nodes[NODE_IDS.indexOf(record.lagging)]!.database.query('INSERT INTO load VALUES (-1)')
    for (const node of nodes) expect(await rowsOf(node, 'SELECT min(value) FROM load')).toEqual([-1])
  },
)

test('released clusters - three nodes of 0.3.0 that one write has stopped start again', {
  tags: 'ci',
}, async () => {
  const { directory, record } = unpack<StuckRecord>('0.3.0/stuck-nodes.tar.gz')
  const nodes = await startTogether(directory)
  const SUBJECTS = 'SELECT subject FROM tickets'
  for (const node of nodes) expect(await rowsOf(node, SUBJECTS)).toEqual(['new', 'new', 'new'])
  const app = { appName: 'default', bootstrapPeers: nodes[0]!.multiaddrs }
  await using owner = newClient(app)
  expect(await owner.storage().exists('greeting')).toBe(true)
  const { out } = await debros(['doctor', '--peers', app.bootstrapPeers[0]!])
  expect(out).toMatch(/could not plan \d+ of the requests in the namespace "default"/)

  await using user = newClient({ ...app, apiKey: record.apiKey })
  expect((await user.database().query('SELECT count(*) FROM tickets')).values).toEqual([[3]])
  await user.database().query(record.update)
  for (const node of nodes) expect(await rowsOf(node, SUBJECTS)).toEqual(['x', 'x', 'x'])
})
