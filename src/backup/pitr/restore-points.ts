/**
 * Finds the log entry for a given time. Entries are timestamped by the leader that proposed them, and clocks can go
 * back, so a time can match several log positions. The last match is used, and the result says whether there are
 * others.
 */
import type { ArchiveMoment, FoundMoment } from '../../api/index.ts'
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
  for (const file of files.toReversed()) {
    if (file.times === undefined || !isBefore(file.times[0])) continue
    const found = (await timesIn(read, file, ({ times }) => isBefore(times[0]), 'last')).findLast(
      ({ timeMs }) => isBefore(timeMs),
    )
    if (found === undefined) continue
    if (mayBeMissing(files, found.index, atMs)) return undefined
    const laterBefore = await firstLater(read, files, { atMs, before: found.index })
    return { ...found, ...(laterBefore && { laterBefore }) }
  }
  // Fall back to a base snapshot: after a long time without writes, all log files have expired.
  const base = bases.findLast(({ timeMs }) => isBefore(timeMs))
  if (base === undefined || mayBeMissing(files, base.index, atMs)) return undefined
  return { index: base.index, timeMs: base.timeMs }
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
  { atMs, before }: { readonly atMs: number; readonly before: number },
): Promise<ArchiveMoment | undefined> {
  const isLater = (timeMs: number): boolean => timeMs > atMs
  const file = files.find(({ times }) => times !== undefined && isLater(times[1]))
  if (file === undefined || file.from >= before) return undefined
  const entries = await timesIn(read, file, ({ times }) => isLater(times[1]), 'first')
  const found = entries.find(({ timeMs }) => isLater(timeMs))
  return found !== undefined && found.index < before ? found : undefined
}

type Timed = LogFrame & { readonly times: readonly [number, number] }

/** The timestamped entries of the first or last matching frame. Only that frame is decompressed. */
async function timesIn(
  read: ReadLog,
  file: ArchiveLogFile,
  matches: (frame: Timed) => boolean,
  which: 'first' | 'last',
): Promise<readonly ArchiveMoment[]> {
  let from: number | undefined
  const look = (frame: LogFrame): false => {
    const isWanted = frame.times !== undefined && matches({ ...frame, times: frame.times })
    if (isWanted && (which === 'last' || from === undefined)) from = frame.from
    return false
  }
  for await (const _ of read(file, look));
  const found: ArchiveMoment[] = []
  for await (const entries of read(file, (frame) => frame.from === from)) {
    for (const entry of entries) {
      const timeMs = timeOfEntry(entry)
      if (timeMs !== undefined && timeMs > 0) found.push({ index: entry.index, timeMs })
    }
  }
  return found
}
