/** Reads lines of input as commands and statements, and runs them in order. */
import { createReadStream } from 'node:fs'
import { PostgresDump, USE_IMPORT } from '../../import/index.ts'
import {
  type CollectedStatement,
  headOf,
  STATEMENT_CHARS_MAX,
  StatementCollector,
  tokensOf,
  withLineFeeds,
  wordsOf,
} from '../../sql/portable/index.ts'
import { readLines } from '../lines.ts'
import { isCommand, runCommand } from './commands.ts'
import { usageError } from './dot-command.ts'
import type { ShellSession } from './session.ts'
import { TransactionBuffer } from './transaction.ts'

/** Maximum nesting depth of `.read`. */
const READ_DEPTH_MAX = 10
/** How much of an unfinished statement is shown. */
const EXCERPT_CHARS = 60

/** Where the input lines come from, such as a script run by `.read`. */
interface Origin {
  readonly file?: string
  /** How deeply the current file is nested. */
  readonly depth: number
}

export class Interpreter {
  readonly #session: ShellSession
  readonly #transaction: TransactionBuffer
  readonly #origin: Origin
  readonly #collector = new StatementCollector()
  /** While set, lines are skipped up to and including the first match. */
  readonly #dump = new PostgresDump()
  #skipUntil: RegExp | undefined

  constructor(
    session: ShellSession,
    transaction = new TransactionBuffer(session),
    origin: Origin = { depth: 0 },
  ) {
    this.#session = session
    this.#transaction = transaction
    this.#origin = origin
    session.transaction = transaction
    session.readFile = (path) => readFile(session, transaction, path, origin.depth)
  }

  /** Whether the next line continues an open statement. */
  get open(): boolean {
    return this.#collector.open || this.#skipUntil !== undefined
  }

  get inTransaction(): boolean {
    return this.#transaction.open
  }

  /**
   * Processes a line of input. Statements are buffered until all those on the line are complete, and then run in order;
   * until then, Ctrl-C discards them all. After an error, the rest of the line is skipped, because it probably depends
   * on the failed statement. Errors are reported, not thrown.
   */
  async line(text: string): Promise<void> {
    // Split at CR too, because a file with CR line endings arrives as one line. Inside an open quote, CR is data.
    for (const line of this.#collector.enclosed ? [text] : withLineFeeds(text).split('\n')) {
      await this.#line(line)
      if (this.#session.ended) return
    }
  }

  async #line(line: string): Promise<void> {
    const collector = this.#collector
    if (this.#skipUntil !== undefined) {
      collector.skip()
      if (this.#skipUntil.test(line)) this.#skipUntil = undefined
      return
    }
    if (this.#linesEndStatements && collector.open && !collector.enclosed) {
      if (beginsAnother(line, () => collector.unfinished)) await this.#endStatement()
    }
    if (!collector.open && !this.#isTyped) this.#dump.notice(line)
    if (!collector.open && (await this.#takeCommand(line))) return
    collector.push(line)
    if (!collector.open) await this.#run()
    else if (!collector.enclosed && (line.trim() === '' || isCommand(line)))
      await this.#session.confirm('incomplete statement: end it with a semicolon, or press Ctrl-C to cancel')
  }

  /** Call this at the end of the input. Unfinished statements do not run. */
  async endText(): Promise<void> {
    if (this.#linesEndStatements) return await this.#endStatement()
    const { open, unfinished, line } = this.#collector
    await this.#run()
    if (this.#skipUntil !== undefined)
      await this.#session.reportError('the rest was skipped: unterminated COPY or DELIMITER block')
    if (!open) return
    this.#collector.clear()
    this.#place(line)
    const excerpt = unfinished.replace(/\s+/g, ' ')
    const shown = excerpt.length > EXCERPT_CHARS ? `${excerpt.slice(0, EXCERPT_CHARS)}…` : excerpt
    await this.#session.reportError(`statement not run (missing semicolon): ${shown}`)
    this.#transaction.markRollbackOnly()
  }

  /** Ends the session, and discards any open transaction. */
  async finish(): Promise<void> {
    if (!this.#session.ended) await this.endText()
    this.#session.place = undefined
    if (await this.#transaction.drop())
      await this.#session.reportError('the transaction has no COMMIT, so nothing in it was applied')
  }

  /** Drops what was typed but has not run. */
  clear(): void {
    this.#collector.clear()
    this.#skipUntil = undefined
  }

  /**
   * Whether a line that begins a new statement also ends the previous one. Scripts for rqlite's shell need this,
   * because they omit semicolons. It is off at a terminal, because it would delay each statement until the user typed
   * the next one.
   */
  get #linesEndStatements(): boolean {
    return this.#session.actsAsRqlite && !this.#isTyped
  }

  get #isTyped(): boolean {
    return this.#session.interactive && this.#origin.file === undefined
  }

  async #endStatement(): Promise<void> {
    this.#collector.end()
    await this.#run()
  }

  async #run(): Promise<void> {
    const statements = this.#collector.take()
    for (const [at, statement] of statements.entries()) {
      this.#place(statement.line)
      let isDone = false
      await this.#session.attempt(async () => {
        isDone = await this.#takeStatement(statement)
      })
      // Inside a buffered transaction, it is safe to continue after a failure, because the failure prevents the
      // transaction from committing.
      if (isDone || (this.#transaction.isBuffered && !this.#session.ended)) continue
      const left = statements.length - at - 1
      if (left > 0) await this.#session.explain(`the rest of the line was not run: ${left} more`)
      return
    }
  }

  async #takeStatement({ sql }: CollectedStatement): Promise<boolean> {
    const limit = `${STATEMENT_CHARS_MAX / 1024 / 1024} Mi`
    const foreign =
      sql === undefined ? { message: `a statement of more than ${limit} characters` } : foreignStatement(sql)
    const own = sql === undefined || foreign !== undefined ? undefined : withoutPublic(sql)
    const change = own && this.#dump.changeIn(own)
    if (own !== undefined && !change)
      return await this.#transaction.take({ sql: own, place: this.#session.place })
    this.#transaction.markRollbackOnly()
    if (foreign !== undefined) await this.#skip(foreign)
    else {
      await this.#session.reportError(
        `stopped, because this PostgreSQL dump's value ${change} would change. ${USE_IMPORT}`,
      )
      this.#session.quit = true
    }
    return false
  }

  async #takeCommand(line: string): Promise<boolean> {
    const foreign = foreignLine(line)
    if (foreign === undefined && !isCommand(line)) return false
    this.#collector.skip()
    this.#place(this.#collector.line)
    if (foreign !== undefined) await this.#skip(foreign)
    else await this.#session.attempt(() => runCommand(this.#session, line))
    return true
  }

  async #skip({ message, until }: Foreign): Promise<void> {
    this.#skipUntil = until
    if (until !== undefined) this.#transaction.markRollbackOnly()
    await this.#session.reportSqlError(message)
  }

  /**
   * Records the script position for error messages. It is omitted for typed input, and when imitating rqlite's shell,
   * which prints none.
   */
  #place(line: number): void {
    const { file } = this.#origin
    const isOmitted = this.#isTyped || this.#session.actsAsRqlite
    this.#session.place = isOmitted ? undefined : `${file === undefined ? '' : `${file}, `}line ${line}`
  }
}

async function readFile(
  session: ShellSession,
  transaction: TransactionBuffer,
  file: string,
  depth: number,
): Promise<void> {
  if (depth === READ_DEPTH_MAX) throw usageError(`${file} cannot be read: .read is nested too deeply`)
  const { place, readFile: outer } = session
  const interpreter = new Interpreter(session, transaction, { file, depth: depth + 1 })
  try {
    for await (const line of readLines(createReadStream(file), file)) {
      session.signal.throwIfAborted()
      await interpreter.line(line)
      if (session.ended) return
    }
    await interpreter.endText()
  } catch (error) {
    // The file was only partly read, so the open transaction must not be committed.
    transaction.markRollbackOnly()
    throw error
  } finally {
    session.readFile = outer
    session.place = place
  }
}

/**
 * Syntax specific to another database's SQL scripts, recognized by how it begins. The shell must skip it, because it
 * may lack a semicolon and swallow the next statement, or contain data that must not run as SQL.
 */
interface Foreign {
  readonly message: string
  /** Matches the last line of the part to skip. */
  readonly until?: RegExp
}

/** Detects psql and mysql commands on a line outside a statement. */
function foreignLine(line: string): Foreign | undefined {
  const [, command] = /^\s*(\\\S*)/.exec(line) ?? []
  if (command !== undefined)
    return { message: `${command} is a psql command; see .help for this shell's commands` }
  const [, delimiter] = /^\s*DELIMITER\s+(\S+)\s*$/i.exec(line) ?? []
  if (delimiter === undefined) return undefined
  const message = 'DELIMITER is a mysql command'
  if (delimiter === ';') return { message }
  return {
    message: `${message}; what follows, up to the next "DELIMITER ;", is skipped`,
    until: /^\s*DELIMITER\s+;\s*$/i,
  }
}

/**
 * The prefix that `pg_dump --inserts` writes before table names. The schema `public` corresponds to SQLite's default
 * schema.
 */
const PUBLIC =
  /^(CREATE\s+TABLE(?:\s+IF\s+NOT\s+EXISTS)?|CREATE\s+(?:UNIQUE\s+)?INDEX\s+\w+\s+ON|INSERT\s+INTO|DROP\s+TABLE(?:\s+IF\s+EXISTS)?)(\s+)public\./i

function withoutPublic(sql: string): string {
  return sql.replace(PUBLIC, '$1$2')
}

/** Detects complete statements that are meant for another database. */
function foreignStatement(sql: string): Foreign | undefined {
  const [verb] = headOf(sql, 1)
  if (verb === 'SET') return { message: 'SET is not supported by SQLite; use PRAGMA' }
  if (verb === 'CREATE') return unfinishedBody(sql)
  if (verb !== 'COPY') return undefined
  const message = 'COPY is a PostgreSQL statement; "debros import" reads the live database'
  if (!/\bFROM\s+STDIN\b/i.test(sql)) return { message }
  return { message: `${message}. Its data, up to the next "\\.", is skipped`, until: /^\\\.\s*$/ }
}

/** The statements in these bodies are not quoted, so the first semicolon seems to end the definition. */
function unfinishedBody(sql: string): Foreign | undefined {
  const kind = headOf(sql, 4).find((word, at) => at > 0 && word !== 'OR' && word !== 'REPLACE')
  if (kind !== 'FUNCTION' && kind !== 'PROCEDURE' && kind !== 'RULE') return undefined
  const words = wordsOf(sql)
  const message = `CREATE ${kind} is a PostgreSQL statement, so its body is skipped`
  const depth = words.reduce((sum, { symbol }) => sum + Number(symbol === '(') - Number(symbol === ')'), 0)
  if (kind === 'RULE') return depth > 0 ? { message, until: /^\);\s*$/ } : undefined
  const isAtomic = words.some(({ word }, at) => word === 'atomic' && words[at - 1]?.word === 'begin')
  return isAtomic && !/(?:\n|ATOMIC\s+)END;$/i.test(sql) ? { message, until: /^END;\s*$/i } : undefined
}

const BEGINNINGS = new Set(
  `ALTER ANALYZE ATTACH BEGIN COMMIT CREATE DELETE DETACH DROP END EXPLAIN INSERT PRAGMA REINDEX RELEASE REPLACE
  ROLLBACK SAVEPOINT SELECT UPDATE VACUUM VALUES WITH`.split(/\s+/),
)
/** Keywords that, like operators, cannot be the last token of a statement. */
const UNENDED = new Set(
  `ALL AND AS BETWEEN BY CASE COLLATE DISTINCT DO ELSE ESCAPE EXCEPT EXISTS FROM GLOB HAVING IN INTERSECT INTO IS
  JOIN LIKE LIMIT NOT OFFSET ON OR REGEXP RELEASE RETURNING SAVEPOINT SELECT SET THEN TO UNION USING VALUES WHEN
  WHERE WITH`.split(/\s+/),
)
/** Matches an operator that cannot end a statement. `*` is excluded, because of `RETURNING *`. */
const OPERATOR = /^[^\p{L}\p{N}_"'`[\])*?$]$/u

/**
 * Whether `line` begins a new statement instead of continuing the current one. Scripts for rqlite's shell need this,
 * because that shell runs each line by itself, so they omit semicolons.
 *
 * If in doubt, this returns false. Wrongly joined lines are at worst rejected by the server, but a wrong split could
 * run a DELETE without its WHERE.
 *
 * The current statement must have no open quote or parenthesis. Its text (`soFar`) may be very long, so it is only
 * inspected if the line is ambiguous.
 */
export function beginsAnother(line: string, soFar: () => string): boolean {
  const [first = '', second] = headOf(line, 2)
  // A dot command, as opposed to a number such as `.5`.
  const isCommand = first === '.' && /^\s*\.\p{L}/u.test(line)
  if (!isCommand && !BEGINNINGS.has(first)) return false
  // Without INTO, REPLACE is a function.
  if (first === 'REPLACE' && second !== 'INTO') return false
  return canEnd(soFar())
}

function canEnd(statement: string): boolean {
  const words = withoutExplain(wordsOutsideParentheses(statement))
  const last = words.at(-1) ?? ''
  if (words.length === 0 || OPERATOR.test(last)) return false
  if (UNENDED.has(last) && !(last === 'VALUES' && words.at(-2) === 'DEFAULT')) return false
  if (count(words, 'CASE') > count(words, 'END')) return false
  const [verb, ...rest] = words
  if (verb === 'ALTER') return rest.some((word) => ['ADD', 'ALTER', 'DROP', 'RENAME'].includes(word))
  return (
    isFollowed(words, 'WITH', ['DELETE', 'INSERT', 'REPLACE', 'SELECT', 'UPDATE', 'VALUES']) &&
    (verb === 'VACUUM' || isFollowed(words, 'INTO', ['SELECT', 'VALUES']))
  )
}

/** Whether the last occurrence of `word` is followed somewhere by one of `others`. True if `word` does not occur. */
function isFollowed(words: readonly string[], word: string, others: readonly string[]): boolean {
  const at = words.lastIndexOf(word)
  return at === -1 || words.slice(at + 1).some((one) => others.includes(one))
}

function wordsOutsideParentheses(statement: string): string[] {
  const words: string[] = []
  let depth = 0
  for (const token of tokensOf(statement)) {
    if (token === ')') depth--
    if (depth <= 0) words.push(token)
    if (token === '(') depth++
  }
  return words
}

function withoutExplain(words: readonly string[]): readonly string[] {
  if (words[0] !== 'EXPLAIN') return words
  return words.slice(words[1] === 'QUERY' && words[2] === 'PLAN' ? 3 : 1)
}

function count(words: readonly string[], word: string): number {
  return words.filter((one) => one === word).length
}
