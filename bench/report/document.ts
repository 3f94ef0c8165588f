/** The tables in docs/performance.md and the README, from one run of `pages` and `overview`. The text around them is not generated. */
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

const UNITS = { p99: 'ms', memory: 'MB' } as const

interface Section {
  readonly scenario: string
  /** The first is the main peer. Others get a column only if they were measured. */
  readonly peers: readonly [PeerName, ...PeerName[]]
  /** The README's rows are fixed, so that it shows wins and losses alike. */
  readonly headlines: readonly { id: string; label?: string; of?: keyof typeof UNITS }[]
}

const SECTIONS: readonly Section[] = [
  {
    scenario: 'pages',
    peers: ['postgres', 'sqlite'],
    headlines: [
      ...['one-pages-32', 'one-pages-1', 'one-prepared', 'one-file', 'next-pages-32'].map((id) => ({ id })),
      ...['one-mixed', 'one-writes-32', 'one-writes-1', 'three-pages-32', 'three-mixed'].map((id) => ({
        id,
      })),
      { id: 'one-pages-32', label: 'One node: Memory, with the app', of: 'memory' },
    ],
  },
  {
    scenario: 'overview',
    peers: ['etcd', 'rqlite'],
    headlines: [{ id: 'writes-64' }, { id: 'kill' }, { id: 'clean-stop' }],
  },
]

/** Returns `page` with the part between its two marks replaced. */
export function renderDocument(page: string, report: Report, form: Form): string {
  const parts = page.split(GENERATED)
  if (parts.length !== 2) throw new Error('the page needs one place for what is generated')
  const tables = SECTIONS.flatMap((section) => {
    const found = report.scenarios.find(({ name }) => name === section.scenario)
    return found === undefined ? [] : renderSection(found, section, form)
  })
  const text = tables.join('\n') || 'Not measured yet: run `make bench`.\n'
  return `${parts[0]}${BEGIN}\n${text}\n${END}${parts[1]}`
}

function renderSection(scenario: ScenarioReport, section: Section, form: Form): string {
  const isMeasured = (system: SystemName): boolean => scenario.rows.some(({ samples }) => system in samples)
  const others = (['against', ...section.peers] as const).filter(
    (system) => system === section.peers[0] || isMeasured(system),
  )
  const systems = ['debros', ...others] as const
  const columns = [work(systems), ...systems.map(valuesOf), ...others.map(ratioTo)]
  const table =
    form === 'short'
      ? rowsTable(headlines(scenario.rows, section), [
          ...columns,
          { head: 'Better is', cell: ({ better }) => better },
        ])
      : rowsTable(scenario.rows, [
          ...columns,
          beside('p99', 'p99', systems),
          beside('Memory', 'memory', systems),
        ])
  // The local file is no program with a version.
  return `${circumstances(
    scenario,
    systems.filter((system) => system !== 'sqlite'),
  )}\n${table}`
}

function headlines(rows: readonly Row[], section: Section): Row[] {
  return section.headlines.flatMap(({ id, label, of }): Row[] => {
    const row = rows.find((found) => found.id === id)
    if (row === undefined) return []
    if (of === undefined) return [row]
    return [{ ...row, label: label ?? row.label, samples: row[of] ?? {}, unit: UNITS[of], better: 'lower' }]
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
  const names: Partial<Record<SystemName, string>> = {
    against: 'baseline',
    postgres: 'PostgreSQL',
    sqlite: 'local file',
  }
  return names[system] ?? system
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
