/**
 * The three nodes that a worker keeps for test files that neither kill, partition nor configure a node. Each file gets
 * a namespace of its own. See also test/file-order.ts.
 */
import { afterAll, expect } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'
import { kept } from '../kept-cluster.ts'
import { PATIENT_CATCH_UP, PATIENT_READS } from './timing.ts'

let files = 0

/** The namespaces that belong to no file, such as `default`, with their sizes. */
const common = (namespaces) =>
  namespaces
    .filter(({ name }) => !/^file\d+-app/.test(name))
    .map(({ name, storedBytes }) => [name, storedBytes])

/** Call this at the top level of a file. Further namespaces must have `namespace` as their prefix. */
export async function sharedCluster() {
  kept.cluster ??= await startCluster({
    // A stall must not cause an election.
    raft: { electionTimeoutMs: 60_000 },
    timing: { ...PATIENT_CATCH_UP, ...PATIENT_READS },
  })
  const { cluster } = kept
  const namespace = `file${++files}-app`
  const list = () => cluster.nodes[0].node.namespaces.list()
  const before = await list()
  const clients = []
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.disconnect()))
    expect(common(await list()), 'namespaces that other files could use, too').toEqual(common(before))
  })
  return {
    namespace,
    nodes: cluster.nodes,
    leader: () => cluster.leader(),
    converged: (timeoutMs) => cluster.converged(timeoutMs),
    client(config = {}) {
      const client = cluster.client({ appName: namespace, ...config })
      clients.push(client)
      return client
    },
  }
}
