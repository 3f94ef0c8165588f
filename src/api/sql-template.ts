/** Scans a template of the `sql` tag to find out how SQLite will tokenize it. Each template is scanned only once. */
import { DebrosError } from '../base/index.ts'
import { SqlTokens } from '../sql/portable/index.ts'

export interface SqlTemplate {
  /**
   * For each interpolated value, the preceding token in lower case; `IN (` counts as one token, "in(". Null if the
   * value is in a comment.
   */
  readonly before: readonly (string | null)[]
  /**
   * Set if the template also has hand-written placeholders. `repeating`: they only reuse earlier interpolated values,
   * as `?1` does. `shifting`: they may change the parameter numbers of the interpolated values.
   */
  readonly placeholders?: 'repeating' | 'shifting'
  /** Whether the template ends inside a quote or a block comment. */
  readonly isOpen?: boolean
}

const scanned = new WeakMap<readonly string[], SqlTemplate>()

/**
 * Scans a template. Throws `REQUEST_INVALID` if a value is interpolated inside quotes or directly before a digit.
 * SQLite would not recognize that value's `?`, so the value would be bound to the next placeholder instead.
 */
export function templateOf(texts: readonly string[]): SqlTemplate {
  const known = scanned.get(texts)
  if (known !== undefined) return known
  const text = `${texts.join('?')}\n;` // an open quote or comment swallows the semicolon
  const before: (string | null)[] = []
  let placeholders: SqlTemplate['placeholders']
  let previous = ''
  let previousAt = -1
  const tokens = new SqlTokens(text)
  const skipTo = (offset: number): void => {
    for (; tokens.start < offset; tokens.next()) {
      const token = text.slice(tokens.start, tokens.end).toLowerCase()
      if (tokens.end > offset) return
      if (/^[?:@$#]/.test(token) && tokens.start !== previousAt) {
        if (/^\?\d/.test(token) && Number(token.slice(1)) <= before.length) placeholders ??= 'repeating'
        else placeholders = 'shifting'
      }
      previous = previous === 'in' && token === '(' ? 'in(' : token
    }
  }
  tokens.next()
  for (const part of texts.slice(0, -1)) {
    const at = previousAt + 1 + part.length
    skipTo(at)
    if (tokens.start <= at && tokens.end - tokens.start > 1) {
      const problem = `value ${before.length + 1} of the sql tag is inside quotes or followed by a digit`
      throw new DebrosError('REQUEST_INVALID', `${problem}: write 'text ' || \${value} instead`)
    }
    before.push(tokens.start === at ? previous : null)
    previousAt = at
  }
  skipTo(text.length - 1)
  const template = { before, placeholders, isOpen: tokens.start !== text.length - 1 }
  if (Object.isFrozen(texts)) scanned.set(texts, template)
  return template
}
