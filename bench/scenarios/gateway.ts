/** Apps over the gateway, compared with the HTTP API of the node behind it. */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../../src/testing/free-ports.ts'
import { ServerProcess } from '../../test/processes/server.ts'
import { insert, pointSelect, post } from '../load/templates.ts'
import type { LoadResult, RequestTemplate } from '../load/types.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import { inTurns, samplesOf } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { CLIENT_WARM_UP_SECONDS, fillWith, load, nodeAt } from './common.ts'
import { countOf, rateRow } from './load-rows.ts'

const PROGRAM = join(fileURLToPath(new URL('../..', import.meta.url)), 'dist/cli/main.js')
const CLIENTS = [1, 64, 256]
const CLIENTS_SHORT = [64]
const ROWS = 1_000
const DIGITS = '000000000000'

interface Request {
  readonly name: string
  readonly gateway: RequestTemplate
  /** The same request to the node. Undefined if its HTTP API does not support it. */
  readonly node?: RequestTemplate
}

const REQUESTS: readonly Request[] = [
  {
    name: 'INSERTs',
    gateway: post('/v1/db/exec', {
      sql: 'INSERT INTO load(name, value) VALUES(?, ?)',
      args: [`name-${DIGITS}`, 'x'.repeat(100)],
    }),
    node: insert(),
  },
  {
    name: 'SELECTs',
    gateway: {
      ...post('/v1/db/query', { sql: 'SELECT * FROM load WHERE id = 1 + ?', args: [DIGITS] }),
      numbers: ROWS,
    },
    node: pointSelect('linearizable', ROWS),
  },
  { name: 'KV gets', gateway: post(`/v1/storage/exists?key=${DIGITS}`, {}) },
  { name: 'messages', gateway: post('/v1/pubsub/publish', { topic: 'bench', data_base64: 'eHh4' }) },
]

export const gateway: Scenario = {
  name: 'gateway',
  title: 'Gateway',
  method: 'Requests to a standalone gateway, compared with the same requests to the HTTP API of the leader.',
  systems: ['debros'],
  short: false,
  run,
}

class GatewayServer extends ServerProcess {
  readonly address: string

  constructor(port: number) {
    super('gateway', '')
    this.address = `127.0.0.1:${port}`
  }

  async start({ raftAddress = '' }: ClusterNode): Promise<void> {
    const peer = `/ip4/${raftAddress.replace(':', '/tcp/')}`
    this.launch(process.execPath, [
      PROGRAM,
      'gateway',
      '--addr',
      this.address,
      '--bootstrap-peers',
      peer,
      '--require-auth=false',
    ])
    await this.until('the gateway answers', async () => {
      return (await fetch(`http://${this.address}/v1/status`).catch(() => undefined))?.ok
    })
  }
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  const [port = 0] = await freePorts(1)
  const server = new GatewayServer(port)
  try {
    for (const cluster of clusters) {
      await fillWith(bench, cluster, ROWS)
      await server.start(await nodeAt(cluster, 'leader'))
    }
    const rows: Row[] = []
    for (const request of REQUESTS) {
      for (const clients of bench.options.clients ?? (bench.options.short ? CLIENTS_SHORT : CLIENTS)) {
        rows.push(...(await measure(bench, clusters, server, request, clients)))
      }
    }
    return { rows }
  } finally {
    await server.stop()
  }
}

async function measure(
  bench: Bench,
  clusters: readonly Cluster[],
  { address }: GatewayServer,
  { name, gateway: template, node }: Request,
  clients: number,
): Promise<Row[]> {
  const label = `${name}, ${countOf(clients)}`
  bench.note(label)
  const at = (
    place: Pick<ClusterNode, 'address'>,
    template: RequestTemplate,
    seconds = bench.options.seconds,
  ): Promise<LoadResult> =>
    // Only the address is used.
    load(bench, [place as ClusterNode], { clients, seconds, requests: [{ template, weight: 1 }] })
  const warmSeconds = Math.min(CLIENT_WARM_UP_SECONDS, 4 * bench.options.seconds)
  await at({ address }, template, warmSeconds)
  for (const cluster of clusters) if (node) await at(await nodeAt(cluster, 'leader'), node, warmSeconds)
  const turns = await inTurns(bench, clusters, async (cluster) => ({
    through: await at({ address }, template),
    direct: node && (await at(await nodeAt(cluster, 'leader'), node)),
  }))
  const id = `${name.toLowerCase().replace(' ', '-')}-${clients}`
  const loads = new Map(
    [...turns].map(([system, samples]) => [system, samples.map(({ through }) => through)]),
  )
  const row = rateRow({ id, label }, loads)
  if (node === undefined) return [row]
  const samples = samplesOf(
    turns,
    ({ through, direct }) => through.perSecond / (direct?.perSecond ?? Number.NaN),
  )
  return [row, { id: `${id}-node`, label: `${label} / at the node`, unit: '', better: 'higher', samples }]
}
