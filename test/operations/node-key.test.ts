/** Replacing a node's key after its data directory has leaked, as docs/operating/leaks.md describes it. */
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger as logger } from '../../src/base/index.ts'
import { createNode } from '../../src/index.ts'
import { MemberTable, openIdentity, PeerHost, RpcService } from '../../src/p2p/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const SLOW = { tags: 'ci', timeout: 120_000 }
const WAIT = { timeout: 60_000 }
const SECRET = 'the secret of the cluster after its rotation'
const RETIRED = 'the secret of the cluster before its rotation'
const KEY = Buffer.from('k')

async function start(nodeId, dataDir, through?, clusterSecret = SECRET) {
  const joinAddresses = through ? [through.raftAddress] : []
  const node = await createNode({
    nodeId,
    dataDir,
    clusterSecret,
    joinAddresses,
    joinIntervalMs: 100,
    http: { port: 0 },
  })
  onTestFinished(() => node.stop())
  return node
}

async function expectVoters(node, ids) {
  const voters = async () => (await node.cluster.status()).members.map(({ id, voter }) => voter && id)
  await expect.poll(voters, WAIT).toEqual(ids)
}

/** Returns a function that calls a method for members with the key in this directory, on lasting connections. */
async function memberCalls(directory) {
  const identity = await openIdentity({ logger }, { path: join(directory, 'identity.key') })
  const host = new PeerHost({ identity, logger }, { listenAddresses: [], nodeAddress: '127.0.0.1:0' })
  const rpc = new RpcService({ host, members: new MemberTable(), logger })
  await host.start()
  onTestFinished(() => rpc.stop().then(() => host.stop()))
  return ({ peerId, raftAddress: address }) =>
    rpc.call({ peerId, address }, 'cluster/checkup', new Uint8Array(), { timeoutMs: 30_000 })
}

async function remove(member, others) {
  const removal = await debros(['cluster', 'remove', member.id, '--api', others[0].apiUrl])
  expect(removal).toMatchObject({ code: 0 })
  await member.stop()
  for (const node of others) await node.storage.get(KEY, { level: 'linearizable' })
}

test.for([1, 3])(
  'node key - is replaced in a cluster of %i, and a copy gets no access',
  SLOW,
  async (size) => {
    const [directory, copy] = [temporaryDirectory(), temporaryDirectory()]
    let leaked = await start('n1', directory)
    const oldKey = leaked.peerId
    // A single node needs a temporary member, because the last voter cannot be removed.
    const others = [await start('n2', temporaryDirectory(), leaked)]
    if (size === 3) others.push(await start('n3', temporaryDirectory(), leaked))
    const [other] = others
    const ids = ['n1', ...others.map(({ id }) => id)]
    await expectVoters(other, ids)
    await leaked.stop()
    cpSync(directory, copy, { recursive: true })
    writeFileSync(join(copy, 'cluster.secret'), RETIRED)
    leaked = await start('n1', directory, other)
    await expect.poll(() => [leaked, ...others].every(({ cluster }) => cluster.ready), WAIT).toBe(true)
    // More log than one message carries.
    for (let i = 0; i < 8; i++) await other.storage.put(KEY, Buffer.alloc(500_000))
    const call = await memberCalls(copy)
    await call(other)

    await remove(leaked, others)
    rmSync(directory, { recursive: true })
    const tables = vi.spyOn(MemberTable.prototype, 'replace')
    onTestFinished(() => tables.mockRestore())
    const renewed = await start('n1', directory, other)
    for (const node of [...others, renewed]) {
      await expectVoters(node, ids)
      await expect(call(node)).rejects.toMatchObject({ code: 'RPC_FORBIDDEN' })
    }
    expect(tables.mock.calls.flat(2).map(({ peerId }) => peerId)).not.toContain(oldKey)
    if (size === 1) await remove(other, [renewed])
    expect(await renewed.storage.get(KEY)).toBeDefined()

    const later = Buffer.from('later')
    await renewed.storage.put(later, later)
    const stale = await start('n1', copy, renewed, RETIRED)
    await expect(stale.storage.get(later, { timeoutMs: 2_000 })).rejects.toMatchObject({
      code: 'RAFT_NO_LEADER',
    })
    expect(await stale.storage.get(later, { level: 'none' })).toBeUndefined()
    await expect(call(renewed)).rejects.toMatchObject({ code: 'RPC_FORBIDDEN' })
    await expectVoters(renewed, size === 1 ? ['n1'] : ids)
  },
)
