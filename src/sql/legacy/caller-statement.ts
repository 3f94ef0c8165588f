/**
 * Checks and rewrites a restricted caller's statement, which may only read and write rows.
 *
 * A temporary view of the same name shadows each table. A write needs the table itself, so its target is prefixed with
 * `main.`. Callers must not write that prefix, nor names that begin with `debros_`, because both bypass the views.
 */
import { NOTHING, quoteIdentifier, type SqlWord, unquote, wordsOf } from '../portable/index.ts'
import { type CallerInspection, forbiddenVerb } from '../row-security/caller-request.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlSegment } from '../text/sql-filter.ts'
import type { SqlParameter, SqlStatement } from '../types.ts'
import { hasFallibleCondition, PATTERN_LENGTH_MAX } from './leakproof.ts'

interface CallerStatement {
  readonly sql: string
  readonly words: readonly SqlWord[]
  /** All identifiers in the statement, in lower case. They include every table that it uses. */
  readonly names: ReadonlySet<string>
  readonly write: Write | undefined
  /**
   * Whether a condition in the statement can raise an error. If so, the rules must be evaluated first, or the error
   * could leak hidden rows. See `leakproof.ts`.
   */
  readonly isFallible: boolean
}

export interface Write {
  readonly verb: 'insert' | 'update' | 'delete'
  /** The table as the statement names it. */
  readonly table: string
  /** The position of the table name in `words`. */
  readonly at: number
  /** Whether an insert may update or replace existing rows. */
  readonly mayOverwrite: boolean
  /** Whether the statement has a RETURNING clause. */
  readonly returns: boolean
}

/** The SQL fragments that limit a restricted caller's statement to the rows that it may access. */
export interface Barriers {
  /**
   * Returns a CTE for each named table, which shadows the table and holds only the rows that the caller may read.
   * SQLite evaluates these CTEs before the rest of the statement.
   */
  first(names: ReadonlySet<string>): readonly string[]
  /** Conditions for the rows that the caller may change. `row`: the quoted name of the table in the statement. */
  changeable(write: Write, row: string): Changeable
}

export interface Changeable {
  /** Tests whether one row may be changed. */
  readonly condition: string
  /** Selects all rows that may be changed. */
  readonly search: string
}

/** The prefix of all internal views, triggers and functions. */
export const OWN_PREFIX = 'debros_'

const WRITES = new Set(['insert', 'replace', 'update', 'delete'])
const SCHEMAS = new Set(['main', 'temp'])

export class CallerRefusal extends Error {}

/** Analyzes a restricted caller's statement. Throws {@link CallerRefusal} if the statement is not allowed. */
export function callerStatement(segment: SqlSegment): CallerStatement {
  const { sql } = segment
  const what = forbiddenVerb(segment)
  if (what !== undefined) {
    throw new CallerRefusal(`${what} is not allowed ${LIMITED}: they can SELECT, INSERT, UPDATE and DELETE`)
  }
  const words = wordsOf(sql)
  for (const [i, word] of words.entries()) checkName(word, words[i + 1])
  const names = new Set(words.map(({ name }) => name).filter((name) => name !== ''))
  return { sql, words, names, write: writeOf(sql, words), isFallible: hasFallibleCondition(words) }
}

const LIMITED = 'for callers whom rules limit'

function checkName({ name }: SqlWord, { symbol: next }: SqlWord = NOTHING): void {
  if (SCHEMAS.has(name) && next === '.') {
    throw new CallerRefusal(`"${name}." is not allowed ${LIMITED}: leave it out`)
  }
  if (name.startsWith(OWN_PREFIX)) throw new CallerRefusal(`the name ${name} is not allowed ${LIMITED}`)
}

function writeOf(sql: string, words: readonly SqlWord[]): Write | undefined {
  const start = verbAt(words)
  const verb = words[start]?.word ?? ''
  if (!WRITES.has(verb)) return undefined
  const hasConflict = words[start + 1]?.word === 'or'
  const conflict = hasConflict ? (words[start + 2]?.word ?? '') : ''
  if (conflict === 'fail' || conflict === 'rollback' || (conflict === 'replace' && verb === 'update')) {
    throw new CallerRefusal(`${verb.toUpperCase()} OR ${conflict.toUpperCase()} is not allowed ${LIMITED}`)
  }
  let at = start + (hasConflict ? 3 : 1)
  if (words[at]?.word === 'into' || words[at]?.word === 'from') at++
  const target = words[at] ?? NOTHING
  if (target.name === '' || words[at + 1]?.symbol === '.') {
    throw new CallerRefusal('cannot tell which table this statement writes')
  }
  return {
    verb: verb === 'replace' ? 'insert' : (verb as Write['verb']), // the remaining verbs of WRITES
    table: nameOf(sql, target),
    at,
    mayOverwrite: verb === 'replace' || conflict === 'replace' || hasUpsert(words),
    returns: words.some(({ word }) => word === 'returning'),
  }
}

/** The position of the first keyword after `WITH a AS (…), b AS (…)`. */
function verbAt(words: readonly SqlWord[]): number {
  if (words[0]?.word !== 'with') return 0
  // Require a preceding `)`, to tell the statement's verb from a CTE that is named like a verb.
  return outermost(
    words,
    1,
    (word, i) => words[i - 1]?.symbol === ')' && (WRITES.has(word) || word === 'select'),
  )
}

/** Whether the statement has ON CONFLICT … DO UPDATE. Can give false positives. */
function hasUpsert(words: readonly SqlWord[]): boolean {
  return words.some(({ word }, i) => word === 'do' && words[i + 1]?.word === 'update')
}

function nameOf(sql: string, { kind, start, end }: SqlWord): string {
  const text = sql.slice(start, end)
  return kind === 'word' ? text : unquote(text)
}

/** The rewritten statement that is passed to SQLite. */
export function limited(statement: CallerStatement, barriers: Barriers): string {
  const { sql, words, names, write, isFallible } = statement
  let text = sql
  if (write !== undefined) {
    const target = words[write.at] ?? NOTHING
    const rest = write.verb === 'insert' ? sql.slice(target.end) : changing(statement, write, barriers)
    text = `${sql.slice(0, target.start)}main.${quoteIdentifier(write.table)}${rest}`
  }
  if (!isFallible) return text
  const own = ownTables(words)
  const others = [...names].filter((name) => !own.has(name))
  return withTables(text, words, barriers.first(new Set(others)))
}

/** The names that the statement's WITH clause defines. */
function ownTables(words: readonly SqlWord[]): Set<string> {
  const names = new Set<string>()
  const end = words[0]?.word === 'with' ? verbAt(words) : 0
  outermost(words.slice(0, end), 1, (_, i) => {
    const before = words[i - 1]
    if (before?.symbol === ',' || before?.word === 'with' || before?.word === 'recursive') {
      names.add(words[i]?.name ?? '')
    }
    return false
  })
  return names
}

/**
 * Adds CTEs to the statement's WITH clause. `words` may be the tokens from before `sql` was rewritten, as long as the
 * leading `WITH [RECURSIVE]` is unchanged.
 */
export function withTables(sql: string, words: readonly SqlWord[], tables: readonly string[]): string {
  if (tables.length === 0) return sql
  const list = tables.join(', ')
  if (words[0]?.word !== 'with') return `WITH ${list} ${sql}`
  const { end } = words[words[1]?.word === 'recursive' ? 1 : 0] ?? NOTHING
  return `${sql.slice(0, end)} ${list},${sql.slice(end)}`
}

/**
 * Rewrites the rest of an UPDATE or DELETE after the table name, so that it only finds rows that the caller may change.
 */
function changing({ sql, words, isFallible }: CallerStatement, write: Write, barriers: Barriers): string {
  const target = words[write.at] ?? NOTHING
  const alias = words[write.at + 1]?.word === 'as' ? words[write.at + 2] : undefined
  const row = quoteIdentifier(alias === undefined ? write.table : nameOf(sql, alias))
  const { condition, search } = barriers.changeable(write, row)
  // End the condition at its last token, because an unterminated comment after it would swallow the SQL appended here.
  const next = Math.min(
    outermost(words, write.at, (word) => word === 'returning'),
    lengthOf(words),
  )
  const end = words[next - 1]?.end ?? 0
  const where = words[outermost(words, write.at, (word) => word === 'where')]
  const before = sql.slice(target.end, where?.start ?? end)
  const after = sql.slice(end)
  if (where === undefined) return `${before} WHERE ${condition} ${after}`
  const given = `(${sql.slice(where.end, end)}\n)`
  // The rule must be evaluated before the caller's condition. CASE guarantees that order, but AND does not.
  if (isFallible) return `${before} WHERE ${search} AND CASE WHEN ${condition} THEN ${given} END ${after}`
  return `${before} WHERE ${given} AND ${condition} ${after}`
}

/** The position of the first matching token outside parentheses, starting at `from`, or `words.length` if there is none. */
function outermost(
  words: readonly SqlWord[],
  from: number,
  matches: (word: string, i: number) => boolean,
): number {
  let depth = 0
  for (let i = from; i < words.length; i++) {
    const { symbol, word } = words[i] ?? NOTHING
    if (symbol === '(') depth++
    else if (symbol === ')') depth--
    else if (depth === 0 && matches(word, i)) return i
  }
  return words.length
}

/** The token count, excluding a trailing semicolon. */
function lengthOf(words: readonly SqlWord[]): number {
  return words.at(-1)?.symbol === ';' ? words.length - 1 : words.length
}

const analyses = new AnalysisCache()

const MATCHES_PATTERN = /\b(?:like|glob)\b/i

export function inspectLevel4Request(statements: readonly SqlStatement[]): CallerInspection {
  let writes = false
  for (const { sql, positional, named } of statements) {
    const parameters = [...positional, ...Object.values(named)]
    if (parameters.some(isLong) && MATCHES_PATTERN.test(sql)) {
      // Reject an oversized pattern up front. SQLite fails only when it first applies the pattern to a row, so that
      // error would reveal whether any row was examined.
      const refusal = `a statement with LIKE or GLOB cannot have parameters of more than ${PATTERN_LENGTH_MAX} characters`
      return { refusal, writes }
    }
    const text = analyses.get(sql)
    if (text.refusal !== undefined) return { refusal: text.refusal, writes }
    try {
      const written = text.segments.filter((segment) => callerStatement(segment).write !== undefined)
      writes ||= written.length > 0
    } catch (error) {
      if (error instanceof CallerRefusal) return { refusal: error.message, writes }
      throw error
    }
  }
  return { refusal: undefined, writes }
}

function isLong(parameter: SqlParameter): boolean {
  const isText = typeof parameter === 'string' || parameter instanceof Uint8Array
  return isText && parameter.length > PATTERN_LENGTH_MAX
}
