/** The tables in docs/performance.md and the README, from one run of `overview`. The text around them is not generated. */
import type { PeerName, Row, SystemName } from '../types.ts'
import type { Column } from './columns.ts'
import { describeHardware, rowsTable } from './markdown.ts'
import { summarize } from './statistics.ts'
import { formatMedian } from './text.ts'
import type { Report, ScenarioReport } from './types.ts'

const BEGIN = '<!-- Generated from bench/results/latest.json by "npm run bench -- report"; do not edit. -->\n'
const END = '<!-- End of what is generated. -->\n'
const GENERATED = new RegExp(`${BEGIN}[\\s\\S]*?${END}`)

export type Form = 'full' | 'short'

const PEERS: Readonly<Record<Form, readonly PeerName[]>> = { full: ['rqlite', 'etcd'], short: ['rqlite'] }
const UNITS = { p99: 'ms', memory: 'MB' } as const

/** The README's rows are fixed, so that it shows wins and losses alike. */
const HEADLINES: readonly { id: string; label: string; of?: keyof typeof UNITS }[] = [
  { id: 'app-rqlite-mixed-33', label: 'App, 10 % writes' },
  { id: 'app-rqlite-mixed-33', label: 'App, p99 latency', of: 'p99' },
  { id: 'writes-64', label: 'Inserts, 64 clients' },
  { id: 'reads-leader-weak', label: 'Point reads, 1 client' },
  { id: 'kill', label: 'Failover after `kill -9` of the leader' },
  { id: 'app-rqlite-cold', label: 'App, the first 5 s after a restart' },
  { id: 'app-rqlite-mixed-33', label: 'App, memory of the largest node', of: 'memory' },
]

/** Returns `page` with the part between its two marks replaced. */
export function renderDocument(page: string, report: Report, form: Form): string {
  const parts = page.split(GENERATED)
  if (parts.length !== 2) throw new Error('the page needs one place for what is generated')
  const overview = report.scenarios.find(({ name }) => name === 'overview')
  const text =
    overview === undefined ? 'Not measured yet: run `make bench`.\n' : renderOverview(overview, form)
  return `${parts[0]}${BEGIN}\n${text}\n${END}${parts[1]}`
}

function renderOverview(overview: ScenarioReport, form: Form): string {
  const others = [...('against' in overview.versions ? (['against'] as const) : []), ...PEERS[form]]
  const systems = ['debros', ...others] as const
  const columns = [work(systems), ...systems.map(valuesOf), ...others.map(ratioTo)]
  const table =
    form === 'short'
      ? rowsTable(headlines(overview.rows), [...columns, { head: 'Better is', cell: ({ better }) => better }])
      : rowsTable(overview.rows, [
          ...columns,
          beside('p99', 'p99', systems),
          beside('Memory', 'memory', systems),
        ])
  return `${circumstances(overview, systems)}\n${table}`
}

function headlines(rows: readonly Row[]): Row[] {
  return HEADLINES.flatMap(({ id, label, of }): Row[] => {
    // The results of 0.3.0 have only the app's rows at the leader.
    const [row] = [id, id.replace(/-33$/, '-32')].flatMap((one) => rows.filter((found) => found.id === one))
    if (row === undefined) return []
    if (of === undefined) return [{ ...row, label }]
    return [{ ...row, label, samples: row[of] ?? {}, unit: UNITS[of], better: 'lower' }]
  })
}

/** A row with failed requests, or without a steady state, must not look like any other. */
function work(systems: readonly SystemName[]): Column {
  const flag = ({ details }: Row, mark: string, text: string): string => {
    const names = systems.filter((system) => details?.[system]?.includes(mark))
    return names.length === 0 ? '' : ` (**${text}**: ${names.join(', ')})`
  }
  return {
    head: 'Work',
    cell: (row) => row.label + flag(row, 'FAILED', 'errors') + flag(row, 'NOT STEADY', 'still warming up'),
  }
}

export function nameOf(system: SystemName): string {
  return system === 'against' ? 'baseline' : system
}

function valuesOf(system: SystemName): Column {
  return {
    head: nameOf(system),
    cell: ({ samples, unit }) => (samples[system] === undefined ? '' : formatMedian(samples[system], unit)),
  }
}

/** Of the two medians, so that readers can check it against the figures beside it. */
function ratioTo(peer: SystemName): Column {
  return {
    head: `debros / ${nameOf(peer)}`,
    cell: ({ samples }) => {
      const ratio = summarize(samples.debros ?? []).median / summarize(samples[peer] ?? []).median
      return Number.isFinite(ratio) ? ratio.toFixed(2) : ''
    },
  }
}

function beside(name: string, of: keyof typeof UNITS, systems: readonly SystemName[]): Column {
  return {
    head: `${name}, ${UNITS[of]}`,
    cell: (row) =>
      systems
        .filter((system) => row[of] !== undefined && system in row.samples)
        .map((system) => formatMedian(row[of]?.[system], ''))
        .join(' / '),
  }
}

/** `One run on 2026-01-31 (a processor, 2 cores, 4 GiB, ext4): debros 0.2.0, etcd 3.7.4. Not measured: rqlite.` */
function circumstances(
  { measuredAt, machine, versions, failure }: ScenarioReport,
  systems: readonly SystemName[],
): string {
  const measured = systems.flatMap((system) =>
    system in versions ? [`${nameOf(system)} ${versions[system]}`] : [],
  )
  const missing = systems.filter((system) => versions[system] === undefined)
  return [
    `One run on ${measuredAt.slice(0, 10)} (${describeHardware(machine)}):\n${measured.join(', ')}.`,
    ...(missing.length === 0 ? [] : [` **Not measured: ${missing.join(', ')}.**`]),
    ...(failure === undefined ? [] : [' **The run ended early.**']),
    '\n',
  ].join('')
}
