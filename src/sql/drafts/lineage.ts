/**
 * Tracks whether the commits that a tip has kept really take effect as they did there: all of them, in order, and with
 * no other write in between. Only then was the tip's data ever committed.
 */
export class Lineage {
  /** The request ids of the kept commits, with their places from 1. */
  readonly #places = new Map<string, number>()
  #applied = 0
  #succeeded = 0
  #hasFailure = false
  #isBroken = false
  /** Whether the database was loaded, restored or deleted. */
  isReplaced = false
  #waiters: { readonly count: number; readonly resolve: (holds: boolean) => void }[] = []

  get length(): number {
    return this.#places.size
  }

  get isBroken(): boolean {
    return this.#isBroken
  }

  add(requestId: string): void {
    this.#places.set(requestId, this.#places.size + 1)
  }

  /** Call this for each write of the namespace that this node has applied, in the log's order. */
  applied(requestId: string): void {
    const place = this.#places.get(requestId) ?? Infinity
    // An earlier place is a retry, which changes nothing.
    if (place > this.#applied + 1) this.break()
    else if (place > this.#applied && !this.#isBroken) this.#applied = place
    this.#wake()
  }

  /** Call this with the leader's response to each commit, in order. An unknown outcome is no success. */
  settled(isSuccess: boolean): void {
    this.#hasFailure ||= !isSuccess
    if (this.#hasFailure) this.break()
    else this.#succeeded++
    this.#wake()
  }

  /** Notes that something else has changed the database. */
  break(): void {
    this.#isBroken = true
    this.#wake()
  }

  /** Whether the first `count` commits have taken effect as on the tip. Undefined while that is not known. */
  holds(count: number): boolean | undefined {
    if (count <= Math.min(this.#applied, this.#succeeded)) return true
    return this.#hasFailure || (this.#isBroken && count > this.#applied) ? false : undefined
  }

  untilKnown(count: number): Promise<boolean> {
    return new Promise((resolve) => {
      this.#waiters.push({ count, resolve })
      this.#wake()
    })
  }

  #wake(): void {
    if (this.#waiters.length === 0) return
    this.#waiters = this.#waiters.filter(({ count, resolve }) => {
      const holds = this.holds(count)
      if (holds !== undefined) resolve(holds)
      return holds === undefined
    })
  }
}
