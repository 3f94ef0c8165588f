/** What follows from the text of a step alone. */
import { headOf, tokenName } from '../portable/index.ts'
import { inspectCallerRequest } from '../row-security/caller-request.ts'
import { actsOnConnection } from '../statements/statement-runner.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlStatement } from '../types.ts'

/** With libSQL's READONLY. */
const BEGIN =
  /^BEGIN(?: DEFERRED| IMMEDIATE| EXCLUSIVE| (READONLY))?(?: TRANSACTION(?: (READONLY))?)?(?: ;)?$/

const analyses = new AnalysisCache()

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

export function beginsReadOnly(sql: string): boolean {
  return beginningOf(sql) === 'read-only'
}

/** The name in `PRAGMA [schema.]name`. */
export function pragmaOf(sql: string): string {
  const [, first, dot, second] = headOf(sql, 4)
  return tokenName(dot === '.' ? second : first)
}
