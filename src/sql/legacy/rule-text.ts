/**
 * Checks and rewrites a rule's text, a SQL expression about one row. A rule must see all rows of other tables, but for
 * a restricted caller, a filtering temporary view shadows each table. So table names in a rule are prefixed with
 * `main.`, which bypasses the views.
 */
import { primaryKeyOf, rowIdAlias } from '../changes/watched-schema.ts'
import { StatementError } from '../errors.ts'
import { NOTHING, quoteIdentifier, quoteString, type SqlWord, wordsOf } from '../portable/index.ts'
import type { Rule } from '../row-security/rules-table.ts'
import type { Connection } from '../sqlite/connection.ts'

const LENGTH_MAX = 10_000
const END_OF_FROM = new Set([
  'select',
  'values',
  'where',
  'group',
  'having',
  'order',
  'limit',
  'window',
  'union',
  'except',
  'intersect',
])

/** A rule as an expression with qualified table names, or why it is invalid. */
export type RuleCondition = { readonly sql: string } | { readonly problem: string }

/** The parser's state within a pair of parentheses. */
interface Scope {
  /** Whether the parser is inside a FROM list. */
  isList: boolean
  /** The next name is that of a table. */
  expectsTable: boolean
}

/** The rule as a self-contained expression, or why it is invalid. */
export function checkedRule(connection: Connection, { table, action, allow }: Rule): RuleCondition {
  const wrong = (problem: string) => ({ problem: `the rule for ${action} on ${table} is wrong: ${problem}` })
  const described = describeTable(connection, table)
  if ('problem' in described) return wrong(described.problem)
  const rule = readRule(allow)
  if ('problem' in rule) return wrong(rule.problem)
  try {
    connection.texts(`SELECT 1 FROM main.${quoteIdentifier(described.name)} WHERE ${rule.sql} LIMIT 0`)
    return rule
  } catch (error) {
    if (error instanceof StatementError) return wrong(error.message)
    throw error
  }
}

function readRule(text: string): RuleCondition {
  if (text.length > LENGTH_MAX) return { problem: `it has more than ${LENGTH_MAX} characters` }
  const words = wordsOf(text)
  if (words.length === 0) return { problem: 'it is empty' }
  const scopes: Scope[] = [{ isList: false, expectsTable: false }]
  let sql = ''
  let copied = 0
  for (const [i, word] of words.entries()) {
    const problem = problemOf(word, text)
    const scope = scopes.at(-1)
    if (problem !== undefined) return { problem }
    if (scope === undefined) return { problem: 'its parentheses do not match' }
    if (!isTable(word, scope, words[i - 1])) {
      if (word.symbol === '(') {
        scopes.push({ isList: scope.expectsTable, expectsTable: scope.expectsTable })
        scope.expectsTable = false
      }
      if (word.symbol === ')') scopes.pop()
      continue
    }
    const { symbol: next } = words[i + 1] ?? NOTHING
    if (next === '.' || next === '(') continue // already qualified, or a function call
    sql += `${text.slice(copied, word.start)}main.`
    copied = word.start
  }
  if (scopes.length !== 1) return { problem: 'its parentheses do not match' }
  return { sql: `(${sql}${text.slice(copied)}\n)` }
}

function problemOf({ kind, start, end, word, symbol }: SqlWord, text: string): string | undefined {
  const token = text.slice(start, end)
  if (kind === 'illegal') return `unrecognized token: "${token}"`
  if (kind === 'value' && /^[?:@$#]/.test(token)) return 'it must not have placeholders'
  if (symbol === ';') return 'it must be one expression, without a semicolon'
  return word === 'with' ? 'WITH is not supported in a rule' : undefined
}

/** Whether the token is a table name. Also tracks in `scope` where a FROM list begins and ends. */
function isTable({ word, symbol, name }: SqlWord, scope: Scope, before: SqlWord = NOTHING): boolean {
  const isExpected = scope.expectsTable || before.word === 'in'
  if (symbol === '(') return false // tables may follow inside the parentheses
  scope.expectsTable = false
  if (word === 'from' && before.word !== 'distinct') scope.isList = scope.expectsTable = true
  else if (word === 'join' || (symbol === ',' && scope.isList)) scope.expectsTable = true
  else if (END_OF_FROM.has(word)) scope.isList = false
  else return isExpected && name !== ''
  return false
}

export interface TableDescription {
  readonly name: string
  readonly columns: readonly string[]
  /** The columns that identify a row: those of the primary key, or the rowid under a name that no column has. */
  readonly key: readonly string[]
  /** The columns of the primary key and of each unique index. */
  readonly unique: readonly (readonly UniqueColumn[])[]
}

interface UniqueColumn {
  /** The column's name, or undefined if the index is on an expression. */
  readonly name: string | undefined
  readonly collation: string
}

/** Describes a table for row-level security. Only ordinary tables can have rules. */
export function describeTable(
  connection: Connection,
  name: string,
): TableDescription | { readonly problem: string } {
  const [listed] = connection
    .texts(`PRAGMA main.table_list(${quoteString(name)})`)
    .filter(([schema]) => schema === 'main')
  if (listed === undefined) return { problem: `there is no table ${name}` }
  const [, table = '', type, , withoutRowId] = listed
  if (/^(?:sqlite|debros)_/i.test(table)) return { problem: `${table} must stay closed` }
  if (type !== 'table') return { problem: `${table} is no ordinary table, but a ${type} one` }
  const columns = connection.texts(`PRAGMA main.table_xinfo(${quoteString(table)})`)
  const names = columns.map(([, column = '']) => column)
  const primary = primaryKeyOf(columns)
  const rowId = rowIdAlias(names)
  const key = withoutRowId === '1' ? primary : rowId === undefined ? [] : [rowId]
  if (key.length === 0) return { problem: 'a column must not be called rowid, _rowid_ and oid' }
  return { name: table, columns: names, key, unique: uniqueIndexes(connection, table, primary) }
}

function uniqueIndexes(connection: Connection, table: string, primary: readonly string[]): UniqueColumn[][] {
  const indexes = connection.texts(`PRAGMA main.index_list(${quoteString(table)})`)
  const unique = indexes
    .filter(([, , isUnique]) => isUnique === '1')
    .map(([, index = '']) =>
      connection
        .texts(`PRAGMA main.index_xinfo(${quoteString(index)})`)
        .filter(([, , , , , isKey]) => isKey === '1')
        .map(([, id, name, , collation = '']) => ({ name: id === '-2' ? undefined : name, collation })),
    )
  // An INTEGER PRIMARY KEY has no index.
  const hasIndex = indexes.some(([, , , origin]) => origin === 'pk')
  if (hasIndex || primary.length === 0) return unique
  return [...unique, primary.map((name) => ({ name, collation: 'BINARY' }))]
}
