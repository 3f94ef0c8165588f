/**
 * Builds a SELECT from its clauses. Table names, and the column names in `criteria`, are quoted. Other clauses are
 * inserted as raw SQL, which is safe because the caller may run any SQL in its namespace anyway.
 */
import { z } from 'zod'
import { NumberText } from '../../../base/index.ts'
import type { SqlParameter, SqlStatement } from '../../../sql/index.ts'
import { toParameter } from './values.ts'

/**
 * A SQL parameter. It is validated when it is bound rather than by this schema, because large numbers arrive as
 * `NumberText`.
 */
export const VALUE = z.unknown().meta({ type: ['string', 'number', 'boolean', 'null'] })
export const ARGS = z.array(VALUE).nullish()
const TEXTS = z.array(z.string()).nullish()
/**
 * A non-negative integer. Accepts `NumberText` too, because one very large number in a body makes all its numbers
 * arrive in that form.
 */
const COUNT = z
  .preprocess((value) => (value instanceof NumberText ? Number(value.text) : value), z.int().min(0).nullish())
  .optional()

const JOIN = z.object({
  kind: z
    .string()
    .regex(/^(?:(?:INNER|CROSS|(?:LEFT|RIGHT|FULL)(?: OUTER)?)(?: JOIN)?|JOIN)?$/i)
    .nullish(),
  table: z.string().min(1),
  on: z.string().min(1),
})

export const PARTS = z.object({
  select: TEXTS,
  joins: z.array(JOIN).nullish(),
  group_by: TEXTS,
  order_by: TEXTS.describe('Column names, each optionally followed by ASC or DESC'),
  limit: COUNT,
  offset: COUNT,
})

export const WHERE = z.array(
  z.object({
    conj: z
      .string()
      .regex(/^(?:AND|OR)?$/i)
      .nullish(),
    expr: z.string().min(1),
    args: ARGS,
  }),
)

interface Conditions {
  readonly text: string
  readonly values: readonly SqlParameter[]
}

/** Converts column-value pairs to WHERE conditions. A `null` value becomes `IS NULL`. */
export function criteriaOf(criteria: Readonly<Record<string, unknown>>): Conditions {
  const entries = Object.entries(criteria)
  return {
    text: entries
      .map(([name, value]) => `${quoted(name)} ${value === null ? 'IS NULL' : '= ?'}`)
      .join(' AND '),
    values: entries.filter(([, value]) => value !== null).map(([, value]) => toParameter(value)),
  }
}

export function whereOf(where: z.output<typeof WHERE>): Conditions {
  return {
    text: where.map(({ conj, expr }, i) => `${i === 0 ? '' : ` ${conj || 'AND'} `}(${expr})`).join(''),
    values: where.flatMap(({ args }) => (args ?? []).map(toParameter)),
  }
}

export function selectOf(
  table: string,
  { text, values }: Conditions,
  { select, joins, group_by, order_by, limit, offset }: z.output<typeof PARTS>,
): SqlStatement {
  const listed = (list: readonly string[] | null | undefined): string | undefined =>
    list?.length ? list.join(', ') : undefined
  const parts = [
    ['SELECT', listed(select) ?? '*'],
    ['FROM', table],
    ...(joins ?? []).map(({ kind, table: other, on }) => [joinWords(kind), `${other} ON ${on}`]),
    ['WHERE', text || undefined],
    ['GROUP BY', listed(group_by)],
    ['ORDER BY', listed(order_by)],
    // SQLite accepts an offset only after a limit.
    ['LIMIT', limit ?? (offset ? -1 : undefined)],
    ['OFFSET', offset || undefined],
  ]
  const sql = parts
    .filter(([, part]) => part !== undefined)
    .flat()
    .join(' ')
  return { sql, positional: values, named: {} }
}

function joinWords(kind: string | null | undefined): string {
  const words = (kind ?? '').toUpperCase().replace(/ ?JOIN$/, '')
  return words === '' ? 'JOIN' : `${words} JOIN`
}

/**
 * Quotes an identifier with backticks, so that an unknown name is an error. In double quotes, SQLite would read an
 * unknown name as a string literal.
 */
export function quoted(name: string): string {
  return name
    .split('.')
    .map((part) => `\`${part.replaceAll('`', '``')}\``)
    .join('.')
}
