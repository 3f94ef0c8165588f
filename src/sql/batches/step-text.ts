/** Properties of a step that depend only on its SQL text. */
import { headOf, SqlTokens, unquote } from '../portable/index.ts'
import { inspectCallerRequest } from '../row-security/caller-request.ts'
import { actsOnConnection } from '../statements/statement-runner.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlSegment, SqlText } from '../text/sql-filter.ts'
import type { SqlStatement } from '../types.ts'

/** Matches BEGIN, including libSQL's READONLY extension. */
const BEGIN =
  /^BEGIN(?: DEFERRED| IMMEDIATE| EXCLUSIVE| (READONLY))?(?: TRANSACTION(?: (READONLY))?)?(?: ;)?$/

const END = /^(COMMIT|END|ROLLBACK)(?: TRANSACTION)?(?: ;)?$/
const DATA_VERB = /^(?:select|values|insert|replace|update|delete|with)$/

type PlainRole = 'begin' | 'data' | 'commit' | 'rollback'

const roles = new WeakMap<SqlText, PlainRole | undefined>()
const analyses = new AnalysisCache()
const backticked = new WeakMap<SqlSegment, string>()

/**
 * Whether the steps look read-only, judging by their SQL text. If they are run as a read, any step that does write
 * fails.
 */
export function onlyReads(steps: readonly Pick<SqlStatement, 'sql'>[]): boolean {
  return steps.every(({ sql }) =>
    analyses.get(sql).segments.every((segment) => {
      if (segment.effect !== 'ask') return segment.effect === 'read' || actsOnConnection(segment)
      return segment.verb !== 'with' || !inspectCallerRequest([{ sql, positional: [], named: {} }]).writes
    }),
  )
}

/** Whether the step is one SELECT, which neither depends on a client's marks nor changes its session. */
export function isLoneSelect({ sql }: Pick<SqlStatement, 'sql'>): boolean {
  const { segments } = analyses.get(sql)
  return segments.length === 1 && segments[0]?.verb === 'select' && onlyReads([{ sql }])
}

export function readsForeignKeys(sql: string): boolean {
  return (
    /foreign_keys/i.test(sql) && /^PRAGMA (?:MAIN \. )?FOREIGN_KEYS(?: ;)?$/.test(headOf(sql, 6).join(' '))
  )
}

export function setsPragma({ sql }: Pick<SqlStatement, 'sql'>, name: string): boolean {
  const [segment] = analyses.get(sql).segments
  return segment?.session === 'setting' && segment.pragma === name
}

/**
 * The kind of transaction that a BEGIN starts. Undefined for other statements, and for forms of BEGIN that are left to
 * SQLite.
 */
export function beginningOf(sql: string): 'read-only' | 'read-write' | undefined {
  const match = BEGIN.exec(headOf(sql, 6).join(' '))
  return match === null ? undefined : (match[1] ?? match[2]) ? 'read-only' : 'read-write'
}

/**
 * What the step does in a transaction that can run inside a larger one. Undefined if it could tell the difference, or
 * leave something behind in the connection.
 */
export function plainRoleOf({ sql, positional, named }: SqlStatement): PlainRole | undefined {
  const text = analyses.get(sql)
  if (!roles.has(text)) roles.set(text, roleOf(sql, text))
  const role = roles.get(text)
  return role === 'data' || positional.length + Object.keys(named).length === 0 ? role : undefined
}

function roleOf(sql: string, { segments, refusalAtFirstLevel, writesRules }: SqlText): PlainRole | undefined {
  const [segment] = segments
  if (segment === undefined || segments.length > 1 || segment.explain) return undefined
  if (DATA_VERB.test(segment.verb))
    return refusalAtFirstLevel === undefined && !writesRules && !segment.reshapes ? 'data' : undefined
  if (beginningOf(sql) === 'read-write') return 'begin'
  const [, end] = END.exec(headOf(sql, 4).join(' ')) ?? []
  return end === undefined ? undefined : end === 'ROLLBACK' ? 'rollback' : 'commit'
}

/** Whether a write can return only the rows that it inserts, with nothing of other rows but a new id. In doubt, false. */
export function returnsOwnRow({ sql }: Pick<SqlStatement, 'sql'>): boolean {
  return /^\s*insert\b/i.test(sql) && !/\b(?:select|in|update)\b/i.test(sql)
}

/** Replaces double quotes with backticks, which SQLite never interprets as string literals. */
export function withBackticks(segment: SqlSegment): string {
  const known = backticked.get(segment)
  if (known !== undefined) return known
  const { sql } = segment
  let [text, from] = ['', 0]
  for (const tokens = new SqlTokens(sql); tokens.next(); ) {
    if (sql[tokens.start] !== '"') continue
    const name = unquote(sql.slice(tokens.start, tokens.end)).replaceAll('`', '``')
    text += `${sql.slice(from, tokens.start)} \`${name}\` `
    from = tokens.end
  }
  text += sql.slice(from)
  backticked.set(segment, text)
  return text
}
