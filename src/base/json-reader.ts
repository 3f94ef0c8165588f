/**
 * Reads JSON token by token, to handle input too large to parse in one step, and to locate syntax errors. Accepts the
 * same input as `JSON.parse`, except for extremely deep nesting.
 */
import { endOfString } from './json-exact.ts'

const DEPTH_MAX = 1_000

const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const LITERAL = /true|false|null/y
const BLANKS = /[ \t\n\r]*/y

/**
 * A JSON syntax error. It gives the position and what was expected, but never quotes the input, which may contain a
 * password.
 */
export class JsonFault extends SyntaxError {
  override name = 'JsonFault'

  constructor(text: string, offset: number, expected: string) {
    const isOver = offset >= text.length
    super(
      isOver && text.trim() === ''
        ? 'it is empty'
        : `${placeOf(text, offset)}: expected ${expected}${isOver ? ', but it ends there' : ''}`,
    )
  }
}

/** The line and column of `offset`, counted from 1 as in editors. */
function placeOf(text: string, offset: number): string {
  let line = 1
  let lineStart = 0
  for (let end = text.indexOf('\n'); end >= 0 && end < offset; end = text.indexOf('\n', lineStart)) {
    line++
    lineStart = end + 1
  }
  return `line ${line}, column ${offset - lineStart + 1}`
}

/** The first error in `text`. Undefined if it is valid JSON. Text after an array or object is ignored. */
export function findJsonFault(text: string): JsonFault | undefined {
  try {
    const reader = new JsonReader(text)
    for (const _ of reader.skipAll());
    return undefined
  } catch (error) {
    if (error instanceof JsonFault) return error
    throw error
  }
}

/** `JSON.parse` for hand-written input. Errors give the line and column, and never quote the input. */
export function parseWrittenJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw findJsonFault(text) ?? new SyntaxError('there is more after its end')
  }
}

/**
 * A pull parser for JSON. Each method starts at the next token and advances past what it reads, or throws a {@link
 * JsonFault}.
 */
export class JsonReader {
  readonly #text: string
  readonly #sliceLength: number
  #at = 0
  #sliceEnd: number

  /** `sliceLength` is the number of characters to read before yielding to other work; see `isDue`. */
  constructor(text: string, sliceLength = Number.POSITIVE_INFINITY) {
    this.#text = text
    this.#sliceLength = sliceLength
    this.#sliceEnd = sliceLength
  }

  /** Whether it is time to yield to other work. Returns true once per `sliceLength` characters read. */
  get isDue(): boolean {
    if (this.#at < this.#sliceEnd) return false
    this.#sliceEnd = this.#at + this.#sliceLength
    return true
  }

  /** Skips whitespace and returns the next character without consuming it, or "" at the end of the input. */
  peek(): string {
    const code = this.#text.charCodeAt(this.#at)
    if (code === 32 || (code >= 9 && code <= 13)) this.#skipBlanks()
    return this.#text[this.#at] ?? ''
  }

  /** Enters an array or object. Returns false if it is empty. */
  enter(closer: string): boolean {
    this.#at++
    if (this.peek() !== closer) return true
    this.#at++
    return false
  }

  /** Consumes a comma and returns true, or consumes the closing bracket and returns false. */
  next(closer: string): boolean {
    const character = this.peek()
    if (character !== ',' && character !== closer) throw this.#fault(`"," or "${closer}"`)
    this.#at++
    return character === ','
  }

  /** Reads the name of an object's field. */
  key(): string {
    if (this.peek() !== '"') throw this.#fault('a name in double quotes')
    const key = this.string()
    if (this.peek() !== ':') throw this.#fault('":"')
    this.#at++
    return key
  }

  string(): string {
    const end = endOfString(this.#text, this.#at)
    try {
      const text = JSON.parse(this.#text.slice(this.#at, end)) as string // it begins with a quote
      this.#at = end
      return text
    } catch {
      throw this.#faultInString()
    }
  }

  /** Reads a number, and returns its source text. */
  number(): string {
    return this.#match(NUMBER)
  }

  /** Reads `true`, `false` or `null`, and returns its source text. */
  literal(): string {
    return this.#match(LITERAL)
  }

  get isAtNumber(): boolean {
    return /[-\d]/.test(this.peek())
  }

  /** Skips a value of any type. Yields every `sliceLength` characters, so that other work can run. */
  *skip(): Generator<undefined> {
    const closers: string[] = []
    do {
      if (this.isDue) yield
      const first = this.peek()
      let isOpen = false
      if (first === '"') this.string()
      else if (first === '[' || first === '{') {
        const closer = first === '[' ? ']' : '}'
        if (closers.length >= DEPTH_MAX) throw this.#fault('no deeper nesting')
        closers.push(closer)
        isOpen = this.enter(closer)
      } else if (this.isAtNumber) this.number()
      else this.literal()
      if (first === '[' || first === '{') {
        if (!isOpen) closers.pop()
        else {
          if (closers.at(-1) === '}') this.key()
          continue
        }
      }
      // Leave every array and object that ends here.
      while (closers.length > 0 && !this.next(closers.at(-1) as string)) closers.pop()
      if (closers.at(-1) === '}') this.key()
    } while (closers.length > 0)
  }

  /**
   * Reads the whole text. Text after an array or object is ignored, but nothing may follow any other value.
   */
  *skipAll(): Generator<undefined> {
    yield* this.skip()
    if (!/[\]}]/.test(this.#text[this.#at - 1] ?? '') && this.peek() !== '') throw this.#fault('nothing more')
  }

  #skipBlanks(): void {
    BLANKS.lastIndex = this.#at
    this.#at += BLANKS.exec(this.#text)?.[0].length ?? 0
  }

  #match(expression: RegExp): string {
    expression.lastIndex = this.#at
    const [matched] = expression.exec(this.#text) ?? []
    if (matched === undefined) throw this.#fault(this.#expectedValue())
    this.#at += matched.length
    return matched
  }

  /** Describes what was expected instead of an invalid value, with hints for common mistakes. */
  #expectedValue(): string {
    const found = this.#text[this.#at] ?? ''
    if (/['`´‘’‚“”„«»]/.test(found)) return 'a text in straight double quotes (")'
    return /[\]}]/.test(found) ? 'a value after the comma' : 'a value'
  }

  #faultInString(): JsonFault {
    const text = this.#text
    for (let at = this.#at + 1; ; at++) {
      const code = text.charCodeAt(at)
      if (Number.isNaN(code)) return this.#fault('a text that ends with a double quote')
      if (code < 32)
        return new JsonFault(text, at, 'no line break or control character in a text (write \\n)')
      if (text[at] !== '\\') continue
      const [escaped] = /^\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/.exec(text.slice(at, at + 6)) ?? []
      if (escaped === undefined)
        return new JsonFault(text, at, 'an escape such as \\n or \\u0041, or \\\\ for a backslash')
      at += escaped.length - 1
    }
  }

  #fault(expected: string): JsonFault {
    const isComment = /[/#]/.test(this.#text[this.#at] ?? '')
    return new JsonFault(this.#text, this.#at, isComment ? `${expected}; JSON has no comments` : expected)
  }
}
