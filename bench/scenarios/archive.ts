/** What the archive, from which every moment can be restored, costs writers. */
import { insert } from '../load/templates.ts'
import { alternate } from '../turns.ts'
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
    'The load of "Writes" on a cluster with the archive and one with `--archive-keep 0`, in turns. The number says how many times as long a write takes with it.',
  systems: ['debros'],
  targets: [`writes: <= ${COST_MAX} times as long`],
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
    const [kept = [], without = []] = await alternate(bench, clusters, (cluster) =>
      loadAt(bench, cluster, 'leader', { clients, requests: INSERTS }),
    )
    rows.push({
      ...{ id: `writes-${clients}`, label: `writes, ${countOf(clients)}`, unit: '', better: 'lower' },
      samples: { debros: kept.map(({ perSecond }, i) => (without[i]?.perSecond ?? 0) / perSecond) },
      target: { of: 'debros', statistic: 'median', at: 'most', bound: COST_MAX },
    })
  }
  return { rows }
}
