/**
 * Finds the faults that would fail a SQL script on any database, without running it. Other faults, such as a table that
 * already exists, show only when it is imported.
 */
import { partsOf } from '../engine/load-text.ts'
import { StatementError } from '../errors.ts'
import type { BlockFile } from '../pages/block-file.ts'
import type { Connection } from '../sqlite/connection.ts'
import { loadedSegments } from '../text/sql-filter.ts'

const SYNTAX_ERROR = /: syntax error$|^incomplete input|^unrecognized token/

/** Throws a `StatementError` for the first fault. `empty` is a connection to an empty database. */
export function checkScript(text: BlockFile, empty: Connection): void {
  let isBlank = true
  let isInTransaction = false
  for (const { segment, refusal } of loadedSegments(partsOf(text), 'current')) {
    if (refusal !== undefined) throw new StatementError(refusal)
    const { verb, sql } = segment
    const isControl = verb === 'begin' || verb === 'commit' || verb === 'end'
    isBlank &&= verb === 'pragma' || isControl
    if (isControl) isInTransaction = verb === 'begin'
    // SQLite runs some PRAGMAs while it compiles them, and cannot parse ALTER COLUMN.
    const isAlter = verb === 'alter' && /\btable\b/i.test(sql)
    if (verb !== 'pragma' && !isAlter) checkSyntax(sql, empty)
  }
  if (isInTransaction) throw new StatementError('it ends before its COMMIT, so it may be cut off')
  if (isBlank) throw new StatementError('it has no statements to restore')
}

function checkSyntax(sql: string, empty: Connection): void {
  try {
    empty.useOnce(sql, () => {})
  } catch (error) {
    if (!(error instanceof StatementError) || SYNTAX_ERROR.test(error.message)) throw error
  }
}
