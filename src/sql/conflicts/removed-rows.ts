/**
 * Keeps a write from destroying rows that an earlier, rejected write was meant to move out of its way. After a
 * write that was rejected, undone or applied to fewer rows, a write may only delete or overwrite the synced rows that it
 * did on the device, cascades included.
 *
 * A cascade also reaches rows that the caller may not read, and those must not decide the outcome. Rules cannot run in
 * the middle of a cascade, and often depend on the deleted parent. So the cluster rehearses the write, rolls it back,
 * and looks up the removed rows as the caller.
 */
import { StatementError } from '../errors.ts'
import { quoteIdentifier } from '../portable/index.ts'
import type { RowSet } from './row-set.ts'

/** The rows that a write removed on the device. See `devTellRemoved` in device-writes.c. */
export interface RemovedRows extends RowSet {
  /** The synced tables from which it could remove any. */
  readonly tables?: readonly string[]
  /** For each of `keys`, the pending write that added the row, or ''. */
  readonly origins?: readonly string[]
}

/** A row that a rehearsal removed: a row of VALUES with its hash and key, and the FROM clause that finds it. */
export interface RemovedKey {
  readonly values: string
  readonly from: string
}

export interface RowCounter {
  /** Counts a query's rows under the caller's rules. */
  readonly readable: (sql: string) => number
  /** The same, and within the write's filters. */
  readonly synced: (sql: string) => number
}

export const REMOVES_OTHERS =
  'an earlier write was not applied in full, and this one would now delete or overwrite rows that it spared on the device. Check the current rows, and write again'

/** Leaves out the rows that rejected writes had added: in the cluster, their keys belong to other rows. */
export function withoutLost(removed: RemovedRows, lost: ReadonlySet<string>): RemovedRows {
  const { keys = [], origins = [] } = removed
  if (!origins.some((tag) => lost.has(tag))) return removed
  const isKept = (_: unknown, i: number): boolean => !lost.has(origins[i] ?? '')
  return { ...removed, keys: keys.filter(isKept), origins: origins.filter(isKept) }
}

/**
 * Whether a rehearsal removed synced rows that the device did not. The queries contain the keys of hidden rows, so no
 * text from the client may become part of them.
 */
export function removesOthers(
  rows: readonly RemovedKey[],
  { keys = [], sum }: RowSet,
  count: RowCounter,
): boolean {
  const queries = [...Map.groupBy(rows, ({ from }) => from)]
    .map(([from, some]) => {
      const values = some.map((row) => row.values).join()
      return `SELECT column1 AS hash FROM (VALUES ${values}) debros_key WHERE EXISTS (SELECT 1 FROM ${from})`
    })
    // First without the client's filter, whose failure would show that its table has lost a hidden row.
    .filter((query) => (countReadable(query, count) ?? 0) > 0)
  if (queries.length === 0) return false
  // In HAVING, the client's hashes are only ever compared with those of readable rows.
  const differs =
    sum === undefined
      ? `max(hash NOT IN (${keys.map((key) => key | 0).join()}))`
      : `sum(hash) & 0xffffffff <> ${sum >>> 0}`
  return count.synced(`SELECT count(*) FROM (${queries.join(' UNION ALL ')}) HAVING ${differs}`) > 0
}

export function isReadable(table: string, count: RowCounter): boolean {
  return countReadable(`SELECT 1 FROM ${quoteIdentifier(table)} LIMIT 0`, count) !== undefined
}

/** Undefined if the caller may not read the table at all. */
function countReadable(query: string, count: RowCounter): number | undefined {
  try {
    return count.readable(query)
  } catch (error) {
    const reason = error instanceof StatementError && error.reason
    if (reason === 'denied' || reason === 'rule-broken') return undefined
    throw error
  }
}
