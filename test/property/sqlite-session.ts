/** Runs requests on plain SQLite, as a reference. */
import type { Database } from 'sql.js'
import type { Request, Script } from './sql-script-generator.ts'

export const LEFT_OPEN =
  'the transaction was still open at the end of the request and was rolled back: COMMIT belongs into the same request'
/** Stands for errors that only exist here: statements that a request with `transaction` must not contain. */
export const WHOLE = 'refused in a transaction that is the whole request'

const SETTINGS = [
  ...['foreign_keys', 'defer_foreign_keys', 'recursive_triggers', 'ignore_check_constraints'],
  'case_sensitive_like',
]
const SETTING = new RegExp(`^PRAGMA (${SETTINGS.join('|')}) =`)
const REFUSED_IN_WHOLE = /^(COMMIT|END|ROLLBACK$|PRAGMA foreign_keys =)/

export type Answer =
  | { readonly rows: readonly (readonly unknown[])[] }
  | { readonly id: number; readonly changes: number }
  | { readonly error: string }

/** One connection for all requests, which is reset after each of them. */
export class SqliteSession implements Disposable {
  readonly #db: Database
  readonly #foreignKeys: boolean

  constructor(db: Database, foreignKeys: boolean) {
    this.#db = db
    this.#foreignKeys = foreignKeys
    this.#endSession()
  }

  run({ script, mode, transaction }: Omit<Request, 'stepsMax'>): Answer[] {
    const answers = transaction ? this.#runWhole(script, mode) : this.#runEach(script, mode)
    this.#endSession()
    return answers
  }

  /** Rolls back a transaction that is left open, and reports it in the last answer. */
  #runEach(script: Script, mode: Request['mode']): Answer[] {
    const answers = script.map((string) => this.#answer(string, mode, false))
    if (!this.#isOpen()) return answers
    this.#db.run('ROLLBACK')
    const last = answers.at(-1)
    const before = last !== undefined && 'error' in last ? `${last.error}; ` : ''
    return [...answers.slice(0, -1), { error: `${before}${LEFT_OPEN}` }]
  }

  /** One transaction for the whole request, after the settings at its beginning. */
  #runWhole(script: Script, mode: Request['mode']): Answer[] {
    const answers: Answer[] = []
    let isBegun = false
    for (const string of script) {
      if (!isBegun && !string.every((sql) => SETTING.test(sql))) {
        this.#db.run('BEGIN')
        isBegun = true
      }
      const answer = this.#answer(string, mode, isBegun)
      answers.push(answer)
      if (!('error' in answer)) continue
      if (this.#isOpen()) this.#db.run('ROLLBACK')
      return answers
    }
    const failure = isBegun ? this.#failureOf('COMMIT') : undefined
    if (failure === undefined) return answers
    this.#db.run('ROLLBACK')
    return [...answers.slice(0, -1), { error: failure }]
  }

  #answer(string: readonly string[], mode: Request['mode'], isWhole: boolean): Answer {
    let answer: Answer = { error: 'nothing ran' }
    for (const [i, sql] of string.entries()) {
      if (isWhole && this.#isOpen() && REFUSED_IN_WHOLE.test(sql)) return { error: WHOLE }
      try {
        // The separator is part of the error of an incomplete statement.
        answer = this.#step(i < string.length - 1 ? `${sql};` : sql, mode)
      } catch (error) {
        // debros reads the schema before it compiles these. Outside a transaction, any read ends the deferral.
        if (/^(ALTER|DROP) TABLE/.test(sql)) this.rows('SELECT count(*) FROM main.sqlite_schema')
        return { error: (error as Error).message }
      }
    }
    return answer
  }

  #step(sql: string, mode: Request['mode']): Answer {
    const statement = this.#db.prepare(sql)
    try {
      const columns = statement.getColumnNames().length
      const rows: unknown[][] = []
      while (statement.step()) rows.push(statement.get())
      if (columns > 0 && (mode === 'request' || / RETURNING /.test(sql))) return { rows }
    } finally {
      statement.free()
    }
    const [[id, changes] = []] = this.rows('SELECT last_insert_rowid(), changes()')
    return { id: id as number, changes: changes as number }
  }

  #failureOf(sql: string): string | undefined {
    try {
      this.#db.run(sql)
      return undefined
    } catch (error) {
      return (error as Error).message
    }
  }

  #isOpen(): boolean {
    if (this.#failureOf('BEGIN') !== undefined) return true
    this.#db.run('COMMIT')
    return false
  }

  #endSession(): void {
    for (const name of SETTINGS) this.#db.run(`PRAGMA ${name} = OFF`)
    const objects = this.rows(
      "SELECT type, name FROM sqlite_temp_schema WHERE sql IS NOT NULL ORDER BY type = 'table'",
    )
    for (const [type, name] of objects) this.#db.run(`DROP ${type} IF EXISTS temp.${name}`)
    if (this.#foreignKeys) this.#db.run('PRAGMA foreign_keys = ON')
  }

  rows(sql: string): readonly (readonly unknown[])[] {
    return this.#db.exec(sql)[0]?.values ?? []
  }

  [Symbol.dispose](): void {
    this.#db.close()
  }
}
