/** The clients' results, per second and per fault. */
import type { AnyOperation } from '../../../checkers/history.ts'
import type { FaultWindow } from '../timeline.ts'

export interface Slice {
  readonly from: number
  readonly done: number
  readonly refused: number
  readonly unknown: number
  /** In milliseconds. Undefined if nothing succeeded. */
  readonly median: number | undefined
  readonly p99: number | undefined
}

interface Done {
  readonly at: number
  readonly took: number
}

function doneOf(operations: readonly AnyOperation[]): Done[] {
  return operations
    .flatMap(({ kind, invokedAt, completedAt }) =>
      kind === 'ok' && completedAt !== undefined ? [{ at: completedAt, took: completedAt - invokedAt }] : [],
    )
    .sort((a, b) => a.at - b.at)
}

function percentile(sorted: readonly number[], part: number): number | undefined {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))]
}

/** Operations count in the second in which they were answered. */
export function slicesOf(
  operations: readonly AnyOperation[],
  until: number,
  sliceMs: number,
): readonly Slice[] {
  const count = Math.max(1, Math.ceil(until / sliceMs))
  const slices = Array.from({ length: count }, () => ({ refused: 0, unknown: 0, took: [] as number[] }))
  for (const { kind, invokedAt, completedAt } of operations) {
    const slice = completedAt === undefined ? undefined : slices[Math.floor(completedAt / sliceMs)]
    if (slice === undefined || completedAt === undefined) continue
    if (kind === 'ok') slice.took.push(completedAt - invokedAt)
    else if (kind === 'fail') slice.refused++
    else slice.unknown++
  }
  return slices.map(({ refused, unknown, took }, i) => {
    took.sort((a, b) => a - b)
    const [median, p99] = [percentile(took, 0.5), percentile(took, 0.99)]
    return { from: i * sliceMs, done: took.length, refused, unknown, median, p99 }
  })
}

export interface FaultStatistics {
  readonly name: string
  readonly times: number
  /** The number of seconds with at least one such fault. */
  readonly seconds: number
  readonly perSecond: number
  readonly median: number | undefined
  readonly p99: number | undefined
  /** The longest time without a successful operation, in ms. */
  readonly longestGap: number
}

/** The first row is for the whole run, the second for the time without any fault. */
export function statisticsOf(
  operations: readonly AnyOperation[],
  windows: readonly FaultWindow[],
  until: number,
): readonly FaultStatistics[] {
  const done = doneOf(operations)
  const names = [...new Set(windows.map(({ name }) => name))]
  const faulty = union(windows, until)
  return [
    row('whole run', windows.length, [[0, until]], done),
    row('no fault', 0, complement(faulty, until), done),
    ...names.map((name) => {
      const own = windows.filter((window) => window.name === name)
      return row(name, own.length, union(own, until), done)
    }),
  ]
}

type Span = readonly [from: number, until: number]

/** The times at which at least one of the windows was open. */
export function union(windows: readonly FaultWindow[], end: number): readonly Span[] {
  const spans: [number, number][] = []
  for (const { from, until } of [...windows].sort((a, b) => a.from - b.from)) {
    const last = spans.at(-1)
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], Math.min(until, end))
    else if (from < end) spans.push([from, Math.min(until, end)])
  }
  return spans
}

function complement(spans: readonly Span[], end: number): Span[] {
  const edges = [0, ...spans.flat(), end]
  const gaps: Span[] = []
  for (let i = 0; i < edges.length; i += 2) gaps.push([edges[i] ?? 0, edges[i + 1] ?? end])
  return gaps.filter(([from, until]) => until > from)
}

function row(name: string, times: number, spans: readonly Span[], done: readonly Done[]): FaultStatistics {
  const took: number[] = []
  let [total, longestGap] = [0, 0]
  for (const [from, until] of spans) {
    const within = done.filter(({ at }) => at >= from && at < until)
    took.push(...within.map((one) => one.took))
    total += until - from
    const marks = [from, ...within.map(({ at }) => at), until]
    for (let i = 1; i < marks.length; i++) {
      longestGap = Math.max(longestGap, (marks[i] as number) - (marks[i - 1] as number))
    }
  }
  took.sort((a, b) => a - b)
  return {
    name,
    times,
    seconds: total / 1_000,
    perSecond: total === 0 ? 0 : (took.length / total) * 1_000,
    median: percentile(took, 0.5),
    p99: percentile(took, 0.99),
    longestGap,
  }
}
