/** Options of every call. */
import type { Credentials, Principal } from './access/index.ts'

export interface CallOptions {
  readonly signal?: AbortSignal
  /** How long to wait for a response. @default 10_000 */
  readonly timeoutMs?: number
  /** @default 'default' */
  readonly namespace?: string
  /** The user who makes the call. @default none */
  readonly credentials?: Credentials
  /**
   * The caller, for servers that act on behalf of others. @default the user of `credentials`, or the node itself if
   * there are none
   */
  readonly principal?: Principal
}

export interface RequestOptions {
  /**
   * Idempotency key: a unique string of 1 to 256 characters. A request retried with the same id, through any node, is
   * applied once and returns its first response. Ids are retained for 15 minutes, within the limits in
   * docs/reference/limits.md. Without an id, only the called node retries the request, until the call times out.
   */
  readonly requestId?: string
}

export interface ExecutionOptions {
  /**
   * Execution timeout of all statements together, in milliseconds (fractions allowed). Statements that exceed it fail
   * with `query timeout` or `execute timeout`. Reads are limited by the clock, and rejected with `SQL_TIMEOUT` if they
   * time out before they start. Requests that go through the log are limited to a number of SQLite instructions, the
   * same on every replica.
   * @default no limit for reads, the leader's `writeTimeoutMs` for writes
   */
  readonly executionTimeoutMs?: number
}
