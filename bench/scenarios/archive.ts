/** What the archive, from which every moment can be restored, costs writers. */
import { insert } from '../load/templates.ts'
import type { LoadResult } from '../load/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { createTable, loadAt, warm } from './common.ts'
import { countOf } from './load-rows.ts'

const CLIENTS = [1, 64]
const COST_MAX = 1.05
const INSERTS = [{ template: insert(), weight: 1 }]

export const archive: Scenario = {
  name: 'archive',
  title: 'The archive',
  method:
    'The load of "Writes" on a cluster with the archive and one with `--archive-keep 0`. Both get it at the same time, because the machine\'s speed changes from turn to turn by more than the archive costs. The numbers say how many times as long a write takes with the archive, and how many times as much processor time, which includes the work in the background.',
  systems: ['debros'],
  targets: [`everything: <= ${COST_MAX} times`],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const keeping = await bench.start('debros', { settings: [] })
  const forgetting = await bench.start('debros', { settings: ['--archive-keep', '0'] })
  if (keeping === undefined || forgetting === undefined) return { rows: [] }
  const clusters = [keeping, forgetting]
  for (const cluster of clusters) await createTable(cluster)
  await warm(bench, clusters, () => INSERTS)
  const rows: Row[] = []
  for (const clients of bench.options.clients ?? CLIENTS) {
    bench.note(countOf(clients))
    const plan = { clients, requests: INSERTS }
    const pairs: (readonly [kept: LoadResult, without: LoadResult])[] = []
    for (let i = 0; i < bench.options.pairs; i++) {
      pairs.push(
        await Promise.all([
          loadAt(bench, keeping, 'leader', plan),
          loadAt(bench, forgetting, 'leader', plan),
        ]),
      )
    }
    const times = pairs.map(([kept, without]) => without.perSecond / kept.perSecond)
    rows.push(costRow(`writes-${clients}`, `time, ${countOf(clients)}`, times))
    // Unknown without /proc.
    const cpu = pairs.map(([kept, without]) => Number(kept.cpuMicroseconds) / Number(without.cpuMicroseconds))
    if (cpu.every(Number.isFinite))
      rows.push(costRow(`cpu-${clients}`, `processor time, ${countOf(clients)}`, cpu))
  }
  return { rows }
}

function costRow(id: string, label: string, debros: readonly number[]): Row {
  const target = { of: 'debros', statistic: 'median', at: 'most', bound: COST_MAX } as const
  return { id, label, unit: '', better: 'lower', samples: { debros }, target }
}
