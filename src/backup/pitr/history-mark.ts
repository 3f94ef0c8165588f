/**
 * Proves that an off-site timeline and a node's local archive have the same history. They are compared by a history
 * hash (`Mark`), which covers the last timestamped entry and all entries after it.
 *
 * Comparing indexes and terms is not enough, because both are reused after a recovery, or when data directories are
 * replaced by older copies. But every timestamped entry has a random request id, so only one leader can have put it at
 * its index. Two logs that share such an entry therefore share everything before it.
 */
import { createHash } from 'node:crypto'
import type { Entry } from '../../raft/index.ts'
import type { Archive } from './archive.ts'
import { timeOfEntry } from './archive-log.ts'
import { lastIndexIn } from './base-snapshots.ts'
import type { Mark, Timeline } from './catalog.ts'
import { entriesOf } from './frames.ts'

const READ_BYTES = 1024 * 1024

type Source = Pick<Archive, 'framesAfter'>

/**
 * Returns the history hash after appending `entries` to a log whose hash is `before`. The hash restarts at index 1 and
 * at every timestamped entry. Undefined until such an entry has been seen.
 */
export function markAfter(before: Mark | undefined, entries: readonly Entry[]): Mark | undefined {
  const start = entries.findLastIndex((entry) => entry.index === 1 || timeOfEntry(entry))
  let mark = start === -1 ? before : { from: (entries[start] as Entry).index, to: 0, hash: '' }
  // Leave out the entry's cluster configuration, because a recovery rewrites it.
  for (const { index, term, kind, data } of entries.slice(Math.max(start, 0))) {
    if (mark === undefined) break
    const hash = createHash('sha256').update(`${mark.hash} ${index} ${term} ${kind} `).update(data)
    mark = { from: mark.from, to: index, hash: hash.digest('base64url').slice(0, 22) }
  }
  return mark
}

/** The entries in this range, in batches. Ends early at a gap. */
export async function* entriesBetween(
  archive: Source,
  from: number,
  to: number,
): AsyncGenerator<readonly Entry[]> {
  for (let next = from; next <= to; ) {
    const frames = (await archive.framesAfter(next - 1, READ_BYTES)) ?? []
    if (frames.length === 0) return
    for (const frame of frames) {
      const entries = (await entriesOf(frame)).filter(({ index }) => index >= next && index <= to)
      next += entries.length
      if (entries.length > 0) yield entries
      if (next > to) return
    }
  }
}

/** Summarizes the entries in this range. Undefined if the archive lacks some of them. */
export async function survey(
  archive: Source,
  from: number,
  to: number,
): Promise<
  { readonly mark: Mark | undefined; readonly latestMs: number; readonly term: number } | undefined
> {
  let mark: Mark | undefined
  let latestMs = 0
  let last: Entry | undefined
  for await (const entries of entriesBetween(archive, from, to)) {
    mark = markAfter(mark, entries)
    for (const entry of entries) latestMs = Math.max(latestMs, timeOfEntry(entry) ?? 0)
    last = entries.at(-1)
  }
  return last?.index === to ? { mark, latestMs, term: last.term } : undefined
}

/**
 * Checks that the local archive has the same history as the timeline, up to the timeline's end. Returns the history
 * hash at that point, or undefined if a match cannot be proven.
 */
export async function sharedMark(archive: Source, timeline: Timeline): Promise<Mark | undefined> {
  const { mark, logs } = timeline
  const end = lastIndexIn(timeline)
  if (mark?.to === end)
    return (await survey(archive, mark.from, end))?.mark?.hash === mark.hash ? mark : undefined
  // Versions that predate timelines wrote no history hash, so compare the latest entry's millisecond timestamp instead.
  const timed = logs.findLast(({ times }) => times !== undefined)
  const found = timed && (await survey(archive, timed.from, end))
  return found && found.latestMs === timed.times?.[1] && found.term === logs.at(-1)?.term
    ? found.mark
    : undefined
}
