/** The schema and the functions as SQLite reports them, so that generated statements follow every change of the schema. */
import type { SqlValue } from '../../src/sql/index.ts'

export type Rows = (sql: string) => readonly (readonly SqlValue[])[]

export interface Relation {
  readonly name: string
  /** Quoted where necessary. */
  readonly columns: readonly string[]
  /** Conditions that its indexes can answer, with `§` for a column's qualifier and `¤` for a value. */
  readonly lookups?: readonly string[] | undefined
}

export interface StoredRelation extends Relation {
  readonly kind: 'table' | 'view' | 'virtual' | 'shadow'
  readonly sql: string
  readonly module: string | undefined
  /** The columns that are not generated. */
  readonly writable: readonly string[]
  /** The rowid, or the primary key of a table without one. */
  readonly key: readonly string[]
}

export interface Catalog {
  readonly relations: readonly StoredRelation[]
  readonly indexes: readonly { readonly name: string; readonly table: string; readonly sql: string }[]
  readonly triggers: readonly string[]
}

export interface SqlFunction {
  readonly name: string
  /** Negative if it varies. */
  readonly arity: number
  readonly kind: 'scalar' | 'aggregate' | 'window'
  readonly isDeterministic: boolean
}

const SQLITE_DETERMINISTIC = 0x800
/** Without the functions that SQLITE_DEBUG adds, a seed gives the same script on every build. */
const ONLY_CHECKED = /^(datedebug|fpdecode|json_parse|oom|parseuri|rtree_round|sqlite_(file|wal)stat)$/
const ONLY_WINDOW = /^(row_number|(dense_|percent_)?rank|cume_dist|ntile|lag|lead|(first|last|nth)_value)$/

export const quoted = (name: string): string =>
  /^[a-z]\w*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`

export function readFunctions(rows: Rows): SqlFunction[] {
  const list =
    "SELECT name, narg, type, flags FROM pragma_function_list WHERE name GLOB '[a-z]*' ORDER BY 1, 2"
  return rows(list)
    .filter(([name]) => !ONLY_CHECKED.test(String(name)))
    .map(([name, arity, type, flags]) => ({
      name: String(name),
      arity: Number(arity),
      kind: type === 's' ? 'scalar' : ONLY_WINDOW.test(String(name)) ? 'window' : 'aggregate',
      isDeterministic: (Number(flags) & SQLITE_DETERMINISTIC) !== 0,
    }))
}

export function readCatalog(rows: Rows): Catalog {
  const schema = rows(
    "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'debros_*' AND name NOT GLOB 'sqlite_*'",
  ).map((row) => row.map(String) as [string, string, string, string])
  const ofType = (...types: string[]) => schema.filter(([type]) => types.includes(type))
  return {
    relations: ofType('table', 'view').map(([type, name, , sql]) => readRelation(rows, type, name, sql)),
    indexes: ofType('index').map(([, name, table, sql]) => ({ name, table, sql })),
    triggers: ofType('trigger').map(([, name]) => name),
  }
}

function readRelation(rows: Rows, type: string, name: string, sql: string): StoredRelation {
  const module = /^CREATE VIRTUAL .*? USING (\w+)/.exec(sql)?.[1]
  const all = rows(`SELECT name, hidden, pk FROM pragma_table_xinfo('${name}') WHERE hidden <> 1`)
  const names = (some: typeof all): string[] => some.map(([column]) => quoted(String(column)))
  return {
    name,
    kind: type === 'view' ? 'view' : module ? 'virtual' : name.includes('_') ? 'shadow' : 'table',
    sql,
    module,
    lookups: lookupsOf(rows, name),
    // A view of a dropped table has no columns.
    columns: all.length > 0 ? names(all) : ['a'],
    writable: all.length > 0 ? names(all.filter(([, hidden]) => hidden === 0)) : ['a'],
    key: /WITHOUT ROWID/.test(sql) ? names(all.filter(([, , key]) => key !== 0)) : ['rowid'],
  }
}

function lookupsOf(rows: Rows, table: string): string[] {
  const indexes = rows(`SELECT s.sql, (SELECT name FROM pragma_index_info(s.name) ORDER BY seqno)
    FROM sqlite_schema s WHERE type = 'index' AND tbl_name = '${table}'`)
  return indexes.flatMap(([sql, first]) => {
    if (first === null) return [] // an expression
    const partial = /\) +WHERE (.*)/.exec(String(sql))?.[1]
    const qualified = partial?.replace(/'[^']*'|\b(id|[a-e])\b/g, (all, name) => (name ? `§${name}` : all))
    return `(${qualified ? `${qualified} AND ` : ''}§${quoted(String(first))} = ¤)`
  })
}
