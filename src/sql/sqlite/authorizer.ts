/**
 * The SQLite authorizer, which rejects at compile time what must not run in a replicated database. `sql-filter.ts`
 * already checks a request's text before it is logged, but the authorizer also covers views and triggers from an
 * imported file, and table-valued PRAGMAs. Entries before feature level 4 replay without an authorizer, as they
 * originally ran.
 */
import { isAllowedPragma, pragmaTableUse } from '../text/pragmas.ts'
import type { SqliteInstance } from './sqlite-binary.ts'

export const AUTH_OK = 0
export const AUTH_DENY = 1

/** SQLite's codes for actions. */
export const AUTH_ACTION = {
  delete: 9,
  insert: 18,
  pragma: 19,
  read: 20,
  select: 21,
  transaction: 22,
  update: 23,
  attach: 24,
  detach: 25,
  function: 31,
  savepoint: 32,
  recursive: 33,
} as const
/**
 * PRAGMAs that the authorizer allows because FTS5 and dumps use them internally. They are not allowed in a request's
 * SQL.
 */
const INTERNAL = new Set(['data_version', 'module_list'])
const PRAGMA_TABLE = /^pragma_/i

/** Decides whether a statement may run, while SQLite compiles it. */
export interface StatementJudge {
  /** Why the last statement was rejected. */
  readonly reason: string
  /** A more specific `reason`, given SQLite's message. */
  explain?(message: string): string | undefined
  /** The `SqlReason` reported for rejected statements. */
  readonly verdict: 'refused' | 'denied'
  /**
   * Set while an internal statement runs, which may do anything. Undefined if this authorizer does not exempt internal
   * statements.
   */
  isTrusting?: boolean
  /** Installs the authorizer on a connection, given its `sqlite3` pointer. */
  install(handle: number): void
  /** Called before the connection closes. */
  uninstall?(): void
}

export class StatementAuthorizer implements StatementJudge {
  readonly #instance: SqliteInstance
  readonly #judge: number
  readonly #listsDatabases: boolean
  reason = ''
  readonly verdict = 'refused'

  constructor(instance: SqliteInstance, listsDatabases: boolean) {
    this.#instance = instance
    this.#listsDatabases = listsDatabases
    this.#judge = instance.api.addFunction((action: number, first: number, second: number) => {
      const reason = this.#refusal(action, this.#text(first), this.#text(second))
      if (reason === undefined) return AUTH_OK
      this.reason = reason
      return AUTH_DENY
    }, 'iiiii')
  }

  install(handle: number): void {
    this.#instance.api._debros_authorize(handle, this.#judge)
  }

  #text(pointer: number): string | undefined {
    return pointer === 0 ? undefined : this.#instance.memory.string(pointer)
  }

  #refusal(action: number, first: string | undefined, second: string | undefined): string | undefined {
    switch (action) {
      case AUTH_ACTION.attach:
        // Allow an empty file name, because VACUUM attaches an unnamed database internally.
        return first === '' ? undefined : 'ATTACH is not supported: a namespace is one database'
      case AUTH_ACTION.detach:
        return 'DETACH is not supported: a namespace is one database'
      case AUTH_ACTION.pragma: {
        const name = first?.toLowerCase() ?? ''
        const hasValue = second !== undefined
        if (isAllowedPragma(name, hasValue) || INTERNAL.has(name)) return undefined
        return `PRAGMA ${name} is not supported${hasValue ? ' with a value' : ''}`
      }
      case AUTH_ACTION.read: {
        const table = first?.toLowerCase() ?? ''
        const use = pragmaTableUse(table.replace(PRAGMA_TABLE, ''), this.#listsDatabases)
        return use === 'refused' ? `${table} is not supported` : undefined
      }
      default:
        return undefined
    }
  }
}
