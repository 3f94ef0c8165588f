/**
 * Finds out whether an offline write could mean something else under the caller's present claims. This goes by the texts
 * that name a claim: whether a rule really evaluates it depends on hidden rows, which a rejection would then reveal.
 */
import { type RowCaller, wordsOf } from '../portable/index.ts'

/** A claim's name, and its value as JSON. */
export type ClaimEntry = readonly string[]

export function claimEntries({ claims = {} }: RowCaller): readonly ClaimEntry[] {
  return Object.entries(claims).map(([name, value]) => [name, JSON.stringify(value)])
}

/** Undefined stands for a name that is computed, and so for any claim. */
export function claimsNamedIn(texts: readonly string[]): ReadonlySet<string | undefined> {
  const names = new Set<string | undefined>()
  for (const sql of texts.filter((text) => /claim/i.test(text))) {
    const words = wordsOf(sql)
    for (const [i, { name }] of words.entries()) {
      if (name !== 'claim' || words[i + 1]?.symbol !== '(') continue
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
