/** Ends long-lived calls, such as subscriptions, when their credential becomes invalid or their rights change. */

import { mayContinue, type Principal } from '../api/access/index.ts'
import { assert, TIMER_MS_MAX } from '../base/index.ts'

interface Watched {
  readonly listeners: Set<(reason: Error) => void>
  timer: NodeJS.Timeout | undefined
}

/** Why an API key is invalid, or how long it remains valid. */
export type Validity = { readonly ended: Error } | { readonly leftMs: number }

/** Notifies connections when their API key expires or is revoked. Unwatched keys cost nothing. */
export class KeyWatch {
  readonly #validity: (id: string) => Validity
  readonly #watched = new Map<string, Watched>()

  constructor(validity: (id: string) => Validity) {
    this.#validity = validity
  }

  /** Calls `ended` when the key expires or is revoked. Returns a function that stops watching. */
  add(id: string, ended: (reason: Error) => void): () => void {
    const watched = this.#watched.get(id) ?? { listeners: new Set(), timer: undefined }
    // Wrap `ended`, so that adding the same function twice creates two entries in the set.
    const listener = (reason: Error): void => ended(reason)
    watched.listeners.add(listener)
    this.#watched.set(id, watched)
    // Defer the first check, so that the caller has the unsubscribe function before `ended` can fire.
    if (watched.listeners.size === 1) queueMicrotask(() => this.look(id))
    return () => {
      watched.listeners.delete(listener)
      if (watched.listeners.size === 0) this.#forget(id, watched)
    }
  }

  /** Rechecks the validity of a watched API key. Call this when the key has changed. */
  look(id: string): void {
    const watched = this.#watched.get(id)
    if (watched === undefined) return
    assert(watched.listeners.size > 0, 'a key without listeners is not watched')
    const validity = this.#validity(id)
    clearTimeout(watched.timer)
    if ('leftMs' in validity) {
      if (validity.leftMs === Infinity) return
      const delayMs = Math.min(Math.max(1, validity.leftMs), TIMER_MS_MAX)
      watched.timer = setTimeout(() => this.look(id), delayMs).unref()
      return
    }
    this.#forget(id, watched)
    for (const listener of watched.listeners) listener(validity.ended)
  }

  /** Rechecks all watched API keys. Call this when any of them may have become invalid. */
  lookAtAll(): void {
    for (const id of [...this.#watched.keys()]) this.look(id)
  }

  stop(): void {
    for (const { timer } of this.#watched.values()) clearTimeout(timer)
    this.#watched.clear()
  }

  #forget(id: string, watched: Watched): void {
    clearTimeout(watched.timer)
    if (this.#watched.get(id) === watched) this.#watched.delete(id)
  }
}

/** Reauthorizes long-lived calls, such as subscriptions, when the rights in their namespace change. */
export class RightsWatch {
  readonly #checks = new Map<string, Set<() => void>>()

  /** Calls `check` whenever the namespace's rights change. Returns a function that stops watching. */
  add(namespace: string, check: () => void): () => void {
    const checks = this.#checks.get(namespace) ?? new Set()
    this.#checks.set(namespace, checks.add(check))
    // Run an initial check, because rights may have changed since the request was authorized. Defer it until the caller
    // has the unsubscribe function.
    queueMicrotask(() => {
      if (checks.has(check)) check()
    })
    return () => {
      checks.delete(check)
      if (checks.size === 0 && this.#checks.get(namespace) === checks) this.#checks.delete(namespace)
    }
  }

  changed(namespace: string): void {
    for (const check of [...(this.#checks.get(namespace) ?? [])]) check()
  }
}

/** Watches one credential. Returns a function that stops watching. */
type Watch = (principal: Principal, ended: (reason: Error) => void) => () => void

interface RotationEvents {
  readonly ended: (reason: Error) => void
  /** Called when a new credential takes over. It may have different rights. */
  readonly succeeded?: () => void
}

/**
 * Credential rotation: a caller may present a new credential while its calls and subscriptions are in flight. When the
 * old credential expires or is revoked, they continue under the new one, if it has the necessary rights.
 */
export class CredentialRotation {
  readonly #successors = new WeakMap<Principal, Principal>()
  readonly #watch: Watch

  constructor(watch: Watch) {
    this.#watch = watch
  }

  successor(principal: Principal): Principal | undefined {
    return this.#successors.get(principal)
  }

  succeed(principal: Principal, next: Principal): void {
    if (next !== principal && mayContinue(principal, next)) this.#successors.set(principal, next)
  }

  /** Watches the principal's credential, following it through rotations. Returns a function that stops watching. */
  watch(principal: Principal, { ended, succeeded }: RotationEvents): () => void {
    let current = principal
    let stop = (): void => {}
    const begin = (): void => {
      stop = this.#watch(current, (reason) => {
        stop()
        const next = this.#successors.get(principal) ?? current
        if (next === current) {
          ended(reason)
          return
        }
        current = next
        begin()
        succeeded?.()
      })
    }
    begin()
    return () => stop()
  }
}
