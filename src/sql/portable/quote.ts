/** Quotes and unquotes identifiers and strings in SQL text. */

export function quoteIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

export function quoteString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

/**
 * Returns a SQL expression for the string. The expression contains no literal CR, because SQLite's shell converts CR LF
 * to LF even within strings.
 */
export function stringExpression(text: string): string {
  const quoted = quoteString(text)
  if (!text.includes('\r')) return quoted
  let mark = '\\r'
  for (let i = 0; text.includes(mark); i++) mark = `\\r${i}`
  return `replace(${quoted.replaceAll('\r', mark)},'${mark}',char(13))`
}

/** Removes the quotes from a token, in any of SQLite's quoting styles. */
export function unquote(token: string): string {
  const quote = token.charAt(0)
  const inner = token.slice(1, -1)
  return quote === '[' ? inner : inner.replaceAll(quote + quote, quote)
}

/** Lowercases only ASCII letters, as SQLite does when it compares identifiers. */
export function foldCase(name: string): string {
  return name.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase())
}
