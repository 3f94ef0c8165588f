/**
 * In an I/O worker: caches the main thread's authentication and authorization results while the identity service's
 * revision stays the same. So a key that is revoked there stops working here at the same moment.
 */

import { type Decider, decideWithin, isBound, type Principal } from '../../../api/access/index.ts'
import type { Credential } from '../../../api/index.ts'
import { type Remote, toError } from '../../../base/index.ts'
import type { SqlMode } from '../../../sql/index.ts'
import type { Bridge } from './bridge.ts'
import { receivePrincipal, sendPrincipal } from './cloning.ts'

/** Login providers and a custom authorizer change their decisions without a revision. */
const KEPT_MS = 1_000
/** Only results of the last second are kept, so this limits nothing but a flood. */
const KEPT_MAX = 10_000

export class CallerCache {
  readonly #bridge: Remote<Bridge>
  readonly #revision: Int32Array | undefined
  readonly #principals = new Map<string, Promise<Principal>>()
  readonly #permissions = new Map<string, Promise<boolean>>()
  #deciders = new WeakMap<Principal, Map<string, Promise<Decider>>>()
  readonly #arrived = new WeakMap<Promise<Decider>, Decider>()
  #kept = { revision: 0, untilMs: 0, count: 0 }

  /** Without a `revision`, nothing is kept. */
  constructor(bridge: Remote<Bridge>, revision: Int32Array | undefined) {
    this.#bridge = bridge
    this.#revision = revision
  }

  /** See `IdentityService`. */
  async authenticate(credential: Credential, address: string): Promise<Principal> {
    const ask = (): Promise<Principal> =>
      this.#bridge.call('authenticate', { credential, address }).then(receivePrincipal)
    this.#forgetIfOld()
    const principal = await this.#once(this.#principals, JSON.stringify([address, credential]), ask)
    return hasExpired(principal) ? await ask() : principal
  }

  /** Decides about this caller in this namespace as the main thread does now. Use it immediately. */
  deciderFor(principal: Principal, namespace: string): Promise<Decider> {
    const ask = (): Promise<Decider> => {
      const asked = this.#bridge
        .call('decide', { principal: sendPrincipal(principal), namespace })
        .then((whole) => {
          const decider: Decider = {
            decide: (_, right, resource) => decideWithin(whole[right], principal, resource),
          }
          this.#arrived.set(asked, decider)
          return decider
        })
      return asked
    }
    if (hasExpired(principal)) return ask()
    this.#forgetIfOld()
    const deciders = this.#deciders.get(principal) ?? new Map<string, Promise<Decider>>()
    this.#deciders.set(principal, deciders)
    return this.#once(deciders, namespace, ask)
  }

  /** The result of {@link deciderFor} if it is cached, which saves a promise for most requests. */
  cachedDecider(principal: Principal, namespace: string): Decider | undefined {
    if (hasExpired(principal)) return undefined
    this.#forgetIfOld()
    const asked = this.#deciders.get(principal)?.get(namespace)
    return asked && this.#arrived.get(asked)
  }

  /** See `LookupService`. */
  permits(principal: Principal, mode: SqlMode): Promise<boolean> {
    const asked = { principal: sendPrincipal(principal), mode }
    this.#forgetIfOld()
    return this.#once(this.#permissions, JSON.stringify(asked), () => this.#bridge.call('permits', asked))
  }

  /** See `IdentityService`. */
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
      opened.then((watch) => watch.close()).catch(() => {}) // there is nothing to close
    }
  }

  #forgetIfOld(): void {
    const revision = this.#revision === undefined ? Number.NaN : Atomics.load(this.#revision, 0)
    const nowMs = performance.now()
    const kept = this.#kept
    if (revision === kept.revision && nowMs < kept.untilMs && kept.count < KEPT_MAX) return
    this.#principals.clear()
    this.#permissions.clear()
    this.#deciders = new WeakMap()
    this.#kept = { revision, untilMs: nowMs + KEPT_MS, count: 0 }
  }

  /** Rejections are not shared: each wrong password has to count, and a key may have been issued meanwhile. */
  #once<Value>(answers: Map<string, Promise<Value>>, key: string, ask: () => Promise<Value>): Promise<Value> {
    const known = answers.get(key)
    if (known !== undefined) return known.catch(ask)
    const asked = ask()
    answers.set(key, asked)
    this.#kept.count++
    return asked.catch((error: unknown) => {
      if (answers.get(key) === asked) answers.delete(key)
      throw error
    })
  }
}

function hasExpired(principal: Principal): boolean {
  return isBound(principal) && principal.expiresMs !== undefined && principal.expiresMs <= Date.now()
}
