/** Removes values from statements and errors. Only text that is known to be free of them is kept. */
import { detailsOf, type SqlFailure } from '../../base/index.ts'
import { NOTHING, type SqlWord, wordsOf } from '../../sql/portable/index.ts'

const SQL_CHARS_MAX = 1_000
const SQLITE_CONSTRAINT_TRIGGER = 1811
/** SQLite's extended codes whose messages quote only the schema: size, type and constraint errors. */
const SAFE_SQLITE_CODES = new Set([18, 20, 275, 787, 1299, 1555, 2067, 2579, 3091])
const SAFE_REASONS = new Set([
  'denied',
  'rule-broken',
  'timeout',
  'database-full',
  'results-too-large',
  'conflict',
])
const SAFE_CODES = new Set(['NOT_AUTHORIZED', 'LIMIT_EXCEEDED', 'CALL_TIMEOUT', 'SQL_READ_TIMEOUT'])

/** Replaces literals with `?`, and drops comments. */
export function redactSql(whole: string, hasSyntaxError = false): string {
  const sql = whole.slice(0, SQL_CHARS_MAX)
  const words = wordsOf(sql)
  // After an unescaped quote, as in 'O'Brien', the rest of a value looks like names.
  const isBroken = hasSyntaxError || words.some(({ kind }) => kind === 'illegal')
  let text = ''
  for (const [i, { kind, start, end }] of words.entries()) {
    if (start > (words[i - 1]?.end ?? start)) text += ' '
    const isLiteral = kind === 'string' || kind === 'value' || kind === 'illegal'
    text += isLiteral ? '?' : sql.slice(start, end)
    const next = words[i + 1] ?? NOTHING
    const touchesWord = next.start === end && next.kind === 'word'
    if (kind === 'string' && (isBroken || touchesWord)) return `${text} …`
  }
  return whole.length > sql.length ? `${text} …` : text
}

/** SQLite reads `"text"` as a string if it names nothing. `names` are in lower case. */
export function redactUnknownNames(sql: string, names: ReadonlySet<string>): string {
  const words = wordsOf(sql)
  const mayBeString = ({ start, name }: SqlWord, i: number): boolean => {
    const [before = NOTHING, after = NOTHING] = [words[i - 1], words[i + 1]]
    const isName = before.symbol === '.' || after.symbol === '.' || before.word === 'as'
    return sql[start] === '"' && !isName && !names.has(name)
  }
  return words
    .filter(mayBeString)
    .reduceRight((text, { start, end }) => `${text.slice(0, start)}?${text.slice(end)}`, sql)
}

/** `sql` is the redacted statement. */
export function redactReason(failure: SqlFailure & { readonly code?: string }, sql: string): string {
  const { code = 'SQL_FAILED', message } = failure
  const { reason, extendedCode = 0 } = detailsOf(failure)
  // Without details, the reason is a guess from the message, which a trigger may have raised.
  const isSafe = failure.details && (SAFE_REASONS.has(reason ?? '') || SAFE_SQLITE_CODES.has(extendedCode))
  if (isSafe || SAFE_CODES.has(code)) return message
  if (extendedCode === SQLITE_CONSTRAINT_TRIGGER) return 'a trigger raised an error'
  // Full-text search reports a term of its parameter as a missing column.
  const [, missing] =
    /^no such (?:table|column|function): ([\w.]+)$/.exec(message) ??
    /^table \w+ has no column named (\w+)$/.exec(message) ??
    []
  const names = new Set(wordsOf(sql).map(({ name }) => name))
  if (
    missing
      ?.toLowerCase()
      .split('.')
      .every((part) => names.has(part))
  )
    return message
  return reason === 'syntax' ? 'syntax error' : (reason?.replaceAll('-', ' ') ?? code)
}
