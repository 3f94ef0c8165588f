/**
 * Decides which result rows of a request to collect: all of them if a caller is waiting, otherwise only those stored
 * for request deduplication. Other rows are stepped over.
 *
 * Whether a result is small enough to store is replicated state, so it must not depend on whether a caller on this node
 * is waiting. Rows are therefore counted identically in both cases, including those of statements that later fail.
 */
export class RowKeeper {
  readonly isWanted: boolean
  readonly #rememberBytesMax: number
  #bytesLeft: number
  #isAgain = false

  /**
   * `rememberBytesMax` is the largest result to store for deduplication, as measured by `Statement.rowBytes`. By
   * default, nothing is stored.
   */
  constructor({
    isWanted,
    rememberBytesMax = -1,
  }: { isWanted: boolean; rememberBytesMax?: number | undefined }) {
    this.isWanted = isWanted
    this.#rememberBytesMax = rememberBytesMax
    this.#bytesLeft = rememberBytesMax
  }

  /**
   * Resets for a rerun of the request. A rerun reads every row on every replica, whether or not a caller is waiting
   * there. Otherwise the caller's replica would need more SQLite memory than the others, and could be the only one to
   * run out.
   */
  again(): void {
    this.#bytesLeft = this.#rememberBytesMax
    this.#isAgain = true
  }

  /** Whether rows are read, even if only to measure them. */
  get readsAll(): boolean {
    return this.isWanted || this.#isAgain
  }

  /** Whether rows are still collected. */
  get isGathering(): boolean {
    return this.isWanted || this.canRemember
  }

  /** Whether the rows counted so far are small enough to store for request deduplication. */
  get canRemember(): boolean {
    return this.#bytesLeft >= 0
  }

  /**
   * Counts bytes against the size limit for stored results. Must be called for everything collected while `isGathering`
   * is true.
   */
  count(bytes: number): void {
    this.#bytesLeft -= bytes
  }
}
