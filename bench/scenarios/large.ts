/** A database that is many times as large as a node's cache. */
import { setTimeout as sleep } from 'node:timers/promises'
import { bytesWritten, residentMb } from '../../test/processes/linux.ts'
import { insert, post } from '../load/templates.ts'
import type { Cluster } from '../systems/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import {
  addFiller,
  createTable,
  FILLER_ROWS_PER_MB,
  load,
  loadAt,
  nodeAt,
  query,
  ready,
  snapshot,
} from './common.ts'
import { rateRow } from './load-rows.ts'

const CACHE = '256m'
const CLIENTS = 64
const INSERTS = [{ template: insert(), weight: 1 }]
/** Followers apply an entry after the leader has answered, so they are waited for after this much. */
const STEP_MB = 100
/** Long enough to contain snapshots. */
const WRITE_SAMPLES = 4
const KILL_AFTER_MS = 2_000

export const large: Scenario = {
  name: 'large',
  title: 'Large databases',
  method: `Three nodes with \`--cache ${CACHE}\` get a table of random bytes (\`--gigabytes\`). Memory is the most that a node had after any ${STEP_MB} MB, or during the load. Bytes per insert are those that a node writes, against the same before the table was filled. For restarts, a follower is killed while ${CLIENTS} clients insert, and the time runs until it answers a linearizable read. The consistency check is off, because its first run reads all data once, which would fall into some samples and not into others.`,
  systems: ['debros'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros', {
    settings: ['--cache', CACHE, '--raft-integrity-interval', '0'],
  })
  if (cluster === undefined) return { rows: [] }
  const { gigabytes = 1, pairs } = bench.options
  const size = `${gigabytes} GB`
  await createTable(cluster)
  const emptyBytes = await bytesPerInsert(bench, cluster)
  const memory = new Peaks(cluster)
  for (let mb = 0; mb < 1_000 * gigabytes; mb += STEP_MB) {
    if (mb % 1_000 === 0) bench.note(`${mb / 1_000} of ${size}`)
    bench.signal.throwIfAborted()
    await addFiller(await cluster.leader(), STEP_MB)
    await Promise.all(cluster.nodes.map((node) => query(node, 'SELECT 1')))
    memory.note()
  }
  const filling = memory.take()
  for (const node of cluster.nodes) await snapshot(node)

  bench.note('reads and writes')
  const statement = ['SELECT length(data) FROM filler WHERE rowid = 1 + ? * 7919 % ?', '000000000000']
  const template = post('/db/query', [[...statement, 1_000 * gigabytes * FILLER_ROWS_PER_MB]])
  const reads = []
  const bytes = []
  for (let i = 0; i < pairs; i++) {
    reads.push(
      await loadAt(bench, cluster, 'leader', { clients: CLIENTS, requests: [{ template, weight: 1 }] }),
    )
    memory.note()
    bytes.push((await bytesPerInsert(bench, cluster)) / emptyBytes)
    memory.note()
  }
  const loaded = memory.take()

  bench.note('restarts')
  const restarts = []
  for (let i = 0; i < pairs; i++) restarts.push(await restart(bench, cluster))
  return {
    rows: [
      atMost(600, { id: 'filling', label: `${size}: memory while it is written`, unit: 'MB' }, filling),
      atMost(600, { id: 'loaded', label: `${size}: memory under load`, unit: 'MB' }, loaded),
      atMost(3, { id: 'restart', label: `${size}: restart after kill -9`, unit: 's' }, restarts),
      atMost(3, { id: 'bytes', label: `${size}: bytes per insert / those without`, unit: '' }, bytes),
      rateRow({ id: 'reads', label: `${size}: reads of random rows` }, new Map([['debros', reads]])),
    ],
  }
}

function atMost(bound: number, row: Pick<Row, 'id' | 'label' | 'unit'>, debros: readonly number[]): Row {
  const target = { of: 'debros', statistic: 'max', at: 'most', bound } as const
  return { ...row, better: 'lower', samples: { debros }, target }
}

/** The most memory that each node has had. */
class Peaks {
  readonly #cluster: Cluster
  #mb: number[] = []

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  note(): void {
    this.#mb = this.#cluster.nodes.map(({ pid }, i) => Math.max(this.#mb[i] ?? 0, residentMb(pid)))
  }

  /** Begins anew. */
  take(): readonly number[] {
    return this.#mb.splice(0)
  }
}

async function bytesPerInsert(bench: Bench, cluster: Cluster): Promise<number> {
  const written = (): number => cluster.nodes.reduce((sum, { pid }) => sum + bytesWritten(pid), 0)
  const before = written()
  const seconds = WRITE_SAMPLES * bench.options.seconds
  const { doneInAll } = await loadAt(bench, cluster, 'leader', {
    clients: CLIENTS,
    requests: INSERTS,
    seconds,
  })
  return (written() - before) / doneInAll
}

/** The load ends with the node, so that the start has the processors for itself. */
async function restart(bench: Bench, cluster: Cluster): Promise<number> {
  const follower = await nodeAt(cluster, 'follower')
  const enough = new AbortController()
  const plan = { clients: CLIENTS, requests: INSERTS, seconds: 60 }
  const loading = load(bench, [await cluster.leader()], plan, enough.signal)
  await Promise.race([loading, sleep(KILL_AFTER_MS)])
  await follower.kill()
  enough.abort()
  await loading
  const begun = performance.now()
  follower.start()
  await ready(follower)
  await query(follower, 'SELECT max(rowid) FROM filler')
  return (performance.now() - begun) / 1_000
}
