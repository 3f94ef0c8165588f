/**
 * Detects whether an offline write could behave differently under the caller's current claims. Any mention of a claim
 * in the SQL counts. A more precise check would leak data, because whether a rule actually evaluates the claim depends
 * on hidden rows.
 */
import { namesIn, type RowCaller, wordsOf } from '../portable/index.ts'

/** A claim's name, and its value as JSON. */
export type ClaimEntry = readonly string[]

export function claimEntries({ claims = {} }: RowCaller): readonly ClaimEntry[] {
  return Object.entries(claims).map(([name, value]) => [name, JSON.stringify(value)])
}

/**
 * Which mentions of a claim count.
 * - `value` leaves out the rules of tables that are only written to: those decide which rows change, but not how;
 * - `order` also leaves out `json_each(claim(…))` in other rules, which tests for membership.
 */
export type ClaimUse = 'any' | 'value' | 'order'

/** A table, view, trigger or rule. */
interface Definition {
  readonly type: string | undefined
  readonly table: string
  readonly sql: string
  readonly names: ReadonlySet<string>
}

/**
 * The claims named in the statements, or in any view, rule, trigger or table that they can reach. The set contains
 * undefined if a claim's name is computed, and so could be any claim.
 */
export function claimsReached(
  texts: readonly string[],
  all: readonly Definition[],
  use: ClaimUse = 'any',
): ReadonlySet<string | undefined> {
  const byTable = Map.groupBy(all, ({ table }) => table)
  const children = all.filter(({ type, names }) => type === 'table' && names.has('references'))
  const tables = new Set(texts.flatMap((sql) => [...namesIn(sql)]))
  const reached = new Set(texts)
  const visit = (table: string, types: readonly unknown[]): void => {
    for (const { type, sql, names } of byTable.get(table) ?? []) {
      if (!types.includes(type)) continue
      reached.add(sql)
      if (type !== 'table') for (const name of names) tables.add(name)
    }
  }
  // The first loop also visits the tables that it adds to the set, so it follows nested views. The second loop iterates
  // over a copy, because rules apply to tables reached through views, but not to tables reached through other rules or
  // triggers.
  for (const table of tables) visit(table, ['view'])
  const isView = (table: string) => byTable.get(table)?.some(({ type }) => type === 'view')
  const read = use !== 'any' ? new Set([...reached].flatMap(tablesReadBy)) : tables
  for (const table of [...tables]) if (read.has(table) || isView(table)) visit(table, ['rule'])
  for (const table of tables) {
    visit(table, ['view', 'trigger', 'table'])
    for (const child of byTable.has(table) ? children : [])
      if (child.names.has(table)) tables.add(child.table)
  }
  const rules = use === 'order' ? all.filter(({ type }) => type === 'rule') : []
  return claimsNamedIn([...reached], new Set(rules.map(({ sql }) => sql)))
}

/** The names that may be tables that the SQL reads: all from a statement's first FROM or `IN table` on, except its target. */
function tablesReadBy(sql: string): readonly string[] {
  const words = wordsOf(sql)
  const token = (i: number): string => words[i]?.word || words[i]?.symbol || ''
  let isReading = false
  return words.flatMap(({ name }, i) => {
    const before = token(i - 1)
    const isFrom = before === 'from' && token(i - 2) !== 'delete' && token(i - 2) !== 'distinct'
    isReading = isFrom || (before === 'in' && token(i) !== '(') || (isReading && before !== ';')
    const isTarget = before === 'into' || before === 'update' || token(i - 2) === 'delete'
    return isReading && !isTarget && token(i + 1) !== '.' ? name : []
  })
}

function claimsNamedIn(
  texts: readonly string[],
  unordered: ReadonlySet<string>,
): ReadonlySet<string | undefined> {
  const names = new Set<string | undefined>()
  for (const sql of texts.filter((text) => /claim/i.test(text))) {
    const words = wordsOf(sql)
    for (const [i, { name }] of words.entries()) {
      if (name !== 'claim' || words[i + 1]?.symbol !== '(') continue
      if (unordered.has(sql) && words[i - 2]?.name === 'json_each') continue
      const [argument, close] = words.slice(i + 2, i + 4)
      const isLiteral = argument?.kind === 'string' && close?.symbol === ')'
      names.add(isLiteral ? sql.slice(argument.start + 1, argument.end - 1).replaceAll("''", "'") : undefined)
    }
  }
  return names
}

/** The names of the claims that were added, removed or changed. */
export function changedClaims(before: readonly ClaimEntry[], caller: RowCaller): readonly string[] {
  const byName = (entries: readonly ClaimEntry[]) =>
    new Map(entries.map(([name = '', value]) => [name, value]))
  const [then, now] = [byName(before), byName(claimEntries(caller))]
  return [...then.keys(), ...now.keys()].filter((name) => then.get(name) !== now.get(name))
}

/** The claims that the device knew, and that differ by more than the order of a list. */
export function replacedClaims(before: readonly ClaimEntry[], caller: RowCaller): ReadonlySet<string> {
  const now = new Map(claimEntries(caller).map(([name, value]) => [name, value]))
  const isSame = (old = '', value = ''): boolean =>
    old.length === value.length && sorted(old) === sorted(value)
  return new Set(before.flatMap(([name = '', old]) => (isSame(old, now.get(name)) ? [] : name)))
}

/** Sorts a list of plain values, which a claim holds as JSON text. Nested ones stay, because their depth is unbounded. */
function sorted(json: string): string {
  try {
    const text: unknown = JSON.parse(json)
    const list: unknown = typeof text === 'string' && JSON.parse(text)
    if (!Array.isArray(list) || list.some((item) => typeof item === 'object')) return json
    return list
      .map((item) => JSON.stringify(item))
      .sort()
      .join()
  } catch {
    return json
  }
}
