/** Each request has its own connection state, whichever node receives it and however it gets into the log. */
import { beforeAll, expect, test } from 'vitest'
import type { DebrosNode, ReadLevel } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { responseOf } from './for-servers.ts'

const ROWS = 'SELECT count(*) FROM t'

function nodesOf(cluster: TestCluster): DebrosNode[] {
  return cluster.nodes.map(({ node }) => node)
}

async function countAt(node: DebrosNode, level: ReadLevel = 'linearizable'): Promise<unknown> {
  const { results } = await node.database.query([ROWS], { level })
  return results[0]?.kind === 'rows' ? results[0].values[0]?.[0] : results[0]
}

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ http: true })
  return () => cluster.close()
})

test('sessions - through every node and every kind of request', async () => {
  const nodes = nodesOf(cluster)
  const [first] = nodes as [DebrosNode]
  await first.database.execute(['CREATE TABLE t (a)', 'INSERT INTO t VALUES (1), (2), (3)'])

  const undone = ['BEGIN', 'DELETE FROM t', 'ROLLBACK']
  for (const node of nodes) {
    const { results } = await responseOf(node.database.execute(undone))
    expect(results.map(({ kind }) => kind)).toEqual(['write', 'write', 'write'])
    await responseOf(node.database.request([...undone, ROWS]))
    const queued = await node.queuedWrites.enqueue(undone)
    await queued.written
    expect(await countAt(node)).toBe(3)
  }

  // Even in the same batch, a request sees no state of the previous one.
  const together = [['BEGIN', 'DELETE FROM t'], ['INSERT INTO t VALUES (4)'], ['CREATE TEMP TABLE x (y)']]
  const queued = await Promise.all(together.map((statements) => first.queuedWrites.enqueue(statements)))
  await Promise.all(queued.map(({ written }) => written))
  await cluster.converged()
  for (const node of nodes) expect(await countAt(node, 'none')).toBe(4)
})

test('sessions - a transaction that would need another request is an error, whoever receives its beginning', {
  tags: 'ci',
}, async () => {
  const unfinished = /still open at the end of the request/
  const levels: ReadLevel[] = ['none', 'weak', 'linearizable', 'strong', 'auto']
  for (const { database, apiUrl } of nodesOf(cluster)) {
    for (const begin of ['BEGIN', '/* now */ SAVEPOINT a']) {
      const answers = [
        database.execute([begin]),
        ...levels.flatMap((level) => [
          database.query([begin], { level }),
          database.request([begin], { level }),
        ]),
      ]
      for (const { results } of await Promise.all(answers.map(responseOf))) {
        expect(results).toMatchObject([{ kind: 'error', message: expect.stringMatching(unfinished) }])
      }
      for (const path of ['execute', 'query', 'request']) {
        const response = await fetch(`${apiUrl}/db/${path}`, {
          method: 'POST',
          body: JSON.stringify([begin]),
        })
        expect(await response.json()).toMatchObject({
          results: [{ error: expect.stringMatching(unfinished) }],
        })
      }
    }
  }
  const client = cluster.client().database()
  const failed = { code: 'SQL_FAILED', message: expect.stringMatching(unfinished) }
  await expect(client.query('BEGIN')).rejects.toMatchObject(failed)
  await expect(client.rows('BEGIN')[Symbol.asyncIterator]().next()).rejects.toMatchObject(failed)
  await expect(client.transaction(['BEGIN'])).rejects.toMatchObject({ code: 'SQL_FAILED' })
})

test('sessions - unsupported statements are refused before anything runs', async () => {
  await nodesOf(cluster)[0]?.database.execute(['DROP TABLE IF EXISTS t', 'CREATE TABLE t (a)'])
  for (const { database, queuedWrites } of nodesOf(cluster)) {
    await database.execute(['INSERT INTO t VALUES (1)'])
    const refused = { code: 'SQL_REFUSED', outcome: 'not-applied', retryable: false }
    const statements = ['DELETE FROM t', "ATTACH 'x' AS y"]
    await expect(database.execute(statements)).rejects.toMatchObject(refused)
    await expect(database.request(statements)).rejects.toMatchObject(refused)
    await expect(queuedWrites.enqueue(statements)).rejects.toMatchObject(refused)
  }
  expect(await countAt(nodesOf(cluster)[0] as DebrosNode)).toBe(3)
})

test('sessions - survive a restart, with the rules that they need', { tags: 'ci' }, async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const node = (): DebrosNode => nodesOf(cluster)[0] as DebrosNode
  await node().database.execute(['CREATE TABLE t (a)', 'INSERT INTO t VALUES (1)'])
  await node().database.execute(['BEGIN', 'DELETE FROM t', 'ROLLBACK'])
  await node().cluster.snapshot({ trailingEntries: 0 })
  await cluster.restart(0)
  await node().database.execute(['BEGIN', 'DELETE FROM t', 'ROLLBACK'])
  expect(await countAt(node())).toBe(1)
})
