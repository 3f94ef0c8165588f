/**
 * The SQL functions `caller()` and `claim(name)`, which identify a request's caller. Both return NULL for unrestricted
 * callers. Every connection has them, because triggers can use them, too.
 */
import { OutOfMemory } from '../errors.ts'
import type { RowCaller } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqliteInstance } from '../sqlite/sqlite-binary.ts'

/** SQLITE_TRANSIENT: SQLite copies the string. */
const TRANSIENT = -1
/** SQLITE_DETERMINISTIC: marks a function whose result is the same for all rows of a statement. */
const DETERMINISTIC = 0x800

export class CallerFunctions {
  readonly #instance: SqliteInstance
  readonly #caller: number
  readonly #claim: number
  #current: RowCaller | undefined
  /** A pointer to a buffer that fits the longest string that `caller()` or `claim()` can currently return. */
  #text = 0
  #textBytes = 0

  constructor(instance: SqliteInstance) {
    this.#instance = instance
    const { api } = instance
    this.#caller = api.addFunction((context: number) => {
      this.#setResult(context, this.current?.id)
      return undefined
    }, 'viii')
    this.#claim = api.addFunction((context: number, count: number, values: number) => {
      this.#setResult(context, count === 1 ? this.#valueOf(instance.memory.getUint32(values)) : undefined)
      return undefined
    }, 'viii')
  }

  /** The caller of the next statements. */
  get current(): RowCaller | undefined {
    return this.#current
  }

  set current(caller: RowCaller | undefined) {
    this.#current = caller
    if (caller === undefined) return
    const texts = [caller.id, ...Object.values(caller.claims ?? {})].map(String)
    const bytes = Math.max(...texts.map((text) => Buffer.byteLength(text))) + 1
    if (bytes <= this.#textBytes) return
    const { api } = this.#instance
    api._free(this.#text)
    this.#text = api._malloc(bytes)
    this.#textBytes = this.#text === 0 ? 0 : bytes
    if (this.#text === 0) throw new OutOfMemory('out of memory')
  }

  /**
   * Registers `caller()` and `claim()`. With `isConstant`, SQLite evaluates them once per statement and can use the
   * results for index lookups. But it would then also accept them in index definitions, so `isConstant` is only safe on
   * restricted connections, which cannot create indexes.
   */
  define(connection: Connection, { isConstant }: { readonly isConstant: boolean }): void {
    if (!isConstant) this.#current = undefined
    const flags = isConstant ? DETERMINISTIC : 0
    connection.define('caller', this.#caller, { parameters: 0, flags })
    connection.define('claim', this.#claim, { parameters: 1, flags })
  }

  #valueOf(name: number): string | number | boolean | undefined {
    const { api, memory } = this.#instance
    const text = api._sqlite3_value_text(name)
    const claims = this.current?.claims ?? {}
    const key = text === 0 ? '' : memory.string(text)
    return Object.hasOwn(claims, key) ? claims[key] : undefined
  }

  #setResult(context: number, value: string | number | boolean | undefined): void {
    const { api, memory } = this.#instance
    if (value === undefined) api._sqlite3_result_null(context)
    else if (typeof value === 'string') {
      api._sqlite3_result_text(context, this.#text, memory.writeString(this.#text, value), TRANSIENT)
    } else if (Number.isSafeInteger(Number(value))) api._sqlite3_result_int64(context, BigInt(value))
    else api._sqlite3_result_double(context, Number(value))
  }
}
