/**
 * Which restore points an archive has, and which files they need. A base snapshot is the state at an index: a base file,
 * or the empty state before the first entry. Replaying the log onto it gives every restore point up to the next gap.
 */
import type { ArchiveStatus } from '../../api/index.ts'
import type { ArchiveFile, ArchiveLogFile, BaseFile } from './archive-file.ts'

interface BaseSnapshot {
  readonly index: number
  /** A time at which the snapshot was the node's current state. Undefined if no entry has a timestamp yet. */
  readonly timeMs: number | undefined
  /** The snapshot's file. Undefined for the empty state before the first entry. */
  readonly base: BaseFile | undefined
  /** The last index that can be restored by replaying the log onto this snapshot. */
  readonly through: number
}

export interface ArchiveFiles {
  /** The base snapshot files. These and `logs` are sorted by log index. */
  readonly bases: readonly BaseFile[]
  readonly logs: readonly ArchiveLogFile[]
}

export interface Retention {
  /** Restore points before this time have expired. */
  readonly sinceMs: number
  readonly bytesMax: number
  /** The entries after this index stay, whatever the limits. */
  readonly heldAfter?: number | undefined
}

/** The archive's base snapshots, oldest first. */
export function baseSnapshotsOf({ bases, logs }: ArchiveFiles): BaseSnapshot[] {
  const snapshots: BaseSnapshot[] = []
  const first = logs[0]
  if (first?.from === 1)
    snapshots.push({
      index: 0,
      timeMs: logs.find(({ times }) => times !== undefined)?.times?.[0],
      base: undefined,
      through: reachable(logs, 0),
    })
  for (const base of bases) {
    const { index, timeMs } = base
    snapshots.push({ index, timeMs, base, through: reachable(logs, index) })
  }
  return snapshots
}

function reachable(logs: readonly ArchiveLogFile[], index: number): number {
  let through = index
  for (const { from, to } of logs) if (from <= through + 1 && to > through) through = to
  return through
}

/**
 * The base snapshot from which to restore `index`. Prefers the latest one before the index, so that the entry at the
 * index is replayed, and falls back to one exactly at the index. Undefined if the index cannot be restored.
 */
export function baseSnapshotFor(files: ArchiveFiles, index: number): BaseSnapshot | undefined {
  const snapshots = baseSnapshotsOf(files).filter(
    (snapshot) => snapshot.index <= index && index <= snapshot.through,
  )
  return snapshots.findLast((snapshot) => snapshot.index < index) ?? snapshots.at(-1)
}

/**
 * The log files needed to replay from the snapshot to `index`. The file right after the snapshot is included even if
 * there is nothing to replay.
 */
export function logsBetween(
  { logs }: ArchiveFiles,
  snapshot: BaseSnapshot,
  index: number,
): readonly ArchiveLogFile[] {
  return logs.filter(({ from, to }) => to > snapshot.index && from <= Math.max(index, snapshot.index + 1))
}

/** The last index that the files cover; 0 if there are none. */
export function lastIndexIn({ bases, logs }: ArchiveFiles): number {
  return Math.max(logs.at(-1)?.to ?? 0, bases.at(-1)?.index ?? 0)
}

export function totalBytes({ bases, logs }: ArchiveFiles): number {
  return [...bases, ...logs].reduce((sum, { bytes }) => sum + bytes, 0)
}

/**
 * The files to delete: those that no restore point since `sinceMs` needs, and then the oldest until the rest fits in
 * `bytesMax`. The newest snapshot is always kept.
 */
export function outdated(files: ArchiveFiles, { sinceMs, bytesMax }: Retention): readonly ArchiveFile[] {
  const snapshots = baseSnapshotsOf(files)
  let rest = files
  while (snapshots.length > 1) {
    const next = snapshots[1] as BaseSnapshot // there are at least two
    if ((next.timeMs ?? sinceMs + 1) > sinceMs && totalBytes(rest) <= bytesMax) break
    snapshots.shift()
    rest = {
      bases: files.bases.filter(({ index }) => index >= next.index),
      logs: files.logs.filter(({ to }) => to > next.index),
    }
  }
  const kept = new Set<ArchiveFile>([...rest.bases, ...rest.logs])
  return [...files.bases, ...files.logs].filter((file) => !kept.has(file))
}

/**
 * The additional files to delete, beyond {@link outdated}, while no new base snapshot can be taken. If the archive is
 * too large, all base snapshots are deleted. The newest log files are kept for upload to the off-site archive, up to
 * half of `bytesMax`, which leaves room for a new snapshot.
 */
export function surplus(files: ArchiveFiles, { sinceMs, bytesMax }: Retention): readonly ArchiveFile[] {
  if (baseSnapshotsOf(files).length > 0 && totalBytes(files) <= bytesMax) return []
  const { bases, logs } = files
  let bytes = totalBytes({ bases: [], logs })
  const dropped: ArchiveFile[] = [...bases]
  for (const log of logs.slice(0, -1)) {
    if (bytes <= bytesMax / 2 && (log.times?.[1] ?? 0) > sinceMs) break
    dropped.push(log)
    bytes -= log.bytes
  }
  return dropped
}

/**
 * Plans the erasure of all data up to this index. `files` are the files to delete. The newest restore points survive
 * the deletion only if there is a base snapshot at index `base` or later. `isReady` is true if that snapshot exists.
 */
export function erasable({ bases, logs }: ArchiveFiles, index: number) {
  const oldLogs = logs.filter(({ from }) => from <= index)
  const base = Math.max(index, oldLogs.at(-1)?.to ?? 0)
  const files: ArchiveFile[] = [...bases.filter((one) => one.index < index), ...oldLogs]
  return { files, base, isReady: (bases.at(-1)?.index ?? 0) >= base }
}

/** How many bytes of entries follow the last snapshot. Infinite if there is none, or if a gap follows it. */
export function bytesSinceSnapshot(files: ArchiveFiles): {
  readonly bytes: number
  readonly snapshot?: BaseSnapshot
} {
  const end = lastIndexIn(files)
  if (end === 0) return { bytes: 0 }
  const snapshot = baseSnapshotsOf(files).at(-1)
  if (snapshot === undefined || snapshot.through < end) return { bytes: Number.POSITIVE_INFINITY }
  const bytes = logsBetween(files, snapshot, end).reduce((sum, file) => sum + file.bytes, 0)
  return { bytes, snapshot }
}

export function spansOf(files: ArchiveFiles): ArchiveStatus['spans'] {
  const spans: { from: BaseSnapshot & { timeMs: number }; through: number }[] = []
  for (const { timeMs, ...rest } of baseSnapshotsOf(files)) {
    if (timeMs === undefined) continue
    const snapshot = { ...rest, timeMs }
    const last = spans.at(-1)
    if (last !== undefined && snapshot.index <= last.through)
      last.through = Math.max(last.through, snapshot.through)
    else spans.push({ from: snapshot, through: snapshot.through })
  }
  return spans.map(({ from: { index, timeMs }, through }) => {
    const times = files.logs.flatMap(({ from, times }) => (from <= through && times ? [times[1]] : []))
    return { from: { index, timeMs }, to: { index: through, timeMs: Math.max(timeMs, ...times) } }
  })
}
