/**
 * Writes a run in the format of Chrome's traces, for ui.perfetto.dev, with a track for each client, nemesis and node.
 */
import { describeOperation } from '../../../checkers/history.ts'
import type { RecordedHistory } from '../judge.ts'
import type { RunRecord } from '../run.ts'

interface TraceEvent {
  readonly ph: 'X' | 'M' | 'C'
  readonly name: string
  readonly pid: number
  readonly tid: number
  /** Microseconds. */
  readonly ts?: number
  readonly dur?: number
  readonly args?: object
}

const FAULTS = 1
const NODES = 2
const CLIENTS = 3

export function traceOf(record: RunRecord, histories: readonly RecordedHistory[]): object {
  const tracks = new Map<string, number>()
  const names: TraceEvent[] = [
    { ph: 'M', name: 'process_name', pid: FAULTS, tid: 0, args: { name: 'faults' } },
    { ph: 'M', name: 'process_name', pid: NODES, tid: 0, args: { name: 'nodes' } },
    { ph: 'M', name: 'process_name', pid: CLIENTS, tid: 0, args: { name: 'clients' } },
  ]
  const track = (pid: number, name: string): number => {
    const key = `${pid} ${name}`
    const known = tracks.get(key)
    if (known !== undefined) return known
    const tid = tracks.size + 1
    tracks.set(key, tid)
    names.push({ ph: 'M', name: 'thread_name', pid, tid, args: { name } })
    return tid
  }
  const events: TraceEvent[] = record.windows.map(({ name, what, from, until }) => {
    return {
      ph: 'X',
      name: what,
      pid: FAULTS,
      tid: track(FAULTS, name),
      ts: from * 1_000,
      dur: (until - from) * 1_000,
    }
  })
  for (const { at, host, megabytes, files } of record.usage) {
    const counter = { ph: 'C', pid: NODES, tid: 0, ts: at * 1_000 } as const
    events.push({ ...counter, name: `node${host} MB`, args: { megabytes } })
    events.push({ ...counter, name: `node${host} open files`, args: { files } })
  }
  for (const { operations } of histories) {
    for (const operation of operations) {
      const { client, invokedAt, completedAt = record.healedAt, kind } = operation
      const span = { ts: invokedAt * 1_000, dur: (completedAt - invokedAt) * 1_000 }
      const args = { operation: describeOperation(operation) }
      events.push({ ph: 'X', name: kind, pid: CLIENTS, tid: track(CLIENTS, client), ...span, args })
    }
  }
  return { traceEvents: [...names, ...events] }
}
