/**
 * State that all threads of a gateway share, held on the main thread: per-address limits, the request log and
 * configured API keys.
 */

import { Allowance, isLoopback, type Principal } from '../../api/access/index.ts'
import type { RefusedRequest } from '../../api/index.ts'
import { type Holder, SharedLimit } from '../../base/index.ts'
import type { ConfiguredKeys } from './configured-keys.ts'
import { GatewayError } from './errors.ts'
import {
  RATE_ADDRESSES,
  RATE_BURST,
  RATE_PER_SECOND,
  SOCKETS_PER_ADDRESS,
  SOCKETS_PER_SHARE,
} from './limits.ts'
import type { LoggedRequest, RequestLog } from './request-log.ts'

export interface NodeWide {
  /** Throws or rejects with a 429 if this address makes too many requests. */
  admit(address: string): void | Promise<void>
  /**
   * Counts a WebSocket against this address's limit, until the returned handle is closed. Rejects with a 429 if the
   * limit is reached.
   */
  addSocket(address: string): Promise<{ close(): void }>
  /** Like `addSocket`, but counts the WebSocket against the caller's fair-share quota instead of its address. */
  addCallerSocket(principal: Principal): Promise<{ close(): void }>
  /** See `LoginService.reserve`. */
  reserve(caller: { readonly principal: Principal; readonly namespace: string }): Promise<boolean>
  log(request: LoggedRequest): void
  /** See `InspectionService.refused`. */
  refused(request: RefusedRequest): void
  /** Resolves when the configured API keys are registered, or after a timeout. */
  untilKeys(): Promise<void>
}

export function createNodeWide(
  configuredKeys: ConfiguredKeys,
  requestLog: RequestLog | undefined,
  holderOf: (principal: Principal) => Holder | undefined,
  reserve: NodeWide['reserve'],
  refused: NodeWide['refused'],
): NodeWide {
  const rates = new RateLimiter()
  const sockets = new Map<string, number>()
  const shares = new SharedLimit(SOCKETS_PER_SHARE, () => {
    return new GatewayError(
      'GATEWAY_LIMIT_REACHED',
      429,
      'the caller or its namespace has too many WebSockets',
    )
  })
  const count = (address: string, change: 1 | -1): void => {
    const left = (sockets.get(address) ?? 0) + change
    if (left === 0) sockets.delete(address)
    else sockets.set(address, left)
  }
  return {
    admit: (address) => rates.admit(address),
    addSocket: async (address) => {
      if (!isLoopback(address) && (sockets.get(address) ?? 0) >= SOCKETS_PER_ADDRESS) {
        const message = `an address may have at most ${SOCKETS_PER_ADDRESS} WebSockets`
        throw new GatewayError('GATEWAY_LIMIT_REACHED', 429, message)
      }
      count(address, 1)
      return { close: () => count(address, -1) }
    },
    addCallerSocket: async (principal) => {
      const holder = holderOf(principal)
      return { close: holder?.caller === undefined ? () => {} : shares.take(holder) }
    },
    reserve,
    refused,
    log: (request) => requestLog?.add(request),
    untilKeys: () => configuredKeys.untilRegistered(),
  }
}

/**
 * Limits the request rate of each address. Loopback is exempt: such requests come from the machine's owner, or through
 * a proxy that hides all its callers behind one address.
 */
export class RateLimiter {
  readonly #requests: Allowance

  constructor(nowMs?: () => number) {
    const limits = { max: RATE_BURST, perSecond: RATE_PER_SECOND, callersMax: RATE_ADDRESSES }
    this.#requests = new Allowance(limits, nowMs)
  }

  /** Counts a request, and throws a 429 if the address is over its rate limit. Rejected requests count, too. */
  admit(address: string): void {
    if (isLoopback(address)) return
    const isAllowed = this.#requests.left(address) >= 1
    this.#requests.use(address)
    if (isAllowed) return
    throw new GatewayError('GATEWAY_RATE_EXCEEDED', 429, 'too many requests from this address', {
      retryable: true,
    })
  }
}
