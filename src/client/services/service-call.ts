/** Shared by the client's services: the link to the cluster, per-call options, and value conversions. */

import type { ReadLevel } from '../../api/index.ts'
import { checkNamespace, DebrosError, type Events, randomRequestId, withChosenId } from '../../base/index.ts'
import { ClientReadLevel } from '../../wire/index.ts'
import type { ClusterLink, LinkCall } from '../link/cluster-link.ts'

export interface NetworkCallOptions {
  readonly signal?: AbortSignal | undefined
  /** Timeout of the call, including retries on all nodes. @default the client's timeout */
  readonly timeoutMs?: number | undefined
  /** @default the client's namespace */
  readonly namespace?: string | undefined
}

export interface NetworkWriteOptions extends NetworkCallOptions {
  /**
   * Idempotency key of 1 to 256 characters. A write retried with the same id, even by another process, is applied once
   * and returns its first response. @default a random id for each call
   */
  readonly requestId?: string | undefined
}

export interface ServiceContext {
  /** Returns the link to the cluster. Throws `CLIENT_DISCONNECTED` if there is none. */
  readonly link: () => ClusterLink
  /** Subscriptions and feeds that have not ended. */
  readonly open: Set<Pick<Events<unknown>, 'close'> & { fail?(error: Error): void }>
  /** Returns a signal that aborts when the client stops acting for its current end user. */
  readonly userChanged?: () => AbortSignal
  /**
   * Whether the current access token has expired. The current token is the last one from `getAccessToken` that a node
   * accepted.
   */
  readonly isTokenExpired?: () => boolean
  readonly namespace: string
  readonly timeoutMs: number
  /** This option and the ones below are passed on to each call; see `LinkCall`. */
  readonly bypassesWindow?: boolean
  readonly patienceMs?: number
  readonly waitsForLeader?: boolean
  readonly backsOff?: boolean
}

export function readCall(
  context: ServiceContext,
  { method, request }: Pick<LinkCall, 'method' | 'request'>,
  { signal, timeoutMs = context.timeoutMs, namespace = context.namespace }: NetworkCallOptions = {},
): LinkCall {
  if (!(timeoutMs > 0)) throw new DebrosError('REQUEST_INVALID', 'the time limit must be more than 0')
  const { backsOff, bypassesWindow, patienceMs, waitsForLeader } = context
  const head = { namespace: checkNamespace(namespace) }
  return {
    method,
    request,
    head,
    isRead: true,
    backsOff,
    bypassesWindow,
    patienceMs,
    waitsForLeader,
    signal,
    timeoutMs,
  }
}

export function writeCall(
  context: ServiceContext,
  call: Pick<LinkCall, 'method' | 'request'>,
  options: NetworkWriteOptions = {},
): LinkCall {
  const { requestId = randomRequestId() } = options
  const read = readCall(context, call, options)
  return { ...read, isRead: false, head: { namespace: read.head?.namespace, requestId } }
}

/** A service over the client protocol. */
export abstract class RemoteService {
  protected readonly context: ServiceContext

  constructor(context: ServiceContext) {
    this.context = context
  }

  /** For `debros/react`: a signal that aborts when the user changes or logs out. Watches until `signal` aborts. */
  userLeft(signal: AbortSignal): AbortSignal {
    const { open, userChanged } = this.context
    const ended = new AbortController()
    const close = async () =>
      ended.abort(new DebrosError('CLIENT_DISCONNECTED', 'the client is disconnected'))
    const left = AbortSignal.any([signal, ended.signal, userChanged?.() ?? signal])
    const watch = { close }
    open.add(watch)
    left.addEventListener('abort', () => open.delete(watch))
    return left
  }

  /** Makes a read-only call. */
  protected async ask(method: string, request = NOTHING, options?: NetworkCallOptions): Promise<Uint8Array> {
    return await this.context.link().call(readCall(this.context, { method, request }, options))
  }

  /** Makes an idempotent write, which is safe to retry. */
  protected async change(
    method: string,
    request = NOTHING,
    options?: NetworkCallOptions,
  ): Promise<Uint8Array> {
    const call = readCall(this.context, { method, request }, options)
    return await this.context.link().call({ ...call, isRead: false })
  }

  /** Makes a write that the cluster may not deduplicate, such as a login. It is not retried if it may have been applied. */
  protected async changeOnce(
    method: string,
    request = NOTHING,
    options?: NetworkWriteOptions,
  ): Promise<Uint8Array> {
    const call = readCall(this.context, { method, request }, options)
    const head = { ...call.head, requestId: options?.requestId }
    return await this.context.link().call({ ...call, head, isRead: false, isNonIdempotent: true })
  }

  /** Makes a write with a request ID, so that the cluster deduplicates retries. */
  protected async changeKeyed(
    method: string,
    request: Uint8Array,
    options?: NetworkWriteOptions,
    retryMethod?: string,
  ): Promise<Uint8Array> {
    const call = { ...writeCall(this.context, { method, request }, options), retryMethod }
    return await withChosenId(options, () => this.context.link().call(call))
  }
}

const NOTHING: Uint8Array = new Uint8Array()

/** `Uint8Array<ArrayBuffer>`, which web APIs require, in a form that TypeScript before 5.7 reads too. */
export type OwnBytes = ReturnType<Uint8Array['slice']>

/**
 * Copies bytes into a plain `Uint8Array` for the caller. In Node, decoded fields are `Buffer`s, whose methods behave
 * differently, and which keep their whole message in memory.
 */
export function copyBytes(bytes: Uint8Array): OwnBytes {
  return new Uint8Array(bytes)
}

const LEVELS: Readonly<Record<ReadLevel, ClientReadLevel>> = {
  none: ClientReadLevel.NONE,
  weak: ClientReadLevel.WEAK,
  linearizable: ClientReadLevel.LINEARIZABLE,
  strong: ClientReadLevel.STRONG,
  auto: ClientReadLevel.AUTO,
}

/** Encodes a read level. Throws `REQUEST_INVALID` for an unknown one, so that a typo does not silently weaken a read. */
export function levelToWire(level: ReadLevel): ClientReadLevel {
  if (Object.hasOwn(LEVELS, level)) return LEVELS[level]
  const names = Object.keys(LEVELS).join(', ')
  throw new DebrosError(
    'REQUEST_INVALID',
    `there is no read level ${JSON.stringify(level)}; there are ${names}`,
  )
}
