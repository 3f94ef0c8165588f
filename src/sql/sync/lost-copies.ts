/**
 * Protects the originals of a copy that was not made. A rejected write keeps its own values, so the app can retry it.
 * But the values that it would have read, as with INSERT … SELECT, exist only in their rows. So a later write conflicts
 * if it removes rows of a table that the copy read, or updates a column that it read.
 *
 * SQLite does not report which rows a statement reads, so this goes by names, and errs towards a conflict.
 */

import { ALL_COLUMNS, isSource, updatedColumns, type Write } from '../conflicts/missed-columns.ts'
import { isWithin } from '../conflicts/row-set.ts'
import { namesIn } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'
import { cascadesOf, SCHEMA } from './blind-cascades.ts'

/** Returns a conflict message if the write may destroy such originals. `missed`: see `conflicts/missed-columns.ts`. */
export function lostCopyConflict(
  session: SqliteSession,
  write: Write,
  missed: readonly string[],
): string | undefined {
  const sources = new Set(missed.filter(isSource).map((one) => one.slice(1)))
  const isUnknown = missed.includes(ALL_COLUMNS)
  if (sources.size === 0 && !isUnknown) return undefined
  const updated = updatedColumns([write]).flatMap((one) => {
    const [table = '', column = ''] = one.split('.')
    return column === '*' || sources.has('*') || sources.has(column) ? table : []
  })
  const table =
    removedFrom(session, write).find((one) => isUnknown || sources.has(one)) ??
    updated.find((one) => sources.has(one))
  return (
    table &&
    `an earlier write that may have copied from ${table} was not applied in full, and this one would delete or overwrite the originals. Retry or dismiss that write, and then retry this one`
  )
}

/** The synced tables from which the write may have removed rows on the device. No hidden row decides this. */
function removedFrom(session: SqliteSession, { statements, effects }: Write): readonly string[] {
  if (isWithin(effects?.removed, {})) return []
  const named = new Set(statements.flatMap(({ sql }) => [...namesIn(sql)]))
  const reached = named.union(cascadesOf(statements, session.connection.texts(SCHEMA)))
  return effects?.removed?.tables?.filter((table) => reached.has(table)) ?? []
}
