/** A copy of tables that is only made from what a node sends, by the plainest means. */
import type { DeviceState, ReplicaEvent, ReplicaRequest, ReplicaSchema } from '../../src/api/index.ts'
import { SqlEngine, type SqlParameter } from '../../src/sql/index.ts'
import { PART_DIGEST_BYTES, RowParts, type RowValue } from '../../src/sql/portable/index.ts'
import type { SqliteBinary } from '../../src/sql/sqlite/sqlite-binary.ts'

const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`

export class DeviceCopy {
  readonly device = '0123456789abcdef'.repeat(2)
  readonly #engine: SqlEngine
  #index = 0
  readonly #tables = new Map<string, ReplicaSchema>()
  cursor: string | undefined
  state: DeviceState | undefined
  /** What came since the last complete moment. */
  #waiting: ReplicaEvent[] = []

  constructor(binary: SqliteBinary) {
    this.#engine = new SqlEngine({ binary })
  }

  request(
    tables: ReplicaRequest['tables'],
    { withFrom = false, withHave = false }: { readonly withFrom?: boolean; readonly withHave?: boolean },
  ): ReplicaRequest {
    const named = tables.map((table) => {
      const digest = this.#tables.get(table.name)?.digest
      return { ...table, ...(digest !== undefined && { schema: digest }) }
    })
    const have = {
      tables: [...this.#tables.keys()].map((name) => ({ name, parts: 4, digests: this.#digests(name, 4) })),
    }
    return {
      ...{ device: this.device, tables: named },
      ...(withFrom && this.cursor !== undefined && { from: this.cursor }),
      ...(withHave && { have }),
    }
  }

  /** Returns true if the copy is complete now. */
  apply(event: ReplicaEvent): boolean {
    if (event.type === 'reset') return false
    this.#waiting.push(event)
    if (event.type !== 'live' && event.type !== 'changes') return false
    for (const one of this.#waiting.splice(0)) this.#apply(one)
    return true
  }

  /** What has not been completed is lost with the connection. */
  disconnect(): void {
    this.#waiting = []
  }

  #apply(event: ReplicaEvent): void {
    if (event.type === 'schema') {
      for (const table of event.tables) this.#define(table)
    } else if (event.type === 'parts') {
      const { key } = this.#tables.get(event.table) as ReplicaSchema
      const parts = new RowParts({ parts: event.parts, key: this.#places(event.table) })
      for (const row of this.rows(event.table)) {
        if (!event.differing.includes(parts.partOf(row))) continue
        this.#remove(
          event.table,
          key,
          this.#places(event.table).map((place) => row[place] as RowValue),
        )
      }
    } else if (event.type === 'rows') for (const row of event.rows) this.#put(event.table, event.columns, row)
    else if (event.type === 'live' || event.type === 'changes') {
      if (event.type === 'changes') {
        for (const { table, removed } of event.changes) {
          for (const key of removed) this.#remove(table, this.#tables.get(table)?.key ?? [], key)
        }
        for (const { table, rows } of event.changes) {
          for (const row of rows) this.#put(table, this.#columns(table), row)
        }
      }
      this.cursor = event.cursor
      this.state = event.device ?? this.state
    }
  }

  #define(table: ReplicaSchema): void {
    const { name, sql, keepsRows } = table
    const known = this.#tables.get(name)
    if (!keepsRows) {
      this.#run(`DROP TABLE IF EXISTS ${quoted(name)}`)
      for (const text of sql) this.#run(text)
    } else {
      if (known === undefined) throw new Error(`${name} has no rows to keep`)
      for (const index of known.sql.slice(1)) this.#run(`DROP INDEX ${/INDEX (\w+)/.exec(index)?.[1]}`)
      for (const index of sql.slice(1)) this.#run(index)
    }
    this.#tables.set(name, table)
  }

  #digests(table: string, parts: number): Uint8Array {
    const digests = new RowParts({ parts, key: this.#places(table) })
    for (const row of this.rows(table)) digests.add(row)
    const found = digests.digests()
    if (found.length !== parts * PART_DIGEST_BYTES) throw new Error('wrong length')
    return found
  }

  #columns(table: string): string[] {
    const [info] = this.#engine.query('n', [
      { sql: `PRAGMA table_xinfo(${quoted(table)})`, positional: [], named: {} },
    ])
    if (info?.kind !== 'rows') throw new Error(`no ${table}`)
    return info.values.filter(([, , , , , , hidden]) => hidden === 0).map(([, name]) => String(name))
  }

  #places(table: string): number[] {
    const columns = this.#columns(table)
    return (this.#tables.get(table)?.key ?? []).map((column) => columns.indexOf(column))
  }

  /** In the order of their keys, with exact types. */
  rows(table: string): RowValue[][] {
    const columns = this.#columns(table).map(quoted)
    const key = (this.#tables.get(table)?.key ?? []).map(quoted)
    const types = columns.map((column) => `typeof(${column})`)
    const sql = `SELECT ${[...columns, ...types]} FROM ${quoted(table)} ORDER BY ${key}`
    const [result] = this.#engine.query('n', [{ sql, positional: [], named: {} }])
    if (result?.kind !== 'rows') throw new Error(JSON.stringify(result))
    return result.values.map((row) =>
      columns.map((_, i) => {
        const value = row[i] as Exclude<RowValue, { real: number }>
        return row[columns.length + i] === 'real' && Number.isSafeInteger(value)
          ? { real: value as number }
          : value
      }),
    )
  }

  /** The same as texts. */
  texts(table: string, sql: string): unknown {
    if (!this.#tables.has(table)) return undefined
    const [result] = this.#engine.query('n', [{ sql, positional: [], named: {} }])
    return result?.kind === 'rows' ? result.values : result
  }

  #put(table: string, columns: readonly string[], row: readonly RowValue[]): void {
    const places = columns.map(() => '?').join()
    this.#run(`REPLACE INTO ${quoted(table)} (${columns.map(quoted)}) VALUES (${places})`, row)
  }

  #remove(table: string, key: readonly string[], values: readonly RowValue[]): void {
    this.#run(
      `DELETE FROM ${quoted(table)} WHERE ${key.map((column) => `${quoted(column)} = ?`).join(' AND ')}`,
      values,
    )
  }

  #run(sql: string, positional: readonly SqlParameter[] = []): void {
    const command = {
      ...{ namespace: 'n', mode: 'execute', transaction: false, timeMs: 0, seed: 0, featureLevel: 3 },
      statements: [{ sql, positional, named: {} }],
    } as const
    const [outcome] = this.#engine.apply([{ index: ++this.#index, wantResults: true, command }])
    if (JSON.stringify(outcome).includes('"error"'))
      throw new Error(`${sql} [${positional}]: ${JSON.stringify(outcome)}`)
  }
}
