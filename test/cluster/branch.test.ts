/** Copies of databases, which share what neither has changed. */
import { expect, test } from 'vitest'
import type { DebrosNode } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

async function valuesIn(node: DebrosNode, namespace: string): Promise<unknown> {
  const { results } = await node.database.query(['SELECT v FROM t ORDER BY v'], {
    namespace,
    level: 'strong',
  })
  return results[0]?.kind === 'rows' ? results[0].values.flat() : results[0]
}

test('a branch - has what its original had, and neither sees what changes in the other', {
  tags: 'ci',
}, async () => {
  const directory = temporaryDirectory()
  await using cluster = await startCluster({ nodes: 3, http: true, directory })
  const [{ node }, { node: other }] = cluster.nodes as [{ node: DebrosNode }, { node: DebrosNode }]
  const api = ['--api', other.apiUrl ?? expect.unreachable()]
  const execute = (namespace: string, ...sql: string[]) => node.database.execute(sql, { namespace })
  await execute('shop', 'CREATE TABLE t (v)', 'INSERT INTO t VALUES (1), (2)')

  const made = await debros(['branch', 'shop', 'shop-test', ...api])
  expect(made).toMatchObject({ code: 0, out: 'shop-test is now a copy of shop', error: '' })
  await execute('shop-test', 'UPDATE t SET v = v + 10')
  await execute('shop', 'INSERT INTO t VALUES (3)')
  expect([await valuesIn(node, 'shop'), await valuesIn(node, 'shop-test')]).toEqual([
    [1, 2, 3],
    [11, 12],
  ])

  const refused = await debros(['branch', 'shop', 'shop-test', ...api])
  expect([refused.code, refused.error]).toEqual([
    1,
    expect.stringContaining('shop-test already has a database'),
  ])
  const missing = await debros(['branch', 'shpo', 'new', ...api])
  expect([missing.code, missing.error]).toEqual([
    1,
    'debros: namespace shpo has no database; nothing was copied',
  ])
  expect(await debros(['branch', '--replace', 'shop', 'shop-test', ...api])).toMatchObject({ code: 0 })
  expect(await valuesIn(node, 'shop-test')).toEqual([1, 2, 3])

  // It is still the same when the nodes start from their snapshots.
  await node.cluster.snapshot({})
  await execute('shop', 'DELETE FROM t')
  await cluster.kill(0)
  await cluster.restart(0)
  await cluster.converged()
  const restarted = cluster.nodes[0]?.node ?? expect.unreachable()
  expect([await valuesIn(restarted, 'shop'), await valuesIn(restarted, 'shop-test')]).toEqual([[], [1, 2, 3]])
})
