/** The main thread's side of point reads on I/O workers: it picks a version that is fresh enough, and admits the callers. */

import { ANONYMOUS, type Authorizer, type Principal, permits } from '../../api/access/index.ts'
import {
  LOOKUP_PERMIT_MS,
  LOOKUP_WAIT_MS,
  type LookupCaller,
  type LookupGrant,
  type LookupRequest,
  type LookupService,
  type LookupShare,
  WALLETS_SHARE,
} from '../../api/index.ts'
import type { Identity, Tenant } from '../../auth/index.ts'
import {
  type Admission,
  type Consensus,
  type FeatureLevel,
  NEEDED,
  type NodeStateMachine,
  type Router,
  sqlScope,
  untilLeading,
} from '../../cluster/index.ts'
import { READ_BUDGET, type SqlMachine, type SqlMode } from '../../sql/index.ts'
import type { FollowerReads } from './follower-reads.ts'

interface LookupsComponents {
  readonly admission: Admission
  readonly authorizer: Authorizer
  readonly consensus: Consensus
  readonly featureLevel: FeatureLevel
  readonly followerReads: FollowerReads
  readonly identity: Pick<Identity, 'revision' | 'settling' | 'tenants'>
  readonly router: Router
  readonly selfId: string
  readonly sql: SqlMachine
  readonly stateMachine: NodeStateMachine
}

export class Lookups implements LookupService {
  readonly #components: LookupsComponents
  readonly #servedBy: () => string
  readonly #shares = new Set<{ expire(): void }>()

  constructor(components: LookupsComponents, servedBy: () => string) {
    this.#components = components
    this.#servedBy = servedBy
  }

  /**
   * Revokes all read permits of I/O workers. Call this when the node's role has changed, and before it transfers
   * leadership.
   */
  expire(): void {
    for (const share of this.#shares) share.expire()
  }

  permits(principal: Principal, mode: SqlMode): boolean {
    return NEEDED[mode].permissions.every((one) => permits(this.#components.authorizer, principal, [one]))
  }

  share(): LookupShare {
    const { consensus, identity, selfId, sql, stateMachine } = this.#components
    const share = sql.share()
    this.#shares.add(share)
    return {
      describe: () => ({ init: share.init, revision: identity.revision }),
      grant: async (asked) => {
        const autoLevel = consensus.config.learners.includes(selfId) ? 'none' : 'weak'
        const request: LookupRequest = asked.level === 'auto' ? { ...asked, level: autoLevel } : asked
        // The error can be dropped: each read is then retried individually, and reports its own error.
        const isFresh = await this.#untilFresh(request).catch(() => false)
        const take = isFresh ? await share.next().catch(() => undefined) : undefined
        // The worker checks rights by the revision counter, which says nothing while they lag behind the data.
        const settling = identity.settling()
        settling?.catch(() => {})
        if (take === undefined || settling !== undefined) return undefined
        return { ...this.#admit(request), servedBy: this.#servedBy(), update: take() }
      },
      count: ({ namespace, requests, readTimeMs }) => {
        if (stateMachine.tombstones.has(namespace)) return
        identity.tenants.usage.add(namespace, 'requests', requests)
        identity.tenants.usage.add(namespace, 'readTimeMs', readTimeMs)
      },
      isStale: () => share.isStale,
      close: () => {
        this.#shares.delete(share)
        share.close()
      },
    }
  }

  /** Waits until the local state is fresh enough. Resolves with false if the reads should go to the main thread. */
  async #untilFresh({ level, namespace, approvals }: LookupRequest): Promise<boolean> {
    const { consensus, featureLevel, followerReads, router } = this.#components
    if (!featureLevel.isServed) return false
    const limits = { timeoutMs: LOOKUP_WAIT_MS }
    const scope = namespace === undefined ? undefined : sqlScope(namespace)
    // Call `resume` even if the node can already serve reads, for its side effect. A follower may delay applying
    // committed entries, and `resume` suspends that delay for longer than an I/O worker's read permit lasts.
    if (level === 'none') await consensus.resume(limits, scope)
    else if (level === 'weak' && consensus.isLeader) await untilLeading(consensus, limits)
    else if (level === 'weak') return await followerReads.catchUp(namespace, approvals)
    else await router.attempt((left) => consensus.readIndex(left, scope), limits, 'read')
    return true
  }

  #admit(request: LookupRequest): Pick<LookupGrant, 'admitted' | 'permitRevision'> {
    const { admission, identity, stateMachine } = this.#components
    const { namespace, callers } = request
    if (namespace === undefined || stateMachine.tombstones.has(namespace)) return { admitted: [] }
    const admitted = callers.map((caller) => this.#admitOne(namespace, caller))
    if (!admitted.includes('trusted')) return { admitted }
    // Record that a trusted caller is active, which throttles certain namespaces to a fair share of the log. Skip this
    // if the namespace being read is one of them, or its own reads would throttle its writes.
    if (identity.tenants.sharerOf(ANONYMOUS, namespace, false) === undefined) admission.noteTrusted()
    const { share, limits } = identity.tenants.of(ANONYMOUS, namespace)
    const hasRate = share === WALLETS_SHARE || limits.requestsPerSecond !== undefined
    if (hasRate || !this.#staysFresh(request)) return { admitted }
    return { admitted, permitRevision: Atomics.load(identity.revision, 0) }
  }

  #admitOne(namespace: string, caller: LookupCaller): LookupGrant['admitted'][number] {
    const { identity } = this.#components
    const { tenants } = identity
    const principal = caller !== undefined && 'kind' in caller ? caller : ANONYMOUS
    const restricted = caller !== undefined && !('kind' in caller) && caller
    if (!allowsBudget(tenants.of(principal, namespace, restricted))) return undefined
    // Under contention, untrusted callers are limited to their fair share, which only the reader pool enforces.
    const holder = tenants.holderOf(principal, namespace, restricted)
    if (holder.isContended?.() === true) return undefined
    if (tenants.tryAdmit(principal, namespace, restricted) !== undefined) return undefined
    return holder.caller === undefined ? 'trusted' : 'untrusted'
  }

  /**
   * Whether later reads at this consistency level may also use the newest database version, without another freshness
   * check.
   */
  #staysFresh({ level }: LookupRequest): boolean {
    const { consensus } = this.#components
    if (level === 'none') return consensus.readable
    return level === 'weak' && consensus.leaseMs >= LOOKUP_PERMIT_MS
  }
}

/**
 * Whether the tenant's limits are at least as generous as an I/O worker's fixed read budget. Workers enforce only that
 * budget, so they must not serve a tenant with stricter limits.
 */
function allowsBudget({ limits }: Tenant): boolean {
  const { readTimeMs = Infinity, callerReadTimeMs = Infinity } = limits
  const { valueBytes = Infinity, callerValueBytes = Infinity } = limits
  return (
    Math.min(readTimeMs, callerReadTimeMs) >= READ_BUDGET.ms &&
    Math.min(valueBytes, callerValueBytes) >= READ_BUDGET.bytes
  )
}
