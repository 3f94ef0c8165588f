import type { Logger } from '../base/index.ts'
import { withoutValues } from './text/without-values.ts'
import type { SlowSqlStatement, SqlStatement } from './types.ts'

/** A statement that takes at least this long counts as slow. */
const SLOW_MS = 100
const KEPT = 50
const SQL_CHARS = 2_000
const LOGGED_STATEMENTS_MAX = 10

/** Keeps the latest slow statements for the console, and logs those that reach the operator's threshold. */
export class SlowStatements {
  readonly #kept: SlowSqlStatement[] = []
  readonly #logger: Logger | undefined
  readonly #loggedFromMs: number

  constructor(logger?: Logger, loggedFromMs = 0) {
    this.#logger = logger
    this.#loggedFromMs = loggedFromMs > 0 ? loggedFromMs : Infinity
  }

  note(
    kind: SlowSqlStatement['kind'],
    request: { readonly namespace: string; readonly statements: readonly SqlStatement[] },
    tookMs: number,
  ): void {
    const { namespace, statements } = request
    if (tookMs >= this.#loggedFromMs) {
      // Mask each by itself, or one unclosed quote would turn the next statement's strings into words.
      const masked = statements
        .slice(0, LOGGED_STATEMENTS_MAX)
        .map(({ sql }) => withoutValues(sql.slice(0, SQL_CHARS)))
      const sql = masked.join('; ').slice(0, SQL_CHARS)
      this.#logger?.warn(
        { kind, namespace, ms: Math.round(tookMs), statements: statements.length, sql },
        'slow statement',
      )
    }
    if (tookMs < SLOW_MS) return
    this.#kept.unshift({ kind, namespace, sql: textOf(statements), tookMs, timeMs: Date.now() })
    if (this.#kept.length > KEPT) this.#kept.pop()
  }

  get all(): readonly SlowSqlStatement[] {
    return [...this.#kept]
  }
}

/** Returns the SQL to display. Parameters are omitted, because they may be secret. */
export function textOf(statements: readonly SqlStatement[]): string {
  const [first] = statements
  const more = statements.length > 1 ? `\n-- and ${statements.length - 1} more` : ''
  return (first?.sql.slice(0, SQL_CHARS) ?? '') + more
}
