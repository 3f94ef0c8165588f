/**
 * Classifies statements for clients, using a coarser tokenizer than `SqlTokens`. To cope with other dialects and pasted
 * text, it recognizes dollar quotes and Unicode spaces. Numbers and placeholders may be split into several tokens.
 */
import { unquote } from './quote.ts'
import { commentCloser, dollarQuote, quoteCloser, skipEnclosed } from './scanner.ts'

/** Spaces, a word, or any other single character. */
const PLAIN_PIECE = /\s+|[\p{L}_][\p{L}\p{M}\p{N}_$]*|./suy
const BLANK = /^(?:\s|--|\/\*)/
const QUOTED = /^(?:['"`[]|\$.*\$)/s

/** Splits the text losslessly into pieces. Each quoted string or comment is one piece. */
export function* piecesOf(sql: string): Generator<string, void, undefined> {
  for (let at = 0; at < sql.length; ) {
    const closer = quoteCloser(sql.charCodeAt(at)) ?? commentCloser(sql, at) ?? dollarQuote(sql, at)
    PLAIN_PIECE.lastIndex = at
    const end =
      closer === undefined ? at + (PLAIN_PIECE.exec(sql)?.[0].length ?? 1) : skipEnclosed(sql, at, closer)
    yield sql.slice(at, end)
    at = end
  }
}

/**
 * Converts CR line endings to LF, except in quoted text. SQLite ends a `--` comment only at LF, so a comment would
 * otherwise swallow the following lines.
 */
export function withLineFeeds(sql: string): string {
  const converted = sql.replaceAll(/\r(?!\n|$)/g, '\n')
  if (converted === sql) return sql
  let at = 0
  return Array.from(piecesOf(converted), (piece) => {
    at += piece.length
    return QUOTED.test(piece) ? sql.slice(at - piece.length, at) : piece
  }).join('')
}

/** All tokens except spaces and comments: words in upper case, and quoted text as a whole. */
export function* tokensOf(sql: string): Generator<string, void, undefined> {
  for (const piece of piecesOf(sql)) {
    if (!BLANK.test(piece)) yield QUOTED.test(piece) ? piece : piece.toUpperCase()
  }
}

/** The first tokens of a statement, or all if it has fewer. */
export function headOf(sql: string, count: number): string[] {
  const head: string[] = []
  for (const token of tokensOf(sql)) if (head.push(token) === count) break
  return head
}

/** The name that a token stands for, without quotes, in lower case. */
export function tokenName(token = ''): string {
  return (quoteCloser(token.charCodeAt(0)) === undefined ? token : unquote(token)).toLowerCase()
}

/** Verbs of statements that change rows. `WITH` can begin such a statement, too. */
export const WRITES = new Set(['INSERT', 'REPLACE', 'UPDATE', 'DELETE'])

/**
 * Whether the statement is of a kind that changes rows, and so has its own affected-row count. For other statements,
 * SQLite repeats the count of the last INSERT, UPDATE or DELETE.
 */
export function countsRows(sql: string): boolean {
  const [verb = ''] = headOf(sql, 1)
  return WRITES.has(verb) || verb === 'WITH'
}

/** Whether a statement certainly changes nothing. */
export function isRead(sql: string): boolean {
  const [verb = ''] = headOf(sql, 1)
  return (
    /^(?:SELECT|VALUES|EXPLAIN)$/.test(verb) ||
    (verb === 'WITH' && WRITES.isDisjointFrom(new Set(tokensOf(sql))))
  )
}

/** The effect of a statement on the surrounding transaction. */
export type TransactionStep =
  | { readonly kind: 'begin' | 'commit' | 'rollback' | 'none' }
  | { readonly kind: 'savepoint' | 'release'; readonly name: string }

export function transactionStepOf(sql: string): TransactionStep {
  if (/^(?:select|insert|update|delete) /i.test(sql)) return { kind: 'none' } // without the cost of tokens
  // SQLite skips empty statements.
  const head: string[] = []
  for (const token of tokensOf(sql)) if ((token !== ';' || head.length > 0) && head.push(token) === 5) break
  const [verb, ...rest] = head
  switch (verb) {
    case 'BEGIN':
      return { kind: 'begin' }
    case 'COMMIT':
    case 'END':
      return { kind: 'commit' }
    case 'ROLLBACK':
      return { kind: rest.includes('TO') ? 'none' : 'rollback' }
    case 'SAVEPOINT':
      return { kind: 'savepoint', name: tokenName(rest[0]) }
    case 'RELEASE':
      return { kind: 'release', name: tokenName(rest[rest[0] === 'SAVEPOINT' ? 1 : 0]) }
    default:
      return { kind: 'none' }
  }
}
