/** Transfers between accounts, in transactions over the HTTP API. */
import type { BankInput, BankOutput } from '../../../checkers/bank.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import { createTables, Refused, rowsOf, settle, type Workload, type WorkloadKind } from './workload.ts'

const ACCOUNTS = ['ann', 'ben', 'cem', 'dua', 'eli']
const INITIAL = 100

export const bank: WorkloadKind = {
  name: 'bank',
  what: 'transfers between accounts; no money is lost or made, and nobody is overdrawn',
  create(now): Workload {
    const recorder = new HistoryRecorder<BankInput, BankOutput>({ now })
    const initial = Object.fromEntries(ACCOUNTS.map((name) => [name, INITIAL]))
    return {
      name: 'bank',
      clients: 2,
      setup: (cluster) =>
        createTables(cluster, [
          'CREATE TABLE accounts (name TEXT PRIMARY KEY, balance INTEGER NOT NULL CHECK (balance >= 0))',
          ...ACCOUNTS.map((name) => `INSERT INTO accounts VALUES ('${name}', ${INITIAL})`),
        ]),
      async step({ client, node, prng }) {
        if (prng.chance(0.4)) {
          const level = prng.pick(['linearizable', 'strong'] as const)
          await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
            const [rows] = rowsOf(await node.client.query(['SELECT name, balance FROM accounts'], { level }))
            return Object.fromEntries(rows ?? []) as BankOutput
          })
          return
        }
        const [from, to, amount] = [prng.pick(ACCOUNTS), prng.pick(ACCOUNTS), prng.between(1, 60)]
        await settle(recorder.invoke(client, { type: 'transfer', from, to, amount }), 'writes', async () => {
          const move = 'UPDATE accounts SET balance = balance + ? WHERE name = ?'
          const statements = [
            [move, -amount, from],
            [move, amount, to],
          ] as const
          const results = await node.client.execute(statements, { transaction: true })
          const failed = results.find((result) => 'error' in result)
          if (failed !== undefined && /CHECK constraint/.test(String(failed.error)))
            throw new Refused('overdrawn')
          rowsOf(results)
          return null
        })
      },
      async finish({ client, node }) {
        await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
          const statement = 'SELECT name, balance FROM accounts'
          const [rows] = rowsOf(await node.client.query([statement], { level: 'strong' }))
          return Object.fromEntries(rows ?? []) as BankOutput
        })
      },
      histories: () => [
        { name: 'bank', checker: 'bank', options: { initial }, operations: recorder.history() },
      ],
    }
  },
}
