/**
 * Parses JSON without losing what a double cannot represent: digits beyond 2^53, and the difference between `1` and
 * `1.0`, which bind as INTEGER and REAL. `JSON.parse` can provide each number's source text, but is then ten times
 * slower, so a quick scan first checks whether the input needs that.
 */

/** A number in its original notation. */
export class NumberText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  toJSON(): object {
    return rawJSON(this.text)
  }
}

/**
 * Matches JSON numbers whose source text must be preserved: those with sixteen or more digits (a double may round
 * them), an all-zero fraction, or an exponent. It looks after `[`, `,`, `:` or whitespace, so it may also match inside
 * strings, which is harmless.
 */
const NEEDS_TEXT = /[[,:\s]-?(?:\d[\d.]{15}|\d+\.0+(?!\d)|\d[\d.]*[eE])/

// TypeScript's built-in types lack the reviver's third argument (ECMAScript 2026).
const parseWithSource = JSON.parse as (
  text: string,
  reviver: (key: string, value: unknown, context: { readonly source: string }) => unknown,
) => unknown

/**
 * The first JSON value of `text`. Numbers are {@link NumberText} if a plain number would lose something. Like
 * rqlite, it ignores text after an array or object. Throws a SyntaxError.
 */
export function parseJson(text: string): unknown {
  const parse = NEEDS_TEXT.test(text) ? parseKeepingNumbers : JSON.parse
  try {
    return parse(text)
  } catch (error) {
    const end = endOfFirstValue(text)
    if (end === undefined) throw error
    return parse(text.slice(0, end))
  }
}

function parseKeepingNumbers(text: string): unknown {
  return parseWithSource(text, (_key, value, { source }) =>
    typeof value === 'number' ? new NumberText(source) : value,
  )
}

// TypeScript's built-in types lack `JSON.rawJSON` (ECMAScript 2026).
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => object }

/** Makes `JSON.stringify` write this integer with all its digits. */
export function exactInteger(integer: bigint): object {
  return rawJSON(String(integer))
}

/** Offset after the end of the string that begins at `start`. The text's length if the string is never closed. */
export function endOfString(text: string, start: number): number {
  for (let from = start + 1; ; ) {
    const quote = text.indexOf('"', from)
    if (quote < 0) return text.length
    let backslashes = 0
    while (text[quote - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return quote + 1
    from = quote + 1
  }
}

/** Offset after the bracket that closes the first array or object. Undefined if it is never closed. */
function endOfFirstValue(text: string): number | undefined {
  let depth = 0
  for (let i = 0; i < text.length; i++) {
    const character = text[i]
    if (character === '"') i = endOfString(text, i) - 1
    else if (character === '[' || character === '{') depth++
    else if ((character === ']' || character === '}') && --depth <= 0) return i + 1
  }
  return undefined
}
