/**
 * Reads the legacy LevelDB log, as written by versions up to commit 5bd3c95. Everything that may have been acknowledged
 * must be present and intact.
 */

import { errorMessage, viewOf } from '../../../base/index.ts'
import type { Entry, SnapshotMeta } from '../../core/types.ts'
import type { StoredLog } from '../../types.ts'
import { getUint64 } from '../bytes.ts'
import { decodeEntry, decodeLogState, decodeSnapshotMeta, type LogState } from '../codec.ts'
import { damagedLog } from '../errors.ts'
import type { LogDirectory } from '../log-directory.ts'
import { classKey } from '../node-records.ts'
import type { OrderedStore, StoreRecord } from '../record-store.ts'

/** Values of the key byte that gives a record's type. In a log entry's key, the entry's index (8 bytes) follows. */
const CLASS_STATE = 1
const CLASS_SNAPSHOT = 2
const CLASS_ENTRY = 3

type LogKey =
  | { readonly kind: 'state' }
  | { readonly kind: 'snapshot' }
  | { readonly kind: 'entry'; readonly index: number }

/**
 * Rebuilds a log from one Raft group's records, sorted by key. Returns undefined if there are none. Throws
 * `RAFT_LOG_DAMAGED`.
 */
export function readLevelLog(records: readonly StoreRecord[], location: string): StoredLog | undefined {
  if (records.length === 0) return undefined
  const { state, snapshot, entries } = decodeRecords(records, location)
  if (state === undefined) throw damagedLog(location, undefined, 'the record of its state is missing')
  checkEntries(entries, state, location)

  const { hardState, lastIndex } = state
  const snapshotIndex = snapshot?.index ?? 0
  const lastEntryIndex = entries.at(-1)?.index ?? 0
  // Entries covered by the snapshot may be gone. All later ones must be here.
  if (Math.max(lastEntryIndex, snapshotIndex) < lastIndex) {
    const index = Math.max(lastEntryIndex, snapshotIndex) + 1
    throw damagedLog(location, index, `entries ${index} to ${lastIndex} are missing`)
  }
  // All entries precede the snapshot, so drop them and continue the log from the snapshot.
  if (lastEntryIndex < snapshotIndex) return { hardState, snapshot, entries: [] }
  checkStart(entries, snapshot, location)
  return { hardState, snapshot, entries }
}

interface DecodedRecords {
  state: LogState | undefined
  snapshot: SnapshotMeta | undefined
  readonly entries: Entry[]
}

function decodeRecords(records: readonly StoreRecord[], location: string): DecodedRecords {
  const decoded: DecodedRecords = { state: undefined, snapshot: undefined, entries: [] }
  for (const { key, value } of records) {
    const name = parseLogKey(key)
    if (name === undefined) {
      throw damagedLog(location, undefined, `it has an unknown key ${Buffer.from(key).toString('hex')}`)
    }
    try {
      if (name.kind === 'state') decoded.state = decodeLogState(value)
      else if (name.kind === 'snapshot') decoded.snapshot = decodeSnapshotMeta(value)
      else decoded.entries.push(decodeEntry(value, name.index))
    } catch (error) {
      throw damagedLog(location, name.kind === 'entry' ? name.index : undefined, errorMessage(error), error)
    }
  }
  return decoded
}

function checkEntries(entries: readonly Entry[], { hardState, lastIndex }: LogState, location: string): void {
  let previous: Entry | undefined
  for (const entry of entries) {
    if (previous !== undefined && entry.index !== previous.index + 1) {
      throw damagedLog(
        location,
        previous.index + 1,
        `the entry is missing; the next one stored is ${entry.index}`,
      )
    }
    if (previous !== undefined && entry.term < previous.term) {
      throw damagedLog(location, entry.index, `its term ${entry.term} is below that of the entry before it`)
    }
    previous = entry
  }
  if (previous === undefined) return
  if (previous.index > lastIndex) {
    throw damagedLog(location, previous.index, `the log should end at index ${lastIndex}`)
  }
  if (hardState !== undefined && previous.term > hardState.term) {
    throw damagedLog(location, previous.index, `its term ${previous.term} is above the current term`)
  }
}

function checkStart(entries: readonly Entry[], snapshot: SnapshotMeta | undefined, location: string): void {
  const first = entries[0]
  const start = (snapshot?.index ?? 0) + 1
  if (first !== undefined && first.index > start) {
    throw damagedLog(location, start, `the entry is missing; the first one stored is ${first.index}`)
  }
  const covered = snapshot && entries.find((entry) => entry.index === snapshot.index)
  if (snapshot !== undefined && covered !== undefined && covered.term !== snapshot.term) {
    const reason = `its term is ${covered.term}, but the snapshot there has term ${snapshot.term}`
    throw damagedLog(location, snapshot.index, reason)
  }
}

/** Parses a key in the Raft group's range. Undefined if the key is not recognized. */
function parseLogKey(key: Uint8Array): LogKey | undefined {
  const view = viewOf(key)
  if (key.byteLength === 5) {
    if (key[4] === CLASS_STATE) return { kind: 'state' }
    if (key[4] === CLASS_SNAPSHOT) return { kind: 'snapshot' }
  }
  if (key.byteLength === 13 && key[4] === CLASS_ENTRY) {
    const index = getUint64(view, 5)
    if (index !== undefined) return { kind: 'entry', index }
  }
  return undefined
}

/** Gives access to the data in LevelDB without moving it. */
export class LevelDirectory implements LogDirectory {
  readonly records: OrderedStore
  readonly #groupId: number

  constructor(level: OrderedStore, { groupId }: { readonly groupId: number }) {
    this.records = level
    this.#groupId = groupId
  }

  async readLog(): Promise<StoredLog | undefined> {
    const [from, to] = [classKey(this.#groupId, 0), classKey(this.#groupId, 0xff)]
    const records = await this.records.scan(from, to)
    return readLevelLog(records, this.records.location)
  }

  async replaceLog(): Promise<void> {
    throw new Error('a log in LevelDB is moved before it is changed')
  }
}
