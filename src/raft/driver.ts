/**
 * Turns the core's outputs into I/O. All inputs (messages, proposals, reads, ticks, completed I/O) go straight into the
 * core, and one deferred pass then handles its whole output. So inputs that arrive together are batched: one frame per
 * follower, one write, one round of reads. The pass delegates to log-persister.ts for the disk, and to applied-state.ts
 * for the state machine.
 *
 * The driver is deterministic if its ports are: it uses only callbacks, with no promises and no clock of its own.
 */
import { assert, DebrosError, errorMessage, toError } from '../base/index.ts'
import { AppliedState } from './applied-state.ts'
import { CatchUpLog } from './catch-up-log.ts'
import { ChangeReports } from './change-reports.ts'
import { type ConfigChange, EMPTY_CONFIG } from './core/config.ts'
import { RaftCore } from './core/core.ts'
import { entryBytes } from './core/log.ts'
import { RESENT_BYTES_MAX } from './core/progress.ts'
import type {
  ClusterConfig,
  Entry,
  Member,
  Message,
  NodeId,
  Ready,
  Role,
  SnapshotMeta,
} from './core/types.ts'
import { LeaderLease } from './leader-lease.ts'
import { LogPersister, loadLog } from './log-persister.ts'
import { Membership, PromotionLag, promoteLearner, type Retirement } from './membership.ts'
import {
  type Applied,
  leadershipLost,
  PendingProposals,
  ReadRequests,
  runLeadershipTransfer,
  type Successors,
  stoppedError,
  transferFailed,
} from './requests.ts'
import { ENTRIES_EXAMINED_MAX, type ReadScope, type WriteScope } from './scoped-reads.ts'
import { coreSettings } from './settings.ts'
import { SnapshotKeeper } from './snapshot-keeper.ts'
import { SnapshotRetention } from './snapshot-retention.ts'
import { SnapshotSends } from './snapshot-sends.ts'
import { StateShares } from './state-loss.ts'
import type { Callback, RaftDriverComponents, RaftDriverInit, RaftStatus, StoredLog, Timer } from './types.ts'

/**
 * The maximum number of unapplied entries that `settingsApplied` decodes. That check exists to save a read index round
 * trip, and with more entries it would be slower than the round trip.
 */
const EXAMINED_MAX = 256

export class RaftDriver {
  readonly #components: RaftDriverComponents
  readonly #init: RaftDriverInit
  readonly #state: AppliedState
  readonly #keeper: SnapshotKeeper
  readonly #retention: SnapshotRetention
  readonly #log: LogPersister
  readonly #catchUp: CatchUpLog | undefined
  readonly #sends: SnapshotSends
  readonly #shares: StateShares
  readonly #proposals = new PendingProposals()
  readonly #reads: ReadRequests
  readonly #lease: LeaderLease
  readonly #membership: Membership
  readonly #reports: ChangeReports
  #core: RaftCore | undefined
  #ticker: Timer | undefined
  #passDue = false
  #droppedLarge = false
  #stopped = false
  #steppingDown = false
  #lastContact: number | undefined
  #stopDone: (() => void) | undefined

  constructor(components: RaftDriverComponents, init: RaftDriverInit) {
    this.#components = components
    this.#init = init
    this.#membership = new Membership(components.transport, init.id, init.peerId)
    this.#reports = new ChangeReports(
      { ...components, membership: this.#membership, proposals: this.#proposals },
      init,
    )
    this.#reads = new ReadRequests(components.prng.nextUint32() * 2 ** 20)
    this.#lease = new LeaderLease(init.settings.electionTimeoutMs)
    this.#retention = new SnapshotRetention(components.snapshots)
    this.#keeper = new SnapshotKeeper(components, {
      id: init.id,
      settings: init.settings,
      onSaved: () => this.#wake(),
      onTaken: (snapshot) => {
        this.#retention.stored(snapshot)
        init.onSnapshot?.('taken', snapshot)
      },
    })
    this.#state = new AppliedState(components, init, {
      keeper: this.#keeper,
      retention: this.#retention,
      proposals: this.#proposals,
      reads: this.#reads,
      isStopped: () => this.#stopped,
      wake: () => this.#wake(),
      guard: (run) => this.#guard(run),
      fail: (error) => this.#fail(error),
    })
    const { catchUpStore: store } = components
    if (store !== undefined && init.settings.catchUpDiskBytes > 0) {
      this.#catchUp = new CatchUpLog(
        { ...components, store },
        { settings: init.settings, input: (run) => this.#input(run) },
      )
    }
    this.#log = new LogPersister(components, {
      keeper: this.#keeper,
      retention: this.#retention,
      onCompacting: (core, through) => this.#catchUp?.spill(core, through),
      onWritten: (write) => {
        if (write.snapshot !== undefined) this.#state.applier.installDurable(write.snapshot)
        this.#send(write.messages)
      },
      onStep: (error, proceed) => this.#stored(error, proceed),
    })
    this.#shares = new StateShares(components, this.#keeper, init.settings)
    this.#sends = new SnapshotSends(components, {
      settings: init.settings,
      begin: (to) => this.#core?.beginSnapshot(to),
      onUnreadable: (snapshot) => {
        this.#keeper.replace(snapshot)
        this.#wake()
      },
      onEnded: ({ to, term }, interrupted) =>
        this.#input((core) => {
          // Ignore the result of a transfer that began in an earlier term.
          if (core.term === term) core.snapshotEnded(to, interrupted)
        }),
    })
  }

  /** Loads the stored log, restores the state machine and starts participating in Raft. */
  start(done: Callback): void {
    loadLog(this.#components, this.#init.bootstrap, (error, stored) => {
      if (error !== undefined && stored === undefined) done(error)
      else this.#begin(stored, error, done)
    })
  }

  /**
   * Completes startup once the log is loaded. `lostBy` is the error, if any, that prevented restoring the state
   * machine.
   */
  #begin(stored: StoredLog | undefined, lostBy: Error | undefined, done: Callback): void {
    if (this.#stopped) {
      done(stoppedError('not-applied'))
      return
    }
    const core = new RaftCore({
      settings: coreSettings(this.#init.id, this.#init.peerId, this.#init.settings),
      prng: this.#components.prng,
      hardState: stored?.hardState,
      snapshot: stored?.snapshot,
      entries: stored?.entries ?? [],
      committed: this.#components.appliedNote?.left,
    })
    const fatal = lostBy && this.#state.loss.begin(lostBy, core.config)
    if (fatal !== undefined) {
      done(fatal)
      return
    }
    this.#core = core
    const committed = core.commitIndex
    // Schedule an early campaign. This is done after a bootstrap as well as after a restart.
    core.restarted()
    this.#state.begin(core, committed, stored?.snapshot, lostBy)
    this.#keeper.begin(core)
    this.#reports.look(core)
    const promotionLag = new PromotionLag(this.#init.settings)
    this.#ticker = this.#components.clock.every(this.#init.settings.tickMs, () => {
      if (this.#membership.retired !== undefined) return
      this.#input((core) => {
        this.#lease.tick(core, this.#components.clock.now())
        core.tick()
        this.#stepDownIfLost(core)
        promoteLearner(core, promotionLag.next(core))
      })
    })
    if (core.hasReady()) this.#wake()
    done(undefined)
  }

  /** A leader that has lost its state cannot serve requests, so it transfers leadership. */
  #stepDownIfLost(core: RaftCore): void {
    if (!this.#state.loss.isLost || core.role !== 'leader' || this.#steppingDown) return
    this.#steppingDown = true
    this.transferLeadership(undefined, () => {
      this.#steppingDown = false
    })
  }

  /** Feeds an input to the Raft core, and schedules a driver pass to process the core's output. */
  #input(run: (core: RaftCore) => void): void {
    const core = this.#core
    if (core === undefined || this.#stopped) return
    this.#guard(() => {
      run(core)
      this.#wake()
    })
  }

  /** Stops the whole node if `run` throws, because that indicates a broken invariant. */
  #guard(run: () => void): void {
    try {
      run()
    } catch (error) {
      this.#fail(toError(error))
    }
  }

  #wake(): void {
    if (this.#passDue || this.#stopped) return
    this.#passDue = true
    this.#components.clock.defer(() => {
      this.#passDue = false
      if (!this.#stopped) this.#guard(() => this.#pass())
    })
  }

  #pass(): void {
    const core = this.#core as RaftCore
    if (this.#reports.isNewLeader(core)) {
      // Report that this node has become leader before sending anything. Requests that were waiting for a leader are
      // then proposed in time to go out with the term's first entry. Otherwise they could not be sent until a follower
      // had persisted that entry.
      this.#reports.look(core)
      this.#wake()
      return
    }
    this.#reads.ask(core)
    while (core.hasReady()) this.#handle(core.ready())
    this.#reports.look(core)
    if (!this.#stopped) this.#log.next(core)
    // Apply only after starting the next log write: clients wait for that write, whereas applying benefits only this
    // node.
    this.#state.proceed(core)
    if (this.#stopped) return
    this.#retention.release(() => this.#keeper.inUse(core))
    this.#catchUp?.release(core)
    this.#catchUp?.serve(core)
  }

  #handle(ready: Ready): void {
    // First send the messages that do not depend on the local write, so that followers write in parallel with this
    // node.
    this.#send(ready.messages)
    const notWaiting = this.#log.add(ready)
    this.#send(notWaiting)
    this.#state.add(ready)
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type === 'append' && this.#components.stateMachine.hasUnsettled?.(message.entries)) continue
      if (message.type === 'snapshot') this.#sends.request(message.to)
      else this.#components.transport.send(this.#state.loss.withRequest(message, this.#core as RaftCore))
    }
  }

  #stored(error: Error | undefined, proceed: () => void): void {
    if (error !== undefined) {
      this.#fail(error)
    } else if (!this.#stopped) {
      this.#guard(() => {
        proceed()
        this.#wake()
      })
    }
    this.#finishStop()
  }

  /** Handles an already authenticated message from another member. */
  receive(message: Message): void {
    if (this.#membership.retired === 'deaf') return
    this.#input((core) => {
      if (this.#mustWait(message) || this.#membership.isStrangersVote(message, core.config)) return
      core.step(message)
      if (core.leader === message.from) this.#lastContact = this.#components.clock.now()
      if (core.leader !== undefined) this.#membership.called()
      if (message.type === 'snapshot') {
        this.#state.loss.received(message.snapshot)
        this.#retention.stored(message.snapshot)
      }
      if (message.type === 'heartbeat-response' && message.lacksStateAfter !== undefined) {
        this.#shares.asked(core, message.from, message.lacksStateAfter)
      }
    })
  }

  /** Call this when the state machine turns out to be corrupt while nothing is being applied. */
  stateDamaged(error: Error): void {
    // Before startup there is nothing to do: restoring the state will fail with the same error.
    if (this.#core !== undefined) this.#guard(() => this.#state.applier.fail(error))
  }

  /** Replaces a committed command in the log in memory. All members must do the same, and again after a restart. */
  replaceEntry(entry: Entry): void {
    this.#core?.replaceEntry(entry)
  }

  /** Call this when the node is no longer a member. It steps down and stops ticking, so that it never campaigns. */
  retire(how: Retirement): void {
    this.#input((core) => {
      if (this.#membership.retire(how, core.leader)) core.standDown()
    })
  }

  get retired(): boolean {
    return this.#membership.retired !== undefined
  }

  /**
   * Backpressure: whether to drop an append because this follower's apply backlog is too large. The leader resends it
   * later. After dropping a large batch, the follower drops empty appends too, because any response would make the
   * leader resend that batch immediately.
   */
  #mustWait(message: Message): boolean {
    if (message.type !== 'append') return false
    if (this.#state.applier.backlogBytes <= this.#init.settings.unappliedBytesMax) {
      this.#droppedLarge = false
      return false
    }
    const bytes = message.entries.reduce((sum, entry) => sum + entryBytes(entry), 0)
    this.#droppedLarge ||= bytes > RESENT_BYTES_MAX
    return message.entries.length > 0 || this.#droppedLarge
  }

  /**
   * Accepts a member list from another node, for use until our log has caught up. Without it, this node would reject a
   * leader that is missing from its outdated or empty configuration, and so could never catch up.
   */
  learnMembers(members: readonly Member[]): void {
    // A leader ignores the list, because a majority has just confirmed that its log is up to date.
    if (this.#core === undefined || this.#stopped || this.role === 'leader') return
    this.#membership.learn(members, this.#core.knownMembers)
  }

  /** Call this while bulk data from `id` is arriving on any protocol, which counts as a sign of life. */
  dataArriving(id: NodeId): void {
    if (this.#membership.retired !== 'deaf') this.#input((core) => core.dataArriving(id))
  }

  /** Call this when the connection to `id` was closed from the remote end. */
  connectionLost(id: NodeId): void {
    this.#input((core) => core.connectionLost(id))
  }

  /**
   * Proposes a command. Calls back with the state machine's result once it is applied here. Errors:
   * `RAFT_NOT_LEADER`, `RAFT_TRANSFERRING`, `RAFT_BUSY`, `RAFT_ENTRY_TOO_LARGE`, `RAFT_PROPOSAL_DROPPED`
   * (not-applied); `RAFT_LEADERSHIP_LOST`, `RAFT_STOPPED` (unknown).
   */
  propose(data: Uint8Array, done: Callback<Applied>): void {
    const { entryBytesMax, unappliedBytesMax } = this.#init.settings
    if (data.length > entryBytesMax) {
      const message = `the request takes ${data.length} bytes in the log; at most ${entryBytesMax} are allowed`
      this.#reject(new DebrosError('RAFT_ENTRY_TOO_LARGE', message), done)
    } else if (this.#state.applier.backlogBytes > unappliedBytesMax) {
      const message = 'too many writes are waiting to be applied; try again shortly'
      this.#reject(new DebrosError('RAFT_BUSY', message, { retryable: true }), done)
    } else if (this.#state.loss.isLost && this.role === 'leader') {
      const message = 'the leader has lost its state, and is handing over; try again'
      this.#reject(new DebrosError('RAFT_TRANSFERRING', message, { retryable: true }), done)
    } else {
      this.#propose((core) => core.propose(data), done)
    }
  }

  /**
   * Proposes a membership change, and calls back when its first log entry is applied (a joint change has two). Errors
   * as for {@link propose}.
   */
  changeMembership(changes: readonly ConfigChange[], done: Callback<Applied>): void {
    this.#propose((core) => core.proposeConfigChange(changes), done)
  }

  #propose(run: (core: RaftCore) => { index: number; term: number }, done: Callback<Applied>): void {
    if (this.#rejectIfDown(done)) return
    this.#guard(() => {
      try {
        const { index, term } = run(this.#core as RaftCore)
        this.#proposals.add(index, term, done)
        this.#wake()
      } catch (error) {
        if (!(error instanceof DebrosError)) throw error
        this.#reject(error, done)
      }
    })
  }

  #rejectIfDown<T>(done: Callback<T>): boolean {
    if (this.started && !this.isStuck) return false
    const stuck = 'a node is stuck before a log entry that it cannot apply; see "debros doctor"'
    const error = this.started ? new DebrosError('ENTRY_FAILED', stuck, { retryable: true }) : undefined
    this.#reject(error ?? stoppedError('not-applied'), done)
    return true
  }

  /** See `StateMachine.stuck`. Meanwhile, proposals, reads and snapshots fail with `ENTRY_FAILED` (not-applied). */
  get isStuck(): boolean {
    return this.#components.stateMachine.stuck !== undefined
  }

  /** Whether this node applies nothing until a snapshot has replaced its state. */
  get isStateLost(): boolean {
    return this.#state.loss.isLost
  }

  #reject<T>(error: Error, done: Callback<T>): void {
    this.#components.clock.defer(() => done(error, undefined as never))
  }

  /**
   * Confirms with a quorum that no newer leader has committed anything, then waits until all committed entries are
   * applied locally. A subsequent read is linearizable, on followers too. With a `scope`, only reads within that scope
   * are linearizable, and the returned index may not be applied yet.
   * Errors: `RAFT_NO_LEADER` (retryable), `RAFT_STOPPED`.
   */
  readIndex(done: Callback<number>, scope?: ReadScope): void {
    if (this.#rejectIfDown(done)) return
    this.#state.read(done, scope)
    this.#wake()
  }

  /** Call this when `Scopes.appliedIndex` has advanced in the middle of a batch. */
  machineAdvanced(): void {
    this.#guard(() => this.#reads.applied(this.#state.index))
  }

  /**
   * Whether the state machine can be read. False until it has replayed everything applied before the last restart, and
   * while a received snapshot is being installed.
   */
  get resumed(): boolean {
    return this.#core !== undefined && this.#state.resumed
  }

  /**
   * Whether the state machine can be read immediately: it is {@link resumed}, and has applied all entries that were
   * delayed for batching.
   */
  get readable(): boolean {
    return this.#core !== undefined && this.#state.readable
  }

  /** Calls back once {@link readable} is true. After a restart, that needs no other node. Errors: `RAFT_STOPPED`. */
  resume(done: Callback<number>, scope?: ReadScope): void {
    if (this.#rejectIfDown(done)) return
    this.#state.resume(done, scope)
  }

  /** Whether this node leads, and has applied everything that earlier leaders had committed. */
  get inherited(): boolean {
    const core = this.#core
    return core?.role === 'leader' && core.termAt(this.#state.index) === core.term
  }

  /** Time left on the leader lease, during which `weak` reads need no read index. Zero or less if there is no lease. */
  get leaseMs(): number {
    return this.inherited ? this.#lease.leftMs(this.#core as RaftCore, this.#components.clock.now()) : 0
  }

  /**
   * Whether the applied cluster settings are current, meaning that no unapplied log entry, committed or not, could
   * change them. False if unsure.
   */
  get settingsApplied(): boolean {
    const { scopes } = this.#components
    const { index } = this.#state
    if (scopes === undefined || !this.resumed || this.termAt(index) === undefined) return false
    const entries = (this.#core as RaftCore).entriesAfter(index)
    return entries.length <= EXAMINED_MAX && entries.every((entry) => scopes.of(entry) !== 'all')
  }

  /**
   * The index of the last unapplied entry up to `through`, committed or not, whose scope `matches`. 0 if there is none,
   * and `through` if unsure.
   */
  lastUnapplied(through: number, matches: (scope: WriteScope) => boolean): number {
    const { scopes } = this.#components
    const { index } = this.#state
    if (through <= index) return 0
    if (scopes === undefined || through - index > ENTRIES_EXAMINED_MAX || this.termAt(index) === undefined)
      return through
    const entries = (this.#core as RaftCore).entriesAfter(index)
    return entries.findLast((entry) => entry.index <= through && matches(scopes.of(entry)))?.index ?? 0
  }

  /** Transfers leadership. Calls back when this node no longer leads. Errors: `RAFT_TRANSFER_FAILED`. */
  transferLeadership(to: Successors, done: Callback): void {
    if (this.#core?.role !== 'leader' || this.#stopped) {
      this.#reject(transferFailed('this node is not the leader'), done)
      return
    }
    const { clock } = this.#components
    const transfer = {
      to,
      clock,
      settings: this.#init.settings,
      isStopped: () => this.#stopped,
      wake: () => this.#wake(),
    }
    this.#input((core) => runLeadershipTransfer(core, transfer, done))
  }

  /**
   * Snapshots everything applied, regardless of thresholds. Calls back once the snapshot is durable and the log is
   * compacted; the result is false if an earlier snapshot already covered everything.
   * Errors: `RAFT_STOPPED`, `RAFT_STORAGE_FAILED`, or any other error from writing the snapshot.
   *
   * `trailingEntries` is how many entries to retain before the snapshot, besides those that followers still need.
   * @default as configured
   */
  takeSnapshot(trailingEntries: number | undefined, done: Callback<boolean>): void {
    if (this.#rejectIfDown(done)) return
    this.#keeper.request({ trailingEntries, done })
    this.#wake()
  }

  /** Snapshots that are being sent to followers, or may be sent again. */
  get snapshotsInUse(): readonly SnapshotMeta[] {
    return this.#core === undefined ? [] : this.#keeper.inUse(this.#core)
  }

  /**
   * Whether a member needs a snapshot, or entries that only this leader retains. A leader change would restart its
   * catch-up.
   */
  get servesCatchUp(): boolean {
    const core = this.#core
    const snapshot = core?.status().snapshot
    if (core === undefined || snapshot === undefined) return false
    const { trailingEntries, trailingBytes, catchUpMs, electionTimeoutMs } = this.#init.settings
    const keptByAll = core.trailingStart(snapshot.index, trailingEntries, trailingBytes)
    return core.hasFollowerBefore(keptByAll, Math.ceil(catchUpMs / electionTimeoutMs))
  }

  /** Whether the files of the catch-up log may contain an entry up to `index`. */
  hasSpilled(index: number): boolean {
    return this.#catchUp?.holds(index) ?? false
  }

  status(): RaftStatus {
    const core = this.#core
    assert(core !== undefined, 'the driver has been started')
    const status = core.status()
    const contactMs =
      this.#lastContact === undefined ? undefined : this.#components.clock.now() - this.#lastContact
    return {
      ...status,
      backlogEntries: this.#state.applier.backlogEntries,
      catchUpLogBytes: this.#catchUp?.bytes ?? 0,
      pendingProposals: this.#proposals.size,
      lastContactMs: status.role === 'leader' ? 0 : contactMs,
      snapshotsTaken: this.#keeper.taken,
      snapshotsInstalled: this.#state.snapshotsInstalled,
    }
  }

  get role(): Role {
    return this.#core?.role ?? 'follower'
  }

  get leader(): NodeId | undefined {
    return this.#core?.leader
  }

  /** The highest index that this node knows to be committed. */
  get commitIndex(): number {
    return this.#core?.commitIndex ?? 0
  }

  /** The membership in force. Empty until the node has received one. */
  get config(): ClusterConfig {
    return this.#core?.config ?? EMPTY_CONFIG
  }

  /** The membership before {@link config}, unless it has been compacted. It is always committed. */
  get previousConfig(): ClusterConfig | undefined {
    return this.#core?.previousConfig
  }

  /** Whether the membership in force is committed. */
  get configCommitted(): boolean {
    return this.#core?.configCommitted ?? false
  }

  /** Whether a caller on this node waits for the entry's result. */
  awaits(entry: Entry): boolean {
    return this.#proposals.awaits(entry)
  }

  /** The term of the entry at `index`, for checkers; undefined if it is not in the log. */
  termAt(index: number): number | undefined {
    return this.#core?.termAt(index)
  }

  /** The snapshot at the beginning of the log, if there is one, and all later entries, committed or not. */
  log(): { readonly snapshot: SnapshotMeta | undefined; readonly entries: readonly Entry[] } {
    if (this.#core === undefined) throw stoppedError('not-applied')
    const { snapshot } = this.#core.status()
    return { snapshot, entries: this.#core.entriesAfter(snapshot?.index ?? 0) }
  }

  get started(): boolean {
    return this.#core !== undefined && !this.#stopped
  }

  /** Stops immediately. Calls back when the current write and apply are finished. */
  stop(done: () => void): void {
    this.#halt(stoppedError('unknown'))
    this.#stopDone = done
    this.#finishStop()
  }

  #fail(error: Error): void {
    if (this.#stopped) return
    this.#components.logger.error(
      { error: errorMessage(error) },
      'fatal error in Raft, its storage or the state machine; shutting down this node',
    )
    this.#halt(leadershipLost(error))
    this.#init.onFatal(error)
  }

  #halt(error: DebrosError): void {
    if (this.#stopped) return
    this.#stopped = true
    this.#ticker?.cancel()
    this.#sends.stop()
    this.#catchUp?.stop()
    this.#proposals.abandon(() => true, error)
    this.#reads.fail(stoppedError('not-applied'))
    this.#keeper.stop(stoppedError('unknown'))
  }

  #finishStop(): void {
    const done = this.#stopDone
    if (done === undefined || this.#log.busy) return
    this.#stopDone = undefined
    this.#state.applier.stop(done)
  }
}
