/**
 * A rehearsal (`conflicts/removed-rows.ts`) overlooks rows that the device had, if their table has since been renamed
 * or closed to the caller, or if a changed claim hides them. A narrowed rule or a lost membership can also hide the
 * rows that an earlier write failed to move. So a confined write conflicts if it could cascade to such a table. Only
 * the schema and the caller's own writes decide that, and no hidden row.
 */

import { ALL_COLUMNS } from '../conflicts/missed-columns.ts'
import { isReadable, type RemovedRows, type RowCounter } from '../conflicts/removed-rows.ts'
import { isWithin } from '../conflicts/row-set.ts'
import type { WriteRun } from '../conflicts/write-run.ts'
import { namesIn, quoteIdentifier, type SqlStatement, wordsOf } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'

const BLIND =
  'an earlier write was not applied in full, and this one may delete rows that the device can no longer see. Check the current rows, and write again'
export const SCHEMA = "SELECT type, tbl_name, sql FROM main.sqlite_schema WHERE type IN ('table', 'trigger')"

type Schema = readonly (readonly string[])[]

interface CascadingWrite {
  readonly statements: readonly SqlStatement[]
  readonly removed: RemovedRows
  /** The claims whose values differ from the device's. */
  readonly claims: readonly string[]
  /** The columns missed so far, see `conflicts/missed-columns.ts`. Undefined for a caller that can read all rows. */
  readonly missed: ((run: WriteRun) => readonly string[]) | undefined
}

/** Returns a `check` for the write's `WriteRun`. */
export function blindCascadeCheck(
  session: SqliteSession,
  { statements, removed, claims, missed }: CascadingWrite,
): (counter: RowCounter, run: WriteRun) => string | undefined {
  // Read now: reloading the rules in the middle of a write would reopen its connection.
  const claimsOf = claims.length > 0 ? session.reliesOn.claimsOf : undefined
  const isBlind = (counter: RowCounter, columns: readonly string[]): boolean => {
    const schema = session.connection.texts(SCHEMA)
    const present = new Map(schema.map(([, name = '']) => [name.toLowerCase(), name]))
    const synced = new Set(removed.tables)
    const mayBeRenamed = !synced.isSubsetOf(present)
    return [...cascadesOf(statements, schema)].some((table) => {
      const name = present.get(table)
      if (name === undefined) return false
      if (!synced.has(table)) return mayBeRenamed
      if (missesMove(session, { table, columns, schema })) return true
      const used = claimsOf?.([quoteIdentifier(name)], 'any')
      return claims.some((one) => used?.has(one) || used?.has(undefined)) || !isReadable(name, counter)
    })
  }
  const removesRows = !isWithin(removed, {})
  // The answer can only change when the write itself turns out to be partial.
  const answers = new Map<boolean, boolean>()
  return (counter, run) => {
    if (removesRows && !answers.has(run.isPartial))
      answers.set(run.isPartial, isBlind(counter, missed?.(run) ?? []))
    return answers.get(run.isPartial) ? BLIND : undefined
  }
}

/** Whether a missed column may tie the table's rows to a parent, through a foreign key or a trigger that deletes them. */
function missesMove(
  { connection }: SqliteSession,
  {
    table,
    columns,
    schema,
  }: { readonly table: string; readonly columns: readonly string[]; readonly schema: Schema },
): boolean {
  if (columns.includes(ALL_COLUMNS)) return true
  const missed = columns
    .filter((one) => one.startsWith(`${table}.`))
    .map((one) => one.slice(table.length + 1))
  if (missed.length === 0) return false
  const listed = (pragma: string, at: number): string[] =>
    connection
      .texts(`PRAGMA main.${pragma}(${quoteIdentifier(table)})`)
      .map((row) => row[at]?.toLowerCase() ?? '')
  const [present, keys] = [listed('table_info', 1), listed('foreign_key_list', 3)]
  const triggers = schema
    .filter(([type, , sql = '']) => type === 'trigger' && edgesOf('', sql).some(({ to }) => to === table))
    .map(([, , sql = '']) => namesIn(sql))
  // A column that is not present is `*`, or may be a renamed key.
  return missed.some(
    (one) => !present.includes(one) || keys.includes(one) || triggers.some((names) => names.has(one)),
  )
}

/** The ways in which the CREATE statement of a table, or of its trigger, lets a delete spread. */
function edgesOf(table: string, sql: string): { readonly from: string; readonly to: string }[] {
  return wordsOf(sql).flatMap(({ word }, i, words) => {
    const other = words[i + 1]?.name ?? ''
    if (word === 'references') return { from: other, to: table }
    return word === 'from' && words[i - 1]?.word === 'delete' ? { from: table, to: other } : []
  })
}

/** The lower-case tables from which the statements may remove rows through foreign keys and triggers. */
export function cascadesOf(statements: readonly SqlStatement[], schema: Schema): ReadonlySet<string> {
  const edges = schema.flatMap(([, name = '', sql = '']) => edgesOf(name.toLowerCase(), sql))
  const byTable = Map.groupBy(edges, ({ from }) => from)
  const next = (table: string): string[] => byTable.get(table)?.map(({ to }) => to) ?? []
  const reached = new Set(statements.flatMap(({ sql }) => [...namesIn(sql)].flatMap(next)))
  for (const table of reached) for (const other of next(table)) reached.add(other)
  return reached
}
