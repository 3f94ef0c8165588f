/**
 * Log time: the replicated clock by which keys expire. It uses no wall clock, because a wrong one would expire all
 * leases simultaneously. Instead, the node that proposes an entry reads its monotonic clock, and log time advances by
 * the time elapsed on that clock since an earlier entry. These intervals never overlap, so log time never runs faster
 * than real time, and no key expires before its TTL.
 *
 * Time without a leader counts, as far as the next leader has measured it. In etcd, a new leader restarts all leases
 * instead. That would revive sessions, and would not save a lock: its holder cannot tell an outage from being cut off,
 * and gives up after the TTL on its own clock.
 */

import { readUint64, writeUint64 } from '../bytes.ts'
import type { KvClock, KvStamp } from '../types.ts'

/**
 * The most that one entry can advance log time. While anything can expire, the leader stamps entries at shorter
 * intervals than this, so the cap only limits the harm of a broken clock, and how much of an outage counts.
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
    // One process's proposals may be reordered, so keep the highest reading.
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
