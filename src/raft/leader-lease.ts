/**
 * The leader lease, during which `weak` reads need no quorum. It lasts one election timeout from when the leader *sent*
 * the last heartbeat that a quorum acknowledged (thesis §6.4.1).
 *
 * A process pause must not extend the lease. So it is measured by the clock rather than in ticks, which stop during a
 * pause. And it runs from the send time, because responses that queued up during a pause would look fresh on receipt.
 *
 * Each tick begins a heartbeat round, and followers echo the round number. The round's start time serves as a
 * conservative estimate of the send time.
 *
 * Safety never depends on the lease: a new leader can be elected before it expires, for example after a lost
 * connection.
 */
import type { RaftCore } from './core/core.ts'

export class LeaderLease {
  readonly #durationMs: number
  /** The heartbeat rounds of `#term` that would still extend the lease if a quorum confirmed them, oldest first. */
  #rounds: { readonly round: number; readonly endsMs: number }[] = []
  #term = 0
  #endsMs = Number.NEGATIVE_INFINITY

  constructor(durationMs: number) {
    this.#durationMs = durationMs
  }

  /**
   * On the leader, starts a heartbeat round that extends the lease once a quorum confirms it. Call this before each
   * tick.
   */
  tick(core: RaftCore, nowMs: number): void {
    if (core.role !== 'leader') return
    if (core.term !== this.#term) {
      this.#term = core.term
      this.#rounds = []
      this.#endsMs = Number.NEGATIVE_INFINITY
    }
    while ((this.#rounds[0]?.endsMs ?? nowMs) < nowMs) this.#rounds.shift()
    this.#rounds.push({ round: core.beginRound(), endsMs: nowMs + this.#durationMs })
  }

  /**
   * Time left on the lease; zero or less if there is none. A leadership transfer voids the lease, because the successor
   * does not wait for it to expire.
   */
  leftMs(core: RaftCore, nowMs: number): number {
    if (core.role !== 'leader' || core.term !== this.#term || core.transferTarget !== undefined) return 0
    for (let next = this.#rounds[0]; next && next.round <= core.confirmedRound; next = this.#rounds[0]) {
      this.#endsMs = next.endsMs
      this.#rounds.shift()
    }
    return this.#endsMs - nowMs
  }
}
