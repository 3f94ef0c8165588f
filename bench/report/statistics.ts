import type { PeerName, Row, SystemName, Target } from '../types.ts'

/** The databases. */
export const PEERS: readonly PeerName[] = ['etcd', 'rqlite']
/** Measured like peers, but no target refers to them. */
export const CONTROLS: readonly SystemName[] = ['twin', 'against']
/** In the order of the reports. */
export const SYSTEMS: readonly SystemName[] = ['debros', ...CONTROLS, 'postgres', 'sqlite', ...PEERS, 'nats']

export interface Summary {
  readonly median: number
  readonly low: number
  readonly high: number
}

/** Median and range. A handful of samples does not show more than that. */
export function summarize(samples: readonly number[]): Summary {
  return { median: quantile(samples, 0.5), low: Math.min(...samples), high: Math.max(...samples) }
}

/** Interpolates between samples. */
export function quantile(samples: readonly number[], q: number): number {
  if (samples.length === 0) return Number.NaN
  const sorted = [...samples].sort((a, b) => a - b)
  const at = (sorted.length - 1) * q
  const below = sorted[Math.floor(at)] as number
  const above = sorted[Math.ceil(at)] as number
  return below + (above - below) * (at - Math.floor(at))
}

/** For a row about a percentile, replaces the samples of each system with that percentile. */
export function reported(row: Row): Row {
  const { statistic } = row
  if (statistic === undefined) return row
  const samples = Object.entries(row.samples).map(([system, values]) => [
    system,
    values.length === 0 ? [] : [statisticOf(values, statistic)],
  ])
  return { ...row, samples: Object.fromEntries(samples) }
}

/** Compares samples that were taken one after the other. Those without a partner do not count. */
export function pairRatios({ samples }: Pick<Row, 'samples'>, peer: SystemName): readonly number[] {
  const ours = samples.debros ?? []
  const theirs = samples[peer] ?? []
  return ours.slice(0, theirs.length).map((sample, i) => sample / (theirs[i] as number))
}

/** The better of the measured peers, by their medians. Undefined if none was measured. */
export function betterPeer(
  { samples, better }: Pick<Row, 'samples' | 'better'>,
  peers = PEERS,
): PeerName | undefined {
  const sign = better === 'higher' ? 1 : -1
  const medianOf = (peer: PeerName): number => sign * summarize(samples[peer] as readonly number[]).median
  return measuredPeers(samples, peers).sort((a, b) => medianOf(b) - medianOf(a))[0]
}

export function measuredPeers(samples: Row['samples'], peers = PEERS): PeerName[] {
  return peers.filter((peer) => (samples[peer] ?? []).length > 0)
}

export type Judgement =
  | { readonly measured: number; readonly met: boolean }
  /** There is nothing to compare with. */
  | { readonly measured: undefined; readonly why: string }

export function judge(row: Row, target: Target): Judgement {
  const samples = target.of === 'debros' ? row.samples.debros : ratiosToBetterPeer(row, target.of)
  if (samples === undefined || samples.length === 0)
    return { measured: undefined, why: whyNothing(row, target) }
  const measured = statisticOf(samples, target.statistic)
  return { measured, met: target.at === 'least' ? measured >= target.bound : measured <= target.bound }
}

function ratiosToBetterPeer(row: Row, peers: readonly PeerName[]): readonly number[] {
  const peer = betterPeer(row, peers)
  // A ratio to a peer that did nothing is meaningless.
  return peer === undefined ? [] : pairRatios(row, peer).filter(Number.isFinite)
}

function whyNothing(row: Row, target: Target): string {
  if (row.notMeasured !== undefined) return row.notMeasured
  return target.of === 'debros'
    ? 'no samples'
    : `${target.of.join(' and ')} ${target.of.length === 1 ? 'was' : 'were'} not measured`
}

function statisticOf(samples: readonly number[], statistic: Target['statistic']): number {
  if (statistic === 'max') return Math.max(...samples)
  return quantile(samples, statistic === 'median' ? 0.5 : 0.99)
}
