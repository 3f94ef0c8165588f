/**
 * Runs the snapshot transfers that the core requests. Concurrency is limited so as not to starve replication and the
 * disk, and failed transfers are retried with backoff. Queueing and backoff are invisible to the core: until it is told
 * that the transfer has ended, the follower stays in the `snapshot` state and gets no entries.
 */
import { errorMessage, hasErrorCode } from '../base/index.ts'
import type { Message, NodeId, SnapshotMeta } from './core/types.ts'
import type { RaftSettings } from './settings.ts'
import type { RaftDriverComponents, Timer } from './types.ts'

type SnapshotMessage = Extract<Message, { type: 'snapshot' }>

interface SnapshotSendsInit {
  readonly settings: Pick<RaftSettings, 'snapshotSendsMax' | 'snapshotRetryMs' | 'snapshotRetryMaxMs'>
  /**
   * Called when the transfer to `to` is dequeued. Returns the snapshot to send, or undefined if none is needed any
   * more.
   */
  readonly begin: (to: NodeId) => SnapshotMessage | undefined
  /**
   * Called when a transfer has ended. After a failure, the core may then request another. `interrupted` means that the
   * follower has a partial copy, so resending the same snapshot would resume the transfer.
   */
  readonly onEnded: (message: SnapshotMessage, interrupted: boolean) => void
  /** Called when the snapshot is unreadable or local-only, so that a retry would fail, too. */
  readonly onUnreadable: (snapshot: SnapshotMeta) => void
}

/** Error codes that mean a stored snapshot is permanently unreadable. */
const UNREADABLE = ['RAFT_SNAPSHOT_DAMAGED', 'RAFT_SNAPSHOT_MISSING']
/** The error code for a local-only snapshot, which cannot be sent. A full snapshot will be taken shortly. */
const OWN = 'RAFT_SNAPSHOT_OWN'

export class SnapshotSends {
  readonly #components: RaftDriverComponents
  readonly #init: SnapshotSendsInit
  /** Followers waiting for a transfer, in FIFO order. */
  readonly #waiting = new Set<NodeId>()
  readonly #running = new Set<NodeId>()
  /**
   * For each follower, the number of consecutive failed transfers, and the backoff timer. The core is told of the
   * latest failure only when that timer fires.
   */
  readonly #failed = new Map<NodeId, { readonly count: number; readonly report: Timer }>()
  #stopped = false

  constructor(components: RaftDriverComponents, init: SnapshotSendsInit) {
    this.#components = components
    this.#init = init
  }

  /** Queues a snapshot transfer to `to`. The snapshot is chosen only when the transfer starts. */
  request(to: NodeId): void {
    // Cancel the delayed report of any earlier failed transfer. A new request means that the core is no longer waiting
    // for that report: the follower caught up in between, or the term changed.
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
      // Leave the follower queued while a transfer to it from an earlier term is still running.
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
    // Do not report the failure if the core has already requested another transfer.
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
