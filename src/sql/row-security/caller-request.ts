/** Inspects the request of a restricted caller before it is forwarded or logged. SQLite decides everything else. */
import { wordsOf } from '../portable/index.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlSegment, SqlText } from '../text/sql-filter.ts'
import type { SqlStatement } from '../types.ts'

export interface CallerInspection {
  /** Why the request may not run. */
  readonly refusal: string | undefined
  readonly writes: boolean
}

const ALLOWED = new Set(['select', 'values', 'with', 'insert', 'replace', 'update', 'delete'])
/**
 * Keywords that identify a write. They are reserved, so they cannot be identifiers. INTO covers both INSERT and
 * REPLACE.
 */
const WRITE_KEYWORDS = new Set(['into', 'update', 'delete'])

const analyses = new AnalysisCache()

export function inspectCallerRequest(
  statements: readonly SqlStatement[],
  mayExplain = false,
): CallerInspection {
  const texts = statements.map(({ sql }) => analyses.get(sql))
  return {
    refusal: texts.map((text) => callerRefusal(text, mayExplain)).find((refusal) => refusal !== undefined),
    writes: texts.some(({ segments }) => segments.some(writes)),
  }
}

/** Returns the statement's leading keyword if restricted callers may not use it. They may only read and write rows. */
export function forbiddenVerb({ verb, explain }: Pick<SqlSegment, 'verb' | 'explain'>): string | undefined {
  if (explain) return 'EXPLAIN'
  return ALLOWED.has(verb) ? undefined : verb.toUpperCase()
}

export function callerRefusal({ refusal, segments }: SqlText, mayExplain = false): string | undefined {
  const other = segments.find((segment) =>
    mayExplain ? !ALLOWED.has(segment.verb) : forbiddenVerb(segment) !== undefined,
  )
  if (refusal !== undefined || other === undefined) return refusal
  const verb = mayExplain ? other.verb.toUpperCase() : forbiddenVerb(other)
  return `${verb} is not allowed for restricted callers: they can SELECT, INSERT, UPDATE and DELETE`
}

function writes({ verb, sql }: SqlSegment): boolean {
  if (verb === 'with') return wordsOf(sql).some(({ word }) => WRITE_KEYWORDS.has(word))
  return verb !== 'select' && verb !== 'values'
}
