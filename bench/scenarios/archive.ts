/** The write overhead of the archive for point-in-time recovery. */
import { insert } from '../load/templates.ts'
import type { LoadResult } from '../load/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { createTable, loadAt, warm } from './common.ts'
import { countOf } from './load-rows.ts'

const CLIENTS = [1, 64]
const COST_MAX = 1.05
const INSERTS = [{ template: insert(), weight: 1 }]
const SETTINGS = { kept: [], without: ['--archive-keep', '0'] } as const

export const archive: Scenario = {
  name: 'archive',
  title: 'PITR archive: the overhead of point-in-time recovery',
  method:
    'The load of "Writes" on a cluster with the archive and one with `--archive-keep 0`, both at the same time, because the speed of a machine changes by more than the archive costs. Equal clusters differ by more, too, so each pair is a new one, started in alternating order. The figures are ratios, with the archive to without: the time per write, and the CPU time including background work.',
  systems: ['debros'],
  short: false,
  run,
}

type Pair = Readonly<Record<keyof typeof SETTINGS, LoadResult>>

async function run(bench: Bench): Promise<Findings> {
  const { clients: counts = CLIENTS, pairs } = bench.options
  const measured: (readonly Pair[])[] = []
  for (let i = 0; i < pairs; i++) {
    bench.note(`pair ${i + 1} of ${pairs}`)
    measured.push(await measure(bench, counts, i % 2 === 0))
  }
  const rows = counts.flatMap((count, i) => {
    const results = measured.flatMap((ofClusters) => ofClusters[i] ?? [])
    const times = results.map(({ kept, without }) => without.perSecond / kept.perSecond)
    const cpu = results.map(
      ({ kept, without }) => Number(kept.cpuMicroseconds) / Number(without.cpuMicroseconds),
    )
    return [
      costRow(`writes-${count}`, `time, ${countOf(count)}`, times),
      // Unknown without /proc.
      ...(cpu.every(Number.isFinite) ? [costRow(`cpu-${count}`, `CPU time, ${countOf(count)}`, cpu)] : []),
    ]
  })
  return { rows }
}

/** One result for each number of clients. */
async function measure(bench: Bench, counts: readonly number[], isKeptFirst: boolean): Promise<Pair[]> {
  const order = isKeptFirst ? [SETTINGS.kept, SETTINGS.without] : [SETTINGS.without, SETTINGS.kept]
  const clusters = []
  for (const settings of order) {
    const cluster = await bench.start('debros', { settings })
    if (cluster === undefined) return []
    await createTable(cluster)
    clusters.push(cluster)
  }
  await Promise.all(clusters.map((cluster) => warm(bench, [cluster], () => INSERTS)))
  const pairs: Pair[] = []
  for (const clients of counts) {
    const loads = clusters.map((cluster) => loadAt(bench, cluster, 'leader', { clients, requests: INSERTS }))
    const [first, second] = (await Promise.all(loads)) as [LoadResult, LoadResult] // two were started
    pairs.push(isKeptFirst ? { kept: first, without: second } : { kept: second, without: first })
  }
  await Promise.all(clusters.map((cluster) => cluster.close()))
  return pairs
}

function costRow(id: string, label: string, debros: readonly number[]): Row {
  const target = { of: 'debros', statistic: 'median', at: 'most', bound: COST_MAX } as const
  return { id, label, unit: '', better: 'lower', samples: { debros }, target }
}
