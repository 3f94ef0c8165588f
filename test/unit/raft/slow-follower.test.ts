import { expect, test } from 'vitest'
import { acknowledge, type Bench, bytes, command, leaderOfThree, memberOfThree } from './driver-bench.ts'

function heartbeats(bench: Bench, count: number, ...responding: string[]) {
  for (let i = 0; i < count; i++) {
    bench.tick(5)
    for (const from of responding)
      bench.receive({ type: 'heartbeat-response', from, to: 'a', term: 2, round: 0 })
  }
}

/** Entries 3 to 5, of 100 KB each, are committed without b. */
function write(bench: Bench) {
  for (let i = 0; i < 3; i++) bench.propose(bytes(100_000))
  bench.finishAll()
  acknowledge(bench, 'c', 5)
  bench.finishAll()
}

test.each([
  ['slow is sent once', 5, [3, 4, 5]],
  ['lost is sent again', 2, [3, 4, 5, 3, 4, 5]],
])('slow follower - a large probe that is %s', (_, position, expected) => {
  const bench = leaderOfThree()
  acknowledge(bench, 'b', 2)
  bench.driver.connectionLost('b')
  bench.sent.length = 0
  write(bench)
  heartbeats(bench, 40, 'b', 'c')
  const appends = () => bench.sent.filter((one) => one.type === 'append').filter(({ to }) => to === 'b')
  expect(appends().at(-1)?.entries.length).toBe(0)
  expect(appends().at(-1)?.prevIndex).toBe(2)
  acknowledge(bench, 'b', position)
  // The late responses to the empty appends.
  for (let i = 0; i < 39; i++) acknowledge(bench, 'b', 2)
  expect(appends().flatMap(({ entries }) => entries.map(({ index }) => index))).toEqual(expected)
})

test('slow follower - asks for a dropped batch only once its backlog has room', () => {
  const bench = memberOfThree({ unappliedBytesMax: 1_000, applyEntriesMax: 1 })
  const header = { type: 'append', from: 'b', to: 'a', term: 1, prevTerm: 1, commit: 3 } as const
  const append = (prevIndex: number, ...indexes: number[]) =>
    bench.receive({ ...header, prevIndex, entries: indexes.map((at) => command(at, 1, bytes(100_000))) })
  append(1, 2, 3)
  bench.finishWrite()
  bench.sent.length = 0
  append(3, 4)
  append(4)
  append(3)
  expect(bench.sent).toEqual([])
  bench.finishAll()
  append(4)
  expect(bench.sent).toMatchObject([{ type: 'append-response', reject: true, hintIndex: 3 }])
})

test.each([
  ['beyond the trailing entries', { trailingEntries: 1 }, ['b'], true],
  ['beyond the trailing bytes', { trailingBytes: 150_000 }, ['b'], true],
  ['within both', {}, ['b'], false],
  ['down since the election', { trailingEntries: 1 }, [], false],
])('slow follower - whether one that is %s depends on this leader', (_, settings, responding, expected) => {
  const bench = leaderOfThree(settings)
  write(bench)
  heartbeats(bench, 1, 'c', ...responding)
  bench.takeSnapshot()
  bench.finishStateSnapshot()
  bench.finishSave()
  bench.finishCompaction()
  // On a full link, heartbeats are seconds late.
  heartbeats(bench, 50, 'c')
  expect(bench.driver.servesCatchUp).toBe(expected)
  heartbeats(bench, 600, 'c')
  expect([bench.driver.role, bench.driver.servesCatchUp]).toEqual(['leader', false])
})
