/**
 * Finds the log entry for a given time. Entries are timestamped by the leader that proposed them, and clocks can go
 * back, so a time can match several log positions. The last match is used, and the result says whether there are
 * others.
 */
import type { ArchiveMoment, FoundMoment } from '../../api/index.ts'
import { readCommand } from '../../cluster/index.ts'
import type { Entry } from '../../raft/index.ts'
import type { ArchiveLogFile } from './archive-file.ts'
import { timeOfEntry } from './archive-log.ts'
import type { ArchiveFiles } from './base-snapshots.ts'
import type { LogFrame } from './frames.ts'

/** Reads log entries from an archive file, skipping the frames for which `wanted` returns false. */
type ReadLog = (file: ArchiveLogFile, wanted: (frame: LogFrame) => boolean) => AsyncIterable<readonly Entry[]>

/** The last restore point at or before `atMs`. Undefined if all entries are later, or the matching entry may be missing. */
export async function findRestorePoint(
  { logs: files, bases }: ArchiveFiles,
  atMs: number,
  read: ReadLog,
): Promise<FoundMoment | undefined> {
  const isBefore = (timeMs: number): boolean => timeMs <= atMs
  const later = await firstLater(read, files, atMs)
  for (const file of files.toReversed()) {
    if (file.times === undefined || !isBefore(file.times[0])) continue
    for (const frame of (await framesIn(read, file, ([earliest]) => isBefore(earliest))).toReversed()) {
      const found = lastPointIn(await entriesOf(read, file, frame), atMs, later?.index)
      if (found === undefined) continue
      if (mayBeMissing(files, found.index, atMs)) return undefined
      return { ...found, ...(later !== undefined && later.index < found.index && { laterBefore: later }) }
    }
  }
  // Fall back to a base snapshot: after a long time without writes, all log files have expired.
  const base = bases.findLast(({ timeMs }) => isBefore(timeMs))
  if (base === undefined || mayBeMissing(files, base.index, atMs)) return undefined
  return { index: base.index, timeMs: base.timeMs }
}

/**
 * The last of these entries that was written by `atMs`. `laterIndex` is the log's first entry with a later time.
 *
 * A restore appends the messages of durable topics with their original times. So after that entry, their times say
 * nothing about when they were written.
 */
export function lastPointIn(
  entries: readonly Entry[],
  atMs: number,
  laterIndex = Number.POSITIVE_INFINITY,
): ArchiveMoment | undefined {
  for (const entry of entries.toReversed()) {
    const timeMs = timeOfEntry(entry)
    if (!timeMs || timeMs > atMs) continue
    if (entry.index < laterIndex || readCommand(entry.data).kind !== 'streams')
      return { index: entry.index, timeMs }
  }
  return undefined
}

/** The first of these entries that was written after `atMs`. */
export function firstLaterIn(entries: readonly Entry[], atMs: number): ArchiveMoment | undefined {
  for (const entry of entries) {
    const timeMs = timeOfEntry(entry) ?? 0
    if (timeMs > atMs) return { index: entry.index, timeMs }
  }
  return undefined
}

/** Whether the archived log has a gap after `index` that could hide the last entry before `atMs`. */
function mayBeMissing(files: readonly ArchiveLogFile[], index: number, atMs: number): boolean {
  let end = index
  for (const { from, to, times } of files) {
    if (to <= end) continue
    if (from > end + 1) return true
    if (times !== undefined && times[1] > atMs) return false
    end = to
  }
  return false
}

async function firstLater(
  read: ReadLog,
  files: readonly ArchiveLogFile[],
  atMs: number,
): Promise<ArchiveMoment | undefined> {
  const file = files.find(({ times }) => times !== undefined && times[1] > atMs)
  if (file === undefined) return undefined
  const [frame] = await framesIn(read, file, ([, latest]) => latest > atMs)
  return frame === undefined ? undefined : firstLaterIn(await entriesOf(read, file, frame), atMs)
}

/** The first indexes of the frames whose earliest and latest time match. None is decompressed. */
async function framesIn(
  read: ReadLog,
  file: ArchiveLogFile,
  matches: (times: readonly [number, number]) => boolean,
): Promise<number[]> {
  const found: number[] = []
  const look = ({ from, times }: LogFrame): false => {
    if (times !== undefined && matches(times)) found.push(from)
    return false
  }
  for await (const _ of read(file, look));
  return found
}

async function entriesOf(read: ReadLog, file: ArchiveLogFile, from: number): Promise<readonly Entry[]> {
  let found: readonly Entry[] = []
  for await (const entries of read(file, (frame) => frame.from === from)) found = entries
  return found
}
