/** The requests of scenarios, against a server that accepts everything. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Latencies } from '../../../bench/load/latencies.ts'
import { LoadProcess } from '../../../bench/load/load-process.ts'
import { parseResult } from '../../../bench/load/run-load.ts'
import { formatJudgement, formatMeasured, formatTarget } from '../../../bench/report/text.ts'
import { app } from '../../../bench/scenarios/app.ts'
import { rowsOf as clientRowsOf } from '../../../bench/scenarios/clients.ts'
import { describeLoad } from '../../../bench/scenarios/load-rows.ts'
import { reads } from '../../../bench/scenarios/reads.ts'
import { writes } from '../../../bench/scenarios/writes.ts'
import { sumOf } from '../../../bench/slices.ts'
import type { Cluster, ClusterNode } from '../../../bench/systems/types.ts'
import type { Bench, BenchOptions, Findings } from '../../../bench/types.ts'

const SHORTEST: BenchOptions = { seconds: 0.02, warmUpSeconds: 0, pairs: 1, short: true }

let server: Server

beforeAll(async () => {
  server = createServer((request, response) => {
    request.resume()
    request.on('end', () => response.end('{"results":[{}]}'))
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
})

afterAll(() => {
  server.closeAllConnections()
  server.close()
})

function benchWith(options: BenchOptions): Bench {
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const nodes = ['n1', 'n2'].map((id) => ({ id, address, running: true, pid: process.pid }) as ClusterNode)
  const cluster = {
    ...{ system: 'debros', api: 'rqlite', nodes },
    leader: () => Promise.resolve(nodes[0]),
  } as unknown as Cluster
  const load = new LoadProcess()
  onTestFinished(() => load[Symbol.asyncDispose]())
  return {
    options,
    loadProcess: () => load,
    signal: new AbortController().signal,
    start: () => Promise.resolve(cluster),
    startAll: () => Promise.resolve([cluster]),
    note: () => {},
  }
}

function rowsOf({ rows }: Findings): string[] {
  return rows.map(({ label, unit, target, samples }) => {
    expect(samples.debros).toHaveLength(1)
    return target === undefined ? label : `${label}: ${formatTarget(target, unit)}`
  })
}

test('load - a system that answers nothing is reported, and the run continues', () => {
  const latency = { p50: null, p90: null, p99: null, p999: null, max: null }
  const failed = {
    done: 0,
    perSecond: 0,
    seconds: 1,
    generatorCpuSeconds: 0,
    errors: { 'HTTP 503': 7 },
    latency,
  }
  const text = describeLoad([parseResult(JSON.stringify(failed))])
  expect(text).toBe('nothing was answered, FAILED: 7 x HTTP 503')
})

test('reads - by one client and by many at every level, with their targets', async () => {
  expect(rowsOf(await reads.run(benchWith(SHORTEST)))).toEqual([
    'none, 1 client, leader: >= 1 x better peer',
    'weak, 1 client, leader: >= 1 x better peer',
    'linearizable, 1 client, leader: >= 1 x better peer',
    'none, 64 clients, leader: >= 1.2 x better peer',
    'weak, 64 clients, leader: >= 1.2 x better peer',
    'linearizable, 64 clients, leader: >= 1.2 x better peer',
    'none, 64 clients, follower: >= 1.2 x better peer',
    'weak, 64 clients, follower: >= 1.2 x better peer',
    'linearizable, 64 clients, follower: >= 1.2 x better peer',
  ])
})

test('writes - by as many clients as were asked for, with their targets', async () => {
  expect(rowsOf(await writes.run(benchWith({ ...SHORTEST, clients: [1, 64] })))).toEqual([
    '1 client, leader: >= 1 x better peer',
    '64 clients, leader: >= 1.4 x better peer',
    '64 clients, follower: >= 1.2 x better peer',
  ])
})

test('only - selects rows by whole parts of their ids', async () => {
  const options = { ...SHORTEST, clients: [1, 16], only: ['leader-1'] }
  expect(rowsOf(await writes.run(benchWith(options)))).toEqual(['1 client, leader: >= 1 x better peer'])
})

test('app - a 200 without the right rows is a failure', async () => {
  const bench = benchWith({ ...SHORTEST, only: ['rqlite-mixed-3'] })
  const [row] = (await app.run(bench)).rows
  expect(row?.samples.debros).toEqual([0])
  expect(row?.details?.debros).toMatch(/FAILED: \d+ x a wrong result$/)
})

test('slices - add up to one sample, weighted by their time and their requests', () => {
  const slice = (seconds: number, latencies: number[], cpuMicroseconds: number) => ({
    ...{ seconds, latencies, cpuMicroseconds, done: latencies.length, doneInAll: latencies.length },
    ...{ perSecond: 0, latency: new Latencies().summary(), errors: { lost: 1 }, generatorCpuSeconds: 0 },
  })
  expect(sumOf([slice(0.5, [1, 2, 3], 100), slice(1.5, [90], 500)])).toMatchObject({
    ...{ perSecond: 2, cpuMicroseconds: 200, errors: { lost: 2 } },
    latency: { p50: 2, max: 90 },
  })
})

test('clients - are compared with etcd, and with HTTP where that does the same', () => {
  const latency = { p50: 1, p90: 1, p99: 1, p999: 1, max: 1 }
  const load = (perSecond: number) => ({
    ...{ seconds: 1, done: perSecond, doneInAll: perSecond, perSecond, latency, errors: {} },
    generatorCpuSeconds: 0,
  })
  const turns = new Map([
    ['debros' as const, [{ load: load(300), http: load(200) }]],
    ['etcd' as const, [{ load: load(100) }]],
  ])
  const rows = clientRowsOf({ id: 'sql-insert-16', label: 'INSERTs, 16 clients' }, turns)
  expect(rowsOf({ rows })).toEqual([
    'INSERTs, 16 clients: >= 1 x etcd',
    'INSERTs, 16 clients / over HTTP: >= 1',
  ])
  expect(rows.map((row) => formatMeasured(row, row.target!))).toEqual(['3.00 x etcd', '1.50'])
  expect(rows.map(formatJudgement)).toEqual(['met', 'met'])
})
