/** Following rows and queries on real nodes in one process. */
import { expect, test } from 'vitest'
import type { FeedEvent, LiveChange, RowChange, RowValues, TableRow } from '../../src/api/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

const databaseAt = (cluster: TestCluster, position: number) =>
  (cluster.nodes[position] as TestCluster['nodes'][number]).node.database

async function until<E extends FeedEvent<unknown, unknown>>(
  feed: { read(): Promise<readonly E[]> },
  isLast: (event: E) => boolean,
): Promise<E[]> {
  const events: E[] = []
  for (;;) {
    const more = await feed.read()
    if (more.length === 0) throw new Error('the feed has ended')
    events.push(...more)
    if (more.some(isLast)) return events
  }
}

const changesIn = <Change>(events: readonly FeedEvent<unknown, Change>[]): Change[] =>
  events.flatMap((event) => (event.type === 'changes' ? event.changes : []))

function replay(rows: RowValues[], changes: readonly LiveChange[]): void {
  for (const change of changes) {
    if (change.kind === 'add') rows.splice(change.at, 0, change.row)
    else if (change.kind === 'change') rows[change.at] = change.row
    else if (change.kind === 'remove') rows.splice(change.at, 1)
  }
}

test('rows - followers on any node hear of every transaction, even after the leader has gone', {
  tags: 'ci',
}, async () => {
  await using cluster = await startCluster()
  const leader = await cluster.leader()
  const [here, there] = [0, 1, 2].filter((position) => position !== leader) as [number, number]
  const write = databaseAt(cluster, here)
  await write.execute([
    'CREATE TABLE t (id INTEGER PRIMARY KEY, n, s)',
    "INSERT INTO t VALUES (1, 1, 'a'), (2, 5, 'b')",
  ])
  await write.execute(['CREATE TABLE other (x)'])

  const where = [{ column: 'N', is: '<', value: 5 }] as const
  await using feed = await databaseAt(cluster, there).changes({ tables: ['T'], where }, { state: true })
  const first = await until(feed, ({ type }) => type === 'live')
  expect(first).toMatchObject([
    { type: 'state', items: [{ table: 't', rowId: 1, values: { id: 1, n: 1, s: 'a' } }], isLast: true },
    { type: 'live' },
  ])
  await write.execute(['INSERT INTO other VALUES (1)'])
  await write.execute(
    ["INSERT INTO t VALUES (3, 9, 'c')", 'UPDATE t SET n = n + 1', 'UPDATE t SET n = 4 WHERE id = 2'],
    {
      transaction: true,
    },
  )
  const events = await until(feed, ({ type }) => type === 'changes')
  expect(changesIn(events)).toMatchObject([
    { kind: 'update', rowId: 1, before: { n: 1 }, after: { n: 2 } },
    { kind: 'enter', rowId: 2, before: { n: 6 }, after: { n: 4 } },
  ])
  await write.execute(['UPDATE t SET n = 7 WHERE id = 2'])
  const left = await until(feed, ({ type }) => type === 'changes')
  expect(changesIn(left)).toMatchObject([{ kind: 'leave', rowId: 2 }])
  await write.execute(['ALTER TABLE t ADD COLUMN z', 'DROP TABLE other'])
  const altered = await until(feed, ({ type }) => type === 'changes')
  expect(changesIn(altered)).toMatchObject([{ kind: 'schema', sql: 'ALTER TABLE t ADD COLUMN z' }])

  // A cursor works on every node.
  const cursor = events.at(-1)?.cursor as string
  cluster.isolate(leader)
  await using again = await databaseAt(cluster, here).changes(
    { tables: ['t'] },
    { from: cursor, timeoutMs: 20_000 },
  )
  await databaseAt(cluster, there).execute(['DELETE FROM t WHERE id = 1'], { timeoutMs: 20_000 })
  const isDeletion = (event: FeedEvent<TableRow, RowChange>) =>
    event.type === 'changes' && event.changes.some(({ kind }) => kind === 'delete')
  const later = await until(again, isDeletion)
  expect(changesIn(later).map(({ kind }) => kind)).toEqual(['update', 'schema', 'delete'])
  expect(changesIn(await until(feed, isDeletion)).map(({ kind }) => kind)).toEqual(['delete'])
})

test('rows - a followed query has the rows that running it again would give', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const database = databaseAt(cluster, 0)
  await database.execute([
    'CREATE TABLE t (id INTEGER PRIMARY KEY, n)',
    'CREATE TABLE u (x)',
    'CREATE VIEW v AS SELECT * FROM t',
  ])
  const sql = 'SELECT t.n, count(*) AS n FROM v AS t GROUP BY t.n ORDER BY t.n DESC'
  await using feed = await database.live(sql)
  const rows: RowValues[] = []
  expect(await until(feed, ({ type }) => type === 'live')).toMatchObject([
    { type: 'state', items: [] },
    { type: 'live' },
  ])
  for (let i = 0; i < 30; i++) {
    await database.execute([`INSERT INTO u VALUES (${i})`])
    const { raftIndex = 0 } = await database.execute([
      i % 5 === 4 ? `DELETE FROM t WHERE n = ${i % 3}` : `INSERT INTO t (n) VALUES (${i % 7})`,
    ])
    const events = await until(feed, ({ cursor }) => Number.parseInt(cursor, 10) >= raftIndex)
    replay(rows, changesIn(events))
    const { results } = await database.query([sql])
    const expected =
      results[0]?.kind === 'rows' ? results[0].values.map(([n, count]) => ({ n, 'n:1': count })) : []
    expect(rows).toEqual(expected)
  }
  // Its tables have not changed since, so its rows are not sent again.
  const { raftIndex } = await database.execute(['INSERT INTO u VALUES (1)'])
  await using resumed = await database.live(sql, { from: `${raftIndex}` })
  expect(await resumed.read()).toMatchObject([{ type: 'live' }])
  await using anew = await database.live(sql, { from: '1' })
  expect(await anew.read()).toMatchObject([{ type: 'reset' }, { type: 'state' }, { type: 'live' }])
  await expect(database.live('SELECT nothing')).rejects.toMatchObject({ code: 'FEED_QUERY_FAILED' })
  await expect(database.live('DELETE FROM t')).rejects.toMatchObject({ code: 'FEED_QUERY_FAILED' })
  await expect(database.changes({ tables: [] })).rejects.toMatchObject({ code: 'FEED_FILTER_INVALID' })
  await database.execute(['DROP VIEW v'])
  await expect(until(feed, () => false)).rejects.toMatchObject({ code: 'FEED_QUERY_FAILED' })
})
