import { expect, test } from 'vitest'
import { Lineage } from '../../../../src/sql/drafts/lineage.ts'

/** `events` has the ids of applied writes, and `+` or `-` for the leader's responses. */
function after(events: string) {
  const lineage = new Lineage()
  for (const id of 'abc') lineage.add(id)
  for (const event of events) /\w/.test(event) ? lineage.applied(event) : lineage.settled(event === '+')
  return [0, 1, 2, 3].map((count) => lineage.holds(count))
}

test.for([
  ['nothing', '', [true, undefined, undefined, undefined]],
  ['only responses', '++', [true, undefined, undefined, undefined]],
  ['only entries', 'ab', [true, undefined, undefined, undefined]],
  ['both, in either order', 'a++b', [true, true, true, undefined]],
  ['retries', 'ababc+++', [true, true, true, true]],
  ['another order', 'a+cb++', [true, true, false, false]],
  ['another write', 'a+xbc++', [true, true, false, false]],
  ['another write, and a late response', 'ax+', [true, true, false, false]],
  ['a failure', 'abc+-+', [true, true, false, false]],
])('lineage - after %s', ([, events, expected]) => {
  expect(after(events)).toEqual(expected)
})
