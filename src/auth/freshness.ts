/** Keeps this node's view of keys, grants and revocations recent enough to authenticate callers. */
import { DebrosError, hasErrorCode, SYSTEM_NAMESPACE, type Timing } from '../base/index.ts'
import {
  type CallLimits,
  type Consensus,
  type FeatureLevel,
  limitsOf,
  type Router,
  sqlScope,
} from '../cluster/index.ts'
import type { Clock, ReadScope, Timer } from '../raft/index.ts'
import { LEADERLESS_MS } from './limits.ts'

const CHECK_INTERVAL_MS = 1_000

/** The read scope for authentication, which waits only for log entries of `_system`, and not for tenants' writes. */
export const CREDENTIALS = sqlScope(SYSTEM_NAMESPACE)

interface RevocationFreshnessComponents {
  readonly consensus: Pick<Consensus, 'status'>
  readonly catchUp: Pick<CatchUp, 'appliedForAll'>
  readonly clock: Pick<Clock, 'now' | 'every'>
}

/**
 * Tracks whether this node's knowledge of revocations is recent enough to accept API keys and access tokens.
 * Revocations come from the leader, so that knowledge becomes stale after a while without a leader. It is also stale at
 * startup, until the node has caught up.
 */
export class RevocationFreshness {
  readonly #components: RevocationFreshnessComponents
  readonly #onEnded: () => void
  /** When this node last heard from a leader, or was the leader. Undefined while its view is stale. */
  #heardMs: number | undefined
  #timer: Timer | undefined

  /** `onEnded` is called when the view of revocations becomes stale, and accepted credentials can no longer be trusted. */
  constructor(components: RevocationFreshnessComponents, onEnded: () => void) {
    this.#components = components
    this.#onEnded = onEnded
  }

  start(): void {
    this.#timer = this.#components.clock.every(CHECK_INTERVAL_MS, () => this.#check())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  get isFresh(): boolean {
    return this.#heardMs !== undefined && this.#components.clock.now() - this.#heardMs <= LEADERLESS_MS
  }

  #check(): void {
    if (this.#heardMs === undefined) return
    const { clock, consensus } = this.#components
    // Update the time of the last leader contact only if the view is still fresh. After a long process pause, Raft's
    // status is misleading: a deposed leader still believes that it leads, and old queued messages look recent.
    if (this.isFresh) {
      // Never move the contact time backwards. A leader that has just stepped down reports when it last heard from the
      // previous leader, which may be long ago.
      this.#heardMs = Math.max(this.#heardMs, clock.now() - (consensus.status.lastContactMs ?? Infinity))
      return
    }
    this.#heardMs = undefined
    this.#onEnded()
  }

  /** Resolves once this node knows all credentials committed before the call. Rejects with {@link revocationsUnknown}. */
  async renew(): Promise<void> {
    const askedMs = this.#components.clock.now()
    try {
      await this.#components.catchUp.appliedForAll()
    } catch (error) {
      const isLeaderless = hasErrorCode(error, 'RAFT_NO_LEADER') || hasErrorCode(error, 'CALL_TIMEOUT')
      throw isLeaderless ? revocationsUnknown(error) : error
    }
    this.#heardMs = Math.max(this.#heardMs ?? askedMs, askedMs)
  }
}

/** The error of a node that may have missed revocations. Its code makes clients try another node. */
export function revocationsUnknown(cause?: unknown): DebrosError {
  const message =
    'this node has lost the leader, so it cannot know whether a key or token was revoked; ' +
    'use another node, or check that this one can connect to a majority'
  return new DebrosError('RAFT_NO_LEADER', message, { retryable: true, cause })
}

interface CatchUpComponents {
  readonly consensus: Pick<Consensus, 'readIndex'>
  readonly router: Pick<Router, 'attempt'>
  readonly featureLevel: Pick<FeatureLevel, 'untilServed'>
  readonly timing: Pick<Timing, 'credentialsWaitMs'>
}

/** Catches this node up with writes made through other nodes. */
export class CatchUp {
  readonly #components: CatchUpComponents
  #asking: Promise<unknown> | undefined

  constructor(components: CatchUpComponents) {
    this.#components = components
  }

  /** Resolves with the commit index once everything committed before is applied here, and the node serves callers. */
  async applied(limits: CallLimits, scope?: ReadScope): Promise<number> {
    await this.#components.featureLevel.untilServed(limits)
    return await this.#readIndex(limits, scope)
  }

  async #readIndex(limits: CallLimits, scope?: ReadScope): Promise<number> {
    const { consensus, router } = this.#components
    return await router.attempt((remaining) => consensus.readIndex(remaining, scope), limits, 'read')
  }

  /**
   * Like {@link applied}, but waits only for credentials, at any feature level. The waiting callers are unauthenticated, so they all share
   * one request to the leader.
   */
  async appliedForAll(): Promise<void> {
    await this.#asking?.catch(() => {}) // a request already in flight may miss the newest credentials
    const timeoutMs = this.#components.timing.credentialsWaitMs
    this.#asking ??= this.#readIndex(limitsOf({ timeoutMs }), CREDENTIALS).finally(() => {
      this.#asking = undefined
    })
    await this.#asking
  }
}
