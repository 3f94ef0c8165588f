/**
 * A BEGIN that is typed opens an interactive transaction. For scripts, which may be of any size and must not continue
 * after a failure, and for servers without such transactions, everything up to COMMIT is sent as one request that
 * succeeds or fails as a whole. So is everything from an outermost SAVEPOINT to its RELEASE.
 */

import { DebrosError } from '../../base/index.ts'
import { headOf, type TransactionStep, transactionStepOf } from '../../sql/portable/index.ts'
import { wrongUse } from './dot-command.ts'
import type { InteractiveTransaction } from './interactive-transaction.ts'
import { type PlacedStatement, type ShellSession, settingOf } from './session.ts'
import { returnsRows, runStatement, sendTransaction } from './statements.ts'

/** It is kept in memory until it is complete. */
const CHARS_MAX = 512 * 1024 * 1024

/**
 * sqlite3 writes `DELETE FROM sqlite_sequence` into the dump of a database that ever had an AUTOINCREMENT column,
 * and SQLite has that table only where one was created. sqlite3 reports that and continues; a transaction that is
 * sent as a whole would fail.
 */
const MAKE_SEQUENCE = [
  'CREATE TABLE debros_sequence_maker(id INTEGER PRIMARY KEY AUTOINCREMENT)',
  'DROP TABLE debros_sequence_maker',
]

interface Gathered {
  readonly statements: PlacedStatement[]
  /** Names of the open savepoints. */
  readonly savepoints: string[]
  readonly byBegin: boolean
  /** If set, statements run immediately. */
  interactive?: InteractiveTransaction | undefined
  chars: number
  /** Whether the shell itself has refused one of its statements. */
  isSpoilt: boolean
}

export class TransactionBuffer {
  readonly #session: ShellSession
  #gathered: Gathered | undefined

  constructor(session: ShellSession) {
    this.#session = session
  }

  get open(): boolean {
    return this.#gathered !== undefined
  }

  get isBuffered(): boolean {
    return this.open && this.#gathered?.interactive === undefined
  }

  /** Runs a statement, or keeps it for later. Returns whether it succeeded. */
  async take(statement: PlacedStatement): Promise<boolean> {
    const step = transactionStepOf(statement.sql)
    const gathered = this.#gathered
    if (gathered === undefined) return await this.#takeOutside(statement, step)
    const { interactive, isSpoilt } = gathered
    if (interactive !== undefined && step.kind !== 'rollback' && !(isSpoilt && step.kind === 'commit'))
      return await this.#runIn(interactive, statement.sql, step)
    switch (step.kind) {
      case 'begin':
        return await this.#refuse('cannot start a transaction within a transaction')
      case 'commit':
        return await this.#commit(gathered)
      case 'rollback':
        return await this.#rollBack(gathered)
      case 'savepoint':
        gathered.savepoints.push(step.name)
        break
      case 'release': {
        this.#keep(gathered, statement)
        const at = gathered.savepoints.lastIndexOf(step.name)
        if (at !== -1) gathered.savepoints.length = at
        return gathered.byBegin || at !== 0 || (await this.#commit(gathered))
      }
      case 'none':
        if (this.#session.interactive && returnsRows(statement.sql))
          await this.#session.confirm('its rows are shown when the whole transaction has run')
    }
    this.#keep(gathered, statement)
    return true
  }

  /** A statement of the transaction was refused, so the others must not be committed. */
  spoil(): void {
    if (this.#gathered !== undefined) this.#gathered.isSpoilt = true
  }

  /** Drops the transaction. Returns whether there was one. */
  async drop(): Promise<boolean> {
    const gathered = this.#gathered
    this.#gathered = undefined
    await gathered?.interactive?.end()
    return gathered !== undefined
  }

  async #runIn(transaction: InteractiveTransaction, sql: string, step: TransactionStep): Promise<boolean> {
    try {
      const isDone = await transaction.run(sql)
      // Within a transaction, SQLite ignores that setting.
      if (isDone && settingOf(sql) !== 'foreign_keys') this.#session.connection.ran(sql)
      if (!isDone && !transaction.handle) await this.#session.explain('nothing in the transaction was done')
      return isDone
    } catch (error) {
      // A lost transaction stays open here, or pasted statements would each commit on their own.
      if (step.kind === 'commit') await this.drop()
      else if (error instanceof DebrosError) {
        const isLost = error.code === 'REQUEST_CONNECTION_LOST'
        error.message = `${isLost ? 'no response; nothing was committed' : error.message} (enter ROLLBACK to continue)`
      }
      throw error
    } finally {
      if (transaction.handle === undefined) await this.drop()
    }
  }

  async #takeOutside(statement: PlacedStatement, step: TransactionStep): Promise<boolean> {
    const { sql } = statement
    switch (step.kind) {
      case 'commit':
        return await this.#refuse('cannot commit - no transaction is active')
      case 'rollback':
        return await this.#refuse('cannot rollback - no transaction is active')
      case 'release':
        return await this.#refuse(`no such savepoint: ${step.name}`)
      case 'none':
        // rqlite has one connection for everyone, which keeps the settings.
        if (!this.#session.isDebrosServer || !makesTemporary(sql))
          return await runStatement(this.#session, statement)
        return await this.#refuse(
          'a temporary object lasts as long as its transaction: put BEGIN in front of this, and COMMIT behind what uses it',
        )
      default:
    }
    const isSavepoint = step.kind === 'savepoint'
    this.#gathered = {
      statements: isSavepoint ? [statement] : [],
      savepoints: isSavepoint ? [step.name] : [],
      byBegin: !isSavepoint,
      chars: 0,
      isSpoilt: false,
    }
    const { interactive, isDebrosServer } = this.#session
    if (interactive && isDebrosServer && !isSavepoint && statement.place === undefined) {
      const { InteractiveTransaction } = await import('./interactive-transaction.ts') // it loads the servers
      this.#gathered.interactive = await new InteractiveTransaction(this.#session).begin(sql)
      if (this.#gathered.interactive !== undefined) return true
    }
    const end = isSavepoint ? 'its RELEASE' : 'COMMIT'
    await this.#session.confirm(
      `the following statements are sent together by ${end}, and dropped by ROLLBACK`,
    )
    return true
  }

  #keep(gathered: Gathered, statement: PlacedStatement): void {
    gathered.chars += statement.sql.length
    if (gathered.chars > CHARS_MAX) {
      gathered.statements.length = 0
      gathered.isSpoilt = true
      throw wrongUse(
        `a transaction of more than ${CHARS_MAX / 1024 / 1024} Mi characters; .restore runs SQL files of any size`,
      )
    }
    if (gathered.isSpoilt) return
    if (clearsSequence(statement.sql))
      for (const sql of MAKE_SEQUENCE) gathered.statements.push({ ...statement, sql })
    gathered.statements.push(statement)
  }

  async #commit({ statements, isSpoilt }: Gathered): Promise<boolean> {
    await this.drop()
    if (isSpoilt)
      return await this.#refuse('nothing in the transaction was done: one of its statements was refused')
    return statements.length === 0 || (await sendTransaction(this.#session, statements, 'commit'))
  }

  async #rollBack({ statements, isSpoilt }: Gathered): Promise<boolean> {
    await this.drop()
    // If no rows have to be shown, there is no need to run statements that are rolled back.
    const shows = this.#session.isDebrosServer && statements.some(({ sql }) => returnsRows(sql))
    const done = isSpoilt || !shows || (await sendTransaction(this.#session, statements, 'rollback'))
    if (done) await this.#session.confirm('nothing in the transaction was done')
    return done
  }

  async #refuse(message: string): Promise<boolean> {
    await this.#session.refuse(message)
    return false
  }
}

function clearsSequence(sql: string): boolean {
  return /^\s*DELETE\s+FROM\s+sqlite_sequence\s*;?\s*$/i.test(sql)
}

function makesTemporary(sql: string): boolean {
  const [verb, kind] = headOf(sql, 2)
  return verb === 'CREATE' && (kind === 'TEMP' || kind === 'TEMPORARY')
}
