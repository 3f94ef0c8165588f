/**
 * A rehearsal (`removed-rows.ts`) overlooks rows that the device had, if their table has since been renamed or closed to
 * the caller, or if a changed claim hides them. So a confined write conflicts if it could cascade to such a table. Only
 * the schema decides that, and no hidden row.
 */
import { namesIn, quoteIdentifier, type SqlStatement, wordsOf } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'
import { isReadable, type RemovedRows, type RowCounter } from './removed-rows.ts'
import { isWithin } from './row-set.ts'

const BLIND =
  'an earlier write was not applied in full, and this one may delete rows that the device can no longer see. Check the current rows, and write again'
const SCHEMA = "SELECT type, tbl_name, sql FROM main.sqlite_schema WHERE type IN ('table', 'trigger')"

interface CascadingWrite {
  readonly statements: readonly SqlStatement[]
  readonly removed: RemovedRows
  /** The claims whose values differ from the device's. */
  readonly claims: readonly string[]
}

/** Returns a `check` for the write's `WriteRun`. */
export function blindCascadeCheck(
  session: SqliteSession,
  { statements, removed, claims }: CascadingWrite,
): (counter: RowCounter) => string | undefined {
  // Read now: reloading the rules in the middle of a write would reopen its connection.
  const claimsOf = claims.length > 0 ? session.reliesOn.claimsOf : undefined
  const isBlind = (counter: RowCounter): boolean => {
    const schema = session.connection.texts(SCHEMA)
    const present = new Map(schema.map(([, name = '']) => [name.toLowerCase(), name]))
    const synced = new Set(removed.tables)
    const mayBeRenamed = !synced.isSubsetOf(present)
    return [...cascadesOf(statements, schema)].some((table) => {
      const name = present.get(table)
      if (name === undefined) return false
      if (!synced.has(table)) return mayBeRenamed
      const used = claimsOf?.([quoteIdentifier(name)], 'any')
      return claims.some((one) => used?.has(one) || used?.has(undefined)) || !isReadable(name, counter)
    })
  }
  let mayBeBlind = !isWithin(removed, {})
  return (counter) => {
    mayBeBlind &&= isBlind(counter)
    return mayBeBlind ? BLIND : undefined
  }
}

/** The lower-case tables from which the statements may remove rows through foreign keys and triggers. */
function cascadesOf(
  statements: readonly SqlStatement[],
  schema: readonly (readonly string[])[],
): ReadonlySet<string> {
  const edges = schema.flatMap(([, name = '', sql = '']) => {
    const table = name.toLowerCase()
    return wordsOf(sql).flatMap(({ word }, i, words) => {
      const other = words[i + 1]?.name ?? ''
      if (word === 'references') return { from: other, to: table }
      return word === 'from' && words[i - 1]?.word === 'delete' ? { from: table, to: other } : []
    })
  })
  const byTable = Map.groupBy(edges, ({ from }) => from)
  const next = (table: string): string[] => byTable.get(table)?.map(({ to }) => to) ?? []
  const reached = new Set(statements.flatMap(({ sql }) => [...namesIn(sql)].flatMap(next)))
  for (const table of reached) for (const other of next(table)) reached.add(other)
  return reached
}
