/** The conditions that select the rows of a partial replica: their validation, their SQL and their wire form. */
import { bytesToHex } from '@noble/hashes/utils.js'
import { DebrosError } from '../../base/index.ts'
import { quoteIdentifier, quoteString } from './quote.ts'
import { decodeRows, RowEncoder } from './row-bytes.ts'

type Value = null | number | bigint | string | Uint8Array

/** The SQL for each filter operator. Equality uses IS, so that NULL equals NULL and nothing else. */
const OPERATORS = { '=': 'IS', '!=': 'IS NOT', '<': '<', '<=': '<=', '>': '>', '>=': '>=' } as const

/** A row filter: a comparison (`ColumnCondition`), an IN list, or an OR of alternatives. Conditions in a list are ANDed. */
export type RowCondition =
  | { readonly column: string; readonly is: keyof typeof OPERATORS; readonly value: Value }
  | { readonly column: string; readonly is: 'in'; readonly value: readonly Value[] }
  | { readonly or: readonly (RowCondition | readonly RowCondition[])[] }

/**
 * The maximum number of conditions. Nested conditions and OR branches count too, which keeps the SQL within SQLite's
 * expression depth limit.
 */
const CONDITIONS_MAX = 100
const VALUES_MAX = 1_000
const DEPTH_MAX = 4

/** Validates the conditions and returns the columns that they read. Throws `FEED_FILTER_INVALID`. */
export function checkConditions(where: readonly RowCondition[]): string[] {
  const columns: string[] = []
  let [conditions, values] = [0, 0]
  const check = (all: readonly RowCondition[], depth: number): void => {
    conditions += Array.isArray(all) ? Math.max(all.length, Math.sign(depth)) : Number.POSITIVE_INFINITY
    if (conditions > CONDITIONS_MAX)
      throw invalidFilter(`\`where\` must be a list of at most ${CONDITIONS_MAX} conditions`)
    for (const condition of all) {
      if (typeof condition === 'object' && condition !== null && 'or' in condition) {
        if (!Array.isArray(condition.or) || depth === DEPTH_MAX || 'column' in condition)
          throw invalidFilter(`\`or\` must be a list without a \`column\`, nested at most ${DEPTH_MAX} deep`)
        for (const one of condition.or) check([one].flat(), depth + 1)
        continue
      }
      if (typeof condition?.column !== 'string')
        throw invalidFilter('a condition needs the name of a `column`')
      const { column, is, value } = condition
      if (is !== 'in' && !Object.hasOwn(OPERATORS, is))
        throw invalidFilter(`\`is\` must be one of ${Object.keys(OPERATORS).join(' ')} in`)
      const list = is === 'in' ? value : [value]
      if (!Array.isArray(list) || !Array.from(list).every(isValue)) {
        const wanted = is === 'in' ? 'a list of SQL values' : 'a SQL value'
        throw invalidFilter(`the value for column ${JSON.stringify(column)} is not ${wanted}`)
      }
      values += list.length
      if (values > VALUES_MAX) throw invalidFilter(`\`where\` may have at most ${VALUES_MAX} values`)
      columns.push(column)
    }
  }
  check(where, 0)
  return columns
}

function isValue(value: unknown): boolean {
  if (typeof value === 'number') return !Number.isNaN(value)
  return value === null || ['string', 'bigint'].includes(typeof value) || value instanceof Uint8Array
}

export function invalidFilter(message: string): DebrosError {
  return new DebrosError('FEED_FILTER_INVALID', message)
}

/**
 * Builds a SQL expression, without parameters, that is true for rows that meet all conditions, and false or NULL for
 * others. Pass `table` to qualify the columns, or SQLite may treat the quoted name of a dropped column as a string
 * literal. Throws `FEED_FILTER_INVALID`.
 */
export function conditionsToSql(where: readonly RowCondition[], table?: string): string {
  checkConditions(where)
  const allOf = (all: readonly RowCondition[]): string => `(${all.map(sqlOf).join(' AND ') || '1'})`
  const sqlOf = (condition: RowCondition): string => {
    if ('or' in condition) return `(${condition.or.map((one) => allOf([one].flat())).join(' OR ') || '0'})`
    const column = [table ?? [], condition.column].flat().map(quoteIdentifier).join('.')
    if (condition.is !== 'in') return `${column} ${OPERATORS[condition.is]} ${literalOf(condition.value)}`
    const orNull = condition.value.includes(null) ? ` OR ${column} IS NULL` : ''
    return `(${column} IN (${condition.value.map(literalOf).join()})${orNull})`
  }
  return allOf(where)
}

function literalOf(value: Value): string {
  if (typeof value === 'string') return value.split('\0').map(quoteString).join('||char(0)||')
  if (value instanceof Uint8Array) return `x'${bytesToHex(value)}'`
  if (typeof value !== 'number' || Number.isSafeInteger(value)) return String(value)
  return value.toExponential().replace('Infinity', '9e999')
}

/** A condition's wire form, `ClientCopyCondition` in `proto/copy.proto`. */
interface WireCondition {
  readonly column: string
  readonly is: string
  readonly value: Uint8Array
}

export function conditionsToWire(where: readonly RowCondition[]): WireCondition[] {
  const mark = (is: string): WireCondition => ({ column: '', is, value: new Uint8Array(0) })
  return where.flatMap((condition) => {
    if ('or' in condition)
      return [
        mark('('),
        ...condition.or.flatMap((all) => [mark('or'), ...conditionsToWire([all].flat())]),
        mark(')'),
      ]
    const encoder = new RowEncoder()
    encoder.addRow([condition.value].flat())
    return [{ column: condition.column, is: condition.is, value: encoder.take() }]
  })
}

/**
 * Rebuilds nested conditions from the flat wire form. An `or` or `)` marker outside a group becomes an invalid
 * condition, which {@link checkConditions} rejects.
 */
export function conditionsFromWire(wire: readonly WireCondition[]): RowCondition[] {
  const where: RowCondition[] = []
  const open: RowCondition[][][] = []
  for (const { column, is, value } of wire) {
    const alternatives = open.at(-1)
    const all = alternatives?.at(-1) ?? where
    const values = decodeRows(value, 1).map(([one = null]) =>
      one !== null && typeof one === 'object' && 'real' in one ? one.real : one,
    )
    if (is === '(') all.push({ or: open[open.push([]) - 1] ?? [] })
    else if (is === 'or' && alternatives !== undefined) alternatives.push([])
    else if (is === ')' && alternatives !== undefined) open.pop()
    else if (is === 'in') all.push({ column, is, value: values })
    else all.push({ column, is: is as keyof typeof OPERATORS, value: values[0] ?? null })
  }
  return where
}
