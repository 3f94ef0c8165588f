/**
 * Finds expressions whose errors could leak hidden rows. SQLite may evaluate a caller's conditions before a rule. Their
 * results for hidden rows are dropped, but an error aborts the statement. So a condition that can fail, even for some
 * rows only, must be evaluated after the rule, and cannot use an index.
 *
 * Only what is listed here counts as leakproof. None of it can enlarge a value, so none can exceed SQLite's limits.
 */
import { SQL_PATTERN_BYTES_MAX } from '../limits.ts'
import { NOTHING, type SqlWord } from '../portable/index.ts'

const HARMLESS_FUNCTIONS = new Set([
  ...['caller', 'claim', 'coalesce', 'ifnull', 'iif', 'if', 'nullif', 'typeof', 'likely', 'unlikely'],
  ...['length', 'octet_length', 'lower', 'upper', 'substr', 'substring', 'trim', 'ltrim', 'rtrim', 'instr'],
  ...['date', 'time', 'datetime', 'julianday', 'unixepoch', 'round', 'sign', 'ceil', 'floor', 'unicode'],
  ...['count', 'min', 'max', 'avg', 'total'],
])
/** Words that are not functions, although a parenthesis can follow them. */
const KEYWORDS = new Set([
  ...[
    'all',
    'and',
    'as',
    'between',
    'by',
    'case',
    'cast',
    'cross',
    'distinct',
    'else',
    'except',
    'exists',
    'from',
  ],
  ...[
    'having',
    'in',
    'inner',
    'intersect',
    'is',
    'join',
    'materialized',
    'not',
    'on',
    'or',
    'outer',
    'select',
  ],
  ...['then', 'union', 'using', 'values', 'when', 'where'],
])
const FALLIBLE = new Set(['match', 'regexp', 'escape', 'over', 'raise'])
const PATTERNS = new Set(['like', 'glob'])
/** The LIKE and GLOB pattern limit in characters, assuming the worst case of four bytes each. */
export const PATTERN_LENGTH_MAX = SQL_PATTERN_BYTES_MAX / 4
/**
 * Statements with more tokens than this are assumed not to be leakproof, because their strings could reach SQLite's
 * limits.
 */
const WORDS_MAX = 5_000
const QUERIES = new Set(['select', 'values', 'with'])
/** Clauses of the outermost query that only see rows that passed the filters. */
const LATE = new Set(['select', 'group', 'order', 'limit', 'returning'])

/**
 * Whether any condition can raise an error. With `isView`, every expression counts, because an outer query can filter
 * on any part of a view. SET expressions do not count, because they are only evaluated for matching rows.
 */
export function hasFallibleCondition(words: readonly SqlWord[], { isView = false } = {}): boolean {
  if (words.length > WORDS_MAX) return true
  /** For each nesting level, outermost first: whether SQLite may evaluate its expressions on hidden rows. */
  const early: boolean[] = [isView]
  let returnsFallible = false
  const conditions = new Set<string>()
  const aliases = new Set<string>()
  for (const [i, word] of words.entries()) {
    const next = words[i + 1] ?? NOTHING
    const isOutermost = early.length === 1
    if (isOutermost && !isView) early[0] = isEarlyFrom(word, next, early[0] === true)
    const isEarly = early.at(-1) !== false
    if (canFail(words, i, isOutermost)) {
      if (isEarly) return true
      returnsFallible = true
    }
    if (isEarly) conditions.add(word.name)
    else if (isOutermost && isAlias(words[i - 1], next)) aliases.add(word.name)
    if (word.symbol === '(') early.push(isEarly || QUERIES.has(next.word))
    if (word.symbol === ')') early.pop()
  }
  // A condition can refer to a result alias: SELECT a || b AS c FROM t WHERE c = 'x'.
  conditions.delete('')
  return returnsFallible && [...aliases].some((name) => conditions.has(name))
}

/** Whether the name between these two tokens is the alias of a result column. */
function isAlias(before: SqlWord = NOTHING, next: SqlWord): boolean {
  const isAlone = before.symbol === ',' || before.symbol === '.' || before.word === 'select'
  return !isAlone && (next.symbol === ',' || next.word === 'from')
}

/**
 * Whether the part of the outermost query that starts at this token may be evaluated on rows that row-level security
 * hides.
 */
function isEarlyFrom({ word }: SqlWord, next: SqlWord, before: boolean): boolean {
  // SQLite pushes HAVING conditions down into WHERE where it can.
  if (word === 'from' || word === 'where' || word === 'having') return true
  // ON CONFLICT ends the part that may see hidden rows, because it acts only on rows that the caller may read.
  return before && !LATE.has(word) && !(word === 'on' && next.word === 'conflict')
}

function canFail(words: readonly SqlWord[], i: number, isOutermost: boolean): boolean {
  const [word = NOTHING, next = NOTHING, third = NOTHING] = words.slice(i, i + 3)
  if (word.symbol === '|' || word.symbol === '-') {
    const isJoined = next.start === word.end // as in `||`, `->` and `->>`
    return isJoined && next.symbol === (word.symbol === '|' ? '|' : '>')
  }
  if (FALLIBLE.has(word.word)) return true
  if (PATTERNS.has(word.word)) {
    // An oversized pattern raises an error. Patterns passed as parameters are checked by `inspectCallerRequest`.
    return (next.kind !== 'value' && next.kind !== 'string') || next.end - next.start > PATTERN_LENGTH_MAX
  }
  if (!isOutermost && (word.word === 'limit' || word.word === 'offset')) {
    return !next.isNumber || (third.symbol !== ')' && third.word !== 'offset')
  }
  if (next.symbol !== '(' || word.name === '') return false
  return !HARMLESS_FUNCTIONS.has(word.name) && !KEYWORDS.has(word.word)
}
