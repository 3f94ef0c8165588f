/**
 * Test files share their worker. Undoes what an earlier file has left in it: with a fake clock, for example, a cluster
 * would work, but its keys would never expire.
 */
import { vi } from 'vitest'

vi.useRealTimers()
vi.unstubAllEnvs()
vi.unstubAllGlobals()
