/** Determines each request's fair share and limits for the services, and enforces request rate limits. */
import { Allowance, ownerName, type Principal, rowCallerOf } from '../../api/access/index.ts'
import {
  ANY_NAMESPACE,
  formatLimit,
  LIMIT_NAMES,
  LIMITS,
  type LimitName,
  type NamespaceLimits,
  WALLETS_SHARE,
} from '../../api/index.ts'
import { DebrosError, type Holder, SYSTEM_NAMESPACE, TIMING, type Timing } from '../../base/index.ts'
import { type LogSharer, namespaceDeleted } from '../../cluster/index.ts'
import type { SqlResult } from '../../sql/index.ts'
import { type RowCaller, VISITOR } from '../../sql/portable/index.ts'
import type { LoginRights } from '../users/login-rights.ts'
import { StoredLimits } from './stored-limits.ts'
import { UsageCounts } from './usage.ts'

const MIB = 1024 * 1024
const callerDefaults = (readTimeMs: number): NamespaceLimits => ({
  callerWriteTimeMs: 100,
  callerReadTimeMs: readTimeMs,
  callerValueBytes: 16 * MIB,
  callerWrittenBytesPerDay: 1024 * MIB,
  callerRequestsPerSecond: 1_000,
})
const claimedDefaults = (readTimeMs: number): NamespaceLimits => ({
  writeTimeMs: 100,
  readTimeMs,
  valueBytes: 16 * MIB,
  storedBytes: 256 * MIB,
  requestsPerSecond: 1_000,
  ...callerDefaults(readTimeMs),
})
/**
 * The default combined limits of all wallet-claimed namespaces ({@link WALLETS_SHARE}). No other limits exist for that
 * group.
 */
export const WALLETS_DEFAULTS: NamespaceLimits = { storedBytes: 4096 * MIB, requestsPerSecond: 5_000 }

const NAMESPACE_LIMIT_NAMES = LIMIT_NAMES.filter((name) => !LIMITS[name].isPerCaller)
/** Token bucket settings. The zeros are placeholders: each call passes its own rate, with a burst of one second's worth. */
const BUCKETS = { max: 0, perSecond: 0, callersMax: 50_000 }
/** How long a fair share counts as active after a request. */
const ACTIVE_MS = 1_000

export interface Tenant {
  readonly namespace: string
  /** The fair share that the request counts against: its namespace, or {@link WALLETS_SHARE}. */
  readonly share: string
  /** The caller's name, unique within the fair share. Empty for the node itself, and for anonymous callers. */
  readonly caller: string
  /**
   * Whether per-caller limits apply: the request is subject to row-level security, or its caller has only the rights
   * that anybody gets by logging in (see `LoginRights.publicCaller`).
   */
  readonly isRestricted: boolean
  /** The limits in force. Per-caller limits are included only if the caller is restricted. */
  readonly limits: NamespaceLimits
  /** The limits of all namespaces of {@link WALLETS_SHARE} together. Empty for other shares. */
  readonly shareLimits: NamespaceLimits
}

interface Resolved extends Pick<Tenant, 'limits' | 'shareLimits'> {
  readonly withCallerLimits: NamespaceLimits
}

type Rejection = () => DebrosError

const UNLIMITED: Resolved = { limits: {}, shareLimits: {}, withCallerLimits: {} }

export class Tenants {
  readonly usage = new UsageCounts()
  readonly stored = new StoredLimits()
  readonly #logins: Pick<LoginRights, 'claimIn' | 'publicCaller'>
  readonly #isInForce: () => boolean
  readonly #isDeleted: (namespace: string) => boolean
  readonly #readTimeMs: number
  /**
   * Caches the effective limits by namespace. Namespaces that are neither wallet-claimed nor have stored limits all
   * share the entry '', so that requests for made-up names cannot fill the cache.
   */
  readonly #resolved = new Map<string, Resolved>()
  /** Namespaces and callers have separate token buckets, so that a flood of callers cannot evict a namespace's bucket. */
  readonly #namespaceRates: Allowance
  readonly #callerRates: Allowance
  /**
   * Used to detect whether several fair shares are active. `share` and `atMs` describe the latest request; `otherAtMs`
   * is the time of the latest request from any other share.
   */
  readonly #last = { share: '', atMs: Number.NEGATIVE_INFINITY, otherAtMs: Number.NEGATIVE_INFINITY }

  /** `isInForce` returns true once the feature level supports limits and the stored limits are loaded. */
  constructor(
    logins: Pick<LoginRights, 'claimIn' | 'publicCaller'>,
    isInForce: () => boolean,
    isDeleted: (namespace: string) => boolean = () => false,
    { nowMs, readTimeMs }: Timing = TIMING,
  ) {
    this.#logins = logins
    this.#isInForce = isInForce
    this.#isDeleted = isDeleted
    this.#readTimeMs = readTimeMs
    this.#namespaceRates = new Allowance(BUCKETS, nowMs)
    this.#callerRates = new Allowance(BUCKETS, nowMs)
  }

  /** Call this with the results of every log entry for `_system`. */
  learn(results: readonly SqlResult[]): void {
    this.stored.learn(results)
    this.#resolved.clear()
  }

  /**
   * Returns a request's fair share and limits. It is synchronous and cheap, because every request needs it. Pass the
   * request's `RowCaller`, if any, as `given`, so that end users behind the same backend are counted separately.
   */
  of(principal: Principal, namespace: string, given: boolean | RowCaller = false): Tenant {
    const restricted = given || (this.#logins.publicCaller(principal, namespace) ?? false)
    const isClaimed = this.#logins.claimIn(namespace) !== undefined
    const { limits, withCallerLimits, shareLimits } = this.#resolve(namespace, isClaimed)
    const isRestricted = restricted !== false
    return {
      namespace,
      share: isClaimed ? WALLETS_SHARE : namespace,
      caller: callerName(principal, restricted),
      isRestricted,
      limits: isRestricted ? withCallerLimits : limits,
      shareLimits,
    }
  }

  /**
   * The fair share under which a request's log entries are scheduled, or undefined for trusted callers. Restricted
   * callers and end users are untrusted. So is any caller in a namespace that is wallet-claimed or has a write time
   * limit.
   */
  sharerOf(principal: Principal, namespace: string, restricted: boolean | RowCaller): LogSharer | undefined {
    if ((principal.kind === 'node' && restricted === false) || !this.#isInForce()) return undefined
    const { share, caller, limits } = this.of(principal, namespace, restricted)
    if (!isEndUser(principal, restricted) && share !== WALLETS_SHARE && limits.writeTimeMs === undefined)
      return undefined
    return { share, caller, onRejected: () => this.usage.add(namespace, 'rejections') }
  }

  /**
   * The fair share for a request's threads, streams and connections. Trusted callers get a separate share, so that
   * their namespace's end users cannot starve them.
   */
  holderOf(principal: Principal, namespace: string, restricted: boolean | RowCaller = false): Holder {
    const count: Holder['count'] = (counter, amount) => this.usage.add(namespace, counter, amount)
    const { share, caller } = this.of(principal, namespace, restricted)
    if (!isEndUser(principal, restricted) && share !== WALLETS_SHARE)
      return { share: `${share} trusted`, count }
    const last = this.#last
    const isContended = () =>
      performance.now() - (share === last.share ? last.otherAtMs : last.atMs) < ACTIVE_MS
    return { share, caller: `${namespace} ${caller}`, isContended, count }
  }

  #resolve(namespace: string, isClaimed: boolean): Resolved {
    if (!this.#isInForce()) return UNLIMITED
    const isReserved = namespace === SYSTEM_NAMESPACE || namespace === WALLETS_SHARE
    const key = isClaimed || isReserved || this.stored.has(namespace) ? namespace : ''
    const known = this.#resolved.get(key)
    if (known !== undefined) return known
    const defaults = this.defaultsOf(namespace)
    const shareDefaults = this.stored.isExempt(namespace, 'storedBytes') ? {} : WALLETS_DEFAULTS
    const resolved = {
      limits: this.stored.of(namespace, defaults, NAMESPACE_LIMIT_NAMES),
      withCallerLimits: this.stored.of(namespace, defaults),
      shareLimits: isClaimed ? this.stored.of(WALLETS_SHARE, shareDefaults) : {},
    }
    this.#resolved.set(key, resolved)
    return resolved
  }

  /** All limits in force, including defaults. `namespace` may be {@link WALLETS_SHARE}. */
  limitsOf(namespace: string): NamespaceLimits {
    return this.#isInForce() ? this.stored.of(namespace, this.defaultsOf(namespace)) : {}
  }

  defaultsOf(namespace: string): NamespaceLimits {
    if (namespace === WALLETS_SHARE) return WALLETS_DEFAULTS
    const builtIn = callerDefaults(this.#readTimeMs)
    if (namespace === SYSTEM_NAMESPACE) return builtIn
    const chosen = this.stored.of(ANY_NAMESPACE, builtIn)
    if (this.#logins.claimIn(namespace) === undefined) return chosen
    // Anybody with a wallet can claim a namespace, so claimed namespaces have built-in limits. The operator's defaults
    // can lower those limits, but never raise them.
    const claimed = claimedDefaults(this.#readTimeMs)
    const lower = LIMIT_NAMES.filter((name) => (chosen[name] ?? Infinity) < (claimed[name] ?? Infinity))
    return { ...claimed, ...Object.fromEntries(lower.map((name) => [name, chosen[name]])) }
  }

  /**
   * The default limits that do not apply to this namespace because an upgrade exempted it. Explicitly setting or
   * removing a limit ends its exemption.
   */
  exemptionsOf(namespace: string): NamespaceLimits {
    const defaults = Object.entries(this.defaultsOf(namespace))
    return Object.fromEntries(defaults.filter(([name]) => this.stored.isExempt(namespace, name)))
  }

  /**
   * Counts a request, or throws `LIMIT_EXCEEDED` or `NAMESPACE_DELETED`. Authorize it first, so that outsiders cannot use up a
   * namespace's rate. The node's own requests have no rate limit, because restores and maintenance must not fail.
   */
  admit(
    principal: Principal,
    namespace: string,
    restricted: boolean | RowCaller = false,
    isCounted = false,
  ): void {
    if (this.#isDeleted(namespace)) throw namespaceDeleted()
    const reject = isCounted ? undefined : this.tryAdmit(principal, namespace, restricted)
    if (reject !== undefined) throw reject()
  }

  /** Like `admit`. If a rate is exceeded, it counts nothing, and returns a function that creates the error. */
  tryAdmit(principal: Principal, namespace: string, restricted: boolean | RowCaller): Rejection | undefined {
    const isClaimed = this.#logins.claimIn(namespace) !== undefined
    const hasRate = isClaimed || this.#resolve(namespace, false).limits.requestsPerSecond !== undefined
    const last = this.#last
    const share = isClaimed ? WALLETS_SHARE : namespace
    if (share !== last.share) last.otherAtMs = last.atMs
    last.share = share
    last.atMs = performance.now()
    const isLimited = isEndUser(principal, restricted) || (hasRate && principal.kind !== 'node')
    const rejection = isLimited ? this.#takeTokens(this.of(principal, namespace, restricted)) : undefined
    if (rejection === undefined) this.usage.add(namespace, 'requests')
    return rejection
  }

  /**
   * Takes a token from every applicable bucket, or from none, so that a caller over its own rate limit does not drain
   * the namespace's bucket.
   */
  #takeTokens(tenant: Tenant): Rejection | undefined {
    const { namespace, share, caller, limits, shareLimits } = tenant
    const buckets = [
      [this.#callerRates, `${namespace} ${caller}`, limits, 'callerRequestsPerSecond', 'namespace'],
      [this.#namespaceRates, namespace, limits, 'requestsPerSecond', 'namespace'],
      [this.#namespaceRates, share, shareLimits, 'requestsPerSecond', 'share'],
    ] as const
    const takes: (() => void)[] = []
    for (const [rates, key, amounts, name, of] of buckets) {
      const perSecond = amounts[name]
      if (perSecond === undefined) continue
      const rate = { perSecond, max: perSecond }
      if (rates.left(key, rate) < 1) return () => this.exceeded(tenant, name, of)
      takes.push(() => rates.use(key, rate))
    }
    for (const take of takes) take()
    return undefined
  }

  /**
   * Counts a rejected request and returns its error, which names the limit and who can raise it. Pass 'share' as `of`
   * if the limit applies to all wallet-claimed namespaces together.
   */
  exceeded(tenant: Tenant, name: LimitName, of: 'namespace' | 'share' = 'namespace'): DebrosError {
    this.usage.add(tenant.namespace, 'rejections')
    const { flag, unit, isPerCaller } = LIMITS[name]
    const amount = formatLimit(name, (of === 'share' ? tenant.shareLimits : tenant.limits)[name] ?? 0)
    const whose = of === 'share' ? 'all namespaces claimed by wallets' : `the namespace "${tenant.namespace}"`
    const byAdmin = isPerCaller && tenant.share !== WALLETS_SHARE
    const message =
      `the limit ${name} (${amount}) of ${whose} was exceeded; ` +
      `${byAdmin ? 'an administrator of the namespace' : 'the operator of the cluster'} can raise it with ` +
      `"debros namespace limit ${tenant[of]} --${flag} VALUE"`
    return new DebrosError('LIMIT_EXCEEDED', message, { retryable: unit === 'perSecond' })
  }
}

function isEndUser({ kind }: Principal, restricted: boolean | RowCaller): boolean {
  return restricted !== false || kind === 'wallet' || kind === 'person'
}

/**
 * The caller's name for per-caller limits. A restricted caller gets the same name whether `restricted` is true or its
 * `RowCaller`.
 */
function callerName(principal: Principal, restricted: boolean | RowCaller): string {
  if (restricted === false) return ownerName(principal) ?? ''
  return (restricted === true ? rowCallerOf(principal) : restricted)?.id ?? VISITOR
}
