/** How much memory the pages of all databases can take. */
import { planMemory } from '../../base/system/index.ts'

/** The minimum page cache size. With less, a transaction might have to read its own writes back from disk. */
const CACHE_BYTES_MIN = 16 * 1024 * 1024

/** The page cache size for a configured value. 0 selects the default, a fraction of the memory available to the process. */
export function resolveCacheBytes(bytes = 0): number {
  return Math.max(CACHE_BYTES_MIN, bytes > 0 ? bytes : planMemory().cacheBytes)
}
