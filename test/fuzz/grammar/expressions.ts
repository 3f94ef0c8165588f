/** SQLite's `expr`, `literal-value` and `window-defn`. */
import type { Relation, SqlFunction } from '../catalog.ts'
import { select } from './queries.ts'
import type { Scope, World } from './world.ts'

/** Few values, so that conditions and joins often match. */
const COMMON = ['0', '0', '0', '1', '1', '1', '2', '3', 'NULL', "'a'", "'a'", "'b'"]
const EDGES = [
  ...[
    '-1',
    '7',
    '1.0',
    '0.5',
    '-0.0',
    '1e300',
    '9e999',
    '2147483648',
    '9223372036854775807',
    '0x10',
    '1_000',
    'TRUE',
    'FALSE',
  ],
  ...[
    '-9223372036854775808',
    "''",
    "'A'",
    "'a '",
    "'1'",
    "'01'",
    "'a b c'",
    "'é'",
    "'a%'",
    "x''",
    "x'61'",
    "x'00ff'",
  ],
  ...[
    `'{"a":[1,2]}'`,
    "'[1,2]'",
    "'$.a'",
    "'$[0]'",
    "'%d %s'",
    "'2030-01-02'",
    "'+1 day'",
    "'[[0,0],[2,0],[1,2],[0,0]]'",
  ],
  "printf('%.3000c', 'x')",
]
const COMPARISONS = [
  '=',
  '=',
  '=',
  '=',
  '<',
  '>',
  '<=',
  '>=',
  '<>',
  'IS',
  'IS NOT',
  'IS DISTINCT FROM',
  'IS NOT DISTINCT FROM',
]
const OPERATORS = ['+', '-', '*', '/', '%', '||', '&', '|', '<<', '>>', '->', '->>']
export const TYPES = ['INTEGER', 'TEXT', 'REAL', 'BLOB', 'NUMERIC']
export const COLLATIONS = ['NOCASE', 'RTRIM', 'BINARY']
const VOLATILE = [
  'random()',
  'random() % 3',
  'hex(randomblob(4))',
  'CURRENT_TIMESTAMP',
  "unixepoch('subsec')",
]
const COUNTERS = ['changes()', 'total_changes()', 'last_insert_rowid()']
/** The result of the others depends on the order of rows, or on which of two equal values is met first. */
const ORDER_FREE = /^count$/

export function literal(w: World): string {
  return w.pick(w.has('edgeValues') && w.oneIn(3) ? EDGES : COMMON)
}

export function column(w: World, scope: Scope): string {
  const source = w.oneIn(2) ? scope.sources.at(-1) : w.pick(scope.sources)
  return source === undefined
    ? literal(w)
    : `${/^t\d/.test(source.name) ? w.maybe(20, () => 'main.') : ''}${qualifier(source)}${w.pick(source.columns)}`
}

const qualifier = ({ name }: Relation): string => (name === '' ? '' : `${name}.`)

/** One of the shared texts, if a source has its columns. */
export function shared(w: World, scope: Scope, texts: readonly string[]): string {
  const [text, source] = [w.pick(texts), w.oneIn(2) ? scope.sources.at(-1) : w.pick(scope.sources)]
  const fits = [...text.matchAll(/§(\w+)/g)].every(([, name = '']) => source?.columns.includes(name))
  return source && fits ? text.replaceAll('§', qualifier(source)) : `${column(w, scope)} = ${literal(w)}`
}

/** A condition that an index of the innermost source can answer, if it has one. */
export function lookup(w: World, scope: Scope, value: string): string {
  const source = scope.sources.at(-1)
  const text = w.pick(source?.lookups ?? [])
  return source && text
    ? text.replaceAll('§', qualifier(source)).replace('¤', () => value)
    : `${column(w, scope)} = ${value}`
}

/** An expression that does not depend on a row. */
function constant(w: World, scope: Scope): string {
  return w.choose(
    [4, () => literal(w)],
    [scope.isPure ? 0 : w.with('rules', scope.isStored ? 0 : 1), () => identity(w)],
    [scope.isPure || scope.isStored ? 0 : w.with('parameters', 2), () => w.pick([' :p ', ' :q '])],
  )
}

export function identity(w: World): string {
  return w.pick(['caller()', 'caller()', "claim('role')"])
}

export function expression(w: World, scope: Scope, depth: number): string {
  const impure = scope.isPure ? 0 : 1
  if (depth <= 0)
    return w.choose(
      [8, () => column(w, scope)],
      [3, () => constant(w, scope)],
      [w.with('volatile', 2 * impure), () => w.pick(w.oneIn(4) ? COUNTERS : VOLATILE)],
    )
  const next = (): string => expression(w, scope, w.below(depth))
  return w.choose(
    [3, () => expression(w, scope, 0)],
    [1, () => `(${shared(w, scope, w.expressions)})`],
    [1, () => `(${condition(w, scope, depth - 1)})`],
    [w.with('operators', 2), () => `(${next()} ${w.pick(OPERATORS)} ${next()})`],
    ['operators', () => `(${w.pick(['- ', '+', '~', 'NOT '])}${next()})`],
    ['operators', () => `CAST(${next()} AS ${w.pick(TYPES)})`],
    ['operators', () => caseOf(w, scope, depth)],
    ['collations', () => `(${next()} COLLATE ${w.pick(COLLATIONS)})`],
    [w.with('functions', 4), () => call(w, scope, 'scalar', depth)],
    [
      w.with('vectors', 0.5),
      () => `vector_distance_${w.pick(['cos', 'l2'])}(${vector(w)}, ${w.oneIn(2) ? vector(w) : next()})`,
    ],
    [
      w.with('vectors', 0.2),
      () => {
        const length = 7 + w.below(12) // around the width of the SIMD loop
        return `vector_distance_${w.pick(['cos', 'l2'])}(${w.list(2, 2, () => `'[${w.list(length, length, () => w.below(5))}]'`)})`
      },
    ],
    [subqueryWeight(w, scope), () => scalarQuery(w, scope, depth - 1)],
    [scope.allows === 'aggregates' ? 6 : 0, () => aggregate(w, scope, depth)],
    [scope.allows ? w.with('windows', 4) : 0, () => windowCall(w, scope, depth)],
  )
}

export function condition(w: World, scope: Scope, depth: number): string {
  const value = (): string => expression(w, scope, w.below(depth + 1))
  const not = (): string => w.maybe(4, () => 'NOT ')
  if (depth <= 0)
    return w.choose(
      [3, () => shared(w, scope, w.conditions)],
      [3, () => lookup(w, scope, constant(w, scope))],
      [3, () => `${column(w, scope)} ${w.pick(COMPARISONS)} ${constant(w, scope)}`],
      [2, () => `${column(w, scope)} ${w.pick(COMPARISONS)} ${column(w, scope)}`],
      [1, () => `(${shared(w, scope, w.expressions)}) = ${constant(w, scope)}`],
      [1, () => `${column(w, scope)} ${w.pick(['IS NULL', 'NOT NULL', 'NOTNULL', 'ISNULL', 'IS TRUE', ''])}`],
    )
  const next = (): string => condition(w, scope, w.below(depth))
  const subquery = (width?: number): string => select(w, inner(scope), depth - 1, width).sql
  const subqueries = subqueryWeight(w, scope)
  return w.choose(
    [2, () => condition(w, scope, 0)],
    [3, () => `(${next()} AND ${next()})`],
    [3, () => `(${next()} OR ${next()})`],
    [1, () => `${value()} ${w.pick(COMPARISONS)} ${value()}`],
    [0.5, () => `NOT (${next()})`],
    [0.5, () => `${value()} ${not()}IN (${w.list(0, 4, () => constant(w, scope))})`],
    [0.5, () => `${value()} ${not()}BETWEEN ${value()} AND ${value()}`],
    [
      'operators',
      () =>
        `${value()} ${not()}${w.either(
          `LIKE 'a%'`,
          `GLOB 'a*'`,
          () => `LIKE ${value()} ESCAPE '!'`,
          () => `LIKE ${constant(w, scope)}`,
        )}`,
    ],
    ['operators', () => `(${value()}, ${value()}) ${w.pick(COMPARISONS)} (${value()}, ${value()})`],
    [w.with('operators', 0.3), () => w.either(`unlikely(${next()})`, `likelihood(${next()}, 0.9)`)],
    [2 * subqueries, () => `${value()} ${not()}IN (${subquery(1)})`],
    [
      0.3 * subqueries,
      () => {
        const { name, columns } = w.relation('table', 'view')
        return `(${columns.map(value)}) ${not()}IN ${name}`
      },
    ],
    [2 * subqueries, () => `${not()}EXISTS (${subquery()})`],
    [0.5 * subqueries, () => `(${value()}, ${value()}) ${not()}IN (${subquery(2)})`],
  )
}

/** Falls with each level, so that a statement ends. */
export function subqueryWeight(w: World, { isPure, level = 0 }: Scope): number {
  return isPure ? 0 : w.with('subqueries', [1, 1, 0.4, 0.1][level] ?? 0)
}

/** The scope of a subquery or of an aggregate's argument. */
export const inner = (scope: Scope): Scope => ({ ...scope, allows: undefined })

export function vector(w: World): string {
  if (w.has('edgeValues') && w.oneIn(4))
    return w.pick([
      ...[
        "'[1e30, -1e-30]'",
        "' [ 0,0 ] '",
        "'[1,'",
        "'[1e99,1]'",
        "'[]'",
        "x'0000807f0000c07f'",
        "x'0000803f0000803f01'",
      ],
      ...["vector('[1,2,3,4,5,6,7,8,9]')", "vector_extract(vector('[0.1,3e10]'))", 'zeroblob(8)', 'NULL'],
    ])
  return `vector32('[${w.list(2, 2, () => w.below(5) - 1)}]')`
}

function scalarQuery(w: World, scope: Scope, depth: number): string {
  if (w.has('unordered')) return `(${select(w, inner(scope), depth, 1).sql})`
  return `(SELECT count(*) FROM (${select(w, inner(scope), depth).sql}))`
}

function caseOf(w: World, scope: Scope, depth: number): string {
  const next = (): string => expression(w, scope, depth - 1)
  const operand = w.maybe(3, next)
  const branches = w.list(
    1,
    3,
    () => `WHEN ${operand ? next() : condition(w, scope, depth - 1)} THEN ${next()}`,
  )
  return `CASE ${operand} ${branches.join(' ')} ${w.maybe(2, () => `ELSE ${next()}`)} END`
}

function call(w: World, scope: Scope, kind: SqlFunction['kind'], depth: number): string {
  const mayVary = !scope.isPure && w.has('volatile')
  const { name, arity } = w.pick(
    w.functions.filter((one) => {
      if (one.kind !== kind) return false
      if (kind === 'scalar') return one.isDeterministic || mayVary
      return w.has('unordered') || ORDER_FREE.test(one.name) || /rank$|cume/.test(one.name)
    }),
  )
  const [least, most] = arity < 0 ? [1, 4] : [arity, arity]
  const values = w.list(least, most, () =>
    expression(w, kind === 'scalar' ? scope : inner(scope), w.below(depth)),
  )
  return `${name.startsWith('current_') ? `"${name}"` : name}(${values.join(', ')})`
}

function filter(w: World, scope: Scope): string {
  return w.maybe(6, () => ` FILTER (WHERE ${condition(w, inner(scope), 0)})`)
}

function aggregate(w: World, scope: Scope, depth: number): string {
  const made = w.either(
    'count(*)',
    () => `count(DISTINCT ${column(w, scope)})`,
    () => call(w, scope, 'aggregate', depth),
    () =>
      call(w, scope, 'aggregate', depth).replace(
        /(?<!\()\)$/,
        () => ` ORDER BY ${ordering(w, inner(scope))})`,
      ),
  )
  return made + filter(w, scope)
}

function windowCall(w: World, scope: Scope, depth: number): string {
  const made = w.oneIn(2)
    ? call(w, scope, 'window', depth)
    : call(w, scope, 'aggregate', depth) + filter(w, scope)
  return `${made} OVER (${windowDefinition(w, inner(scope))})`
}

export function windowDefinition(w: World, scope: Scope): string {
  const frame = (): string => {
    const unit = w.pick(w.has('unordered') ? ['ROWS', 'RANGE', 'GROUPS'] : ['RANGE', 'GROUPS'])
    const from = w.pick(['UNBOUNDED PRECEDING', '2 PRECEDING', 'CURRENT ROW'])
    const to = w.pick(['UNBOUNDED FOLLOWING', '1 FOLLOWING', 'CURRENT ROW'])
    const excluded = w.maybe(3, () => `EXCLUDE ${w.pick(['NO OTHERS', 'CURRENT ROW', 'GROUP', 'TIES'])}`)
    return `${unit} ${w.oneIn(3) ? from : `BETWEEN ${from} AND ${to}`} ${excluded}`
  }
  const order = w.oneIn(4) ? '' : `ORDER BY ${ordering(w, scope)} ${w.maybe(2, frame)}`
  return `${w.maybe(2, () => `PARTITION BY ${column(w, scope)} `)}${order}`
}

export function ordering(w: World, scope: Scope): string {
  const term = w.oneIn(4) ? `+${expression(w, scope, 1)} + 0` : column(w, scope)
  return `${term}${w.pick(['', '', ' ASC', ' DESC', ' NULLS LAST', ' DESC NULLS FIRST'])}`
}
