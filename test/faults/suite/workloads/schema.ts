/**
 * One client changes the table that the others write to. Rows also contain random values, which must be the same on all
 * replicas.
 */

import { HistoryRecorder } from '../../../checkers/history.ts'
import type { SetInput, SetOutput } from '../../../checkers/models.ts'
import { createTables, rowsOf, settle, type Turn, type Workload, type WorkloadKind } from './workload.ts'

const COLUMNS_MAX = 5

export const schema: WorkloadKind = {
  name: 'schema',
  what: 'rows are inserted while columns and indexes come and go; none is lost',
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    const columns: string[] = []
    let [elements, changes] = [0, 0]

    const change = async ({ node, prng }: Turn): Promise<void> => {
      const number = ++changes
      const oldest = columns.length > COLUMNS_MAX ? columns.shift() : undefined
      const statement =
        oldest !== undefined
          ? `ALTER TABLE notes DROP COLUMN ${oldest}`
          : prng.chance(0.3)
            ? `CREATE INDEX index${number} ON notes (drawn, at)`
            : `ALTER TABLE notes ADD COLUMN column${number} INTEGER NOT NULL DEFAULT ${number}`
      try {
        rowsOf(await node.client.execute([statement]))
        if (statement.includes(' ADD ')) columns.push(`column${number}`)
      } catch (error) {
        // Whatever the outcome was, its name is not used again.
        if (!('outcome' in (error as object))) throw error
      }
    }

    return {
      name: 'schema',
      clients: 3,
      setup: (cluster) =>
        createTables(cluster, [
          `CREATE TABLE notes (element TEXT PRIMARY KEY, drawn INTEGER DEFAULT (random()), at TEXT DEFAULT CURRENT_TIMESTAMP)`,
        ]),
      async step(turn) {
        const { client, clientNumber, node, prng } = turn
        if (clientNumber === 0) return await change(turn)
        if (prng.chance(0.3)) {
          await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
            const [rows] = rowsOf(
              await node.client.query(['SELECT element FROM notes'], { level: 'linearizable' }),
            )
            return (rows ?? []).map(([element]) => String(element))
          })
          return
        }
        const element = `${client}.${++elements}`
        await settle(recorder.invoke(client, { type: 'add', element }), 'writes', async () => {
          rowsOf(await node.client.execute([['INSERT INTO notes (element) VALUES (?)', element]]))
          return null
        })
      },
      async finish({ client, node }) {
        await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
          const [rows] = rowsOf(await node.client.query(['SELECT element FROM notes'], { level: 'strong' }))
          return (rows ?? []).map(([element]) => String(element))
        })
      },
      histories: () => [{ name: 'schema', checker: 'set', operations: recorder.history() }],
    }
  },
}
