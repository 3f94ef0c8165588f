/** The number of runs of random tests. */
const all = process.env.ALL_RUNS === '1'

/**
 * Returns `count` with ALL_RUNS=1, as set by `npm run test:long`, and otherwise `some`, by default a quarter.
 */
export function runs(count: number, some = Math.ceil(count / 4)): number {
  return all ? count : some
}
