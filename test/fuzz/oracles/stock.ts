/**
 * Without rules, results equal those of stock SQLite: here, the one in Node, which has the same version. The known differences
 * are this module's exceptions, and the features that the generator leaves out for it. A rare difference can
 * also be stock SQLite's fault: see `UPSTREAM` in sqlite/determinism/determinism.ts.
 */
import { DatabaseSync } from 'node:sqlite'
import { KEPT } from '../../../src/base/index.ts'
import type { SqlResult, SqlStatement } from '../../../src/sql/index.ts'
import type { Catalog, Rows } from '../catalog.ts'
import { type Request, type Setup, statementsOf } from '../script.ts'
import { expectSame } from './finding.ts'

/** Our own functions, those that read the clock, and those whose last digit depends on the C library. */
export const NOT_IN_STOCK =
  /vector|^debros|^(date|time|datetime|julianday|strftime|unixepoch|timediff|a?(sin|cos|tan)h?|atan2|exp|ln|log\d*|pow|power)$/

const WRONG_NAME = /^(no such|ambiguous)/

/** Rows, or undefined for a statement without columns, or the message of an error. */
type Answer = readonly (readonly unknown[])[] | undefined | string

export class Stock implements Disposable {
  readonly #db: DatabaseSync

  constructor({ foreignKeys = false }: Setup) {
    const options = {
      enableDoubleQuotedStringLiterals: true,
      defensive: false,
      readBigInts: true,
      returnArrays: true,
    }
    this.#db = new DatabaseSync(':memory:', { ...options, enableForeignKeyConstraints: foreignKeys })
  }

  /** Returns false if the two cannot be compared from here on. */
  follow(request: Request, results: readonly SqlResult[]): boolean {
    // It numbers the sixth column of one name, and later ones, at random.
    if (request.statements.some((sql) => /:([5-9]|\d\d+)"/.test(sql))) return false
    // It keeps using statistics that were rolled back, which changes the order of rows.
    const mayRollBack = request.transaction || request.statements.includes('SAVEPOINT x')
    if (mayRollBack && request.statements.some((sql) => sql.startsWith('ANALYZE'))) return false
    // It has no budget, and rejects nothing as unfit for replication.
    if (
      results.some(
        (result) => result.kind === 'error' && /^(timeout|refused)$/.test(result.details?.reason ?? ''),
      )
    )
      return false
    // It has more memory, and allows larger values.
    if (
      results.some(
        (result) => result.kind === 'error' && /too big|too large|out of memory/.test(result.message),
      )
    )
      return false
    // It gives the keys of orphans to new rows of an empty parent.
    const orphan = 'SELECT 1 FROM pragma_foreign_keys, pragma_foreign_key_check WHERE foreign_keys'
    const orphans = this.#answer({ sql: orphan, named: {} })
    if (Array.isArray(orphans) && orphans.length > 0) return false
    const answers = this.#run(request)
    // Reload the schema: only then do a renamed table's statistics apply to a new table with its old name.
    this.#db.exec('PRAGMA writable_schema = RESET')
    if (this.#hasRandomRowids()) return false
    // Of several mistakes in one statement, stock SQLite may report another.
    const found = results.map(answerOf).map((own, i) => {
      const both = [own, answers[i]]
      const isMistake =
        both.every((one) => typeof one === 'string') && both.some((one) => WRONG_NAME.test(one))
      return isMistake ? answers[i] : own
    })
    expectSame("a result differs from stock SQLite's", found.map(comparable), answers.map(comparable))
    return true
  }

  expectContent({ relations }: Catalog, rows: Rows): void {
    const tables = ['sqlite_schema', ...relations.flatMap(({ name, kind }) => (kind === 'table' ? name : []))]
    for (const sql of tables.map((name) => `SELECT * FROM ${name}`)) {
      const answer = this.#answer({ sql, named: {} })
      // A generated column can fail.
      if (typeof answer !== 'string')
        expectSame("a table differs from stock SQLite's", comparable(rows(sql)), comparable(answer))
    }
  }

  /** Once a table has the largest rowid, its new ones are random. */
  #hasRandomRowids(): boolean {
    const column = (sql: string): unknown[] => [this.#answer({ sql, named: {} })].flat(2)
    const tables = column("SELECT name FROM sqlite_schema WHERE type = 'table'")
    const rowids = ['last_insert_rowid()', ...tables.map((name) => `max(rowid) FROM ${name}`)]
    return rowids
      .flatMap((what) => column(`SELECT ${what}`))
      .some((id) => typeof id === 'bigint' && id > 2n ** 40n)
  }

  #run(request: Request): Answer[] {
    const answers: Answer[] = []
    if (request.transaction) this.#db.exec('BEGIN')
    for (const statement of statementsOf(request)) {
      answers.push(this.#answer(statement))
      if (request.transaction && typeof answers.at(-1) === 'string') break
    }
    const failed = typeof answers.at(-1) === 'string'
    const late = request.transaction && !failed ? this.#answer({ sql: 'COMMIT', named: {} }) : undefined
    if (late !== undefined) answers.splice(-1, 1, late)
    if (!this.#db.isTransaction) return answers
    this.#db.exec('ROLLBACK')
    return request.transaction ? answers : [...answers.slice(0, -1), 'left open']
  }

  #answer({ sql, named }: Pick<SqlStatement, 'sql' | 'named'>): Answer {
    // Node binds every number as a real.
    const values = Object.entries(named).map(([name, value]) => [
      name,
      typeof value === 'number' ? BigInt(value) : value,
    ])
    try {
      let answer: Answer
      for (let rest = sql; rest.trim() !== ''; ) {
        const statement = this.#db.prepare(rest)
        statement.setAllowUnknownNamedParameters(true)
        const rows = statement.all(Object.fromEntries(values)) as unknown as unknown[][]
        answer = statement.columns().length > 0 ? rows : undefined
        rest = rest.slice(statement.sourceSQL.length)
      }
      return answer
    } catch (error) {
      return (error as Error).message
    }
  }

  [Symbol.dispose](): void {
    this.#db.close()
  }
}

function answerOf(result: SqlResult): Answer {
  if (result.kind !== 'error') return result.kind === 'rows' ? result.values : undefined
  return result.message.includes('still open at the end of the request')
    ? 'left open'
    : result.message.replace(KEPT, '')
}

function comparable(answer: Answer): unknown {
  if (typeof answer !== 'object') return answer
  return answer.length === 0 ? undefined : answer.map((row) => row.map(comparableValue))
}

function comparableValue(value: unknown): unknown {
  if (value instanceof Uint8Array) return { blob: Buffer.from(value).toString('hex') }
  // Stock SQLite numbers duplicate column names at random, and Node ends a text at its first NUL.
  if (typeof value === 'string') return value.replace(/(?<=[a-z]\d*):\d+(?="|$)/g, '').replace(/\0.*/s, '')
  return typeof value === 'bigint' && Number.isSafeInteger(Number(value)) ? Number(value) : value
}
