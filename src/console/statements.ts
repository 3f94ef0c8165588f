/** Splits the text in the editor into statements, and prepares them for one request. */
import { headOf, piecesOf, StatementCollector, transactionStepOf, unquote } from '../sql/portable/index.ts'

/** Splits text into statements exactly as the SQL shell does. The last statement needs no semicolon. */
export function splitStatements(text: string): string[] {
  const collector = new StatementCollector()
  for (const line of text.split('\n')) collector.push(line)
  collector.end()
  return collector.take().flatMap(({ sql }) => sql ?? [])
}

interface Batch {
  readonly statements: readonly string[]
  /** Whether to run the statements as one transaction. */
  readonly transaction: boolean
  /** Whether the statements include transaction control, such as BEGIN or COMMIT. */
  readonly hasControl: boolean
}

/**
 * Turns the editor's text into a batch. Multiple statements run atomically, because later ones probably depend on
 * earlier ones. A script with BEGIN, COMMIT or ROLLBACK controls its own transactions.
 */
export function batchOf(text: string): Batch {
  const all = splitStatements(text)
  const kinds = all.map((sql) => transactionStepOf(sql).kind)
  const controls = kinds.filter((kind) => /begin|commit|rollback/.test(kind)).length
  // If the script is a single BEGIN … COMMIT block, send it as one ordinary atomic request. Such requests work even
  // before a cluster upgrade is finalized, when interactive transactions may be unavailable.
  if (controls === 2 && kinds[0] === 'begin' && kinds.at(-1) === 'commit')
    return { statements: all.slice(1, -1), transaction: true, hasControl: false }
  if (controls > 0) return { statements: all, transaction: false, hasControl: true }
  return { statements: withoutLastSettings(all), transaction: all.length > 1, hasControl: false }
}

/**
 * Drops any trailing `PRAGMA foreign_keys`, which migration scripts use to turn foreign keys back on. The pragma cannot
 * run in a transaction. It is also unnecessary, because the setting is reset after each request.
 */
function withoutLastSettings(statements: readonly string[]): readonly string[] {
  const isSetting = (sql: string): boolean => /^PRAGMA FOREIGN_KEYS [=(]/.test(headOf(sql, 3).join(' '))
  const last = statements.findLastIndex((sql) => !isSetting(sql))
  return last === -1 ? statements : statements.slice(0, last + 1)
}

/** SQLite reads an unknown "name" as a string, so a renamed or mistyped column would yield false rows. `name` fails. */
export function withStrictNames(sql: string): string {
  const isName = (piece = ''): boolean => /^".*"$/s.test(piece)
  const strict = [...piecesOf(sql)].map((piece, i, pieces) => {
    if (!isName(piece)) return piece
    // A doubled quote splits a name into adjacent pieces.
    const start = isName(pieces[i - 1]) ? '"' : '`'
    return start + unquote(piece).replaceAll('`', '``') + (isName(pieces[i + 1]) ? '' : '`')
  })
  return strict.join('')
}

/** Replaces each `?` placeholder with the corresponding string. */
export function fillIn(sql: string, values: readonly string[]): string {
  let at = 0
  return Array.from(piecesOf(sql), (piece) => (piece === '?' ? (values[at++] ?? 'NULL') : piece)).join('')
}
