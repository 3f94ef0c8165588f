/** Clients take turns with a lock, over the client protocol. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Prng } from '../../../../src/base/index.ts'
import type { NetworkLock } from '../../../../src/client/index.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { LeaseInput, LeaseOutput } from '../check-leases.ts'
import { NetworkClients } from './network-clients.ts'
import { settle, type Workload, type WorkloadKind } from './workload.ts'

const LOCK = 'turn'
const TTL_MS = 2_000
const WAIT_MS = 8_000
/** How often a holder looks how long the lock is still guaranteed. */
const LOOK_MS = 20

/** Some turns outlast the lock's lifetime, so they need its renewals. */
function lengthOf(prng: Prng): number {
  return prng.chance(0.2) ? prng.between(TTL_MS, 2 * TTL_MS) : prng.between(10, 300)
}

/** Keeps the lock for this time, or until the signal says that it is lost, like a program that works meanwhile. */
async function keep(lock: NetworkLock, ms: number, now: () => number): Promise<LeaseOutput> {
  const from = now()
  let guaranteedUntil = from
  while (!lock.signal.aborted && now() < from + ms) {
    guaranteedUntil = now() + lock.leftMs
    await sleep(LOOK_MS, undefined, { signal: lock.signal }).catch(() => {})
  }
  const told = now()
  return { token: lock.token, from, until: Math.min(told, guaranteedUntil), told }
}

export const leases: WorkloadKind = {
  name: 'leases',
  what: 'clients take turns with a lock; never two at once, and each with a larger token than those before',
  create(now): Workload {
    const recorder = new HistoryRecorder<LeaseInput, LeaseOutput>({ now })
    const clients = new NetworkClients()
    return {
      name: 'leases',
      clients: 3,
      setup: (cluster) => clients.setup(cluster),
      async step({ client, prng }) {
        const ms = lengthOf(prng)
        await settle(recorder.invoke(client, { type: 'hold', lock: LOCK }), 'writes', async () => {
          const lock = await clients.for(client).locks().acquire(LOCK, { ttlMs: TTL_MS, waitMs: WAIT_MS })
          const turn = await keep(lock, ms, now)
          // Even if this is not confirmed, the lock was held until then.
          await lock.release().catch(() => {})
          return turn
        })
      },
      finish: async () => {},
      histories: () => [{ name: 'leases', checker: 'leases', operations: recorder.history() }],
      close: () => clients.close(),
    }
  },
}
