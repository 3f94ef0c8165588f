/** The cost of a write under a team rule, with and without many local replicas or live queries that it does not concern. */
import { randomBytes } from 'node:crypto'
import type { NetworkClient, newClient as NewClient } from '../../src/client/index.ts'
import { cpuSeconds } from '../cpu.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'

const DEVICES = 1_000
const TEAM = 10
const ROWS_PER_DEVICE = 10
const WRITES = 500
const SAMPLES = 3
const AT_ONCE = 20
const COST_MAX = 2
const RULE =
  'owner IN (SELECT b.person FROM members a JOIN members b ON b.team = a.team WHERE a.person = caller())'
const SCHEMA = [
  'CREATE TABLE notes (id INTEGER PRIMARY KEY, owner TEXT, text TEXT)',
  'CREATE INDEX notes_by_owner ON notes (owner)',
  'CREATE TABLE members (person TEXT PRIMARY KEY, team INTEGER)',
  'CREATE INDEX members_by_team ON members (team)',
  'CREATE TABLE drafts (owner TEXT PRIMARY KEY, text TEXT)',
  `INSERT INTO debros_rules VALUES ('notes', 'read', '${RULE}'), ('drafts', 'read', 'owner = caller()')`,
]

/** The first shows the write. */
const QUERIES = [
  'SELECT id, text FROM notes ORDER BY id LIMIT 20',
  'SELECT count(*) FROM notes',
  'SELECT text FROM drafts',
  'SELECT count(*) FROM drafts',
  'SELECT max(length(text)) FROM drafts',
]
const WRITE = [
  'UPDATE notes SET text = hex(randomblob(20)) WHERE id = 1',
  "REPLACE INTO drafts VALUES ('nobody', random())",
].join(';')

type Events = AsyncIterable<{ readonly type: string }>
/** Returns the feed that shows the write. */
type Subscribe = (client: NetworkClient, signal: AbortSignal, isConcerned: boolean) => Promise<Events>

export const teamRules: Scenario = {
  name: 'team-rules',
  title: 'Team rules: a write that concerns ten of many devices',
  method: `Devices in teams of ${TEAM}, each with its own API key and connection, sync a table from a cluster of one node under the rule \`${RULE}\`. A client updates one team's row ${WRITES} times, and each time waits until that team has the change: first with that team alone, then with ${DEVICES.toLocaleString('en-US')} devices (or \`--clients\`). The figures are the node's CPU time, including the upkeep of idle connections.`,
  systems: ['debros'],
  short: false,
  run: (bench) =>
    run(bench, async (client, signal) => {
      const request = { device: randomBytes(16).toString('hex'), tables: [{ name: 'notes' }] }
      return client.services().copies.follow(request, { signal })
    }),
}

export const liveRules: Scenario = {
  ...teamRules,
  name: 'live-rules',
  title: 'Live queries: a write that concerns ten of 5,000',
  method: `As \`team-rules\`, with live queries. Each of the ten concerned users has one. Every other user has ${QUERIES.length}, under the team rule and an owner rule, on the two tables that each commit changes.`,
  run: (bench) =>
    run(bench, async (client, signal, isConcerned) => {
      const [first = '', ...more] = QUERIES
      if (!isConcerned) await Promise.all(more.map((sql) => client.database().live(sql, [], { signal })))
      return await client.database().live(first, [], { signal })
    }),
}

async function run(bench: Bench, subscribe: Subscribe): Promise<Findings> {
  const count = bench.options.clients?.[0] ?? DEVICES
  const cluster = await bench.start('debros', { nodes: 1, settings: [] })
  if (cluster === undefined) return { rows: [] }
  const { newClient } = (await import(LIBRARY)) as { newClient: typeof NewClient }
  const config = { appName: 'bench', bootstrapPeers: [String((await cluster.leader()).clientAddress)] }
  const admin = newClient(config)
  const database = admin.database()
  const clients: NetworkClient[] = [admin]
  const ended = new AbortController()
  const signal = AbortSignal.any([bench.signal, ended.signal])

  /** Resolves with the device's feed once it is live. */
  const connect = async (
    apiKey: string,
    isConcerned = false,
  ): Promise<AsyncIterator<{ readonly type: string }>> => {
    const client = newClient({ ...config, apiKey })
    clients.push(client)
    const feed = (await subscribe(client, signal, isConcerned))[Symbol.asyncIterator]()
    await until(feed, 'live')
    return feed
  }
  const cpuMsPerWrite = async (
    team: readonly AsyncIterator<{ readonly type: string }>[],
  ): Promise<number[]> => {
    const samples: number[] = []
    // The first sample is the warm-up.
    for (let sample = 0; sample <= SAMPLES; sample++) {
      const before = cpuSeconds(cluster) ?? Number.NaN
      for (let i = 0; i < WRITES; i++) {
        await database.query(WRITE)
        await Promise.all(team.map((feed) => until(feed, 'changes')))
      }
      samples.push((((cpuSeconds(cluster) ?? Number.NaN) - before) * 1_000) / WRITES)
    }
    return samples.slice(1)
  }

  try {
    bench.note('setting up')
    for (const sql of SCHEMA) await database.query(sql)
    const keys = await inGroups(Array.from({ length: count }), () => admin.keys().issue({ rights: ['rows'] }))
    const ids = JSON.stringify(keys.map(({ id }) => id))
    await database.query(`INSERT INTO members SELECT value, key / ${TEAM} FROM json_each(?)`, [ids])
    for (let i = 0; i < ROWS_PER_DEVICE; i++) {
      await database.query("INSERT INTO notes (owner, text) SELECT value, '' FROM json_each(?)", [ids])
    }
    const team = await inGroups(keys.slice(0, TEAM), ({ text }) => connect(text, true))
    bench.note(`${TEAM} devices`)
    await cpuMsPerWrite(team) // a cold node would flatter the ratio
    const alone = await cpuMsPerWrite(team)
    bench.note(`${count} devices`)
    await inGroups(keys.slice(TEAM), async ({ text }) => {
      // Reading on keeps the feed waiting on the node. Without a change to report, it ends with the signal.
      until(await connect(text), 'changes').catch(() => {})
    })
    const among = await cpuMsPerWrite(team)
    const beganMs = performance.now()
    await database.query('CREATE TABLE later (id)')
    await database.query(WRITE)
    await Promise.all(team.map((feed) => until(feed, 'changes')))
    const migrationMs = performance.now() - beganMs
    const ratios = among.map((ms, i) => ms / (alone[i] ?? Number.NaN))
    const target = { of: 'debros', statistic: 'median', at: 'most', bound: COST_MAX } as const
    return {
      rows: [
        rowOf('alone', `CPU time per write, ${TEAM} devices`, 'ms', alone),
        rowOf('among', `CPU time per write, ${count} devices`, 'ms', among),
        { ...rowOf('ratio', 'with all devices / with ten', '', ratios), target },
        rowOf('migration', 'delay of the first write after a migration', 'ms', [migrationMs]),
      ],
    }
  } finally {
    ended.abort()
    await Promise.allSettled(clients.map((client) => client.disconnect()))
  }
}

async function until(feed: AsyncIterator<{ readonly type: string }>, type: string): Promise<void> {
  for (;;) {
    const next = await feed.next()
    if (next.done === true) throw new Error(`a feed ended before its next ${type} event`)
    if (next.value.type === type) return
  }
}

async function inGroups<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (let at = 0; at < items.length; at += AT_ONCE) {
    results.push(...(await Promise.all(items.slice(at, at + AT_ONCE).map(work))))
  }
  return results
}

function rowOf(id: string, label: string, unit: string, samples: readonly number[]): Row {
  return { id, label, unit, better: 'lower', samples: { debros: samples } }
}
