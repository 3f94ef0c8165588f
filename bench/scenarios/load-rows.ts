/** Converts the results of load to rows and lines. */
import type { Latency, LoadResult } from '../load/types.ts'
import { PEERS, quantile, summarize } from '../report/statistics.ts'
import { samplesOf, type Turns } from '../turns.ts'
import type { Row, Series, SystemName, Target } from '../types.ts'

/** If the generator uses more of a core than this, it may be the bottleneck. */
const GENERATOR_BUSY = 0.85

export interface LoadRowInit {
  readonly id: string
  readonly label: string
  readonly target?: Target
  /** What a request counts as, such as its number of rows. @default 1 */
  readonly each?: number
}

/** At least this many times the rate of the better one of these peers. */
export function ratioTarget(bound: number, peers = PEERS): Target {
  return { of: peers, statistic: 'median', at: 'least', bound }
}

export function countOf(clients: number): string {
  return `${clients} client${clients === 1 ? '' : 's'}`
}

/** Requests (or what they count as) per second. */
export function rateRow({ id, label, target, each = 1 }: LoadRowInit, turns: Turns<LoadResult>): Row {
  return {
    id,
    label,
    unit: '/s',
    better: 'higher',
    samples: samplesOf(turns, ({ perSecond }) => perSecond * each),
    ...(target !== undefined && { target }),
    cpu: measured(turns, ({ cpuMicroseconds }) => cpuMicroseconds && cpuMicroseconds / each),
    p99: measured(turns, ({ latency }) => latency.p99),
    memory: measured(turns, ({ memoryMb }) => memoryMb),
    details: Object.fromEntries([...turns].map(([system, results]) => [system, describeLoad(results)])),
  }
}

/** Latencies of the median sample, the worst of all, and errors. */
export function describeLoad(results: readonly LoadResult[]): string {
  const text = describeAnswered(results.filter(({ done }) => done > 0))
  const errors = new Map<string, number>()
  for (const result of results) {
    for (const [what, count] of Object.entries(result.errors))
      errors.set(what, (errors.get(what) ?? 0) + count)
  }
  return errors.size === 0
    ? text
    : `${text}, FAILED: ${[...errors].map(([what, n]) => `${n} x ${what}`).join(', ')}`
}

function describeAnswered(results: readonly LoadResult[]): string {
  const middle = [...results].sort((a, b) => a.perSecond - b.perSecond)[Math.floor(results.length / 2)]
  if (middle === undefined) return 'nothing was answered'
  const worst = Math.max(...results.map(({ latency }) => latency.max))
  const busy = middle.generatorCpuSeconds / middle.seconds
  const limit = busy > GENERATOR_BUSY ? `, load generator at ${(100 * busy).toFixed(0)} % of a core` : ''
  const memory = middle.memoryMb === undefined ? '' : `, ${middle.memoryMb.toFixed(0)} MB`
  return `${describeLatency(middle.latency)}, max ${worst.toFixed(0)} ms${memory}${describeWarmUp(middle)}${limit}`
}

function describeWarmUp({ warmUp }: LoadResult): string {
  if (warmUp === undefined) return ''
  const { isSteady, seconds, requests } = warmUp
  return `, ${isSteady ? 'steady' : 'NOT STEADY'} after ${seconds.toFixed(0)} s (${requests.toLocaleString('en-US')} requests)`
}

/** Omits the systems for which it was not measured. */
function measured(
  turns: Turns<LoadResult>,
  pick: (result: LoadResult) => number | undefined,
): Row['samples'] {
  const samples = samplesOf(turns, (result) => pick(result) ?? Number.NaN)
  return Object.fromEntries(Object.entries(samples).filter(([, values]) => values.every(Number.isFinite)))
}

function describeLatency({ p50, p99 }: Latency): string {
  return `p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(1)} ms`
}

/** A line for each system through the medians of these rows, at these x values. */
export function seriesOf(rows: readonly Row[], xs: readonly (number | string)[], suffix = ''): Series[] {
  const systems = new Set(rows.flatMap((row) => Object.keys(row.samples) as SystemName[]))
  return [...systems].map((system) => ({
    name: `${system}${suffix}`,
    system,
    dashed: suffix !== '',
    points: rows.flatMap((row, i) => {
      const samples = row.samples[system]
      if (samples === undefined || samples.length === 0) return []
      const { median, low, high } = summarize(samples)
      return [{ x: xs[i] as number | string, y: median, low, high }]
    }),
  }))
}

/** Two lines: the median, and the 99th percentile. */
export function latencySeries(all: readonly Turns<LoadResult>[], xs: readonly number[]): Series[] {
  const systems = [...new Set(all.flatMap((turns) => [...turns.keys()]))]
  return systems.flatMap((system) =>
    (['p50', 'p99'] as const).map((name) => ({
      name: `${system} ${name}`,
      system,
      dashed: name === 'p99',
      points: all.flatMap((turns, i) => {
        const answered = (turns.get(system) ?? []).filter(({ done }) => done > 0)
        const samples = answered.map(({ latency }) => latency[name])
        return samples.length === 0 ? [] : [{ x: xs[i] as number, y: quantile(samples, 0.5) }]
      }),
    })),
  )
}
