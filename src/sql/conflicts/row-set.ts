/** A bounded summary of a set of rows, by the hashes of their primary keys. */

/** Lists the hashes, or has their checksum if there are too many. `{}` is the empty set. */
export interface RowSet {
  readonly keys?: readonly number[]
  readonly sum?: number
}

const LISTED_MAX = 1_000

export class RowTally {
  readonly #keys: number[] = []
  #sum = 0

  add(key: number): void {
    this.#sum = (this.#sum + key) | 0
    if (this.#keys.length <= LISTED_MAX) this.#keys.push(key)
  }

  get set(): RowSet {
    return this.#keys.length > LISTED_MAX ? { sum: this.#sum } : { keys: this.#keys }
  }
}

export function unionOf(sets: readonly RowSet[]): RowSet {
  const keys = sets.flatMap((set) => set.keys ?? [])
  const sums = sets.flatMap((set) => set.sum ?? [])
  if (sums.length === 0 && keys.length <= LISTED_MAX) return { keys }
  return { sum: [...keys, ...sums].reduce((sum, one) => (sum + one) | 0, 0) }
}

/** Whether all of `rows` are certainly among `others`. Checksums can only show that both are equal. */
export function isWithin(rows: RowSet = {}, others: RowSet = {}): boolean {
  return rows.sum === undefined
    ? new Set(rows.keys).isSubsetOf(new Set(others.keys))
    : rows.sum === others.sum
}
