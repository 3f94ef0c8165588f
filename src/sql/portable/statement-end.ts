/**
 * Finds the semicolons that end statements, using the state machine of `sqlite3_complete` (complete.c). The shell, the
 * console and the engine all use this module, so they split a script identically.
 */
import {
  BYTE_ORDER_MARK,
  commentCloser,
  dollarQuote,
  isBlank,
  isName,
  LEFT_PARENTHESIS,
  quoteCloser,
  RIGHT_PARENTHESIS,
  SEMICOLON,
  skipName,
} from './scanner.ts'

type State = 'start' | 'normal' | 'explain' | 'create' | 'trigger' | 'semicolon' | 'end'
type Kind = 'semicolon' | 'other' | 'explain' | 'create' | 'temp' | 'trigger' | 'end'

/** The next state by token kind. `other` applies to kinds that are not listed. */
type Transitions = Readonly<Partial<Record<Kind, State>> & { other: State }>

/** The state transitions. Triggers need extra states, because their bodies contain semicolons and end only at `; END;`. */
const TRANSITIONS: Readonly<Record<State, Transitions>> = {
  start: { semicolon: 'start', other: 'normal', explain: 'explain', create: 'create' },
  normal: { semicolon: 'start', other: 'normal' },
  explain: {
    semicolon: 'start',
    other: 'explain',
    create: 'create',
    explain: 'normal',
    temp: 'normal',
    trigger: 'normal',
    end: 'normal',
  },
  create: { semicolon: 'start', other: 'normal', temp: 'create', trigger: 'trigger' },
  trigger: { semicolon: 'semicolon', other: 'trigger' },
  semicolon: { semicolon: 'semicolon', other: 'trigger', end: 'end' },
  end: { semicolon: 'start', other: 'trigger' },
}

const KEYWORDS: ReadonlyMap<string, Kind> = new Map<string, Kind>([
  ['explain', 'explain'],
  ['create', 'create'],
  ['temp', 'temp'],
  ['temporary', 'temp'],
  ['trigger', 'trigger'],
  ['end', 'end'],
])
const KEYWORD_LENGTH_MAX = 'temporary'.length

/** The terminator of a `--` comment. It is optional at the end of the text. */
const LINE_END = '\n'
/** The vertical tab, which SQLite's parser treats as whitespace but `sqlite3_complete` does not. */
const VERTICAL_TAB = 11
/** Text without semicolons, parentheses, or the beginning of a quote or comment. */
const PLAIN = /[^;()'"`[/-]+/y

export class StatementEnd {
  readonly #holdsFunctions: boolean
  #state: State = 'start'
  /** The delimiter that closes the open quote or comment. '' if there is none. */
  #closer = ''
  #depth = 0
  #isEmpty = true

  /** With `holdsFunctions`, the body of a PostgreSQL function is treated as one token, see `dollarQuote`. */
  constructor({ holdsFunctions = false } = {}) {
    this.#holdsFunctions = holdsFunctions
  }

  /** Whether a statement, a quote or a comment has begun and not ended. */
  get isOpen(): boolean {
    return this.#state !== 'start' || this.#isQuoting
  }

  /** Whether a statement has begun. */
  get isBegun(): boolean {
    return this.#state !== 'start'
  }

  /** Whether the most recently found statement is just a semicolon. */
  get isEmpty(): boolean {
    return this.#isEmpty
  }

  /** Whether a quote, comment, parenthesis or trigger body is open. */
  get isEnclosed(): boolean {
    return this.#isQuoting || this.#depth > 0 || this.#state === 'trigger' || this.#state === 'semicolon'
  }

  get #isQuoting(): boolean {
    return this.#closer !== '' && this.#closer !== LINE_END
  }

  reset(): void {
    this.#state = 'start'
    this.#closer = ''
    this.#depth = 0
  }

  /**
   * Returns the position after the next semicolon that ends a statement, even an empty one. Returns -1 if there is
   * none: call again with the next chunk, from position 0. Chunks must not split a word or a comment opener.
   */
  find(text: string, from: number): number {
    for (let at = from; at < text.length; ) {
      if (this.#closer !== '') {
        const end = text.indexOf(this.#closer, at)
        if (end === -1) return -1
        at = end + this.#closer.length
        this.#closer = ''
        continue
      }
      // Skip plain text in bulk: it cannot change the `normal` state, and makes up most of a long statement.
      PLAIN.lastIndex = at
      if (this.#state === 'normal' && !this.#holdsFunctions && PLAIN.test(text)) {
        at = PLAIN.lastIndex
        continue
      }
      const code = text.charCodeAt(at)
      if (code === SEMICOLON) {
        this.#take('semicolon')
        at++
        if (this.#state !== 'start') continue
        this.#depth = 0
        return at
      }
      // Like SQLite's parser, treat a byte-order mark between tokens as whitespace.
      const isSpace = (isBlank(code) && code !== VERTICAL_TAB) || code === BYTE_ORDER_MARK
      at = isSpace ? at + 1 : this.#skip(text, at, code)
    }
    return -1
  }

  /** Returns the position after the token, or after the opening delimiter of a quote or comment. */
  #skip(text: string, at: number, code: number): number {
    const quote = quoteCloser(code) ?? (this.#holdsFunctions ? dollarQuote(text, at) : undefined)
    const closer = quote ?? commentCloser(text, at)
    if (closer !== undefined) {
      if (quote !== undefined) this.#take('other')
      this.#closer = closer
      return at + closer.length
    }
    if (!isName(code)) {
      this.#take('other')
      if (code === LEFT_PARENTHESIS) this.#depth++
      else if (code === RIGHT_PARENTHESIS) this.#depth = Math.max(0, this.#depth - 1)
      return at + 1
    }
    const end = skipName(text, at + 1)
    const isKeyword = end - at <= KEYWORD_LENGTH_MAX && this.#state !== 'normal'
    this.#take((isKeyword && KEYWORDS.get(text.slice(at, end).toLowerCase())) || 'other')
    return end
  }

  #take(kind: Kind): void {
    if (this.#state === 'start') this.#isEmpty = kind === 'semicolon'
    const transitions = TRANSITIONS[this.#state]
    this.#state = transitions[kind] ?? transitions.other
  }
}

/**
 * The maximum statement length. Request bodies are limited to 64 MiB by default, so a longer statement could not be
 * sent anyway.
 */
export const STATEMENT_CHARS_MAX = 64 * 1024 * 1024

export interface CollectedStatement {
  /** The trimmed statement, with its semicolon if it has one. Undefined if it is too long to be sent. */
  readonly sql: string | undefined
  /** The 1-based line number on which the statement begins. */
  readonly line: number
}

/** Joins lines into statements, which end at their semicolon. */
export class StatementCollector {
  readonly #statements: CollectedStatement[] = []
  #lines = 0
  /** The current statement, up to the previous line. */
  #text = ''
  /**
   * Set when the current statement exceeds the length limit. Its text is then discarded while the scan for its end
   * continues.
   */
  #isTooLong = false
  /** The line of the current statement's first word. 0 until there is one. */
  #begunAt = 0
  readonly #end = new StatementEnd({ holdsFunctions: true })

  /** Whether only spaces and comments were added since the last statement was taken. */
  get empty(): boolean {
    return this.#statements.length === 0 && !this.open
  }

  /** Whether there is anything after the last semicolon, except for spaces and complete comments. */
  get open(): boolean {
    return this.#end.isOpen
  }

  /**
   * Whether the next line certainly continues the statement, because a quote, comment, parenthesis or trigger
   * body is open.
   */
  get enclosed(): boolean {
    return this.#end.isEnclosed
  }

  /** The text after the last semicolon. */
  get unfinished(): string {
    return this.open ? this.#text.trim() : ''
  }

  /** The line on which the unfinished statement begins, or the last line if there is no such statement. */
  get line(): number {
    return this.#begunAt || this.#lines
  }

  /** Adds one line, without its line feed. */
  push(line: string): void {
    this.#lines++
    const text = `${line}\n`
    let begin = 0
    for (;;) {
      const wasBegun = this.#end.isBegun
      const end = this.#end.find(text, begin)
      const isBegun = end === -1 ? this.#end.isBegun : !this.#end.isEmpty
      if (!wasBegun && isBegun) this.#begunAt = this.#lines
      if (end === -1) break
      this.#finish(text.slice(begin, end))
      begin = end
    }
    // Spaces and comments between statements are dropped.
    if (this.open) this.#add(text.slice(begin))
    else this.#reset()
  }

  /** Skips an empty line, or one that is not SQL. */
  skip(): void {
    this.#lines++
  }

  /** Takes all complete statements, in order. */
  take(): readonly CollectedStatement[] {
    return this.#statements.splice(0)
  }

  /** Ends the open statement here, without a semicolon. */
  end(): void {
    if (this.#end.isBegun) this.#finish('')
    this.#reset()
  }

  clear(): void {
    this.#statements.length = 0
    this.#reset()
  }

  #add(text: string): void {
    this.#isTooLong ||= this.#text.length + text.length > STATEMENT_CHARS_MAX
    this.#text = this.#isTooLong ? '' : this.#text + text
  }

  /** Appends `rest` to the current statement and queues the statement, unless it is only a semicolon. */
  #finish(rest: string): void {
    this.#add(rest)
    const sql = this.#isTooLong ? undefined : this.#text.trim()
    if (this.#begunAt > 0) this.#statements.push({ sql, line: this.#begunAt })
    this.#reset()
  }

  #reset(): void {
    this.#text = ''
    this.#isTooLong = false
    this.#begunAt = 0
    this.#end.reset()
  }
}

/**
 * Splits chunked SQL text into statements, keeping spaces and comments. A statement that crosses a chunk boundary is
 * rescanned with the next chunk.
 */
export function* splitStatements(parts: Iterable<string>): Generator<string> {
  const ends = new StatementEnd()
  let rest = ''
  for (const part of parts) {
    const text = rest + part
    let from = 0
    for (let end = ends.find(text, from); end >= 0; end = ends.find(text, from)) {
      yield text.slice(from, end)
      from = end
    }
    rest = text.slice(from)
    ends.reset()
  }
  if (rest !== '') yield rest
}
