/** Subscribers of a query come and go at any time, for example when a page is loaded again. */
import { expect, test } from 'vitest'
import { cursorOf } from '../../../../src/feeds/core/cursor.ts'
import { LiveQueries } from '../../../../src/feeds/queries/live-queries.ts'
import type { RowHistoryPage, SqlResult } from '../../../../src/sql/index.ts'

type Events = readonly unknown[]

const LOG = '0123abcd'

/** A database with one value. The test answers searches of its history. */
function database() {
  const state = { applied: 5, value: 1, feeds: 0 }
  const searches: PromiseWithResolvers<RowHistoryPage>[] = []
  let tell = (_: Events): void => {}
  const rows = (...values: number[][]): SqlResult => ({
    kind: 'rows',
    columns: ['x'],
    types: [],
    values,
    time: 0,
  })
  const queries = new LiveQueries({
    sql: {
      queryAt: async () => ({ index: state.applied, results: [rows([state.value]), rows(), rows()] }),
      rowHistory: () => {
        const search = Promise.withResolvers<RowHistoryPage>()
        searches.push(search)
        return search.promise
      },
    },
    log: LOG,
    applied: () => state.applied,
  })
  const changes = async () => {
    state.feeds++
    const read = () => new Promise<Events>((resolve) => (tell = resolve))
    const close = async () => {
      state.feeds--
      tell([])
    }
    return { read, close } as never
  }
  const follow = (from?: number) =>
    queries.subscribe({
      ...{ namespace: 'n', statement: 'SELECT x FROM t', since: state.applied, changes },
      from: from === undefined ? undefined : cursorOf(from, { log: LOG }),
      ...{ check: () => {} },
      applied: () => state.applied,
      sql: { queryAt: async () => ({ results: Array(2).fill({ kind: 'rows', values: [] }) }) },
    })
  const write = (value: number): void => {
    state.value = value
    state.applied++
    tell([{ type: 'changes', cursor: cursorOf(state.applied, { log: LOG }), timeMs: 0, changes: [] }])
  }
  return { state, searches, follow, write }
}

test('live queries - a follower that comes while the last one leaves gets all later changes', async () => {
  const { searches, follow, write } = database()
  const old = await follow()
  const coming = follow(3)
  await expect.poll(() => searches.length).toBe(1)
  await old.close()
  searches[0]?.resolve({ completeSince: 0, entries: [], hasMore: false })
  const next = await coming
  expect(await next.read()).toMatchObject([{ type: 'live' }])
  const events: unknown[] = []
  void next.read().then((more) => events.push(...more))
  write(2)
  await expect.poll(() => events).toMatchObject([{ changes: [{ kind: 'change', row: { x: 2 } }] }])
})

test('live queries - one who has missed changes that are gone gets all rows again', async () => {
  const { searches, follow } = database()
  const coming = follow(3)
  await expect.poll(() => searches.length).toBe(1)
  searches[0]?.resolve({ completeSince: 4, entries: [], hasMore: false })
  expect(await (await coming).read()).toMatchObject([{ type: 'reset' }, { type: 'state' }, { type: 'live' }])
})

test('live queries - a query ends if its only follower cannot begin', async () => {
  const { state, searches, follow } = database()
  const coming = follow(3)
  await expect.poll(() => searches.length).toBe(1)
  expect(state.feeds).toBe(1)
  searches[0]?.reject(new Error('the history cannot be read'))
  await expect(coming).rejects.toThrow('the history cannot be read')
  expect(state.feeds).toBe(0)
})
