/** Inspects the SQL of a request before it is forwarded, logged or run. */
import { SqlTokens } from '../portable/index.ts'
import type { SqlResult } from '../types.ts'
import { AnalysisCache } from './analysis-cache.ts'
import { CHANGE_FUNCTION } from './sql-filter.ts'

export interface RequestInspection {
  /** The PRAGMA in the request, if any, that rqlite would reject with `disallowed pragma`. */
  readonly disallowedPragma: string | undefined
  /** Why the request may not run. */
  readonly refusal: string | undefined
  /**
   * Whether the request needs session state. `perhaps` means that its SQL is too long to inspect here, so this is
   * decided when the request is applied.
   */
  readonly usesSession: boolean | 'perhaps'
  /**
   * The settings changed by a request that contains only PRAGMAs. They have no effect, because a setting lasts for one
   * request. Empty if the request has other statements.
   */
  readonly settings: readonly Setting[]
}

interface Setting {
  readonly name: string
  /** The PRAGMA's value, interpreted as a boolean by SQLite's rules. */
  readonly isOn: boolean
}

const PLAIN: RequestInspection = Object.freeze({
  disallowedPragma: undefined,
  refusal: undefined,
  usesSession: false,
  settings: [],
})

/** A prefilter: SQL without any of these words needs no inspection. Searching for them is much faster than tokenizing. */
const NOTABLE_WORDS = new RegExp(
  `\\b(?:begin|commit|end|rollback|savepoint|release|attach|detach|vacuum|temp|temporary)\\b|pragma|load_extension|fts3_tokenizer|sqlite_stat|${CHANGE_FUNCTION}|\\0`,
  'i',
)

/** The maximum number of characters to inspect, which takes some milliseconds. */
const INSPECTED_MAX = 64 * 1024

const analyses = new AnalysisCache()

/** Caches the last SQL text found to be harmless, because the same text is often repeated. */
let plain = ''

export function inspectRequest(
  statements: readonly { readonly sql: string }[],
  inspectedMax = INSPECTED_MAX,
): RequestInspection {
  let before: string | undefined
  let refusal: string | undefined
  let usesSession = false
  let left = inspectedMax
  for (const { sql } of statements) {
    if (sql === before || sql === plain) continue
    before = sql
    left -= sql.length
    if (left < 0) return { ...PLAIN, usesSession: 'perhaps' }
    if (!NOTABLE_WORDS.test(sql)) {
      plain = sql
      continue
    }
    const text = analyses.get(sql)
    if (text.disallowedPragma !== undefined) return { ...PLAIN, disallowedPragma: text.disallowedPragma }
    refusal ??= text.refusal
    usesSession ||= text.usesSession
  }
  if (refusal === undefined && !usesSession) return PLAIN
  return { ...PLAIN, refusal, usesSession, settings: usesSession ? settingsAlone(statements) : [] }
}

/** Whether {@link inspectRequest} finds nothing to reject, and no use of session state. */
export function isPlainRequest(statements: readonly { readonly sql: string }[]): boolean {
  return inspectRequest(statements) === PLAIN
}

/** Whether a text is one statement that returns rows and may only read. */
export function isQuery(sql: string): boolean {
  const [segment, ...others] = analyses.get(sql).segments
  return (
    segment !== undefined &&
    others.length === 0 &&
    segment.effect !== 'write' &&
    segment.verb !== 'pragma' &&
    !segment.explain
  )
}

/**
 * Whether a text has several statements that can run as one transaction. A text beyond 64 KiB is not parsed, and
 * qualifies if it has none of the {@link NOTABLE_WORDS}.
 */
export function isScript(sql: string): boolean {
  if (!/;\s*\S/.test(sql)) return false
  if (sql.length > INSPECTED_MAX) return !NOTABLE_WORDS.test(sql)
  const { segments, usesSession } = analyses.get(sql)
  return segments.length > 1 && !usesSession && !segments.some(({ verb }) => verb === 'vacuum')
}

/** Whether any statement in the text is a VACUUM. */
export function hasVacuum({ sql }: { readonly sql: string }): boolean {
  return /\bvacuum\b/i.test(sql) && analyses.get(sql).segments.some(({ verb }) => verb === 'vacuum')
}

/** Whether all statements in the text are DELETEs. */
export function onlyDeletes({ sql }: { readonly sql: string }): boolean {
  if (sql.length > INSPECTED_MAX || !/delete/i.test(sql)) return false
  return analyses.get(sql).segments.every(({ verb }) => verb === 'delete')
}

const ROW_WRITE = /^\s*(?:insert|update|delete|replace)\b/i

/** Recognizes most writes quickly, by how they begin. If it returns false, the database must classify the statement. */
export function beginsAsWrite(sql: string): boolean {
  return ROW_WRITE.test(sql)
}

function settingsAlone(statements: readonly { readonly sql: string }[]): readonly Setting[] {
  const settings: Setting[] = []
  for (const { sql } of statements) {
    for (const segment of analyses.get(sql).segments) {
      if (segment.session === 'setting') settings.push(settingOf(segment.sql))
      else if (segment.session !== 'tuning') return []
    }
  }
  return settings
}

/** Parses `PRAGMA [schema.]name = value` and `PRAGMA [schema.]name(value)`. */
function settingOf(sql: string): Setting {
  const tokens = new SqlTokens(sql)
  const names: string[] = []
  while (tokens.next()) if (tokens.kind !== 'symbol') names.push(tokens.name())
  const [name = '', value = ''] = names.slice(-2)
  return { name, isOn: /^(?:on|yes|true|0*[1-9]\d*)$/.test(value) }
}

/** Matches SQL that may change rows, including writes that begin with WITH. */
const CHANGES = /\b(?:insert|replace|update|delete)\b/i

/**
 * Removes stale write counts from results. SQLite and rqlite report the counts of the last statement that changed rows:
 * after inserting three rows, CREATE TABLE "affects" three rows. Callers of other APIs expect a statement's own counts,
 * or none. `results` may cover only a prefix of `statements`.
 */
export function withOwnCounts(
  statements: readonly { readonly sql: string }[],
  results: readonly SqlResult[],
): readonly SqlResult[] {
  return results.map((result, i) => {
    if (result.kind !== 'write' || changesRows(statements[i]?.sql ?? '')) return result
    return { kind: 'empty', time: result.time }
  })
}

function changesRows(sql: string): boolean {
  if (!CHANGES.test(sql)) return false
  if (sql.length > INSPECTED_MAX) return true
  return analyses
    .get(sql)
    .segments.some(({ verb, explain }) => !explain && (verb === 'with' || CHANGES.test(verb)))
}
