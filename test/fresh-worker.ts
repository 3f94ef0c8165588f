/**
 * Test files share their worker. Undoes what an earlier file has left in it: with a fake clock, for example, a cluster
 * would work, but its keys would never expire.
 */
import { expect, vi } from 'vitest'
import { kept, sharesCluster } from './kept-cluster.ts'

vi.useRealTimers()
vi.unstubAllEnvs()
vi.unstubAllGlobals()

// Other files fake timers and spy on prototypes, which would also affect running nodes.
const { cluster } = kept
if (cluster !== undefined && !sharesCluster(expect.getState().testPath)) {
  kept.cluster = undefined
  await cluster.close()
}
