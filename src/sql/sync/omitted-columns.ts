/**
 * The definition of a table for a local replica that omits some of its columns. They keep their places and hold NULL, so
 * constraints, generated columns and indexes that depend on them are left to the cluster. SQLite has no interface to
 * these expressions, but in its grammar each is the parenthesis after CHECK or AS.
 */
import { type SqlWord, wordsOf } from '../portable/index.ts'

/** `columns`: all columns, in order. The result's `omitted` also has the generated columns that depend on `unsynced`. */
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
  // Iterating over a set also visits items added during the loop.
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
 * Each `NOT NULL`, and the parenthesis after each CHECK and AS. `place`: the position of the column or table
 * constraint.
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
