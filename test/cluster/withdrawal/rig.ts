/** A leader and a follower in this process. The follower can be kept from applying entries. */
import { createServer } from 'node:net'
import { expect, onTestFinished, vi } from 'vitest'
import { Counters, silentLogger } from '../../../src/base/index.ts'
import { newClient } from '../../../src/client/index.ts'
import { NodeStateMachine } from '../../../src/cluster/state-machine/state-machine.ts'
import { createAuthorizer, createNode, MemoryDataDir } from '../../../src/index.ts'
import { createNodeGateway } from '../../../src/server/gateway/index.ts'
import { startSignedProvider } from '../../signed-provider.ts'

const credentials = { username: 'operator', password: 'a password' }

export async function startRig(threads: number) {
  const provider = await startSignedProvider()
  const common = {
    authorizer: createAuthorizer(JSON.stringify([{ ...credentials, perms: ['all'] }])),
    clusterSecret: 'shared by both nodes',
    raft: { electionTimeoutMs: 5_000 },
    gateway: {},
    requireWalletGrant: false,
    loginProviders: ['notes', 'commits'].map((namespace) => provider.settings(namespace, namespace)),
  }
  const leader = await createNode({ ...common, dataDir: new MemoryDataDir(), http: { port: 0, threads: 0 } })
  await vi.waitUntil(() => leader.cluster.ready, 60_000)
  const { apply } = NodeStateMachine.prototype
  const gate = { leader: undefined, open: undefined, batches: [] }
  const spy = vi.spyOn(NodeStateMachine.prototype, 'apply').mockImplementation(function (entries, done) {
    gate.leader ??= this
    if (this === gate.leader) return apply.call(this, entries, done)
    gate.batches.push(entries.map(({ data = [] }) => Buffer.from(data)).join())
    void Promise.resolve(gate.open).then(() => apply.call(this, entries, done))
  })
  const touch = () => leader.storage.put(Buffer.from('touched'), new Uint8Array())
  await touch()
  const socket = `\0debros-withdrawal-${crypto.randomUUID()}`
  const sockets = createServer().listen(socket).unref()
  const onAppSockets = (serve) => sockets.on('connection', (one) => serve(one.unref(), () => {}))
  const local = { logger: silentLogger, counters: new Counters(), onAppSockets }
  const follower = await createNode({
    localGateway: (node) => createNodeGateway(node, local, { host: '127.0.0.1', port: 0, requireAuth: true }),
    ...common,
    dataDir: new MemoryDataDir(),
    http: { port: 0, threads },
    joinAddresses: [leader.raftAddress],
    joinCredentials: credentials,
  })
  await vi.waitUntil(() => follower.cluster.ready, 60_000)
  const operator = newClient({ appName: 'default', bootstrapPeers: [leader.multiaddrs[0]], credentials })
  const addressesOf = (node) => ({ api: node.apiUrl, gateway: node.gatewayUrl, peer: node.multiaddrs[0] })
  return {
    leader: addressesOf(leader),
    follower: { ...addressesOf(follower), socket },
    operator,
    nodes: { leader, follower },
    batches: gate.batches,
    endUserToken: (namespace) => provider.token('mallory', namespace),
    caughtUp: () => follower.cluster.sync(),
    async pause() {
      const { promise, resolve } = Promise.withResolvers<void>()
      gate.open = promise
      gate.batches.length = 0
      // While this entry is held, all later ones collect into one batch.
      await touch()
      await expect.poll(() => gate.batches.length).toBe(1)
      onTestFinished(() => resolve())
      return resolve
    },
    async stop() {
      await operator.disconnect()
      await Promise.all([follower.kill(), leader.kill()])
      sockets.close()
      spy.mockRestore()
      provider.stop()
    },
  }
}
