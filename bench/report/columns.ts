/** The columns that the tables in the terminal and on the pages share. */
import type { Row, SystemName } from '../types.ts'
import { CONTROLS, reported, SYSTEMS } from './statistics.ts'
import { formatCpu, formatRatio, formatRatioToBetterPeer, formatSamples } from './text.ts'

export interface Column {
  readonly head: string
  cell(row: Row): string
}

const LABEL: Column = { head: '', cell: (row) => row.label }

/** The results of each system, and how they compare. */
export function measuredColumns(rows: readonly Row[], format = formatSamples): readonly Column[] {
  const systems = systemsIn(rows)
  const ratios = systems
    .filter((system) => CONTROLS.includes(system))
    .map((system): Column => ({ head: `/ ${system}`, cell: (row) => formatRatio(reported(row), system) }))
  const columns: readonly Column[] = [
    LABEL,
    ...systemColumns(rows, format),
    ...ratios,
    { head: '/ better peer', cell: (row) => formatRatioToBetterPeer(reported(row)) },
  ]
  return withoutEmpty(columns, rows)
}

/** The results of each system. */
function systemColumns(rows: readonly Row[], format = formatSamples): readonly Column[] {
  return systemsIn(rows).map((system) => ({
    head: system,
    cell: (row: Row) =>
      row.notMeasured !== undefined && system === 'debros'
        ? `not measured: ${row.notMeasured}`
        : format(reported(row).samples[system], row.unit),
  }))
}

/** The CPU time of a request on all nodes. */
export function cpuColumn(rows: readonly Row[]): Column {
  const others = systemsIn(rows).filter((system) => system !== 'debros')
  return { head: 'CPU', cell: (row) => formatCpu(row, others) }
}

/** Removes columns that are empty in all of these rows. */
export function withoutEmpty(columns: readonly Column[], rows: readonly Row[]): readonly Column[] {
  return columns.filter(({ cell }) => rows.some((row) => cell(row) !== ''))
}

export function systemsIn(rows: readonly Row[]): readonly SystemName[] {
  return SYSTEMS.filter(
    (system) => system === 'debros' || rows.some((row) => row.samples[system] !== undefined),
  )
}
