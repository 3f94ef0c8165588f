/** A copy of a database that is only updated from changes, while leaders are cut off. */
import { expect, test } from 'vitest'
import type { FeedEvent } from '../../src/api/index.ts'
import { compileSqlite } from '../../src/sql/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { responseOf } from '../cluster/for-servers.ts'
import { Mirror } from '../property/mirror.ts'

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

/** Returns the index of its entry, or undefined if the outcome is unknown. */
async function writeAnywhere(cluster: TestCluster, sql: string, first: number): Promise<number | undefined> {
  for (let i = first; ; i++) {
    try {
      const { raftIndex, results } = await responseOf(databaseAt(cluster, i % 3).execute([sql]))
      expect(results[0]?.kind).toBe('write')
      return raftIndex
    } catch (error) {
      const { outcome } = error as { outcome?: string }
      if (outcome === undefined) throw error
      if (outcome === 'unknown') return undefined
    }
  }
}

test('rows - a copy fed only by changes stays equal while leaders are cut off', {
  timeout: 300_000,
}, async () => {
  await using cluster = await startCluster()
  const mirror = new Mirror(compileSqlite())
  await using feed = await databaseAt(cluster, 0).changes({}, { state: true })
  await until(feed, ({ type }) => type === 'live')
  let last = 0
  for (let i = 0; i < 90; i++) {
    const leader = await cluster.leader()
    if (i % 30 === 29) cluster.isolate(leader)
    if (i % 30 === 9) cluster.heal()
    const sql =
      i % 15 === 0
        ? `CREATE TABLE t${i} AS SELECT ${i} AS x, 'a' AS y`
        : [
            `INSERT INTO t0 VALUES (${i}, 'b')`,
            `UPDATE t0 SET x = x + 1 WHERE x % 3 = ${i % 3}`,
            'DELETE FROM t0 WHERE x % 7 = 0',
          ][i % 3]
    last = (await writeAnywhere(cluster, sql as string, i)) ?? last
  }
  cluster.heal()
  last = (await writeAnywhere(cluster, 'INSERT INTO t0 VALUES (100, 0)', 0)) ?? last
  for (const event of await until(feed, ({ cursor }) => Number.parseInt(cursor, 10) >= last)) {
    expect(event.type).not.toBe('reset')
    if (event.type === 'changes') mirror.apply(event.changes)
  }
  for (const table of ['t0', 't15', 't75']) {
    const sql = `SELECT rowid, * FROM ${table} ORDER BY rowid`
    const { results } = await databaseAt(cluster, 1).query([sql], {
      level: 'linearizable',
      timeoutMs: 30_000,
    })
    expect(results[0]?.kind === 'rows' && results[0].values).toEqual(mirror.rows(sql))
  }
})
