/**
 * Request deduplication for the key-value store. The outcomes of requests are persisted as database records.
 *
 * All outcomes of a command group share one record, under the {@link outcomeKey} of the first outcome, which is much
 * cheaper for LevelDB than one record each. A record is deleted only when all its outcomes are evicted, so {@link
 * FORGOTTEN_KEY} stores the log index (8 bytes, big-endian) up to which outcomes count as evicted. Replicas group
 * commands differently, so a snapshot has one record per outcome, and omits evicted outcomes.
 */

import { assert, assertNever } from '../../base/index.ts'
import {
  DedupTable,
  type EncodedOutcome,
  type EncodedOutcomes,
  encodeRecordedOutcome,
  firstOutcome,
  type RecordedOutcome,
  type RequestOutcome,
  type RequestTag,
} from '../../raft/dedup/index.ts'
import { encodeUint64, pooledBytes, readUint64 } from '../bytes.ts'
import { FORGOTTEN_KEY, outcomeIndex, outcomeKey } from '../keys.ts'
import type { KvDatabaseOperation, KvDatabasePut } from '../leveldb/database.ts'
import { addChecksum, makeRecord, recordCrc, takeChecksum } from '../record.ts'
import type { KvResult } from '../types.ts'
import { decodeResult, encodeResult, isResult } from './result-codec.ts'

/** How many outcomes from a snapshot are stored in one record. */
const OUTCOMES_PER_RECORD = 256

interface StoredRecord {
  /** The log indexes of the record's first and last outcome. */
  readonly first: number
  readonly last: number
  readonly checksum: number
}

/** Tracks the database records that hold request outcomes. */
export class OutcomeRecords {
  /** The records, oldest first. Those before position `#begin` have been deleted from the database. */
  #records: StoredRecord[] = []
  #begin = 0
  /** Checksum of the record under {@link FORGOTTEN_KEY}. 0 if there is none. */
  #forgotten = 0
  #sum = 0

  /** The sum of the records' checksums. */
  get sum(): number {
    return this.#sum
  }

  replace(records: readonly StoredRecord[], forgotten: number): void {
    this.#records = [...records]
    this.#begin = 0
    this.#forgotten = forgotten
    this.#sum = sumOf(records, forgotten)
  }

  /** Returns the database operations that store new outcomes, which must be in log order. */
  add(outcomes: readonly RecordedOutcome[]): KvDatabaseOperation[] {
    const first = outcomes[0]
    const last = outcomes.at(-1)
    if (first === undefined || last === undefined) return []
    const encoded = outcomes.map((outcome) => encodeRecordedOutcome(outcome, pooledBytes))
    const put = putRecord(first.index, encoded)
    const checksum = recordCrc(put.value)
    this.#records.push({ first: first.index, last: last.index, checksum })
    this.#sum = addChecksum(this.#sum, checksum)
    return [put]
  }

  /** Returns the database operations that replace all records with a single record containing these outcomes. */
  rewrite(outcomes: readonly RecordedOutcome[]): KvDatabaseOperation[] {
    const old = this.#records
      .slice(this.#begin)
      .map(({ first }) => ({ type: 'del', key: outcomeKey(first) }) as const)
    this.replace([], this.#forgotten)
    return [...old, ...this.add(outcomes)]
  }

  /** Marks the outcomes up to index `through` as evicted, and deletes the records that contain no later outcome. */
  forget(through: number): KvDatabaseOperation[] {
    const put = putForgotten(through)
    this.#sum = addChecksum(takeChecksum(this.#sum, this.#forgotten), recordCrc(put.value))
    this.#forgotten = recordCrc(put.value)
    const operations: KvDatabaseOperation[] = [put]
    for (;;) {
      const oldest = this.#records[this.#begin]
      if (oldest === undefined || oldest.last > through) break
      operations.push({ type: 'del', key: outcomeKey(oldest.first) })
      this.#sum = takeChecksum(this.#sum, oldest.checksum)
      this.#begin++
    }
    if (this.#begin > this.#records.length / 2) {
      this.#records = this.#records.slice(this.#begin)
      this.#begin = 0
    }
    return operations
  }
}

/** Collects request outcomes from the records of a database or snapshot, which must be added in key order. */
export class StoredHistory {
  /** The outcomes stay encoded, because decoding a hundred thousand of them into objects would slow down startup. */
  readonly #outcomes = new DedupTable()
  /** Index of the last outcome. */
  #last = 0
  readonly #records: StoredRecord[] = []
  #forgottenThrough = 0
  #forgotten = 0

  /** The sum of the checksums of the database's records. */
  get sum(): number {
    return sumOf(this.#records, this.#forgotten)
  }

  /**
   * Adds a record from the database. Returns false if it is malformed or out of order. Its checksum has already been
   * verified, so the results in it are decoded lazily.
   */
  addStored(key: Uint8Array, content: Uint8Array, checksum: number): boolean {
    if (isForgottenKey(key)) {
      this.#forgotten = checksum
      return this.#addForgotten(content)
    }
    const first = outcomeIndex(key)
    let last = this.#records.at(-1)?.last ?? 0
    if (first === undefined || first <= last || content.byteLength === 0) return false
    for (let at = 0; at < content.byteLength; ) {
      const encoded = firstOutcome(content.subarray(at))
      if (encoded === undefined) return false
      const { index, bytes, outcome } = encoded
      if (at === 0 ? index !== first : index <= last) return false
      if (outcome !== undefined && !isResult(outcome)) return false
      if (index > this.#forgottenThrough && !this.#add(encoded)) return false
      last = index
      at += bytes.byteLength
    }
    this.#records.push({ first, last, checksum })
    return true
  }

  /** Adds a record from a snapshot. Returns false if it is malformed or out of order. */
  addRecord(key: Uint8Array, value: Uint8Array): boolean {
    if (isForgottenKey(key)) return this.#addForgotten(value)
    const encoded = firstOutcome(value)
    if (encoded?.bytes.byteLength !== value.byteLength) return false
    const { index, outcome } = encoded
    if (outcome !== undefined && decodeResult(outcome) === undefined) return false
    return index === outcomeIndex(key) && this.#add(encoded)
  }

  #addForgotten(value: Uint8Array): boolean {
    if (value.byteLength !== 8) return false
    this.#forgottenThrough = readUint64(value)
    return this.#forgottenThrough > 0
  }

  #add(encoded: EncodedOutcome): boolean {
    const { index } = encoded
    if (index <= Math.max(this.#last, this.#forgottenThrough)) return false
    this.#last = index
    return this.#outcomes.addEncoded(encoded)
  }

  /** Yields the writes that store the outcomes collected from a snapshot. The target database must be empty. */
  *writes(): Generator<KvDatabasePut> {
    if (this.#forgottenThrough > 0) {
      const put = putForgotten(this.#forgottenThrough)
      this.#forgotten = recordCrc(put.value)
      yield put
    }
    for (const outcomes of inSteps(this.#outcomes.entries())) {
      const [first, last] = [outcomes[0], outcomes.at(-1)] as [EncodedOutcome, EncodedOutcome]
      const encoded = outcomes.map(({ bytes }) => bytes)
      const put = putRecord(first.index, encoded)
      this.#records.push({ first: first.index, last: last.index, checksum: recordCrc(put.value) })
      yield put
    }
  }

  /** Replaces the contents of `history` and `records` with what was collected here. */
  moveInto(history: DedupTable, records: OutcomeRecords): void {
    history.takeOver(this.#outcomes, this.#forgottenThrough)
    records.replace(this.#records, this.#forgotten)
  }
}

/** Yields the request outcomes as snapshot records, in small steps and in key order. */
export function* historyRecords(
  outcomes: EncodedOutcomes,
  forgottenThrough: number,
): Generator<(readonly [Uint8Array, Uint8Array])[]> {
  if (forgottenThrough > 0) yield [[FORGOTTEN_KEY, encodeUint64(forgottenThrough)]]
  for (const step of inSteps(outcomes)) yield step.map(({ index, bytes }) => [outcomeKey(index), bytes])
}

/** Yields the outcomes in non-empty steps. */
function* inSteps(outcomes: EncodedOutcomes): Generator<EncodedOutcome[]> {
  let step: EncodedOutcome[] = []
  for (const outcome of outcomes.encoded()) {
    step.push(outcome)
    if (step.length < OUTCOMES_PER_RECORD) continue
    yield step
    step = []
  }
  if (step.length > 0) yield step
}

function isForgottenKey(key: Uint8Array): boolean {
  return Buffer.compare(key, FORGOTTEN_KEY) === 0
}

function putForgotten(through: number): KvDatabasePut {
  return { type: 'put', key: FORGOTTEN_KEY, value: makeRecord(FORGOTTEN_KEY, encodeUint64(through)) }
}

/** Builds the write that stores these outcomes in one record. `first` is the log index of the first outcome. */
function putRecord(first: number, outcomes: readonly Uint8Array[]): KvDatabasePut {
  const key = outcomeKey(first)
  return { type: 'put', key, value: makeRecord(key, Buffer.concat(outcomes)) }
}

function sumOf(records: readonly StoredRecord[], forgotten: number): number {
  return records.reduce((sum, { checksum }) => addChecksum(sum, checksum), forgotten)
}

/** Deduplicates the requests of one command group, and collects the records that the database has to add or evict. */
export class GroupRequests {
  readonly #history: DedupTable
  readonly #records: OutcomeRecords
  readonly #forgottenBefore: number
  readonly #remembered: RecordedOutcome[] = []

  /** `history` and `records` must match the database before the group. */
  constructor(history: DedupTable, records: OutcomeRecords) {
    this.#history = history
    this.#records = records
    this.#forgottenBefore = history.forgottenThrough
  }

  /** Calls `execute`, unless the request is a duplicate, or so old that its outcome may have been evicted. */
  once(request: RequestTag, index: number, execute: () => KvResult): RequestOutcome<KvResult> {
    const found = this.#history.lookup(request)
    switch (found.kind) {
      case 'known':
        return outcomeOf(found.remembered)
      case 'forgotten':
        return found
      case 'new': {
        const result = execute()
        this.#remembered.push(this.#history.record(request, index, encodeResult(result)))
        return { kind: 'done', index, result }
      }
      default:
        return assertNever(found)
    }
  }

  forget(through: number): void {
    this.#history.forgetThrough(through)
  }

  /**
   * Returns the database writes that store new request outcomes and delete evicted ones. Call this once, after the
   * group.
   */
  writes(): KvDatabaseOperation[] {
    const { forgottenThrough } = this.#history
    // Outcomes that were added and evicted within this group are never stored.
    const operations = this.#records.add(this.#remembered.filter(({ index }) => index > forgottenThrough))
    if (forgottenThrough > this.#forgottenBefore) operations.push(...this.#records.forget(forgottenThrough))
    return operations
  }
}

/** Looks up the outcome of a replayed request, whose entry at `index` is already applied. Undefined if it was evicted. */
export function recallOutcome(
  history: DedupTable,
  request: RequestTag,
  index: number,
): RequestOutcome<KvResult> | undefined {
  const found = history.lookup(request)
  // Ignore an outcome from a later entry. If the caller chose the request id, the request may have been applied a
  // second time after its first outcome was evicted.
  if (found.kind !== 'known' || found.remembered.index > index) return undefined
  return outcomeOf(found.remembered)
}

function outcomeOf({ index, outcome }: RecordedOutcome): RequestOutcome<KvResult> {
  if (outcome === undefined) return { kind: 'done-before', index }
  const result = decodeResult(outcome)
  assert(result !== undefined, 'an outcome is what was remembered')
  return { kind: 'done', index, result }
}
