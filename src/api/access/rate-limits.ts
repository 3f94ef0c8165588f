/** Per-caller rate limits, and throttling of failed logins. */
import { hash, randomBytes } from 'node:crypto'
import { isIPv4, isIPv6 } from 'node:net'
import type { UserPrincipal } from './principal.ts'
import { withoutPrefix } from './strangers.ts'

interface Rate {
  readonly max: number
  readonly perSecond: number
}

interface AllowanceInit extends Rate {
  /** Beyond this many callers, the least recently seen are evicted. */
  readonly callersMax: number
}

/** A token bucket for each caller: a burst of `max`, refilled at `perSecond`. */
export class Allowance {
  readonly #init: AllowanceInit
  readonly #nowMs: () => number
  /** Each caller's token bucket, in LRU order (least recently seen first). */
  readonly #callers = new Map<string, { readonly left: number; readonly atMs: number }>()

  constructor(init: AllowanceInit, nowMs: () => number = () => performance.now()) {
    this.#init = init
    this.#nowMs = nowMs
  }

  /** The tokens left in the caller's bucket. May be fractional. */
  left(caller: string, { max, perSecond }: Rate = this.#init): number {
    const known = this.#callers.get(caller)
    if (known === undefined) return max
    return Math.min(max, known.left + ((this.#nowMs() - known.atMs) / 1_000) * perSecond)
  }

  /** Takes a token, and returns the number left (at least 0). */
  use(caller: string, rate: Rate = this.#init): number {
    const left = Math.max(0, this.left(caller, rate) - 1)
    this.#callers.delete(caller)
    this.#callers.set(caller, { left, atMs: this.#nowMs() })
    // Look up the oldest key only when evicting: a Map must scan past its deleted entries to find it, which is slow.
    const [oldest] = this.#callers.size > this.#init.callersMax ? this.#callers.keys() : []
    if (oldest !== undefined) this.#callers.delete(oldest)
    return left
  }
}

export interface LoginLimits {
  /** How many wrong passwords one address (or IPv6 /64 network) may send before its logins are rejected. @default 50 */
  readonly authFailuresMax: number
  /** Login attempts that an address regains per second. @default 1 */
  readonly authFailuresPerSecond: number
  /** The maximum number of failing addresses, and of successful logins, to track. @default 10,000 */
  readonly authMemoryMax: number
}

export const DEFAULT_LOGIN_LIMITS: LoginLimits = Object.freeze({
  authFailuresMax: 50,
  authFailuresPerSecond: 1,
  authMemoryMax: 10_000,
})

const REPORTS_PER_SECOND = 1 / 60

/**
 * Throttles password guessing. Each address has a budget of failed logins, refilled at one per second. Once it is
 * exhausted, credentials from that address are rejected unchecked, because the timing or status of a check would reveal
 * a correct guess. Credentials that have already succeeded from that address are still accepted, because a legitimate
 * user may share an address with an attacker.
 *
 * The limiter uses bounded memory, and never makes a caller wait.
 */
export class LoginLimiter {
  readonly #memoryMax: number
  readonly #key = randomBytes(32).toString('hex')
  readonly #tries: Allowance
  readonly #reports: Allowance
  /** Digests of the address and credentials of successful logins, oldest first. */
  readonly #proven = new Set<string>()

  constructor(limits: LoginLimits, nowMs?: () => number) {
    const { authFailuresMax: max, authFailuresPerSecond: perSecond, authMemoryMax: callersMax } = limits
    this.#memoryMax = callersMax
    this.#tries = new Allowance({ max, perSecond, callersMax }, nowMs)
    this.#reports = new Allowance({ max: 1, perSecond: REPORTS_PER_SECOND, callersMax }, nowMs)
  }

  /** Whether this login attempt may proceed to the password check. False if it is throttled. */
  admits(address: string, user: UserPrincipal): boolean {
    return this.#tries.left(networkOf(address)) >= 1 || this.#proven.has(this.#digest(address, user))
  }

  succeeded(address: string, user: UserPrincipal): void {
    const digest = this.#digest(address, user)
    const [oldest] = this.#proven.add(digest)
    if (this.#proven.size > this.#memoryMax && oldest !== undefined) this.#proven.delete(oldest)
  }

  /**
   * Records a failed login. Returns true if it should be logged: the address has no attempts left, and has not been
   * logged recently.
   */
  failed(address: string): boolean {
    const network = networkOf(address)
    if (this.#tries.use(network) >= 1 || this.#reports.left(network) < 1) return false
    this.#reports.use(network)
    return true
  }

  /** A keyed digest of the network and credentials, which does not reveal the password. */
  #digest(address: string, { username, digest }: UserPrincipal): string {
    const text = JSON.stringify([networkOf(address), username, Buffer.from(digest).toString('base64')])
    return hash('sha256', this.#key + text, 'base64')
  }
}

/**
 * The key under which an address is rate-limited. IPv6 addresses are grouped by /64, because one caller usually
 * controls the whole network. Browsers and other clients at the same address share a key.
 */
export function networkOf(caller: string): string {
  const address = withoutPrefix(caller)
  if (isIPv4(address)) return address
  const [, mapped] = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address) ?? []
  if (mapped !== undefined) return mapped
  if (!isIPv6(address)) return address
  const [head = '', tail] = address.toLowerCase().split('%', 1).join('').split('::')
  const groups = head === '' ? [] : head.split(':')
  const after = tail === undefined || tail === '' ? [] : tail.split(':')
  const zeros = tail === undefined ? 0 : 8 - groups.length - after.length
  const all = [...groups, ...Array.from({ length: zeros }, () => '0'), ...after]
  return all
    .slice(0, 4)
    .map((group) => Number.parseInt(group, 16).toString(16))
    .join(':')
}
