/** Decides whether this node or the leader serves a read that does not go through the log. */

import { checkRight, isBound } from '../../api/access/index.ts'
import {
  approvalFor,
  type DatabaseResponse,
  LOOKUP_WAIT_MS,
  type ReadLevel,
  type ReadOptions,
} from '../../api/index.ts'
import type { Identity } from '../../auth/index.ts'
import { countdown, hasErrorCode } from '../../base/index.ts'
import { type CallLimits, type Consensus, limitsOf, type Prepared } from '../../cluster/index.ts'
import type { FollowerReads } from './follower-reads.ts'
import type { LocalReads } from './local-reads.ts'

interface ReadRoutingComponents {
  readonly consensus: Consensus
  readonly identity: Pick<Identity, 'checkForwarded' | 'decide'>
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
    if (level === 'weak') {
      const remaining = countdown(limits)
      const approval = approvalFor(prepared.principal, prepared.asked)
      const atLeader = () => this.#init.atLeader(prepared, remaining())
      try {
        const local = await this.#readWeakHere(prepared, approval, limits)
        return local ?? (await this.#components.followerReads.forward(approval, atLeader))
      } catch (error) {
        // If the result is too large to forward, fall back to a local read, which is just as fresh.
        if (!hasErrorCode(error, 'RPC_RESPONSE_TOO_LARGE')) throw error
      }
    }
    const reads = this.#components.reads
    const read =
      level === 'none' ? reads.readStale(prepared, options) : reads.linearizable(prepared, options, limits)
    return { ...(await read), servedBy: this.#init.servedBy() }
  }

  /** Resolves with undefined if the read must be routed to the leader. */
  async #readWeakHere(
    prepared: Prepared,
    approval: string | undefined,
    limits: CallLimits,
  ): Promise<DatabaseResponse | undefined> {
    const { consensus, followerReads, identity } = this.#components
    const { principal, request, right } = prepared
    const isLeased = consensus.leaseMs > 0
    const remaining = countdown(limits)
    if (!isLeased) {
      // A short timeout leaves no time to find out that this node lags.
      if (consensus.isLeader || limits.timeoutMs <= 2 * LOOKUP_WAIT_MS) return undefined
      const resource = { kind: 'database', namespace: request.namespace } as const
      if (!(await followerReads.catchUp(request.namespace, [approval]))) return undefined
      // Only now does this node know of all revocations.
      if (isBound(principal)) {
        await identity.checkForwarded(principal)
        if (right !== undefined) checkRight(identity, principal, right, resource)
      }
    }
    try {
      // On a follower, the timeout covers the statements, whether or not they are forwarded.
      const { results } = await (isLeased
        ? this.#components.reads.read(prepared, limits.signal)
        : this.#components.reads.readWithin(prepared, remaining()))
      return { results, raftIndex: undefined, servedBy: this.#init.servedBy() }
    } catch (error) {
      if (consensus.isLeader || !LOCAL_FAILURES.some((code) => hasErrorCode(error, code))) throw error
      return undefined
    }
  }
}
