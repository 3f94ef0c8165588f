/**
 * The lexical rules of SQL, as in SQLite's tokenize.c, to the extent that they decide where a token ends: comments,
 * quotes and names. `SqlTokens` reads tokens with them. `statement-end.ts` and `statement-kind.ts` use the same rules.
 */
import { unquote } from './quote.ts'

export type TokenKind =
  /** A keyword or an unquoted name. */
  | 'word'
  /** A name in `"…"`, `` `…` `` or `[…]`. */
  | 'quoted'
  /** A `'…'` literal. SQLite also accepts it as an identifier where the grammar requires one. */
  | 'string'
  /** A number, a blob or a placeholder. */
  | 'value'
  /** One character of an operator, a parenthesis, a comma, … */
  | 'symbol'
  /** A token that SQLite rejects: an unterminated quote or an unrecognized character. */
  | 'illegal'

const TAB = 9
const RETURN = 13
const SPACE = 32
const DOUBLE_QUOTE = 34
const HASH = 35
const DOLLAR = 36
const SINGLE_QUOTE = 39
export const LEFT_PARENTHESIS = 40
export const RIGHT_PARENTHESIS = 41
const STAR = 42
const DASH = 45
const DOT = 46
const SLASH = 47
const COLON = 58
export const SEMICOLON = 59
const QUESTION = 63
const AT = 64
const LEFT_BRACKET = 91
const UNDERSCORE = 95
const BACKTICK = 96
export const BYTE_ORDER_MARK = 0xfeff

/** Moves from token to token without allocating memory. */
export class SqlTokens {
  readonly #sql: string
  kind: TokenKind = 'illegal'
  /** The token is `sql.slice(start, end)`. */
  start = 0
  end = 0

  constructor(sql: string) {
    this.#sql = sql
  }

  /** Moves to the next token. Returns false at the end. */
  next(): boolean {
    const sql = this.#sql
    this.start = skipBlanks(sql, this.end)
    if (this.start >= sql.length) {
      this.end = sql.length
      return false
    }
    this.end = this.#scan(sql, this.start)
    return true
  }

  isSymbol(code: number): boolean {
    return this.kind === 'symbol' && this.#sql.charCodeAt(this.start) === code
  }

  /**
   * The name that the token stands for, in lower case: a word itself, or a quoted name or string without its
   * quotes.
   */
  name(): string {
    const text = this.#sql.slice(this.start, this.end)
    return (this.kind === 'quoted' || this.kind === 'string' ? unquote(text) : text).toLowerCase()
  }

  /** Scans the token at `start`, sets `kind`, and returns the token's end position. */
  #scan(sql: string, start: number): number {
    const code = sql.charCodeAt(start)
    const quote = quoteCloser(code)
    if (quote !== undefined) {
      let close = sql.indexOf(quote, start + 1)
      // A doubled quote character is an escaped quote, except in `[…]`.
      while (close >= 0 && quote !== ']' && sql[close + 1] === quote) close = sql.indexOf(quote, close + 2)
      return this.#closedAt(close, code === SINGLE_QUOTE ? 'string' : 'quoted')
    }
    if (isBlobStart(sql, start)) return this.#closedAt(sql.indexOf("'", start + 2), 'value')
    if (isNameStart(code)) return this.#set('word', skipName(sql, start + 1))
    if (isDigit(code) || (code === DOT && isDigit(sql.charCodeAt(start + 1)))) {
      return this.#set('value', skipNumber(sql, start + 1))
    }
    if (code === QUESTION) return this.#set('value', skipDigits(sql, start + 1))
    if (code === DOLLAR || code === AT || code === COLON || code === HASH)
      return this.#placeholder(sql, start)
    return this.#set('symbol', start + 1)
  }

  #set(kind: TokenKind, end: number): number {
    this.kind = kind
    return end
  }

  #closedAt(close: number, kind: TokenKind): number {
    return close < 0 ? this.#set('illegal', this.#sql.length) : this.#set(kind, close + 1)
  }

  /**
   * Scans a named placeholder: `:a`, `@a`, `$a`, or Tcl's `$a::b` and `$a(b)`. The parentheses may contain anything but
   * spaces.
   */
  #placeholder(sql: string, start: number): number {
    let position = start + 1
    let names = 0
    for (;;) {
      const code = sql.charCodeAt(position)
      if (isName(code)) {
        names++
        position++
      } else if (code === COLON && sql.charCodeAt(position + 1) === COLON) {
        position += 2
      } else if (code === LEFT_PARENTHESIS && names > 0) {
        position = skipArgument(sql, position + 1)
        const isClosed = sql.charCodeAt(position) === RIGHT_PARENTHESIS
        return isClosed ? this.#set('value', position + 1) : this.#set('illegal', position)
      } else {
        break
      }
    }
    return this.#set(names > 0 ? 'value' : 'illegal', position)
  }
}

/** Returns every token that could be a table name, in lower case. This includes keywords, aliases and strings. */
export function namesIn(sql: string): Set<string> {
  const names = new Set<string>()
  const tokens = new SqlTokens(sql)
  while (tokens.next()) if (NAMES.has(tokens.kind)) names.add(tokens.name())
  return names
}

const NAMES: ReadonlySet<TokenKind> = new Set(['word', 'quoted', 'string'])

/** Returns the matching closing quote, or undefined if `code` is not an opening quote. */
export function quoteCloser(code: number): string | undefined {
  if (code === SINGLE_QUOTE) return "'"
  if (code === DOUBLE_QUOTE) return '"'
  if (code === BACKTICK) return '`'
  return code === LEFT_BRACKET ? ']' : undefined
}

/** The end marker of the comment that opens at this position. */
export function commentCloser(sql: string, at: number): string | undefined {
  const code = sql.charCodeAt(at)
  if (code === DASH && sql.charCodeAt(at + 1) === DASH) return '\n'
  return code === SLASH && sql.charCodeAt(at + 1) === STAR ? '*/' : undefined
}

const DOLLAR_QUOTE = /\$(?:[A-Za-z_]\w*)?\$/y

/**
 * Returns the PostgreSQL dollar quote (`$tag$`) at this position, if any. SQLite has no such syntax, but recognizing it
 * keeps a quoted function body from being split into statements that would run separately.
 */
export function dollarQuote(sql: string, at: number): string | undefined {
  if (sql.charCodeAt(at) !== DOLLAR) return undefined
  DOLLAR_QUOTE.lastIndex = at
  return DOLLAR_QUOTE.exec(sql)?.[0]
}

/** The end of the quote or comment that opens at this position. The end of the text if it is never closed. */
export function skipEnclosed(sql: string, at: number, closer: string): number {
  const close = sql.indexOf(closer, at + closer.length)
  return close < 0 ? sql.length : close + closer.length
}

function skipBlanks(sql: string, from: number): number {
  let position = from
  while (position < sql.length) {
    const code = sql.charCodeAt(position)
    if (isBlank(code) || code === BYTE_ORDER_MARK) {
      position++
      continue
    }
    const closer = commentCloser(sql, position)
    // If a block comment's opening delimiter is the last thing in the text, SQLite reads it as two operators.
    if (closer === undefined || (closer === '*/' && position + 2 === sql.length)) break
    position = skipEnclosed(sql, position, closer)
  }
  return position
}

export function isBlank(code: number): boolean {
  return code === SPACE || (code >= TAB && code <= RETURN)
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57
}

/** Whether the character can start an identifier. Every non-ASCII character can. */
function isNameStart(code: number): boolean {
  return (code >= 97 && code <= 122) || (code >= 65 && code <= 90) || code === UNDERSCORE || code >= 128
}

export function isName(code: number): boolean {
  return isNameStart(code) || isDigit(code) || code === DOLLAR
}

function isBlobStart(sql: string, start: number): boolean {
  const code = sql.charCodeAt(start)
  return (code === 88 || code === 120) && sql.charCodeAt(start + 1) === SINGLE_QUOTE
}

export function skipName(sql: string, from: number): number {
  let position = from
  while (isName(sql.charCodeAt(position))) position++
  return position
}

function skipNumber(sql: string, from: number): number {
  let position = from
  while (isName(sql.charCodeAt(position)) || sql.charCodeAt(position) === DOT) position++
  return position
}

/** Finds the next space or closing parenthesis. */
function skipArgument(sql: string, from: number): number {
  let position = from
  while (position < sql.length) {
    const code = sql.charCodeAt(position)
    if (isBlank(code) || code === RIGHT_PARENTHESIS) break
    position++
  }
  return position
}

function skipDigits(sql: string, from: number): number {
  let position = from
  while (isDigit(sql.charCodeAt(position))) position++
  return position
}

/** A token of a SQL text. */
export interface SqlWord {
  readonly kind: TokenKind
  readonly start: number
  readonly end: number
  /** The token in lower case if it is an unquoted word, otherwise "". */
  readonly word: string
  /** The token's character if it is a symbol, otherwise "". */
  readonly symbol: string
  /** The lowercase identifier if the token can serve as one, otherwise "". String literals qualify too. */
  readonly name: string
  /** Whether the token is an unsigned numeric literal. */
  readonly isNumber: boolean
}

/** A placeholder for a missing token. */
export const NOTHING: SqlWord = Object.freeze({
  kind: 'symbol',
  start: 0,
  end: 0,
  word: '',
  symbol: '',
  name: '',
  isNumber: false,
})

export function wordsOf(sql: string): SqlWord[] {
  const words: SqlWord[] = []
  const tokens = new SqlTokens(sql)
  while (tokens.next()) {
    const { kind, start, end } = tokens
    const name = NAMES.has(kind) ? tokens.name() : ''
    const word = kind === 'word' ? name : ''
    const symbol = kind === 'symbol' ? sql.slice(start, end) : ''
    const isNumber = kind === 'value' && /^\d+$/.test(sql.slice(start, end))
    words.push({ kind, start, end, word, symbol, name, isNumber })
  }
  return words
}
