/** Shows the cluster's load and events over the last hour. Each node reports its own history. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import type { NodeEvent, NodeHistory, Sample } from '../server/console/index.ts'
import { timeText } from './parts.tsx'
import { useAllNodes } from './state.tsx'

const STEP_MS = 5_000
const MINUTES = [5, 15, 60]
const DASHES = [[], [6, 3], [2, 3], [10, 3, 2, 3]]

interface Plot {
  readonly title: string
  readonly unit: string
  readonly of: (sample: Sample, newest: number) => number | null
}

const PLOTS: readonly Plot[] = [
  { title: 'Latency', unit: 'ms', of: ({ latencyMs }) => latencyMs },
  { title: 'Requests', unit: '/s', of: ({ requestsPerSecond }) => requestsPerSecond },
  { title: 'Writes', unit: '/s', of: ({ entriesPerSecond }) => entriesPerSecond },
  { title: 'Replication lag', unit: 'entries', of: ({ applied }, newest) => Math.max(0, newest - applied) },
]

export function RecentMetrics(): JSX.Element {
  const { answers } = useAllNodes<NodeHistory>('history', STEP_MS)
  const [minutes, setMinutes] = useState(15)
  const histories = answers.map(({ answer }) => answer).sort((a, b) => (a.node < b.node ? -1 : 1))
  return (
    <>
      <div class="title">
        <h2>Last {minutes} minutes</h2>
        <div class="tools">
          {MINUTES.map((one) => (
            <button
              type="button"
              class="plain"
              key={one}
              aria-pressed={one === minutes}
              onClick={() => setMinutes(one)}
            >
              {one} min
            </button>
          ))}
        </div>
      </div>
      <div class="plots">
        {PLOTS.map((plot) => (
          <Graph key={plot.title} plot={plot} histories={histories} minutes={minutes} />
        ))}
      </div>
      <h2>Timeline</h2>
      <Timeline histories={histories} />
    </>
  )
}

function Timeline({ histories }: { readonly histories: readonly NodeHistory[] }): JSX.Element {
  const all = mergeEvents(histories.flatMap(({ happenings }) => happenings))
  if (all.length === 0) return <p class="quiet">No events yet.</p>
  return (
    <ol class="log" aria-label="Timeline">
      {all.slice(0, 100).map(({ timeMs, kind, text }) => (
        <li key={`${timeMs} ${text}`} data-kind={kind}>
          <time>{timeText(timeMs)}</time>
          <span>{text}</span>
        </li>
      ))}
    </ol>
  )
}

interface GraphInit {
  readonly plot: Plot
  readonly histories: readonly NodeHistory[]
  readonly minutes: number
}

function Graph({ plot, histories, minutes }: GraphInit): JSX.Element {
  const place = useRef<HTMLDivElement>(null)
  const drawn = useRef<uPlot>(undefined)
  const names = histories.map(({ node }) => node).join()
  const isDark = useDark()
  const data = dataOf(plot, histories, minutes)
  const newest = useRef(data)
  newest.current = data

  useEffect(() => {
    const { current } = place
    if (current === null || names === '') return
    const chart = new uPlot(optionsOf(names.split(','), current, isDark), newest.current, current)
    drawn.current = chart
    const resized = new ResizeObserver(() => chart.setSize({ width: current.clientWidth, height: HEIGHT }))
    resized.observe(current)
    return () => {
      resized.disconnect()
      chart.destroy()
      drawn.current = undefined
    }
  }, [names, isDark])
  useEffect(() => drawn.current?.setData(data))

  const last = data.slice(1).map((values) => Array.from(values).findLast((value) => value != null))
  const said = histories.map(({ node }, i) => `${node}: ${textOf(last[i])}`).join(', ')
  return (
    <figure>
      <figcaption>
        {plot.title} <small>{plot.unit}</small>
      </figcaption>
      <div ref={place} role="img" aria-label={`${plot.title}, now ${said || 'unknown'}`} />
    </figure>
  )
}

const HEIGHT = 150

/** The legend shows the newest values, unless the user hovers over the chart. */
function showNewest(chart: uPlot): void {
  const [times, ...lines] = chart.data
  const newest = times.findLastIndex((_, i) => lines.some((values) => values[i] != null))
  if (newest >= 0 && (chart.cursor.left ?? -1) < 0) chart.setLegend({ idx: newest })
}

function optionsOf(names: readonly string[], place: HTMLElement, isDark: boolean): uPlot.Options {
  const style = getComputedStyle(place)
  const color = (name: string): string => style.getPropertyValue(name).trim()
  const axis = {
    stroke: color('--quiet'),
    font: '11px system-ui',
    ticks: { show: false },
    grid: { stroke: color('--line'), width: 1 },
  }
  // Lines also differ by their dashes, for users who cannot distinguish colours.
  const strokes = [color('--accent'), color('--text'), color('--quiet')]
  return {
    width: place.clientWidth,
    height: HEIGHT,
    class: isDark ? 'dark' : 'light',
    cursor: { points: { show: false }, drag: { x: false, y: false } },
    legend: { live: true },
    // uPlot clears its legend after drawing, so refill it in a microtask.
    hooks: { draw: [(chart) => queueMicrotask(() => showNewest(chart))] },
    scales: { y: { range: (_, __, max) => [0, Math.max(1, max * 1.1)] } },
    axes: [
      { ...axis, size: 26, values: (_, times) => times.map(clockText) },
      { ...axis, size: 44 },
    ],
    series: [
      {
        value: (_, time) =>
          time === null ? '' : new Date(time * 1_000).toLocaleTimeString([], { hour12: false }),
      },
      ...names.map((label, i) => ({
        label,
        width: 1.5,
        spanGaps: true,
        points: { show: false },
        stroke: strokes[i % strokes.length] ?? '',
        dash: DASHES[i % DASHES.length] ?? [],
        value: (_: uPlot, value: number | null) => textOf(value),
      })),
    ],
  }
}

function clockText(time: number): string {
  return new Date(time * 1_000).toLocaleTimeString([], { hour12: false, hour: '2-digit', minute: '2-digit' })
}

/** Aligns the samples of all nodes in time. */
function dataOf(plot: Plot, histories: readonly NodeHistory[], minutes: number): uPlot.AlignedData {
  const end = Math.floor(Date.now() / STEP_MS)
  const begin = end - (minutes * 60_000) / STEP_MS
  const byStep = histories.map(
    ({ samples }) => new Map(samples.map((sample) => [Math.floor(sample.timeMs / STEP_MS), sample])),
  )
  const steps = Array.from({ length: end - begin }, (_, i) => begin + i)
  const newest = steps.map((step) => Math.max(...byStep.map((samples) => samples.get(step)?.applied ?? 0)))
  return [
    steps.map((step) => (step * STEP_MS) / 1_000),
    ...byStep.map((samples) =>
      steps.map((step, i) => {
        const sample = samples.get(step)
        return sample === undefined ? null : plot.of(sample, newest[i] ?? 0)
      }),
    ),
  ]
}

function textOf(value: number | null | undefined): string {
  if (value === null || value === undefined) return '–'
  return value < 10 ? String(Math.round(value * 10) / 10) : Math.round(value).toLocaleString()
}

function useDark(): boolean {
  const [query] = useState(() => matchMedia('(prefers-color-scheme: dark)'))
  const [isDark, setDark] = useState(query.matches)
  useEffect(() => {
    const changed = (): void => setDark(query.matches)
    query.addEventListener('change', changed)
    return () => query.removeEventListener('change', changed)
  }, [query])
  return isDark
}

/** Identical events within this window are merged, because nodes report the same election at slightly different times. */
const SAME_MS = 20_000

/**
 * Merges the nodes' events, newest first. An event that several nodes have reported appears once, at the time of the
 * first report.
 */
export function mergeEvents(events: readonly NodeEvent[]): readonly NodeEvent[] {
  const inOrder = [...events].sort((a, b) => a.timeMs - b.timeMs)
  const seen = new Map<string, number>()
  const first = inOrder.filter(({ timeMs, text }) => {
    const before = seen.get(text)
    seen.set(text, timeMs)
    return before === undefined || timeMs - before > SAME_MS
  })
  return first.reverse()
}
