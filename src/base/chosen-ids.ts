/**
 * The outcome of a rejected write whose request id the application has chosen. It may be a retry, and no node can rule
 * out that an earlier attempt was applied, or is still on its way. So only a result from the log, such as a failed
 * statement, is final. Services report on one attempt; each API that takes such ids passes their errors through here.
 */

import { DebrosError, detailsOf } from './errors.ts'
import type { SqlFailure } from './sql-errors.ts'

/** HTTP APIs say this in a header, because clients decide by the status whether to retry. */
export const OUTCOME_HEADER = 'x-debros-outcome'
export const REJECTED_OUTCOME = 'unknown'

/** These come only from the log, which has then decided about all attempts. */
const FINAL = ['ENTRY_SKIPPED', 'KV_NOT_A_COUNTER', 'REQUEST_ANSWER_LOST']

const attempts = new WeakMap<object, DebrosError>()

/** Runs a write. Its rejection keeps its code, but has an unknown outcome if the options have a request id. */
export function withChosenId<T>(
  options: { readonly requestId?: string | undefined } | undefined,
  write: () => Promise<T>,
): Promise<T> {
  if (!options?.requestId) return write()
  return (async () => await write())().catch((cause: unknown) => {
    if (!(cause instanceof DebrosError) || cause.outcome !== 'not-applied' || FINAL.includes(cause.code))
      throw cause
    const { code, message, retryable, details } = cause
    const error = new DebrosError(code, message, { outcome: REJECTED_OUTCOME, retryable, details, cause })
    attempts.set(error, cause)
    throw error
  })
}

/** Undoes {@link withChosenId}, for a gateway that relays the attempt. */
export function errorOfAttempt(error: unknown): unknown {
  return attempts.get(error as object) ?? error
}

/** Whether a statement has failed outside the log, so that it is not final: its caller may have lost the right to write. */
export function isRejection(failed: SqlFailure): boolean {
  return detailsOf(failed).reason === 'write-in-query'
}
