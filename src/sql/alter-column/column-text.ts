/**
 * The text of libSQL's `ALTER TABLE t ALTER COLUMN a TO a <definition>`. This only finds where definitions begin and end.
 * SQLite parses them, as part of a CREATE TABLE.
 */
import { StatementError } from '../errors.ts'
import { foldCase, NOTHING, type SqlWord, unquote, wordsOf } from '../portable/index.ts'

export interface ColumnChange {
  readonly schema: string | undefined
  readonly table: string
  readonly column: string
  /** The new column definition, beginning with the column's name. */
  readonly definition: string
}

/**
 * Parses libSQL's ALTER COLUMN. Returns undefined for any other statement, including SQLite's own ALTER COLUMN, which
 * has no TO.
 */
export function columnChangeOf(sql: string): ColumnChange | undefined {
  const words = wordsOf(sql)
  if (words.at(-1)?.symbol === ';') words.pop()
  const isQualified = words[3]?.symbol === '.'
  const [table = NOTHING, alter, keyword, column = NOTHING, to, ...definition] = words.slice(
    isQualified ? 4 : 2,
  )
  const keywords = [words[0], words[1], alter, keyword, to].map((token) => token?.word).join(' ')
  const [first, last] = [definition[0], definition.at(-1)]
  if (keywords !== 'alter table alter column to' || first === undefined) return undefined
  // Text after a comma or an unmatched parenthesis would change more than this column.
  if (endsOfItems(definition).length > 0) return undefined
  const nameOf = ({ kind, start, end }: SqlWord): string =>
    kind === 'quoted' || kind === 'string' ? unquote(sql.slice(start, end)) : sql.slice(start, end)
  return {
    schema: isQualified ? foldCase(nameOf(words[2] ?? NOTHING)) : undefined,
    table: nameOf(table),
    column: foldCase(nameOf(column)),
    definition: sql.slice(first.start, last?.end),
  }
}

/** Returns a table's CREATE statement, with the definition of the column at `position` replaced. */
export function withDefinition(create: string, position: number, definition: string): string {
  const words = wordsOf(create)
  const items = words.slice(words.findIndex(({ symbol }) => symbol === '(') + 1)
  const ends = [-1, ...endsOfItems(items)]
  const [first, last] = [items[(ends[position] ?? NaN) + 1], items[(ends[position + 1] ?? NaN) - 1]]
  if (first === undefined || last === undefined)
    throw new StatementError("cannot find the column's definition")
  return create.slice(0, first.start) + definition + create.slice(last.end)
}

/** The positions of the commas of a list, and of the parenthesis that closes it. */
function endsOfItems(words: readonly SqlWord[]): number[] {
  const ends: number[] = []
  let depth = 0
  for (const [i, { symbol }] of words.entries()) {
    if (depth === 0 && (symbol === ',' || symbol === ')')) ends.push(i)
    if (symbol === '(') depth++
    if (symbol === ')' && --depth < 0) break
  }
  return ends
}
