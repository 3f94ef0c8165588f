/** Formats numbers and cells for the terminal and the document. */
import type { Row, SystemName, Target } from '../types.ts'
import { betterPeer, judge, measuredPeers, pairRatios, SYSTEMS, summarize } from './statistics.ts'

/** Three significant digits, or more if there are more before the decimal point. */
export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return '-'
  if (Math.abs(value) >= 999.5) return Math.round(value).toLocaleString('en-US')
  if (Math.abs(value) >= 100 || value === 0) return value.toFixed(0)
  return value.toPrecision(Math.abs(value) < 1 ? 2 : 3)
}

/** `1,966/s (1,953-2,301)`: the median and the range. */
export function formatSamples(samples: readonly number[] | undefined, unit: string): string {
  const text = formatMedian(samples, unit)
  if (samples === undefined || samples.length < 2) return text
  const { low, high } = summarize(samples)
  return `${text} (${formatNumber(low)}-${formatNumber(high)})`
}

export function formatMedian(samples: readonly number[] | undefined, unit: string): string {
  if (samples === undefined || samples.length === 0) return '-'
  return `${formatNumber(summarize(samples).median)}${unit === '' || unit.startsWith('/') ? unit : ` ${unit}`}`
}

export function formatRatio(row: Pick<Row, 'samples'>, peer: SystemName, after = ''): string {
  const ratios = pairRatios(row, peer)
  // Ratios to 0 are meaningless, and leaving them out would keep only the peer's worst samples.
  if (ratios.length === 0 || !ratios.every(Number.isFinite)) return '-'
  const { median, low, high } = summarize(ratios)
  const text = `${median.toFixed(2)}${after}`
  return ratios.length === 1 ? text : `${text} (${low.toFixed(2)}-${high.toFixed(2)})`
}

/** `1.13 x etcd (0.98-1.21)`. '' for a row without peers. */
export function formatRatioToBetterPeer(row: Row): string {
  const peer = betterPeer(row)
  return peer === undefined ? '' : formatRatio(row, peer, ` x ${peer}`)
}

/** The cost of a request, and its ratio to the peers': `390 us, 2.1 x etcd`. */
export function formatCpu({ cpu = {} }: Row, peers: readonly SystemName[]): string {
  if (cpu.debros === undefined || cpu.debros.length === 0) return ''
  const ratios = peers
    .filter((peer) => (cpu[peer] ?? []).length > 0)
    .map((peer) => `, ${summarize(pairRatios({ samples: cpu }, peer)).median.toFixed(2)} x ${peer}`)
  return `${formatNumber(summarize(cpu.debros).median)} us${ratios.join('')}`
}

/** `>= 1.4 x better peer`, `p99 <= 10 ms`. */
export function formatTarget(target: Target, unit: string): string {
  const statistic = target.statistic === 'median' ? '' : `${target.statistic} `
  const sign = target.at === 'least' ? '>=' : '<='
  const bound =
    target.of === 'debros'
      ? `${target.bound.toLocaleString('en-US')}${unit.startsWith('/') ? unit : ` ${unit}`}`.trimEnd()
      : `${target.bound} x ${target.of.length === 1 ? target.of[0] : 'better peer'}`
  return `${statistic}${sign} ${bound}`
}

/** The value that is compared with the target: `0.93 x etcd`, `17.2 ms`. '' if there are no samples. */
export function formatMeasured(row: Row, target: Target): string {
  const { measured } = judge(row, target)
  if (measured === undefined) return ''
  const number = formatNumber(measured)
  if (target.of !== 'debros') return `${number} x ${betterPeer(row, target.of)}`
  return row.unit.startsWith('/') ? `${number}${row.unit}` : `${number} ${row.unit}`.trimEnd()
}

/** `met`, `missed`, or why it cannot be decided. '' for a row without a target. */
export function formatJudgement(row: Row): string {
  if (row.target === undefined) return ''
  const judgement = judge(row, row.target)
  if (judgement.measured === undefined) return `not measured: ${judgement.why}`
  if (!judgement.met) return 'missed'
  // The missing peer may be the better one.
  const { of: wanted } = row.target
  if (wanted === 'debros') return 'met'
  const peers = measuredPeers(row.samples, wanted)
  return peers.length === wanted.length ? 'met' : `met against ${peers.join(', ')} alone`
}

/** The versions of the measured systems: `debros 0.2.0 (6240af10fc6d), etcd 3.7.4`. */
export function formatVersions(versions: Readonly<Partial<Record<SystemName, string>>>): string {
  const measured = SYSTEMS.filter((system) => versions[system] !== undefined)
  return measured.map((system) => `${system} ${versions[system]}`).join(', ')
}
