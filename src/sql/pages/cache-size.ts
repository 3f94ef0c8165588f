/** How much memory the pages of all databases can take. */
import { planMemory } from '../../base/system/index.ts'

/** With less, a single transaction could read back what it has just written. */
const CACHE_BYTES_MIN = 16 * 1024 * 1024

/** 0: a share of the memory that the process can have. */
export function resolveCacheBytes(bytes = 0): number {
  return Math.max(CACHE_BYTES_MIN, bytes > 0 ? bytes : planMemory().cacheBytes)
}
