/** The stored results of a run, as JSON. Tables, plots and the document are generated from them. */
import type { Machine } from '../machine.ts'
import type { BenchOptions, Findings, SystemName } from '../types.ts'

export interface Report {
  readonly format: 1
  readonly scenarios: readonly ScenarioReport[]
}

/** Scenarios can be measured separately, so each has its own circumstances. */
export interface ScenarioReport extends Findings {
  readonly name: string
  readonly title: string
  readonly method: string
  readonly measuredAt: string
  readonly tookSeconds: number
  readonly options: BenchOptions
  readonly machine: Machine
  readonly versions: Readonly<Partial<Record<SystemName, string>>>
  /** Systems that should have been measured but were not available, with the reason. */
  readonly missing: Readonly<Partial<Record<SystemName, string>>>
}
