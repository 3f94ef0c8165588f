/** The key-value store, over the client protocol: keys as registers, and counters that count every call once. */
import { DebrosError } from '../../../../src/base/index.ts'
import type { CounterInput, CounterOutput } from '../../../checkers/counter.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { KvInput, KvOutput } from '../../../checkers/models.ts'
import { NetworkClients } from './network-clients.ts'
import { settle, UnexpectedAnswer, type Workload, type WorkloadKind } from './workload.ts'

const KEYS = 3
const OPERATIONS_A_KEY = 120
const COUNTER = 'visits'

function numberIn(bytes: Uint8Array | undefined): KvOutput {
  return bytes === undefined ? null : Number(new TextDecoder().decode(bytes))
}

/**
 * Sends an addition again, like a program that missed the answer. If this fails, the addition still counts: the
 * first answer said so.
 */
async function repeat(add: () => Promise<number>, count: number): Promise<void> {
  const again = await add().catch((error: unknown) => {
    if (error instanceof DebrosError) return count
    throw error
  })
  if (again !== count) throw new UnexpectedAnswer(`an addition gave ${count}, and then ${again}`)
}

export const keysAndValues: WorkloadKind = {
  name: 'kv',
  what: 'keys are read, written, deleted, and compared and swapped by clients that change nodes; linearizable',
  create(now): Workload {
    const registers = new HistoryRecorder<KvInput, KvOutput>({ now })
    const visits = new HistoryRecorder<CounterInput, CounterOutput>({ now })
    const clients = new NetworkClients()
    const keys = new Set<string>()
    let operations = 0
    let additions = 0
    const readVisits = async (client: string): Promise<number> =>
      Number(numberIn(await clients.for(client).storage().get(COUNTER)) ?? 0)
    return {
      name: 'kv',
      clients: 3,
      setup: (cluster) => clients.setup(cluster),
      async step({ client, prng }) {
        const storage = clients.for(client).storage()
        if (prng.chance(0.3)) {
          if (prng.chance(0.4)) {
            await settle(visits.invoke(client, { type: 'read' }), 'reads', () => readVisits(client))
          } else {
            await settle(visits.invoke(client, { type: 'add', amount: 1 }), 'writes', async () => {
              const options = { requestId: `${client} ${++additions}` }
              const count = await storage.increment(COUNTER, 1, options)
              if (prng.chance(0.3)) await repeat(() => storage.increment(COUNTER, 1, options), count)
              return null
            })
          }
          return
        }
        const key = `k${prng.between(0, KEYS)}.${Math.floor(++operations / (KEYS * OPERATIONS_A_KEY))}`
        keys.add(key)
        const [value, expected] = [prng.between(0, 5), prng.between(0, 5)]
        const kind = prng.pick(['get', 'get', 'put', 'cas', 'cas', 'delete'] as const)
        switch (kind) {
          case 'get':
            await settle(registers.invoke(client, { type: 'get', key }), 'reads', async () =>
              numberIn(await storage.get(key)),
            )
            return
          case 'put':
            await settle(registers.invoke(client, { type: 'put', key, value }), 'writes', async () => {
              await storage.put(key, String(value))
              return null
            })
            return
          case 'delete':
            await settle(registers.invoke(client, { type: 'delete', key }), 'writes', async () => {
              await storage.delete(key)
              return null
            })
            return
          case 'cas':
            await settle(
              registers.invoke(client, { type: 'cas', key, expected, value }),
              'writes',
              async () => {
                return (await storage.compareAndSwap(key, String(expected), String(value))).swapped
              },
            )
        }
      },
      async finish({ client }) {
        const storage = clients.for(client).storage()
        await settle(visits.invoke(client, { type: 'read' }), 'reads', () => readVisits(client))
        for (const key of keys) {
          await settle(registers.invoke(client, { type: 'get', key }), 'reads', async () =>
            numberIn(await storage.get(key)),
          )
        }
      },
      histories: () => [
        { name: 'kv', checker: 'registers', operations: registers.history() },
        { name: 'kv-counter', checker: 'counter', operations: visits.history() },
      ],
      close: () => clients.close(),
    }
  },
}
