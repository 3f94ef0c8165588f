/**
 * Two databases that differ only in hidden rows give a restricted caller the same results, counts, errors and feed events,
 * and none of her statements changes a row that the rules protect.
 *
 * NONINTERFERENCE_SECONDS=1800 runs for that long. NONINTERFERENCE_SEED sets the first seed.
 */
import { expect, test } from 'vitest'
import { type Finding, runSeed } from './noninterference/run.ts'
import { searchBoth } from './noninterference/vectors.ts'

const SECONDS = Number(process.env.NONINTERFERENCE_SECONDS ?? 0)
/** Each takes about a second. */
const SEEDS = 10
const FIRST = Number(process.env.NONINTERFERENCE_SEED ?? 1)

/** The statements must keep reaching these, or the test would pass without testing much. */
const REACHED = [
  ...['reads', 'writes', 'changes', 'denials', 'errors', 'feed events'],
  ...['USING COVERING INDEX', 'AUTOMATIC', 'BLOOM FILTER', 'MULTI-INDEX OR', 'LEFT-JOIN', 'RIGHT-JOIN'],
  ...['MATERIALIZE', 'CO-ROUTINE', 'CORRELATED', 'LIST SUBQUERY', 'FOR DISTINCT', 'USING PRIMARY KEY'],
]

function report({ seed, problem, sql, scripts }: Finding): string {
  const listed = scripts.map((script, i) => `-- database ${i + 1}\n${script.join(';\n')};`)
  return `seed ${seed}: ${sql}\n${problem}\n\n${listed.join('\n\n')}`
}

test('noninterference - hidden rows affect nothing that a restricted caller observes, and stay unchanged', {
  tags: 'ci',
  timeout: (SECONDS + 600) * 1_000,
}, async () => {
  const counts = new Map(REACHED.map((what) => [what, 0]))
  const count = (text) => {
    for (const [what, times] of counts) if (text.includes(what)) counts.set(what, times + 1)
  }
  const endMs = performance.now() + SECONDS * 1_000
  let seed = FIRST
  for (; SECONDS > 0 ? performance.now() < endMs : seed < FIRST + SEEDS; seed++) {
    const finding = await runSeed(seed, { count })
    if (finding !== undefined) expect.fail(report(finding))
  }
  if (SECONDS > 0) console.log(`seeds ${FIRST} to ${seed - 1}`, counts)
  expect(REACHED.filter((what) => counts.get(what) === 0)).toEqual([])
})

test('noninterference - an automatic index computes no generated column of a hidden row', {
  tags: 'ci',
}, async () => {
  expect((await runSeed(29))?.problem).toBeUndefined()
})

test('noninterference - vector_top_k gives the results and errors of a table with only the visible rows', {
  tags: 'ci',
}, () => {
  for (let seed = FIRST; seed < FIRST + 20; seed++) {
    const { restricted, expected } = searchBoth(seed)
    expect(restricted, `seed ${seed}`).toEqual(expected)
    expect(expected.filter(([, result]) => Array.isArray(result)).length).toBeGreaterThan(10)
  }
})

// Entries of feature level 4 still replay with its flaws. A change of the generators needs new seeds here.
test.each([
  ['a row that satisfies its own rule', 25, /forbidden row of members/],
  ['a REPLACE that removes a hidden row', 36, /hidden row of pages/],
  ['an error that depends on a hidden row', 22, /results differ.*malformed JSON/s],
  ['a conflict clause that reaches into a trigger', 3, /bought without paying/],
])('noninterference - at feature level 4, finds %s', { tags: 'ci' }, async (_, seed, problem) => {
  expect((await runSeed(seed, { level: 4 }))?.problem).toMatch(problem)
})
