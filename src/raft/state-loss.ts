/**
 * Recovers a node whose log is intact but whose applied state is lost, because a database page or its last snapshot is
 * corrupt. The node gets a snapshot from the leader, and continues without a restart.
 *
 * Meanwhile it keeps voting and acknowledging entries. That is safe, because Raft relies only on the term, vote and
 * log, which have their own checksums on disk. The log is not compacted during recovery, because it must reach back to
 * the new snapshot. A leader transfers leadership, because it cannot serve requests.
 *
 * The leader's snapshot first becomes the base of the log, and then replaces the state. So after a crash, the node
 * starts from the old snapshot or the new one, or detects the loss again.
 */
import { DebrosError, errorMessage } from '../base/index.ts'
import type { RaftCore } from './core/core.ts'
import type { ClusterConfig, Message, NodeId, SnapshotMeta } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { SnapshotKeeper } from './snapshot-keeper.ts'
import { isUnreadable } from './snapshot-sends.ts'
import type { RaftDriverComponents } from './types.ts'

export class StateLoss {
  readonly #components: RaftDriverComponents
  readonly #id: NodeId
  #isLost = false
  /** The snapshot received for the recovery. */
  #received: SnapshotMeta | undefined
  /** Whether a received snapshot is replacing the state. */
  #isTaken = false

  constructor(components: RaftDriverComponents, id: NodeId) {
    this.#components = components
    this.#id = id
  }

  get isLost(): boolean {
    return this.#isLost
  }

  /** Starts recovery from state loss. Returns a fatal error instead if no other member can replace the state. */
  begin(error: Error, { voters }: ClusterConfig): Error | undefined {
    if (!this.#components.stateMachine.isReplaceable?.(error)) return error
    if (voters.every((voter) => voter === this.#id)) return withoutOthers(error)
    if (!this.#isLost) {
      this.#components.logger.error(
        { error: errorMessage(error) },
        'the applied state of this node is unusable, but its Raft log is intact; requesting a snapshot from the leader',
      )
    }
    this.#isLost = true
    this.#received = undefined
    this.#isTaken = false
    return undefined
  }

  /** Call this when the state is complete again. */
  end(): void {
    if (this.#isLost)
      this.#components.logger.info({}, 'recovered the state of this node from a snapshot sent by the leader')
    this.#isLost = false
    this.#received = undefined
    this.#isTaken = false
  }

  /** Piggybacks the request for a snapshot on a heartbeat response. */
  withRequest(message: Message, core: RaftCore): Message {
    if (!this.#isLost || message.type !== 'heartbeat-response') return message
    if (this.#received !== undefined || this.#isTaken) return message
    const { replaceableFrom = 0 } = this.#components.stateMachine
    return { ...message, lacksStateAfter: Math.max(core.status().snapshot?.index ?? 0, replaceableFrom) }
  }

  /** Call this when a snapshot from the leader has arrived and is durable. */
  received(snapshot: SnapshotMeta): void {
    if (this.#isLost && snapshot.index > (this.#received?.index ?? 0)) this.#received = snapshot
  }

  /**
   * Returns the snapshot to recover from, once all entries up to its index are committed locally. `through` is the
   * index of the last entry passed to the applier.
   */
  take(core: RaftCore, through: number): SnapshotMeta | undefined {
    const snapshot = this.#received
    const begin = core.status().snapshot
    if (snapshot === undefined || snapshot.index > Math.max(through, begin?.index ?? 0)) return undefined
    this.#received = undefined
    this.#isTaken =
      snapshot.index === begin?.index ||
      (snapshot.index > (begin?.index ?? 0) && core.termAt(snapshot.index) === snapshot.term)
    return this.#isTaken ? snapshot : undefined
  }
}

function withoutOthers(cause: Error): DebrosError {
  const message =
    `${errorMessage(cause)}. No other voter has its data. Move this data directory aside, start a new cluster, and restore ` +
    'a backup, or the archive of this node: debros restore --from OLD_DATA_DIRECTORY (docs/operating/recovery.md)'
  const code = cause instanceof DebrosError ? cause.code : 'RAFT_STORAGE_FAILED'
  return new DebrosError(code, message, { outcome: 'unknown', cause })
}

/**
 * The leader's side: sends snapshots to followers that have lost their state. The core would send them nothing,
 * because their logs are complete.
 */
export class StateShares {
  readonly #components: RaftDriverComponents
  readonly #keeper: SnapshotKeeper
  readonly #settings: RaftSettings

  constructor(components: RaftDriverComponents, keeper: SnapshotKeeper, settings: RaftSettings) {
    this.#components = components
    this.#keeper = keeper
    this.#settings = settings
  }

  /** Handles a follower's request for a snapshot at `after` or later. The follower retries until it has one. */
  asked(core: RaftCore, to: NodeId, after: number): void {
    const { shared } = this.#keeper
    if (core.role !== 'leader' || shared.has(to)) return
    const { clock, transport, logger } = this.#components
    const snapshot = this.#keeper.snapshotToSend(core, after)
    if (snapshot === undefined) return
    shared.set(to, snapshot)
    const message = { type: 'snapshot', from: core.status().id, to, term: core.term, snapshot } as const
    transport.sendSnapshot(message, (error) => {
      if (error !== undefined) {
        logger.warn(
          { to, index: snapshot.index, error: errorMessage(error) },
          'snapshot transfer failed; will retry',
        )
        if (isUnreadable(error)) this.#keeper.replace(snapshot)
      }
      clock.after(this.#settings.snapshotRetryMs, () => shared.delete(to))
    })
  }
}
