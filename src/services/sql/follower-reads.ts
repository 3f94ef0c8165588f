/**
 * Decides whether a follower serves a `weak` read itself. One read index for many reads costs less than forwarding each,
 * and is at least as fresh. But a follower that lags would have to wait, whereas the leader can respond immediately.
 */

import { LOOKUP_WAIT_MS } from '../../api/index.ts'
import { hasErrorCode } from '../../base/index.ts'
import { type Consensus, limitsOf, sqlScope } from '../../cluster/index.ts'
import type { SqlMachine } from '../../sql/index.ts'

/** How long reads are still forwarded after a follower has caught up. */
const LAGGING_MS = 2_000
/** Reads do not wait for a write that has run this long. */
const SLOW_WRITE_MS = 10
/** A credentials file lasts for a term, but an embedded leader's authorizer may change at any time. */
const APPROVAL_MS = 5_000
const APPROVALS_MAX = 1_024

export class FollowerReads {
  readonly #consensus: Consensus
  readonly #approvals = new Map<string, { readonly term: number; readonly endsMs: number }>()
  readonly #sql: Pick<SqlMachine, 'applying'>
  readonly #waiting = new Set<(isFresh: boolean) => void>()
  #watching: NodeJS.Timeout | undefined
  #lagsUntilMs = 0

  constructor({ consensus, sql }: { readonly consensus: Consensus; readonly sql: SqlMachine }) {
    this.#consensus = consensus
    this.#sql = sql
  }

  /** Waits for a read index, for at most {@link LOOKUP_WAIT_MS}. Resolves with false if the leader should serve the read. */
  async catchUp(
    namespace: string | undefined,
    approvals: readonly (string | undefined)[] = [],
  ): Promise<boolean> {
    const consensus = this.#consensus
    if (!consensus.resumed || performance.now() < this.#lagsUntilMs || !approvals.every(this.#isApproved))
      return false
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const scope = namespace === undefined ? undefined : sqlScope(namespace)
    consensus.readIndex({ timeoutMs: LOOKUP_WAIT_MS }, scope).then(
      () => resolve(true),
      (error: unknown) => {
        if (hasErrorCode(error, 'CALL_TIMEOUT')) void this.#lag(LAGGING_MS)
        resolve(false)
      },
    )
    this.#waiting.add(resolve)
    this.#watching ??= setTimeout(this.#watch, SLOW_WRITE_MS)
    const isFresh = await promise
    this.#waiting.delete(resolve)
    return isFresh && approvals.every(this.#isApproved) // the leader may have changed
  }

  readonly #watch = (): void => {
    this.#watching = undefined
    if (this.#waiting.size === 0) return
    if ((this.#sql.applying?.ranForMs ?? 0) >= SLOW_WRITE_MS) void this.#lag(0)
    this.#watching = setTimeout(this.#watch, SLOW_WRITE_MS)
  }

  /** Sends a read to the leader. If it accepts the caller, this node may serve that caller's next reads. */
  async forward<T>(approval: string | undefined, send: () => Promise<T>): Promise<T> {
    const term = this.#consensus.commitTerm
    const endsMs = performance.now() + APPROVAL_MS
    const response = await send().catch((error: unknown) => {
      if (approval !== undefined) this.#approvals.delete(approval)
      throw error
    })
    if (this.#approvals.size >= APPROVALS_MAX) this.#approvals.clear()
    if (approval !== undefined && term !== undefined) this.#approvals.set(approval, { term, endsMs })
    return response
  }

  readonly #isApproved = (approval: string | undefined): boolean => {
    if (approval === undefined) return true
    const given = this.#approvals.get(approval)
    return (
      given !== undefined && given.term === this.#consensus.commitTerm && performance.now() < given.endsMs
    )
  }

  /** Probes in the background, so that no further read has to find out that this node is still behind. */
  async #lag(afterMs: number): Promise<void> {
    for (const resolve of this.#waiting) resolve(false)
    if (this.#lagsUntilMs === Infinity) return
    this.#lagsUntilMs = Infinity
    await this.#consensus.readIndex(limitsOf({})).catch(() => {})
    this.#lagsUntilMs = performance.now() + afterMs
  }
}
