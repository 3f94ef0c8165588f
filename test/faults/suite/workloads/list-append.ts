/** Transactions that append to lists and read them, over the HTTP API. */

import { HistoryRecorder } from '../../../checkers/history.ts'
import type { ListAppendInput, ListAppendOutput } from '../../../checkers/list-append.ts'
import { createTables, rowsOf, settle, type Workload, type WorkloadKind } from './workload.ts'

const LISTS = ['x', 'y', 'z']
/** Then clients continue with new lists, so that reads stay short. */
const VALUES_A_LIST = 150

const READ = 'SELECT value FROM lists WHERE list = ? ORDER BY id'

export const listAppend: WorkloadKind = {
  name: 'append',
  what: 'transactions append to lists and read them; strictly serializable',
  create(now): Workload {
    const recorder = new HistoryRecorder<ListAppendInput, ListAppendOutput>({ now })
    const lists = new Set<string>()
    let values = 0
    const draw = (letter: string): string => {
      const list = `${letter}${Math.floor(values / VALUES_A_LIST)}`
      lists.add(list)
      return list
    }
    return {
      name: 'append',
      clients: 4,
      setup: (cluster) =>
        createTables(cluster, [
          'CREATE TABLE lists (id INTEGER PRIMARY KEY AUTOINCREMENT, list TEXT, value INTEGER)',
          'CREATE INDEX by_list ON lists (list)',
        ]),
      async step({ client, node, prng }) {
        const chosen = LISTS.filter(() => prng.chance(0.5)).map(draw)
        if (chosen.length === 0) chosen.push(draw('x'))
        if (prng.chance(0.4)) {
          const input = chosen.map((key) => ({ type: 'read', key }) as const)
          const level = prng.pick(['linearizable', 'strong'] as const)
          await settle(recorder.invoke(client, input), 'reads', async () => {
            const results = await node.client.query(
              chosen.map((list) => [READ, list]),
              { level, transaction: true },
            )
            return rowsOf(results).map((rows) => rows.map(([value]) => Number(value)))
          })
          return
        }
        const input: ListAppendInput = chosen.flatMap((key) => [
          { type: 'append', key, value: ++values },
          { type: 'read', key },
        ])
        await settle(recorder.invoke(client, input), 'writes', async () => {
          const statements = input.map((step) =>
            step.type === 'append'
              ? (['INSERT INTO lists (list, value) VALUES (?, ?)', step.key, step.value] as const)
              : ([READ, step.key] as const),
          )
          const results = rowsOf(await node.client.request(statements, { transaction: true }))
          return input.map((step, i) =>
            step.type === 'append' ? null : (results[i] ?? []).map(([value]) => Number(value)),
          )
        })
      },
      async finish({ client, node }) {
        const all = [...lists]
        const open = recorder.invoke(
          client,
          all.map((key) => ({ type: 'read', key })),
        )
        await settle(open, 'reads', async () => {
          const statements = all.map((list) => [READ, list] as const)
          const results = rowsOf(await node.client.query(statements, { level: 'strong', transaction: true }))
          return results.map((rows) => rows.map(([value]) => Number(value)))
        })
      },
      histories: () => [{ name: 'append', checker: 'list-append', operations: recorder.history() }],
    }
  },
}
