/** Additions that are repeated under the same request id, at another node, until their outcome is known. */
import { DatabaseClientError } from '../../../../src/client/index.ts'
import type { CounterInput, CounterOutput } from '../../../checkers/counter.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { HostNode } from '../node.ts'
import { createTables, rowsOf, settle, type Workload, type WorkloadKind } from './workload.ts'

const ATTEMPTS = 6
/** Some answers are not waited for, so that there are repetitions even without faults. */
const IMPATIENT_MS = 30

async function read(node: HostNode): Promise<number> {
  const [rows] = rowsOf(await node.client.query(['SELECT n FROM counter'], { level: 'linearizable' }))
  return Number(rows?.[0]?.[0])
}

export const counter: WorkloadKind = {
  name: 'counter',
  what: 'additions, repeated at other nodes when their outcome is unknown; each counts once',
  create(now): Workload {
    const recorder = new HistoryRecorder<CounterInput, CounterOutput>({ now })
    let requests = 0
    return {
      name: 'counter',
      clients: 2,
      setup: (cluster) =>
        createTables(cluster, [
          'CREATE TABLE counter (n INTEGER NOT NULL)',
          'INSERT INTO counter VALUES (0)',
        ]),
      async step({ client, node, cluster, prng }) {
        if (prng.chance(0.4)) {
          await settle(recorder.invoke(client, { type: 'read' }), 'reads', () => read(node))
          return
        }
        const amount = prng.between(1, 10)
        const requestId = `${client} ${++requests}`
        await settle(recorder.invoke(client, { type: 'add', amount }), 'writes', async () => {
          let mayHaveHappened = false
          for (let attempt = 0; ; attempt++) {
            const asked = attempt === 0 ? node : prng.pick(cluster.nodes)
            const signal = prng.chance(0.2) ? { signal: AbortSignal.timeout(IMPATIENT_MS) } : {}
            try {
              const statement = ['UPDATE counter SET n = n + ?', amount] as const
              rowsOf(await asked.client.execute([statement], { requestId, ...signal }))
              return null
            } catch (error) {
              if (error instanceof DatabaseClientError) mayHaveHappened ||= error.outcome === 'unknown'
              // The client gives up after its time limit.
              else if ((error as Error).name === 'TimeoutError') mayHaveHappened = true
              else throw error
              if (attempt === ATTEMPTS) {
                const outcome = mayHaveHappened ? 'unknown' : 'not-applied'
                throw new DatabaseClientError('gave up', outcome)
              }
            }
          }
        })
      },
      async finish({ client, node }) {
        await settle(recorder.invoke(client, { type: 'read' }), 'reads', () => read(node))
      },
      histories: () => [{ name: 'counter', checker: 'counter', operations: recorder.history() }],
    }
  },
}
