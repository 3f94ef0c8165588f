/**
 * Finds the tables whose implicit rowid the schema or a rule relies on, as a search index does that is joined by `rowid`.
 * Copying such a table's rows renumbers them, and the index then leads to other rows, perhaps another user's.
 */
import type { keyViolations } from './foreign-keys.ts'
import { type SqlWord, wordsOf } from './scanner.ts'

/** The rowid tables without an INTEGER PRIMARY KEY. That key is the only kind of primary key that has no index. */
export const IMPLICIT_ROWID_TABLES = `SELECT lower(name) AS name FROM pragma_table_list t
  WHERE schema = 'main' AND type = 'table' AND NOT wr AND name NOT GLOB 'sqlite_*'
    AND (NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk)
      OR EXISTS (SELECT 1 FROM pragma_index_list(t.name) WHERE origin = 'pk'))`

/** These two queries return {@link RowidUser}s. The second needs the table of rules. */
export const SCHEMA_ROWID_USERS = `SELECT 'the ' || type || ' ' || name AS what, lower(tbl_name) AS owner, sql
  FROM sqlite_schema WHERE type IN ('view', 'trigger') OR sql LIKE 'CREATE VIRTUAL TABLE %'`
export const RULE_ROWID_USERS = `SELECT 'the ' || action || ' rule of ' || on_table AS what, lower(on_table) AS owner, allow AS sql
  FROM debros_rules`

export interface RowidUser {
  readonly what: string
  /** The table that `new`, `old` or a rule's bare column means. */
  readonly owner: string
  readonly sql: string
}

const ROWID = new Set(['rowid', 'oid', '_rowid_'])
export const INDEX_MODULE = /^(?:fts[345]|rtree(?:_i32)?|geopoly)$/
const BEFORE_TABLE = new Set(['from', 'join', 'update'])

/** Returns what uses the rowid of each of these tables, if anything does. All names are in lower case. */
export function usersOfRowids(tables: readonly string[], users: readonly RowidUser[]): Map<string, string> {
  const found = new Map<string, string>()
  for (const { what, owner, sql } of tables.length > 0 ? users : []) {
    const words = wordsOf(sql)
    const used = words[1]?.word === 'virtual' ? contentTableOf(words) : rowidTablesOf(words, owner)
    for (const table of used) if (tables.includes(table) && !found.has(table)) found.set(table, what)
  }
  return found
}

/** {@link usersOfRowids} for a database. A query that fails, as for lack of a table of rules, counts as empty. */
export async function usedRowids(query: Parameters<typeof keyViolations>[0]): Promise<Map<string, string>> {
  const results = await query([IMPLICIT_ROWID_TABLES, SCHEMA_ROWID_USERS, RULE_ROWID_USERS])
  const [tables = [], ...lists] = results.map((one) =>
    one.kind === 'rows' ? one.values.map((row) => row.map(String)) : [],
  )
  const users = lists.flat().map(([what = '', owner = '', sql = '']) => ({ what, owner, sql }))
  return usersOfRowids(tables.flat(), users)
}

/**
 * Finds an index that may refer to the rowids of any table: a contentless one, or one that the app fills itself, and
 * that has no column for a key.
 */
export function indexOfAnyTable(users: readonly RowidUser[]): string | undefined {
  const all = users.map((user) => ({ ...user, words: wordsOf(user.sql) }))
  const triggers = all.flatMap(({ words }) => (words[1]?.word === 'trigger' ? words : []))
  return all.find(({ owner, words }) => {
    const module = words[words.findIndex(({ word }) => word === 'using') + 1]?.name ?? ''
    if (words[1]?.word !== 'virtual' || !INDEX_MODULE.test(module)) return false
    const content = optionOf(words, 'content')
    if (content !== undefined) return content === ''
    const hasKey = words.some(({ word, symbol }) => /^(?:un|not)indexed$/.test(word) || symbol === '+')
    return !hasKey && !triggers.some(({ name }) => name === owner)
  })?.what
}

/** The value of an option of CREATE VIRTUAL TABLE. */
export function optionOf(words: readonly SqlWord[], name: string): string | undefined {
  return words.find((_, at) => words[at - 2]?.word === name && words[at - 1]?.symbol === '=')?.name
}

function contentTableOf(words: readonly SqlWord[]): string[] {
  const content = optionOf(words, 'content')
  return content && ROWID.has(optionOf(words, 'content_rowid') ?? 'rowid') ? [content] : []
}

function rowidTablesOf(words: readonly SqlWord[], owner: string): string[] {
  return words.flatMap(({ name, kind }, at) => {
    if (!ROWID.has(name) || kind === 'string') return []
    if (words[at - 1]?.symbol !== '.') return tablesInScope(words, at) ?? owner
    const qualifier = words[at - 2]?.name ?? ''
    if (qualifier === 'new' || qualifier === 'old') return owner
    // It is a table, or the alias that follows one.
    const aliased = words.flatMap((word, i) =>
      word.name === qualifier && words[i + 1]?.symbol !== '.'
        ? (words[words[i - 1]?.word === 'as' ? i - 2 : i - 1]?.name ?? [])
        : [],
    )
    return [qualifier, ...aliased]
  })
}

/** The tables of the innermost statement around this word that names any. */
function tablesInScope(words: readonly SqlWord[], first: number, last = first): string[] | undefined {
  const [from, to] = [edgeOf(words, first, -1), edgeOf(words, last, 1)]
  if (words[from]?.symbol === '(' && words[from - 2]?.word === 'into') return [words[from - 1]?.name ?? '']
  const tables: string[] = []
  for (let i = from + 1, isInList = false; i < to; i++) {
    const { word, symbol } = words[i] as SqlWord // in bounds
    if (symbol === '(') i = edgeOf(words, i, 1)
    else if (BEFORE_TABLE.has(word) || (isInList && symbol === ','))
      tables.push(words[words[i + 2]?.symbol === '.' ? i + 3 : i + 1]?.name ?? '')
    if (word === 'from') isInList = true
    else if (/^(?:where|group|order|select|set)$/.test(word)) isInList = false
  }
  if (tables.length > 0) return tables
  return words[from]?.symbol === '(' ? tablesInScope(words, from, to) : undefined
}

/** The position of the parenthesis or statement boundary that encloses a word on one side. */
function edgeOf(words: readonly SqlWord[], start: number, step: 1 | -1): number {
  const [deeper, shallower] = step === 1 ? ['(', ')'] : [')', '(']
  let depth = 0
  let at = start + step
  for (; words[at] !== undefined; at += step) {
    const { symbol, word } = words[at] as SqlWord // checked above
    if (symbol === deeper) depth++
    else if (symbol === shallower ? depth-- === 0 : depth === 0 && (symbol === ';' || word === 'begin')) break
  }
  return at
}
