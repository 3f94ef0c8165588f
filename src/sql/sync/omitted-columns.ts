/**
 * Rewrites a table definition for a local replica that omits some columns. Omitted columns keep their positions but
 * hold NULL, so only the cluster maintains the constraints, generated columns and indexes that depend on them. SQLite
 * has no API for these expressions, so they are found by syntax: each is in parentheses after CHECK or AS.
 */
import { type SqlWord, wordsOf } from '../portable/index.ts'

/**
 * Rewrites the CREATE statements so that the `unsynced` columns can be NULL. `columns` lists all columns in order. The
 * returned `omitted` also includes generated columns that depend on unsynced ones.
 */
export function withoutColumns(
  [table = '', ...indexes]: readonly string[],
  columns: readonly string[],
  unsynced: readonly string[],
): { readonly sql: readonly string[]; readonly omitted: readonly string[] } {
  const omitted = new Set(unsynced.map((column) => column.toLowerCase()))
  const reads = (words: readonly SqlWord[]): boolean =>
    words.some(({ kind, name }, i) => kind !== 'string' && omitted.has(name) && words[i + 1]?.symbol !== '(')
  const clauses = clausesOf(table).map((clause) => ({
    ...clause,
    column: columns[clause.place]?.toLowerCase() ?? '',
  }))
  // Computes the transitive closure: the loop runs once more for each column that it adds to the set.
  for (const _ of omitted) {
    for (const { keyword, words, column } of clauses)
      if (keyword === 'as' && reads(words)) omitted.add(column)
  }
  let sql = table
  for (const { keyword, words, column } of clauses.reverse()) {
    if (keyword === 'not' ? !omitted.has(column) : !reads(words)) continue
    sql = `${sql.slice(0, words[0]?.start)}${keyword === 'not' ? 'NULL' : '(NULL)'}${sql.slice(words.at(-1)?.end)}`
  }
  const kept = indexes.filter((index) => {
    const words = wordsOf(index)
    return !reads(words.slice(words.findIndex(({ symbol }) => symbol === '(')))
  })
  return { sql: [sql, ...kept], omitted: columns.filter((column) => omitted.has(column.toLowerCase())) }
}

/**
 * Finds each `NOT NULL`, and the parenthesized expression after each CHECK and AS. `place` is the index of the
 * enclosing column definition or table constraint.
 */
function clausesOf(table: string): { keyword: string; words: SqlWord[]; place: number }[] {
  const clauses: ReturnType<typeof clausesOf> = []
  const words = wordsOf(table)
  let [depth, place, opened] = [0, 0, 0]
  for (const [i, { symbol, word }] of words.entries()) {
    if (symbol === '(' && ++depth === 2) opened = i
    if (symbol === ',' && depth === 1) place++
    if (depth === 1 && word === 'not' && words[i + 1]?.word === 'null')
      clauses.push({ keyword: word, words: words.slice(i, i + 2), place })
    const keyword = words[opened - 1]?.word
    if (symbol === ')' && --depth === 1 && (keyword === 'check' || keyword === 'as'))
      clauses.push({ keyword, words: words.slice(opened, i + 1), place })
  }
  return clauses
}
