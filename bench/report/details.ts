/** The README.md beside the results: everything that one run measured, with its targets and its noise. */
import { flagsOf } from '../options.ts'
import type { Row } from '../types.ts'
import { cpuColumn, measuredColumns, systemsIn } from './columns.ts'
import { describeHardware, rowsTable, TARGET } from './markdown.ts'
import { plotFile } from './store.ts'
import { formatNumber, formatVersions } from './text.ts'
import type { Report, ScenarioReport } from './types.ts'

const INTRODUCTION = `<!-- Generated from latest.json by "npm run bench -- report"; do not edit. -->

# Results

- A value is the median of its samples, with their range in brackets.
- Ratios divide debros by another system, sample by sample, so their median can differ from the ratio of two medians. For
  times and sizes, less than 1 is better.
- **twin** is a second cluster of the same build (A/A). A ratio within the range of **/ twin** shows no difference.
- **CPU** is the CPU time per request, summed over the three nodes.
`

export function renderDetails({ scenarios }: Report): string {
  return [INTRODUCTION, ...scenarios.flatMap(paragraphsOf)].filter((text) => text !== '').join('\n')
}

function paragraphsOf(scenario: ScenarioReport): string[] {
  const { name, title, method, rows, plots = [] } = scenario
  const details = systemsIn(rows).map((system) => ({
    head: system,
    cell: (row: Row) => row.details?.[system] ?? '',
  }))
  const described = rows.filter((row) => row.details !== undefined)
  return [
    `## ${title}\n`,
    `${method}\n`,
    circumstances(scenario)
      .map((item) => `- ${item}\n`)
      .join(''),
    rowsTable(rows, [...measuredColumns(rows), TARGET, cpuColumn(rows)]),
    rowsTable(described, [{ head: '', cell: ({ label }) => label }, ...details]),
    ...plots.map((plot) => `![${plot.title}](${plotFile(name, plot.name)})\n`),
  ]
}

function circumstances(scenario: ScenarioReport): string[] {
  const { name, options, machine, measuredAt, tookSeconds, versions, missing, failure } = scenario
  const { p50, p99 } = machine.fdatasync
  return [
    `\`npm run bench -- ${[name, ...flagsOf(options)].join(' ')}\` took ${tookSeconds} s on ${measuredAt.slice(0, 10)}`,
    formatVersions(versions),
    `${describeHardware(machine)}, ${machine.kernel}, Node ${machine.node}; ${Math.round(100 * machine.busyBefore)} % busy before the run`,
    `fdatasync of 4 KiB: p50 ${formatNumber(p50)} ms, p99 ${formatNumber(p99)} ms`,
    ...Object.entries(missing).map(([system, why]) => `${system} was not measured: ${why}`),
    ...(failure === undefined ? [] : [`The run ended early: ${failure.split('\n')[0]}`]),
  ]
}
