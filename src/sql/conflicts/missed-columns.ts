/**
 * The columns that a device's unapplied writes should have updated, as lower-case `table.column`, where either part may
 * be `*`. If one is a foreign key, rows have not moved as they did on the device. See `sync/blind-cascades.ts`.
 *
 * The same lists hold the names from which those writes should have copied values, as `.name`. See `sync/lost-copies.ts`.
 */
import { type SqlStatement, wordsOf } from '../portable/index.ts'
import { isWithin } from './row-set.ts'
import { changedBy, type WriteEffects } from './write-run.ts'

export const ALL_COLUMNS = '*.*'
/** The limit on the size of a list, in characters. A longer one becomes {@link ALL_COLUMNS}. */
const LENGTH_MAX = 4_000

export interface Write {
  readonly statements: readonly SqlStatement[]
  readonly effects?: Pick<WriteEffects, 'segments' | 'removed'> | undefined
}

/** What is missed if these writes are not applied. */
export function missedBy(writes: readonly Write[]): readonly string[] {
  const effective = writes.flatMap(({ statements, effects }) =>
    statements.filter((_, at) => effects?.segments?.[at]?.some(({ count }) => count)),
  )
  return mergeColumns(
    updatedColumns(writes),
    effective.flatMap(({ sql }) => sourcesIn(sql)),
  )
}

export function isSource(entry: string): boolean {
  return entry.startsWith('.')
}

/** The names in a text that stores values from a query. A query in the outermost WHERE only selects rows. */
function sourcesIn(sql: string): string[] {
  const words = wordsOf(sql)
  if (!words.some(({ word }) => word === 'into' || word === 'set')) return []
  let [depth, isCondition] = [0, false]
  const hasQuery = words.some(({ word, symbol, start }, i) => {
    if (symbol === '(') depth++
    else if (symbol === ')') depth--
    else if (depth === 0 && word === 'where') isCondition = true
    else if (sql[start] === ';' || word === 'set' || word === 'select') isCondition &&= depth > 0
    const previous = words[i - 1]?.word
    return word === 'from' && !isCondition && previous !== 'distinct' && previous !== 'delete'
  })
  if (!hasQuery) return []
  const first = words.findIndex(({ word }) => word === 'select' || word === 'set')
  return words.flatMap(({ kind, name, symbol }, i) => {
    const isValue = kind === 'string' && !['from', 'join'].includes(words[i - 1]?.word ?? '')
    if (i < first || isValue) return []
    return name || symbol === '*' ? `.${name || '*'}` : []
  })
}

/** The columns that the writes assigned in existing rows on the device. One without statements stands for forgotten ones. */
export function updatedColumns(writes: readonly Write[]): readonly string[] {
  if (writes.some(({ statements }) => statements.length === 0)) return [ALL_COLUMNS]
  const updates = writes.flatMap(({ statements, effects }) =>
    statements.filter((_, at) => effects?.segments?.[at]?.some((one) => !isWithin(changedBy(one), {}))),
  )
  return mergeColumns(
    updates.flatMap(({ sql }) => assignedIn(sql)),
    writes.flatMap(reinsertedBy),
  )
}

/** A DELETE and an INSERT on one table can move rows, too. */
function reinsertedBy({ statements }: Write): string[] {
  const words = statements.flatMap(({ sql }) => wordsOf(sql))
  const tablesAfter = (keyword: string, distance: number): string[] =>
    words.flatMap(({ word }, i) => (word === keyword ? tableAt(words, i + distance) : []))
  const deleted = new Set(tablesAfter('delete', 2))
  return tablesAfter('into', 1).flatMap((table) => (deleted.has(table) ? `${table}.*` : []))
}

function tableAt(words: Readonly<ReturnType<typeof wordsOf>>, i: number): string {
  return words[words[i + 1]?.symbol === '.' ? i + 2 : i]?.name ?? ''
}

export function mergeColumns(some: readonly string[], others: readonly string[] = []): readonly string[] {
  const merged = new Set<string>()
  let length = 0
  for (const column of [...some, ...others]) {
    if (!merged.has(column)) length += column.length
    if (length > LENGTH_MAX || column === ALL_COLUMNS) return [ALL_COLUMNS]
    merged.add(column)
  }
  return [...merged]
}

/** Tells the columns in `StoredDevice.lost` from its tags. */
export function isColumn(entry: string): boolean {
  return entry.includes('.')
}

function assignedIn(sql: string): string[] {
  const words = wordsOf(sql)
  const columns: string[] = []
  let table = ''
  let depth = 0
  let side: 'column' | 'value' | undefined
  for (const [i, { word, symbol, name, start }] of words.entries()) {
    const previous = words[i - 1]?.word
    if (symbol === '(') depth++
    else if (symbol === ')') depth--
    else if (word === 'into') {
      table = tableAt(words, i + 1)
      columns.push(`${table}.*`) // it replaces whole rows, unless DO UPDATE follows
    } else if (word === 'update') {
      if (previous !== 'do') table = tableAt(words, words[i + 1]?.word === 'or' ? i + 3 : i + 1)
      else if (columns.at(-1)?.endsWith('.*')) columns.pop()
    } else if (word === 'set') side = 'column'
    else if (side === 'column') {
      if (symbol.startsWith('=')) side = 'value'
      else if (name !== '') columns.push(`${table}.${name}`)
    } else if (side === 'value' && depth === 0) {
      if (symbol === ',') side = 'column'
      else if (sql[start] === ';' || word === 'returning' || (word === 'from' && previous !== 'distinct'))
        side = undefined
    }
  }
  return columns
}
