/** Wraps the Raft driver in promises for the services. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { CallOptions } from '../api/index.ts'
import { type CallLimits, TIMER_MS_MAX, toError, withinLimits } from '../base/index.ts'
import type {
  Applied,
  ClusterConfig,
  ConfigChange,
  Member,
  NodeId,
  RaftDriver,
  RaftStatus,
  ReadScope,
  SnapshotMeta,
  Successors,
  WriteScope,
} from '../raft/index.ts'
import { DEFAULT_TIMEOUT_MS } from './defaults.ts'

const POLL_MS = 10

/** Called when this node is about to transfer leadership. */
interface HandoverHooks {
  /** Completes before leadership is transferred. */
  readonly prepare: () => Promise<void>
  readonly failed: () => void
}

export class Consensus {
  readonly #driver: RaftDriver
  readonly #handover: HandoverHooks | undefined
  /** The running {@link holdFor} task, if any. Other proposals and read index requests are queued until it finishes. */
  #hold: object | undefined
  #wasLeader: boolean | undefined
  readonly #held = new Set<() => void>()

  constructor(driver: RaftDriver, handover?: HandoverHooks) {
    this.#driver = driver
    this.#handover = handover
  }

  get status(): RaftStatus {
    return this.#driver.status()
  }

  get isLeader(): boolean {
    return this.#driver.role === 'leader'
  }

  get isStateLost(): boolean {
    return this.#driver.isStateLost
  }

  /**
   * On the leader, whether the member has responded within the last one to two election timeouts. Always true for this
   * node itself.
   */
  hears(id: NodeId): boolean {
    const { id: self, progress } = this.#driver.status()
    return id === self || progress.get(id)?.heardLately === true
  }

  /** The highest index that this node knows to be committed. */
  get commitIndex(): number {
    return this.#driver.commitIndex
  }

  /** The term of the last committed entry. After a read index, that is the leader's term. */
  get commitTerm(): number | undefined {
    return this.#driver.termAt(this.#driver.commitIndex)
  }

  /** The term of the last applied entry; 0 if there is none. */
  get appliedTerm(): number {
    const { applied, snapshot } = this.#driver.status()
    return this.#driver.termAt(applied) ?? (snapshot?.index === applied ? snapshot.term : 0)
  }

  /**
   * Waits until this node has applied an entry of the current term, which shows that a leader is active. On timeout,
   * resolves anyway.
   */
  async untilTermApplied(timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs
    while (this.appliedTerm < this.status.term && performance.now() < deadlineMs) await sleep(POLL_MS)
  }

  /** Whether this node has stopped being a member and is waiting to become one again; see {@link RaftDriver.retire}. */
  get retired(): boolean {
    return this.#driver.retired
  }

  get leaderId(): NodeId | undefined {
    return this.#driver.leader
  }

  /** The current leader, including its address. Undefined if this node knows no leader. */
  get leader(): Member | undefined {
    const { leader, config } = this.#driver
    return config.members.find(({ id }) => id === leader)
  }

  get config(): ClusterConfig {
    return this.#driver.config
  }

  /**
   * Runs `first`, and meanwhile holds all other proposals and read index requests in a FIFO queue. `first` gets a
   * `Consensus` whose calls bypass the queue. A later `holdFor` replaces the current hold.
   *
   * After the first use, call this on every role change. Otherwise a node that becomes the leader would queue its calls
   * indefinitely, waiting for the next `holdFor`.
   */
  async holdFor(first: (consensus: Consensus) => Promise<void>): Promise<void> {
    this.#wasLeader = this.isLeader
    this.#hold = first
    await first(new Consensus(this.#driver)).finally(() => {
      if (this.#hold !== first) return
      this.#hold = undefined
      for (const call of this.#held) if (this.#held.delete(call)) call()
    })
  }

  readonly #inTurn: typeof withinLimits = (limits, outcome, start) => {
    // A node that has just become the leader must already queue calls. `holdFor` has not run yet, because the driver
    // reports role changes slightly late.
    const isHoldDue = this.#wasLeader === false && this.isLeader
    if ((this.#hold === undefined && !isHoldDue) || this.#driver.isStuck)
      return withinLimits(limits, outcome, start)
    let call = (): void => {}
    const waiting: typeof start = (done) => {
      call = () => start(done)
      this.#held.add(call)
    }
    return withinLimits(limits, outcome, waiting).finally(() => this.#held.delete(call))
  }

  /**
   * Proposes a log entry, and resolves once it is applied. Rejects as {@link RaftDriver.propose} does, or with
   * `CALL_TIMEOUT` or the signal's reason. In the last two cases the outcome is unknown. `check` runs in the same tick as
   * the append, and prevents it by throwing.
   */
  propose(data: Uint8Array, limits: CallLimits, check?: () => void): Promise<Applied> {
    return this.#inTurn(limits, 'unknown', (resolve) => {
      try {
        check?.()
      } catch (error) {
        return resolve(toError(error), undefined as never)
      }
      this.#driver.propose(data, resolve)
    })
  }

  changeMembership(changes: readonly ConfigChange[], limits: CallLimits): Promise<Applied> {
    return withinLimits(limits, 'unknown', (resolve) => this.#driver.changeMembership(changes, resolve))
  }

  /**
   * Resolves with the read index once local reads see everything committed before the call. With a `scope`, the
   * guarantee covers only reads in that scope, and the index itself may not be applied yet.
   */
  readIndex(limits: CallLimits, scope?: ReadScope): Promise<number> {
    return this.#inTurn(limits, 'not-applied', (resolve) => this.#driver.readIndex(resolve, scope))
  }

  /** Whether the state machine has recovered from a restart or a received snapshot. See {@link RaftDriver.resumed}. */
  get resumed(): boolean {
    return this.#driver.resumed
  }

  /** Whether the state machine can be read immediately. See {@link RaftDriver.readable}. */
  get readable(): boolean {
    return this.#driver.readable
  }

  /** Waits until the state machine is {@link readable}. With a `scope`, waits only for entries that affect that scope. */
  resume(limits: CallLimits, scope?: ReadScope): Promise<number> {
    return withinLimits(limits, 'not-applied', (resolve) => this.#driver.resume(resolve, scope))
  }

  /** Whether this node leads, and has applied everything that earlier leaders had committed. */
  get inherited(): boolean {
    return this.#driver.inherited
  }

  /** Time left on the leader lease for `weak` reads. See {@link RaftDriver.leaseMs}. */
  get leaseMs(): number {
    return this.#driver.leaseMs
  }

  /** Whether all log entries that can change the cluster's settings are applied. See {@link RaftDriver.settingsApplied}. */
  get settingsApplied(): boolean {
    return this.#driver.settingsApplied
  }

  /** See {@link RaftDriver.lastUnapplied}. */
  lastUnapplied(through: number, matches: (scope: WriteScope) => boolean): number {
    return this.#driver.lastUnapplied(through, matches)
  }

  /** See {@link RaftDriver.previousConfig}. */
  get previousConfig(): ClusterConfig | undefined {
    return this.#driver.previousConfig
  }

  /** Whether {@link config} is committed; until then it may still be rolled back. */
  get configCommitted(): boolean {
    return this.#driver.configCommitted
  }

  /**
   * Takes a snapshot. Resolves with false if the last one already covers everything applied. See {@link
   * RaftDriver.takeSnapshot}.
   */
  takeSnapshot(trailingEntries: number | undefined, limits: CallLimits): Promise<boolean> {
    return withinLimits(limits, 'unknown', (resolve) => this.#driver.takeSnapshot(trailingEntries, resolve))
  }

  /** Whether a lagging member's catch-up depends on this leader. See {@link RaftDriver.servesCatchUp}. */
  get servesCatchUp(): boolean {
    return this.#driver.servesCatchUp
  }

  get snapshotsInUse(): readonly SnapshotMeta[] {
    return this.#driver.snapshotsInUse
  }

  /** Resolves once this node no longer leads. Rejects with `RAFT_TRANSFER_FAILED`, or on timeout or abort. */
  async transferLeadership(to: Successors, limits: CallLimits): Promise<void> {
    await this.#handover?.prepare()
    try {
      await withinLimits<void>(limits, 'unknown', (resolve) => this.#driver.transferLeadership(to, resolve))
    } catch (error) {
      this.#handover?.failed()
      throw error
    }
  }
}

export { type CallLimits, callAborted, callTimeout } from '../base/index.ts'

export function limitsOf({ timeoutMs = DEFAULT_TIMEOUT_MS, signal }: CallOptions): CallLimits {
  return { timeoutMs: Math.min(timeoutMs, TIMER_MS_MAX), signal }
}
