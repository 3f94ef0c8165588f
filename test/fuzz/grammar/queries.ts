/** SQLite's `select-stmt`, `with-clause` and `join-clause`. */
import type { Relation, StoredRelation } from '../catalog.ts'
import {
  column,
  condition,
  expression,
  inner,
  literal,
  ordering,
  subqueryWeight,
  vector,
  windowDefinition,
} from './expressions.ts'
import { COLUMNS, type Scope, type World } from './world.ts'

export interface Query {
  readonly sql: string
  readonly columns: readonly string[]
}

interface From {
  readonly sql: string
  readonly sources: readonly Relation[]
}

const MATCHES = ['a', 'a', 'b OR c', 'a*', '"a b"', 'a NOT b', 'NEAR(a c)', 'a NEAR c', 'a:a', '^a', '"']
const namesFor = (width: number): string[] =>
  Array.from({ length: width }, (_, i) => COLUMNS[(i + 1) % 6] ?? `e${i}`)

/** `width`: the number of columns, if it matters. */
export function select(w: World, outer: Scope, depth: number, width?: number): Query {
  const { sql: prefix, scope } = withClause(w, { ...outer, level: (outer.level ?? 0) + 1 }, depth)
  const isCompound = depth > 0 && w.has('compounds') && w.oneIn(5)
  const first = core(w, scope, depth, isCompound ? (width ?? 1 + w.below(3)) : width)
  const { columns } = first
  const others = isCompound
    ? w.list(
        1,
        2,
        () =>
          `${w.pick(['UNION', 'UNION ALL', 'UNION ALL', 'EXCEPT', 'INTERSECT'])} ${core(w, scope, depth - 1, columns.length).sql}`,
      )
    : []
  const sql = [first.sql, ...others].join(' ')
  if (!w.oneIn(3) || (others.at(-1) ?? sql).match(/^[A-Z ]*VALUES/)) return { sql: prefix + sql, columns }
  const positions = columns.map((_, i) => `${i + 1}${w.pick(['', '', ' DESC'])}`)
  const isFree = w.has('unordered') && !isCompound && first.scope.sources.length > 0
  const order = isFree
    ? w.list(1, 2, () => ordering(w, first.scope))
    : w.has('unordered')
      ? w.some(positions, 2)
      : positions
  const limit = w.maybe(2, () => `LIMIT ${w.below(4)}${w.pick(['', '', ' OFFSET 1', ', 2'])}`)
  return { sql: `${prefix}${sql} ${isFree && w.oneIn(4) ? '' : `ORDER BY ${order}`} ${limit}`, columns }
}

export function withClause(w: World, outer: Scope, depth: number): { sql: string; scope: Scope } {
  if (depth <= 0 || !w.has('ctes') || !w.oneIn(4)) return { sql: '', scope: outer }
  let scope = outer
  const tables = w.list(1, 2, () => {
    const name = `w${w.alias()}`
    const query = w.oneIn(3) ? recursive(w, scope, name) : select(w, scope, depth - 1)
    const isNamed = query.columns.includes('n') || w.oneIn(3)
    const columns = isNamed && !query.columns.includes('n') ? namesFor(query.columns.length) : query.columns
    scope = { ...scope, ctes: [...(scope.ctes ?? []), { name, columns }] }
    return `${name}${isNamed ? `(${columns})` : ''} AS ${w.pick(['', '', 'MATERIALIZED ', 'NOT MATERIALIZED '])}(${query.sql})`
  })
  return { sql: `WITH ${w.maybe(2, () => 'RECURSIVE ')}${tables.join(', ')} `, scope }
}

function recursive(w: World, outer: Scope, name: string): Query {
  const columns = ['n', 'a']
  const table = { ...w.relation('table'), name: w.alias() }
  const joins = w.oneIn(2)
  const scope = { ...outer, sources: [{ name, columns }, ...(joins ? [table] : [])] }
  const join = joins ? `JOIN ${w.relation('table').name} ${table.name} ON ${condition(w, scope, 0)}` : ''
  const step = `SELECT n + 1, ${expression(w, scope, 1)} FROM ${name} ${join} WHERE n < ${joins ? 2 : w.below(9)}`
  const order = w.optional('unordered', 4, () => 'ORDER BY 2 LIMIT 9')
  return { sql: `SELECT 0, ${literal(w)} ${w.pick(['UNION', 'UNION ALL'])} ${step} ${order}`, columns }
}

function core(w: World, outer: Scope, depth: number, width: number | undefined): Query & { scope: Scope } {
  const count = width ?? (w.oneIn(8) ? 5 + w.below(3) : 1 + w.below(3))
  if (w.oneIn(25)) {
    const rows = w.list(1, 3, () => `(${w.list(count, count, () => expression(w, outer, depth))})`)
    const columns = Array.from({ length: count }, (_, i) => `column${i + 1}`)
    return { sql: `VALUES ${rows}`, columns, scope: { ...outer, sources: [] } }
  }
  const from = fromClause(w, outer, depth)
  const scope = { ...outer, sources: [...outer.sources, ...from.sources] }
  const own = { ...outer, sources: from.sources }
  const tail = `FROM ${from.sql} ${where(w, scope, depth)}`
  const start = `SELECT ${w.pick(['', '', '', '', '', 'DISTINCT ', 'ALL '])}`
  if (width === undefined && w.oneIn(4)) {
    const last = from.sources.at(-1) as Relation
    // Behind USING, `*` has fewer columns, and their names may repeat.
    if (from.sources.length > 1 && (!w.has('unordered') || w.oneIn(3)))
      return { sql: `${start}${last.name}.* ${tail}`, columns: last.columns, scope: own }
    return { sql: `${start}* ${tail}`, columns: (from.sources[0] as Relation).columns, scope: own }
  }
  const columns = namesFor(count)
  const list = (make: () => string): string => columns.map((name) => `${make()} AS ${name}`).join(', ')
  if (w.oneIn(4)) {
    const groups = w.list(0, 2, () => column(w, own))
    // Other columns would come from any row of the group.
    const grouped = (): string =>
      w.has('unordered')
        ? expression(w, { ...own, allows: 'aggregates' }, 1 + w.below(2))
        : w.pick([
            ...groups,
            'count(*)',
            `count(${column(w, own)})`,
            `${w.pick(['min', 'max'])}(quote(${column(w, own)}))`,
          ])
    const having = w.maybe(3, () => `HAVING ${grouped()} > ${literal(w)}`)
    return {
      sql: `${start}${list(grouped)} ${tail} ${groups.length > 0 ? `GROUP BY ${groups} ${having}` : ''}`,
      columns,
      scope: own,
    }
  }
  if (w.has('windows') && w.oneIn(12)) {
    const named = list(
      () =>
        `${w.pick(['count(*)', 'rank()'])} OVER ${w.pick(['x', '(y)', `(y ORDER BY ${column(w, own)})`])}`,
    )
    return {
      sql: `${start}${named} ${tail} WINDOW x AS (${windowDefinition(w, own)}), y AS ()`,
      columns,
      scope: own,
    }
  }
  const values = list(() => expression(w, { ...scope, allows: 'windows' }, w.below(depth + 2)))
  return { sql: `${start}${values} ${tail}`, columns, scope: own }
}

export function where(w: World, scope: Scope, depth: number): string {
  return w.oneIn(4) ? '' : `WHERE ${condition(w, inner(scope), w.below(depth + 2))}`
}

export function fromClause(w: World, outer: Scope, depth: number): From {
  const isLong = w.has('manyJoins') && w.oneIn(5)
  const count = isLong ? 4 + w.below(5) : w.pick([1, 1, 1, 2, 2, 3])
  let { sql, sources } = source(w, outer, isLong ? 0 : depth)
  for (let i = 1; i < count; i++) {
    const next = source(w, outer, isLong ? 0 : depth - 1)
    const [left, right] = [w.pick(sources), next.sources[0] as Relation]
    sources = [...sources, ...next.sources]
    const kind = w.has('outerJoins')
      ? w.pick(['', '', 'LEFT', 'LEFT', 'LEFT OUTER', 'RIGHT', 'FULL', 'CROSS', 'INNER'])
      : ''
    // The first column is usually a key, which keeps a long join small.
    const sides = [left, right].map(({ name, columns }) => `${name}.${isLong ? columns[0] : w.pick(columns)}`)
    const common = left.columns.filter((name) => right.columns.includes(name))
    const joined = w.choose(
      [isLong ? 30 : 4, () => `${kind} JOIN ${next.sql} ON ${sides.join(' = ')}`],
      [3, () => `${kind} JOIN ${next.sql} ON ${condition(w, { ...outer, sources }, w.below(depth + 1))}`],
      [common.length > 0 ? 1 : 0, () => `${kind} JOIN ${next.sql} USING (${w.some(common, 2)})`],
      [0.3, () => `NATURAL ${kind} JOIN ${next.sql}`],
      [1, () => `, ${next.sql}`],
    )
    sql = `${sql} ${joined}`
  }
  return { sql, sources }
}

function source(w: World, outer: Scope, depth: number): From {
  const name = w.alias()
  const named = (sql: string, columns: readonly string[], after = ''): From => ({
    sql: `${sql} ${w.maybe(5, () => 'AS ')}${name}${after}`,
    sources: [{ name, columns }],
  })
  const stored = (relation: Relation, after = ''): From => ({
    ...named(relation.name, [], after),
    sources: [{ ...relation, name }],
  })
  const query = ({ sql, columns }: Query): From => named(`(${sql})`, columns)
  const count = (...kinds: StoredRelation['kind'][]): number => Math.min(1, w.relations(...kinds).length)
  const table = w.relation('table')
  const index = w.pick(w.catalog.indexes.filter((one) => one.table === table.name))
  const searchView = w.relations('view').find(({ sql }) => sql.includes(' AS words'))
  const vectorIndex = w.catalog.indexes.find(({ sql }) => sql.includes('libsql_vector_idx'))
  return w.choose(
    [8, () => stored(w.relation('table'))],
    [0.3, () => stored(w.relation('table'), ' NOT INDEXED')],
    [0.3, () => stored({ ...table, name: `main.${table.name}` })],
    [index ? 0.5 : 0, () => stored(table, ` INDEXED BY ${index?.name}`)],
    [3 * count('view'), () => stored(w.relation('view'))],
    [count('virtual'), () => stored(w.relation('virtual'))],
    [count('virtual'), () => query(search(w, w.relation('virtual')))],
    [
      searchView ? 3 : 0,
      () =>
        named(
          `(SELECT id, a FROM ${searchView?.name} WHERE ${w.pick(['words', 'words', 'a', 'rank'])} MATCH ${w.oneIn(5) ? expression(w, outer, 0) : `'${w.pick(MATCHES)}'`} ${w.maybe(3, () => `AND id > ${literal(w)}`)})`,
          ['id', 'a'],
        ),
    ],
    [w.with('shadows', 0.2), () => stored(w.relation('shadow'))],
    [outer.ctes ? 8 : 0, () => stored(w.pick(outer.ctes ?? []))],
    [depth > 0 ? 3 * subqueryWeight(w, outer) : 0, () => query(select(w, outer, depth - 1))],
    [depth > 0 ? w.with('outerJoins', 0.5) : 0, () => parenthesized(fromClause(w, outer, 0))],
    [
      w.with('functions', 0.3),
      () =>
        named(`${w.pick(['json_each', 'json_tree'])}(json_array(${expression(w, outer, 0)}, 1))`, [
          'key',
          'value',
          'type',
        ]),
    ],
    [w.with('volatile', 0.1), () => named('dbstat', ['name', 'pageno', 'ncell', 'unused'])],
    [
      w.with('volatile', 0.1),
      () => named(`pragma_table_info('${w.relation('table', 'view').name}')`, ['cid', 'name', 'type']),
    ],
    [
      vectorIndex ? 1 : 0,
      () => named(`vector_top_k('${vectorIndex?.name}', ${vector(w)}, ${w.below(5)})`, ['id']),
    ],
  )
}

function parenthesized(from: From): From {
  return from.sources.length > 1 ? { ...from, sql: `(${from.sql})` } : from
}

/** A condition that a virtual table answers with its own index. */
export function searchCondition(w: World, { name, module, columns }: StoredRelation): string {
  if (module === 'geopoly')
    return `geopoly_${w.pick(['overlap', 'within'])}(_shape, geopoly_regular(1, 1, ${w.below(4)}, 4))`
  if (module?.startsWith('fts')) return `${w.oneIn(4) ? w.pick(columns) : name} MATCH '${w.pick(MATCHES)}'`
  return `${w.pick(columns)} ${w.pick(['<', '>=', '='])} ${literal(w)}`
}

function search(w: World, table: StoredRelation): Query {
  const { name, module = '' } = table
  const extras: Record<string, string[]> = {
    fts5: [
      // The last digit depends on the C library.
      'round(rank, 9)',
      `round(bm25(${name}, 2), 9)`,
      `highlight(${name}, 0, '<', '>')`,
      `snippet(${name}, -1, '', '', '.', 2)`,
    ],
    fts4: [`offsets(${name})`, `snippet(${name})`, `matchinfo(${name}, 'pcnalsxyb')`],
    fts3: [`offsets(${name})`, `matchinfo(${name})`],
    geopoly: ['geopoly_area(_shape)'],
  }
  const extra = w.pick([...(extras[module] ?? []), w.pick(table.columns)])
  const sql = `SELECT rowid AS id, ${extra} AS a FROM ${name} WHERE ${searchCondition(w, table)}`
  return {
    sql: `${sql} ${w.maybe(2, () => `ORDER BY ${w.pick(['1 DESC', '2, 1'])} LIMIT 5`)}`,
    columns: ['id', 'a'],
  }
}

export function narrowQuery(w: World): string {
  const table = w.relation('table')
  const scope = { sources: [table] }
  return `SELECT ${w.either('count(*)', () => column(w, scope))} FROM ${table.name} ${w.maybe(2, () => where(w, scope, 0))}`
}

/** Nesting up to SQLite's limits and beyond, of one kind inside another. */
export function deepQuery(w: World): string {
  const repeat = (times: number, wrap: (text: string, i: number) => string, innermost: string): string =>
    Array.from({ length: times }).reduce<string>((text, _, i) => wrap(text, i), innermost)
  const chain = (): string => {
    const operator = w.pick(['+', 'AND', 'OR', '||'])
    // Concatenation takes quadratic time, and an owner's budget counts only instructions.
    const length = w.pick(operator === '||' ? [1, 30] : [1, 30, 300, 900])
    return `a${` ${operator} 1`.repeat(length)}`
  }
  const tall = w.choose<string>(
    [2, chain],
    [1, () => repeat(w.pick([5, 90]), (text) => `coalesce(${text}, 1)`, 'a')],
  )
  const [levels, table] = [w.pick([3, 20, 60]), w.relation('table', 'view').name]
  const barrier = w.pick(['', 'LIMIT 9', 'UNION ALL SELECT 1'])
  const step = (from: string): string => `SELECT ${tall} AS a FROM ${from} ${barrier}`
  return w.either(
    () => repeat(levels, (text) => step(`(${text})`), step(table)),
    () => repeat(levels, (text) => `SELECT (${text}) AS a FROM ${table} LIMIT 1`, step(table)),
    () =>
      `${repeat(levels, (text, i) => `${text}, n${i + 1} AS (${step(`n${i}`)})`, `WITH n0 AS (${step(table)})`)} SELECT a FROM n${levels}`,
    () =>
      repeat(
        levels * 8,
        (text) => `${text} UNION SELECT a FROM ${table}`,
        step(table).replace('LIMIT 9', ''),
      ),
  )
}
