/** An open database of one instance: compiling, stepping, errors. It does not interpret values. */
import {
  errorMessage,
  legacyDetails,
  NEWEST_LEVEL,
  RESULT_BUDGET_LEVEL,
  type SqlReason,
} from '../../base/index.ts'
import {
  CorruptionReport,
  cutMessage,
  EngineFailure,
  Interrupted,
  OutOfMemory,
  StatementError,
  StepsInDoubt,
} from '../errors.ts'
import { SQL_MESSAGE_LENGTH_MAX, SQL_VALUE_BYTES_MAX } from '../limits.ts'
import type { StatementJudge } from './authorizer.ts'
import type { ExecutionGuard } from './execution-guard.ts'
import type { SqliteInstance } from './sqlite-binary.ts'

const OK = 0
const ERROR = 1
const ROW = 100
const DONE = 101
const NOMEM = 7
const INTERRUPT = 9
const CORRUPT = 11
const CONSTRAINT_FOREIGNKEY = 787
const TOO_BIG = 18
const CONSTRAINT = 19
const AUTH = 23
/**
 * Result codes that are not the statement's fault: IOERR, PROTOCOL, MISUSE, NOLFS and NOTADB.
 *
 * INTERNAL is excluded because only the query planner raises it, and so does every replica's. It can also come from
 * `sqlite3_step`, which compiles a statement again if its plan depends on a parameter.
 *
 * FULL is excluded because it is deterministic: it means that a table has used its last rowid or that a limit was
 * reached. (The VFS reports a lack of process memory as IOERR.) NOMEM can be either kind, see {@link
 * RawConnection.blameStatements}.
 */
const FATAL = new Set([10, 15, 21, 22, 26])

/** Names of the result codes that a statement can cause, other than the generic SQLITE_ERROR. */
const CODE_NAMES: Readonly<Record<number, string>> = {
  2: 'SQLITE_INTERNAL',
  4: 'SQLITE_ABORT',
  6: 'SQLITE_LOCKED',
  8: 'SQLITE_READONLY',
  13: 'SQLITE_FULL',
  18: 'SQLITE_TOOBIG',
  19: 'SQLITE_CONSTRAINT',
  20: 'SQLITE_MISMATCH',
  23: 'SQLITE_AUTH',
  25: 'SQLITE_RANGE',
}

/** The extended codes of SQLITE_ERROR from {@link FIRST_REASON} on, as in sqlite/failures/failures.h. */
const REASONS: readonly SqlReason[] = [
  'syntax',
  'no-such-table',
  'no-such-column',
  'denied',
  'rule-broken',
  'write-conflict',
]
const FIRST_REASON = 128
/** Result codes that do not identify a specific cause: ERROR, CONSTRAINT and CONSTRAINT_TRIGGER. */
const GENERIC = new Set([ERROR, CONSTRAINT, 1811])

/** Arguments for registering a function: any number of parameters, and UTF-8 encoding. */
const ANY_NUMBER = -1
const UTF8 = 1

interface FunctionTraits {
  /** The number of arguments that the function takes. @default any number */
  readonly parameters?: number
  /** SQLite's flags. @default 0 */
  readonly flags?: number
}

/** Memory kept for strings and parameters that are passed to SQLite. */
const SCRATCH_BYTES = 16 * 1024
const POINTER_BYTES = 4

export class RawConnection {
  readonly instance: SqliteInstance
  /** The `sqlite3` pointer. */
  readonly handle: number
  /** The feature level that was in force when it was opened. Connections are closed when level 8 or 9 is reached. */
  readonly featureLevel: number
  isClosed = false
  /** Set after a WebAssembly trap. The instance must no longer be used. */
  #broken = false
  protected readonly authorizer: StatementJudge | undefined
  #blamesStatements = false
  #ranOutOfMemory = false
  #scratch = 0
  #scratchBytes = 0
  /** The source buffer whose bytes from `#stagedFrom` to `#stagedTo` are currently in scratch memory. */
  #staged: Uint8Array | undefined
  #stagedFrom = 0
  #stagedTo = 0

  constructor(
    instance: SqliteInstance,
    filename: string,
    authorizer?: StatementJudge,
    featureLevel = NEWEST_LEVEL,
  ) {
    this.instance = instance
    this.featureLevel = featureLevel
    this.authorizer = authorizer
    const { api, memory } = instance
    const text = this.reserve(Buffer.byteLength(filename) + 1 + 2 * POINTER_BYTES)
    const out = text
    memory.writeString(text + POINTER_BYTES, filename)
    const code = api._sqlite3_open(text + POINTER_BYTES, out)
    this.handle = memory.getUint32(out)
    if (code !== OK) throw new EngineFailure(`cannot open a database (code ${code})`)
  }

  /**
   * From now on, reports running out of memory as a statement error. Only use this on a fresh instance, where every
   * replica gets the same result.
   */
  blameStatements(): void {
    this.#blamesStatements = true
  }

  /** Whether the connection has run out of memory. Its later results are unreliable. */
  get ranOutOfMemory(): boolean {
    return this.#ranOutOfMemory
  }

  /** Compiles one statement. Returns 0 if the text contains none. Throws if it contains more than one. */
  protected compile(sql: string, meter?: ExecutionGuard): number {
    const { api, memory } = this.instance
    const start = this.reserve(2 * POINTER_BYTES + maxBytes(sql) + 1)
    const text = start + 2 * POINTER_BYTES
    const length = memory.writeString(text, sql)
    const code = this.guarded(meter, () =>
      api._sqlite3_prepare_v2(this.handle, text, length + 1, start, start + POINTER_BYTES),
    )
    if (code !== OK) this.fail(code)
    const statement = memory.getUint32(start)
    const rest = memory.getUint32(start + POINTER_BYTES) - text
    if (rest < length) {
      this.finalize(statement)
      throw new StatementError('cannot tell where this statement ends')
    }
    return statement
  }

  /** Returns true if there is a row. Throws {@link Interrupted} if the guard stops it. */
  step(statement: number, guard?: ExecutionGuard): boolean {
    const code = this.guarded(guard, this.instance.api._sqlite3_step, statement)
    if (code === ROW) return true
    if (code === DONE) return false
    return this.fail(code, this.#isOrFail(statement), guard)
  }

  /**
   * Runs `call`, a WebAssembly function that executes statements, under the guard's limits. Returns SQLite's result
   * code.
   */
  guarded(guard: ExecutionGuard | undefined, call: (argument: number) => number, argument = 0): number {
    guard?.enter(this.handle)
    try {
      const code = call(argument)
      const isSpent = guard?.leave(this.handle) === true
      return isSpent && this.#mayBeDueToMeter(code) ? INTERRUPT : code
    } catch (error) {
      throw this.#trapped(error)
    }
  }

  /**
   * Whether this error may really be an exhausted work budget, which SQLite can report as almost any error. From
   * feature level 6 on, a constraint violation is always taken at face value, because with OR FAIL the statement has
   * already committed.
   */
  #mayBeDueToMeter(code: number): boolean {
    return code !== OK && code < ROW && !FATAL.has(code) && !(code === CONSTRAINT && this.tracksChanges)
  }

  /**
   * Whether this SQLite build can tell if a statement left changes behind (feature level 6 and later). See the change
   * clock in sqlite/failures/failures.h.
   */
  get tracksChanges(): boolean {
    return this.instance.api._debros_change_clock !== undefined
  }

  /** The current logical time, to pass to {@link hasChangedSince}. */
  get changeClock(): number {
    return this.instance.api._debros_change_clock?.() ?? 0
  }

  /**
   * Whether the database has changed since the change clock was at `clock`. With `remains`, a later change must still
   * be in effect. With `committed`, a later commit must have made a change durable. Needs {@link tracksChanges}.
   */
  hasChangedSince(clock: number, what: 'remains' | 'committed' = 'remains'): boolean {
    return (this.instance.api._debros_changed_at?.(this.handle, Number(what === 'committed')) ?? 0) > clock
  }

  #isOrFail(statement: number): boolean | undefined {
    const { api } = this.instance
    return api._debros_watch === undefined ? undefined : api._debros_keeps_changes(statement) === 1
  }

  /** Ends a statement's run and clears its parameters. */
  reset(statement: number): void {
    if (this.#broken) return
    this.instance.api._sqlite3_reset(statement) // its result only repeats the last step's error
    this.instance.api._sqlite3_clear_bindings(statement)
  }

  finalize(statement: number): void {
    if (!this.#broken) this.instance.api._sqlite3_finalize(statement)
  }

  run(sql: string): void {
    this.withStatement(sql, (statement) => {
      while (this.step(statement));
    })
  }

  withStatement<T>(sql: string, use: (statement: number) => T): T {
    const statement = this.compile(sql)
    try {
      return use(statement)
    } finally {
      this.finalize(statement)
    }
  }

  /** Closes the connection, rolling back any open transaction. The instance can then open another connection. */
  close(): void {
    this.isClosed = true
    if (this.#broken) return
    this.authorizer?.uninstall?.()
    this.instance.api._free(this.#scratch)
    this.instance.api._sqlite3_close_v2(this.handle)
  }

  /** Throws SQLite's last error. */
  fail(code: number, isOrFail?: boolean, guard?: ExecutionGuard): never {
    const { authorizer, handle, instance } = this
    if (code === NOMEM) this.noMemory()
    if (code === INTERRUPT) throw new Interrupted()
    const message = this.#message(instance.api._sqlite3_errmsg(handle))
    const found = instance.api._sqlite3_extended_errcode(handle)
    const ownReason = code === ERROR ? REASONS[(found >> 8) - FIRST_REASON] : undefined
    // Infer details from the message for older builds. They report no reasons, and use generic codes for rejected
    // functions and some constraints.
    const guessed = this.tracksChanges ? undefined : legacyDetails(message)
    const reason = guessed?.reason ?? ownReason
    if (authorizer && (code === AUTH || reason === 'refused')) {
      const init = { code: CODE_NAMES[AUTH], extendedCode: AUTH, reason: authorizer.verdict }
      const explained = this.featureLevel >= RESULT_BUDGET_LEVEL && authorizer.explain?.(message)
      throw new StatementError(explained || authorizer.reason, init)
    }
    const reported = ownReason === undefined && (found & 0xff) === code ? found : code
    const extendedCode = (GENERIC.has(reported) && guessed?.extendedCode) || reported
    const key = extendedCode === CONSTRAINT_FOREIGNKEY && instance.api._debros_failed_key?.(handle)
    const init = {
      code: CODE_NAMES[code],
      extendedCode,
      reason: code === ERROR ? reason : undefined,
      foreignKey: key ? this.#message(key) : undefined,
      isOrFail,
    }
    if (code === TOO_BIG && authorizer) {
      // The value size limit rises when SQLite reads a stored row that exceeds it. A fresh connection may read more
      // rows than this one did, and so get a higher limit. Only a rerun with exact counting can decide whether the
      // value is too large.
      if (guard?.valueBytesMax !== undefined && guard.isEstimate) throw new StepsInDoubt()
      const bytesMax = Math.min(guard?.valueBytesMax ?? Infinity, SQL_VALUE_BYTES_MAX)
      throw new StatementError(`${message}: a value and a row can have at most ${bytesMax} bytes`, init)
    }
    if (code === CORRUPT) throw new CorruptionReport(message)
    if (FATAL.has(code)) throw new EngineFailure(`${message} (code ${code})`)
    throw new StatementError(message, init)
  }

  /** A message can be as large as a value, as with RAISE. */
  #message(pointer: number): string {
    const { memory } = this.instance
    if (this.featureLevel < RESULT_BUDGET_LEVEL) return memory.string(pointer)
    return cutMessage(memory.string(pointer, 4 * SQL_MESSAGE_LENGTH_MAX), SQL_MESSAGE_LENGTH_MAX)
  }

  /** Registers a SQL function, by its function pointer. */
  define(name: string, call: number, { parameters = ANY_NUMBER, flags = 0 }: FunctionTraits = {}): void {
    const { api, memory } = this.instance
    const text = this.reserve(maxBytes(name) + 1)
    memory.writeString(text, name)
    const code = api._sqlite3_create_function_v2(
      this.handle,
      text,
      parameters,
      UTF8 | flags,
      0,
      call,
      0,
      0,
      0,
    )
    if (code !== OK) this.fail(code)
  }

  /**
   * Copies a range of `source` into the instance, with read-ahead. Returns the offset that converts a position in
   * `source` to an address, valid until the next call of `reserve`. Undefined if the range is too large.
   */
  stage(source: Uint8Array, from: number, to: number): number | undefined {
    if (source !== this.#staged || from < this.#stagedFrom || to > this.#stagedTo) {
      if (to - from > SCRATCH_BYTES) return undefined
      const address = this.reserve(SCRATCH_BYTES)
      const part = source.subarray(from, from + SCRATCH_BYTES)
      this.instance.memory.bytes.set(part, address)
      this.#staged = source
      this.#stagedFrom = from
      this.#stagedTo = from + part.length
    }
    return this.#scratch - this.#stagedFrom
  }

  /** Returns a pointer to scratch memory in the instance, valid until the next call of this method. */
  reserve(bytes: number): number {
    this.#staged = undefined
    const { api } = this.instance
    const isEnough = bytes <= this.#scratchBytes
    const isTooMuch = this.#scratchBytes > SCRATCH_BYTES && bytes <= SCRATCH_BYTES
    if (isEnough && !isTooMuch) return this.#scratch
    api._free(this.#scratch)
    this.#scratchBytes = 0
    const size = Math.max(bytes, SCRATCH_BYTES)
    this.#scratch = api._malloc(size)
    if (this.#scratch === 0) this.noMemory()
    this.#scratchBytes = size
    return this.#scratch
  }

  /** Records a failed allocation and throws. */
  noMemory(): never {
    this.#ranOutOfMemory = true
    if (!this.#blamesStatements) throw new OutOfMemory('out of memory')
    throw new StatementError('out of memory', { reason: 'out-of-memory' })
  }

  #trapped(error: unknown): EngineFailure {
    this.#broken = true
    const reason = errorMessage(error)
    return new EngineFailure(`SQLite trapped: ${reason}`, { cause: error })
  }
}

/**
 * An upper bound for the string's length in UTF-8. Long strings are measured exactly, because an overestimate would
 * waste much memory.
 */
export function maxBytes(text: string): number {
  return text.length < 1024 ? text.length * 3 : Buffer.byteLength(text)
}
