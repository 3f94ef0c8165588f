/**
 * CPU time of processes. It shows the cost of a request, and depends far less on other programs on the machine than the
 * rate does.
 */
import { readFileSync } from 'node:fs'
import type { Cluster } from './systems/types.ts'

/** Linux reports CPU time in hundredths of a second, whatever unit its kernel uses. */
const TICKS_PER_SECOND = 100

/** The total of all nodes since they started. Undefined if there is no /proc. */
export function cpuSeconds({ nodes }: Cluster): number | undefined {
  try {
    return nodes.filter(({ running }) => running).reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0)
  } catch {
    return undefined
  }
}

export function cpuSecondsOf(pid: number): number {
  return ticksIn(readFileSync(`/proc/${pid}/stat`, 'utf8')) / TICKS_PER_SECOND
}

/** User and system time: fields 14 and 15, counted after the name, which may contain anything. */
export function ticksIn(stat: string): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return Number(fields[11]) + Number(fields[12])
}
