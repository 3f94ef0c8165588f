/**
 * The driver's side of the state machine. Tracks how far it has applied, completes the proposals and reads that wait
 * for it, takes and installs its snapshots, and replaces it if it is lost (see state-loss.ts).
 */
import { toError } from '../base/index.ts'
import { Applier, ApplyDelay } from './applier.ts'
import type { RaftCore } from './core/core.ts'
import type { Entry, Ready, SnapshotMeta } from './core/types.ts'
import { leadershipLost, noLeader, type PendingProposals, type ReadRequests } from './requests.ts'
import { type ReadScope, ScopedReads } from './scoped-reads.ts'
import type { SnapshotKeeper } from './snapshot-keeper.ts'
import type { SnapshotRetention } from './snapshot-retention.ts'
import { StateLoss } from './state-loss.ts'
import type { AppliedNote, Callback, RaftDriverComponents, RaftDriverInit, StateMachine } from './types.ts'

/** Sentinel applied index for a state machine that has lost its state. Unlike 0 (an empty state), it allows no reads. */
const NO_STATE = -1

/** The driver components needed to apply entries. */
interface DriverParts {
  readonly keeper: SnapshotKeeper
  readonly retention: SnapshotRetention
  readonly proposals: PendingProposals
  readonly reads: ReadRequests
  readonly isStopped: () => boolean
  /** Schedules a driver pass. */
  readonly wake: () => void
  /** Stops the node if `run` throws. */
  readonly guard: (run: () => void) => void
  readonly fail: (error: Error) => void
}

export class AppliedState {
  readonly applier: Applier
  readonly loss: StateLoss
  snapshotsInstalled = 0
  readonly #components: RaftDriverComponents
  readonly #init: RaftDriverInit
  readonly #driver: DriverParts
  readonly #delay: ApplyDelay
  readonly #scoped: ScopedReads | undefined
  /** The Raft core. Set by {@link begin}, before anything is applied. */
  #core!: RaftCore
  /** The state machine's applied index. It lags the Raft core's applied index while a snapshot is being installed. */
  #index = 0
  /** The index that the state machine must reach before it can be read. */
  #resumeIndex = 0

  constructor(components: RaftDriverComponents, init: RaftDriverInit, driver: DriverParts) {
    this.#components = components
    this.#init = init
    this.#driver = driver
    const { stateMachine, appliedNote: note, scopes } = components
    const machine = note ? notedMachine(stateMachine, note, () => this.#resumeIndex) : stateMachine
    this.applier = new Applier(machine, {
      entriesMax: init.settings.applyEntriesMax,
      bytesMax: init.settings.applyBytesMax,
      onApplied: (entries, results) => driver.guard(() => this.#applied(entries, results)),
      onInstalled: (snapshot) => driver.guard(() => this.#installed(snapshot)),
      onFailed: (error) => this.#failed(error),
    })
    this.loss = new StateLoss(components, init.id)
    this.#delay = new ApplyDelay(components.clock, this.applier, init.settings)
    const unapplied = (index: number) => this.applier.unapplied(index)
    const appliedIndex = () => (this.resumed ? this.#index : undefined)
    this.#scoped = scopes && new ScopedReads({ scopes, unapplied, appliedIndex })
  }

  /**
   * Initializes the applied state at startup. `committed` is the commit index. `lostBy` is the error, if any, that
   * prevented restoring `snapshot`.
   */
  begin(core: RaftCore, committed: number, snapshot?: SnapshotMeta, lostBy?: Error): void {
    this.#core = core
    this.#resumeIndex = committed
    if (snapshot !== undefined) {
      if (lostBy === undefined) this.#init.onSnapshot?.('restored', snapshot)
      // The previous process may have exited before deleting older snapshots.
      this.#driver.retention.retain(snapshot, [])
    }
    this.#index = snapshot?.index ?? 0
    if (lostBy !== undefined) this.applier.fail(lostBy)
  }

  get index(): number {
    return this.#index
  }

  get resumed(): boolean {
    return this.#index >= this.#resumeIndex
  }

  get readable(): boolean {
    return this.resumed && this.#index >= this.#delay.delayedIndex
  }

  /** Queues a linearizable read for the driver's next pass. */
  read(done: Callback<number>, scope?: ReadScope): void {
    this.#delay.read()
    this.#driver.reads.add(done, scope && this.#scoped?.shortcut(scope))
  }

  /** Calls back once {@link readable} is true, ignoring unapplied entries outside `scope`. */
  resume(done: Callback<number>, scope?: ReadScope): void {
    this.#delay.read()
    const index = Math.max(this.#resumeIndex, this.#delay.delayedIndex)
    this.#driver.reads.serve(index, this.#index, done, scope && this.#scoped?.shortcut(scope))
  }

  /** Takes the received snapshot, committed entries and confirmed reads from the core's output. */
  add(ready: Ready): void {
    const { proposals, reads } = this.#driver
    if (ready.snapshot !== undefined) {
      this.applier.install(ready.snapshot)
      const { index } = ready.snapshot
      this.#resumeIndex = index
      proposals.abandon((proposal) => proposal.index <= index, leadershipLost())
    }
    this.applier.add(ready.committed)
    // Recheck waiting reads. A follower may get a read index before the entries up to that index, and a scoped read
    // needs to see those entries to know whether it can be served early.
    if (ready.committed.length > 0) reads.applied(this.#index)
    for (const { id, index } of ready.reads) reads.confirmed(id, index, this.#index)
    for (const id of ready.readsAborted) reads.aborted(id, noLeader())
  }

  /** Call this at the end of a pass. Applies committed entries, then takes a snapshot or recovers if necessary. */
  proceed(core: RaftCore): void {
    this.#delay.proceed(core.role === 'follower' && this.resumed && this.#driver.proposals.size === 0)
    if (!this.loss.isLost) this.#takeSnapshotIfDue(core)
    else if (!this.applier.installing) this.#recover(core)
  }

  #applied(entries: readonly Entry[], results: readonly unknown[]): void {
    const { proposals, reads, wake } = this.#driver
    const last = (entries.at(-1) as Entry).index
    this.#index = last
    // The core's applied index is already higher if a snapshot newer than this batch has arrived.
    if (last > this.#core.appliedIndex) this.#core.applied(last)
    for (const [i, entry] of entries.entries()) proposals.applied(entry, results[i])
    reads.applied(last)
    wake()
  }

  #installed(snapshot: SnapshotMeta): void {
    const { keeper, reads, wake } = this.#driver
    this.snapshotsInstalled++
    this.loss.end()
    this.#index = snapshot.index
    this.#driver.retention.retain(snapshot, [])
    keeper.installed(snapshot)
    reads.applied(snapshot.index)
    this.#components.logger.info({ index: snapshot.index, term: snapshot.term }, 'snapshot installed')
    this.#init.onSnapshot?.('installed', snapshot)
    wake()
  }

  #takeSnapshotIfDue(core: RaftCore): void {
    if (this.applier.installing) return
    const { keeper, isStopped, guard } = this.#driver
    keeper.completeWithoutSnapshot(core)
    if (!keeper.due(core, this.#components.clock.now())) return
    keeper.began()
    this.applier.snapshot(keeper.isForAll, (error, state) => {
      if (error !== undefined) keeper.abandon()
      if (error !== undefined || isStopped()) return
      guard(() => {
        if (core.appliedIndex === this.#index) {
          keeper.save(core.snapshotMeta(this.#index), state)
        } else {
          // Discard our snapshot: one from the leader has superseded it, so its index is no longer in the log.
          state.release()
          keeper.abandon()
        }
      })
    })
  }

  #failed(error: Error): void {
    const { proposals, isStopped, wake, fail } = this.#driver
    if (isStopped()) return
    const fatal = this.loss.begin(error, this.#core.config)
    if (fatal !== undefined) {
      fail(fatal)
      return
    }
    this.#resumeIndex = Math.max(this.#resumeIndex, this.#core.appliedIndex)
    this.#index = NO_STATE
    proposals.abandon(() => true, leadershipLost(error))
    wake()
  }

  /** Recovers lost state from the leader's snapshot, if one has arrived. */
  #recover(core: RaftCore): void {
    const snapshot = this.loss.take(core, this.applier.lastAdded)
    if (snapshot === undefined) return
    if (snapshot.index > core.appliedIndex) core.applied(snapshot.index)
    const covered = core
      .entriesAfter(core.status().firstIndex - 1)
      .filter(({ index }) => index <= snapshot.index)
    const keepsNoEntries = this.#components.stateMachine.hasUnsettled?.(covered) ?? false
    const isAdopted = this.#driver.keeper.adopt(snapshot, { keepsNoEntries }, (error) => {
      const { index } = snapshot
      // A newer snapshot may have replaced the log meanwhile. It replaces the state, too.
      if (error !== undefined || core.status().snapshot?.index !== index) return
      this.#driver.proposals.abandon((proposal) => proposal.index <= index, leadershipLost())
      const entries = core.entriesAfter(index).filter((entry) => entry.index <= this.applier.lastAdded)
      this.applier.continueFrom(snapshot, entries)
    })
    if (!isAdopted) this.loss.received(snapshot) // another snapshot is being taken; retry afterwards
  }
}

/**
 * Wraps a state machine so that each batch's last index is persisted before the batch is applied and becomes visible.
 * Nothing is persisted while replaying up to `resumeIndex`, because the index recorded before the restart already
 * covers those entries.
 */
function notedMachine(machine: StateMachine, note: AppliedNote, resumeIndex: () => number): StateMachine {
  return {
    apply: (entries, done) => {
      const { index, term } = entries.at(-1) as Entry // a batch has at least one entry
      try {
        if (index > resumeIndex()) note.write({ index, term })
      } catch (error) {
        done(toError(error), [])
        return
      }
      machine.apply(entries, done)
    },
    snapshot: (isForAll, done) => machine.snapshot(isForAll, done),
    restore: (snapshot, done) => machine.restore(snapshot, done),
  }
}
