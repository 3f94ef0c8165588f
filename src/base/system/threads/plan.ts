/** Decides how many I/O workers a node may have, and for which load. */
import { availableParallelism } from 'node:os'
import { planMemory } from '../memory.ts'

/** Writes keep the main thread, the SQL thread and the log thread busy. With fewer cores, I/O workers compete with them. */
const PROCESSORS_TO_SPARE = 4
/** A worker costs tens of megabytes, and two extra wake-ups per relayed message. With few clients, it does not pay off. */
const CONNECTIONS_PER_THREAD = 32
/** All workers start together, and all writes pass the main thread, so more would mostly take memory. */
const DEFAULT_COUNT_MAX = 8

export interface IoWorkerPlan {
  /** The most threads that serve a port, besides the main thread. */
  readonly count: number
  /** When workers accept connections. `for any load` needs spare cores. */
  readonly when: 'always' | 'for any load' | 'for reads'
}

/** `given`: the setting `http.threads`. Undefined if the main thread does everything. */
export function planIoWorkers(
  given: number | undefined,
  processors = availableParallelism(),
  { ioWorkersMax } = planMemory(),
): IoWorkerPlan | undefined {
  if (given !== undefined) return given < 2 ? undefined : { count: given, when: 'always' }
  if (ioWorkersMax < 2) return undefined
  const when = processors >= PROCESSORS_TO_SPARE ? 'for any load' : 'for reads'
  return { count: Math.min(Math.max(2, processors), DEFAULT_COUNT_MAX, ioWorkersMax), when }
}

/**
 * The plan for a port with long-lived connections, which cannot move between threads. It gets workers only if cores are
 * spare.
 */
export function planLastingIoWorkers(given: number | undefined): IoWorkerPlan | undefined {
  const plan = planIoWorkers(given)
  return plan?.when === 'for reads' ? undefined : plan
}

/**
 * How many threads should listen on a port with this many long-lived connections. These cannot move to another thread,
 * so the threads have to start before the load arrives.
 */
export function threadsForConnections({ count, when }: IoWorkerPlan, connections: number): number {
  if (when === 'always') return count
  return when === 'for any load' ? Math.min(count, Math.floor(connections / CONNECTIONS_PER_THREAD)) : 0
}
