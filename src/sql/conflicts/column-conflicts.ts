/**
 * Rejects an offline write if a name that it uses has vanished, or now means another column. The order of columns
 * matters only to statements that rely on it. From feature level 7 on, this replaces `layoutConflict` for writes that
 * carry column ids. Its results must not change within a feature level.
 */
import { foldCase, type SqlStatement, type SqlWord, wordsOf } from '../portable/index.ts'
import { type ColumnIds, idsOf } from './column-ids.ts'
import { type ColumnLayout, layoutConflict, movedColumns, useIn, withoutReturning } from './column-layouts.ts'

interface WrittenColumns {
  readonly layouts?: readonly ColumnLayout[] | undefined
  /** The ids of each layout's columns, or an empty list if none had been recorded. Absent in writes of 0.3.0. */
  readonly columnIds?: readonly (readonly string[])[] | undefined
}

export interface CurrentColumns {
  readonly columns: readonly string[]
  readonly recorded?: ColumnIds | undefined
}

/** Names that may be columns, by the table that they belong to. */
type ColumnNames = ReadonlyMap<string | typeof ANY_TABLE, ReadonlySet<string>>
const ANY_TABLE = undefined
const CLAUSES = new Set('into set values select with from where order limit on ;'.split(' '))
/** Keywords of writes that only name a column if they are quoted. */
const RESERVED = new Set(
  `all and as between case collate default delete distinct else escape except exists from group having in insert intersect
  into is isnull join limit not nothing notnull null on or order select set then union update using values when where`.split(
    /\s+/,
  ),
)

/** Returns a conflict message if a migration may have changed the meaning of the statements. */
export function columnConflict(
  { layouts = [], columnIds }: WrittenColumns,
  statements: readonly SqlStatement[],
  describe: (table: string) => CurrentColumns,
): string | undefined {
  if (columnIds === undefined) return layoutConflict(layouts, statements, (table) => describe(table).columns)
  let uses: readonly (ReturnType<typeof useIn> & { readonly columns: ColumnNames })[] | undefined
  for (const [at, [table = '', ...columns]] of layouts.entries()) {
    const { changed, keepsPositions } = compare(columns.map(foldCase), columnIds[at] ?? [], describe(table))
    if (changed.size === 0 && keepsPositions) continue
    uses ??= statements
      .map(({ sql }) => withoutReturning(wordsOf(sql)))
      .map((words) => ({ ...useIn(words), columns: columnNamesIn(words) }))
    const name = table.toLowerCase()
    for (const use of uses.filter(({ names }) => names.has(name))) {
      const [column] = [ANY_TABLE, name].flatMap((owner) => [
        ...changed.intersection(use.columns.get(owner) ?? new Set<string>()),
      ])
      if (column === undefined && !use.expandsAll && (keepsPositions || !use.byPosition.has(name))) continue
      const what = column === undefined ? 'columns' : `column ${column}`
      return `a migration has changed the ${what} of ${table}. Check the values, and write again`
    }
  }
  return undefined
}

/** `changed` includes new names, because they can capture a reference to an outer query's column. */
function compare(
  before: readonly string[],
  ids: readonly string[],
  { columns, recorded }: CurrentColumns,
): { readonly changed: ReadonlySet<string>; readonly keepsPositions: boolean } {
  const [now, nowIds] = [columns.map(foldCase), idsOf(columns, recorded)]
  const old = new Map(before.map((name, i) => [name, ids[i] ?? name]))
  const present = new Map(now.map((name, i) => [name, nowIds[i]]))
  const differing = [...before, ...now].filter((name) => old.get(name) !== present.get(name))
  // For migrations before recording began, the order is the only evidence of a swap.
  const unrecorded = ids.length === 0 ? [...movedColumns(before, recorded?.first ?? now)] : []
  // A column may get a new name and stay in its place, but not the name of another column.
  const isInPlace = (name: string, i: number): boolean =>
    (ids[i] ?? before[i]) === nowIds[i] && (name === before[i] || !old.has(name))
  const isSame = before.length === now.length && now.every(isInPlace)
  return {
    changed: new Set([...differing.map((name) => name.toLowerCase()), ...unrecorded]),
    keepsPositions: isSame && unrecorded.length === 0,
  }
}

/** The words that may name a column: not keywords, functions, qualifiers, target tables or string values. */
function columnNamesIn(words: readonly SqlWord[]): ColumnNames {
  const token = (i: number): string => words[i]?.word || words[i]?.symbol || ''
  const names = new Map<string | typeof ANY_TABLE, Set<string>>()
  const owners = assignedColumns(words)
  // SQLite accepts a string as a column's name after a dot, and in the lists of INSERT, SET and USING.
  let list = ''
  for (const [i, { kind, name }] of words.entries()) {
    const [previous, next] = [token(i - 1), token(i + 1)]
    if (['into', 'set', 'using'].includes(previous)) list = previous
    else if (list === 'into' && previous === ')') list = ''
    const isListed = list !== '' && ['set', '(', ','].includes(previous)
    if (kind === 'string' && previous !== '.' && !isListed) continue
    if (next === '(' || next === '.' || ['into', 'update', 'join'].includes(previous)) continue
    const owner = owners.get(i)
    if (!RESERVED.has(token(i))) names.set(owner, (names.get(owner) ?? new Set<string>()).add(name))
  }
  return names
}

/** Maps the positions of the columns that INSERT lists, or that SET assigns, to their table. */
function assignedColumns(words: readonly SqlWord[]): ReadonlyMap<number, string | undefined> {
  const token = (i: number): string => words[i]?.word || words[i]?.symbol || ''
  const owners = new Map<number, string | undefined>()
  let table: string | undefined
  let clause = ''
  let depth = 0
  for (const i of words.keys()) {
    const word = token(i)
    if (word === 'into' || (word === 'update' && token(i + 1) !== 'set')) {
      const at = token(i + 1) === 'or' ? i + 3 : i + 1
      table = words[token(at + 1) === '.' ? at + 2 : at]?.name
    }
    if (word === '(') depth++
    else if (word === ')') depth--
    else if (depth === 0 && CLAUSES.has(word)) clause = word
    const isAssigned = clause === 'set' && depth === 0 && ['set', ','].includes(token(i - 1))
    if (isAssigned || (clause === 'into' && depth === 1)) owners.set(i, table)
  }
  return owners
}
