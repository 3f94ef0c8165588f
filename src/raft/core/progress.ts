/**
 * The leader's view of a follower, and how far ahead it may send, as in etcd-io/raft's tracker: `probe`
 * sends one message at a time until the logs are known to agree, `replicate` pipelines within a window,
 * `snapshot` waits for a transfer.
 */
import { assert } from '../../base/index.ts'
import type { SnapshotMeta } from './types.ts'

/** An unanswered probe up to this size is simply sent again, which saves a round trip if it was lost. */
export const RESENT_BYTES_MAX = 16 * 1024

interface InflightLimits {
  readonly messagesMax: number
  readonly bytesMax: number
}

export class Progress {
  /** Highest index known to be on the follower's disk. `match < next`. */
  match = 0
  /** Next index to send. */
  next: number
  state: 'probe' | 'replicate' | 'snapshot' = 'probe'
  /** In `probe`: a message has been sent and not answered yet. */
  probeSent = false
  /** In `probe`: the size in bytes of the entries in the unacknowledged probe, which starts at `next`. */
  probeBytes = 0
  /** Whether sending is waiting for the entry at `next` to be read from the on-disk catch-up log. */
  awaitsSpilled = false
  /** In `snapshot`: the snapshot that is being sent. */
  sending: SnapshotMeta | undefined
  /** The snapshot whose transfer was interrupted, leaving a partial copy on the follower. */
  interrupted: SnapshotMeta | undefined
  /** Whether the follower was heard from in the current check-quorum period, and in the previous period. */
  recentActive = false
  #wasActive = false
  /** The follower has responded to a heartbeat of this leader. Unlike `recentActive`, this starts as false. */
  responded = false
  /** Consecutive check-quorum periods without a message from the follower. */
  silentPeriods = 0
  /** Highest heartbeat round that the follower has acknowledged. */
  ackedRound = 0
  /** The last commit index sent to the follower. */
  sentCommit = 0
  /** Whether the follower must be sent the new commit index, even if there are no entries to send. */
  commitDue = false
  /** The value of `match` at the last heartbeat. `stalled` means that it had not advanced since the heartbeat before. */
  matchAtHeartbeat = 0
  stalled = false

  readonly #limits: InflightLimits
  #inflight: { readonly lastIndex: number; readonly bytes: number }[] = []
  #inflightBytes = 0

  constructor(next: number, limits: InflightLimits) {
    this.next = next
    this.#limits = limits
  }

  /** The highest index that the follower has, or will have once its current or interrupted snapshot transfer completes. */
  get reaches(): number {
    return Math.max(this.match, this.sending?.index ?? 0, this.interrupted?.index ?? 0)
  }

  get inflightMessages(): number {
    return this.#inflight.length
  }

  get paused(): boolean {
    if (this.awaitsSpilled) return true
    if (this.state === 'probe') return this.probeSent
    if (this.state === 'snapshot') return true
    return this.#inflight.length >= this.#limits.messagesMax || this.#inflightBytes >= this.#limits.bytesMax
  }

  /**
   * Whether the follower was heard from within the last one to two election timeouts. `recentActive` alone is not
   * enough, because every check-quorum resets it.
   */
  get heardLately(): boolean {
    return this.recentActive || this.#wasActive
  }

  /** Call this when check-quorum has counted the responses. */
  beginPeriod(): void {
    this.#wasActive = this.recentActive
    this.silentPeriods = this.recentActive ? 0 : this.silentPeriods + 1
    this.recentActive = false
  }

  /** Call this when entries up to `lastIndex` have been sent. */
  sent(lastIndex: number, bytes: number): void {
    if (this.state === 'replicate') {
      this.next = lastIndex + 1
      this.#inflight.push({ lastIndex, bytes })
      this.#inflightBytes += bytes
    } else {
      this.probeSent = true
      this.probeBytes = bytes
    }
  }

  /** Records that the follower has all entries up to `index`. Returns whether `match` advanced. */
  acknowledged(index: number): boolean {
    let freed = 0
    while (freed < this.#inflight.length) {
      const message = this.#inflight[freed] as { lastIndex: number; bytes: number }
      if (message.lastIndex > index) break
      this.#inflightBytes -= message.bytes
      freed++
    }
    if (freed > 0) this.#inflight.splice(0, freed)
    const news = index > this.match
    if (news) {
      this.match = index
      this.probeSent = false
      if (this.interrupted !== undefined && this.interrupted.index <= index) this.interrupted = undefined
    }
    this.next = Math.max(this.next, index + 1)
    assert(this.match < this.next, 'match < next')
    return news
  }

  /**
   * Handles a rejected append whose `prevIndex` was `rejected`. `hint` is the highest index at which the logs may
   * match. Returns false if the rejection is stale.
   */
  rejected(rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.becomeProbe()
      return true
    }
    if (this.next - 1 !== rejected) return false
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
    this.probeSent = false
    this.probeBytes = 0
    return true
  }

  becomeProbe(): void {
    // If a snapshot was sent, assume that it arrived, and probe just after its index. If it did not arrive, the
    // follower rejects the probe, which corrects `next`.
    this.next = this.reaches + 1
    this.#become('probe')
  }

  becomeReplicate(): void {
    this.next = this.match + 1
    // The follower can now catch up through appends, so an interrupted snapshot transfer need not be resumed.
    this.interrupted = undefined
    this.#become('replicate')
  }

  becomeSnapshot(snapshot: SnapshotMeta): void {
    this.#become('snapshot')
    this.sending = snapshot
  }

  #become(state: Progress['state']): void {
    this.state = state
    this.awaitsSpilled = false
    this.probeSent = false
    this.probeBytes = 0
    this.sending = undefined
    this.#inflight = []
    this.#inflightBytes = 0
  }
}
