/**
 * Prevents an offline write's values from landing in the wrong columns after a migration. Each write records the
 * columns that its tables had on the client. SQLite's columns have no stable ids, so swapping two names is
 * indistinguishable from reordering the columns, and both count as conflicts. Replicas run this check when they apply a
 * log entry, so its results must not change within a feature level. For later writes, see `column-conflicts.ts`.
 */
import { foldCase, type SqlStatement, type SqlWord, wordsOf } from '../portable/index.ts'

/** A table's name, followed by its columns. */
export type ColumnLayout = readonly string[]

/**
 * Returns a conflict message if a migration since `layouts` was recorded may have changed which columns the statements
 * refer to.
 */
export function layoutConflict(
  layouts: readonly ColumnLayout[],
  statements: readonly SqlStatement[],
  columnsOf: (table: string) => readonly string[],
): string | undefined {
  let uses: readonly ColumnUse[] | undefined
  for (const [table = '', ...columns] of layouts) {
    const [before, now] = [columns.map(foldCase), columnsOf(table).map(foldCase)]
    if (before.length === now.length && before.every((name, i) => name === now[i])) continue
    uses ??= statements.map(({ sql }) => useIn(withoutReturning(wordsOf(sql))))
    const [name, moved] = [table.toLowerCase(), movedColumns(before, now)]
    const added = now.filter((column) => !before.includes(column)).map((column) => column.toLowerCase())
    const isAffected = ({ names, references, expandsAll, byPosition }: ColumnUse): boolean =>
      byPosition.has(name) ||
      (names.has(name) &&
        (expandsAll || !names.isDisjointFrom(moved) || added.some((one) => references.has(one))))
    if (uses.some(isAffected))
      return `a migration has changed the columns of ${table}. Check the values, and write again`
  }
  return undefined
}

/** Returns the column names that may now refer to a different column, or to none. */
export function movedColumns(before: readonly string[], now: readonly string[]): ReadonlySet<string> {
  const [old, present] = [new Set(before), new Set(now)]
  const [wasKept, isKept] = [before.filter((name) => present.has(name)), now.filter((name) => old.has(name))]
  const reordered = new Set(wasKept.filter((name, i) => name !== isKept[i]))
  // A new name at an old column's position may mean that the column was renamed.
  const moved = before.filter(
    (name, i) => now[i] !== name && (reordered.has(name) || !old.has(now[i] ?? name)),
  )
  return new Set([...moved, ...old.difference(present)].map((name) => name.toLowerCase()))
}

interface ColumnUse {
  readonly names: ReadonlySet<string>
  /** The names that could resolve to a new column. Excludes strings and function names. */
  readonly references: ReadonlySet<string>
  /** Whether the statement uses all columns, through `SELECT *` or NATURAL JOIN. */
  readonly expandsAll: boolean
  /** Tables whose columns are used by position: in an INSERT without a column list, or in `IN table`. */
  readonly byPosition: ReadonlySet<string>
}

export function useIn(words: readonly SqlWord[]): ColumnUse {
  const token = (i: number): string => words[i]?.word || words[i]?.symbol || ''
  const byPosition = new Set<string>()
  let expandsAll = false
  for (const i of words.keys()) {
    const isStar = token(i) === '*' && ['select', 'distinct', 'all', ',', '.'].includes(token(i - 1))
    expandsAll ||= token(i) === 'natural' || (isStar && token(i - 3) !== 'exists')
    if (token(i) !== 'into' && (token(i) !== 'in' || token(i + 1) === '(')) continue
    const table = token(i + 2) === '.' ? i + 3 : i + 1
    const next = token(token(table + 1) === 'as' ? table + 3 : table + 1)
    if (next !== '(' && next !== 'default') byPosition.add(words[table]?.name ?? '')
  }
  const namesOf = (some: readonly SqlWord[]): Set<string> => new Set(some.map(({ name }) => name))
  const references = namesOf(words.filter(({ kind }, i) => kind !== 'string' && token(i + 1) !== '('))
  return { names: namesOf(words), references, expandsAll, byPosition }
}

/** Strips RETURNING clauses, which do not affect what is stored. */
export function withoutReturning(words: readonly SqlWord[]): readonly SqlWord[] {
  let isInside = false
  return words.filter(({ word, symbol }) => {
    isInside = word === 'returning' || (isInside && symbol !== ';')
    return !isInside
  })
}
