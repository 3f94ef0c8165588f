/** How SQLite will read a template of the `sql` tag. Each template in a program is scanned once. */
import { DebrosError } from '../base/index.ts'
import { SqlTokens } from '../sql/portable/index.ts'

export interface SqlTemplate {
  /** For each value, the token before it in lower case, or "in(". Null if the value is in a comment. */
  readonly before: readonly (string | null)[]
  /** Placeholders in the text itself. Those that only repeat an earlier value, like `?1`, shift nothing. */
  readonly placeholders?: 'repeating' | 'shifting'
  /** It ends inside a quote or a block comment. */
  readonly isOpen?: boolean
}

const scanned = new WeakMap<readonly string[], SqlTemplate>()

/** Throws `REQUEST_INVALID` if SQLite would not see a value's placeholder, and so bind the value to the next one. */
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
