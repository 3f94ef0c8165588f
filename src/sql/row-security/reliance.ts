/**
 * Whether a caller that chooses the time or the random values of its statements, as sync clients do, could mislead a
 * rule, a view, a trigger, or the default of an unreadable table. Examples are a rule with `expires > unixepoch()`, and a
 * secret that a trigger generates. This must never miss a case, so any use of a name counts.
 */
import { foldCase, namesIn, wordsOf } from '../portable/index.ts'
import { claimsReached } from './changed-claims.ts'

const TIME = ['date', 'time', 'datetime', 'julianday', 'unixepoch', 'strftime', 'timediff']
const CURRENT = ['current_date', 'current_time', 'current_timestamp']
const RANDOM = ['random', 'randomblob']

export interface Reliance {
  readonly time: boolean
  readonly random: boolean
  /** The claims that these statements can depend on, see `claimsReached`. */
  readonly claimsOf?: (texts: readonly string[]) => ReadonlySet<string | undefined>
  /** Only statements that name one of these tables or views can reach the random values. Undefined: all can. */
  readonly randomIn?: ReadonlySet<string> | undefined
}

type Rules = readonly { readonly table: string; readonly action: string; readonly allow: string }[]

/** `schema`: see `RuleSet`. */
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
    claimsOf: (texts: readonly string[]) => claimsReached(texts, objects),
  }
  if (random.some(({ type }) => type === 'rule' || type === 'view')) return reliance
  const triggers = objects.filter(({ type }) => type === 'trigger')
  const randomIn = new Set(random.map(({ table }) => table))
  // Also visits names added during the loop.
  for (const name of randomIn) {
    for (const { table, names } of triggers) if (names.has(name)) randomIn.add(table)
    // The action of a foreign key fires the child's triggers, or sets its default.
    const words = objects.flatMap(({ table, sql }) => (table === name ? wordsOf(sql) : []))
    const after = (keyword: string) => words.filter((_, i) => words[i - 1]?.word === keyword)
    if (triggers.some(({ table }) => table === name) || after('set').some(({ word }) => word === 'default'))
      for (const parent of after('references')) randomIn.add(parent.name)
  }
  return { ...reliance, randomIn }
}
