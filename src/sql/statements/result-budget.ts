/**
 * Bounds what a request returns. Whether a request exceeds its budget is replicated state, so every replica counts
 * alike, even if no caller waits there.
 *
 * From feature level 8, the budget covers rows, column names and error messages. A read that exceeds it fails alone.
 * RETURNING cannot, because its statement has already made its changes, so the whole request is then undone.
 *
 * Earlier levels count only the rows of reads.
 */
import { KEPT, RESULT_BUDGET_LEVEL } from '../../base/index.ts'
import { cutMessage, resultsTooLarge, type SqlErrorResult } from '../errors.ts'
import { SQL_MESSAGE_LENGTH_MAX, SQL_RESULT_BYTES_MAX } from '../limits.ts'

/**
 * A request's messages are cut to {@link SHORT_LENGTH} once they total this much. That is more than a stored outcome can
 * hold, so before level 8, results are only cut if they are too large to store, and they remain too large afterwards.
 */
const WHOLE_LENGTH = 64 * 1024
/** Enough for the prefixes by which old entries classify errors, see `legacyDetails`. */
export const SHORT_LENGTH = 256

export class ResultBudget {
  /** Whether RETURNING, column names and messages count. */
  readonly countsAll: boolean
  bytesLeft: number
  /** Messages and keys count separately, because a stored outcome may keep only the keys. */
  readonly #wholeLeft = { message: WHOLE_LENGTH, foreignKey: WHOLE_LENGTH }

  constructor(featureLevel: number, bytes = SQL_RESULT_BYTES_MAX) {
    this.countsAll = featureLevel >= RESULT_BUDGET_LEVEL
    this.bytesLeft = bytes
  }

  /** Whether a logged request must be undone. Ask between statements. */
  get isExceeded(): boolean {
    return this.countsAll && this.bytesLeft < 0
  }

  /** Counts rows or names. Throws if they are those of a read, and do not fit. */
  take(bytes: number, isRead: boolean): void {
    if (isRead || this.countsAll) this.bytesLeft -= bytes
    if (isRead && this.bytesLeft < 0) throw resultsTooLarge()
  }

  /** Counts an error, and returns what remains of it. */
  keep<Failure extends SqlErrorResult>(error: Failure): Failure {
    const suffix = error.message.endsWith(KEPT) ? KEPT : ''
    const message =
      this.#cut(error.message.slice(0, error.message.length - suffix.length), 'message') + suffix
    const key = error.details?.foreignKey
    if (key === undefined) return { ...error, message }
    return { ...error, message, details: { ...error.details, foreignKey: this.#cut(key, 'foreignKey') } }
  }

  #cut(text: string, field: 'message' | 'foreignKey'): string {
    const lengthMax = Math.max(this.#wholeLeft[field], SHORT_LENGTH)
    const kept = cutMessage(text, this.countsAll ? Math.min(lengthMax, SQL_MESSAGE_LENGTH_MAX) : lengthMax)
    this.#wholeLeft[field] -= kept.length
    if (this.countsAll) this.bytesLeft -= Buffer.byteLength(kept)
    return kept
  }
}
