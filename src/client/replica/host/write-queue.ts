/**
 * A sync client's write queue: the pending writes, and the latest decided (applied or rejected) ones. Every change is
 * logged to a file, and replaying the log restores the queue.
 *
 * A write's outcome is only logged once the confirmed state that includes the write is durable. Otherwise, after a
 * crash, the write would be in neither the confirmed state nor the pending writes.
 *
 * The cluster records each client's last write by its number and its "mark". The mark is the first bytes of the write's
 * random seed, which encode the client's latest write timestamp. It tells a device restored from a backup which pending
 * writes cannot have reached the cluster: those made after that timestamp.
 */

import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import type { DeviceState, DeviceWrite } from '../../../api/index.ts'
import { DebrosError, type SqlCodes, type SqlReason, sqlCodesFor } from '../../../base/index.ts'
import { isSource, isWithin, mergeColumns, missedBy, tagOf, withoutLost } from '../../../sql/embedded.ts'
import type { WriteEffects } from '../../../sql/index.ts'
import { areEqual, decodeRecord, encodeRecord, type RecordFile } from './record-file.ts'

export type WriteOutcome =
  /**
   * The cluster applied the write. `counts` has the number of rows that each statement changed there, and is missing if
   * the replica has evicted the write.
   */
  | { readonly kind: 'done'; readonly counts?: readonly number[] }
  /** The cluster rejected the write, or the app cancelled it. */
  | ({ readonly kind: 'refused'; readonly code: string; readonly message: string } & SqlCodes)
  /** The write may or may not be in the cluster. */
  | { readonly kind: 'unknown'; readonly message: string }

export interface ReplicaWrite extends Omit<DeviceWrite, 'after'> {
  /** The write's id. The caller chooses it, so that a retried call is deduplicated. */
  readonly id: string
  /** The write's size in local storage. */
  readonly bytes: number
  /** The write's outcome. Undefined while the write is pending. */
  readonly outcome?: WriteOutcome
  /** Whether the app has dismissed this rejected write. */
  readonly isDismissed?: boolean
  /** If the write is a retry, the tags of its earlier attempts. See `write-retry.ts`. */
  readonly attempts?: readonly string[]
  /** `effects.removed` before the rows of rejected writes were taken out of it. */
  readonly firstRemoved?: WriteEffects['removed']
}

type QueueRecord =
  /** The queue's owner, and the number of the next write. */
  | {
      readonly type: 'device'
      readonly device: string
      readonly next: number
      readonly known: number
      readonly sent: number
      readonly forgotten?: number
      /**
       * The caller that owns the queue. Missing until the cluster has identified the caller, and in files of earlier
       * versions.
       */
      readonly caller?: string
    }
  /** `replaces` dismisses a rejected write in the same record, so that a crash leaves exactly one of the two. */
  | { readonly type: 'write'; readonly write: ReplicaWrite; readonly replaces?: string | undefined }
  | { readonly type: 'sent'; readonly through: number }
  /**
   * Records that all writes up to `through` have an outcome. Only exceptions are listed: any other write was applied,
   * with the same row counts as in its local run.
   */
  | {
      readonly type: 'decided'
      readonly through: number
      readonly others: readonly Pick<ReplicaWrite, 'id' | 'outcome' | 'isDismissed'>[]
    }
  | { readonly type: 'seen'; readonly ids: readonly string[] }

/** The number of a sync client's first write, which only registers the client with the cluster. */
export const REGISTRATION = 1
export const QUEUE_LIMITS = Object.freeze({
  /** The limit on pending writes plus rejected writes that have not been dismissed. */
  writesMax: 20_000,
  waitingBytesMax: 64 * 1024 * 1024,
  /**
   * How many writes are retained after their outcome is known. They are needed to deduplicate retries, and to be resent
   * if the cluster is restored from a backup.
   */
  doneMax: 1_000,
  doneBytesMax: 32 * 1024 * 1024,
})
/** The file is compacted once it grows beyond twice its last compacted size plus this many bytes. */
const GROWTH_BYTES_MIN = 256 * 1024
const MARK_TIME_BYTES = 6
const DEPENDENT: WriteOutcome = {
  kind: 'refused',
  code: 'WRITE_CONFLICT',
  message: 'this write is about a row of an earlier one that was cancelled or rejected. Redo both writes',
}

export class ReplicaWriteQueue {
  readonly #file: RecordFile
  #device = newDevice()
  #caller: string | undefined
  #next = REGISTRATION + 1
  /** The outcomes of all writes up to this number are durable on this device. */
  #known = 0
  #sentThrough = 0
  /** The sequence number of the last applied write that was evicted from this queue. */
  #forgotten = 0
  /** High-water mark of the writes' timestamps. Unlike the clock, it never decreases. */
  #latestMs = 0
  /**
   * A cutoff time for writes that were evicted from this queue: any with a later timestamp is known to have been
   * applied.
   */
  #doneAfterMs: number | undefined
  #waiting: ReplicaWrite[] = []
  /** The retained writes that have an outcome, oldest first. */
  #decided: ReplicaWrite[] = []
  /**
   * Index of writes by id, rebuilt lazily after a change. Apps may await thousands of outcomes, and each is looked up
   * after every event.
   */
  #byId: Map<string, ReplicaWrite> | undefined
  readonly #unwritten: (PromiseWithResolvers<void> & { readonly record: QueueRecord })[] = []
  #isWriting = false
  /**
   * Whether the next save must rewrite the whole file instead of appending, because the file is new or may be out of
   * date.
   */
  #needsRewrite = true
  /** The file's size after the last compaction. */
  #compactedBytes = 0

  constructor(file: RecordFile) {
    this.#file = file
    for (const bytes of file.first) this.#apply(decodeRecord(bytes) as QueueRecord)
    this.#needsRewrite = file.first.length === 0
    this.#compactedBytes = file.size
  }

  get device(): string {
    return this.#device
  }

  /** The caller that owns the replica and these writes. */
  get caller(): string | undefined {
    return this.#caller
  }

  /** Sets the owning caller, which is persisted with the queue's next change, or by {@link save}. */
  set caller(caller: string) {
    this.#caller = caller
    this.#needsRewrite = true
  }

  get known(): number {
    return this.#known
  }

  /** The last write that the cluster may have received. */
  get sentThrough(): number {
    return this.#sentThrough
  }

  /** The pending writes, oldest first. */
  get waiting(): readonly ReplicaWrite[] {
    return this.#waiting
  }

  /** Writes that were rejected or have an unknown outcome, and that the app has not dismissed. */
  get rejected(): readonly ReplicaWrite[] {
    return this.#decided.filter(isListed)
  }

  /** All retained writes. A retry comes after its earlier attempts. */
  get all(): readonly ReplicaWrite[] {
    return [...this.#decided, ...this.#waiting]
  }

  find(id: string): ReplicaWrite | undefined {
    this.#byId ??= new Map(this.all.map((write) => [write.id, write]))
    return this.#byId.get(id)
  }

  /** The write's outcome, or undefined while the write is pending. */
  outcomeOf({ id, timeMs }: Pick<ReplicaWrite, 'id' | 'timeMs'>): WriteOutcome | undefined {
    const write = this.find(id)
    if (write !== undefined) return write.outcome
    if (this.#doneAfterMs !== undefined && timeMs > this.#doneAfterMs) return { kind: 'done' }
    return { kind: 'unknown', message: 'the local replica no longer has this write' }
  }

  /** Throws `REPLICA_QUEUE_FULL` if there is no room for another write. */
  checkRoom(): void {
    const kept = [...this.#waiting, ...this.rejected]
    const bytes = kept.reduce((sum, write) => sum + write.bytes, 0)
    if (kept.length < QUEUE_LIMITS.writesMax && bytes < QUEUE_LIMITS.waitingBytesMax) return
    const message = `${kept.length} writes are pending or rejected; reconnect, or dismiss the rejected ones`
    throw new DebrosError('REPLICA_QUEUE_FULL', message, { retryable: true })
  }

  /** Builds the next write's seed from 16 random bytes, overwriting the first few with a timestamp that never decreases. */
  seedFor(timeMs: number, random: Uint8Array): Uint8Array {
    const time = Math.floor(Math.max(timeMs, this.#latestMs)).toString(16)
    random.set(hexToBytes(time.padStart(2 * MARK_TIME_BYTES, '0')))
    return random
  }

  /**
   * Adds a pending write. `stored` rejects if the write cannot be persisted; the caller must then call {@link
   * takeBack}.
   */
  add(
    write: Pick<ReplicaWrite, 'id' | 'timeMs' | 'seed' | 'statements' | 'effects' | 'attempts'>,
    replaces?: string,
  ): {
    readonly write: ReplicaWrite
    readonly stored: Promise<void>
  } {
    this.#doneAfterMs ??= write.timeMs - 1
    const bytes = encodeRecord([write.statements, write.effects]).length
    const queued = { ...write, number: this.#next, bytes }
    return { write: queued, stored: this.#change({ type: 'write', write: queued, replaces }) }
  }

  /** Removes a write that could not be stored, and lists the write that it replaced again. */
  takeBack(id: string, replaced?: ReplicaWrite): void {
    this.#markFollowers(this.#waiting.filter((write) => write.id === id))
    this.#waiting = this.#waiting.filter((write) => write.id !== id)
    if (replaced !== undefined) {
      const at = this.#decided.findIndex((write) => write.id === replaced.id)
      if (at < 0) this.#decided.unshift(replaced)
      else this.#decided[at] = replaced
    }
    this.#byId = undefined
    this.#needsRewrite = true
  }

  /**
   * Persists the queue, with the writes up to `through` marked as sent. Call this before sending them. Otherwise, after
   * a crash, a sent write could look unsent, and a locally rejected write, whose number the cluster has skipped, could
   * look applied.
   */
  async sending(through: number): Promise<void> {
    if (through > this.#sentThrough) await this.#change({ type: 'sent', through })
    else await this.save()
  }

  /** Records that the cluster has definitely received no write after this number. */
  notSent(after: number): void {
    this.#sentThrough = Math.min(this.#sentThrough, after)
    this.#needsRewrite = true
  }

  /**
   * Rejects a pending write that the cluster has not applied. Also rejects later writes that depend on rows it
   * inserted, because the cluster may have different rows under those keys. The next write that is sent skips the
   * rejected numbers.
   */
  reject(number: number, outcome: WriteOutcome): void {
    const lost = new Set<string>()
    const rejected: ReplicaWrite[] = []
    this.#waiting = this.#waiting.filter((write) => {
      const needsLost = write.effects?.segments
        ?.flat()
        .some(({ needs }) => needs?.some((tag) => lost.has(tag)))
      if (write.number !== number && !needsLost) return true
      lost.add(tagOf(write.seed))
      rejected.push({ ...write, outcome: write.number === number ? outcome : DEPENDENT })
      return false
    })
    this.#markFollowers(rejected)
    this.#remember(rejected.map((write) => ({ ...write, number: 0 })))
    this.#needsRewrite = true
  }

  /** Marks the pending writes after the first unapplied one, or after a given number. See `removed-rows.ts`. */
  #markFollowers(
    unapplied: readonly ReplicaWrite[],
    after = unapplied[0]?.number,
    doubtful: readonly Pick<ReplicaWrite, 'statements' | 'effects'>[] = [],
  ): void {
    if (after === undefined) return
    const lost = new Set(unapplied.map(({ seed }) => tagOf(seed)))
    const missed = missedBy([...unapplied, ...doubtful])
    this.#waiting = this.#waiting.map((write) => {
      const { number, effects } = write
      if (number <= after || effects?.removed === undefined) return write
      const removed = withoutLost(effects.removed, lost)
      const relevant = isWithin(removed, {}) ? missed.filter(isSource) : missed
      const missedColumns = mergeColumns(effects.missedColumns ?? [], relevant)
      const isMarked = effects.followsRejected && areEqual(missedColumns, effects.missedColumns ?? [])
      if (isMarked && removed === effects.removed) return write
      this.#needsRewrite = true
      const first = removed !== effects.removed && { firstRemoved: write.firstRemoved ?? effects.removed }
      return { ...write, ...first, effects: { ...effects, removed, missedColumns, followsRejected: true } }
    })
    this.#byId = undefined
  }

  /**
   * Whether the last write that the cluster applied or rejected came from this queue. A clone of this replica could
   * have sent a different write with the same sequence number.
   */
  isOwn({ last, mark }: DeviceState): boolean {
    const own = this.#waiting.find(({ number }) => number === last)
    return own === undefined || mark === '' || mark === bytesToHex(own.seed.subarray(0, mark.length / 2))
  }

  /**
   * The number of the last pending write that may already have reached the cluster through a clone of this replica. It
   * is inferred from the number and timestamp of the cluster's last recorded write.
   */
  sharedThrough(device: DeviceState): number {
    const markMs = Number.parseInt(device.mark.slice(0, 2 * MARK_TIME_BYTES), 16)
    const later = this.#waiting.find(({ timeMs }) => timeMs > markMs)?.number ?? Number.POSITIVE_INFINITY
    return Math.min(later - 1, this.isOwn(device) ? device.last : device.last - 1)
  }

  /**
   * Removes the writes that the cluster has applied or rejected from the pending list. {@link settle} persists their
   * outcomes.
   */
  decide({ last, refused, counts = [] }: DeviceState): void {
    const outcomes = new Map<number, WriteOutcome>()
    for (const one of counts) outcomes.set(one.number, { kind: 'done', counts: one.counts })
    for (const { number, code, message, extendedCode, reason } of refused) {
      const details = { extendedCode, reason: reason as SqlReason, keptChanges: false }
      const codes = extendedCode === undefined ? {} : sqlCodesFor(code, message, details)
      if (number <= last) outcomes.set(number, { kind: 'refused', code, message, ...codes })
    }
    // Correct stale `done` outcomes. After a cluster restore, an applied write is resent, and may be rejected this
    // time. If the device crashes before storing that rejection, the write still shows `done`.
    this.#decided = this.#decided.map((write) => {
      const outcome = outcomes.get(write.number)
      if (write.outcome?.kind !== 'done' || outcome?.kind !== 'refused') return write
      this.#needsRewrite = true
      this.#markFollowers([write])
      return { ...write, outcome }
    })
    if (refused.length > 0)
      this.#markFollowers(this.#waiting.filter(({ number }) => outcomes.get(number)?.kind === 'refused'))
    if (counts.length > 0) {
      // The cluster remembers these too, but neither for a retry nor under a new id.
      const partial = this.#waiting.filter((write) => isPartialUpdate(write, outcomes.get(write.number)))
      this.#markFollowers([], partial[0]?.number, partial)
    }
    const decided = this.#take(last)
    this.#remember(decided.map((write) => ({ ...write, outcome: outcomes.get(write.number) ?? done(write) })))
  }

  /** Removes the pending writes up to this number, and returns them. */
  #take(through: number): readonly ReplicaWrite[] {
    const count = this.#waiting.findIndex(({ number }) => number > through)
    return this.#waiting.splice(0, count < 0 ? this.#waiting.length : count)
  }

  /** Persists the outcomes up to this number. The confirmed state that reflects them must already be durable. */
  async settle(through: number): Promise<void> {
    if (through <= this.#known) return
    const others = this.#decided
      .filter(({ number }) => number > this.#known && number <= through)
      .flatMap(({ id, outcome, isDismissed = false }) => (outcome ? [{ id, outcome, isDismissed }] : []))
    await this.#change({ type: 'decided', through, others })
  }

  /** Dismisses rejected writes. */
  async seen(ids: readonly string[]): Promise<void> {
    await this.#change({ type: 'seen', ids })
  }

  /** Handles a cluster restore that undid all writes after number `last`: requeues those that the queue still holds. */
  rewind(last: number, timeMs: number): void {
    const lost = this.#decided.filter(({ number, outcome }) => number > last && outcome?.kind === 'done')
    const isLost = new Set(lost)
    // Rejected writes after `last` are not resent, so clear their numbers. Otherwise they would wait forever for the
    // cluster to report an outcome for those numbers.
    this.#decided = this.#decided
      .filter((write) => !isLost.has(write))
      .map((write) => (write.number > last ? { ...write, number: 0 } : write))
    this.#waiting = [...lost.map(withClusterCounts).map(withoutOutcome), ...this.#waiting]
    // Writes that were made on confirmed rows now follow pending ones, which the cluster may reject.
    this.#waiting = this.#waiting.map((write, i) =>
      i > 0 && write.effects?.removed
        ? { ...write, effects: { ...write.effects, followsPending: true } }
        : write,
    )
    if (this.#forgotten > last) {
      this.#markFollowers([], 0, [{ statements: [] }])
      const message = `a restore undid up to ${this.#forgotten - last} older writes, which this device no longer has`
      const outcome = { kind: 'refused', code: 'WRITE_UNDONE', message } as const
      const nothing = { number: 0, seed: new Uint8Array(0), statements: [], bytes: 0 }
      this.#remember([{ ...nothing, id: crypto.randomUUID(), timeMs, outcome }])
      this.#forgotten = last
    }
    this.#byId = undefined
    this.#known = Math.min(this.#known, last)
    this.#needsRewrite = true
  }

  /**
   * Switches to a new sync client id. Unsent writes stay pending under the new id. Sent writes, all writes up to
   * `through`, and applied writes made after `doubtsAfterMs` get the outcome `unknown`.
   */
  renew(message: string, { through = 0, doubtsAfterMs = Number.POSITIVE_INFINITY } = {}): void {
    const outcome = { kind: 'unknown', message } as const
    const unknown = this.#take(Math.max(through, this.#sentThrough))
    const isDoubtful = (write: ReplicaWrite): boolean =>
      write.outcome?.kind === 'done' && write.timeMs > doubtsAfterMs
    // Under the new id, the cluster no longer knows whether earlier writes were applied in full.
    if (unknown.length > 0 || this.#decided.some(isDoubtful) || this.#waiting[0]?.effects?.followsPending)
      this.#markFollowers(unknown, 0, this.#decided.filter(isDoubtful))
    this.#device = newDevice()
    this.#known = 0
    this.#sentThrough = 0
    this.#forgotten = 0
    this.#waiting = this.#waiting.map((write, i) => ({ ...write, number: REGISTRATION + 1 + i }))
    this.#next = REGISTRATION + 1 + this.#waiting.length
    this.#decided = this.#decided.map((write) => ({
      ...write,
      number: 0,
      ...(isDoubtful(write) && { outcome }),
    }))
    this.#remember(unknown.map((write) => ({ ...write, number: 0, outcome })))
    this.#needsRewrite = true
  }

  /** Resolves when everything is durable. */
  async save(): Promise<void> {
    if (this.#needsRewrite || this.#unwritten.length > 0) await this.#change({ type: 'seen', ids: [] })
  }

  #apply(record: QueueRecord): void {
    switch (record.type) {
      case 'device':
        this.#device = record.device
        this.#caller = record.caller
        this.#next = record.next
        this.#known = record.known
        this.#sentThrough = record.sent
        this.#forgotten = record.forgotten ?? 0
        return
      case 'write': {
        const { write, replaces } = record
        if (replaces !== undefined) this.#apply({ type: 'seen', ids: [replaces] })
        if (this.find(write.id) !== undefined) return // already in the compacted records
        this.#byId?.set(write.id, write)
        if (write.outcome === undefined) this.#waiting.push(write)
        else this.#decided.push(write)
        this.#next = Math.max(this.#next, write.number + 1)
        this.#latestMs = Math.max(this.#latestMs, write.timeMs)
        return
      }
      case 'sent':
        this.#sentThrough = Math.max(this.#sentThrough, record.through)
        return
      case 'decided': {
        this.#known = Math.max(this.#known, record.through)
        const others = new Map(record.others.map((one) => [one.id, one]))
        const decided = this.#take(record.through)
        this.#remember(decided.map((write) => ({ ...write, outcome: done(write), ...others.get(write.id) })))
        return
      }
      case 'seen': {
        const ids = new Set(record.ids)
        this.#byId = undefined
        this.#decided = this.#decided.map((write) =>
          isListed(write) && ids.has(write.id) ? { ...write, isDismissed: true } : write,
        )
        return
      }
    }
  }

  /**
   * Adds applied or rejected writes to the history, and evicts the oldest. Never evicts a rejection that the app has
   * not dismissed, or a write whose outcome is not yet durable, since a crash would then lose it.
   */
  #remember(writes: readonly ReplicaWrite[]): void {
    this.#decided.push(...writes)
    this.#byId = undefined
    const settled = this.#decided.filter((write) => write.number <= this.#known && !isListed(write))
    let bytes = 0
    const tooLarge = settled.findLastIndex((write) => {
      bytes += write.bytes
      return bytes > QUEUE_LIMITS.doneBytesMax
    })
    const forgotten = new Set(settled.slice(0, Math.max(tooLarge + 1, settled.length - QUEUE_LIMITS.doneMax)))
    for (const { number, outcome, timeMs } of forgotten) {
      if (outcome?.kind === 'done') this.#forgotten = Math.max(this.#forgotten, number)
      else if (this.#doneAfterMs !== undefined) this.#doneAfterMs = Math.max(this.#doneAfterMs, timeMs)
    }
    if (forgotten.size > 0) this.#decided = this.#decided.filter((write) => !forgotten.has(write))
  }

  /** Applies a change immediately. Resolves when it is durable. */
  async #change(record: QueueRecord): Promise<void> {
    this.#apply(record)
    const stored = Promise.withResolvers<void>()
    this.#unwritten.push({ ...stored, record })
    if (!this.#isWriting) void this.#write()
    await stored.promise
  }

  /** Writes the accumulated changes in one batch. */
  async #write(): Promise<void> {
    this.#isWriting = true
    await Promise.resolve() // batches the changes of this tick
    while (this.#unwritten.length > 0) {
      const taken = this.#unwritten.splice(0)
      const isGrown = this.#file.size > 2 * this.#compactedBytes + GROWTH_BYTES_MIN
      try {
        if (this.#needsRewrite || isGrown) {
          this.#needsRewrite = false
          await this.#file.replace(this.#records())
          this.#compactedBytes = this.#file.size
        } else {
          this.#file.append(taken.map(({ record }) => encodeRecord(record)))
          await this.#file.flush()
        }
        for (const { resolve } of taken) resolve()
      } catch (error) {
        this.#needsRewrite = true
        // Also fail the changes queued behind this batch. Otherwise they could cause a write that is about to be rolled
        // back to be persisted and sent.
        for (const { reject } of [...taken, ...this.#unwritten.splice(0)]) reject(error)
      }
    }
    this.#isWriting = false
  }

  /** Serializes the queue as log records. Only outcomes that {@link settle} has recorded are included. */
  #records(): Uint8Array[] {
    const device = {
      type: 'device',
      device: this.#device,
      next: this.#next,
      known: this.#known,
      sent: this.#sentThrough,
      forgotten: this.#forgotten,
      ...(this.#caller !== undefined && { caller: this.#caller }),
    } as const
    const decided = this.#decided.map((write) =>
      write.number <= this.#known ? write : withoutOutcome(write),
    )
    const writes = [...decided, ...this.#waiting].map((write) => ({ type: 'write', write }) as const)
    return [device, ...writes].map(encodeRecord)
  }
}

/** Whether the cluster applied an update or a copy to fewer rows than the device did. */
export function isPartialUpdate(write: ReplicaWrite, outcome = write.outcome): boolean {
  const counts = (outcome?.kind === 'done' && outcome.counts) || []
  return (
    counts.some((count, at) => count < (write.effects?.counts?.[at] ?? 0)) && missedBy([write]).length > 0
  )
}

/** Whether the write is among the rejected writes that the app can show. */
function isListed({ outcome, isDismissed }: ReplicaWrite): boolean {
  return outcome?.kind !== 'done' && isDismissed !== true
}

/**
 * The default outcome of an applied write. It uses the local row counts, because the cluster only reports counts that
 * differ.
 */
function done({ effects }: ReplicaWrite): WriteOutcome {
  return { kind: 'done', ...(effects && { counts: effects.counts }) }
}

/**
 * Saves the cluster's row counts in the write's effects, before the write is requeued after a restore. If the write
 * then turns out to be still applied, the cluster will not report its counts again.
 */
function withClusterCounts(write: ReplicaWrite): ReplicaWrite {
  const { effects, outcome } = write
  const counts = outcome?.kind === 'done' ? outcome.counts : undefined
  return effects && counts ? { ...write, effects: { ...effects, counts } } : write
}

function withoutOutcome({ outcome: _, isDismissed: __, ...write }: ReplicaWrite): ReplicaWrite {
  return write
}

/** Generates a sync client id: 128 random bits in hex. */
function newDevice(): string {
  return bytesToHex(crypto.getRandomValues(new Uint8Array(16)))
}
