/**
 * Classifies statements for clients, by a coarser split than `SqlTokens`. It also has to cope with other dialects and with
 * pasted text, so it knows dollar quotes and Unicode spaces, and leaves numbers and placeholders in pieces.
 */
import { KEPT, type Outcome } from '../../base/index.ts'
import { unquote } from './quote.ts'
import { commentCloser, dollarQuote, quoteCloser, skipEnclosed } from './scanner.ts'
import { StatementCollector } from './statement-end.ts'

/** Spaces, a word, or any other single character. */
const PLAIN_PIECE = /\s+|[\p{L}_][\p{L}\p{M}\p{N}_$]*|./suy
const BLANK = /^(?:\s|--|\/\*)/
const QUOTED = /^(?:['"`[]|\$.*\$)/s

/** All pieces of the text, which together are the text. Quoted text and comments are one piece. */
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

/** Whether a statement changes rows. For others, SQLite returns the number of the last one that did. */
export function countsRows(sql: string): boolean {
  const [verb = ''] = headOf(sql, 1)
  return WRITES.has(verb) || verb === 'WITH'
}

/** The effect of a statement on the surrounding transaction. */
export type TransactionStep =
  | { readonly kind: 'begin' | 'commit' | 'rollback' | 'none' }
  | { readonly kind: 'savepoint' | 'release'; readonly name: string }

export function transactionStepOf(sql: string): TransactionStep {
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

const CHANGES = new Set([...WRITES, 'WITH', 'CREATE', 'DROP', 'ALTER'])
/** A text with one of these cannot run as one transaction. */
const OWN_SESSION = new Set([
  'BEGIN',
  'COMMIT',
  'END',
  'ROLLBACK',
  'SAVEPOINT',
  'RELEASE',
  'PRAGMA',
  'VACUUM',
])
const TEMPORARY = new Set(['TEMP', 'TEMPORARY'])
/** Longer texts may not run as one transaction, either. */
const INSPECTED_MAX = 64 * 1024

/**
 * Whether a failed request may have changed something. `text`: the request, if it was a single text and no transaction.
 * `message`: its error.
 */
export function outcomeOfFailure(text: string | undefined, message: string): Exclude<Outcome, 'applied'> {
  const isPartial = message.endsWith(KEPT) || (text !== undefined && mayApplyInPart(text))
  return isPartial ? 'unknown' : 'not-applied'
}

/**
 * Statements before the one that fails stay if the text cannot run as one transaction, and rows before the one that
 * fails stay with OR FAIL. (Entries of older feature levels do not say so in their error.)
 */
function mayApplyInPart(text: string): boolean {
  if (/\bor\s+fail\b/i.test(text)) return true
  if (!/;\s*\S/.test(text)) return false
  const collector = new StatementCollector()
  for (const line of text.split('\n')) collector.push(line)
  collector.end()
  const heads = collector.take().map(({ sql = '' }) => headOf(sql, 2))
  if (heads.length < 2 || !heads.some(([verb = '']) => CHANGES.has(verb))) return false
  return (
    text.length > INSPECTED_MAX ||
    heads.some(([verb = '', next = '']) => OWN_SESSION.has(verb) || TEMPORARY.has(next))
  )
}
