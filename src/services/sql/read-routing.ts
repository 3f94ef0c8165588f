/** Decides whether this node or the leader serves a read that does not go through the log. */

import {
  approvalFor,
  type DatabaseResponse,
  LOOKUP_WAIT_MS,
  type ReadLevel,
  type ReadOptions,
} from '../../api/index.ts'
import { countdown, hasErrorCode } from '../../base/index.ts'
import {
  authorizationOf,
  type CallLimits,
  type Consensus,
  limitsOf,
  type Prepared,
} from '../../cluster/index.ts'
import type { FollowerReads } from './follower-reads.ts'
import type { LocalReads, Reading } from './local-reads.ts'

interface ReadRoutingComponents {
  readonly consensus: Consensus
  readonly followerReads: FollowerReads
  readonly reads: LocalReads
}

interface ReadRoutingInit {
  readonly servedBy: () => string
  readonly atLeader: (prepared: Prepared, limits: CallLimits) => Promise<DatabaseResponse>
}

/** A follower with one of these can still forward a read. */
const LOCAL_FAILURES = ['SQL_DATABASE_DAMAGED', 'SQL_ENGINE_FAILED', 'SQL_NOT_RUNNING'] as const

export class ReadRouting {
  readonly #components: ReadRoutingComponents
  readonly #init: ReadRoutingInit

  constructor(components: ReadRoutingComponents, init: ReadRoutingInit) {
    this.#components = components
    this.#init = init
  }

  async read(
    level: Exclude<ReadLevel, 'auto' | 'strong'>,
    prepared: Prepared,
    options: ReadOptions,
  ): Promise<DatabaseResponse> {
    const limits = limitsOf(options)
    const reading = readingOf(prepared)
    if (level === 'weak') {
      const remaining = countdown(limits)
      const approval = approvalFor(prepared.principal, prepared.asked)
      const atLeader = () => this.#init.atLeader(prepared, remaining())
      try {
        const local = await this.#readWeakHere(reading, approval, limits)
        return local ?? (await this.#components.followerReads.forward(approval, atLeader))
      } catch (error) {
        // If the result is too large to forward, fall back to a local read, which is just as fresh.
        if (!hasErrorCode(error, 'RPC_RESPONSE_TOO_LARGE')) throw error
      }
    }
    const reads = this.#components.reads
    const read =
      level === 'none' ? reads.readStale(reading, options) : reads.linearizable(reading, options, limits)
    return { ...(await read), servedBy: this.#init.servedBy() }
  }

  /** Resolves with undefined if the read must be routed to the leader. */
  async #readWeakHere(
    reading: Reading,
    approval: string | undefined,
    limits: CallLimits,
  ): Promise<DatabaseResponse | undefined> {
    const { consensus, followerReads } = this.#components
    const isLeased = consensus.leaseMs > 0
    const remaining = countdown(limits)
    if (!isLeased) {
      // A short timeout leaves no time to find out that this node lags.
      if (consensus.isLeader || limits.timeoutMs <= 2 * LOOKUP_WAIT_MS) return undefined
      if (!(await followerReads.catchUp(reading.request.namespace, [approval]))) return undefined
    }
    try {
      // On a follower, the timeout covers the statements, whether or not they are forwarded.
      const { results } = await (isLeased
        ? this.#components.reads.read(reading, limits.signal)
        : this.#components.reads.readWithin(reading, remaining()))
      return { results, raftIndex: undefined, servedBy: this.#init.servedBy() }
    } catch (error) {
      if (consensus.isLeader || !LOCAL_FAILURES.some((code) => hasErrorCode(error, code))) throw error
      return undefined
    }
  }
}

export function readingOf(prepared: Prepared): Reading {
  const { request, executionTimeoutMs } = prepared
  return { request, executionTimeoutMs, authorization: authorizationOf(prepared, 'read') }
}
