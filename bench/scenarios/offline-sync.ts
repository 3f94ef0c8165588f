/** The traffic of a local replica, and what its queued writes cost a node. */
import { gzipSync } from 'node:zlib'
import type { LocalReplica, newClient as NewClient } from '../../src/client/index.ts'
import { PoorNetwork } from '../../test/browser/poor-network.ts'
import { cpuSeconds } from '../cpu.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'

const SIZES = [20_000, 200_000]
const WRITES = 5_000
const ROUNDS = 3
const SCHEMA = [
  'CREATE TABLE tasks (id INTEGER PRIMARY KEY, title TEXT, state TEXT, due INTEGER)',
  'CREATE TABLE projects (id INTEGER PRIMARY KEY); INSERT INTO projects VALUES (1), (2)',
  'CREATE TABLE notes (id TEXT PRIMARY KEY, owner TEXT, text TEXT)',
  "INSERT INTO debros_rules VALUES ('notes', 'read', 'owner = caller()'), ('notes', 'insert', 'owner = caller()')",
]
const FILL = `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) REPLACE INTO tasks
  SELECT i, 'Call customer ' || hex(randomblob(4)) || ' about the order', iif(i % 3, 'open', 'done'), 1800000000 + random() % 9999999 FROM n`

export const offlineSync: Scenario = {
  name: 'offline-sync',
  title: 'Offline sync: traffic and queued writes',
  method: `One node, and a local replica behind a proxy that counts bytes. The first sync is compared with the gzipped JSON of its rows. Then another table's filter gains one row. An end user and an administrator each queue ${WRITES} inserts offline, in turns, after one round of warm-up; the figure is the ratio of the node's CPU times.`,
  systems: ['debros'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros', { nodes: 1, settings: [] })
  if (cluster === undefined) return { rows: [] }
  const { newClient } = (await import(LIBRARY)) as { newClient: typeof NewClient }
  const address = String((await cluster.leader()).clientAddress)
  await using admin = newClient({ appName: 'bench', bootstrapPeers: [address] })
  for (const sql of SCHEMA) await admin.database().query(sql)
  const network = await PoorNetwork.start([Number(/(?:tcp\/|:)(\d+)/.exec(address)?.[1])])
  const traffic = (): number => network.traffic.up + network.traffic.down
  const withReplica = async <T>(
    right: 'admin' | 'rows',
    tables: Parameters<LocalReplica['setTables']>[0],
    use: (local: LocalReplica) => Promise<T>,
  ): Promise<T> => {
    const { text: apiKey } = await admin.keys().issue({ rights: [right] })
    await using client = newClient({
      appName: 'bench',
      apiKey,
      bootstrapPeers: [`127.0.0.1:${network.ports[0]}`],
    })
    await using local = await client.replica({ tables, inMemory: true })
    return await use(local)
  }
  const upload = async (local: LocalReplica): Promise<number> => {
    network.quality = 'off'
    for (let i = 0; i < WRITES; i++)
      await local.write("INSERT INTO notes VALUES (?, caller(), 'Buy tea')", [crypto.randomUUID()])
    const before = cpuSeconds(cluster) ?? Number.NaN
    network.quality = 'good'
    await local.synced()
    if (local.status.refused > 0) throw new Error('some writes were rejected')
    return (cpuSeconds(cluster) ?? Number.NaN) - before
  }
  const rows: Row[] = []
  try {
    for (const size of SIZES) {
      await admin.database().query(FILL, [size])
      const gzipped = gzipSync(
        JSON.stringify((await admin.database().query('SELECT * FROM tasks')).values),
      ).length
      const before = traffic()
      await withReplica('admin', tablesWith([1]), async (local) => {
        const synced = traffic()
        await local.setTables(tablesWith([1, 2]))
        rows.push(rowOf(`first sync of ${size} rows / gzipped`, '', [(synced - before) / gzipped], 1.3))
        rows.push(rowOf(`changing a filter beside ${size} rows`, 'KB', [(traffic() - synced) / 1_000], 10))
      })
    }
    const ratios: number[] = []
    for (let round = 0; round <= ROUNDS; round++)
      ratios.push(
        (await withReplica('rows', ['notes'], upload)) / (await withReplica('admin', ['notes'], upload)),
      )
    return { rows: [...rows, rowOf('queued writes: end user / administrator', '', ratios.slice(1), 2)] }
  } finally {
    network.close()
  }
}

function tablesWith(projects: readonly number[]): Parameters<LocalReplica['setTables']>[0] {
  return ['tasks', { name: 'projects', where: [{ column: 'id', is: 'in', value: projects }] }]
}

function rowOf(label: string, unit: string, samples: readonly number[], bound: number): Row {
  const target = { of: 'debros', statistic: 'median', at: 'most', bound } as const
  return { id: label, label, unit, better: 'lower', samples: { debros: samples }, target }
}
