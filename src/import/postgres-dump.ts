/** Watches a script that `pg_dump` wrote for values that SQLite would store differently. */

import { type SqlWord, unquote, wordsOf } from '../sql/portable/index.ts'
import { fitsSqlite } from './numbers.ts'

/** Not by its first comment, which Supabase's command strips, and which a converted dump may still have. */
export const POSTGRES_DUMP =
  /^(?:PGDMP|SET (?:statement_timeout|session_replication_role|default_transaction_read_only) = )/m
export const USE_IMPORT =
  'Use "debros import postgres://…", which reads the live database, and checks every value'

const NUMBER = /^\s*[-+]?(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?\s*$/i

export class PostgresDump {
  #isRecognized = false
  /** The declared types of each table's columns, by their names. */
  readonly #tables = new Map<string, Map<string, string>>()

  /** Call this for each line outside a statement. */
  notice(line: string): void {
    this.#isRecognized ||= POSTGRES_DUMP.test(line)
  }

  /** Describes the first value that the statement would change, if any. */
  changeIn(sql: string): string | undefined {
    if (!this.#isRecognized) return undefined
    const words = wordsOf(sql)
    const [verb, noun, table] = words
    const lists = listsIn(words)
    if (verb?.word === 'create' && noun?.word === 'table') {
      const typeOf = (column: SqlWord[]): string =>
        column
          .slice(1)
          .map(({ name }) => name)
          .join(' ')
          .split(/ (?:default|not|collate) /)[0] ?? ''
      this.#tables.set(
        table?.name ?? '',
        new Map(lists[0]?.map((column) => [column[0]?.name ?? '', typeOf(column)])),
      )
    }
    if (verb?.word !== 'insert') return undefined
    const types = this.#tables.get(table?.name ?? '')
    const names =
      words[3]?.symbol === '(' ? lists.shift()?.map(([name]) => name?.name ?? '') : types && [...types.keys()]
    for (const row of lists)
      for (const [at, value] of row.entries()) {
        const literal = sql.slice(value[0]?.start, value.at(-1)?.end)
        if (isChanged(literal, types?.get(names?.[at] ?? '')))
          return `${literal.slice(0, 40)} in ${table?.name}`
      }
    return undefined
  }
}

/** `type` is unknown in a dump of data alone. */
function isChanged(literal: string, type: string | undefined): boolean {
  if (!literal.startsWith("'")) return NUMBER.test(literal) && !fitsSqlite(literal)
  const text = unquote(literal)
  if (type !== undefined && !type.includes('int') && /char|text/.test(type)) return false
  const isBytes = /^\\x(?:[\da-f]{2})*$/.test(text) || type?.startsWith('bytea') === true
  const isZoned = /\d\d:\d\d(?:\.\d+)?[-+]\d\d$/.test(text)
  return isBytes || isZoned || (type !== undefined && NUMBER.test(text) && String(Number(text)) !== text)
}

/** The outermost parenthesized lists, each split at its commas. */
function listsIn(words: readonly SqlWord[]): SqlWord[][][] {
  const lists: SqlWord[][][] = []
  let depth = 0
  for (const word of words) {
    if (word.symbol === ')') depth--
    if (depth === 1 && word.symbol === ',') lists.at(-1)?.push([])
    else if (depth > 0) lists.at(-1)?.at(-1)?.push(word)
    if (word.symbol === '(' && depth++ === 0) lists.push([[]])
  }
  return lists
}
