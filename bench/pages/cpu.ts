/** The CPU time of a node's threads, which bounds what a machine with more cores can serve. */
import { readdirSync, readFileSync } from 'node:fs'

/** In microseconds since the start: of the process's main thread, and of all of its threads. */
export function cpuTimesOf(pid: number): { readonly main: number; readonly all: number } {
  const timeOf = (thread: string | number): number => {
    try {
      return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10) / 1_000
    } catch {
      return 0 // it has just ended
    }
  }
  return {
    main: timeOf(pid),
    all: readdirSync(`/proc/${pid}/task`).reduce((sum, one) => sum + timeOf(one), 0),
  }
}
