/** Decides how many I/O workers a node may have, and when it uses them. */
import { availableParallelism } from 'node:os'
import { planMemory } from '../memory.ts'

/**
 * The number of cores from which a node starts I/O workers by itself. With fewer, they compete with the main, SQL and
 * log threads: on two cores, they add 150 MB, slow down writes, and speed up only pure reads.
 */
const PROCESSORS_MIN = 4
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
  /** When the workers accept connections. */
  readonly when: 'always' | 'under load'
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
  if (processors < PROCESSORS_MIN || ioWorkersMax < 2) return undefined
  return { count: Math.min(processors, DEFAULT_COUNT_MAX, ioWorkersMax), when: 'under load' }
}

/**
 * How many threads should listen on a port with this many long-lived connections. A connection cannot move to another
 * thread later, so the threads have to start before the load arrives.
 */
export function threadsForConnections({ count, when }: IoWorkerPlan, connections: number): number {
  return when === 'always' ? count : Math.min(count, Math.floor(connections / CONNECTIONS_PER_THREAD))
}
