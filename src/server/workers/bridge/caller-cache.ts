/**
 * In an I/O worker: caches the main thread's authentication and authorization results. Any change of the identity
 * service's revision counter invalidates the cache, so a revoked API key stops working in all threads simultaneously.
 */

import { type Decider, decideWithin, isBound, type Principal } from '../../../api/access/index.ts'
import type { Credential } from '../../../api/index.ts'
import { type Holder, type Remote, toError } from '../../../base/index.ts'
import type { SqlMode } from '../../../sql/index.ts'
import type { Bridge } from './bridge.ts'
import { receivePrincipal, sendPrincipal } from './cloning.ts'

/**
 * The cache's TTL. The revision counter is not enough for invalidation, because login providers and a custom authorizer
 * can change their decisions without bumping it.
 */
const TTL_MS = 1_000
/** The cache's capacity. Entries expire after a second, so only a flood of distinct callers can fill it. */
const ENTRIES_MAX = 10_000

export class CallerCache {
  readonly #bridge: Remote<Bridge>
  readonly revision: Int32Array | undefined
  readonly #principals = new Map<string, Promise<Principal>>()
  readonly #permissions = new Map<string, Promise<boolean>>()
  #deciders = new WeakMap<Principal, Map<string, Promise<Decider>>>()
  readonly #resolved = new WeakMap<Promise<Decider>, Decider>()
  readonly #holders = new WeakMap<Principal, Holder | undefined>()
  #generation = { revision: 0, untilMs: 0, count: 0 }

  /** `revision` is the identity service's counter in shared memory. Without it, nothing is cached. */
  constructor(bridge: Remote<Bridge>, revision: Int32Array | undefined) {
    this.#bridge = bridge
    this.revision = revision
  }

  /** A cached `IdentityService.authenticate`. */
  async authenticate(credential: Credential, address: string): Promise<Principal> {
    const ask = (): Promise<Principal> =>
      this.#bridge.call('authenticate', { credential, address }).then(({ principal: sent, holder }) => {
        const principal = receivePrincipal(sent)
        this.#holders.set(principal, holder)
        return principal
      })
    this.#clearIfStale()
    const principal = await this.#once(this.#principals, JSON.stringify([address, credential]), ask)
    return hasExpired(principal) ? await ask() : principal
  }

  /** The fair share of a principal that `authenticate` has returned. */
  holderOf(principal: Principal): Holder {
    return this.#holders.get(principal) ?? { share: '' }
  }

  /**
   * Returns a snapshot of the main thread's authorization decisions for this caller and namespace. Use it immediately,
   * because it does not reflect later changes of rights.
   */
  deciderFor(principal: Principal, namespace: string): Promise<Decider> {
    const ask = (): Promise<Decider> => {
      const request = this.#bridge
        .call('decide', { principal: sendPrincipal(principal), namespace })
        .then((whole) => {
          const decider: Decider = {
            decide: (_, right, resource) => decideWithin(whole[right], principal, resource),
          }
          this.#resolved.set(request, decider)
          return decider
        })
      return request
    }
    if (hasExpired(principal)) return ask()
    this.#clearIfStale()
    const deciders = this.#deciders.get(principal) ?? new Map<string, Promise<Decider>>()
    this.#deciders.set(principal, deciders)
    return this.#once(deciders, namespace, ask)
  }

  /** Returns the result of {@link deciderFor} synchronously if it is cached, which saves a promise for most requests. */
  cachedDecider(principal: Principal, namespace: string): Decider | undefined {
    if (hasExpired(principal)) return undefined
    this.#clearIfStale()
    const request = this.#deciders.get(principal)?.get(namespace)
    return request && this.#resolved.get(request)
  }

  /** A cached `LookupService.permits`: whether the credentials file allows the principal to make requests in this mode. */
  permits(principal: Principal, mode: SqlMode): Promise<boolean> {
    const request = { principal: sendPrincipal(principal), mode }
    this.#clearIfStale()
    return this.#once(this.#permissions, JSON.stringify(request), () => this.#bridge.call('permits', request))
  }

  /** Calls `ended` when the principal's credential expires or is revoked; see `IdentityService.watch`. */
  watch(principal: Principal, ended: (reason: Error) => void): () => void {
    let isStopped = false
    const opened = this.#bridge.open('watch', sendPrincipal(principal))
    opened
      .then((watch) => watch.call('untilClosed', undefined))
      .catch((reason: unknown) => {
        if (!isStopped) ended(toError(reason))
      })
    return () => {
      isStopped = true
      opened.then((watch) => watch.close()).catch(() => {}) // if opening failed, there is nothing to close
    }
  }

  /** Changes whenever keys or rights do. */
  get currentRevision(): number {
    return this.revision === undefined ? Number.NaN : Atomics.load(this.revision, 0)
  }

  #clearIfStale(): void {
    const revision = this.currentRevision
    const nowMs = performance.now()
    const generation = this.#generation
    if (revision === generation.revision && nowMs < generation.untilMs && generation.count < ENTRIES_MAX)
      return
    this.#principals.clear()
    this.#permissions.clear()
    this.#deciders = new WeakMap()
    this.#generation = { revision, untilMs: nowMs + TTL_MS, count: 0 }
  }

  /**
   * Returns the cached or in-flight result for `key`, or else calls `ask`. A failure is never reused, even for
   * concurrent callers; each of them calls `ask` again. This way, every wrong password counts towards the login limit,
   * and a newly issued API key is recognized immediately.
   */
  #once<Value>(cache: Map<string, Promise<Value>>, key: string, ask: () => Promise<Value>): Promise<Value> {
    const known = cache.get(key)
    if (known !== undefined) return known.catch(ask)
    const request = ask()
    cache.set(key, request)
    this.#generation.count++
    return request.catch((error: unknown) => {
      if (cache.get(key) === request) cache.delete(key)
      throw error
    })
  }
}

function hasExpired(principal: Principal): boolean {
  return isBound(principal) && principal.expiresMs !== undefined && principal.expiresMs <= Date.now()
}
