/** Redacts user data from SQL statements and error messages. Text is kept only if it is known to contain no values. */
import { detailsOf, type SqlFailure } from '../../base/index.ts'
import { denialOf, NOTHING, type SqlWord, wordsOf } from '../../sql/portable/index.ts'

const SQL_CHARS_MAX = 1_000
const SQLITE_CONSTRAINT_TRIGGER = 1811
/** SQLite's extended codes for size, type and constraint errors. Their messages quote only the schema, never values. */
const SAFE_SQLITE_CODES = new Set([18, 20, 275, 787, 1299, 1555, 2067, 2579, 3091])
const SAFE_REASONS = new Set([
  'denied',
  'rule-broken',
  'timeout',
  'database-full',
  'results-too-large',
  'conflict',
])
const SAFE_CODES = new Set([
  'NOT_AUTHORIZED',
  'LIMIT_EXCEEDED',
  'CALL_TIMEOUT',
  'SQL_READ_TIMEOUT',
  'AUTH_INVALID',
  'AUTH_REQUIRED',
  'AUTH_THROTTLED',
  'GATEWAY_ORIGIN_REFUSED',
  'NONCE_INVALID',
  'REFRESH_TOKEN_INVALID',
  'SIGNATURE_MISMATCH',
])

/**
 * Redacts and joins statements. Stops after the first truncated one: a badly quoted value may contain a semicolon, so
 * the next "statement" may be the rest of that value.
 */
export function redactStatements(statements: readonly string[], hasSyntaxError: boolean): string {
  const redacted = statements.map((sql) => redactSql(sql, hasSyntaxError))
  const truncated = redacted.findIndex((sql) => sql.endsWith('…'))
  return (truncated < 0 ? redacted : redacted.slice(0, truncated + 1)).join(';\n').slice(0, SQL_CHARS_MAX)
}

/** Replaces literals with `?`, and drops comments. */
function redactSql(whole: string, hasSyntaxError: boolean): string {
  const sql = whole.slice(0, SQL_CHARS_MAX)
  const words = wordsOf(sql)
  // With bad quoting, as in 'O'Brien', parts of a value look like identifiers and would escape redaction. So broken SQL
  // is truncated where its values may begin.
  const isBroken =
    hasSyntaxError || words.some((word, i) => word.kind === 'illegal' || isGlued(word, words[i + 1]))
  let text = ''
  for (const [i, word] of words.entries()) {
    const { kind, start, end, symbol } = word
    if (start > (words[i - 1]?.end ?? start)) text += ' '
    const isLiteral =
      kind === 'string' || kind === 'value' || kind === 'illegal' || isGlued(word, words[i + 1])
    text += isLiteral ? '?' : sql.slice(start, end)
    if (isBroken && (isLiteral || /[=(<>]/.test(symbol))) return `${text} …`
  }
  return whole.length > sql.length ? `${text} …` : text
}

function isGlued({ kind, end }: SqlWord, next = NOTHING): boolean {
  return end === next.start && kind !== 'symbol' && next.kind !== 'symbol'
}

/**
 * Redacts double-quoted words that are not in `names` (lower case), because SQLite reads an unknown `"identifier"` as a
 * string literal. The console sends a filter's double quotes as backticks, so those may hold a value too.
 */
export function redactUnknownNames(sql: string, names: ReadonlySet<string>): string {
  const words = wordsOf(sql)
  const mayBeString = ({ start, name }: SqlWord, i: number): boolean => {
    const [before = NOTHING, after = NOTHING] = [words[i - 1], words[i + 1]]
    const isName = before.symbol === '.' || after.symbol === '.' || before.word === 'as'
    return /["`]/.test(sql.charAt(start)) && !isName && !names.has(name)
  }
  return words
    .filter(mayBeString)
    .reduceRight((text, { start, end }) => `${text.slice(0, start)}?${text.slice(end)}`, sql)
}

/** Returns the failure's message without any user values. `sql` is the statement, already redacted. */
export function redactReason(failure: SqlFailure & { readonly code?: string }, sql: string): string {
  const { code = 'SQL_FAILED' } = failure
  const message =
    code === 'FEED_QUERY_FAILED'
      ? failure.message.replace(/^cannot subscribe to the query: /, '')
      : failure.message
  const { reason, extendedCode = 0 } = detailsOf(failure)
  // Trust `reason` only if the failure has structured `details`. Otherwise it was inferred from the message, and a
  // trigger can raise a message that looks safe but contains user data.
  const isSafe = failure.details && (SAFE_REASONS.has(reason ?? '') || SAFE_SQLITE_CODES.has(extendedCode))
  // The "not allowed for restricted callers" message quotes the statement's first word. Replace that word, because it
  // may be part of a badly quoted value.
  if (isSafe) return message.replace(/^.*(?= is not allowed for restricted callers)/s, 'this statement')
  if (SAFE_CODES.has(code)) return message.replace(/(?<=(?:publish|subscribe) to )".*/s, 'this topic')
  // A denied feed names only a table of the schema.
  if (code === 'FEED_FILTER_INVALID' && denialOf(message)) return message
  const [fixed] =
    /^(?:malformed JSON|bad JSON path|integer overflow|ambiguous column name|fts5: syntax error)/.exec(
      message,
    ) ?? []
  if (fixed !== undefined) return fixed
  if (extendedCode === SQLITE_CONSTRAINT_TRIGGER) return 'a trigger raised an error'
  // Full-text search can report a search term as a missing column, so a missing name is only safe to log if it occurs
  // in the redacted SQL.
  const [, missing] =
    /^no such (?:table|column|function): ([\w.]+)$/.exec(message) ??
    /^table \w+ has no column named (\w+)$/.exec(message) ??
    []
  const mayBeValue = ({ start }: SqlWord): boolean =>
    sql[start] === '`' && message.startsWith('no such column')
  const names = new Set(
    wordsOf(sql)
      .filter((word) => !mayBeValue(word))
      .map(({ name }) => name),
  )
  if (
    missing
      ?.toLowerCase()
      .split('.')
      .every((part) => names.has(part))
  )
    return message
  return reason === 'syntax' ? 'syntax error' : (reason?.replaceAll('-', ' ') ?? code)
}
