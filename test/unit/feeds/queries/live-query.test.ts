/** A result belongs to an index. Subscribers continue from there, so it must not promise more than the query has seen. */
import { expect, onTestFinished, test } from 'vitest'
import { LiveFeed, LiveQuery, type LiveQueryComponents } from '../../../../src/feeds/queries/live-query.ts'

type Answer = Awaited<ReturnType<LiveQueryComponents['sql']['queryAt']>>

/** A query whose runs the test finishes, with one row: the index of the last entry that has changed a database. */
function followedQuery() {
  const state = { applied: 5 }
  const runs: PromiseWithResolvers<Answer>[] = []
  const queryAt = () => {
    const run = Promise.withResolvers<Answer>()
    runs.push(run)
    return run.promise
  }
  const feed = { read: () => new Promise(() => {}), close: async () => {} }
  const query = new LiveQuery(
    { sql: { queryAt }, applied: () => state.applied, onEnded: () => {} },
    {
      namespace: 'n',
      applied: () => state.applied,
      sql: { queryAt: async () => ({ results: Array(2).fill({ kind: 'rows', values: [] }) }) },
      statement: { sql: 'SELECT x FROM t', positional: [], named: {} },
      changes: async () => feed as never,
    },
  )
  onTestFinished(() => query.stop())
  const rows = (values: number[][]) => ({ kind: 'rows' as const, columns: ['x'], types: [], values, time: 0 })
  const finish = async (run: number, index: number) => {
    await expect.poll(() => runs.length).toBe(run)
    runs[run - 1]?.resolve({ index, results: [rows([[index]]), rows([]), rows([])] })
  }
  return { state, query, runs, finish }
}

test('live query - entries that are applied while it runs are not part of its result', async () => {
  const { state, query, runs, finish } = followedQuery()
  await expect.poll(() => runs.length).toBe(1)
  state.applied = 8
  await finish(1, 3)
  await query.started
  expect(query.result.index).toBe(5)
  const reached = query.reach(8)
  await finish(2, 7)
  await reached
  expect(query.result).toMatchObject({ index: 8, rows: [{ x: 7 }] })
})

test('live query - a follower that has lost the right gets no more rows', async () => {
  const { query, finish } = followedQuery()
  await finish(1, 5)
  await query.started
  const caller = { isAllowed: true }
  const check = (): void => {
    if (!caller.isAllowed) throw new Error('the right was taken away')
  }
  const feed = new LiveFeed(query, { has: 'nothing', log: 'l', check })
  expect(await feed.read()).toMatchObject([{ type: 'state', items: [{ x: 5 }] }, { type: 'live' }])
  const next = feed.read()
  caller.isAllowed = false
  const reached = query.reach(9)
  await finish(2, 9)
  await expect(next).rejects.toThrow('the right was taken away')
  await reached
})
