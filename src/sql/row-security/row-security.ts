/**
 * Restricts a connection to the rows that the rules in `debros_rules` allow. SQLite itself enforces them, see
 * docs/internals/decisions/row-level-security.md; statements reach it as the caller wrote them.
 */

import { StatementError } from '../errors.ts'
import type { RowCaller } from '../portable/index.ts'
import type { StatementJudge } from '../sqlite/authorizer.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import type { SqliteApi, SqliteInstance } from '../sqlite/sqlite-binary.ts'
import type { Texts } from '../text/analysis-cache.ts'
import type { SqlText } from '../text/sql-filter.ts'
import type { SqlStatement } from '../types.ts'
import type { CallerFunctions } from './caller-functions.ts'
import { callerRefusal } from './caller-request.ts'
import { passRule, type Rule } from './rules-table.ts'

/** SQLite's result codes, which `debros_verify` uses as verdicts. */
const VERDICT = { errorStands: 0, denied: 23, runAgain: 100 } as const

const DENIED = { extendedCode: 1, reason: 'denied', isOrFail: false } as const

export class RowSecurity implements StatementJudge, Texts {
  readonly reason = "restricted callers can only read and write rows, with SQLite's built-in functions"
  readonly verdict = 'denied'
  readonly #api: Required<SqliteApi>
  readonly #memory: SqliteInstance['memory']
  readonly #functions: CallerFunctions
  #isTrusting = false
  #analyses: Texts | undefined

  constructor({ api, memory }: SqliteInstance, functions: CallerFunctions) {
    this.#api = api as Required<SqliteApi> // the newest build has all functions
    this.#memory = memory
    this.#functions = functions
  }

  explain(message: string): string | undefined {
    const [, name] = /^not authorized to use function: (\w+)/.exec(message) ?? []
    return (
      name && `${this.reason}. They cannot call ${name}(), but it works inside a view that has a read rule`
    )
  }

  get isTrusting(): boolean {
    return this.#isTrusting
  }

  set isTrusting(isTrusting: boolean) {
    this.#isTrusting = isTrusting
    this.#api._debros_trust(Number(isTrusting))
  }

  /** Restricts the connection. Everything is denied until {@link allow} is called. */
  install(handle: number): void {
    this.#api._debros_restrict(handle)
  }

  uninstall(): void {
    this.#api._debros_restrict(0)
  }

  /** Installs the rules. Call this once for each new connection. */
  allow(connection: Connection, rules: readonly Rule[]): void {
    this.#functions.define(connection, { isConstant: true })
    for (const rule of rules) {
      const code = passRule(connection, rule, (_, table, action, text) =>
        this.#api._debros_add_rule(table, action, text),
      )
      if (code) connection.fail(code)
    }
  }

  /** Sets the caller. Call this before each request. */
  begin(caller: RowCaller, _statements: readonly SqlStatement[], analyses: Texts): void {
    this.#functions.current = caller
    this.#analyses = analyses
  }

  get(sql: string): SqlText {
    const text = (this.#analyses as Texts).get(sql) // set by `begin`
    const refusal = callerRefusal(text, this.#analyses?.mayExplain)
    return refusal === text.refusal
      ? text
      : { ...text, refusal, refusalAtFirstLevel: refusal, isDenied: true }
  }

  /**
   * Runs a statement. If it changes a table that a rule reads, SQLite rolls it back, so that the affected rows can be
   * checked against the prior state. If they pass, the statement is rerun with the same random numbers.
   */
  verified<T>(connection: Connection, guard: ExecutionGuard | undefined, run: () => T): T {
    this.#api._debros_new_statement()
    for (;;) {
      try {
        return run()
      } catch (error) {
        if (!(error instanceof StatementError)) throw error
        const verdict = connection.guarded(guard, this.#api._debros_verify)
        if (verdict === VERDICT.errorStands) throw error
        if (verdict === VERDICT.denied)
          throw new StatementError(this.#memory.string(this.#api._debros_denial()), DENIED)
        if (verdict !== VERDICT.runAgain) connection.fail(verdict)
      }
    }
  }
}
