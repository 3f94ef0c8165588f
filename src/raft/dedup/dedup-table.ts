/**
 * Request deduplication: records the outcomes of recent requests, so that a retried request gets its first outcome and
 * is not applied twice. This is part of a state machine: every replica records and evicts the same outcomes at the
 * same log index, and snapshots contain the table.
 *
 * The table is bounded, so an outcome may be evicted. A request therefore also says which index was committed when it
 * was first made (`since`): its entry, if there is one, comes after that. If all evicted outcomes are at or before
 * that index, an unknown request was never applied. Otherwise it may have been, and it is rejected.
 *
 * A request with a caller-chosen id has no reliable `since`: a retry, perhaps minutes later, counts as new unless its
 * outcome is still recorded. A wrong clock must therefore not expire outcomes early, so expiry has its own log entry.
 * (At the first feature level, the newest request's timestamp drove expiry.) Count and size limits alone are not
 * enough: with few writes, an id would return its first outcome for months.
 *
 * SQL and the key-value store each have a table, because the key-value store is on disk and may be ahead of the log
 * that is replayed after a restart.
 */
import { assert } from '../../base/index.ts'
import { type EncodedOutcome, OUTCOME_HEADER_BYTES, type RecordedOutcome } from './outcome-codec.ts'
import {
  type EncodedOutcomes,
  OutcomeStore,
  STORED_OUTCOME_BYTES_MAX,
  type StoreMark,
} from './outcome-store.ts'

/** Identifies one request, and is the same for every attempt. */
export interface RequestTag {
  /** One character per byte, {@link REQUEST_ID_BYTES} of them, chosen at random by the caller's node. */
  readonly id: string
  /** A commit index that the caller's node knew before the first attempt. */
  readonly since: number
  /**
   * At the first feature level, the proposer's wall clock in milliseconds since the epoch, which decided when old
   * outcomes expired. 0 at later levels.
   */
  readonly timeMs: number
}

export type DedupLookup =
  /** Never applied: apply it now. */
  | { readonly kind: 'new' }
  | { readonly kind: 'known'; readonly remembered: RecordedOutcome }
  /** Its outcome may have been evicted. It must not be applied. */
  | { readonly kind: 'forgotten' }

/** The outcome of one attempt at a request. `T` is the state machine's result. */
export type RequestOutcome<T> =
  /** Applied at `index`: now, or by an earlier attempt, whose result this is. */
  | { readonly kind: 'done'; readonly index: number; readonly result: T }
  /** Applied by an earlier attempt at `index`. The result was too large to keep. */
  | { readonly kind: 'done-before'; readonly index: number }
  /** Not applied now. It is no longer known whether an earlier attempt was. */
  | { readonly kind: 'forgotten' }

export interface OutcomeLimits {
  readonly countMax: number
  /** For all outcomes together, including their overhead. */
  readonly bytesMax: number
  /** For one outcome. A larger one is recorded without its content. */
  readonly outcomeBytesMax: number
  readonly ageMaxMs: number
}

/** Part of the replicated state: replicas with other limits would evict different outcomes. */
export const OUTCOME_LIMITS: OutcomeLimits = {
  countMax: 100_000,
  bytesMax: 32 * 1024 * 1024,
  outcomeBytesMax: 16 * 1024,
  ageMaxMs: 15 * 60_000,
}

/** The size of an outcome besides its content, for the limit. */
const OUTCOME_OVERHEAD_BYTES = 64

export class DedupTable {
  readonly #limits: OutcomeLimits
  #store = new OutcomeStore()
  /** The size of all outcomes together, which is limited. */
  #bytes = 0
  #forgottenThrough = 0
  #trial: Trial | undefined

  constructor(limits: OutcomeLimits = OUTCOME_LIMITS) {
    assert(limits.outcomeBytesMax <= STORED_OUTCOME_BYTES_MAX, 'the largest outcome can be stored')
    this.#limits = limits
  }

  /** All recorded outcomes come after this index. 0 if none were evicted. */
  get forgottenThrough(): number {
    return this.#forgottenThrough
  }

  get size(): number {
    return this.#store.size
  }

  lookup({ id, since }: RequestTag): DedupLookup {
    const remembered = this.#store.get(id)
    if (remembered !== undefined) return { kind: 'known', remembered }
    return this.#forgottenThrough > since ? { kind: 'forgotten' } : { kind: 'new' }
  }

  /** Records an outcome, and evicts the oldest if there are too many. */
  record(tag: RequestTag, index: number, outcome: Uint8Array): RecordedOutcome {
    assert(!this.#store.has(tag.id), 'a request is carried out once')
    const kept = outcome.byteLength <= this.#limits.outcomeBytesMax ? outcome : undefined
    const remembered = { id: tag.id, index, timeMs: tag.timeMs, outcome: kept }
    this.#add(remembered)
    this.#forget(tag.timeMs)
    return remembered
  }

  /** Evicts everything up to this index. */
  forgetThrough(index: number): void {
    assert(this.#trial === undefined, 'nothing is forgotten on trial')
    for (let { oldest } = this.#store; oldest && oldest.index <= index; { oldest } = this.#store) {
      this.#drop(oldest)
    }
    this.#store.release()
  }

  /** The current outcomes, oldest first. */
  entries(): EncodedOutcomes {
    return this.#store.list()
  }

  /** From now on until `settle`, newly recorded outcomes can be rolled back. */
  try(): void {
    this.#trial = {
      mark: this.#store.mark(),
      bytes: this.#bytes,
      forgottenThrough: this.#forgottenThrough,
    }
  }

  settle(): void {
    this.#trial = undefined
    this.#store.release()
  }

  /** Restores the state at the time of `try`. */
  takeBack(): void {
    assert(this.#trial !== undefined, 'only what was tried is taken back')
    const { mark, bytes, forgottenThrough } = this.#trial
    this.#trial = undefined
    this.#store.rewind(mark)
    this.#bytes = bytes
    this.#forgottenThrough = forgottenThrough
  }

  clear(): void {
    this.#store = new OutcomeStore()
    this.#bytes = 0
    this.#forgottenThrough = 0
  }

  /** Replaces everything with the `entries` (oldest first) and `forgottenThrough` of another table. */
  replace(entries: Iterable<RecordedOutcome>, forgottenThrough: number): void {
    this.clear()
    for (const entry of entries) this.#add(entry)
    this.#forgottenThrough = forgottenThrough
  }

  /** Drops the content of some outcomes, as if it were too large. Their requests are still applied only once. */
  redact(hasData: (outcome: Uint8Array) => boolean): void {
    const redacted = (one: RecordedOutcome) =>
      one.outcome && hasData(one.outcome) ? { ...one, outcome: undefined } : one
    this.replace([...this.entries()].map(redacted), this.#forgottenThrough)
  }

  /** Adds an outcome that another table has recorded. Returns false if there is one with the same id. */
  addEncoded({ bytes, outcome }: EncodedOutcome): boolean {
    if (!this.#store.addEncoded(bytes)) return false
    this.#bytes += OUTCOME_OVERHEAD_BYTES + (outcome?.byteLength ?? 0)
    return true
  }

  /** Replaces everything with the content of another table, which must not be used afterwards. */
  takeOver(other: DedupTable, forgottenThrough: number): void {
    this.#store = other.#store
    this.#bytes = other.#bytes
    this.#forgottenThrough = forgottenThrough
  }

  #add(remembered: RecordedOutcome): void {
    this.#store.add(remembered)
    this.#bytes += OUTCOME_OVERHEAD_BYTES + (remembered.outcome?.byteLength ?? 0)
  }

  /** `nowMs` may go back and forth, because it comes from different leaders' clocks. */
  #forget(nowMs: number): void {
    const { countMax, bytesMax, ageMaxMs } = this.#limits
    for (;;) {
      const { oldest } = this.#store
      if (oldest === undefined) break
      const isTooOld = oldest.timeMs < nowMs - ageMaxMs
      if (!isTooOld && this.#store.size <= countMax && this.#bytes <= bytesMax) break
      this.#drop(oldest)
    }
    if (this.#trial === undefined) this.#store.release()
  }

  #drop({ index, byteLength }: NonNullable<OutcomeStore['oldest']>): void {
    this.#store.dropOldest()
    this.#bytes -= OUTCOME_OVERHEAD_BYTES + byteLength - OUTCOME_HEADER_BYTES
    this.#forgottenThrough = index
  }
}

/** The state at the time of `try`. */
interface Trial {
  readonly mark: StoreMark
  readonly bytes: number
  readonly forgottenThrough: number
}
