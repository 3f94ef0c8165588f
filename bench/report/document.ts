/** The main table in docs/performance.md and the README, from one run of `overview`. The text around it is not generated. */
import type { Row, SystemName } from '../types.ts'
import type { Column } from './columns.ts'
import { describeHardware, rowsTable } from './markdown.ts'
import { betterPeer, PEERS, pairRatios, summarize } from './statistics.ts'
import { formatJudgement, formatMedian, formatRatio } from './text.ts'
import type { Report, ScenarioReport } from './types.ts'

const BEGIN = '<!-- Generated from bench/results/latest.json by "npm run bench -- report"; do not edit. -->\n'
const END = '<!-- End of what is generated. -->\n'
const GENERATED = new RegExp(`${BEGIN}[\\s\\S]*?${END}`)

export type Form = 'full' | 'short'

/** `against` is the name of an option. */
function nameOf(system: SystemName): string {
  return system === 'against' ? 'baseline' : system
}

/** A row with failed requests must not look like any other. Rejections under overload are not among them. */
const WORK: Column = {
  head: 'Work',
  cell: ({ label, details = {} }) => {
    const failed = Object.entries(details).filter(([, text]) => text.includes('FAILED'))
    const names = failed.map(([system]) => nameOf(system as SystemName))
    return names.length === 0 ? label : `${label} (**errors**: ${names.join(', ')})`
  },
}

const TO_PEER: Column = {
  head: '/ better peer',
  cell: (row) => {
    const peer = betterPeer(row)
    return peer === undefined ? '' : `${medianRatio(row, peer)} x ${peer}`
  },
}

const WANTED: Column = {
  head: 'Wanted',
  cell: (row) => {
    if (row.target === undefined) return ''
    const verdict = betterPeer(row) === undefined ? 'no peer' : formatJudgement(row)
    return `${row.target.at === 'least' ? '>=' : '<='} ${row.target.bound}: ${verdict.replace('missed', '**missed**')}`
  },
}

const TO_BASELINE: Column = { head: '/ baseline', cell: (row) => medianRatio(row, 'against') }
const NOISE: Column = {
  head: 'A/A',
  cell: (row) => (row.samples.twin === undefined ? '' : formatRatio(row, 'twin')),
}

const COLUMNS: Readonly<Record<Form, readonly Column[]>> = {
  full: [
    WORK,
    ...(['debros', 'against', ...PEERS, 'floor'] as const).map(valuesOf),
    TO_BASELINE,
    TO_PEER,
    WANTED,
    NOISE,
  ],
  short: [WORK, valuesOf('debros'), TO_PEER, WANTED, NOISE],
}

function valuesOf(system: SystemName): Column {
  return {
    head: nameOf(system),
    cell: ({ samples, unit }) => (samples[system] === undefined ? '' : formatMedian(samples[system], unit)),
  }
}

function medianRatio(row: Row, system: SystemName): string {
  if (row.samples[system] === undefined) return ''
  const { median } = summarize(pairRatios(row, system))
  return Number.isFinite(median) ? median.toFixed(2) : '-'
}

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
  // The short form has the rows with a target.
  const rows = overview.rows.filter(({ target }) => form === 'full' || target !== undefined)
  return [circumstances(overview, form), rowsTable(rows, COLUMNS[form])]
    .filter((text) => text !== '')
    .join('\n')
}

/** `One run on 2026-01-31 (a processor, 2 cores, 4 GiB, ext4): debros 0.2.0, etcd 3.7.4. Not measured: rqlite.` */
function circumstances({ measuredAt, machine, versions, failure }: ScenarioReport, form: Form): string {
  const systems: readonly SystemName[] = [
    'debros',
    ...(form === 'full' ? ['against' as const] : []),
    ...PEERS,
  ]
  const measured = systems.flatMap((system) =>
    system in versions ? [`${nameOf(system)} ${versions[system]}`] : [],
  )
  const missing = PEERS.filter((peer) => versions[peer] === undefined)
  return [
    `One run on ${measuredAt.slice(0, 10)} (${describeHardware(machine)}):\n${measured.join(', ')}.`,
    ...(missing.length === 0 ? [] : [` **Not measured: ${missing.join(', ')}.**`]),
    ...(failure === undefined ? [] : [' **The run ended early.**']),
    '\n',
  ].join('')
}
