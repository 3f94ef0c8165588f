/**
 * Serializes log entries for the SQL worker thread, and the results that it sends back. Each direction uses a single
 * buffer, because cloning entries as objects costs several times as much as applying them. Rare or large items, such as
 * imports and result rows, are passed as objects alongside the buffer.
 */
import { assert } from '../../base/index.ts'
import type { RequestOutcome } from '../../raft/dedup/index.ts'
import { ByteReader } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import type { AnySqlResult, SqlApplyItem, SqlEntryItem, SqlResult } from '../types.ts'
import type { SqlEntryDecoder } from './entry-codec.ts'
import { readResults, writeResults } from './result-codec.ts'

/** Flags of an item. */
const IS_ENTRY = 1
const IS_WANTED = 2
const IS_AGELESS = 4

const OUTCOME = { done: 0, doneWithResults: 1, doneBefore: 2, forgotten: 3, beside: 4 } as const

/** The size of a group of items that are decoded together: enough for the small entries of one shared transaction. */
const GROUP_BYTES = 256 * 1024
/** The maximum overhead of an item, excluding its entry. */
const ITEM_HEAD_BYTES = 20
const PACKED_BLOB_BYTES_MAX = 4096

export interface PackedItems {
  readonly bytes: Uint8Array
  /** Items that are passed as objects instead of being encoded, in order. */
  readonly beside: readonly SqlApplyItem[]
}

export interface PackedOutcomes {
  readonly bytes: Uint8Array
  /** Outcomes with rows, which are passed as objects instead of being encoded, in order. */
  readonly beside: readonly SqlOutcome[]
}

type SqlOutcome = RequestOutcome<readonly SqlResult[]>

const writer = new ByteWriter()

export function packItems(
  items: readonly (SqlApplyItem | SqlEntryItem)[],
): PackedItems & { readonly bytes: Uint8Array<ArrayBuffer> } {
  const beside: SqlApplyItem[] = []
  let bytes = ITEM_HEAD_BYTES
  for (const item of items) bytes += ITEM_HEAD_BYTES + ('entry' in item ? item.entry.byteLength : 0)
  writer.begin(bytes)
  writer.count(items.length)
  for (const item of items) {
    if (!('entry' in item)) {
      writer.byte(0)
      beside.push(item)
      continue
    }
    const { index, entry, wantResults, isAgeless = false } = item
    writer.byte(IS_ENTRY | (wantResults ? IS_WANTED : 0) | (isAgeless ? IS_AGELESS : 0))
    writer.count(index)
    writer.bytes(entry)
  }
  return { bytes: writer.take(), beside }
}

/**
 * Decodes the items lazily, in groups, so that earlier groups can be garbage-collected. After a restart, one call has
 * tens of thousands of statements, and keeping them all live made garbage collection take a tenth of the time.
 */
export function* unpackItems(
  { bytes, beside }: PackedItems,
  decoder: SqlEntryDecoder,
): Generator<readonly SqlApplyItem[], void> {
  const reader = new ByteReader(bytes)
  let taken = 0
  let group: SqlApplyItem[] = []
  let from = 0
  for (let left = reader.count(); left > 0; left--) {
    const traits = reader.byte()
    if ((traits & IS_ENTRY) === 0) {
      const item = beside[taken++]
      assert(item !== undefined, 'what is not encoded is beside')
      group.push(item)
    } else {
      const index = reader.count()
      const { command, request } = decoder.decode(reader.part(), (traits & IS_AGELESS) !== 0)
      group.push({ index, command, request, wantResults: (traits & IS_WANTED) !== 0 })
    }
    if (reader.at - from < GROUP_BYTES && left > 1) continue
    yield group
    group = []
    from = reader.at
  }
}

export function packOutcomes(outcomes: readonly SqlOutcome[], timesMs: readonly number[]): PackedOutcomes {
  const beside: SqlOutcome[] = []
  writer.begin()
  writer.count(outcomes.length)
  for (const outcome of outcomes) packOutcome(outcome, beside)
  for (const ms of timesMs) writer.doubleLE(ms)
  return { bytes: writer.take(), beside }
}

function packOutcome(outcome: SqlOutcome, beside: SqlOutcome[]): void {
  if (outcome.kind === 'forgotten') {
    writer.byte(OUTCOME.forgotten)
    return
  }
  if (outcome.kind === 'done' && (outcome.tooLarge !== undefined || outcome.result.some(hasManyBytes))) {
    writer.byte(OUTCOME.beside)
    beside.push(outcome)
    return
  }
  const hasResults = outcome.kind === 'done' && outcome.result.length > 0
  const done = hasResults ? OUTCOME.doneWithResults : OUTCOME.done
  writer.byte(outcome.kind === 'done-before' ? OUTCOME.doneBefore : done)
  writer.count(outcome.index)
  if (!hasResults) return
  writeResults(writer, outcome.result)
  for (const result of outcome.result) if (result.kind !== 'error') writer.doubleLE(result.time)
}

/**
 * Whether a result should be passed as an object instead of being encoded into the buffer. That applies to a large
 * batch outcome, and to any result with rows. The exception is a single small BLOB, which is how feature level 5
 * represents a batch outcome.
 */
function hasManyBytes(result: AnySqlResult): boolean {
  if (result.kind === 'batch') return result.outcome.length > PACKED_BLOB_BYTES_MAX
  if (result.kind !== 'rows') return false
  const value = result.values.length === 1 && result.columns.length === 1 && result.values[0]?.[0]
  return !(value instanceof Uint8Array && value.length <= PACKED_BLOB_BYTES_MAX)
}

export function unpackOutcomes({ bytes, beside }: PackedOutcomes, timesMs?: number[]): SqlOutcome[] {
  const reader = new ByteReader(bytes)
  let taken = 0
  const outcomes = reader.list((): SqlOutcome => {
    const kind = reader.byte()
    switch (kind) {
      case OUTCOME.forgotten:
        return { kind: 'forgotten' }
      case OUTCOME.beside: {
        const outcome = beside[taken++]
        assert(outcome !== undefined, 'what has rows is beside')
        return outcome
      }
      case OUTCOME.doneBefore:
        return { kind: 'done-before', index: reader.count() }
      case OUTCOME.done:
        return { kind: 'done', index: reader.count(), result: [] }
      default: {
        const index = reader.count()
        const result = readResults(reader)
        for (const each of result) if (each.kind !== 'error') Object.assign(each, { time: reader.doubleLE() })
        return { kind: 'done', index, result }
      }
    }
  })
  for (const _ of outcomes) timesMs?.push(reader.doubleLE())
  return outcomes
}
