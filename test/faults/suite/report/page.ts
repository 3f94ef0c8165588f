/** The report of a run: a single file that any browser can show, without a server, scripts or external resources. */
import { type AnyOperation, describeOperation } from '../../../checkers/history.ts'
import { CHECKS } from '../checks.ts'
import type { RecordedHistory, Verdict } from '../judge.ts'
import { commandOf } from '../options.ts'
import type { RunRecord } from '../run.ts'
import { type Axis, answersChart, faultLanes, latencyChart, memoryChart } from './charts.ts'
import type { Fact } from './facts.ts'
import { duration, escaped, seconds } from './html.ts'
import { factsTable } from './overview.ts'
import { describeSource } from './provenance.ts'
import { slicesOf, statisticsOf } from './statistics.ts'
import { STYLE } from './style.ts'

const ANOMALIES_SHOWN = 10
const AROUND_MS = 1_000
const AROUND_MAX = 80
const SLICES_MAX = 300

const MARKS = { ok: 'passed', violated: 'failed', undecided: 'undecided' } as const

export function pageOf(
  record: RunRecord,
  histories: readonly RecordedHistory[],
  files: readonly string[],
): string {
  const { options, verdicts, windows, usage } = record
  const operations = histories.flatMap((history) => history.operations)
  const until = Math.max(record.healedAt, 1, ...operations.map(({ completedAt = 0 }) => completedAt))
  const bad = verdicts.filter(({ result }) => result.verdict !== 'ok')
  const first = firstError(verdicts)
  const axis: Axis = { until, windows, errorAt: first?.at }
  const sliceMs = Math.max(1_000, Math.ceil(until / SLICES_MAX / 1_000) * 1_000)
  const slices = slicesOf(operations, until, sliceMs)
  const latency = [
    {
      className: 'median',
      label: 'median',
      points: slices.map((s) => [s.from + sliceMs / 2, s.median] as const),
    },
    {
      className: 'p99',
      label: '99th percentile',
      points: slices.map((s) => [s.from + sliceMs / 2, s.p99] as const),
    },
  ]
  const memory = Array.from({ length: options.nodes }, (_, i) => ({
    className: `node${i + 1}`,
    label: `node${i + 1}`,
    points: usage.filter(({ host }) => host === i + 1).map(({ at, megabytes }) => [at, megabytes] as const),
  }))
  const title = bad.length === 0 ? 'All checks passed' : `${bad.length} of ${verdicts.length} checks failed`
  const faults = options.nemeses.join(', ') || 'no faults'
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${escaped(`${title}: ${faults}`)}</title>
<style>${STYLE}</style>
</head>
<body>
<h1 class="${bad.length === 0 ? 'ok' : 'violated'}">${title}</h1>
${factsTable(factsOf(record, operations.length))}
<pre>${escaped(commandOf(options))}</pre>
${first === undefined ? '' : `<p><a href="#first-error">The first error</a> was seen after ${seconds(first.at)}.</p>`}
<table class="verdicts">
<tr><th>Check</th><th></th><th>Basis</th><th>What it shows, and could miss</th></tr>
${verdicts.map(verdictRow).join('\n')}
</table>
<h2>Faults</h2>
${windows.length === 0 ? '<p>None.</p>' : faultLanes(axis)}
<h2>Answers per second</h2>
<p class="legend"><i class="done"></i> done <i class="refused"></i> refused, without effect <i class="unknown"></i> outcome unknown</p>
${answersChart(axis, slices, sliceMs)}
<h2>Latency of what was done</h2>
<p class="legend"><i class="median"></i> median <i class="p99"></i> 99th percentile</p>
${latencyChart(axis, latency)}
<table class="numbers">
<tr><th>During</th><th>Faults</th><th>Time</th><th>Done per second</th><th>Median</th><th>99 %</th><th>Longest wait</th></tr>
${statisticsOf(operations, windows, until).map(statisticsRow).join('\n')}
</table>
<h2>Memory of each node</h2>
${memoryChart(axis, memory)}
${first === undefined ? '' : aroundFirstError(first, histories)}
<h2>Files</h2>
<ul>
${files.map((file) => `<li><a href="${escaped(file)}">${escaped(file)}</a>${aboutFile(file)}</li>`).join('\n')}
</ul>
</body>
</html>
`
}

function factsOf(record: RunRecord, operations: number): readonly Fact[] {
  const { about, hasHosts = true, healedAt, options, startedAt } = record
  const { nodes, seed, nemeses, workloads } = options
  return [
    ...(about === undefined ? [] : [['Tested', describeSource(about)] as const]),
    ['Started', startedAt],
    ['Duration', seconds(healedAt, 0)],
    ['Seed', String(seed)],
    ['Cluster', `${nodes} nodes, ${hasHosts ? 'each on a host of its own' : 'on one host'}`],
    ...(about === undefined ? [] : [['Machine', `${about.machine}; Node ${about.node}`] as const]),
    ['Clients', `${workloads.join(', ')}: ${operations} operations`],
    ['Faults', nemeses.join(', ') || 'none'],
  ]
}

function verdictRow({ check, name, basis, result }: Verdict): string {
  const about =
    check === undefined ? '' : `${CHECKS[check].claim}<br><i>Could miss:</i> ${CHECKS[check].misses}`
  const row = `<tr><td>${escaped(name)}</td><td class="${result.verdict}">${MARKS[result.verdict]}</td><td>${escaped(basis)}</td><td>${about}</td></tr>`
  if (result.verdict === 'ok') return row
  const details =
    result.verdict === 'undecided' ? `<p>${escaped(result.reason)}</p>` : anomaliesOf(result.anomalies)
  return `${row}\n<tr><td colspan="4">${details}</td></tr>`
}

/** Shows the first anomaly. The others can be expanded. */
function anomaliesOf(anomalies: readonly AnomalyLike[]): string {
  const [first = '', ...others] = anomalies.slice(0, ANOMALIES_SHOWN).map(({ kind, message, operations }) => {
    const lines = operations.map((operation) => escaped(describeOperation(operation))).join('\n')
    return `<p><b>${escaped(kind)}</b>: ${escaped(message)}</p>${lines === '' ? '' : `<pre>${lines}</pre>`}`
  })
  if (others.length === 0) return first
  const hidden = anomalies.length - 1 - others.length
  const rest = others.join('') + (hidden > 0 ? `<p>And ${hidden} more.</p>` : '')
  return `${first}<details><summary>${anomalies.length - 1} more</summary>${rest}</details>`
}

interface AnomalyLike {
  readonly kind: string
  readonly message: string
  readonly operations: readonly AnyOperation[]
}

interface FirstError {
  readonly name: string
  readonly at: number
  readonly anomaly: AnomalyLike
}

/** An anomaly is visible once the last of its operations is answered. */
function firstError(verdicts: readonly Verdict[]): FirstError | undefined {
  const errors = verdicts.flatMap(({ name, result }) => {
    if (result.verdict !== 'violated') return []
    return result.anomalies.flatMap((anomaly) => {
      const ends = anomaly.operations.flatMap(({ completedAt }) => completedAt ?? [])
      return ends.length === 0 ? [] : [{ name, anomaly, at: Math.max(...ends) }]
    })
  })
  return errors.sort((a, b) => a.at - b.at)[0]
}

function aroundFirstError({ name, at, anomaly }: FirstError, histories: readonly RecordedHistory[]): string {
  const operations = histories.find((history) => history.name === name)?.operations ?? []
  const guilty = new Set(anomaly.operations.map(describeOperation))
  const near = operations
    .filter(
      ({ invokedAt, completedAt = invokedAt }) => completedAt > at - AROUND_MS && invokedAt < at + AROUND_MS,
    )
    .slice(0, AROUND_MAX)
    .map((operation) => {
      const text = describeOperation(operation)
      return guilty.has(text) ? `<b>${escaped(text)}</b>` : escaped(text)
    })
  return `<h2 id="first-error">The first error</h2>
<p>${escaped(name)}: <b>${escaped(anomaly.kind)}</b>, ${seconds(at)} after the beginning. What its clients did within a second of it
(all of it is in <a href="${escaped(name)}.jsonl">${escaped(name)}.jsonl</a>):</p>
<pre>${near.join('\n')}</pre>`
}

function statisticsRow(row: ReturnType<typeof statisticsOf>[number]): string {
  const cells = [
    row.name,
    String(row.times),
    `${row.seconds.toFixed(1)} s`,
    row.perSecond.toFixed(1),
    duration(row.median),
    duration(row.p99),
    duration(row.longestGap),
  ]
  return `<tr>${cells.map((cell) => `<td>${escaped(cell)}</td>`).join('')}</tr>`
}

function aboutFile(file: string): string {
  if (file === 'trace.json') return ': open it at ui.perfetto.dev'
  if (file === 'run.json') return ': what this page was made from'
  return file.endsWith('.jsonl') ? ': a history, an operation a line' : ''
}
