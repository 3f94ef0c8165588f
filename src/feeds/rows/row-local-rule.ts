/**
 * Evaluates read rules on changed rows, without a query. Row-local rules depend only on the row and the caller, such as
 * `owner = caller() OR public = 1`. Team rules also look a column up in a set that SQLite computes for the caller, such as
 * `team IN (SELECT team FROM members WHERE person = caller())`. For any other rule, SQLite decides.
 */
import type { SqlStatement, SqlValue } from '../../sql/index.ts'
import { type RowCaller, type RowValue, type SqlWord, wordsOf } from '../../sql/portable/index.ts'
import { collated, comparisonHolds, convert } from './column-comparison.ts'
import { claimOf, Subquery, split, UNKNOWN } from './rule-subquery.ts'
import { type ColumnComparison, type DescribedTable, NO_AFFINITY } from './schema-cache.ts'
import { plain } from './touched-rows.ts'

type Row = readonly RowValue[]
type Table = Pick<DescribedTable, 'name' | 'columns' | 'comparisons'>
/** A value of SQL's three-valued logic; undefined stands for NULL. */
type Truth = boolean | undefined
/** A row predicate. `lookups` is a prefilter: the predicate can only be true for rows that match at least one lookup. */
type Condition = ((row: Row) => Truth) & { readonly lookups?: readonly Lookup[] }

/**
 * Matches the rows whose value in `column` is one of `keys` (see {@link keyOf}). Without a `column`, as for an
 * uncorrelated EXISTS, the constant 1 is looked up instead, so either all rows match or none.
 */
export interface Lookup {
  readonly column?: number | undefined
  readonly collation: string
  readonly keys: Iterable<string>
  /**
   * Estimated selectivity, higher for keys that fewer callers share: 1 for a constant, 2 for the caller's id or claim,
   * 3 for a subquery's result.
   */
  readonly rank: number
}

/** A subset of a table's rows. `table` is in lower case, and row values are in column order. */
export interface RowMatch {
  readonly table: string
  readonly has: (row: Row) => boolean
  /** A prefilter: every matching row is found by at least one of these lookups, but they may find other rows too. */
  readonly lookups: readonly Lookup[]
  /** If set, an update only matters if it changes a column with one of these lower-case names. */
  readonly columns?: ReadonlySet<string> | undefined
}

/** The result of a subquery for one caller. Fill `keys` from `statement` before using the rule. */
export interface CallerSet {
  readonly statement: SqlStatement
  readonly collation: string
  readonly keys: Set<string>
}

interface ReadRule extends RowMatch {
  readonly sets: readonly CallerSet[]
  /** The rows that the rule's subqueries depend on. `sets` stay valid until one of these rows changes. */
  readonly members: readonly RowMatch[]
}

/** A value that is compared. */
type Operand =
  | { readonly column: number; readonly comparison: ColumnComparison }
  | { readonly column?: undefined; readonly value: SqlValue; readonly isCallers?: boolean }

const MIRRORED = { '=': '=', '!=': '!=', '<': '>', '<=': '>=', '>': '<', '>=': '<=' } as const
type Operator = keyof typeof MIRRORED

/**
 * Compiles a read rule for one caller, or returns undefined if only SQLite can evaluate it. `schema` lists the tables
 * that subqueries can read.
 */
export function readRule(
  allow: string,
  table: Table,
  caller: RowCaller,
  schema: readonly DescribedTable[],
): ReadRule | undefined {
  try {
    return new RuleReader(allow, table, caller, schema).read()
  } catch (error) {
    if (error === UNKNOWN) return undefined
    throw error
  }
}

/**
 * Encodes a value as a lookup key. Two values get the same key if and only if SQLite considers them equal without type
 * conversion, or both are NULL.
 */
export function keyOf(value: SqlValue, collation: string): string {
  if (typeof value === 'string') return `'${collated(value, collation)}`
  if (value instanceof Uint8Array) return `x${Buffer.from(value).toString('hex')}`
  return `${typeof value === 'number' && Number.isInteger(value) ? BigInt(value) : value}`
}

const ALL: readonly Lookup[] = [{ collation: '', keys: [keyOf(1, '')], rank: 0 }]

export function allRows(table: string): RowMatch {
  return { table, has: () => true, lookups: ALL }
}

export function rowsWith(table: string, column: number, value: string): RowMatch {
  const lookup = { column, collation: '', keys: [keyOf(value, '')], rank: 2 }
  return { table, has: (row) => row[column] === value, lookups: [lookup] }
}

class RuleReader {
  readonly #text: string
  readonly #words: readonly SqlWord[]
  readonly #table: Table
  readonly #caller: RowCaller
  readonly #schema: readonly DescribedTable[]
  readonly #sets: CallerSet[] = []
  readonly #members: RowMatch[] = []
  #at = 0

  constructor(text: string, table: Table, caller: RowCaller, schema: readonly DescribedTable[]) {
    this.#text = text
    this.#words = wordsOf(text)
    this.#table = table
    this.#caller = caller
    this.#schema = schema
  }

  read(): ReadRule {
    const condition = this.#any()
    if (this.#at < this.#words.length) throw UNKNOWN
    const { lookups = ALL } = condition
    const has = (row: Row): boolean => condition(row) === true
    return { table: this.#table.name.toLowerCase(), has, lookups, sets: this.#sets, members: this.#members }
  }

  #any(): Condition {
    const parts = [this.#all()]
    while (this.#takes('or')) parts.push(this.#all())
    return junction(parts, true)
  }

  #all(): Condition {
    const parts = [this.#not()]
    while (this.#takes('and')) parts.push(this.#not())
    return junction(parts, false)
  }

  #not(): Condition {
    if (this.#takes('not')) return inverse(this.#not())
    if (!this.#takes('(')) return this.#comparison()
    const condition = this.#any()
    if (!this.#takes(')')) throw UNKNOWN
    this.#end()
    return condition
  }

  #comparison(): Condition {
    const left = this.#takes('exists') ? undefined : this.#operand()
    const condition = left === undefined ? this.#inSet(undefined) : (this.#compared(left) ?? truthOf(left))
    this.#end()
    return condition
  }

  /**
   * Requires the condition to end here. If an operator other than AND or OR follows, the rule is left to SQLite,
   * because this parser does not know the operator's precedence.
   */
  #end(): void {
    const { word = '', symbol = '' } = this.#words[this.#at] ?? {}
    const isEnd = this.#at >= this.#words.length || symbol === ')' || word === 'and' || word === 'or'
    if (!isEnd) throw UNKNOWN
  }

  #compared(left: Operand): Condition | undefined {
    if (this.#takes('is')) {
      const isNot = this.#takes('not')
      if (this.#takes('distinct')) throw UNKNOWN
      const isSame = this.#isTruth(left) ?? compare(left, '=', this.#operand(), true)
      return isNot ? inverse(isSame) : isSame
    }
    const isNot = this.#takes('not')
    if (this.#takes('in')) {
      const isAmong = this.#among(left)
      return isNot ? inverse(isAmong) : isAmong
    }
    if (isNot) throw UNKNOWN
    const operator = this.#operator()
    return operator && compare(left, operator, this.#operand(), false)
  }

  /** Parses the rest of `IS TRUE` or `IS FALSE`, which test truthiness rather than equality. */
  #isTruth(left: Operand): Condition | undefined {
    const { word = '' } = this.#words[this.#at] ?? {}
    if ((word !== 'true' && word !== 'false') || this.#column(word) !== undefined) return undefined
    this.#at++
    const truth = truthOf(left)
    return (row) => truth(row) === (word === 'true')
  }

  #among(left: Operand): Condition {
    if (this.#words[this.#at + 1]?.word === 'select') return this.#inSet(left)
    if (!this.#takes('(')) throw UNKNOWN
    const parts: Condition[] = []
    do {
      const other = this.#operand()
      if (other.column !== undefined) throw UNKNOWN
      parts.push(compare(left, '=', other, false))
    } while (this.#takes(','))
    if (!this.#takes(')')) throw UNKNOWN
    return junction(parts, true)
  }

  /** Parses `left IN (…)`, or `EXISTS (…)` if `left` is undefined. */
  #inSet(left: Operand | undefined): Condition {
    if (!this.#takes('(')) throw UNKNOWN
    const [words = []] = split(this.#words.slice(this.#at), ')')
    this.#at += words.length
    // Leave the rule to SQLite if the table has a column named `true` or `false`. The subquery runs standalone, where a
    // reference to that column would be read as the boolean constant.
    const hasTruthColumn = this.#table.comparisons.has('true') || this.#table.comparisons.has('false')
    if (!this.#takes(')') || hasTruthColumn) throw UNKNOWN
    const subquery = new Subquery(this.#text, words, this.#schema)
    const name = left === undefined ? subquery.decorrelate(this.#table.name.toLowerCase()) : undefined
    const outer = name === undefined ? left : this.#named(name)
    if ((left ?? name) !== undefined && outer?.column === undefined) throw UNKNOWN
    const { column, comparison } = outer?.column === undefined ? {} : outer
    const collation = comparison?.collation ?? ''
    const keys = new Set<string>()
    this.#sets.push({ statement: subquery.statement(comparison, this.#caller), collation, keys })
    this.#watch(subquery)
    const condition: Condition = (row) => {
      const value = column === undefined ? 1 : plain(row[column] ?? null)
      if (value !== null && keys.has(keyOf(value, collation))) return true
      const isUnknown = value === null ? keys.size > 0 : keys.has(keyOf(null, collation))
      return isUnknown && left !== undefined ? undefined : false // EXISTS is never NULL
    }
    return Object.assign(condition, {
      lookups: [{ column, collation, keys, rank: column === undefined ? 1 : 3 }],
    })
  }

  /**
   * Records which rows can change the subquery's result. If it reads one table, these are the rows that match its WHERE
   * clause. If it is a join, they are all rows of its tables.
   */
  #watch({ source, where, tables, names, isNested }: Subquery): void {
    const inner =
      source && readRule(where, { ...source.table, name: source.alias }, this.#caller, this.#schema)
    if (source === undefined || inner === undefined) {
      // An unparsed inner SELECT may depend on any column: through `*`, or an index that decides which row is first.
      const columns = isNested ? undefined : names
      this.#members.push(...tables.map(({ name }) => ({ ...allRows(name.toLowerCase()), columns })))
    } else {
      this.#sets.push(...inner.sets)
      this.#members.push(
        { ...inner, table: source.table.name.toLowerCase(), columns: names },
        ...inner.members,
      )
    }
  }

  #operator(): Operator | undefined {
    if (this.#takes('=')) {
      this.#takes('=')
      return '='
    }
    if (this.#takes('!')) return this.#takes('=') ? '!=' : undefined
    if (this.#takes('<')) return this.#takes('>') ? '!=' : this.#takes('=') ? '<=' : '<'
    if (this.#takes('>')) return this.#takes('=') ? '>=' : '>'
    return undefined
  }

  #operand(): Operand {
    const word = this.#words[this.#at++]
    if (word === undefined) throw UNKNOWN
    const { kind, start, end, symbol, name } = word
    const text = this.#text.slice(start, end)
    if (kind === 'string') return { value: text.slice(1, -1).replaceAll("''", "'") }
    if (kind === 'value') return { value: numberOf(text) }
    if (symbol === '-') {
      const value = numberOf(this.#text.slice(...this.#nextRange()))
      return { value: value === 0 ? 0 : -value }
    }
    if (kind !== 'word' && kind !== 'quoted') throw UNKNOWN
    if (kind === 'word' && this.#takes('(')) return { value: this.#called(name), isCallers: true }
    return this.#column(name) ?? constantOf(word)
  }

  #nextRange(): [number, number] {
    const { kind, start, end } = this.#words[this.#at++] ?? {}
    if (kind !== 'value' || start === undefined || end === undefined) throw UNKNOWN
    return [start, end]
  }

  /** Parses the rest of `caller()` or `claim('…')` after the opening parenthesis, and returns the call's value. */
  #called(name: string): SqlValue {
    if (name === 'caller' && this.#takes(')')) return this.#caller.id ?? null
    const argument = name === 'claim' ? this.#operand() : undefined
    if (argument === undefined || argument.column !== undefined || !this.#takes(')')) throw UNKNOWN
    const { value } = argument
    if (typeof value !== 'string') throw UNKNOWN
    return claimOf(this.#caller, value)
  }

  /** Parses a column name, which may be qualified with the table's. */
  #column(first: string): Operand | undefined {
    if (!this.#takes('.')) return this.#named(first)
    const column = this.#named(this.#words[this.#at++]?.name ?? '')
    if (first !== this.#table.name.toLowerCase() || column === undefined) throw UNKNOWN
    return column
  }

  #named(name: string): Operand | undefined {
    const column = this.#table.columns.findIndex((other) => other.toLowerCase() === name)
    const comparison = this.#table.comparisons.get(name)
    return column >= 0 && comparison !== undefined ? { column, comparison } : undefined
  }

  #takes(what: string): boolean {
    const word = this.#words[this.#at]
    if (word === undefined || (word.word !== what && word.symbol !== what)) return false
    this.#at++
    return true
  }
}

function numberOf(text: string): number {
  const number = /^(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN
  // Leave the rule to SQLite if a JavaScript number cannot represent the literal faithfully, as with the REAL `1.0` or
  // an unsafe integer.
  if (Number.isNaN(number) || Number.isInteger(number) !== /^\d+$/.test(text)) throw UNKNOWN
  if (Number.isInteger(number) && !Number.isSafeInteger(number)) throw UNKNOWN
  return number
}

function constantOf({ word }: SqlWord): Operand {
  if (word === 'null') return { value: null }
  if (word === 'true' || word === 'false') return { value: word === 'true' ? 1 : 0 }
  throw UNKNOWN
}

/** SQL's three-valued OR if `decisive` is true, and AND if it is false. */
function junction(parts: readonly Condition[], decisive: boolean): Condition {
  if (parts.length === 1) return parts[0] as Condition
  const condition: Condition = (row) => {
    let truth: Truth = !decisive
    for (const part of parts) {
      const found = part(row)
      if (found === decisive) return decisive
      if (found === undefined) truth = undefined
    }
    return truth
  }
  const all = parts.map(({ lookups = ALL }) => lookups)
  // Combine the prefilters. A row can satisfy OR through any operand, so keep the lookups of all operands. It must
  // satisfy every operand of AND, so the lookups of the most selective operand suffice.
  const best = all.reduce((a, b) => (rankOf(b) > rankOf(a) ? b : a))
  return Object.assign(condition, { lookups: decisive ? all.flat() : best })
}

function rankOf(lookups: readonly Lookup[]): number {
  if (lookups.length === 0) return Number.POSITIVE_INFINITY
  return lookups.reduce((sum, { rank }) => sum + rank, 0) / lookups.length
}

function constant(truth: Truth): Condition {
  return Object.assign(() => truth, { lookups: truth === true ? ALL : [] })
}

function inverse(condition: Condition): Condition {
  return (row) => {
    const truth = condition(row)
    return truth === undefined ? undefined : !truth
  }
}

/** Compiles a comparison. If `isNullEqual` is set, NULL equals NULL, as with IS. */
function compare(left: Operand, operator: Operator, right: Operand, isNullEqual: boolean): Condition {
  if (left.column === undefined) {
    if (right.column !== undefined) return compare(right, MIRRORED[operator], left, isNullEqual)
    return constant(truthOfTwo(left.value, operator, right.value, NO_AFFINITY, isNullEqual))
  }
  // Leave a comparison of two columns to SQLite, because their types may differ.
  if (right.column !== undefined) throw UNKNOWN
  const { column, comparison } = left
  const isFraction = typeof right.value === 'number' && !Number.isInteger(right.value)
  if (comparison.affinity === 'text' && isFraction) throw UNKNOWN // SQLite formats some fractions differently
  const wanted = convert(right.value, comparison)
  const { collation } = comparison
  const lookup = { column, collation, keys: [keyOf(wanted, collation)], rank: right.isCallers ? 2 : 1 }
  return Object.assign(
    (row: Row) => truthOfTwo(plain(row[column] ?? null), operator, wanted, comparison, isNullEqual),
    { lookups: operator === '=' ? [lookup] : ALL },
  )
}

function truthOfTwo(
  found: SqlValue,
  operator: Operator,
  wanted: SqlValue,
  comparison: ColumnComparison,
  isNullEqual: boolean,
): Truth {
  if (!isNullEqual && (found === null || wanted === null)) return undefined
  return comparisonHolds(found, operator, wanted, comparison)
}

/** The truthiness of an operand. Constants must be numbers or NULL; strings in columns count by their numeric prefix. */
function truthOf(operand: Operand): Condition {
  if (operand.column === undefined) {
    const { value } = operand
    if (value !== null && typeof value !== 'number') throw UNKNOWN
    return constant(value === null ? undefined : value !== 0)
  }
  const { column } = operand
  return (row) => {
    const value = plain(row[column] ?? null)
    if (value === null) return undefined
    if (typeof value === 'number' || typeof value === 'bigint') return Number(value) !== 0
    const text = typeof value === 'string' ? value : Buffer.from(value).toString('latin1')
    return Number(/^[ \t-\r]*([+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/i.exec(text)?.[1] ?? 0) !== 0
  }
}
