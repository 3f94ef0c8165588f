/** The result of a query as a list of rows, and the changes that turn it into the next result. */
import type { SqlValue } from '../sql/index.ts'
import type { LiveChange, RowValues } from './database.ts'
import { rowOf } from './sql-calls.ts'

export interface RowList {
  readonly rows: readonly RowValues[]
  /** A comparison key for each row. Two rows have equal values if and only if their keys are equal. */
  readonly keys: readonly string[]
  /** The column names. A schema change can alter them while the values stay the same. */
  readonly columns: string
}

export function rowListOf(columns: readonly string[], values: readonly (readonly SqlValue[])[]): RowList {
  const names = uniqueNames(columns)
  return {
    rows: values.map((row) => rowOf(names, row)),
    keys: values.map(rowKeyOf),
    columns: JSON.stringify(names),
  }
}

export function areListsEqual(a: RowList, b: RowList): boolean {
  return (
    a.columns === b.columns && a.keys.length === b.keys.length && a.keys.every((key, i) => key === b.keys[i])
  )
}

/** The property names for a live query's rows, in column order. Duplicate names get the suffixes `:1`, `:2` and so on. */
export function uniqueNames(columns: readonly string[]): string[] {
  const names = new Set<string>()
  for (const column of columns) {
    let name = column
    for (let i = 1; names.has(name); i++) name = `${column}:${i}`
    names.add(name)
  }
  return [...names]
}

/** Serializes a row for comparison. Two rows have equal values if and only if their strings are equal. */
export function rowKeyOf(row: readonly SqlValue[]): string {
  return JSON.stringify(
    row.map((value) => {
      if (value instanceof Uint8Array) return [LATIN.decode(value)]
      if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)))
        return [0, `${value}`]
      return value
    }),
  )
}

/** Maps each byte to a distinct character. */
const LATIN = new TextDecoder('latin1')

/**
 * Diffs two results. Rows that appear in both, in the same relative order, are kept. In each gap between them, old and
 * new rows are paired as `change`, and the surplus is removed or added. Each `at` is a position in the list after the
 * preceding changes.
 */
export function differenceOf(before: RowList, after: RowList): LiveChange[] {
  const changes: LiveChange[] = []
  let from = 0
  let to = 0
  const proceed = (oldEnd: number, newEnd: number): void => {
    for (; from < oldEnd && to < newEnd; from++, to++) {
      changes.push({ kind: 'change', at: to, row: after.rows[to] as RowValues }) // `to` is below the end
    }
    for (; to < newEnd; to++) changes.push({ kind: 'add', at: to, row: after.rows[to] as RowValues })
    for (; from < oldEnd; from++) changes.push({ kind: 'remove', at: to })
  }
  const kept = before.columns === after.columns ? keptRows(before.keys, after.keys) : []
  for (const [oldAt, newAt] of kept) {
    proceed(oldAt, newAt)
    from = oldAt + 1
    to = newAt + 1
  }
  proceed(before.keys.length, after.keys.length)
  return changes
}

/**
 * A common subsequence of the two lists, as ascending pairs of positions. It is the longest one if neither list has
 * duplicates.
 */
function keptRows(before: readonly string[], after: readonly string[]): [number, number][] {
  const same = Math.min(before.length, after.length)
  let start = 0
  while (start < same && before[start] === after[start]) start++
  let end = 0
  while (end < same - start && before[before.length - 1 - end] === after[after.length - 1 - end]) end++
  const places = new Map<string, number[]>()
  for (let at = after.length - end - 1; at >= start; at--) {
    const key = after[at] as string // `at` is within bounds
    const known = places.get(key)
    if (known === undefined) places.set(key, [at])
    else known.push(at)
  }
  const pairs: [number, number][] = []
  for (let at = start; at < before.length - end; at++) {
    const place = places.get(before[at] as string)?.pop() // `at` is within bounds
    if (place !== undefined) pairs.push([at, place])
  }
  const kept: [number, number][] = []
  for (let at = 0; at < start; at++) kept.push([at, at])
  kept.push(...longestIncreasing(pairs))
  for (let left = end; left > 0; left--) kept.push([before.length - left, after.length - left])
  return kept
}

/** Given pairs sorted by their first number, returns the longest subsequence in which the second number also increases. */
function longestIncreasing(pairs: readonly [number, number][]): [number, number][] {
  /**
   * Of all increasing subsequences of length n + 1 found so far, take the one that ends in the lowest second number.
   * `ends[n]` is the index of its last pair.
   */
  const ends: number[] = []
  const previous: number[] = []
  for (const [i, [, place]] of pairs.entries()) {
    let low = 0
    let high = ends.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((pairs[ends[middle] as number] as [number, number])[1] < place) low = middle + 1
      else high = middle
    }
    previous.push(low === 0 ? -1 : (ends[low - 1] as number))
    ends[low] = i
  }
  const rise: [number, number][] = []
  for (let i = ends.at(-1) ?? -1; i >= 0; i = previous[i] as number) rise.push(pairs[i] as [number, number])
  return rise.reverse()
}

/** Applies a change to `rows` in place. */
export function applyLiveChange<Row>(rows: Row[], change: LiveChange<Row>): void {
  if (change.kind === 'add') rows.splice(change.at, 0, change.row)
  else if (change.kind === 'change') rows[change.at] = change.row
  else if (change.kind === 'remove') rows.splice(change.at, 1)
}
