/**
 * Stable ids for columns, which SQLite lacks. A column's id is its original name. It keeps the id when it is renamed or
 * its table is rebuilt, and a column that reuses a name gets a new one. `sync/column-history.ts` records them.
 */
import { foldCase } from '../portable/index.ts'

/** All names are case-folded. */
export interface ColumnIds {
  /** The table's columns when recording began. Nothing is known of earlier migrations. */
  readonly first: readonly string[]
  /** The ids that differ from the name. An unused name has the id that its next column will get. */
  readonly ids: readonly (readonly [name: string, id: string])[]
}

/** The size of the hashes at the start of a table's schema digest. */
const HASHES_BYTES = 32

export function idsOf(columns: readonly string[], recorded: ColumnIds | undefined): string[] {
  const ids = new Map(recorded?.ids)
  return columns.map(foldCase).map((name) => ids.get(name) ?? name)
}

/**
 * Encodes the ids of `columns` for the end of a table's schema digest. Clients of all versions store that digest with
 * the rows, so a replica that 0.3.0 has filled knows the ids as soon as its app is updated.
 */
export function digestSuffix(columns: readonly string[], recorded: ColumnIds | undefined): Uint8Array {
  if (recorded === undefined) return new Uint8Array(0)
  const names = new Set(columns.map(foldCase))
  const ids = recorded.ids.filter(([name]) => names.has(name))
  return new TextEncoder().encode(JSON.stringify({ first: recorded.first, ids }))
}

/** Undefined if no migration of the table had been recorded. */
export function idsInDigest(digest: Uint8Array | undefined): ColumnIds | undefined {
  if (digest === undefined || digest.length <= HASHES_BYTES) return undefined
  return JSON.parse(new TextDecoder().decode(digest.subarray(HASHES_BYTES)))
}
