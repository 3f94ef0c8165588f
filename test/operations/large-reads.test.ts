/** Large results: those that the leader cannot forward are read on the node that was asked, and streams have no limit. */
import { expect, test } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'
import { debrosWith } from '../unit/cli/fake-io.ts'

const MANY = `WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT 250001) SELECT x, 'v' FROM r`

test('a follower answers large reads itself, and says so when it cannot', async () => {
  await using cluster = await startCluster()
  const follower = ((await cluster.leader()) + 1) % 3
  const { database } = cluster.nodes[follower]!.node
  const {
    results: [result],
  } = await database.query([MANY], { level: 'weak' })
  expect(result?.kind === 'rows' && result.values.length).toBe(250_001)
  await expect(database.query([MANY], { level: 'strong' })).rejects.toMatchObject({
    code: 'RPC_RESPONSE_TOO_LARGE',
  })
  await expect(database.query([`${MANY} LIMIT 250000`], { level: 'strong' })).resolves.toBeDefined()
})

test('rows have no limit, in a program with a node, in a client, and on the command line', {
  timeout: 120_000,
}, async () => {
  await using cluster = await startCluster()
  const follower = ((await cluster.leader()) + 1) % 3
  const { node } = cluster.nodes[follower]!
  // 140 MB, where the results of other requests may have 128 MiB.
  const large = `WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT 1400)
    SELECT x, printf('%.*c', 100000, 'v') AS v FROM r`
  const bytesOf = async (rows: AsyncIterable<{ readonly v: string }>) => {
    let bytes = 0
    for await (const { v } of rows) bytes += v.length
    return bytes
  }
  expect(await bytesOf(node.database.rows(large))).toBe(140_000_000)
  await using client = cluster.client({ bootstrapPeers: node.multiaddrs })
  expect(await bytesOf(client.database().rows(large))).toBe(140_000_000)
  const { bytes, error } = await debrosWith('', ['query', large, '--json'], {
    BOOTSTRAP_PEERS: node.multiaddrs.join(','),
  })
  expect(error).toBe('')
  expect(bytes.length).toBeGreaterThan(140_000_000)
  expect(bytes.subarray(-6).toString()).toBe('v"}\n]\n')

  await node.database.query('CREATE TABLE t AS SELECT 1 AS x')
  for (const level of ['weak', 'linearizable', 'strong'] as const) {
    const rows = []
    for await (const row of node.database.rows('SELECT x FROM t', [], { level })) rows.push(row)
    expect(rows).toEqual([{ x: 1 }])
  }
  const refused = client.database().rows('INSERT INTO t VALUES (0)')
  await expect(bytesOf(refused)).rejects.toMatchObject({ code: 'SQL_FAILED' })
})
