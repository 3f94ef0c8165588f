/** The protocol between an HTTP server on the main thread and the I/O workers that serve its port. */

import type { IncomingHttpHeaders } from 'node:http'
import type { CallAnswer, CallMessage, Holder } from '../../../base/index.ts'
import type { PartData } from '../../../base/system/index.ts'
import {
  BodyRefused,
  HttpError,
  type HttpReply,
  type OpenConnection,
  type SharedServer,
  type Totals,
} from '../../http/index.ts'

/** Sent to a worker when it starts. */
export interface HttpWorkerData extends PartData, Pick<SharedServer, 'init' | 'counts'> {
  /** The common response headers of the main thread's application. */
  readonly headers: Readonly<Record<string, string>>
  readonly settings: unknown
  /** The settings of the server's interceptor, if it has one. */
  readonly intercepted: unknown
  readonly logsDebug: boolean
}

export type Post<Message> = (message: Message, ...transfer: ArrayBuffer[]) => void

/** A serialized `HttpError`. */
interface PassedError {
  readonly status: number
  readonly message: string
  readonly headers: Readonly<Record<string, string>>
  /** The body was rejected before it was read completely. */
  readonly refusesBody: boolean
}

export function passedError(error: unknown): PassedError {
  if (!(error instanceof HttpError))
    return { status: 500, message: 'internal error', headers: {}, refusesBody: false }
  const { status, message, headers } = error
  return { status, message, headers, refusesBody: error instanceof BodyRefused }
}

export function errorOf({ status, message, headers, refusesBody }: PassedError): HttpError {
  return refusesBody ? new BodyRefused(status, message, headers) : new HttpError(status, message, headers)
}

export interface PassedRequest {
  readonly id: number
  /** Identifies the request's connection. */
  readonly caller: number
  readonly method: string
  readonly url: string
  readonly headers: IncomingHttpHeaders
  readonly remoteAddress: string
  /** When the request arrived, on the monotonic clock that all threads share. */
  readonly receivedMs: number
  /** The whole body. If undefined, the main thread fetches it on demand. */
  readonly body: Uint8Array | undefined
}

export interface PassedReply extends Omit<HttpReply, 'body'> {
  readonly body?: string | Uint8Array
  /** The body follows in chunks, on demand. */
  readonly inPieces?: boolean
  readonly holder?: Holder | undefined
}

/** A worker's counts since its last report. */
export interface ThreadReport extends Totals {
  /** Counter deltas, by group and name. */
  readonly counters: Readonly<Record<string, Readonly<Record<string, number>>>>
}

/** A worker's report plus its connections and metrics, which are only collected on demand. */
export interface FullReport extends ThreadReport {
  readonly connections: readonly OpenConnection[]
  /** Cumulative metrics, in the JSON form of prom-client. */
  readonly metrics: readonly object[]
}

export type HttpWorkerMessage =
  /** The worker is listening or, if `error` is set, has failed to listen. */
  | { readonly kind: 'listening'; readonly error?: string }
  | { readonly kind: 'request'; readonly request: PassedRequest }
  /** The next chunk of a request body. An undefined chunk marks the end. */
  | {
      readonly kind: 'body'
      readonly id: number
      readonly chunk?: Uint8Array | undefined
      readonly error?: PassedError
    }
  /** Requests the next chunk of a response. */
  | { readonly kind: 'more'; readonly id: number }
  /** Cancels the rest of a response. */
  | { readonly kind: 'enough'; readonly id: number }
  | { readonly kind: 'left'; readonly caller: number; readonly reason: string }
  | { readonly kind: 'report'; readonly report: ThreadReport }
  | { readonly kind: 'collected'; readonly report: FullReport }
  | {
      readonly kind: 'log'
      readonly level: 'debug' | 'info' | 'warn' | 'error'
      readonly fields: object
      readonly message: string
    }
  | { readonly kind: 'stopped' }
  | CallMessage

export type MainMessage =
  | { readonly kind: 'reply'; readonly id: number; readonly route: string; readonly reply: PassedReply }
  | { readonly kind: 'error'; readonly id: number; readonly route: string; readonly error: PassedError }
  /** Asks the worker for a request's body: all of it, or its next chunk. */
  | {
      readonly kind: 'read'
      readonly id: number
      readonly how: 'whole' | 'part'
      readonly holder: Holder | undefined
      readonly bytesMax: number | undefined
    }
  /** The next chunk of a response. An undefined chunk marks the end, and `failed` aborts the response. */
  | {
      readonly kind: 'piece'
      readonly id: number
      readonly piece?: string | Uint8Array | undefined
      readonly failed?: string
    }
  /** Requests a full report. The worker responds in FIFO order. */
  | { readonly kind: 'collect' }
  | { readonly kind: 'close'; readonly connection: number }
  | { readonly kind: 'stop' }
  | { readonly kind: 'answer'; readonly answer: CallAnswer }

/** The offset that converts this thread's `performance.now()` to a monotonic clock shared by all threads. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6 - performance.now()
}
