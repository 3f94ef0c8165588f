/**
 * Transactions in the shell. At a terminal, BEGIN opens an interactive transaction. Otherwise, statements are buffered
 * until COMMIT and sent as one atomic request. Buffering suits scripts, which can be any size and must not continue
 * after a failure. It is also the fallback for servers without interactive transactions. An outermost SAVEPOINT is
 * likewise buffered until its RELEASE.
 */

import { DebrosError } from '../../base/index.ts'
import { headOf, type TransactionStep, transactionStepOf } from '../../sql/portable/index.ts'
import { settingOf } from '../sql/pragmas.ts'
import type { PlacedStatement } from '../sql/requests.ts'
import { usageError } from './dot-command.ts'
import type { InteractiveTransaction } from './interactive-transaction.ts'
import type { ShellSession } from './session.ts'
import { returnsRows, runStatement, sendTransaction } from './statements.ts'

/** Maximum size of a transaction, which is buffered in memory. */
const CHARS_MAX = 512 * 1024 * 1024

/**
 * Statements that force SQLite to create `sqlite_sequence`. A sqlite3 dump contains `DELETE FROM sqlite_sequence` if
 * its source ever had an AUTOINCREMENT column, and that fails if the target lacks the table. sqlite3 continues after
 * the error, but here it would abort the whole transaction.
 */
const MAKE_SEQUENCE = [
  'CREATE TABLE debros_sequence_maker(id INTEGER PRIMARY KEY AUTOINCREMENT)',
  'DROP TABLE debros_sequence_maker',
]

interface OpenTransaction {
  readonly statements: PlacedStatement[]
  /** Names of the open savepoints. */
  readonly savepoints: string[]
  readonly byBegin: boolean
  /** The transaction on the node, if interactive. Statements then run immediately instead of being buffered. */
  interactive?: InteractiveTransaction | undefined
  chars: number
  /** Set once the shell itself has rejected one of the statements. A COMMIT then rolls the transaction back. */
  isRollbackOnly: boolean
}

export class TransactionBuffer {
  readonly #session: ShellSession
  #current: OpenTransaction | undefined

  constructor(session: ShellSession) {
    this.#session = session
  }

  get open(): boolean {
    return this.#current !== undefined
  }

  get isBuffered(): boolean {
    return this.open && this.#current?.interactive === undefined
  }

  /** Runs a statement, or buffers it until COMMIT. Returns whether it succeeded. */
  async take(statement: PlacedStatement): Promise<boolean> {
    const step = transactionStepOf(statement.sql)
    const current = this.#current
    if (current === undefined) return await this.#takeOutside(statement, step)
    const { interactive, isRollbackOnly } = current
    if (interactive !== undefined && step.kind !== 'rollback' && !(isRollbackOnly && step.kind === 'commit'))
      return await this.#runIn(interactive, statement.sql, step)
    switch (step.kind) {
      case 'begin':
        return await this.#reject('cannot start a transaction within a transaction')
      case 'commit':
        return await this.#commit(current)
      case 'rollback':
        return await this.#rollBack(current)
      case 'savepoint':
        current.savepoints.push(step.name)
        break
      case 'release': {
        this.#buffer(current, statement)
        const at = current.savepoints.lastIndexOf(step.name)
        if (at !== -1) current.savepoints.length = at
        return current.byBegin || at !== 0 || (await this.#commit(current))
      }
      case 'none':
        if (this.#session.interactive && returnsRows(statement.sql))
          await this.#session.confirm('statement buffered; its rows are shown when the transaction ends')
    }
    this.#buffer(current, statement)
    return true
  }

  /** Prevents the transaction from committing, because one of its statements was rejected. */
  markRollbackOnly(): void {
    if (this.#current !== undefined) this.#current.isRollbackOnly = true
  }

  /** Drops the transaction. Returns whether there was one. */
  async drop(): Promise<boolean> {
    const current = this.#current
    this.#current = undefined
    await current?.interactive?.end()
    return current !== undefined
  }

  async #runIn(transaction: InteractiveTransaction, sql: string, step: TransactionStep): Promise<boolean> {
    try {
      const isDone = await transaction.run(sql)
      // Do not remember PRAGMA foreign_keys for later requests, because SQLite ignores it inside a transaction.
      if (isDone && settingOf(sql) !== 'foreign_keys') this.#session.connection.ran(sql)
      if (!isDone && !transaction.handle) await this.#session.explain('the transaction was rolled back')
      return isDone
    } catch (error) {
      // Even if the node has lost the transaction, keep it open in the shell. Otherwise, any remaining pasted
      // statements would autocommit.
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
        return await this.#reject('cannot commit - no transaction is active')
      case 'rollback':
        return await this.#reject('cannot rollback - no transaction is active')
      case 'release':
        return await this.#reject(`no such savepoint: ${step.name}`)
      case 'none':
        // Reject temporary objects only on debros, where they vanish after the request. On rqlite they persist, because
        // all clients share one connection.
        if (!this.#session.isDebrosServer || !makesTemporary(sql))
          return await runStatement(this.#session, statement)
        return await this.#reject(
          'a temporary object lasts as long as its transaction: create and use it between BEGIN and COMMIT',
        )
      default:
    }
    const isSavepoint = step.kind === 'savepoint'
    this.#current = {
      statements: isSavepoint ? [statement] : [],
      savepoints: isSavepoint ? [step.name] : [],
      byBegin: !isSavepoint,
      chars: 0,
      isRollbackOnly: false,
    }
    const { interactive, isDebrosServer } = this.#session
    if (interactive && isDebrosServer && !isSavepoint && statement.place === undefined) {
      const { InteractiveTransaction } = await import('./interactive-transaction.ts') // loads server modules
      this.#current.interactive = await new InteractiveTransaction(this.#session).begin(sql)
      if (this.#current.interactive !== undefined) return true
    }
    const end = isSavepoint ? 'its RELEASE' : 'COMMIT'
    await this.#session.confirm(`the following statements are buffered until ${end}; ROLLBACK discards them`)
    return true
  }

  #buffer(current: OpenTransaction, statement: PlacedStatement): void {
    current.chars += statement.sql.length
    if (current.chars > CHARS_MAX) {
      current.statements.length = 0
      current.isRollbackOnly = true
      throw usageError(
        `a transaction of more than ${CHARS_MAX / 1024 / 1024} Mi characters; .restore runs SQL files of any size`,
      )
    }
    if (current.isRollbackOnly) return
    if (clearsSequence(statement.sql))
      for (const sql of MAKE_SEQUENCE) current.statements.push({ ...statement, sql })
    current.statements.push(statement)
  }

  async #commit({ statements, isRollbackOnly }: OpenTransaction): Promise<boolean> {
    await this.drop()
    if (isRollbackOnly)
      return await this.#reject('the transaction was rolled back: one of its statements was rejected')
    return statements.length === 0 || (await sendTransaction(this.#session, statements, 'commit'))
  }

  async #rollBack({ statements, isRollbackOnly }: OpenTransaction): Promise<boolean> {
    await this.drop()
    // Nothing will be committed, so the buffered statements only need to run if some return rows to show.
    const shows = this.#session.isDebrosServer && statements.some(({ sql }) => returnsRows(sql))
    const done = isRollbackOnly || !shows || (await sendTransaction(this.#session, statements, 'rollback'))
    if (done) await this.#session.confirm('the transaction was rolled back')
    return done
  }

  async #reject(message: string): Promise<boolean> {
    await this.#session.reportSqlError(message)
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
