/**
 * A restricted caller adds rows to a set, directly or through local replicas. The table also has another user's row, which
 * the checker reports as a phantom if a read returns it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { type LocalReplica, type NetworkClient, sql } from '../../../../src/client/index.ts'
import { HistoryRecorder } from '../../../checkers/history.ts'
import type { SetInput, SetOutput } from '../../../checkers/models.ts'
import type { FaultCluster } from '../cluster.ts'
import { NetworkClients } from './network-clients.ts'
import {
  SETUP_MS,
  settle,
  type Turn,
  UnexpectedAnswer,
  type Workload,
  type WorkloadKind,
} from './workload.ts'

const SCHEMA = [
  'CREATE TABLE notes (id INTEGER PRIMARY KEY, owner TEXT, element TEXT)',
  "INSERT INTO notes (owner, element) VALUES ('another user', 'hidden')",
  `INSERT INTO debros_rules (on_table, action, allow) VALUES
    ('notes', 'read', 'owner = caller()'), ('notes', 'insert', 'owner = caller()')`,
]
const READ = 'SELECT element FROM notes'
const SYNC_MS = 10_000
/** Steps of a write that fits the first budget, of one that is rolled back and rerun, and of one that exceeds its limit. */
const STEPS = { cheap: 1, rerun: 10_000, excessive: 1e9 }

/** Returns a restricted caller's API key. */
async function prepare(clients: NetworkClients, cluster: FaultCluster): Promise<string> {
  await clients.setup(cluster)
  const owner = clients.for('owner')
  await owner.services().database.execute(SCHEMA, { transaction: true, timeoutMs: SETUP_MS })
  return (await owner.keys().issue({ name: 'user', rights: ['rows'] })).text
}

export const tenant: WorkloadKind = {
  name: 'tenant',
  what: 'a restricted caller writes within and beyond its budget; reruns count once, and hidden rows stay hidden',
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    const clients = new NetworkClients('tenant')
    let user: NetworkClient
    let elements = 0
    const read = async ({ client }: Turn): Promise<void> => {
      await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
        const { values } = await user.database().query(READ, [], { level: 'linearizable' })
        return values.flat().map(String)
      })
    }
    return {
      name: 'tenant',
      clients: 1,
      async setup(cluster) {
        user = clients.with(await prepare(clients, cluster))
      },
      async step(turn) {
        const { client, prng } = turn
        if (prng.chance(0.4)) return await read(turn)
        const steps = prng.chance(0.05) ? STEPS.excessive : prng.pick([STEPS.cheap, STEPS.rerun])
        const element = `${++elements} after ${steps} steps`
        await settle(recorder.invoke(client, { type: 'add', element }), 'writes', async () => {
          // The row comes before the work, so that an exhausted budget has something to roll back.
          await user.database().query(sql`INSERT INTO notes (owner, element)
            WITH RECURSIVE work(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM work WHERE n < ${steps})
            SELECT caller(), ${element} FROM work WHERE n = 1`)
          if (steps === STEPS.excessive) throw new UnexpectedAnswer('a write exceeded its budget')
          return null
        })
      },
      finish: read,
      histories: () => [{ name: 'tenant', checker: 'set', operations: recorder.history() }],
      async close() {
        await Promise.all([user.disconnect(), clients.close()])
      },
    }
  },
}

export const offlineSync: WorkloadKind = {
  name: 'sync',
  what: "two local replicas write and sync; each write is applied once, and reaches the user's other device",
  create(now): Workload {
    const recorder = new HistoryRecorder<SetInput, SetOutput>({ now })
    const clients = new NetworkClients('sync')
    const users: NetworkClient[] = []
    const devices: LocalReplica[] = []
    let elements = 0
    const read = async (client: string, device: LocalReplica, timeoutMs: number): Promise<boolean> =>
      await settle(recorder.invoke(client, { type: 'read' }), 'reads', async () => {
        await device.synced({ timeoutMs })
        return (await device.query(READ)).rows.map(({ element }) => String(element))
      })
    return {
      name: 'sync',
      clients: 2,
      async setup(cluster) {
        const key = await prepare(clients, cluster)
        users.push(clients.with(key), clients.with(key))
        const init = { tables: ['notes'], owner: 'user', inMemory: true, timeoutMs: SETUP_MS }
        for (const user of users) devices.push(await user.replica(init))
      },
      async step({ client, clientNumber, prng }) {
        const device = devices[clientNumber] as LocalReplica
        if (prng.chance(0.2)) return void (await read(client, device, SYNC_MS))
        const element = `${client}.${++elements}`
        const open = recorder.invoke(client, { type: 'add', element })
        const { outcome } = await device.write(
          sql`INSERT INTO notes (owner, element) VALUES (caller(), ${element})`,
        )
        // A write stays pending during an outage, and later ones queue behind it.
        const result = await Promise.race([outcome, sleep(1_000)])
        if (result?.kind === 'done') open.ok(null)
        else open.unknown()
      },
      async finish({ client }) {
        // No write conflicts with another, so in the end both devices must have them all.
        for (const device of devices) await device.synced({ timeoutMs: SETUP_MS })
        for (const device of devices) {
          await read(client, device, SETUP_MS)
          const [{ rows }, refused] = await Promise.all([device.query(READ), device.refused()])
          if (rows.length !== elements || refused.length > 0)
            throw new UnexpectedAnswer(
              `${rows.length} of ${elements} rows; rejected: ${JSON.stringify(refused)}`,
            )
        }
      },
      histories: () => [{ name: 'sync', checker: 'set', operations: recorder.history() }],
      async close() {
        await Promise.all(devices.map((device) => device.close()))
        await Promise.all([...users.map((user) => user.disconnect()), clients.close()])
      },
    }
  },
}
