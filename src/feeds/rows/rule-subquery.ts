/**
 * Rewrites a subquery of a read rule as a standalone query for the caller's set of values, such as its team ids. If the
 * subquery refers to the outer row in an unsupported way, the standalone query fails to compile, and SQLite evaluates
 * the whole rule instead.
 */
import type { SqlStatement, SqlValue } from '../../sql/index.ts'
import { namesIn, type RowCaller, type SqlWord, wordsOf } from '../../sql/portable/index.ts'
import { LIVE_QUERY_LIMITS } from '../limits.ts'
import { type ColumnComparison, type DescribedTable, ROW_IDS } from './schema-cache.ts'

type Words = readonly SqlWord[]

/** Thrown for a rule that only SQLite can evaluate. */
export const UNKNOWN = new Error('only SQLite understands this')

/**
 * Keywords and functions that prevent rewriting a subquery: they change its affinity, collation or meaning, or are
 * nondeterministic.
 */
const KEYWORDS = /^(?:union|intersect|except|values|with|group|having|window|order|limit|collate)$/
const FUNCTIONS = /^(?:random|randomblob|changes|total_changes|last_insert_rowid)$/

/** `SELECT result FROM sources WHERE conditions`, over ordinary tables. */
export class Subquery {
  /** The tables that the subquery may read. */
  readonly tables: readonly DescribedTable[]
  /** The subquery's table, if it selects from only one. `alias` is that table's name in {@link where}. */
  readonly source: { readonly table: DescribedTable; readonly alias: string } | undefined
  /**
   * All names in the subquery, in lower case. Undefined if it may also read columns that it does not name, or values
   * that changes do not report as columns.
   */
  readonly names: ReadonlySet<string> | undefined
  readonly isNested: boolean
  readonly #text: string
  readonly #sources: Words
  #result: Words
  /** The terms of the WHERE clause, which are joined by AND. */
  #conditions: readonly Words[]

  /** Parses the subquery from `words`, which are tokens of `text`. Throws {@link UNKNOWN}. */
  constructor(text: string, words: Words, schema: readonly DescribedTable[]) {
    this.#text = text
    const [[select, ...result] = [], rest = [], ...more] = split(words, 'from')
    const [sources = [], where = []] = split(rest, 'where')
    const names = namesIn(this.#textOf(words))
    this.tables = schema.filter(({ name }) => names.has(name.toLowerCase()))
    const isPlain =
      select?.word === 'select' &&
      more.length === 0 &&
      this.tables.every(({ type }) => type === 'table') &&
      !words.some(({ word, name }) => KEYWORDS.test(word) || FUNCTIONS.test(name)) &&
      // Reject subqueries and table-valued functions in FROM, because the schema does not describe their columns.
      sources.every(
        ({ symbol }, i) => symbol !== '(' || /^(?:on|using|caller|claim)$/.test(sources[i - 1]?.word ?? ''),
      )
    if (!isPlain) throw UNKNOWN
    const readsMore =
      words.some(({ word }, i) => word === 'natural' || (word === 'in' && words[i + 1]?.symbol !== '(')) ||
      this.tables.some(({ generated }) => [...generated, ...ROW_IDS].some((name) => names.has(name)))
    this.names = readsMore ? undefined : names
    this.isNested = words.slice(1).some(({ word }) => word === 'select')
    this.#result = result[0]?.word === 'distinct' ? result.slice(1) : result
    this.#sources = sources
    const isConjunction = ['or', 'between', 'case'].every((word) => split(where, word).length === 1)
    this.#conditions = (isConjunction ? split(where, 'and') : [where]).filter(({ length }) => length > 0)
    const named = sources.filter(({ word }) => word !== 'as')
    const table = this.tables.find(({ name }) => name.toLowerCase() === named[0]?.name)
    this.source = table && named.length <= 2 ? { table, alias: named.at(-1)?.name ?? '' } : undefined
  }

  get where(): string {
    return this.#conditions.map((words) => `(${this.#textOf(words)})`).join(' AND ') || '1'
  }

  /**
   * Decorrelates an EXISTS subquery: removes the condition `inner = outer`, and selects `inner` instead. Returns the
   * name of the outer column, or undefined if there is no such condition.
   */
  decorrelate(outerTable: string): string | undefined {
    if (!/^(?:\d+|\*|null)$/i.test(this.#textOf(this.#result))) throw UNKNOWN // may be an aggregate, which always yields a row
    const visible = this.source === undefined ? this.#sources.map(({ name }) => name) : [this.source.alias]
    const isOuter = (side: Words): boolean =>
      side.length === 1
        ? this.#comparisonsOf(side).length === 0
        : side[0]?.name === outerTable && !visible.includes(outerTable)
    for (const condition of this.#conditions) {
      const sides = split(condition, '=').filter(({ length }) => length > 0)
      const [outer, inner] = [sides.find(isOuter), sides.find((side) => !isOuter(side))]
      if (outer === undefined || inner === undefined || sides.length > 2 || !sides.every(isColumn)) continue
      this.#conditions = this.#conditions.filter((other) => other !== condition)
      this.#result = inner
      return outer.at(-1)?.name
    }
    return undefined
  }

  /**
   * Builds a standalone query for the subquery's values. It applies the type conversion that SQLite would use when
   * comparing them with the `outer` column. Without `outer`, the query selects 1 if there is any row. Throws {@link
   * UNKNOWN} if SQLite would convert the outer column instead, or might use another collation.
   */
  statement(outer: ColumnComparison | undefined, caller: RowCaller): SqlStatement {
    let value = '1'
    if (outer !== undefined) {
      const isNumber = outer.affinity === 'number'
      const inner = isColumn(this.#result) ? this.#comparisonsOf(this.#result) : []
      const fits = (one: ColumnComparison | undefined): boolean =>
        one?.collation === outer.collation && (isNumber || one.affinity !== 'number')
      if (inner.length === 0 || !inner.every(fits)) throw UNKNOWN
      value = this.#textOf(this.#result)
      const number = `CAST(${value} AS NUMERIC)`
      if (isNumber) value = `iif(${value} = ${number}, ${number}, ${value})`
    }
    const rows = `FROM ${this.#textOf(this.#sources)} WHERE ${this.where}`
    const limit = outer === undefined ? 1 : LIVE_QUERY_LIMITS.setValuesMax + 1
    return bound(`SELECT DISTINCT ${value} COLLATE BINARY ${rows} LIMIT ${limit}`, caller)
  }

  /**
   * Returns the column's affinity and collation in each source table that has a column of this name. An element is
   * undefined for a generated column or a rowid.
   */
  #comparisonsOf(column: Words): (ColumnComparison | undefined)[] {
    const name = column.at(-1)?.name ?? ''
    return this.tables
      .filter((table) => this.#sources.some((word) => word.name === table.name.toLowerCase()))
      .filter((table) => table.comparisons.has(name) || table.generated.has(name) || ROW_IDS.includes(name))
      .map(({ comparisons }) => comparisons.get(name))
  }

  #textOf(words: Words): string {
    return this.#text.slice(words[0]?.start ?? 0, words.at(-1)?.end ?? 0)
  }
}

/** Splits at a keyword or symbol outside of parentheses. */
export function split(words: Words, separator: string): SqlWord[][] {
  const parts: SqlWord[][] = [[]]
  let depth = 0
  for (const word of words) {
    if (depth === 0 && (word.word || word.symbol) === separator) parts.push([])
    else parts.at(-1)?.push(word)
    depth += Number(word.symbol === '(') - Number(word.symbol === ')')
  }
  return parts
}

function isColumn(words: Words): boolean {
  return /^(?:(?:word|quoted)\.)?(?:word|quoted)$/.test(
    words.map(({ kind, symbol }) => symbol || kind).join(''),
  )
}

/** The value of `claim(name)`. */
export function claimOf({ claims = {} }: RowCaller, name: string): SqlValue {
  const claim = Object.hasOwn(claims, name) ? claims[name] : undefined
  return typeof claim === 'boolean' ? Number(claim) : (claim ?? null)
}

/**
 * Binds the caller's id and claims as parameters. The query cannot simply run as the caller, because a rule's subquery
 * must see all rows, including those hidden from the caller.
 */
function bound(text: string, caller: RowCaller): SqlStatement {
  const words = wordsOf(text)
  const positional: SqlValue[] = []
  let sql = ''
  let copied = 0
  for (const [i, { name, start, end }] of words.entries()) {
    if (words[i + 1]?.symbol === '(' && (name === 'caller' || name === 'claim')) {
      const [argument, close] = name === 'claim' ? words.slice(i + 2) : [undefined, words[i + 2]]
      if (close?.symbol !== ')' || (argument !== undefined && argument.kind !== 'string')) throw UNKNOWN
      const claim = argument && text.slice(argument.start + 1, argument.end - 1).replaceAll("''", "'")
      positional.push(claim === undefined ? (caller.id ?? null) : claimOf(caller, claim))
      sql += `${text.slice(copied, start)} ? `
      copied = close.end
    } else if (text[start] === '"') {
      // Requote with backticks, so that a reference to the outer row fails to compile. SQLite would silently read an
      // unknown double-quoted name as a string.
      const quoted = text.slice(start + 1, end - 1).replaceAll('""', '"')
      sql += `${text.slice(copied, start)} \`${quoted.replaceAll('`', '``')}\` `
      copied = end
    }
  }
  return { sql: sql + text.slice(copied), positional, named: {} }
}
