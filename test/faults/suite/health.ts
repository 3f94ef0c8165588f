/** Conditions in addition to the clients' histories: progress, live processes, clean logs, bounded memory. */
import { availableParallelism, loadavg } from 'node:os'
import type { AnyOperation, CheckResult } from '../../checkers/history.ts'
import type { Verdict } from './judge.ts'
import type { HostNode, ProcessUsage } from './node.ts'
import type { FaultWindow } from './timeline.ts'

/**
 * With a healthy majority, operations succeed at least this often. The limit is generous, because the machines are
 * busy.
 */
export const PATIENCE_MS = 20_000

/** Far more than a node of this size needs. */
const FILES_MAX = 1_000
const MEGABYTES_MAX = 1_500

/** How long a process has to run before its growth is meaningful, and how much it may grow after its start. */
const LEAK_MS = 10 * 60_000
const FILES_GROWTH = 50
const MEGABYTES_GROWTH = 150

/**
 * These must never be in a log, whatever happens to a node. Nodes log the messages of errors without their class, so the
 * last line has those of JavaScript itself.
 */
const BUGS_IN_LOGS = [
  /unhandled|uncaught/i,
  /AssertionError|assertion failed|TypeError|ReferenceError|RangeError/i,
  /Cannot (read|set|destructure) propert|is not (a function|iterable|a constructor)|before initialization|call stack size/,
]

/** Nodes repair corrupt data from the others, so clients may never see it. */
const CORRUPTION = /is damaged on this node|corrupt pages|DATA CORRUPT|DATA DIVERGED/

/** Callers get an unknown outcome for an internal error, and every checker of histories allows that. */
const INTERNAL_ERROR = /"msg":"(an RPC handler|an HTTP request) failed/

export interface Usage extends ProcessUsage {
  readonly at: number
  readonly host: number
  /** The id of the process. */
  readonly process: number
}

/** Describes the machine's load, which may explain why something took too long. */
export function describeLoad(): string {
  const [load = 0] = loadavg()
  const processors = availableParallelism()
  return load > processors
    ? `the machine is busy: load ${load.toFixed(1)} on ${processors} processors`
    : `the machine is not busy: load ${load.toFixed(1)} on ${processors} processors`
}

function problems(kind: string, messages: readonly string[]): CheckResult {
  if (messages.length === 0) return { verdict: 'ok' }
  return { verdict: 'violated', anomalies: messages.map((message) => ({ kind, message, operations: [] })) }
}

interface Progress {
  readonly operations: readonly AnyOperation[]
  readonly windows: readonly FaultWindow[]
  readonly nodes: number
  readonly until: number
  readonly usage: readonly Usage[]
}

/**
 * Judges every interval between changes of the faults in which a majority was healthy. Time in which nodes waited for a
 * processor does not count.
 */
export function judgeProgress({ operations, windows, nodes, until, usage }: Progress): Verdict {
  const done = operations
    .flatMap(({ kind, completedAt }) => (kind === 'ok' && completedAt !== undefined ? [completedAt] : []))
    .sort((a, b) => a - b)
  const changes = [0, until, ...windows.flatMap(({ from, until: end }) => [from, end])]
    .filter((at) => at <= until)
    .sort((a, b) => a - b)
  const messages: string[] = []
  let longest = 0
  for (const [i, from] of changes.entries()) {
    const to = changes[i + 1] ?? until
    const open = windows.filter((window) => window.from <= from && window.until >= to && window.until > from)
    const impaired = new Set(open.flatMap((window) => window.impaired))
    if (impaired.size > Math.ceil(nodes / 2) - 1) continue
    const marks = [from, ...done.filter((at) => at > from && at < to), to]
    for (const [j, mark] of marks.entries()) {
      const next = marks[j + 1] ?? to
      const gap = next - mark
      longest = Math.max(longest, gap)
      if (gap <= PATIENCE_MS) continue
      const waited = waitedBetween(usage, mark, next)
      if (gap - waited <= PATIENCE_MS) continue
      const meanwhile = open.map(({ what }) => what).join('; ') || 'no fault'
      messages.push(
        `nothing was done for ${seconds(gap)} from ${seconds(mark)} on, with ${meanwhile}; a node waited up to ${seconds(waited)} of it for a processor`,
      )
    }
  }
  const basis = `longest wait with a healthy majority: ${seconds(longest)}; allowed: ${seconds(PATIENCE_MS)}, plus waits for a processor`
  return {
    check: 'progress',
    name: 'progress',
    basis,
    ms: longest,
    result: problems('no-progress', messages),
  }
}

/** The longest time that one node waited for a processor in this interval, according to the samples. */
function waitedBetween(usage: readonly Usage[], from: number, until: number): number {
  const within = usage.filter(({ at }) => at >= from && at <= until)
  const waits = [...Map.groupBy(within, ({ process: id }) => id).values()].map(
    (same) => (same.at(-1)?.waitedMs ?? 0) - (same[0]?.waitedMs ?? 0),
  )
  return Math.max(0, ...waits)
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

export function judgeProcesses(nodes: readonly Pick<HostNode, 'id' | 'deaths'>[]): Verdict {
  const messages = nodes.flatMap(({ id, deaths }) => deaths.map((how) => `${id} ended by itself: ${how}`))
  const result = problems('died', messages)
  return { check: 'processes', name: 'processes', basis: 'none may end by itself', result }
}

interface NodeLog {
  /** The node. */
  readonly id: string
  readonly text: string
}

/** `areDisksIntact`: no fault has touched a disk, so corrupt data and internal errors are the node's own fault. */
export function judgeLogs(logs: readonly NodeLog[], areDisksIntact = false): Verdict {
  const patterns = areDisksIntact ? [...BUGS_IN_LOGS, CORRUPTION, INTERNAL_ERROR] : BUGS_IN_LOGS
  const messages: string[] = []
  let lines = 0
  for (const { id, text } of logs) {
    for (const line of text.split('\n')) {
      lines++
      if (patterns.some((pattern) => pattern.test(line))) messages.push(`${id}: ${line.slice(0, 500)}`)
    }
  }
  const basis = `${lines} lines without an exception that nobody handled`
  return { check: 'logs', name: 'logs', basis, result: problems('bug-in-log', messages) }
}

/**
 * How much more a process uses at the end of a long run than in its second quarter. Before that, it is still warming
 * up.
 */
function growthOf(samples: readonly Usage[], key: 'files' | 'megabytes'): number {
  const quarter = (number: number): readonly Usage[] => {
    const length = Math.floor(samples.length / 4)
    return samples.slice(length * number, length * (number + 1))
  }
  const median = (some: readonly Usage[]): number =>
    some.map((sample) => sample[key]).sort((a, b) => a - b)[some.length >> 1] ?? 0
  return median(quarter(3)) - median(quarter(1))
}

/** Only processes that lived long enough to distinguish a leak from the warm-up. */
function leaksOf(samples: readonly Usage[]): readonly string[] {
  return [...Map.groupBy(samples, ({ process: id }) => id).values()].flatMap((same) => {
    const [first, last] = [same[0], same.at(-1)]
    if (first === undefined || last === undefined || last.at - first.at < LEAK_MS) return []
    const [files, megabytes] = [growthOf(same, 'files'), growthOf(same, 'megabytes')]
    return [
      ...(files > FILES_GROWTH ? [`node${first.host} opens more and more files: ${files} more`] : []),
      ...(megabytes > MEGABYTES_GROWTH ? [`node${first.host} grows: by ${Math.round(megabytes)} MB`] : []),
    ]
  })
}

export function judgeUsage(samples: readonly Usage[]): Verdict {
  const most = (key: 'files' | 'megabytes'): number =>
    samples.reduce((max, sample) => Math.max(max, sample[key]), 0)
  const [files, megabytes] = [most('files'), Math.round(most('megabytes'))]
  const messages = [
    ...(files > FILES_MAX ? [`a node had ${files} files open`] : []),
    ...(megabytes > MEGABYTES_MAX ? [`a node used ${megabytes} MB`] : []),
    ...leaksOf(samples),
  ]
  const basis = `at most ${megabytes} MB and ${files} open files a node`
  return { check: 'usage', name: 'memory and files', basis, result: problems('leak', messages) }
}

/** Every node must return the same database, byte for byte. */
export function judgeReplicas(hashes: readonly string[]): Verdict {
  const messages = new Set(hashes).size === 1 ? [] : [`the databases differ: ${hashes.join(', ')}`]
  const basis = `${hashes.length} equal databases`
  return { check: 'replicas', name: 'replicas', basis, result: problems('differ', messages) }
}

/** Replaced snapshots have to be deleted, or disks fill up. */
export function judgeSnapshots(nodes: readonly StoredSnapshots[]): Verdict {
  const messages = nodes.flatMap(({ id, files }) =>
    files.length > 1
      ? [`${id} keeps ${files.length} snapshots, though one is enough: ${files.join(', ')}`]
      : [],
  )
  const basis = 'at most one a node'
  return { check: 'snapshots', name: 'snapshots', basis, result: problems('left-over', messages) }
}

export interface StoredSnapshots {
  /** The node. */
  readonly id: string
  readonly files: readonly string[]
}

/** `ms`: how long it took until every node took part again. */
export function judgeRecovery(unhealed: readonly string[], ms: number): Verdict {
  const isBack = unhealed.length === 0
  const basis = isBack
    ? `all nodes ready ${(ms / 1000).toFixed(1)} s after the last fault`
    : 'after the last fault'
  const result = problems('not-healed', unhealed)
  return { check: 'recovery', name: 'recovery', basis, ...(isBack && { ms }), result }
}

export function judgeAnswers(unexpected: readonly string[]): Verdict {
  return {
    check: 'answers',
    name: 'answers',
    basis: 'each made sense',
    result: problems('unexpected', [...new Set(unexpected)]),
  }
}
