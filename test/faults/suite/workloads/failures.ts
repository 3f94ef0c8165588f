/**
 * Statements that fail after many rows, for which SQLite has no statement journal. Their sizes straddle the point from which
 * a node counts a budget exactly, which a restarted node reaches sooner than the others. A row that one of them leaves
 * behind is a phantom in the set, and replicas that disagree fail the comparison at the end.
 */
import { DebrosError } from '../../../../src/base/index.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { SetInput, SetOutput } from '../../../checkers/models.ts'
import type { HostNode } from '../node.ts'
import { NetworkClients } from './network-clients.ts'
import {
  Refused,
  SETUP_MS,
  settle,
  type Turn,
  UnexpectedAnswer,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

const NAMESPACE = 'failures'

export const failures: WorkloadKind = {
  name: 'failures',
  what: 'statements under a budget fail at their last row, and must leave none of the others on any node',
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    const clients = new NetworkClients(NAMESPACE)
    let elements = 0
    const read = async ({ client }: Turn): Promise<void> => {
      await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
        const query = 'SELECT DISTINCT element FROM strict'
        const { values } = await clients.for(client).database().query(query, [], { level: 'linearizable' })
        return values.flat().map(String)
      })
    }
    return {
      name: 'failures',
      clients: 1,
      async setup(cluster) {
        await clients.setup(cluster)
        const schema = 'CREATE TABLE strict (element TEXT) STRICT'
        await clients.for('owner').database().query(schema, [], { timeoutMs: SETUP_MS })
        const [node] = cluster.nodes as [HostNode]
        node.command('namespace', 'limit', NAMESPACE, '--write-time', '1s')
      },
      async step(turn) {
        const { client, prng } = turn
        if (prng.chance(0.3)) return await read(turn)
        const [element, fails] = [`${++elements}`, prng.chance(0.7)]
        const rows = `${'(?1), '.repeat(fails ? prng.between(50, 250) : 1)}(${fails ? "x'00'" : '?1'})`
        await settle(recorder.invoke(client, { type: 'add', element }), 'writes', async () => {
          try {
            await clients.for(client).database().query(`INSERT INTO strict VALUES ${rows}`, [element])
          } catch (error) {
            const isOwn = error instanceof DebrosError && error.sqliteCode === 'SQLITE_CONSTRAINT'
            throw isOwn ? new Refused(error.message) : error
          }
          if (fails) throw new UnexpectedAnswer('a STRICT table has stored a BLOB as TEXT')
          return null
        })
      },
      finish: read,
      histories: () => [{ name: 'failures', checker: 'set', operations: recorder.history() }],
      close: () => clients.close(),
    }
  },
}
