/**
 * The time by which keys expire. No wall clock is involved, because a wrong one would end all leases simultaneously.
 * Instead, the node that proposes an entry reads its own monotonic clock, and log time advances by the time that has
 * passed on it since an earlier entry. These intervals never overlap, so log time is never faster than real time, and a
 * key lives at least as long as promised. While nobody can measure (no leader, or all nodes restarted), log time stands
 * still.
 */
import { readUint64, writeUint64 } from '../bytes.ts'

/** One reading of a proposer's monotonic clock. All times are whole milliseconds. */
export interface KvStamp {
  /** Identifies the clock: a random number for each process. */
  readonly source: number
  readonly readingMs: number
  /** The last stamped entry that the proposer had applied, and its clock right after that. 0 and 0 if there is none. */
  readonly seenIndex: number
  readonly seenMs: number
}

/** Part of the replicated state. */
export interface KvClock {
  /** Log time. Starts at 0 and never goes back. */
  readonly timeMs: number
  /** The last stamped entry, and the clock in its stamp. */
  readonly index: number
  readonly source: number
  readonly readingMs: number
}

/**
 * The most that one entry can advance log time. While anything can expire, the leader stamps entries more often, so
 * this only limits the harm of a broken clock.
 */
export const KV_ADVANCE_MS_MAX = 60_000

const BEGINNING: KvClock = { timeMs: 0, index: 0, source: 0, readingMs: 0 }

export function advance(clock: KvClock | undefined, index: number, stamp: KvStamp): KvClock {
  const { timeMs, ...last } = clock ?? BEGINNING
  const { source, readingMs, seenIndex, seenMs } = stamp
  const sameClock = last.index > 0 && last.source === source
  const sinceMs = sameClock ? last.readingMs : last.index > 0 && last.index === seenIndex ? seenMs : readingMs
  const passedMs = Math.min(Math.max(0, readingMs - sinceMs), KV_ADVANCE_MS_MAX)
  return {
    timeMs: timeMs + passedMs,
    index,
    source,
    // Proposals of one process may overtake each other.
    readingMs: sameClock ? Math.max(readingMs, last.readingMs) : readingMs,
  }
}

export const CLOCK_BYTES = 32

export function encodeClock({ timeMs, index, source, readingMs }: KvClock): Uint8Array {
  const bytes = new Uint8Array(CLOCK_BYTES)
  for (const [i, value] of [timeMs, index, source, readingMs].entries()) writeUint64(bytes, value, 8 * i)
  return bytes
}

export function decodeClock(bytes: Uint8Array): KvClock {
  const field = (i: number): number => readUint64(bytes.subarray(8 * i))
  return { timeMs: field(0), index: field(1), source: field(2), readingMs: field(3) }
}
