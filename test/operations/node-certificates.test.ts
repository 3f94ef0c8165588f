/** Nodes that prove certificates to each other, started with the flags of rqlited. */
import { copyFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createNode, type DebrosNode, MemoryDataDir, type NodeOptions } from '../../src/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { RqlitedNodes } from '../processes/rqlited.ts'

const file = (name: string): string => new URL(`../fixtures/tls/nodes/${name}`, import.meta.url).pathname

/** All certificates there have the same key. */
const certificate = (path: string, ...more: readonly string[]): string[] => [
  ...['-node-cert', path, '-node-key', file('node.key.pem')],
  ...more,
]

const CA = ['-node-ca-cert', file('ca.pem')]

describe('certificates between nodes', { timeout: 240_000 }, () => {
  test('one name for all, and certificates in both directions - nodes replicate, and elect another leader', async () => {
    await using nodes = await RqlitedNodes.create()
    const names = ['-node-verify-server-name', 'cluster.test', '-node-verify-common-name', 'named']
    const flags = certificate(file('named.pem'), ...CA, ...names, '-node-verify-client')
    const [leader, second, third] = await nodes.addThree(flags)
    await third.execute('CREATE TABLE t (v INTEGER)', 'INSERT INTO t VALUES (1)')
    await leader.kill()
    await second.until('another leader', async () => {
      const seen = (await second.status()).store.leader?.node_id
      return seen !== undefined && seen !== '' && seen !== leader.id
    })
    expect(await second.query('SELECT v FROM t')).toMatchObject({ results: [{ values: [[1]] }] })
  })

  test('self-signed - a node that verifies joins nobody, and both say why', async () => {
    await using nodes = await RqlitedNodes.create()
    const flags = certificate(file('self-signed.pem'))
    const first = (await nodes.add()).start(flags)
    await first.waitForLeader()
    const joiner = (await nodes.add()).start([...flags, '-join', first.raftAddress, '-join-interval', '1s'])
    await joiner.until('HTTP', () => joiner.fetch('/status').catch(() => undefined))
    expect((await joiner.status()).store.leader?.addr ?? '').toBe('')
    expect(await joiner.exit()).toBe(1)
    expect(joiner.output).toMatch(/certificate is not trusted: it is self-signed/)
    await expect.poll(() => first.output).toMatch(/a peer rejected the certificate of this node/)
    expect(Object.keys(await first.members())).toEqual(['0'])
  })

  test('renewed while the node runs - a node waiting for that joins', async () => {
    await using nodes = await RqlitedNodes.create()
    await mkdir(nodes.directory, { recursive: true })
    const path = join(nodes.directory, 'node.pem')
    await copyFile(file('expired.pem'), path)
    const first = (await nodes.add()).start(certificate(path, ...CA))
    await first.waitForLeader()
    const patience = ['-join-interval', '500ms', '-join-attempts', '100']
    const joiner = await nodes.add()
    joiner.start([...certificate(file('node.pem'), ...CA), '-join', first.raftAddress, ...patience])
    await joiner.until('a refusal', async () =>
      /certificate is not trusted: it has expired/.test(joiner.output),
    )
    await copyFile(file('node.pem'), path)
    await joiner.waitForLeader()
  })
})

test('a cluster without certificates - gets them node by node, and stays writable', async () => {
  const ports = await freePorts(3)
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const dataDirs = ports.map(() => new MemoryDataDir())
  const nodes: DebrosNode[] = []
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.kill()))))
  const start = async (at: number, given?: NodeOptions['certificate']): Promise<void> => {
    const raftAddress = addresses[at] as string
    nodes[at] = await createNode({
      ...{
        dataDir: dataDirs[at] as MemoryDataDir,
        nodeId: `node${at}`,
        raftAddress,
        clusterSecret: 'shared',
      },
      ...(at > 0 && { joinAddresses: addresses.slice(0, 1), joinIntervalMs: 50 }),
      ...(given && { certificate: given }),
    })
  }
  for (const at of dataDirs.keys()) await start(at)
  const write = (sql: string): Promise<unknown> => (nodes[2] as DebrosNode).database.execute([sql])
  await write('CREATE TABLE t (v INTEGER)')
  const own = { certFile: file('node.pem'), keyFile: file('node.key.pem'), caFile: file('ca.pem') }
  for (const given of [
    { ...own, noVerify: true },
    { ...own, verifyClient: true },
  ]) {
    for (const at of dataDirs.keys()) {
      await nodes[at]?.stop()
      await start(at, given)
      await write('INSERT INTO t VALUES (1)')
    }
  }
  for (const node of nodes) {
    const { results } = await node.database.query(['SELECT count(*) FROM t'], { level: 'linearizable' })
    expect(results).toMatchObject([{ values: [[6]] }])
  }
})

test('a certificate on one side only - the node that joins says at once which side lacks one', async () => {
  const own = { certFile: file('node.pem'), keyFile: file('node.key.pem'), caFile: file('ca.pem') }
  const start = async (init: Partial<NodeOptions>): Promise<DebrosNode> => {
    const node = await createNode({ dataDir: new MemoryDataDir(), clusterSecret: 'shared', ...init })
    onTestFinished(() => node.kill())
    return node
  }
  const asking = await start({ certificate: { ...own, verifyClient: true } })
  for (const together of [{}, { bootstrapExpect: 2 }]) {
    await expect(start({ joinAddresses: [asking.raftAddress], ...together })).rejects.toMatchObject({
      code: 'RPC_FORBIDDEN',
      message: expect.stringContaining('asks others for a certificate'),
    })
  }
  const without = await start({})
  const joins = { joinAddresses: [without.raftAddress], joinAttempts: 1 }
  await expect(start({ certificate: own, ...joins })).rejects.toThrow(/start that node with -node-cert/)
})
