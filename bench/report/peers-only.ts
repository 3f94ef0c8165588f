/** Leaves only debros and other databases in the detailed results and their plots. */
import type { SystemName } from '../types.ts'
import { CONTROLS } from './statistics.ts'
import type { Report, ScenarioReport } from './types.ts'

export function peersOnly({ scenarios, ...report }: Report): Report {
  return { ...report, scenarios: scenarios.map(withPeersOnly) }
}

function withPeersOnly(scenario: ScenarioReport): ScenarioReport {
  const { rows, plots, versions, missing } = scenario
  return {
    ...scenario,
    versions: ofDatabases(versions),
    missing: ofDatabases(missing),
    rows: rows.map(({ samples, cpu, details, ...row }) => ({
      ...row,
      samples: ofDatabases(samples),
      ...(cpu !== undefined && { cpu: ofDatabases(cpu) }),
      ...(details !== undefined && { details: ofDatabases(details) }),
    })),
    ...(plots !== undefined && {
      plots: plots.map((plot) => ({
        ...plot,
        series: plot.series.filter(({ system }) => isDatabase(system)),
      })),
    }),
  }
}

function ofDatabases<T>(values: Readonly<Partial<Record<SystemName, T>>>): Partial<Record<SystemName, T>> {
  return Object.fromEntries(Object.entries(values).filter(([system]) => isDatabase(system as SystemName)))
}

function isDatabase(system: SystemName = 'debros'): boolean {
  return !CONTROLS.includes(system)
}
