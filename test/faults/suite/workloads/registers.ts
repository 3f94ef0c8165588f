/** Rows that are read, written, and conditionally written, over the HTTP API. */

import { HistoryRecorder } from '../../../checkers/history.ts'
import type { KvInput, KvOutput } from '../../../checkers/models.ts'
import { createTables, rowsOf, settle, type Workload, type WorkloadKind } from './workload.ts'

/**
 * Few clients use the same row at the same time, and rows are abandoned after a while, which keeps the search short.
 */
const ROWS = 3
const OPERATIONS_A_ROW = 120

export const registers: WorkloadKind = {
  name: 'registers',
  what: 'rows are read, written, and compared and set; linearizable',
  create(now): Workload {
    const recorder = new HistoryRecorder<KvInput, KvOutput>({ now })
    const keys = new Set<string>()
    let operations = 0
    return {
      name: 'registers',
      clients: 4,
      setup: (cluster) =>
        createTables(cluster, ['CREATE TABLE registers (key TEXT PRIMARY KEY, value INTEGER)']),
      async step({ client, node, prng }) {
        const key = `r${prng.between(0, ROWS)}.${Math.floor(++operations / (ROWS * OPERATIONS_A_ROW))}`
        keys.add(key)
        const value = prng.between(0, 5)
        const kind = prng.pick(['get', 'get', 'put', 'cas', 'cas'] as const)
        if (kind === 'get') {
          await settle(recorder.invoke(client, { type: 'get', key }), 'reads', async () => {
            const level = prng.pick(['linearizable', 'strong'] as const)
            const statement = ['SELECT value FROM registers WHERE key = ?', key] as const
            const [rows] = rowsOf(await node.client.query([statement], { level }))
            return (rows?.[0]?.[0] ?? null) as KvOutput
          })
        } else if (kind === 'put') {
          await settle(recorder.invoke(client, { type: 'put', key, value }), 'writes', async () => {
            const sql =
              'INSERT INTO registers VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value'
            rowsOf(await node.client.execute([[sql, key, value]]))
            return null
          })
        } else {
          const expected = prng.between(0, 5)
          await settle(recorder.invoke(client, { type: 'cas', key, expected, value }), 'writes', async () => {
            const sql = 'UPDATE registers SET value = ? WHERE key = ? AND value = ?'
            const results = await node.client.execute([[sql, value, key, expected]])
            rowsOf(results)
            return (results[0] as { rows_affected?: number }).rows_affected === 1
          })
        }
      },
      async finish({ client, node }) {
        for (const key of keys) {
          await settle(recorder.invoke(client, { type: 'get', key }), 'reads', async () => {
            const statement = ['SELECT value FROM registers WHERE key = ?', key] as const
            const [rows] = rowsOf(await node.client.query([statement], { level: 'strong' }))
            return (rows?.[0]?.[0] ?? null) as KvOutput
          })
        }
      },
      histories: () => [{ name: 'registers', checker: 'registers', operations: recorder.history() }],
    }
  },
}
