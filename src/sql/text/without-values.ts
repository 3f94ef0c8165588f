import { SqlTokens } from '../portable/index.ts'

/** What precedes a token that can only be a name. */
const BEFORE_NAME = /(?:\.|\b(?:(?<!DISTINCT )FROM|JOIN|INTO|UPDATE|SET|TABLE|INDEX|AS))$/i
const LOOKBEHIND_CHARS = 20

/**
 * Replaces literals and placeholders with `?`, and drops comments. SQLite reads `"x"` as a string if no column has that
 * name, so double-quoted text stays only where it cannot be a value.
 */
export function withoutValues(sql: string): string {
  const tokens = new SqlTokens(sql)
  let text = ''
  for (let previousEnd = 0; tokens.next(); previousEnd = tokens.end) {
    const { kind, start, end } = tokens
    const isName =
      kind === 'quoted' &&
      (sql[start] !== '"' || sql[end] === '.' || BEFORE_NAME.test(text.slice(-LOOKBEHIND_CHARS)))
    if (start > previousEnd) text += ' '
    text += isName || kind === 'word' || kind === 'symbol' ? sql.slice(start, end) : '?'
  }
  return text.trim()
}
