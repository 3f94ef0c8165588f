/** The replicated state in the database: applies log entries to it, and caches what applying needs. */

import { assert } from '../../base/index.ts'
import { DedupTable, type OutcomeLimits, type RequestOutcome } from '../../raft/dedup/index.ts'
import type { KvDatabase, KvDatabaseOperation } from '../leveldb/database.ts'
import type { KvApplyItem, KvClock, KvResult } from '../types.ts'
import { type AppliedMark, putApplied } from './applied.ts'
import { CommandGroup } from './command-group.ts'
import { applySteps, firstToExpire, isExpiry } from './expiry.ts'
import { KeyWatchers } from './key-watchers.ts'
import { KnownKeys, readTouched } from './known-keys.ts'
import { advance } from './log-clock.ts'
import { isPurgeMarker, nextPurgeStep } from './purge.ts'
import { decodeResult, encodeResult } from './result-codec.ts'
import type { RunningDatabase } from './running-database.ts'
import { NamespaceSizes } from './sizes.ts'
import type { StateView } from './state-view.ts'
import { GroupRequests, OutcomeRecords, recallOutcome } from './stored-history.ts'
import { StoredStreams } from './stored-streams.ts'

/** The size of the key metadata cache: room for about ten thousand keys of typical length. */
const KNOWN_KEYS_BYTES = 8 * 1024 * 1024
/** The most expired keys that one log entry deletes. Must be the same on all replicas. */
const EXPIRED_MAX = 256

type Outcome = RequestOutcome<KvResult> | undefined

export class KvState {
  readonly watchers = new KeyWatchers()
  readonly streams: StoredStreams
  /** The in-memory copy of the request outcomes, for deduplication. During `apply`, it is ahead of the database. */
  readonly history: DedupTable
  readonly records = new OutcomeRecords()
  sizes = new NamespaceSizes()
  readonly #database: RunningDatabase
  readonly #known = new KnownKeys(KNOWN_KEYS_BYTES)
  #applied = 0
  /** The sum of the checksums of all namespaces' records. */
  #entriesSum = 0
  #clock: KvClock | undefined
  /**
   * A lower bound for the next key expiry. It may be too early, if a key has since been deleted or had its TTL
   * extended.
   */
  #nextExpiryMs: number | undefined

  constructor(database: RunningDatabase, outcomeLimits: OutcomeLimits | undefined) {
    this.#database = database
    this.history = new DedupTable(outcomeLimits)
    this.streams = new StoredStreams(database, this.watchers, () => this.#applied)
  }

  get appliedIndex(): number {
    return this.#applied
  }

  get clock(): KvClock | undefined {
    return this.#clock
  }

  get nextExpiryMs(): number | undefined {
    return this.#nextExpiryMs
  }

  async apply(db: KvDatabase, items: readonly KvApplyItem[]): Promise<readonly Outcome[]> {
    assert(isAscending(items), 'items are applied in the order of the log')
    const replayed = items.filter(({ index }) => index <= this.#applied)
    const fresh = items.slice(replayed.length)
    const outcomes = replayed.map((item) => this.#recall(item))
    for (const step of applySteps(fresh)) {
      const [first] = step
      if (first !== undefined && isExpiry(first)) {
        await this.#database.write(() => this.#expire(db, first))
        outcomes.push(undefined)
      } else outcomes.push(...(await this.#applyCommands(db, step)))
    }
    return outcomes
  }

  /** The outcome of an item that was applied, perhaps before the last restart. */
  #recall({ index, request }: KvApplyItem): Outcome {
    if (request === undefined) return undefined
    return recallOutcome(this.history, request, index)
  }

  /** Deletes expired keys, and applies the item's namespace change (such as a deletion), if it has one. */
  async #expire(db: KvDatabase, { index, stamp, timeMs = 0, change }: KvApplyItem): Promise<void> {
    assert(stamp !== undefined, 'keys expire when time moves on')
    const clock = advance(this.#clock, index, stamp)
    const first = await firstToExpire(db, EXPIRED_MAX + 1)
    const due = first.slice(0, EXPIRED_MAX).filter(({ deadlineMs }) => deadlineMs <= clock.timeMs)
    // One log entry advances at most one namespace purge, so stop after the first purge marker.
    const marker = due.find(isPurgeMarker)
    if (marker !== undefined) due.length = due.indexOf(marker) + 1
    const step = marker && (await nextPurgeStep(db, marker))
    const group = new CommandGroup([], clock)
    const expiry = group.expire(due)
    const purges = step ? [group.purge(step)] : []
    if (change?.action === 'DELETE') purges.push(group.purge({ namespace: change.namespace, keys: [] }))
    if (change?.action === 'ERASE') purges.push(group.emptyHistory(change.namespace))
    await readTouched(db, group.touched(), { keys: this.#known, heads: this.streams.knownHeads })
    expiry.run({ index, nowMs: clock.timeMs }, timeMs)
    for (const purge of purges) purge({ index, nowMs: clock.timeMs })
    // Set `#nextExpiryMs` before the write. The write may lower it by giving streams new deadlines, and a later
    // assignment would overwrite that.
    this.#nextExpiryMs = first[due.length]?.deadlineMs
    await this.#write(db, group, {
      index,
      operations: change?.action === 'ERASE' ? this.#redact(change) : [],
    })
  }

  /** Redacts the stored outcomes of compare-and-swap conflicts, because they contain the key and its value. */
  #redact({ keepsFailures }: NonNullable<KvApplyItem['change']>): KvDatabaseOperation[] {
    const message = 'a condition of an earlier attempt was not met; its response has been erased'
    const erased = keepsFailures
      ? encodeResult({ kind: 'invalid', code: 'REQUEST_ANSWER_LOST', message })
      : undefined
    this.history.redact((outcome) => (decodeResult(outcome)?.kind === 'conflict' ? erased : outcome))
    return this.records.rewrite([...this.history.entries()])
  }

  async #applyCommands(db: KvDatabase, items: readonly KvApplyItem[]): Promise<readonly Outcome[]> {
    const last = items.at(-1)
    if (last === undefined) return []
    const group = new CommandGroup(items, this.#clock)
    const requests = new GroupRequests(this.history, this.records)
    // Any failure in this block is fatal to the store, because the in-memory request outcomes may then be ahead of the
    // database.
    return this.#database.write(async () => {
      await readTouched(db, group.touched(), { keys: this.#known, heads: this.streams.knownHeads })
      const outcomes = group.run(requests)
      await this.#write(db, group, { index: last.index, operations: requests.writes() })
      return outcomes
    })
  }

  async #write(
    db: KvDatabase,
    group: CommandGroup,
    { index, operations }: { readonly index: number; readonly operations: readonly KvDatabaseOperation[] },
  ): Promise<void> {
    assert(index > this.#applied, 'an entry is applied once')
    const entries = group.writes(this.#entriesSum, this.sizes)
    const { clock } = group
    const applied = { index, entriesSum: entries.sum, outcomesSum: this.records.sum, clock }
    await this.sizes.write(db, [...entries.operations, ...operations, putApplied(applied)])
    this.#applied = index
    this.#entriesSum = entries.sum
    this.#clock = clock
    if (entries.expiryMs !== undefined) {
      this.#nextExpiryMs = Math.min(this.#nextExpiryMs ?? entries.expiryMs, entries.expiryMs)
    }
    this.streams.changed(entries.streams)
    const isWatched = !this.watchers.isEmpty
    for (const touched of group.touched()) {
      const { name, known, written } = touched
      this.#known.see(name, known)
      this.streams.see(touched)
      if (isWatched && written) this.watchers.changed(name)
    }
  }

  /** Call this after the database's content was replaced. `heads` are the keys of all stream heads, from `readHeads`. */
  replaced(applied: AppliedMark, nextExpiryMs: number | undefined, heads: Set<string>): void {
    this.#applied = applied.index
    this.#entriesSum = applied.entriesSum
    this.#clock = applied.clock
    this.#nextExpiryMs = nextExpiryMs
    this.#known.clear()
    this.streams.replaced(heads)
  }

  view(db: KvDatabase): StateView {
    const { forgottenThrough } = this.history
    const outcomes = this.history.entries()
    const [entriesSum, clock] = [this.#entriesSum, this.#clock]
    return { db, snapshot: db.snapshot(), outcomes, forgottenThrough, entriesSum, clock }
  }
}

function isAscending(items: readonly KvApplyItem[]): boolean {
  return items.every(({ index }, i) => i === 0 || index > (items[i - 1]?.index ?? 0))
}
