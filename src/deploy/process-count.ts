import { availableParallelism } from 'node:os'
import { usableMemoryBytes } from '../base/system/index.ts'
import { DEPLOY_LIMITS, type Manifest } from './format/index.ts'

const MIB = 1024 * 1024
/** The node's own share is half of the memory, but at least this. */
const NODE_BYTES_MIN = 512 * MIB

/** How many processes serve an app's requests on a node that hosts `apps` apps. */
export function processCountOf(
  { processes = 1, memoryMiB }: Pick<Manifest, 'processes' | 'memoryMiB'>,
  apps: number,
  { cores = availableParallelism(), bytes = usableMemoryBytes() } = {},
): number {
  if (processes !== 'auto') return processes
  const spareBytes = (bytes - Math.max(NODE_BYTES_MIN, bytes / 2)) / apps
  // During a deployment, the old and the new processes run side by side.
  const fitting = Math.floor(spareBytes / (2 * memoryMiB * MIB))
  return Math.max(1, Math.min(cores, fitting, DEPLOY_LIMITS.processes))
}
