/**
 * A stream's head: a summary that avoids reading the stream's records. Records are tracked in groups, and trimmed a
 * group at a time. The head stores the sum of each group's checksums, so trimming can update the store's overall
 * checksum without reading the records.
 */
import { addChecksum } from '../record.ts'
import type { StreamLimits } from '../types.ts'

/**
 * Records are trimmed in groups, and a stream at its retention limit has about this many. It may exceed the limit by
 * one group.
 */
const GROUPS = 16

export interface StreamHead {
  limits: StreamLimits
  /** The stream retains every record that was added after this log index. */
  since: number
  /** The offset of the next record. The first record of a stream has the offset 1. */
  next: number
  /** The groups of records, oldest first. */
  groups: RecordGroup[]
}

export interface RecordGroup {
  /** The offset of the group's first record. The group extends to the next group, or to the end of the stream. */
  readonly first: number
  /** The log times of the group's first and last record. */
  readonly beganMs: number
  endedMs: number
  /** The log index of the group's last record. */
  lastIndex: number
  bytes: number
  /** The sum of the records' checksums. */
  checksum: number
}

interface AddedRecord {
  readonly index: number
  readonly bytes: number
  readonly checksum: number
  /** Log time. */
  readonly nowMs: number
}

export function newHead(limits: StreamLimits, index: number): StreamHead {
  return { limits, since: index, next: 1, groups: [] }
}

/** The offset of the first record that still exists. */
export function firstOffset({ groups, next }: StreamHead): number {
  return groups[0]?.first ?? next
}

/** Accounts for a new record in the stream's head, and returns the record's offset. */
export function addRecord(head: StreamHead, { index, bytes, checksum, nowMs }: AddedRecord): number {
  const offset = head.next++
  const last = head.groups.at(-1)
  const isFull = last === undefined || isComplete(last, offset - last.first, head.limits, nowMs)
  const group = isFull
    ? { first: offset, beganMs: nowMs, endedMs: nowMs, lastIndex: index, bytes: 0, checksum: 0 }
    : last
  if (isFull) head.groups.push(group)
  group.endedMs = nowMs
  group.lastIndex = index
  group.bytes += bytes
  group.checksum = addChecksum(group.checksum, checksum)
  return offset
}

function isComplete(
  { bytes, beganMs }: RecordGroup,
  records: number,
  limits: StreamLimits,
  nowMs: number,
): boolean {
  return (
    records * GROUPS >= limits.count ||
    bytes * GROUPS >= limits.bytes ||
    (limits.ageMs !== undefined && (nowMs - beganMs) * GROUPS >= limits.ageMs)
  )
}

/** Removes the groups of records that exceed the stream's retention limits, and returns them. */
export function trim(head: StreamHead, nowMs: number): readonly (RecordGroup & { readonly end: number })[] {
  const { limits, groups, next } = head
  let bytes = groups.reduce((sum, group) => sum + group.bytes, 0)
  let count = 0
  for (; count < groups.length; count++) {
    const group = groups[count] as RecordGroup
    const following = groups[count + 1]
    const isOld = limits.ageMs !== undefined && group.endedMs + limits.ageMs <= nowMs
    const isSpare =
      following !== undefined && (next - following.first >= limits.count || bytes > limits.bytes)
    if (!isOld && !isSpare) break
    bytes -= group.bytes
  }
  const removed = groups.splice(0, count)
  head.since = removed.at(-1)?.lastIndex ?? head.since
  return removed.map((group, i) => ({ ...group, end: removed[i + 1]?.first ?? firstOffset(head) }))
}

/** The log time at which the oldest group exceeds the age limit. Undefined if there is no such limit, or no group. */
export function deadlineOfHead({ limits, groups }: StreamHead): number | undefined {
  const [oldest] = groups
  return limits.ageMs === undefined || oldest === undefined ? undefined : oldest.endedMs + limits.ageMs
}

const VERSION = 1

/** Encodes a stream's head as a sequence of unsigned varints. */
export function encodeHead({ limits, since, next, groups }: StreamHead): Uint8Array {
  const numbers = [VERSION, limits.count, limits.ageMs ?? 0, limits.bytes, since, next]
  for (const { first, beganMs, endedMs, lastIndex, bytes, checksum } of groups) {
    numbers.push(first, beganMs, endedMs, lastIndex, bytes, checksum >>> 0)
  }
  const bytes: number[] = []
  for (const number of numbers) {
    let rest = number
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) + 0x80)
    bytes.push(rest)
  }
  return Uint8Array.from(bytes)
}

/**
 * Decodes a stream's head, and throws if a later version wrote it. The record's checksum has already ruled out
 * corruption.
 */
export function decodeHead(bytes: Uint8Array): StreamHead {
  const numbers: number[] = []
  let number = 0
  let unit = 1
  for (const byte of bytes) {
    number += (byte % 0x80) * unit
    unit *= 0x80
    if (byte >= 0x80) continue
    numbers.push(number)
    number = 0
    unit = 1
  }
  const [version, count = 0, ageMs = 0, limitBytes = 0, since = 0, next = 0, ...rest] = numbers
  if (version !== VERSION) throw new Error(`a stream of format ${version}; this version reads ${VERSION}`)
  const groups: RecordGroup[] = []
  for (let at = 0; at < rest.length; at += 6) {
    const fields = rest.slice(at, at + 6)
    const [first = 0, beganMs = 0, endedMs = 0, lastIndex = 0, bytes = 0, checksum = 0] = fields
    groups.push({ first, beganMs, endedMs, lastIndex, bytes, checksum: checksum | 0 })
  }
  return { limits: { count, ageMs: ageMs || undefined, bytes: limitBytes }, since, next, groups }
}
