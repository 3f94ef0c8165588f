/** What follows from the text of a step alone. */
import { headOf, unquote, wordsOf } from '../portable/index.ts'
import { inspectCallerRequest } from '../row-security/caller-request.ts'
import { actsOnConnection } from '../statements/statement-runner.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlSegment } from '../text/sql-filter.ts'
import type { SqlStatement } from '../types.ts'

/** With libSQL's READONLY. */
const BEGIN =
  /^BEGIN(?: DEFERRED| IMMEDIATE| EXCLUSIVE| (READONLY))?(?: TRANSACTION(?: (READONLY))?)?(?: ;)?$/

const analyses = new AnalysisCache()
const backticked = new WeakMap<SqlSegment, string>()

/** Whether the steps can run as a read. If one writes after all, it fails there. */
export function onlyReads(steps: readonly Pick<SqlStatement, 'sql'>[]): boolean {
  return steps.every(({ sql }) =>
    analyses.get(sql).segments.every((segment) => {
      if (segment.effect !== 'ask') return segment.effect === 'read' || actsOnConnection(segment)
      return segment.verb !== 'with' || !inspectCallerRequest([{ sql, positional: [], named: {} }]).writes
    }),
  )
}

/** Undefined for other statements, and for forms of BEGIN that are left to SQLite. */
export function beginningOf(sql: string): 'read-only' | 'read-write' | undefined {
  const match = BEGIN.exec(headOf(sql, 6).join(' '))
  return match === null ? undefined : (match[1] ?? match[2]) ? 'read-only' : 'read-write'
}

/** The same statement with backticks for double quotes. SQLite never takes those for strings. */
export function withBackticks(segment: SqlSegment): string {
  const { sql } = segment
  if (!backticked.has(segment)) {
    const quoted = wordsOf(sql).filter(({ start }) => sql[start] === '"')
    const parts = quoted.map(({ start, end }, i) => {
      const name = unquote(sql.slice(start, end)).replaceAll('`', '``')
      return `${sql.slice(quoted[i - 1]?.end, start)} \`${name}\` `
    })
    backticked.set(segment, parts.join('') + sql.slice(quoted.at(-1)?.end))
  }
  return backticked.get(segment) ?? sql
}
