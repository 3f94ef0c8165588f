/** Three processes of floor-node.ts. */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../../src/testing/free-ports.ts'
import { temporaryDirectory } from '../../test/processes/children.ts'
import type { FloorInit } from './floor-node.ts'
import { MeasuredCluster, MeasuredNode } from './process-cluster.ts'
import type { System } from './types.ts'

const PROGRAM = fileURLToPath(new URL('./floor-node.ts', import.meta.url))

export const floor: System = {
  name: 'floor',
  api: 'rqlite',
  version: () => Promise.resolve(`Node ${process.version}`),
  async start() {
    const directory = await temporaryDirectory('bench-floor')
    const [port = 0, ...httpPorts] = await freePorts(4)
    const nodes = httpPorts.map((httpPort, i) => {
      const id = `n${i + 1}`
      const dataDir = join(directory, id)
      const init: FloorInit = { dataDir, httpPort, leader: { httpPort: httpPorts[0] as number, port } }
      const args = ['--disable-warning=ExperimentalWarning', PROGRAM, JSON.stringify(init)]
      return new MeasuredNode({
        id,
        address: `127.0.0.1:${httpPort}`,
        dataDir,
        command: process.execPath,
        args,
      })
    })
    const leaderSeenBy = async (address: string): Promise<string> =>
      (await fetch(`http://${address}/`)).text()
    return await MeasuredCluster.start({ system: 'floor', api: 'rqlite', directory, nodes, leaderSeenBy })
  },
}
