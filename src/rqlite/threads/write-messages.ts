/** Between a thread that encodes writes and the main thread. */
import type { DatabaseResponse } from '../../api/index.ts'
import type { HttpReply } from '../../http/index.ts'

export interface WriteQuestion {
  readonly kind: 'write'
  readonly id: number
  /** See `EncodedWriteService`. */
  readonly content: Uint8Array
  /** The request's header. */
  readonly authorization: string | undefined
}

/** With neither `response` nor `failure`, nothing was done, and the main thread has to get the request itself. */
export interface WriteAnswer {
  readonly kind: 'written'
  readonly id: number
  readonly response?: DatabaseResponse
  readonly failure?: HttpReply
}
