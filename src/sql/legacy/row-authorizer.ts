/**
 * Authorizes a restricted caller's statements while SQLite compiles them. Unknown actions are denied.
 *
 * For each access, SQLite reports the name of the innermost view or trigger. A CTE counts as a view, so callers could
 * spoof that name. `Level4Access` therefore also ensures that no name in the caller's SQL resolves to a real table,
 * except the target of the write.
 */
import { AUTH_ACTION, AUTH_DENY, AUTH_OK, type StatementJudge } from '../sqlite/authorizer.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqliteInstance } from '../sqlite/sqlite-binary.ts'
import type { WasmCallback } from '../sqlite/wasm.ts'
import { OWN_PREFIX, type Write } from './caller-statement.ts'
import { CLOSED, IS_DIRECT, OVERWRITES, RETURNS } from './ruled-table.ts'

const VERBS: ReadonlyMap<number, Write['verb']> = new Map([
  [AUTH_ACTION.insert, 'insert'],
  [AUTH_ACTION.update, 'update'],
  [AUTH_ACTION.delete, 'delete'],
])

const NO_MORE = 'callers whom rules limit can only read and write rows'
/** Table-valued functions whose rows come only from their arguments. */
const VALUE_TABLES = new Set(['json_each', 'json_tree'])
const REFUSED_FUNCTIONS = new Set(['fts3_tokenizer', 'load_extension', 'sqlite_offset'])

/** The information on which the authorizer bases its decisions. All names are in lower case. */
export interface RowPolicy {
  /** What the current statement writes. Undefined for a read. */
  readonly write: Write | undefined
  /** The names of the database's own triggers. The database's owner defined them, so they are unrestricted. */
  readonly triggers: ReadonlySet<string>
  /** Tables that SQLite accesses implicitly: shadow tables, and tables linked by foreign keys. */
  readonly inner: ReadonlySet<string>
  /** True if the table is readable, or if the current statement does not name it. */
  isOpen(table: string): boolean
  /** Why a table cannot be read. */
  whyClosed(table: string): string
  /** Why a caller may not write to a table. Undefined if it may, subject to the per-row rules. */
  whyNot(verb: Write['verb'], table: string): string | undefined
}

interface Request {
  readonly action: number
  readonly a: string
  readonly b: string
  readonly database: string
  /** The innermost view or trigger that makes the access. */
  readonly by: string
}

export class RowAuthorizer implements StatementJudge {
  readonly #instance: SqliteInstance
  readonly #judge: number
  reason = ''
  readonly verdict = 'denied'
  /** Whether an internal statement is running. */
  isTrusting = false
  policy: RowPolicy | undefined
  /** Function pointers by SQL function name. */
  #functions: Readonly<Record<string, number>> | undefined

  constructor(instance: SqliteInstance) {
    this.#instance = instance
    this.#judge = instance.api.addFunction(
      (_data: number, action: number, a: number, b: number, database: number, by: number) => {
        if (this.isTrusting) return AUTH_OK
        const texts = [a, b, database, by].map((text) => this.#text(text))
        const [first = '', second = '', schema = '', origin = ''] = texts
        const reason = this.#refusal({ action, a: first, b: second, database: schema, by: origin })
        if (reason === undefined) return AUTH_OK
        this.reason = reason
        return AUTH_DENY
      },
      'iiiiiii',
    )
  }

  install(handle: number): void {
    this.#instance.api._sqlite3_set_authorizer(handle, this.#judge, 0)
  }

  /** Registers the SQL functions that the triggers of `RuledTable` use. */
  defineFunctions(connection: Connection): void {
    const { api } = this.#instance
    const flag = (is: (write: Write) => boolean): number =>
      api.addFunction((context: number) => {
        const current = this.policy?.write
        api._sqlite3_result_int(context, current !== undefined && is(current) ? 1 : 0)
        return undefined
      }, 'viii')
    this.#functions ??= {
      [RETURNS]: flag(({ returns }) => returns),
      [OVERWRITES]: flag(({ mayOverwrite }) => mayOverwrite),
      [CLOSED]: flag(() => false), // never called: the authorizer denies it
      [IS_DIRECT]: api.addFunction(api._debros_is_direct as WasmCallback, 'viii'),
    }
    for (const [name, call] of Object.entries(this.#functions))
      connection.define(name, call, { parameters: 0 })
  }

  #text(pointer: number): string {
    return pointer === 0 ? '' : this.#instance.memory.string(pointer).toLowerCase()
  }

  #refusal(request: Request): string | undefined {
    const { action, b, by } = request
    switch (action) {
      case AUTH_ACTION.select:
      case AUTH_ACTION.recursive:
      case AUTH_ACTION.transaction:
      case AUTH_ACTION.savepoint:
        return undefined
      case AUTH_ACTION.function:
        if (b === CLOSED) return this.policy?.whyClosed(by) ?? 'no rule allows this'
        return REFUSED_FUNCTIONS.has(b) || (b.startsWith(OWN_PREFIX) && !isOwn(by))
          ? `the function ${b}() is not allowed for callers whom rules limit`
          : undefined
      case AUTH_ACTION.pragma:
        // FTS5 reads `data_version` internally. Callers cannot send a PRAGMA.
        return request.a === 'data_version' ? undefined : NO_MORE
      case AUTH_ACTION.read:
        return this.#refusalOfRead(request)
      default: {
        const verb = VERBS.get(action)
        return verb === undefined ? NO_MORE : this.#refusalOfWrite(verb, request)
      }
    }
  }

  #refusalOfRead({ a: table, b: column, database, by }: Request): string | undefined {
    if (table.startsWith('sqlite_') || table.startsWith('pragma_')) {
      return `${table} is closed to callers whom rules limit`
    }
    if (database === 'temp') {
      // A rule must not read the shadowing views, or its result would depend on what the caller may read.
      return isOwn(by) && !isOwn(table) ? `a rule cannot read ${table}` : undefined
    }
    const { policy } = this
    if (policy === undefined) return 'no rule allows this'
    // An empty schema name means a view or CTE from which no column is read.
    if (database === '' || VALUE_TABLES.has(table) || isOwn(by) || policy.triggers.has(by)) return undefined
    // If none of a table's columns is used, SQLite makes an extra authorizer call, which does not say which view or
    // rule reads the table.
    if (column === '' && policy.isOpen(table)) return undefined
    if (by !== '') return `${by} reads main.${table}, which is closed to callers whom rules limit`
    const isKnown = policy.write?.table.toLowerCase() === table || policy.inner.has(table)
    return isKnown ? undefined : policy.whyClosed(table)
  }

  #refusalOfWrite(verb: Write['verb'], { a: table, database, by }: Request): string | undefined {
    const { policy } = this
    if (policy === undefined || database !== 'main' || table.startsWith(OWN_PREFIX)) {
      return `${table} is closed to callers whom rules limit`
    }
    if (by !== '' && policy.triggers.has(by)) return undefined
    const isTarget = policy.write?.table.toLowerCase() === table
    if (by === '' && !isTarget && policy.inner.has(table)) return undefined
    return policy.whyNot(verb, table)
  }
}

function isOwn(name: string): boolean {
  return name.startsWith(OWN_PREFIX)
}
