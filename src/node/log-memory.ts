/**
 * Raft's log is in memory until a snapshot covers it, so it grows without bound if writes are faster than a snapshot.
 * Its excess is counted as callers' requests. Large ones then wait, while Raft itself never does.
 */
import { callerMemory } from '../base/system/index.ts'
import type { RaftSettings } from '../raft/index.ts'

const INTERVAL_MS = 100

/** Returns a function that ends the counting. */
export function countLogExcess(
  logBytes: () => number,
  settings: Pick<RaftSettings, 'snapshotBytesMax' | 'trailingBytes' | 'catchUpBytes'>,
): () => void {
  const usualBytes = settings.snapshotBytesMax + settings.trailingBytes + settings.catchUpBytes
  const memory = callerMemory.open({ use: 'requests', holder: { share: '_log' } })
  // More than the limit would also close the reserve of small requests.
  const count = (): void =>
    memory.resize(Math.min(Math.max(0, logBytes() - usualBytes), callerMemory.limitBytes))
  const timer = setInterval(count, INTERVAL_MS).unref()
  return () => {
    clearInterval(timer)
    memory.release()
  }
}
