/** Nodes that `debros node` starts, which has settings that rqlite's command line lacks. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '../../src/testing/free-ports.ts'
import { temporaryDirectory } from '../../test/processes/children.ts'
import type { SystemName } from '../types.ts'
import { MeasuredCluster, MeasuredNode } from './process-cluster.ts'
import { leaderSeenBy } from './rqlited.ts'
import type { Cluster, ClusterInit } from './types.ts'

/** @param root Working copy whose build runs */
export async function startNodes(
  system: SystemName,
  root: string,
  { nodes: count = 3, settings = [], gateway = false, profileTo }: ClusterInit,
): Promise<Cluster> {
  const directory = await temporaryDirectory(`bench-${system}`)
  const secretFile = join(directory, 'cluster.secret')
  await writeFile(secretFile, 'a secret of this measurement only\n', { mode: 0o600 })
  const ports = await freePorts(4 * count)
  const portsOf = (i: number) => ports.slice(4 * i, 4 * i + 4) as [number, number, number, number]
  const raftAddresses = Array.from({ length: count }, (_, i) => `127.0.0.1:${portsOf(i)[1]}`)
  const together = ['--bootstrap-expect', String(count), '--rqlite-join-address', raftAddresses.join()]
  const nodes = raftAddresses.map((raftAddress, i) => {
    const [http, raft, p2p, apps] = portsOf(i)
    const [clientAddress, gatewayAddress] = [`/ip4/127.0.0.1/tcp/${p2p}`, `127.0.0.1:${apps}`]
    const id = `n${i + 1}`
    const dataDir = join(directory, id)
    const args = [
      ...['node', '--id', id, '--data', dataDir],
      ...['--rqlite-http-port', String(http), '--rqlite-raft-port', String(raft), '--raft-host', '127.0.0.1'],
      ...['--listen-address', clientAddress, '--cluster-secret-file', secretFile],
      ...(count > 1 ? together : []),
      // On loopback, `false` equals `local`, which the checkouts of `--against` may not know.
      ...(gateway ? ['--gateway-addr', gatewayAddress, '--gateway-require-auth=false'] : []),
      ...settings,
    ]
    const address = `127.0.0.1:${http}`
    const node = new MeasuredNode({
      id,
      address,
      raftAddress,
      dataDir,
      ...(profileTo === undefined
        ? { command: join(root, 'bin/debros'), args }
        : {
            command: process.execPath,
            args: ['--cpu-prof', `--cpu-prof-dir=${profileTo}`, join(root, 'dist/cli/main.js'), ...args],
          }),
    })
    return Object.assign(node, { clientAddress }, gateway && { gatewayAddress })
  })
  // A profile is only written when the process ends by itself.
  const endedBy = profileTo === undefined ? 'SIGKILL' : 'SIGTERM'
  return await MeasuredCluster.start({ system, api: 'rqlite', directory, nodes, leaderSeenBy, endedBy })
}
