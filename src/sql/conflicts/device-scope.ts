/**
 * Confines a sync client's statements to the rows and columns that it replicates. SQLite enforces this, see
 * sqlite/sync/device-writes.c.
 */
import type { RowCaller } from '../portable/index.ts'
import type { CallerFunctions } from '../row-security/caller-functions.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqliteApi, SqliteInstance } from '../sqlite/sqlite-binary.ts'
import type { SqlCommand } from '../types.ts'
import type { TablePart, WriteRun } from './write-run.ts'

export interface DeviceScope {
  readonly parts: readonly TablePart[]
  /** The identity that `caller()` and `claim()` report on the sync client, where row-level security is not enforced. */
  readonly caller?: RowCaller | undefined
  /** Records or checks the write's effects. Undefined for queries. */
  readonly write?: WriteRun | undefined
}

export interface ScopedCommand extends SqlCommand {
  /** The rows and columns to which a sync client's write is confined. Added at apply time, and never stored in the log. */
  readonly scope?: DeviceScope | undefined
}

/** A sync client's `DeviceScope`, bound to one SQLite session. */
export interface BoundScope {
  /** See `WriteRun`. `countRows` runs a query as the caller. */
  readonly write?: {
    begin(at: number, i: number): void
    end(at: number, i: number, count: number, countRows: (sql: string) => number): void
  }
  within<T>(run: () => T): T
}

const MODE = { off: 0, query: 1, write: 2, firstWrite: 3 } as const

export class DeviceHooks {
  readonly #api: Required<SqliteApi>
  readonly #functions: CallerFunctions
  readonly #onRowEvent: number
  #write: WriteRun | undefined
  /** The row and column filters currently installed in SQLite, as JSON. `#version` counts changes to them. */
  #parts = '[]'
  #version = 0

  constructor({ api, memory }: SqliteInstance, functions: CallerFunctions) {
    this.#api = api as Required<SqliteApi> // the newest build has all functions
    this.#functions = functions
    const text = (pointer: number): string => (pointer === 0 ? '' : memory.string(pointer))
    this.#onRowEvent = api.addFunction(
      (event: number, key: number, row: number, values: number, from: number) =>
        Number(this.#write?.add(event, key, row, [values, from].map(text)) === true),
      'iiiiii',
    )
  }

  /** Installs a sync client's scope on the connection. The result is valid until the next call. */
  bind(connection: Connection, { parts, caller, write }: DeviceScope): BoundScope {
    this.#install(connection, parts)
    this.#write = write
    const mode = write === undefined ? MODE.query : write.isFirst ? MODE.firstWrite : MODE.write
    const within = <T>(run: () => T): T => {
      if (caller !== undefined) this.#functions.current = caller
      connection.variant = `${write !== undefined} ${this.#version} `
      this.#api._debros_device_mode(connection.handle, mode, this.#onRowEvent)
      try {
        return run()
      } finally {
        if (caller !== undefined) this.#functions.current = undefined
        connection.variant = undefined
        this.#api._debros_device_mode(connection.handle, MODE.off, 0)
      }
    }
    if (write === undefined) return { within }
    return {
      within,
      write: {
        begin: (at, i) => write.begin(at, i),
        end: (at, i, count, readable) =>
          write.end(at, i, count, { readable, synced: (sql) => within(() => readable(sql)) }),
      },
    }
  }

  #install(connection: Connection, parts: readonly TablePart[]): void {
    const json = JSON.stringify(parts, ['table', 'where', 'omitted']) // skip other fields, whose depth is unbounded
    if (json === this.#parts) return
    this.#version++
    this.#parts = ''
    this.#api._debros_device_clear()
    const add = (table: string, text: string, isColumn: number): void =>
      connection.withTexts([table, text], (_, [name = 0, pointer = 0]) => {
        if (this.#api._debros_device_add(name, pointer, isColumn) !== 0) connection.noMemory()
      })
    for (const { table = '', where, omitted = [] } of parts) {
      if (where !== undefined) add(table, where, 0)
      for (const column of omitted) add(table, column, 1)
    }
    this.#parts = json
  }
}
