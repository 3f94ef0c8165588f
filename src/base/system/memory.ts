/**
 * Divides a node's memory among caches, heaps and threads. From 2 GB on, only the cache depends on it.
 *
 * These sizes differ between nodes, so they may only affect speed, and never what a log entry does.
 */
import { totalmem } from 'node:os'

const MIB = 1024 * 1024
/** The memory that a busy node needs besides its cache and I/O workers, with the smallest heaps. */
const BASE_BYTES = 448 * MIB
/** An I/O worker under load, with its share of garbage and cache. */
const IO_WORKER_BYTES = 160 * MIB
/** A machine that is sold with 2 GB reports somewhat less. */
const AMPLE_BYTES = 1_750 * MIB

export interface MemoryPlan {
  /** The default page cache. The system's own cache uses what is left for the pages on disk. */
  readonly cacheBytes: number
  /** A third of each thread's young generation, in MiB. */
  readonly semiSpaceMb: number
  /** Roughly the garbage that the main thread may accumulate between full collections. */
  readonly heapGrowthBytes: number
  readonly ioWorkersMax: number
  /** The default of `database.readers`. */
  readonly readersMax: number
  /** The factor for the sizes of the Raft log in memory, at most 1. */
  readonly logScale: number
}

/** The machine's memory, or the limit of the process's cgroup if that is lower. */
function usableMemoryBytes(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
}

export function planMemory(bytes = usableMemoryBytes()): MemoryPlan {
  const spareBytes = Math.max(0, bytes - BASE_BYTES)
  const shares = {
    cacheBytes: Math.floor(bytes >= AMPLE_BYTES ? bytes / 4 : 16 * MIB + spareBytes / 4),
    ioWorkersMax: Math.floor(spareBytes / IO_WORKER_BYTES),
  }
  if (bytes >= AMPLE_BYTES)
    return { ...shares, semiSpaceMb: 16, heapGrowthBytes: 300e6, readersMax: 4, logScale: 1 }
  if (bytes >= AMPLE_BYTES / 2)
    return { ...shares, semiSpaceMb: 8, heapGrowthBytes: 60e6, readersMax: 4, logScale: 1 / 2 }
  return { ...shares, ioWorkersMax: 0, semiSpaceMb: 2, heapGrowthBytes: 20e6, readersMax: 2, logScale: 1 / 8 }
}
