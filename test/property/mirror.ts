/** A copy of a database that is only updated from changes, with its own statements. */
import type { RowChange } from '../../src/api/index.ts'
import { SqlEngine, type SqlParameter, type SqlStatement } from '../../src/sql/index.ts'
import type { SqliteBinary } from '../../src/sql/sqlite/sqlite-binary.ts'

const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`

export class Mirror {
  readonly #engine: SqlEngine
  #index = 0

  constructor(binary: SqliteBinary) {
    this.#engine = new SqlEngine({ binary })
    this.#run('PRAGMA debros_foreign_keys = OFF') // the changes include those of cascades
  }

  /** Throws if a change does not match the rows. */
  apply(changes: readonly RowChange[]): void {
    for (const change of changes) this.#apply(change)
  }

  #apply(change: RowChange): void {
    if (change.kind === 'schema') {
      this.#run(change.sql)
      return
    }
    const { kind, table, rowId, oldRowId = rowId, before = {}, after = {} } = change
    const columns = Object.keys(kind === 'delete' ? before : after)
    const values = columns.map((column) => (kind === 'delete' ? before : after)[column] ?? null)
    const [where, found] =
      oldRowId === undefined
        ? [
            Object.keys(before)
              .map((column) => `${quoted(column)} IS ?`)
              .join(' AND '),
            Object.values(before),
          ]
        : ['rowid = ?', [oldRowId]]
    const ids = rowId === undefined ? [] : [rowId]
    const names = [...(rowId === undefined ? [] : ['rowid']), ...columns.map(quoted)]
    if (kind === 'insert') {
      this.#run(
        `INSERT INTO ${quoted(table)} (${names}) VALUES (${names.map(() => '?')})`,
        [...ids, ...values],
        1,
      )
    } else if (kind === 'delete') this.#run(`DELETE FROM ${quoted(table)} WHERE ${where}`, found, 1)
    else {
      const set = names.map((name) => `${name} = ?`)
      this.#run(`UPDATE ${quoted(table)} SET ${set} WHERE ${where}`, [...ids, ...values, ...found], 1)
    }
  }

  /** All rows of a table with their ids, or the error. */
  rows(sql: string): unknown {
    const [result] = this.#engine.query('n', [{ sql, positional: [], named: {} }])
    return result?.kind === 'rows' ? result.values : result?.kind
  }

  #run(sql: string, positional: readonly SqlParameter[] = [], rows?: number): void {
    const statement: SqlStatement = { sql, positional, named: {} }
    const command = {
      namespace: 'n',
      mode: 'execute',
      transaction: false,
      timeMs: 0,
      seed: 0,
      featureLevel: 3,
    } as const
    const item = { index: ++this.#index, wantResults: true, command: { ...command, statements: [statement] } }
    const [outcome] = this.#engine.apply([item])
    const result = outcome?.kind === 'done' ? outcome.result[0] : undefined
    if (result?.kind === 'write' && (rows === undefined || result.rowsAffected === rows)) return
    throw new Error(`${sql} [${positional}]: ${JSON.stringify(result)}`)
  }
}
