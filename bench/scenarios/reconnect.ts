/** Thousands of library clients that connect to one node together. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Cluster } from '../systems/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'
import { createTable, execute, ready } from './common.ts'

const CLIENTS = 5_000
const PROGRAM = fileURLToPath(new URL('../load/reconnect.ts', import.meta.url))
const GIVE_UP_MS = 900_000
const WRITE_PAUSE_MS = 100

export const reconnect: Scenario = {
  name: 'reconnect',
  title: 'Reconnecting: thousands of library clients at once',
  method: `${CLIENTS.toLocaleString('en-US')} instances of the client library (or \`--clients\`) connect to the leader, 500 at a time, and retry until a read succeeds. Then that node is killed and restarted, and they all do so again. Meanwhile another client writes through that node over HTTP. The clients share one process, and the cores of the nodes.`,
  systems: ['debros'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros', { settings: [] })
  if (cluster === undefined) return { rows: [] }
  await createTable(cluster)
  const node = await cluster.leader()
  const count = bench.options.clients?.[0] ?? CLIENTS
  const signal = AbortSignal.any([bench.signal, AbortSignal.timeout(GIVE_UP_MS)])
  const clients = spawn(process.execPath, [PROGRAM, LIBRARY, String(node.clientAddress), String(count)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const serveAll = async (): Promise<boolean> => {
    clients.stdin.write('\n')
    const served = once(clients.stdout, 'data', { signal }).then(() => true)
    return await Promise.race([served, once(clients, 'exit')]).then(
      (first) => first === true,
      () => false,
    )
  }
  const measure = async (label: string, served: Promise<boolean>, beganMs: number): Promise<Row[]> => {
    const term = await termOf(cluster)
    let slowestMs = 0
    for (let isDone = false; !isDone; ) {
      const sentMs = performance.now()
      await execute(node, [['INSERT INTO load(name) VALUES(?)', label]])
      slowestMs = Math.max(slowestMs, performance.now() - sentMs)
      isDone = await Promise.race([served.then(() => true), sleep(WRITE_PAUSE_MS, false)])
    }
    if (!(await served)) throw new Error('not all clients were served')
    const elections = rowOf(`${label}: elections`, '', (await termOf(cluster)) - term)
    return [
      rowOf(`${label}: all clients served`, 's', (performance.now() - beganMs) / 1_000),
      rowOf(`${label}: slowest write`, 'ms', slowestMs),
      { ...elections, target: { of: 'debros', statistic: 'max', at: 'most', bound: 0 } },
    ]
  }
  try {
    bench.note('connecting')
    const first = await measure('first connect', serveAll(), performance.now())
    bench.note('restarting')
    await node.kill()
    const served = serveAll()
    node.start()
    const beganMs = performance.now()
    await ready(node)
    return { rows: [...first, ...(await measure('after a restart', served, beganMs))] }
  } finally {
    clients.kill('SIGKILL')
  }
}

async function termOf(cluster: Cluster): Promise<number> {
  const response = await fetch(`http://${(await cluster.leader()).address}/status`)
  const { store } = (await response.json()) as { store: { raft: { term: number | string } } }
  return Number(store.raft.term)
}

function rowOf(label: string, unit: Row['unit'], value: number): Row {
  return { id: label.replaceAll(/[^a-z]+/g, '-'), label, unit, better: 'lower', samples: { debros: [value] } }
}
