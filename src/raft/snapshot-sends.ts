/**
 * Carries out the snapshot transfers that the core wants: a few at a time, so that replication and the disk
 * do not starve, and again after a pause if one fails. The core does not see the difference: until it is told
 * that a transfer has ended, the follower is in the state `snapshot` and gets no entries, whether its
 * transfer is in progress, waiting, or has just failed.
 */
import { errorMessage, hasErrorCode } from '../base/index.ts'
import type { Message, NodeId, SnapshotMeta } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { RaftDriverComponents, Timer } from './types.ts'

type SnapshotMessage = Extract<Message, { type: 'snapshot' }>

export interface SnapshotSendsInit {
  readonly settings: Pick<RaftSettings, 'snapshotSendsMax' | 'snapshotRetryMs' | 'snapshotRetryMaxMs'>
  /** Called when it is the turn of `to`. Returns the snapshot to send now, or undefined if none is needed. */
  readonly begin: (to: NodeId) => SnapshotMessage | undefined
  /**
   * Called when a transfer has ended. If it failed, the core may ask for another one now. `interrupted`: the received
   * part is kept, so sending the same snapshot again would continue from there.
   */
  readonly onEnded: (message: SnapshotMessage, interrupted: boolean) => void
  /** Called when the snapshot is unreadable or local-only, so that a retry would fail, too. */
  readonly onUnreadable: (snapshot: SnapshotMeta) => void
}

/** Errors of reading a stored snapshot that are permanent. */
const UNREADABLE = ['RAFT_SNAPSHOT_DAMAGED', 'RAFT_SNAPSHOT_MISSING']
/** The snapshot is only for this node. Another one follows soon. */
const OWN = 'RAFT_SNAPSHOT_OWN'

export class SnapshotSends {
  readonly #components: RaftDriverComponents
  readonly #init: SnapshotSendsInit
  /** In the order of the requests. */
  readonly #waiting = new Set<NodeId>()
  readonly #running = new Set<NodeId>()
  /** Per follower: consecutive failures, and the timer that reports the last one to the core. */
  readonly #failed = new Map<NodeId, { readonly count: number; readonly report: Timer }>()
  #stopped = false

  constructor(components: RaftDriverComponents, init: SnapshotSendsInit) {
    this.#components = components
    this.#init = init
  }

  /** Call this when the core wants a snapshot sent to `to`. It is chosen when its turn comes. */
  request(to: NodeId): void {
    // A pending failure report is obsolete: the follower has caught up, or the term has changed.
    this.#failed.get(to)?.report.cancel()
    this.#waiting.add(to)
    this.#next()
  }

  /** Starts no more transfers, and reports nothing more. */
  stop(): void {
    this.#stopped = true
    for (const { report } of this.#failed.values()) report.cancel()
  }

  #next(): void {
    for (const to of this.#waiting) {
      if (this.#stopped || this.#running.size >= this.#init.settings.snapshotSendsMax) return
      // A transfer of an earlier term may still be in progress.
      if (this.#running.has(to)) continue
      this.#waiting.delete(to)
      const message = this.#init.begin(to)
      if (message === undefined) this.#failed.delete(to)
      else this.#send(message)
    }
  }

  #send(message: SnapshotMessage): void {
    this.#running.add(message.to)
    this.#components.transport.sendSnapshot(message, (error) => {
      this.#running.delete(message.to)
      if (error === undefined) {
        this.#failed.delete(message.to)
        this.#init.onEnded(message, false)
      } else {
        this.#reportLater(message, error)
      }
      this.#next()
    })
  }

  #reportLater(message: SnapshotMessage, error: Error): void {
    if (this.#stopped) return
    const { clock, logger } = this.#components
    const { snapshotRetryMs, snapshotRetryMaxMs } = this.#init.settings
    const { to, snapshot } = message
    if (isBecauseOf(error, OWN)) {
      this.#init.onUnreadable(snapshot)
      if (this.#waiting.has(to)) return
      const report = clock.after(snapshotRetryMs, () => this.#init.onEnded(message, false))
      this.#failed.set(to, { count: 0, report })
      return
    }
    const failures = (this.#failed.get(to)?.count ?? 0) + 1
    const delayMs = Math.min(snapshotRetryMs * 2 ** (failures - 1), snapshotRetryMaxMs)
    logger.warn(
      { to, index: snapshot.index, failures, delayMs, error: errorMessage(error) },
      'snapshot transfer failed; will retry',
    )
    if (isUnreadable(error)) this.#init.onUnreadable(snapshot)
    // The core has already requested another transfer.
    if (this.#waiting.has(to)) return
    const interrupted = hasErrorCode(error, 'SNAPSHOT_INTERRUPTED')
    const report = clock.after(delayMs, () => this.#init.onEnded(message, interrupted))
    this.#failed.set(to, { count: failures, report })
  }
}

/** Whether sending the same snapshot again would fail, too. */
export function isUnreadable(error: Error): boolean {
  return UNREADABLE.some((code) => isBecauseOf(error, code))
}

function isBecauseOf(error: Error, code: string): boolean {
  return hasErrorCode(error, code) || hasErrorCode(error.cause, code)
}
