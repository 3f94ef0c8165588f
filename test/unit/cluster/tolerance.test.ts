import { expect, test } from 'vitest'
import { toleranceOf } from '../../../src/cluster/doctor/index.ts'

const IDS = ['a', 'b', 'c', 'd', 'e']
const PAIRS = IDS.flatMap((one, i) => IDS.slice(i + 1).map((other) => one + other))
const subsets = (all) => all.reduce((sets, one) => sets.flatMap((set) => [set, [...set, one]]), [[]])

test('tolerance - equals that found by trying all failures, for all links among five voters', () => {
  for (const links of subsets(PAIRS)) {
    const linked = (one, other) => one === other || links.includes([one, other].sort().join(''))
    const quorums = subsets(IDS).filter(
      (set) => set.length === 3 && set.every((a) => set.every((b) => linked(a, b))),
    )
    const survives = (failed) => quorums.some((set) => set.every((id) => !failed.includes(id)))
    const fatal = Math.min(...subsets(IDS).flatMap((failed) => (survives(failed) ? [] : failed.length)))
    const members = IDS.map((id) => ({
      id,
      voter: true,
      reachable: true,
      connected: IDS.filter((one) => linked(id, one)),
    }))
    expect(toleranceOf(members), links.join()).toMatchObject({
      canFail: Math.max(0, fatal - 1),
      canStop: IDS.filter((id) => survives([id])),
    })
  }
})
