import type { SlowSqlStatement, SqlStatement } from './types.ts'

/** A statement that takes at least this long counts as slow. */
const SLOW_MS = 100
const KEPT = 50
const SQL_CHARS = 2_000

/** The latest slow statements. */
export class SlowStatements {
  readonly #kept: SlowSqlStatement[] = []

  note(
    kind: SlowSqlStatement['kind'],
    request: { readonly namespace: string; readonly statements: readonly SqlStatement[] },
    tookMs: number,
  ): void {
    if (tookMs < SLOW_MS) return
    const { namespace, statements } = request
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
