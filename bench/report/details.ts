/** bench/results/README.md: all results, and how they were measured. */
import type { Machine } from '../machine.ts'
import { flagsOf } from '../options.ts'
import type { Row, Scenario } from '../types.ts'
import { type Column, cpuColumn, measuredColumns, systemsIn } from './columns.ts'
import { describeHardware, rowsByPeers, rowsTable, shortTitle, TARGET, table } from './markdown.ts'
import { plotFile } from './store.ts'
import { formatSamples } from './text.ts'
import type { Report, ScenarioReport } from './types.ts'

const INTRODUCTION = `<!-- Generated from latest.json by "npm run bench -- report"; do not edit. -->

# Results

[Performance](../../docs/performance.md) has the main results. This page has all of them, by date and build, and how they
were measured.

- A value is the median of its samples, with the lowest and highest in brackets. The row "kill -9, p99" shows the 99th
  percentile instead.
- **/ better peer** is debros divided by the better of etcd and rqlite in that row: the median ratio of samples taken in
  turns. For times, memory and bytes on disk, less than 1 is better.
- The other build, the second cluster and the floor are only in latest.json and in the main results.
- **CPU** is the CPU time per request, summed over the three nodes. It is less sensitive than throughput to other load on
  the machine, so use it to compare two commits.
`

export function renderDetails(report: Report, scenarios: readonly Scenario[]): string {
  const measured = report.scenarios
  const unmeasured = scenarios.filter(({ name }) => !measured.some((found) => found.name === name))
  const sections = [
    ...byBuild(measured).map(([title, scenarios]) => section(title, tablesOf({ ...report, scenarios }))),
    section('Scenarios', scenarios.map(methodItem).join('')),
    section('Not measured', [...missingItems(measured), ...unmeasured.map(unmeasuredItem)].join('')),
    section('Runs', runsTable(measured)),
    section('Plots', measured.flatMap(plotItems).join('')),
  ]
  return [INTRODUCTION, ...sections.filter((text) => text !== '')].join('\n')
}

/** Newest first. Figures of different builds or days are not comparable, so they never share a table. */
function byBuild(measured: readonly ScenarioReport[]): [title: string, scenarios: ScenarioReport[]][] {
  const newestFirst = measured.toSorted((a, b) => b.measuredAt.localeCompare(a.measuredAt))
  const titleOf = ({ measuredAt, versions }: ScenarioReport): string =>
    `${measuredAt.slice(0, 10)}, debros ${versions.debros}`
  const groups = Map.groupBy(measured, titleOf)
  return [...new Set(newestFirst.map(titleOf))].map((title) => [title, groups.get(title) ?? []])
}

function tablesOf(report: Report): string {
  const { compared, alone } = rowsByPeers(report)
  return [compared, alone]
    .map((rows) => rowsTable(rows, [...measuredColumns(rows), TARGET, ...costColumns(rows)]))
    .filter((text) => text !== '')
    .join('\n')
}

function section(title: string, content: string): string {
  return content === '' ? '' : `## ${title}\n\n${content}`
}

function costColumns(rows: readonly Row[]): readonly Column[] {
  return [
    cpuColumn(rows),
    ...systemsIn(rows).map((system) => ({
      head: `${system}, details`,
      cell: (row: Row) => row.details?.[system] ?? '',
    })),
  ]
}

function methodItem(scenario: Scenario): string {
  return `- **${shortTitle(scenario)}** (\`${scenario.name}\`). ${scenario.method}\n`
}

function missingItems(measured: readonly ScenarioReport[]): readonly string[] {
  const reasons = measured.flatMap(({ name, missing }) =>
    Object.entries(missing).map((entry) => [...entry, name]),
  )
  const missing = reasons.map(([system, why, name]) => `- ${system} in \`${name}\`: ${why}\n`)
  const failures = measured.flatMap(({ name, failure }) =>
    failure === undefined ? [] : [`- \`${name}\` ended early: ${firstLine(failure)}\n`],
  )
  return [...new Set(missing), ...failures]
}

function unmeasuredItem({ name, targets = [] }: Scenario): string {
  return `- \`${name}\`${targets.length === 0 ? '' : `; target: ${targets.join('; ')}`}\n`
}

/** Results measured under the same circumstances share a row. */
function runsTable(measured: readonly ScenarioReport[]): string {
  const groups = Map.groupBy(measured, (scenario) =>
    JSON.stringify([
      scenario.measuredAt.slice(0, 10),
      scenario.versions.debros,
      describe(scenario.machine),
      flagsOf(scenario.options).join(' '),
    ]),
  )
  const rows = [...groups].map(([key, scenarios]) => {
    const [date, version, machine, options] = JSON.parse(key) as [string, string, string, string]
    const spread = (pick: (machine: Machine) => number): string =>
      formatSamples(
        scenarios.map((scenario) => pick(scenario.machine)),
        'ms',
      )
    const names = scenarios.map(({ name }) => name).join(' ')
    return [
      `\`npm run bench -- ${names}${options && ` ${options}`}\``,
      `${date}, debros ${version}${peersOf(scenarios)}`,
      machine,
      `p50 ${spread(({ fdatasync }) => fdatasync.p50)}, p99 ${spread(({ fdatasync }) => fdatasync.p99)}`,
      spreadOfPercent(scenarios.map(({ machine }) => machine.busyBefore)),
    ]
  })
  if (rows.length === 0) return ''
  return table(['command', 'when, versions', 'machine', 'fdatasync of 4 KiB', 'CPU busy before'], rows)
}

function peersOf(scenarios: readonly ScenarioReport[]): string {
  const peers = scenarios.flatMap(({ versions }) => Object.entries(versions))
  const names = peers.filter(([name]) => name !== 'debros').map((peer) => `, ${peer.join(' ')}`)
  return [...new Set(names)].join('')
}

function plotItems({ name, plots = [] }: ScenarioReport): readonly string[] {
  return plots.map((plot) => `- [${plot.title}](${plotFile(name, plot.name)})\n`)
}

function describe(machine: Machine): string {
  return `${describeHardware(machine)}, ${machine.kernel}, Node ${machine.node}`
}

function spreadOfPercent(shares: readonly number[]): string {
  const percent = shares.map((share) => Math.round(100 * share))
  const [low, high] = [Math.min(...percent), Math.max(...percent)]
  return low === high ? `${low} %` : `${low}-${high} %`
}

function firstLine(text: string): string {
  return text.split('\n')[0] as string
}
