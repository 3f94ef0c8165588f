/** The input and output of scenarios. The output is stored as JSON. */
import type { LoadProcess } from './load/load-process.ts'
import type { Cluster, ClusterInit } from './systems/types.ts'

/** `against` is another build of debros, and `twin` a second cluster of this build. */
export type SystemName = 'debros' | 'against' | 'twin' | PeerName

/** Other databases. */
export type PeerName = 'postgres' | 'sqlite' | 'etcd' | 'rqlite' | 'nats'

/** Measures one question. Each has a file in scenarios/, and a line in scenarios/index.ts. */
export interface Scenario {
  /** Its name on the command line. */
  readonly name: string
  readonly title: string
  /** What is measured and how, in one or two sentences. Shown above the results. */
  readonly method: string
  /** The systems to measure. Those that are not available are reported as not measured. `against` implies `twin`. */
  readonly systems: readonly SystemName[]
  /** Whether it is part of a run with `--short` that names no scenario. */
  readonly short: boolean
  run(bench: Bench): Promise<Findings>
}

export interface Findings {
  readonly rows: readonly Row[]
  readonly plots?: readonly Plot[]
  /** Of the peers that the scenario has started itself. */
  readonly peerVersions?: Readonly<Partial<Record<PeerName, string>>>
  /** Why the scenario ended early. */
  readonly failure?: string
}

/** One measured number, with all its samples. */
export interface Row {
  /** Stable, and unique within its scenario: `leader-64`. */
  readonly id: string
  /** A readable label: `64 clients, leader`. */
  readonly label: string
  /** `/s`, `ms`, `MB`, `s`, or '' for a plain number. */
  readonly unit: string
  readonly better: 'higher' | 'lower'
  /** In the order of measurement: samples with the same index were taken one after the other. */
  readonly samples: Readonly<Partial<Record<SystemName, readonly number[]>>>
  /** The statistic that reports show for the samples. @default the median */
  readonly statistic?: 'p99'
  readonly target?: Target
  /** The CPU time of each request on all nodes together, in microseconds, in the same order. */
  readonly cpu?: Readonly<Partial<Record<SystemName, readonly number[]>>>
  /** The 99th percentile of each sample's latencies, in milliseconds. */
  readonly p99?: Row['samples']
  /** Resident memory of the largest node after each sample, in MB. */
  readonly memory?: Row['samples']
  /** Other details of the samples: `p50 1.9 ms, p99 4.1 ms, no errors`, by system. */
  readonly details?: Readonly<Partial<Record<SystemName, string>>>
  /** Why there are no samples. */
  readonly notMeasured?: string
}

export interface Target {
  /** The value of debros, or its ratio to the better one of these peers in this row, pair by pair. */
  readonly of: 'debros' | readonly PeerName[]
  readonly statistic: 'median' | 'p99' | 'max'
  readonly at: 'least' | 'most'
  readonly bound: number
}

export interface Plot {
  /** Unique within its scenario. Also the name of the file. */
  readonly name: string
  readonly title: string
  readonly x: Axis
  readonly y: Axis
  /** `bars` has a group for every x, which is used as its label. @default lines */
  readonly kind?: 'lines' | 'bars'
  readonly series: readonly Series[]
  /** Horizontal lines, such as a target. */
  readonly marks?: readonly { readonly y: number; readonly label: string }[]
}

export interface Axis {
  readonly label: string
  readonly log?: boolean
}

export interface Series {
  readonly name: string
  /** Determines the colour. @default debros */
  readonly system?: SystemName
  /** Distinguishes it from another line of the same system. @default false */
  readonly dashed?: boolean
  /** With `low` and `high`, the range of the samples is also drawn. */
  readonly points: readonly Point[]
}

export interface Point {
  readonly x: number | string
  readonly y: number
  readonly low?: number
  readonly high?: number
}

export interface BenchOptions {
  /** The duration of each sample, after its warm-up. */
  readonly seconds: number
  /** The duration of the load before each sample. */
  readonly warmUpSeconds: number
  /** Samples per system. */
  readonly pairs: number
  /** @default chosen by each scenario */
  readonly clients?: readonly number[]
  /** Selects rows by parts of their ids. @default all rows */
  readonly only?: readonly string[]
  /** The size of the database in `large`. @default 1 */
  readonly gigabytes?: number
  /** Scenarios with different sizes use small ones. */
  readonly short: boolean
}

/** The functions for scenarios. */
export interface Bench {
  readonly options: BenchOptions
  readonly signal: AbortSignal
  /** Starts three nodes, which are ended with the scenario. Undefined if the system is not available. */
  start(system: SystemName, init?: ClusterInit): Promise<Cluster | undefined>
  /** Starts each of the scenario's available systems. */
  startAll(init?: ClusterInit): Promise<readonly Cluster[]>
  /** The scenario's load process, or that of `owner`. It starts on first use, and ends with the scenario. */
  loadProcess(owner?: Cluster): LoadProcess
  /** The working copies of the builds of debros, for a scenario that starts its own nodes. */
  builds(): readonly (readonly [SystemName, string])[]
  /** Prints a progress message. */
  note(text: string): void
}
