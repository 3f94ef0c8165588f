/** One end user's UPDATE stops all nodes of 0.3.0, at every start. An upgrade brings them back. */
import { expect, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { rowsOf } from '../cluster/replicas.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { EXECUTABLE } from './loaded-cluster.ts'
import { RELEASE_0_3, releasedProgram } from './released-program.ts'

const ALLOW =
  "claim('role') = 'admin' OR (deleted = 0 AND org IN (SELECT org FROM members WHERE id = caller()))"
const UPDATE = "UPDATE tickets SET subject = 'x' WHERE org = 1"

test(`upgrades - a cluster that ${RELEASE_0_3} has left stuck starts again`, { timeout: 600_000 }, async ({
  skip,
}) => {
  const released = await releasedProgram(RELEASE_0_3)
  if (released.missing !== undefined) return skip(released.missing)
  await using cluster = await ProcessCluster.start({ root: released.root })
  const { nodes } = cluster
  const bootstrapPeers = nodes.map(({ clientAddress }) => clientAddress)
  await using owner = newClient({ appName: 'default', bootstrapPeers })
  await owner.database().query(`
    CREATE TABLE tickets (id INTEGER PRIMARY KEY, org INTEGER, deleted INTEGER, subject);
    CREATE INDEX open_tickets ON tickets (org) WHERE deleted = 0;
    CREATE TABLE members (id TEXT, org INTEGER, PRIMARY KEY (id, org))`)
  for (const action of ['read', 'update'])
    await owner
      .database()
      .query('INSERT INTO debros_rules (on_table, action, allow) VALUES (?, ?, ?)', [
        'tickets',
        action,
        ALLOW,
      ])
  const key = await owner.keys().issue({ name: 'anna', rights: ['rows'] })
  const asUser = async (sql: string) => {
    await using user = newClient({ appName: 'default', bootstrapPeers, apiKey: key.text, timeoutMs: 10_000 })
    return await user.database().query(sql)
  }
  const { rows } = await asUser('SELECT caller() AS id')
  await owner.database().query('INSERT INTO members VALUES (?, 1)', [rows[0].id])
  for (const id of [1, 2, 3])
    await owner.database().query("INSERT INTO tickets VALUES (?, 1, 0, 'new')", [id])
  await owner.storage().put('greeting', 'hello')

  await expect(asUser(UPDATE)).rejects.toThrow()
  // A node only stops once it learns that the entry is committed, which takes a quorum.
  const stops = (output: string) => output.split('the node shut down after a fatal error').length - 1
  await expect
    .poll(() => {
      for (const node of nodes) if (!node.running) cluster.restart(node)
      return nodes.every(({ output }) => output.includes('internal query planner error') && stops(output) > 0)
    })
    .toBe(true)
  await Promise.all(nodes.map((node) => node.kill()))

  for (const node of nodes) {
    node.executable = EXECUTABLE
    cluster.restart(node)
  }
  await cluster.ready()
  await cluster.converged()
  for (const node of nodes)
    expect((await rowsOf(node, 'tickets')).map((row) => row[3])).toEqual(['new', 'new', 'new'])
  await using later = newClient({ appName: 'default', bootstrapPeers })
  expect(await later.storage().exists('greeting')).toBe(true)
  const { out } = await debros(['doctor', '--peers', nodes[0].clientAddress])
  expect(out).toMatch(/could not plan \d+ of the requests in the namespace "default"/)
  expect((await asUser('SELECT count(*) AS n FROM tickets')).rows).toEqual([{ n: 3 }])
  await expect(asUser(UPDATE)).rejects.toThrow('internal query planner error')

  expect(await debros(['cluster', 'finalize', '--api', nodes[0].url])).toMatchObject({ code: 0 })
  await asUser(UPDATE)
  await cluster.converged()
  for (const node of nodes)
    expect((await rowsOf(node, 'tickets')).map((row) => row[3])).toEqual(['x', 'x', 'x'])
})
