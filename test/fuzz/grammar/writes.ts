/** SQLite's `insert-stmt`, `update-stmt` and `delete-stmt`, and the commands of virtual tables. */
import type { StoredRelation } from '../catalog.ts'
import { condition, expression, literal, vector } from './expressions.ts'
import { hugeValue } from './extremes.ts'
import { deepQuery, fromClause, searchCondition, select, where, withClause } from './queries.ts'
import type { Scope, World } from './world.ts'

const FTS5_COMMANDS = [
  "'merge', -4",
  "'automerge', 2",
  "'crisismerge', 2",
  "'pgsz', 40",
  "'secure-delete', 1",
  "'rank', 'bm25(3)'",
  "'integrity-check', 1",
]

/** In a trigger, the scope has `new` or `old`, and some clauses are not allowed. */
export function write(w: World, outer: Scope, depth: number): string {
  const table = w.choose(
    [8, () => w.relation('table')],
    [3, () => w.relation('virtual')],
    ['triggers', () => w.relation('view')],
    [w.with('shadows', 1), () => w.relation('shadow')],
  )
  const { sql: prefix, scope } = outer.isStored ? { sql: '', scope: outer } : withClause(w, outer, depth)
  const returning = (): string =>
    `RETURNING ${w.either('*', () => expression(w, { ...scope, sources: [table] }, depth))}${w.optional('hugeResults', 2, () => `, ${hugeValue(w)}`)}`
  const sql = w.choose(
    [4, () => insert(w, scope, table, depth)],
    [4, () => update(w, scope, table, depth)],
    [1, () => remove(w, scope, table, depth)],
    [table.module?.startsWith('fts') ? 2 : 0, () => fullTextCommand(w, table)],
    [table.kind === 'shadow' ? 12 : 0, () => corruption(w, table)],
    [w.with('nesting', 0.1), () => `INSERT INTO ${table.name} (${w.pick(table.writable)}) ${deepQuery(w)}`],
  )
  return `${prefix}${sql} ${outer.isStored || table.module ? '' : w.maybe(w.has('hugeResults') ? 2 : 6, returning)}`
}

/** Damages what a virtual table parses: one byte, the length or the type. */
function corruption(w: World, { name, writable }: StoredRelation): string {
  const [column, at] = [w.oneIn(4) ? w.pick(writable) : writable.at(-1), w.below(30)]
  const byte = w.below(256).toString(16).padStart(2, '0')
  const changed = `CAST(substr(${column}, 1, ${at}) || x'${byte}' || substr(${column}, ${at + 2}) AS BLOB)`
  const value = w.pick([changed, changed, `substr(${column}, 1, ${at})`, 'NULL', at])
  return `UPDATE ${name} SET ${column} = ${value} ${w.maybe(2, () => 'WHERE random() % 2')}`
}

function conflict(w: World): string {
  return w.pick([
    '',
    '',
    '',
    ' OR IGNORE',
    ' OR IGNORE',
    ' OR REPLACE',
    ' OR REPLACE',
    ' OR FAIL',
    ' OR ABORT',
    ' OR ROLLBACK',
  ])
}

/** A value that the column probably accepts. */
function valueFor(w: World, { module = '' }: StoredRelation, name: string): string {
  if (name === 'id') return String(w.below(16))
  if (name === 'v') return vector(w)
  if (name === '"_shape"') return `geopoly_regular(${w.below(3)}, 1, 1, ${3 + w.below(3)})`
  if (module.startsWith('rtree')) return String(w.below(4) + (name === 'b' ? 3 : 0))
  return module.startsWith('fts')
    ? `'${w.list(0, 4, () => w.pick(['a', 'b', 'c', 'abc'])).join(' ')}'`
    : literal(w)
}

export function fill(w: World, table: StoredRelation): string {
  const { name, writable } = table
  const row = (): string[] => writable.map((column) => valueFor(w, table, column))
  const start = `INSERT OR IGNORE INTO ${name} (${writable})`
  if (!w.oneIn(12)) return `${start} VALUES ${w.list(3, 10, () => `(${row()})`)}`
  // Enough for several pages, nodes or segments.
  const values = row().map((value, i) =>
    writable[i] === 'id' ? 'n' : w.oneIn(2) && /^[a-d]$/.test(writable[i] ?? '') ? 'n' : value,
  )
  return `WITH r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LIMIT ${w.pick([40, 150])}) ${start} SELECT ${values} FROM r`
}

function insert(w: World, scope: Scope, table: StoredRelation, depth: number): string {
  const names = w.oneIn(2) ? table.writable : w.some(table.writable, 4)
  const value = (name: string): string =>
    w.oneIn(3) ? expression(w, scope, depth) : valueFor(w, table, name)
  const start = `${w.oneIn(15) ? 'REPLACE' : `INSERT${conflict(w)}`} INTO ${table.name}`
  const upserts = table.kind === 'table' ? w.optional('upserts', 3, () => upsert(w, scope, table, depth)) : ''
  return w.choose(
    [5, () => `${start} (${names}) VALUES ${w.list(1, 3, () => `(${names.map(value)})`)} ${upserts}`],
    // An upsert needs the WHERE, and the limit keeps tables from doubling again and again.
    [
      3,
      () =>
        `${start} (${names}) SELECT * FROM (${select(w, scope, depth, names.length).sql}) WHERE 1 LIMIT 20 ${upserts}`,
    ],
    [1, () => `${start} (${names}) ${select(w, scope, 0, names.length).sql}`],
    [0.3, () => `${start} SELECT * FROM ${w.relation('table').name}`],
    [scope.isStored ? 0 : 0.2, () => `${start} DEFAULT VALUES`],
  )
}

function upsert(w: World, outer: Scope, table: StoredRelation, depth: number): string {
  const scope = { ...outer, sources: [...outer.sources, { ...table, name: 'excluded' }, table] }
  const action = (): string =>
    w.oneIn(4) ? 'DO NOTHING' : `DO UPDATE SET ${assignments(w, scope, table, depth)} ${where(w, scope, 0)}`
  const targeted = w.maybe(
    3,
    () => `ON CONFLICT (${table.key[0] === 'rowid' ? 'id' : table.key}) ${action()} `,
  )
  return `${targeted}ON CONFLICT ${action()}`
}

function assignments(w: World, scope: Scope, table: StoredRelation, depth: number): string {
  const names = w.some(table.writable, 2)
  if (names.length === 2 && w.oneIn(4))
    return `${w.maybe(3, () => `${w.pick(table.writable)} = ${literal(w)}, `)}(${names}) = (${w.either(
      () => `${names.map(() => expression(w, scope, 0))}`,
      () => select(w, scope, 0, 2).sql,
    )})`
  return names
    .map(
      (name) =>
        `${name} = ${w.oneIn(3) ? valueFor(w, table, name) : expression(w, scope, w.below(depth + 1))}`,
    )
    .join(', ')
}

/** The table of an UPDATE or a DELETE, and its name in the other clauses. An alias may be the name of another table. */
function targetOf(w: World, scope: Scope, table: StoredRelation): [sql: string, named: StoredRelation] {
  if (scope.isStored || table.module || !w.oneIn(6)) return [table.name, table]
  const name = w.oneIn(3) ? w.relation('table').name : w.alias()
  return [
    `${w.maybe(2, () => 'main.')}${table.name} AS ${name} ${w.maybe(4, () => 'NOT INDEXED')}`,
    { ...table, name },
  ]
}

function remove(w: World, outer: Scope, stored: StoredRelation, depth: number): string {
  const [target, table] = targetOf(w, outer, stored)
  return `DELETE FROM ${target} ${rowsOf(w, { ...outer, sources: [...outer.sources, table] }, table, depth)}`
}

function update(w: World, outer: Scope, stored: StoredRelation, depth: number): string {
  const [target, table] = targetOf(w, outer, stored)
  const from = w.oneIn(4) ? fromClause(w, outer, depth - 1) : undefined
  const scope = { ...outer, sources: [...outer.sources, ...(from?.sources ?? []), table] }
  const set = assignments(w, scope, table, depth)
  return `UPDATE${conflict(w)} ${target} SET ${set} ${from ? `FROM ${from.sql}` : ''} ${rowsOf(w, scope, table, depth)}`
}

function rowsOf(w: World, scope: Scope, table: StoredRelation, depth: number): string {
  if (table.module !== undefined && w.oneIn(2)) return `WHERE ${searchCondition(w, table)}`
  return w.oneIn(8) ? '' : `WHERE ${condition(w, scope, w.below(depth + 2))}`
}

function fullTextCommand(w: World, { name, module }: StoredRelation): string {
  if (module === 'fts5' && w.oneIn(2))
    return `INSERT INTO ${name} (${name}, rank) VALUES (${w.pick(FTS5_COMMANDS)})`
  const own = module === 'fts5' ? ['delete-all', 'flush'] : ['merge=9,2', 'automerge=2']
  return `INSERT INTO ${name} (${name}) VALUES ('${w.pick(['rebuild', 'optimize', 'integrity-check', ...own])}')`
}
