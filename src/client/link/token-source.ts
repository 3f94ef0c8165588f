/** Gets access tokens from the application's `getAccessToken`, and renews each before it expires. */

import { DebrosError, errorMessage, TIMER_MS_MAX, waitWithin } from '../../base/index.ts'
import { type ClientConfig, jwtClaimsOf } from '../config.ts'

/** How long before expiry a token is renewed, unless it is short-lived. */
const AHEAD_MS = 60_000
/** The minimum time between two calls of `get`, even if the application keeps returning a token that has expired. */
const PAUSE_MS = 1_000
/** Timeout of `get`. All calls wait for it, so it must not hang forever. */
const GET_MS_MAX = 30_000

const NO_TOKEN = new Error('getAccessToken returned none')

/**
 * Whether the error means that `getAccessToken` threw or hung, as it does offline. False if it reported that nobody is
 * logged in.
 */
export function isTokenUnavailable(error: unknown): boolean {
  return (
    error instanceof DebrosError &&
    error.code === 'AUTH_REQUIRED' &&
    error.cause !== undefined &&
    error.cause !== NO_TOKEN
  )
}

interface TokenSourceInit {
  readonly get: NonNullable<ClientConfig['getAccessToken']>
  /** Whether calls may proceed without a token when the application reports that nobody is logged in. */
  readonly isOptional?: () => boolean
  /** Called with each new token. */
  readonly present: (token: string) => Promise<void>
}

export class TokenSource {
  readonly #init: TokenSourceInit
  #token: string | undefined
  /** When the token expires, in milliseconds since the epoch. */
  #expiresMs = 0
  /** When to call `get` again. */
  #dueMs = 0
  /**
   * How often {@link doubt} has invalidated the token. The token is stale while this exceeds `#invalidationsHandled`,
   * which a successful `get` advances.
   */
  #invalidations = 0
  #invalidationsHandled = 0
  #stops = 0
  #refreshing: Promise<void> | undefined
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(init: TokenSourceInit) {
    this.#init = init
  }

  /**
   * Ensures a valid token before an RPC. Returns undefined if there already is one, or else a promise that resolves
   * once a token was presented. Rejects with `AUTH_REQUIRED` if the application has no token.
   */
  ready(): Promise<void> | undefined {
    return this.isSettled ? undefined : this.#refresh()
  }

  /** Whether the next call can use the last presented token, without fetching a new one. */
  get isSettled(): boolean {
    const isKnown = this.#token !== undefined && this.#invalidationsHandled === this.#invalidations
    return isKnown && Date.now() < Math.max(this.#expiresMs, this.#dueMs)
  }

  get isExpired(): boolean {
    return Date.now() >= this.#expiresMs
  }

  /** Marks the token as stale, because the user may have changed. Calls wait until `get` has run again. */
  doubt(): void {
    this.#invalidations++
  }

  /** Stops renewal and discards the token. The next call fetches a new one. */
  stop(): void {
    this.#stops++
    clearTimeout(this.#timer)
    this.#token = undefined
  }

  #refresh(): Promise<void> {
    this.#refreshing ??= this.#next().finally(() => {
      this.#refreshing = undefined
    })
    return this.#refreshing
  }

  async #next(): Promise<void> {
    const [invalidations, stops] = [this.#invalidations, this.#stops]
    let token: string | null | undefined
    try {
      token = await waitWithin({ timeoutMs: GET_MS_MAX }, Promise.resolve(this.#init.get()))
      if (!token && this.#init.isOptional?.()) return
      if (typeof token !== 'string' || token === '') throw NO_TOKEN
    } catch (cause) {
      this.#scheduleRenewal()
      throw new DebrosError('AUTH_REQUIRED', `there is no access token: ${errorMessage(cause)}`, { cause })
    }
    const isNew = token !== this.#token
    try {
      if (isNew) await this.#init.present(token)
      // Update the expiry only after `present` succeeds, because the client keeps using the previous token if it fails.
      this.#expiresMs = expiryOf(token)
    } finally {
      if (stops === this.#stops) this.#scheduleRenewal()
    }
    this.#token = token
    this.#invalidationsHandled = invalidations
    if (invalidations !== this.#invalidations) await this.#next()
  }

  /** Renews on a timer, so that a client with only subscriptions stays authenticated. */
  #scheduleRenewal(): void {
    const leftMs = this.#expiresMs - Date.now()
    const waitMs = Math.max(PAUSE_MS, leftMs > 2 * AHEAD_MS ? leftMs - AHEAD_MS : leftMs / 2)
    this.#dueMs = Date.now() + waitMs
    clearTimeout(this.#timer)
    if (leftMs <= 0 || waitMs > TIMER_MS_MAX) return // the next call fetches a token if needed
    this.#timer = setTimeout(() => void this.#refresh().catch(() => {}), waitMs)
    // Browsers have no `unref`. In Node, an idle client must not keep the process alive.
    ;(this.#timer as { unref?: () => void }).unref?.()
  }
}

/**
 * The token's expiry, in milliseconds since the epoch. Infinity without an `exp` claim: such a token is used for as
 * long as it works.
 */
function expiryOf(token: string): number {
  const exp = jwtClaimsOf(token)?.exp
  return typeof exp === 'number' ? exp * 1_000 : Number.POSITIVE_INFINITY
}
