/**
 * Tenants who take as much as they can, in a separate process. It reads its plan (one line of JSON) and sets up its tenants.
 * Then each line `on` or `off` starts or ends their loops, and is confirmed with a line of JSON: the outcomes so far.
 */
import { setMaxListeners } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NetworkClient, newClient as NewClient } from '../../src/client/index.ts'
import { ethereumWallet } from '../../test/wallets.ts'
import type { HostilePlan } from './hostile-plan.ts'

const HUNDRED = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100)'
const ENDLESS = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)'
const TABLES = [
  'CREATE TABLE hundred_rows (i)',
  `INSERT INTO hundred_rows ${HUNDRED} SELECT i FROM n`,
  'CREATE TABLE notes (body)',
]
const RULES = `INSERT INTO debros_rules VALUES ('hundred_rows', 'read', '1'), ('notes', 'read', '1'), ('notes', 'insert', '1')`
const LIVE_QUERIES = 1_000
const UNREAD_STREAMS = 16
const ENDLESS_READS = 8
/** A request that is rejected immediately is retried after this time, so that this process leaves the nodes their cores. */
const ROUND_MS_MIN = 100
/** Feeds and streams are held for this long, and then opened again. */
const HOLD_MS = 5_000
const WALLET_CONNECTIONS = 16

interface Tenant {
  readonly apiKey: string
  readonly client: NetworkClient
}

type Attack = (tenant: Tenant, signal: AbortSignal) => Promise<unknown>

async function exec({ apiKey }: Tenant, sql: string, signal: AbortSignal): Promise<void> {
  const response = await fetch(`http://${plan.gatewayAddress}/v1/db/exec`, {
    method: 'POST',
    headers: { authorization: `Bearer ${apiKey}` },
    body: JSON.stringify({ sql }),
    signal,
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${response.status} ${text}`)
}

let liveNumber = 0

/** With the number of concurrent loops of a single caller. */
const ATTACKS: Readonly<Record<string, readonly [Attack, number]>> = {
  'large blobs': [
    (tenant, signal) => exec(tenant, 'SELECT sum(length(randomblob(50000000))) FROM hundred_rows', signal),
    4,
  ],
  'endless write': [
    ({ client }, signal) =>
      client.services().database.execute([`INSERT INTO notes ${ENDLESS} SELECT count(*) FROM n`], {
        executionTimeoutMs: 3_600_000,
        signal,
      }),
    16,
  ],
  'endless read': [
    ({ client }, signal) => client.database().query(`${ENDLESS} SELECT count(*) FROM n`, [], { signal }),
    ENDLESS_READS,
  ],
  'live query': [
    async ({ client }, signal) => {
      const sql = `SELECT count(*) + ${liveNumber++} FROM notes`
      await using _feed = await client.services().database.live(sql, { signal })
      await sleep(HOLD_MS, undefined, { signal })
    },
    LIVE_QUERIES,
  ],
  'unread rows': [
    async ({ client }, signal) => {
      const sql = `${ENDLESS} SELECT i, zeroblob(1000) FROM n`
      for await (const _ of client.database().rows(sql, [], { signal })) {
        await sleep(HOLD_MS, undefined, { signal })
        break
      }
    },
    UNREAD_STREAMS,
  ],
  'large rows': [
    (tenant, signal) =>
      exec(tenant, 'INSERT INTO notes VALUES (zeroblob(1e8)), (zeroblob(1e8)), (zeroblob(1e8))', signal),
    4,
  ],
}

const outcomes: Record<string, number> = {}

async function loop(name: string, attack: Attack, next: () => Tenant, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const round = sleep(name === 'live query' ? HOLD_MS : ROUND_MS_MIN, undefined, { signal }).catch(() => {})
    const outcome = await attack(next(), signal).then(
      () => 'answered',
      (error: Error & { code?: unknown }) => String(error.code ?? error.message.slice(0, 60)),
    )
    if (!signal.aborted) outcomes[`${name}: ${outcome}`] = (outcomes[`${name}: ${outcome}`] ?? 0) + 1
    await round
  }
}

function connect(namespace: string, apiKey?: string): NetworkClient {
  return newClient({
    appName: namespace,
    namespace,
    bootstrapPeers: plan.bootstrapPeers,
    ...(apiKey && { apiKey }),
  })
}

async function restrictedCaller(): Promise<Tenant[]> {
  await using admin = connect('hostile')
  for (const sql of [...TABLES, RULES]) await admin.database().query(sql)
  const { text: apiKey } = await admin.keys().issue({ rights: ['rows'] })
  return [{ apiKey, client: connect('hostile', apiKey) }]
}

/** Each claims a namespace by logging in, and has its own connection. */
async function wallets(count: number): Promise<Tenant[]> {
  const all: Tenant[] = []
  let number = 0
  const logIn = async (): Promise<void> => {
    while (number < count) {
      const client = connect(`wallet-${number++}`)
      const { apiKey = '' } = await client.logIn(ethereumWallet())
      await client.database().transaction(TABLES)
      all.push({ apiKey, client })
    }
  }
  await Promise.all(Array.from({ length: WALLET_CONNECTIONS }, logIn))
  return all
}

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
const plan = JSON.parse(String((await lines.next()).value)) as HostilePlan
const { newClient } = (await import(plan.library)) as { newClient: typeof NewClient }
const tenants = plan.wallets === 0 ? await restrictedCaller() : await wallets(plan.wallets)
let running = new AbortController()
let loops: Promise<void>[] = []
console.log('{}')
for await (const line of lines) {
  running.abort()
  await Promise.all(loops)
  running = new AbortController()
  setMaxListeners(0, running.signal)
  loops = Object.entries(line === 'on' ? ATTACKS : {}).flatMap(([name, [attack, count]]) => {
    // Every wallet takes part in every attack.
    let turn = 0
    const next = (): Tenant => tenants[turn++ % tenants.length] as Tenant
    return Array.from({ length: Math.max(count, tenants.length) }, () =>
      loop(name, attack, next, running.signal),
    )
  })
  console.log(JSON.stringify(outcomes))
}
process.exit(0)
