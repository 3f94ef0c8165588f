/**
 * Feeds committed entries to the state machine, one batch at a time, and takes or installs snapshots between batches.
 * Reports applied entries in order.
 */
import { assert } from '../base/index.ts'
import { entryBytes } from './core/log.ts'
import type { Entry, SnapshotMeta } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { Clock, StateMachine, StateSnapshot } from './types.ts'

interface ApplierInit {
  readonly entriesMax: number
  readonly bytesMax: number
  /** Called after a batch is applied, with one result per entry. */
  readonly onApplied: (entries: readonly Entry[], results: readonly unknown[]) => void
  /** Called after the state machine has restored a snapshot received from the leader. */
  readonly onInstalled: (snapshot: SnapshotMeta) => void
  /** Called when the state machine fails. Nothing more is applied unless a snapshot replaces the state. */
  readonly onFailed: (error: Error) => void
}

type SnapshotTaken = (error: Error | undefined, state: StateSnapshot) => void

interface SnapshotRequest {
  readonly isForAll: boolean
  readonly done: SnapshotTaken
}

export class Applier {
  readonly #stateMachine: StateMachine
  readonly #init: ApplierInit
  #queue: Entry[] = []
  #queueBytes = 0
  #applying: readonly Entry[] = []
  /** Entries up to this index are applied as soon as possible. Later ones wait for {@link proceed}. */
  #dueIndex = 0
  #busy = false
  /** A received snapshot that must be durable, then restored, before anything else is applied. */
  #install: { readonly snapshot: SnapshotMeta; durable: boolean } | undefined
  #snapshot: SnapshotRequest | undefined
  #stopped = false
  /** Whether a batch has failed. Later entries must not be applied, so they stay in the log without being queued. */
  #failed = false
  /** An error to report once the state machine call in flight has ended. */
  #dueFailure: Error | undefined
  /** The index of the last committed entry that this applier knows of. */
  #lastAdded = 0
  #idle: (() => void) | undefined

  constructor(stateMachine: StateMachine, init: ApplierInit) {
    this.#stateMachine = stateMachine
    this.#init = init
  }

  /** Bytes of committed entries that have not been passed to the state machine yet. */
  get backlogBytes(): number {
    return this.#queueBytes
  }

  get backlogEntries(): number {
    return this.#queue.length
  }

  get installing(): boolean {
    return this.#install !== undefined
  }

  /** Queues committed entries. {@link proceed} starts to apply them. */
  add(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (!this.#failed) this.#queue.push(entry)
      this.#queueBytes += entryBytes(entry)
      this.#lastAdded = entry.index
    }
  }

  /** Returns the committed entry at `index` if it is queued or being applied. */
  unapplied(index: number): Entry | undefined {
    const among = (entries: readonly Entry[]) => entries[index - (entries[0]?.index ?? 0)]
    return among(this.#applying) ?? among(this.#queue)
  }

  get lastAdded(): number {
    return this.#lastAdded
  }

  /**
   * Marks the state as corrupt. If a state machine call is in flight, reports the error once that call ends. If that
   * call itself fails, its error is reported instead.
   */
  fail(error: Error): void {
    if (this.#failed || this.#stopped) return
    if (this.#busy) this.#dueFailure ??= error
    else this.#lost(error)
  }

  #lost(error: Error): void {
    this.#failed = true
    this.#dueFailure = undefined
    this.#queue = []
    this.#install = undefined
    const request = this.#snapshot
    this.#snapshot = undefined
    request?.done(error, undefined as never)
    this.#init.onFailed(error)
  }

  /** Restores a durable snapshot, and queues `entries`, the committed entries that follow it. */
  continueFrom(snapshot: SnapshotMeta, entries: readonly Entry[]): void {
    this.install(snapshot)
    this.add(entries)
    this.installDurable(snapshot)
  }

  /** The index of the last queued entry; 0 if there is none. */
  get lastIndex(): number {
    return this.#queue.at(-1)?.index ?? 0
  }

  /** Applies everything queued so far, one batch after the other. */
  proceed(): void {
    this.#dueIndex = this.lastIndex
    this.#next()
  }

  /** Discards all queued entries in favour of `snapshot`, which is restored once {@link installDurable} is called. */
  install(snapshot: SnapshotMeta): void {
    this.#queue = []
    this.#queueBytes = 0
    this.#failed = false
    this.#install = { snapshot, durable: false }
  }

  installDurable(snapshot: SnapshotMeta): void {
    if (this.#install?.snapshot !== snapshot) return
    this.#install.durable = true
    this.#next()
  }

  /** Takes a snapshot once any batch in flight has been applied. Only one snapshot request may be pending. */
  snapshot(isForAll: boolean, done: SnapshotTaken): void {
    assert(this.#snapshot === undefined, 'one snapshot at a time')
    this.#snapshot = { isForAll, done }
    this.#next()
  }

  /** Stops applying. Calls back once the state machine call in flight, if any, has finished. */
  stop(idle: () => void): void {
    this.#stopped = true
    if (this.#busy) this.#idle = idle
    else idle()
  }

  #next(): void {
    if (this.#busy || this.#stopped || this.#failed || this.#dueFailure !== undefined) return
    if (this.#install !== undefined) {
      if (this.#install.durable) this.#restore(this.#install.snapshot)
    } else if (this.#snapshot !== undefined) {
      this.#takeSnapshot(this.#snapshot)
    } else if (this.#queue[0] !== undefined && this.#queue[0].index <= this.#dueIndex) {
      this.#apply(this.#takeBatch())
    }
  }

  #takeBatch(): Entry[] {
    let count = 0
    let bytes = 0
    while (count < this.#queue.length && count < this.#init.entriesMax) {
      const size = entryBytes(this.#queue[count] as Entry)
      if (count > 0 && bytes + size > this.#init.bytesMax) break
      bytes += size
      count++
    }
    this.#queueBytes -= bytes
    return this.#queue.splice(0, count)
  }

  #apply(batch: Entry[]): void {
    this.#applying = batch
    this.#run<readonly unknown[]>(
      (done) => this.#stateMachine.apply(batch, done),
      (results) => {
        assert(results.length === batch.length, 'the state machine answers every entry')
        this.#applying = []
        this.#init.onApplied(batch, results)
      },
    )
  }

  #restore(snapshot: SnapshotMeta): void {
    this.#run<void>(
      (done) => this.#stateMachine.restore(snapshot, done),
      () => {
        this.#dueFailure = undefined // any pending failure concerned the state that was just replaced
        // A newer snapshot may have arrived meanwhile. It is restored next.
        if (this.#install?.snapshot === snapshot) this.#install = undefined
        this.#init.onInstalled(snapshot)
      },
    )
  }

  #takeSnapshot({ isForAll, done }: SnapshotRequest): void {
    this.#snapshot = undefined
    this.#run<StateSnapshot>(
      (finished) =>
        this.#stateMachine.snapshot(isForAll, (error, state) => {
          if (error !== undefined) done(error, state)
          finished(error, state)
        }),
      (state) => done(undefined, state),
    )
  }

  #run<T>(
    start: (done: (error: Error | undefined, value: T) => void) => void,
    then: (value: T) => void,
  ): void {
    this.#busy = true
    start((error, value) => {
      this.#busy = false
      if (error !== undefined) this.#lost(error)
      else if (!this.#stopped) then(value)
      if (this.#stopped) {
        this.#idle?.()
        this.#idle = undefined
      } else if (this.#dueFailure !== undefined) {
        this.#lost(this.#dueFailure)
      } else {
        this.#next()
      }
    })
  }
}

/** After a read, entries are applied without delay for this long, because more reads usually follow. */
const READER_MS = 1_000

/**
 * Delays applying entries on a follower, so that they form fewer, larger batches. Each batch wakes the state machine's
 * thread and competes with the next log write, which clients are waiting for. The delay would only hurt reads on this
 * follower, so it is disabled while the node is serving reads.
 */
export class ApplyDelay {
  readonly #clock: Clock
  readonly #applier: Applier
  readonly #settings: RaftSettings
  #readAt = Number.NEGATIVE_INFINITY
  #isWaiting = false
  #delayedIndex = 0

  constructor(clock: Clock, applier: Applier, settings: RaftSettings) {
    this.#clock = clock
    this.#applier = applier
    this.#settings = settings
  }

  /**
   * The index of the last entry whose apply was delayed. Local reads wait for this index, so the delay never makes them
   * staler.
   */
  get delayedIndex(): number {
    return this.#delayedIndex
  }

  /** Call this when somebody reads from this node. */
  read(): void {
    this.#readAt = this.#clock.now()
    if (this.#isWaiting) this.#applier.proceed()
  }

  /** Applies the committed entries. With `mayWait`, it may delay briefly to batch them. */
  proceed(mayWait: boolean): void {
    if (!mayWait || !this.#isWorthwhile) {
      this.#applier.proceed()
      return
    }
    this.#delayedIndex = this.#applier.lastIndex
    if (this.#isWaiting) return
    this.#isWaiting = true
    this.#clock.after(this.#settings.applyDelayMs, () => {
      this.#isWaiting = false
      this.#applier.proceed()
    })
  }

  get #isWorthwhile(): boolean {
    const { applyDelayMs, applyEntriesMax, applyBytesMax } = this.#settings
    const { backlogEntries, backlogBytes } = this.#applier
    const isPartialBatch =
      backlogEntries > 0 && backlogEntries < applyEntriesMax && backlogBytes < applyBytesMax
    return applyDelayMs > 0 && isPartialBatch && this.#clock.now() - this.#readAt >= READER_MS
  }
}
