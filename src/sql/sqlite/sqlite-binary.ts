/** Creates SQLite instances from a self-contained WebAssembly module, which is compiled once. */
import { BUILD_NAMES, type BuildName, buildFor, type SqliteCode, sqliteCode } from '../shipped-sqlite.ts'
import {
  addCallback,
  InstanceMemory,
  type Signature,
  Wasm,
  type WasmCallback,
  type WasmMemory,
  type WasmModule,
  type WasmTable,
} from './wasm.ts'

type Pointer = number
type Handle = number

/**
 * The functions that we use from SQLite's C API and from sqlite/helpers.c. 64-bit integers are bigints,
 * and texts are pointers.
 */
export interface SqliteApi {
  _malloc(size: number): Pointer
  _free(pointer: Pointer): void
  _sqlite3_vfs_find(name: Pointer): Pointer
  _sqlite3_open(name: Pointer, handleOut: Pointer): number
  _sqlite3_close_v2(db: Handle): number
  _sqlite3_errmsg(db: Handle): Pointer
  _sqlite3_extended_errcode(db: Handle): number
  _sqlite3_limit(db: Handle, limit: number, value: number): number
  _sqlite3_get_autocommit(db: Handle): number
  /** A nonzero result from `callback` interrupts the statement. */
  _sqlite3_progress_handler(db: Handle, instructions: number, callback: Pointer, argument: Pointer): void
  _sqlite3_complete(sql: Pointer): number
  _sqlite3_prepare_v2(
    db: Handle,
    sql: Pointer,
    bytes: number,
    statementOut: Pointer,
    tailOut: Pointer,
  ): number
  _sqlite3_stmt_readonly(statement: Handle): number
  _sqlite3_step(statement: Handle): number
  _sqlite3_reset(statement: Handle): number
  _sqlite3_finalize(statement: Handle): number
  _sqlite3_clear_bindings(statement: Handle): number
  _sqlite3_bind_int(statement: Handle, index: number, value: number): number
  _sqlite3_bind_int64(statement: Handle, index: number, value: bigint): number
  _sqlite3_bind_double(statement: Handle, index: number, value: number): number
  _sqlite3_bind_text(
    statement: Handle,
    index: number,
    text: Pointer,
    bytes: number,
    destructor: number,
  ): number
  _sqlite3_bind_blob(
    statement: Handle,
    index: number,
    blob: Pointer,
    bytes: number,
    destructor: number,
  ): number
  _sqlite3_bind_parameter_count(statement: Handle): number
  _sqlite3_bind_parameter_index(statement: Handle, name: Pointer): number
  _sqlite3_bind_parameter_name(statement: Handle, index: number): Pointer
  _sqlite3_column_count(statement: Handle): number
  _sqlite3_column_name(statement: Handle, column: number): Pointer
  /** Returns the column's declared type, or a null pointer for an expression. */
  _sqlite3_column_decltype(statement: Handle, column: number): Pointer
  _sqlite3_column_type(statement: Handle, column: number): number
  _sqlite3_column_int64(statement: Handle, column: number): bigint
  _sqlite3_column_double(statement: Handle, column: number): number
  _sqlite3_column_text(statement: Handle, column: number): Pointer
  _sqlite3_column_blob(statement: Handle, column: number): Pointer
  _sqlite3_column_bytes(statement: Handle, column: number): number
  _sqlite3_create_function_v2(
    db: Handle,
    name: Pointer,
    parameters: number,
    flags: number,
    data: Pointer,
    call: Pointer,
    step: Pointer,
    final: Pointer,
    destroy: Pointer,
  ): number
  _sqlite3_result_int(context: Pointer, value: number): void
  _sqlite3_result_int64(context: Pointer, value: bigint): void
  _sqlite3_result_double(context: Pointer, value: number): void
  _sqlite3_result_text(context: Pointer, text: Pointer, bytes: number, destructor: number): void
  _sqlite3_result_null(context: Pointer): void
  _sqlite3_result_error(context: Pointer, text: Pointer, bytes: number): void
  /** Sets the authorizer callback, `judge(data, action, a, b, database, by)`. See `RowAuthorizer`. */
  _sqlite3_set_authorizer(db: Handle, judge: Pointer, data: Pointer): number
  _sqlite3_value_type(value: Pointer): number
  _sqlite3_value_int64(value: Pointer): bigint
  _sqlite3_value_double(value: Pointer): number
  _sqlite3_value_text(value: Pointer): Pointer
  _sqlite3_value_blob(value: Pointer): Pointer
  _sqlite3_value_bytes(value: Pointer): number
  /** The following functions are in sqlite/helpers.c. */
  _debros_seed(words: Pointer): void
  _debros_take_back(word: number): void
  /** Returns a pointer to three 64-bit integers: last_insert_rowid, changes and total_changes. */
  _debros_counters(db: Handle): Pointer
  _debros_set_counters(db: Handle, counters: Pointer): void
  _debros_keeps_changes(statement: Handle): number
  _debros_bind_integer(statement: Handle, index: number, value: number): number
  /** Sets an authorizer callback, `judge(action, a, b, database)`, which returns 0 to allow the action or 1 to deny it. */
  _debros_authorize(db: Handle, judge: Pointer): void
  /** The next four are only in builds with the preupdate hook. */
  _debros_watch?(db: Handle, identify: Pointer, tell: Pointer, withValues: number, textMax: number): void
  _debros_expect_schema?(isDrop: number): void
  _debros_column?(table: Pointer, column: number): Pointer
  /**
   * A SQL function that reports whether the calling trigger was fired by the statement itself, rather than by another
   * trigger or a foreign key.
   */
  _debros_is_direct?(context: Pointer, count: number, values: Pointer): void
  /** Seeds the generator of primary keys for rows that are inserted without one. Available from feature level 4 on. */
  _debros_draw_keys?(words: Pointer): void
  /**
   * Sets foreign key enforcement, even inside a transaction, and returns the previous setting. Available from feature
   * level 5 on.
   */
  _debros_foreign_keys?(db: Handle, isOn: number): number
  /**
   * Sets whether DROP TABLE skips foreign key actions, so that rebuilding a table keeps its child rows. Available from
   * feature level 6 on; see sqlite/libsql/safe-drops.c.
   */
  _debros_safe_drops?(db: Handle, isOn: number): void
  /** From feature level 9 on; see sqlite/foreign-keys/new-databases.c. */
  _debros_keys_if_empty?(db: Handle, isOn: number): void
  /** The next seven are in sqlite/row-security/row-security.c, from feature level 5 on. */
  _debros_restrict?(db: Handle): void
  _debros_add_rule?(table: Pointer, action: number, rule: Pointer): number
  _debros_trust?(isTrusting: number): void
  _debros_verify?(): number
  _debros_denial?(): Pointer
  _debros_new_statement?(): void
  _debros_pin_rule?(db: Handle, table: Pointer, action: number, rule: Pointer): Pointer
  /** The next three are in sqlite/sync/device-writes.c, from feature level 5 on. */
  _debros_device_mode?(db: Handle, mode: number, tell: Pointer): void
  _debros_device_clear?(): void
  _debros_device_add?(table: Pointer, text: Pointer, isColumn: number): number
  /** The next three are in sqlite/meter/meter.c, from feature level 5 on. */
  _debros_meter_begin?(
    units: number,
    keptMax: number,
    valueMax: number,
    resultMax: number,
    isLate: Pointer,
  ): void
  _debros_meter_enter?(db: Handle): void
  _debros_meter_leave?(db: Handle): number
  /** The next two are in sqlite/failures/failures.c, from feature level 6 on. */
  _debros_change_clock?(): number
  _debros_changed_at?(db: Handle, isCommitted: number): number
  /**
   * Whether the connection has compiled a statement that depends on its caches, or that makes them stale. Available
   * from feature level 7 on; see sqlite/determinism/determinism.ts.
   */
  _debros_bypasses_caches?(db: Handle): number
  _debros_failed_key?(db: Handle): number
  _debros_keep_children?(db: Handle, isOn: number): void
  _debros_list_without_columns?(db: Handle, isOn: number): void
  _debros_page_budget?(bytesMax: number): number
  /** Makes `callback` callable from WebAssembly. */
  addFunction(callback: WasmCallback, signature: Signature): Pointer
}

/** One instance of SQLite with its own memory. */
export interface SqliteInstance {
  readonly api: SqliteApi
  readonly memory: InstanceMemory
}

/** Creates instances. */
export interface SqliteBinary {
  instantiate(): SqliteInstance
}

/** Compiles SQLite lazily. Compilation and the first statements take about 0.1 s, a cost that threads share. */
export function compileSqlite({ wasm }: SqliteCode = sqliteCode()): SqliteBinary {
  let module: WasmModule | undefined
  return {
    instantiate: () => {
      module ??= new Wasm.Module(wasm)
      return instantiate(module)
    },
  }
}

/** Returns a function that selects the build for a feature level. */
export function compileByLevel(
  codes: readonly SqliteCode[] = BUILD_NAMES.map((name) => sqliteCode(name)),
): (featureLevel: number) => SqliteBinary {
  const compiled = new Map<BuildName, SqliteBinary>()
  return (featureLevel) => {
    const name = buildFor(featureLevel)
    const binary = compiled.get(name) ?? compileSqlite(codes.find(({ build }) => build === name))
    compiled.set(name, binary)
    return binary
  }
}

/** The exports of every module besides SQLite's functions. */
interface Exports extends Readonly<Record<string, unknown>> {
  readonly memory: WasmMemory
  readonly __indirect_function_table: WasmTable
  _initialize(): void
}

function instantiate(module: WasmModule): SqliteInstance {
  const exports = new Wasm.Instance(module, {}).exports as Exports
  const { memory, __indirect_function_table: functions } = exports
  exports._initialize()
  const api = Object.fromEntries(
    Object.entries(exports).map(([name, exported]) => [`_${name}`, exported]),
  ) as unknown as SqliteApi // sqlite/functions.txt lists its functions
  api.addFunction = (callback, signature) => addCallback(functions, callback, signature)
  return { api, memory: new InstanceMemory(memory) }
}
