/** Decides how many I/O workers a node may have, and under what kind of load it uses them. */
import { availableParallelism } from 'node:os'
import { planMemory } from '../memory.ts'

/**
 * The number of cores from which a machine counts as having spare cores for I/O workers. With fewer, the workers would
 * compete with the main, SQL and log threads, which are all busy under write load.
 */
const PROCESSORS_TO_SPARE = 4
/**
 * The number of connections that justifies an I/O worker. Each worker costs tens of megabytes, and two extra wake-ups
 * per relayed message.
 */
const CONNECTIONS_PER_THREAD = 32
/**
 * The default cap on I/O workers. More would mostly waste memory, because all workers start together and every write
 * still goes through the main thread.
 */
const DEFAULT_COUNT_MAX = 8

export interface IoWorkerPlan {
  /** The maximum number of I/O workers that serve a port, in addition to the main thread. */
  readonly count: number
  /**
   * When the workers accept connections: always, under any kind of load, or only under read load. `for any load` is
   * chosen only if the machine has spare cores.
   */
  readonly when: 'always' | 'for any load' | 'for reads'
}

/**
 * Plans the I/O workers; `given` is the `http.threads` setting. Returns undefined if the main thread should handle all
 * I/O.
 */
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
 * Plans the I/O workers for a port with long-lived connections, which cannot move between threads. Unless the thread
 * count is configured, such a port gets workers only if the machine has spare cores.
 */
export function planLastingIoWorkers(given: number | undefined): IoWorkerPlan | undefined {
  const plan = planIoWorkers(given)
  return plan?.when === 'for reads' ? undefined : plan
}

/**
 * How many threads should listen on a port with this many long-lived connections. A connection cannot move to another
 * thread later, so the threads have to start before the load arrives.
 */
export function threadsForConnections({ count, when }: IoWorkerPlan, connections: number): number {
  if (when === 'always') return count
  return when === 'for any load' ? Math.min(count, Math.floor(connections / CONNECTIONS_PER_THREAD)) : 0
}
