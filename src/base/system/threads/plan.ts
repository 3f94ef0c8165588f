/** Decides how many I/O workers a node may have, and for which load. */
import { availableParallelism } from 'node:os'
import { planMemory } from '../memory.ts'

/** Writes keep the main thread, the SQL thread and the log's busy. With fewer cores, I/O workers compete with them. */
const PROCESSORS_TO_SPARE = 4
/** A thread takes tens of megabytes, and each message that it relays two more wake-ups. A few clients do better without. */
const CONNECTIONS_PER_THREAD = 32
/** All workers start together, and all writes pass the main thread, so more would mostly take memory. */
const DEFAULT_COUNT_MAX = 8

export interface IoWorkerPlan {
  /** The most threads that serve a port, besides the main thread. */
  readonly count: number
  /** When they get connections. `for any load` needs processors to spare. */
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

/** The same for a port whose connections cannot move when the load changes. It only gets threads with processors to spare. */
export function planLastingIoWorkers(given: number | undefined): IoWorkerPlan | undefined {
  const plan = planIoWorkers(given)
  return plan?.when === 'for reads' ? undefined : plan
}

/**
 * How many threads should listen on a port with this many lasting connections. These cannot move to another thread, so the
 * threads have to be there before the load is.
 */
export function threadsForConnections({ count, when }: IoWorkerPlan, connections: number): number {
  if (when === 'always') return count
  return when === 'for any load' ? Math.min(count, Math.floor(connections / CONNECTIONS_PER_THREAD)) : 0
}
