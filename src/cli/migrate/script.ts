/** Turns a migration file into the statements of one transaction. */
import {
  piecesOf,
  StatementCollector,
  transactionStepOf,
  withLineFeeds,
  wordsOf,
} from '../../sql/portable/index.ts'
import { invalidMigration, type MigrationFile } from './folder.ts'
import { withSoundDefaults } from './prisma-defaults.ts'

export interface Migration extends MigrationFile {
  /** The migration's statements, each with its file and line (`place`) for error messages. */
  readonly statements: readonly { readonly sql: string; readonly place: string }[]
}

/**
 * Matches the up and down section markers of dbmate, goose and sql-migrate, or a bare `-- Down`. As in those tools,
 * matching is line by line, without parsing the SQL.
 */
const SECTION =
  /^\s*--\s*(?:migrate:\s*|\+goose\s+|\+migrate\s+|(?=\w+(?: migration)?\s*$))(up|down)(?![\w-])/i
/** MyBatis, Play and tern. These cannot be ordinary comments, so they need no up marker. */
const UNDO_SECTION = /^\s*--+\s*(?:\/\/\s*@UNDO|!Downs|create above \/ drop below)/i
/** Drizzle's statement separator, which ends a statement even without a semicolon. */
const BREAKPOINT = /^--> statement-breakpoint/
/** PRAGMAs that only concern a local database file, and cannot run in a transaction. */
const MAINTENANCE = new Set(['journal_mode', 'synchronous', 'wal_checkpoint', 'wal_autocheckpoint'])

export function parseMigration(file: MigrationFile, warn: (message: string) => void): Migration {
  const collector = new StatementCollector()
  const text = file.isPrisma ? withSoundDefaults(upSections(file)) : upSections(file)
  const pieces = Array.from(piecesOf(text), (piece) => piece.replace(BREAKPOINT, ';'))
  for (const line of pieces.join('').split('\n')) collector.push(line)
  collector.end()
  const statements: Migration['statements'][number][] = []
  let begunAt: string | undefined
  for (const { sql, line } of collector.take()) {
    const place = `${file.path}:${line}`
    if (sql === undefined) throw invalidMigration(`${place}: the statement is too long`)
    const { kind } = transactionStepOf(sql)
    if (kind === 'rollback') throw invalidMigration(`${place}: a migration cannot ROLLBACK; use a savepoint`)
    const names = wordsOf(sql).flatMap(({ kind, name }) => (kind === 'symbol' || name === 'main' ? [] : name))
    const [verb, subject = ''] = names
    if (kind === 'begin' || kind === 'commit') {
      // Reject extra words after BEGIN or COMMIT. If the semicolon is missing, the next statement would be swallowed.
      if (!names.slice(1).every((name) => /^(?:deferred|immediate|exclusive|transaction)$/.test(name)))
        throw invalidMigration(`${place}: expected a semicolon after ${verb?.toUpperCase()}`)
      begunAt = kind === 'begin' ? place : undefined
    } else if (
      verb === 'pragma' ? MAINTENANCE.has(subject) && names.length <= 3 : names.join() === 'vacuum'
    ) {
      warn(`${place} is skipped, because nodes manage their own files: ${sql}`)
    } else statements.push({ sql, place })
  }
  if (begunAt !== undefined) throw invalidMigration(`${begunAt}: BEGIN has no COMMIT; is the file complete?`)
  return { ...file, statements }
}

/** Blanks out the down sections, preserving line numbers. */
function upSections({ text, path }: MigrationFile): string {
  let isUp: boolean | undefined
  const lines = withLineFeeds(text)
    .split('\n')
    .map((line, at) => {
      const [, direction] = SECTION.exec(line) ?? []
      if (UNDO_SECTION.test(line)) isUp = false
      if (direction === undefined) return isUp === false ? '' : line
      // Reject a down marker with no up marker before it. It may be an ordinary comment, so we cannot tell whether to
      // run the rest of the file or skip it.
      if (isUp === undefined && /down/i.test(direction))
        throw invalidMigration(`${path}:${at + 1}: reword this comment, or mark the up section before it`)
      isUp = direction.toLowerCase() === 'up'
      return ';'
    })
  return lines.join('\n')
}
