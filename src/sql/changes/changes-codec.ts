/** The sections of a snapshot that hold captured changes: the queue of change data capture, and the row histories. */
import { viewOf } from '../../base/index.ts'
import { snapshotInvalid } from '../errors.ts'
import type { CapturedChanges } from './captured-changes.ts'
import type { ChangeLogState, LostChanges } from './change-log.ts'
import type { RowHistoryState } from './row-history.ts'
import type { ChangeMessage, ChangeSettings, RowHistoryEntry } from './types.ts'

/** Requests this many bytes and returns them. */
type TakeBytes = (length: number) => Generator<undefined, Uint8Array, Uint8Array>

const MESSAGE_HEADER_BYTES = 8 + 8 + 2 + 4 + 4
/** A sanity limit for length fields, far above any valid length, so that corruption cannot cause a huge allocation. */
const LENGTH_MAX = 64 * 1024 * 1024

/**
 * Captured changes as bytes, a part of a snapshot. Integers are big-endian.
 *
 *   4  length of the settings
 *   …  settings, JSON
 *   8  index through which everything was delivered
 *   1  1 if messages were dropped, else 0; if so:
 *     8  index of the first of them   8  of the last   8  its time   8  how many
 *   4  number of messages
 *   per message, oldest first:
 *     8  index of the log entry   8  its time   2  length of the namespace's name   4  number of events
 *     4  length of the events
 *     …  name, UTF-8
 *     …  events
 */
export function* encodeChanges(changes: ChangeLogState): Generator<Uint8Array> {
  const { settings, deliveredThrough, lost, messages } = changes
  const text = Buffer.from(JSON.stringify(settings))
  yield numbers([4, text.length])
  yield text
  yield numbers([8, deliveredThrough], [1, lost === undefined ? 0 : 1])
  if (lost !== undefined) {
    yield numbers([8, lost.from], [8, lost.through], [8, lost.timeMs], [8, lost.messages])
  }
  yield numbers([4, messages.length])
  for (const { index, timeMs, namespace, count, events } of messages) {
    const name = Buffer.from(namespace)
    yield numbers([8, index], [8, timeMs], [2, name.length], [4, count], [4, events.length])
    yield name
    yield events
  }
}

/** Decodes the change log's state from a snapshot. Throws `SQL_SNAPSHOT_INVALID`. */
export function* decodeChanges(take: TakeBytes): Generator<undefined, ChangeLogState, Uint8Array> {
  const settings = parseSettings(yield* take(lengthOf(yield* take(4))))
  const deliveredThrough = Number(viewOf(yield* take(8)).getBigUint64(0))
  const hasLost = (yield* take(1))[0] === 1
  let lost: LostChanges | undefined
  if (hasLost) {
    const view = viewOf(yield* take(4 * 8))
    const [from = 0, through = 0, timeMs = 0, messages = 0] = [0, 8, 16, 24].map((at) =>
      Number(view.getBigUint64(at)),
    )
    lost = { from, through, timeMs, messages }
  }
  const messages: ChangeMessage[] = []
  const total = viewOf(yield* take(4)).getUint32(0)
  for (let i = 0; i < total; i++) {
    const header = viewOf(yield* take(MESSAGE_HEADER_BYTES))
    const length = header.getUint32(22)
    if (length > LENGTH_MAX) throw snapshotInvalid('a captured change is too long')
    messages.push({
      index: Number(header.getBigUint64(0)),
      timeMs: Number(header.getBigUint64(8)),
      namespace: Buffer.from(yield* take(header.getUint16(16))).toString(),
      count: header.getUint32(18),
      events: yield* take(length),
    })
  }
  return { settings, deliveredThrough, lost, messages }
}

function lengthOf(bytes: Uint8Array): number {
  const length = viewOf(bytes).getUint32(0)
  if (length > LENGTH_MAX) throw snapshotInvalid('the settings of change capture are too long')
  return length
}

function parseSettings(bytes: Uint8Array): ChangeSettings {
  try {
    return JSON.parse(Buffer.from(bytes).toString()) as ChangeSettings // written by this program, and protected by a checksum
  } catch {
    throw snapshotInvalid('the settings of change capture are damaged')
  }
}

/** Encodes unsigned integers, each in the given number of bytes. */
function numbers(...fields: readonly (readonly [width: 1 | 2 | 4 | 8, value: number])[]): Uint8Array {
  const bytes = Buffer.alloc(fields.reduce((sum, [width]) => sum + width, 0))
  let at = 0
  for (const [width, value] of fields) {
    if (width === 8) bytes.writeBigUInt64BE(BigInt(value), at)
    else bytes.writeUIntBE(value, at, width)
    at += width
  }
  return bytes
}

const NAMESPACE_BYTES = 2 + 8 + 8 + 8 + 4
const ENTRY_BYTES = 8 + 8 + 4 + 4

/**
 * The latest row changes as bytes, a part of a snapshot. Integers are big-endian.
 *
 *   4  number of namespaces
 *   per namespace, in the order of their names:
 *     2  length of the name   8  complete after this index   8  remaining TTL, in milliseconds
 *     8  time of the last log entry, milliseconds since the epoch   4  number of entries
 *     …  name, UTF-8
 *     per entry, oldest first:
 *       8  index   8  its time
 *       4  length of the tables, 0 if they are those of the previous entry   4  length of the changes
 *       …  tables: JSON, with their names and columns; or the reason, if changes are missing
 *       …  changes, see captured-changes.ts
 */
export function* encodeRowHistories(states: readonly RowHistoryState[]): Generator<Uint8Array> {
  yield numbers([4, states.length])
  for (const { namespace, completeSince, leftMs, seenMs, entries } of states) {
    const name = Buffer.from(namespace)
    yield numbers([2, name.length], [8, completeSince], [8, leftMs], [8, seenMs], [4, entries.length])
    yield name
    let before = ''
    for (const { index, timeMs, changes } of entries) {
      const tables = tablesText(changes)
      yield encodeEntry({ index, timeMs, changes }, tables === before ? '' : tables)
      before = tables
    }
  }
}

function encodeEntry({ index, timeMs, changes }: RowHistoryEntry, tables: string): Uint8Array {
  const tablesBytes = Buffer.byteLength(tables)
  const entry = Buffer.allocUnsafe(ENTRY_BYTES + tablesBytes + changes.length)
  entry.writeBigUInt64BE(BigInt(index))
  entry.writeBigUInt64BE(BigInt(timeMs), 8)
  entry.writeUInt32BE(tablesBytes, 16)
  entry.writeUInt32BE(changes.length, 20)
  entry.write(tables, ENTRY_BYTES)
  entry.set(changes.bytes, ENTRY_BYTES + tablesBytes)
  return entry
}

/**
 * Serializes the tables so that they can be compared by value, because a new session creates new objects for the same
 * tables.
 */
function tablesText({ tables, missing }: CapturedChanges): string {
  return JSON.stringify(missing ?? tables.map(({ name, columns }) => [name, columns]))
}

/** Decodes the row histories from a snapshot. Throws `SQL_SNAPSHOT_INVALID`. */
export function* decodeRowHistories(
  take: TakeBytes,
): Generator<undefined, readonly RowHistoryState[], Uint8Array> {
  const states: RowHistoryState[] = []
  const count = viewOf(yield* take(4)).getUint32(0)
  for (let i = 0; i < count; i++) {
    const header = viewOf(yield* take(NAMESPACE_BYTES))
    const namespace = Buffer.from(yield* take(header.getUint16(0))).toString()
    const entries: RowHistoryEntry[] = []
    let about: Pick<CapturedChanges, 'tables' | 'missing'> = { tables: [] }
    for (let left = header.getUint32(26); left > 0; left--) {
      const entry = viewOf(yield* take(ENTRY_BYTES))
      const [tablesBytes, changesBytes] = [entry.getUint32(16), entry.getUint32(20)]
      if (Math.max(tablesBytes, changesBytes) > LENGTH_MAX)
        throw snapshotInvalid('a change of rows is too long')
      if (tablesBytes > 0) about = parseTables(yield* take(tablesBytes))
      const bytes = yield* take(changesBytes)
      entries.push({
        index: Number(entry.getBigUint64(0)),
        timeMs: Number(entry.getBigUint64(8)),
        changes: { ...about, bytes, length: changesBytes, jsonBytesMax: 0 }, // only new changes need `jsonBytesMax`
      })
    }
    states.push({
      namespace,
      completeSince: Number(header.getBigUint64(2)),
      leftMs: Number(header.getBigUint64(10)),
      seenMs: Number(header.getBigUint64(18)),
      entries,
    })
  }
  return states
}

function parseTables(bytes: Uint8Array): Pick<CapturedChanges, 'tables' | 'missing'> {
  try {
    // The cast is safe, because debros wrote this JSON and a checksum protects it.
    const about = JSON.parse(Buffer.from(bytes).toString()) as string | [string, string[]][]
    if (typeof about === 'string') return { tables: [], missing: about }
    return { tables: about.map(([name, columns]) => ({ name, columns })) }
  } catch {
    throw snapshotInvalid('the tables of changes are damaged')
  }
}
