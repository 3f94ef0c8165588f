/** Access tokens from the program, such as those of a login provider. The next one is presented before one expires. */

import { DebrosError, errorMessage, TIMER_MS_MAX, waitWithin } from '../../base/index.ts'
import { type ClientConfig, jwtClaimsOf } from '../config.ts'

/** How long before the end the next token is presented, if the token is valid for longer. */
const AHEAD_MS = 60_000
/** The least time between two calls of `get`, even if the program keeps returning a token that has expired. */
const PAUSE_MS = 1_000
/** All calls wait for the same `get`, so one that hangs is given up. */
const GET_MS_MAX = 30_000

const NO_TOKEN = new Error('getAccessToken returned none')

/** Whether `getAccessToken` threw or hung, as it does offline, rather than saying that nobody is logged in. */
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
  /** Whether calls may go out while the program says that nobody is logged in. */
  readonly isOptional?: () => boolean
  /** Takes a token other than the last one. */
  readonly present: (token: string) => Promise<void>
}

export class TokenSource {
  readonly #init: TokenSourceInit
  #token: string | undefined
  /** When the token expires, in milliseconds since the epoch. */
  #expiresMs = 0
  /** When to ask the program again. */
  #dueMs = 0
  /** How often {@link doubt} was called, and how often before the program last answered. */
  #doubts = 0
  #answered = 0
  #stops = 0
  #asking: Promise<void> | undefined
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(init: TokenSourceInit) {
    this.#init = init
  }

  /**
   * Call this before each call. Resolves once a token was presented. Undefined if there is a valid one, so that the call
   * need not wait. Rejects with `AUTH_REQUIRED` if the program has none.
   */
  ready(): Promise<void> | undefined {
    return this.isSettled ? undefined : this.#ask()
  }

  /** Whether the next call uses the token that was presented last. */
  get isSettled(): boolean {
    const isKnown = this.#token !== undefined && this.#answered === this.#doubts
    return isKnown && Date.now() < Math.max(this.#expiresMs, this.#dueMs)
  }

  get isExpired(): boolean {
    return Date.now() >= this.#expiresMs
  }

  /** Somebody else may have logged in. Calls wait until the program has been asked again. */
  doubt(): void {
    this.#doubts++
  }

  /** The next call asks again. */
  stop(): void {
    this.#stops++
    clearTimeout(this.#timer)
    this.#token = undefined
  }

  #ask(): Promise<void> {
    this.#asking ??= this.#next().finally(() => {
      this.#asking = undefined
    })
    return this.#asking
  }

  async #next(): Promise<void> {
    const [doubts, stops] = [this.#doubts, this.#stops]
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
      // Not earlier: if no node got the token, the client still has the last one.
      this.#expiresMs = expiryOf(token)
    } finally {
      if (stops === this.#stops) this.#scheduleRenewal()
    }
    this.#token = token
    this.#answered = doubts
    if (doubts !== this.#doubts) await this.#next()
  }

  /** Also renews the token when the client only listens. */
  #scheduleRenewal(): void {
    const leftMs = this.#expiresMs - Date.now()
    const waitMs = Math.max(PAUSE_MS, leftMs > 2 * AHEAD_MS ? leftMs - AHEAD_MS : leftMs / 2)
    this.#dueMs = Date.now() + waitMs
    clearTimeout(this.#timer)
    if (leftMs <= 0 || waitMs > TIMER_MS_MAX) return // the next call asks
    this.#timer = setTimeout(() => void this.#ask().catch(() => {}), waitMs)
    // A page has no such method. In Node, a client that is not used must not keep the program running.
    ;(this.#timer as { unref?: () => void }).unref?.()
  }
}

/** Tokens without the claim `exp` are presented for as long as they work. */
function expiryOf(token: string): number {
  const exp = jwtClaimsOf(token)?.exp
  return typeof exp === 'number' ? exp * 1_000 : Number.POSITIVE_INFINITY
}
