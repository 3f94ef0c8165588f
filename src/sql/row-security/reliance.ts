/**
 * Detects whether the time or random values are used by a rule, a view, a trigger, or a column default of a table that
 * callers cannot read. A sync client chooses the time and random seed of its statements, so it could bypass a rule such
 * as `expires > unixepoch()`, or predict a secret that a trigger generates. The check must never miss a case, so any
 * mention of such a function's name counts.
 */
import { foldCase, namesIn, wordsOf } from '../portable/index.ts'
import { type ClaimUse, claimsReached } from './changed-claims.ts'

const TIME = ['date', 'time', 'datetime', 'julianday', 'unixepoch', 'strftime', 'timediff']
const CURRENT = ['current_date', 'current_time', 'current_timestamp']
const RANDOM = ['random', 'randomblob']

export interface Reliance {
  readonly time: boolean
  readonly random: boolean
  /** The claims that these statements can depend on, see `claimsReached`. */
  readonly claimsOf?: (texts: readonly string[], use: ClaimUse) => ReadonlySet<string | undefined>
  /**
   * The tables and views whose use can lead to random values being generated. Undefined means that any statement can
   * lead to that.
   */
  readonly randomIn?: ReadonlySet<string> | undefined
}

type Rules = readonly { readonly table: string; readonly action: string; readonly allow: string }[]

/**
 * Finds what the rules and schema rely on, such as the time or random values. `schema` has the format of
 * `RuleSet.schema`.
 */
export function relianceOf(rules: Rules, schema: readonly (readonly string[])[]): Reliance {
  const readable = new Set(rules.flatMap(({ table, action }) => (action === 'read' ? foldCase(table) : [])))
  const objects = [...schema, ...rules.map(({ allow, table }) => ['rule', '', allow, table])].map(
    ([type, name = '', sql = '', table = '']) => {
      const isHidden = type !== 'table' || !readable.has(foldCase(name))
      return { type, sql, isHidden, table: table.toLowerCase(), names: namesIn(sql) }
    },
  )
  const using = (functions: string[]) =>
    objects.filter(({ isHidden, names }) => isHidden && functions.some((one) => names.has(one)))
  const random = using(RANDOM)
  const reliance = {
    time: using([...TIME, ...CURRENT]).length > 0,
    random: random.length > 0,
    claimsOf: (texts: readonly string[], use: ClaimUse) => claimsReached(texts, objects, use),
  }
  if (random.some(({ type }) => type === 'rule' || type === 'view')) return reliance
  const triggers = objects.filter(({ type }) => type === 'trigger')
  const randomIn = new Set(random.map(({ table }) => table))
  // Computes the transitive closure: the loop also visits names that it adds to the set.
  for (const name of randomIn) {
    for (const { table, names } of triggers) if (names.has(name)) randomIn.add(table)
    // Include parent tables too: a foreign key action can fire the child table's triggers or evaluate its column
    // default.
    const words = objects.flatMap(({ table, sql }) => (table === name ? wordsOf(sql) : []))
    const after = (keyword: string) => words.filter((_, i) => words[i - 1]?.word === keyword)
    if (triggers.some(({ table }) => table === name) || after('set').some(({ word }) => word === 'default'))
      for (const parent of after('references')) randomIn.add(parent.name)
  }
  return { ...reliance, randomIn }
}
