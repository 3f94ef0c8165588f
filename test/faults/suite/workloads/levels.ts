/** One client counts up. The others read the number at every level, and each level must keep its promise. */
import { HistoryRecorder } from '../../../../src/testing/checkers/history.ts'
import type { LevelInput } from '../check-levels.ts'
import {
  createTables,
  lacksTable,
  Refused,
  rowsOf,
  settle,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

const LEVELS = ['none', 'weak', 'linearizable', 'strong'] as const

export const levels: WorkloadKind = {
  name: 'levels',
  what: 'a number that only grows is read at every level; each level keeps its promise',
  create(now): Workload {
    const recorder = new HistoryRecorder<LevelInput, number | null>({ now })
    let last = 0
    return {
      name: 'levels',
      clients: 3,
      setup: (cluster) =>
        createTables(cluster, ['CREATE TABLE level (n INTEGER)', 'INSERT INTO level VALUES (0)']),
      async step({ client, clientNumber, node, prng }) {
        if (clientNumber === 0) {
          const value = ++last
          await settle(recorder.invoke(client, { type: 'write', value }), 'writes', async () => {
            rowsOf(await node.client.execute([['UPDATE level SET n = max(n, ?)', value]]))
            return null
          })
          return
        }
        if (!node.running) return
        const level = prng.pick(LEVELS)
        const life = node.pid
        await settle(recorder.invoke(client, { type: 'read', level, life }), 'reads', async () => {
          const results = await node.client.query(['SELECT n FROM level'], { level })
          if (level === 'none' && lacksTable(results)) throw new Refused('nothing is there yet')
          return Number(rowsOf(results)[0]?.[0]?.[0])
        })
      },
      async finish({ client, node }) {
        for (const level of LEVELS) {
          await settle(
            recorder.invoke(client, { type: 'read', level, life: node.pid }),
            'reads',
            async () => {
              const [rows] = rowsOf(await node.client.query(['SELECT n FROM level'], { level }))
              return Number(rows?.[0]?.[0])
            },
          )
        }
      },
      histories: () => [{ name: 'levels', checker: 'levels', operations: recorder.history() }],
    }
  },
}
