/** Splits the text in the editor into statements, and prepares them for one request. */
import { headOf, piecesOf, StatementCollector, transactionStepOf } from '../../../sql/portable/index.ts'

/** The same statements as in the shell. The last one needs no semicolon. */
export function splitStatements(text: string): string[] {
  const collector = new StatementCollector()
  for (const line of text.split('\n')) collector.push(line)
  collector.end()
  return collector.take().flatMap(({ sql }) => sql ?? [])
}

export interface Batch {
  readonly statements: readonly string[]
  /** Whether to run them as one transaction. */
  readonly transaction: boolean
  /** Whether they begin or end transactions themselves. */
  readonly hasControl: boolean
}

/**
 * Several statements that are run at once are applied as a whole or not at all, because those after a failed one
 * probably rely on it. A text with BEGIN, COMMIT or ROLLBACK decides that itself.
 */
export function batchOf(text: string): Batch {
  const all = splitStatements(text)
  const kinds = all.map((sql) => transactionStepOf(sql).kind)
  const controls = kinds.filter((kind) => /begin|commit|rollback/.test(kind)).length
  // An ordinary request can run this, even before the cluster's upgrade is finalized.
  if (controls === 2 && kinds[0] === 'begin' && kinds.at(-1) === 'commit')
    return { statements: all.slice(1, -1), transaction: true, hasControl: false }
  if (controls > 0) return { statements: all, transaction: false, hasControl: true }
  return { statements: withoutLastSettings(all), transaction: all.length > 1, hasControl: false }
}

/**
 * Scripts that change tables turn foreign keys on again at their end. That is impossible within a transaction, and
 * has no effect, because the setting ends with the request.
 */
function withoutLastSettings(statements: readonly string[]): readonly string[] {
  const isSetting = (sql: string): boolean => /^PRAGMA FOREIGN_KEYS [=(]/.test(headOf(sql, 3).join(' '))
  const last = statements.findLastIndex((sql) => !isSetting(sql))
  return last === -1 ? statements : statements.slice(0, last + 1)
}

/** Replaces each parameter with a text. */
export function fillIn(sql: string, values: readonly string[]): string {
  let at = 0
  return Array.from(piecesOf(sql), (piece) => (piece === '?' ? (values[at++] ?? 'NULL') : piece)).join('')
}
