/**
 * Tells whether a write's count of changes would be the same without the commits in flight. An app may refuse its user
 * because of a count, and not every client reports that the ROLLBACK after it has failed.
 */
import { type SqlWord, wordsOf } from '../portable/index.ts'
import { Recent } from '../text/recent.ts'
import type { SqlStatement } from '../types.ts'

/** The rows that an INSERT lists, or a query that counts those of an UPDATE or DELETE. Null for other forms. */
type Measure = number | string | null

const TEXTS_MAX = 128
const measures = new Recent<Measure>(TEXTS_MAX)

/** `countApplied` runs a query on the applied version. In doubt, false. */
export function isSureCount(
  step: SqlStatement,
  count: number,
  countApplied: (query: SqlStatement) => unknown,
): boolean {
  let measure = measures.get(step.sql)
  if (measure === undefined) {
    measure = measureOf(step.sql)
    measures.set(step.sql, measure)
  }
  return count === (typeof measure === 'string' ? countApplied({ ...step, sql: measure }) : measure)
}

function measureOf(sql: string): Measure {
  const words = wordsOf(sql)
  const outer = outermost(words)
  const find = (word: string): SqlWord | undefined => outer.find((one) => one.word === word)
  const [verb, second] = outer
  if (verb === undefined || second === undefined) return null
  if (verb.word === 'insert' || verb.word === 'replace') {
    const values = find('values')
    if (values === undefined || ['select', 'where', 'ignore', 'nothing'].some(find)) return null
    const rest = outer.slice(outer.indexOf(values) + 1)
    const end = rest.findIndex(({ word }) => word !== '')
    return 1 + (end < 0 ? rest : rest.slice(0, end)).filter(({ symbol }) => symbol === ',').length
  }
  if (verb.word === 'delete') return `SELECT count(*) ${sql.slice(second.start)}`
  const set = find('set')
  if (verb.word !== 'update' || second.word === 'or' || set === undefined || find('from')) return null
  const conditionStart = find('where')?.start ?? sql.length
  // The values of SET stay in the text, so that every placeholder keeps its number.
  const unused = words
    .filter(({ kind, start }) => kind === 'value' && start < conditionStart)
    .map(({ start, end }) => sql.slice(start, end))
  const from = sql.slice(second.start, set.start) + sql.slice(conditionStart)
  return `WITH debros_unused AS (SELECT 0 IN (${unused.join(', ')})) SELECT count(*) FROM ${from}`
}

/** The tokens outside all parentheses. */
function outermost(words: readonly SqlWord[]): SqlWord[] {
  let depth = 0
  return words.filter(({ symbol }) => {
    if (symbol === '(') depth++
    else if (symbol === ')') depth--
    return depth === 0
  })
}
