/**
 * Decides which rows of a request to collect: all if a caller wants them, otherwise those that are stored for request
 * deduplication. The others are only stepped over.
 *
 * Whether a request's rows are few enough to be stored is replicated state, and must not depend on
 * whether a caller on this node wants them. So they are counted in the same way in both cases, including the
 * rows of statements that failed later.
 */
export class RowKeeper {
  readonly isWanted: boolean
  readonly #rememberBytesMax: number
  #bytesLeft: number
  #isAgain = false

  /** `rememberBytesMax`: in the units of `Statement.rowBytes`. By default, nothing is remembered. */
  constructor({
    isWanted,
    rememberBytesMax = -1,
  }: { isWanted: boolean; rememberBytesMax?: number | undefined }) {
    this.isWanted = isWanted
    this.#rememberBytesMax = rememberBytesMax
    this.#bytesLeft = rememberBytesMax
  }

  /** Resets for a rerun of the request. The rerun reads all rows, to use as much memory as if a caller wanted them. */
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

  /** Must be called for everything collected while `isGathering` is true. */
  count(bytes: number): void {
    this.#bytesLeft -= bytes
  }
}
