/** Names the rule behind a denial. The messages are those of packaging/sqlite/row-security.c, and are replicated, so they are stable. */

const DENIALS: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^the rules of (.*) do not allow this row$/s, ['insert']],
  [/^the rules of (.*) do not allow this change$/s, ['update']],
  [/^the rules of (.*) hide or protect a row with the same key$/s, ['read', 'update', 'delete']],
  [/^the rules of (.*) hide the row that RETURNING would show$/s, ['read']],
]

export interface Denial {
  readonly table: string
  /** The candidate actions: for one of them, the rule denied access or is missing. */
  readonly actions: readonly string[]
}

/** Parses a denial message. Call this only for errors with the reason `denied`, because a trigger can raise any message. */
export function denialOf(message: string): Denial | undefined {
  const [, action, table = ''] = /^no rule allows callers to (\w+) rows of (.*)$/s.exec(message) ?? []
  if (action !== undefined) return { table, actions: [action] }
  for (const [pattern, actions] of DENIALS) {
    const [, table] = pattern.exec(message) ?? []
    if (table !== undefined) return { table, actions }
  }
  return undefined
}
