/** Judges a command by its `SpaceLimits`. */
import { detailsOf } from '../../base/index.ts'
import { DATABASE_FULL } from '../errors.ts'
import type { VfsFile } from '../pages/block-file.ts'
import { usedBytes } from '../pages/free-pages.ts'
import type { SpaceLimits, SqlResult } from '../types.ts'

/** Replicated results begin with this text. */
export const DISK_FULL = "the leader's disk is too full"

export function spaceLimitsOf({ databaseBytesMax, diskBytesMax, changedBytesMax }: SpaceLimits): SpaceLimits {
  return { databaseBytesMax, diskBytesMax, changedBytesMax }
}

/** Call this before a command. The returned function names the limit that the database has grown past, if any. */
export function watchGrowth(
  { databaseBytesMax = Infinity, diskBytesMax = Infinity }: SpaceLimits,
  before: VfsFile | undefined,
): (after: VfsFile) => string | undefined {
  if (Math.min(databaseBytesMax, diskBytesMax) === Infinity) return () => undefined
  const bytesBefore = before ? usedBytes(before) : 0
  return (after) => {
    const bytes = usedBytes(after)
    if (bytes <= bytesBefore) return undefined
    return bytes > databaseBytesMax ? DATABASE_FULL : bytes > diskBytesMax ? DISK_FULL : undefined
  }
}

/** Which limit has rolled back the command with these results, if any. */
export function exceededSpace(results: readonly SqlResult[]): 'quota' | 'disk' | undefined {
  const [result] = results
  if (results.length > 1 || result?.kind !== 'error' || detailsOf(result).reason !== 'database-full')
    return undefined
  return result.message.startsWith(DISK_FULL) ? 'disk' : 'quota'
}
