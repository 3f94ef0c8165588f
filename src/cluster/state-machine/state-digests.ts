/**
 * Hashes of this replica's state, one for each of the latest digest entries in the log. They are computed in
 * the background, from the state as it was at the entry's index.
 */
import { DebrosError, errorMessage } from '../../base/index.ts'
import { abortable } from '../../base/system/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { SqlMachine } from '../../sql/index.ts'

export interface StateDigest {
  /** Hex digest of every database of every namespace. */
  readonly sql: string
  /** Hex digest of the key-value store. */
  readonly kv: string
}

interface StateDigestsComponents {
  readonly sql: Pick<SqlMachine, 'digest'>
  readonly kv: Pick<KvMachine, 'digest' | 'appliedIndex'>
}

/** How many digests to retain: those of the current consistency check and the previous one. */
const KEPT_MAX = 2

export class StateDigests {
  readonly #components: StateDigestsComponents
  readonly #taken = new Map<number, Promise<StateDigest>>()
  readonly #waiting = new Set<{ readonly index: number; readonly resolve: () => void }>()
  /** No further digest will be taken at or before this index. */
  #passed = 0
  #busy = false

  constructor(components: StateDigestsComponents) {
    this.#components = components
  }

  /**
   * Starts computing the digests of the state, which is at `index` now. Called between applies, and returns
   * quickly.
   */
  take(index: number): void {
    const digest = this.#begin(index)
    digest.catch(() => {}) // the caller of `at` gets the error
    this.#taken.set(index, digest)
    for (const old of this.#taken.keys()) {
      if (this.#taken.size <= KEPT_MAX) break
      this.#taken.delete(old)
    }
    this.passed(index)
  }

  /**
   * Wakes the callers that wait for digests up to `index`. Call this after restoring a snapshot: the restore may skip a
   * digest entry, and the leader would otherwise keep waiting for that digest.
   */
  passed(index: number): void {
    this.#passed = index
    for (const waiter of this.#waiting) if (waiter.index <= index) waiter.resolve()
  }

  /**
   * Resolves with the digest at `index` once it is ready. Rejects with `DIGEST_UNAVAILABLE` if there is none,
   * or with the signal's reason.
   */
  async at(index: number, signal: AbortSignal): Promise<StateDigest> {
    const arrival = Promise.withResolvers<void>()
    const waiter = { index, resolve: arrival.resolve }
    this.#waiting.add(waiter)
    try {
      if (this.#passed < index) await abortable(arrival.promise, signal)
      const digest = this.#taken.get(index)
      if (digest === undefined) throw unavailable(`no digest was taken at index ${index}`)
      return await abortable(digest, signal)
    } finally {
      this.#waiting.delete(waiter)
    }
  }

  async #begin(index: number): Promise<StateDigest> {
    const { sql, kv } = this.#components
    if (this.#busy) throw unavailable('the previous digest is still being computed')
    if (kv.appliedIndex > index) throw unavailable('the log is being replayed')
    this.#busy = true
    try {
      // Both digests start before the first `await`, so no entry can be applied between them.
      const [sqlDigest, kvDigest] = await Promise.all([sql.digest(), kv.digest()])
      return { sql: sqlDigest, kv: kvDigest.digest }
    } catch (error) {
      throw unavailable(errorMessage(error))
    } finally {
      this.#busy = false
    }
  }
}

function unavailable(why: string): DebrosError {
  return new DebrosError('DIGEST_UNAVAILABLE', `this node has no digest of its state there: ${why}`, {
    retryable: true,
  })
}
