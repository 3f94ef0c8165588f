/** Upgrades a cluster with users from the last release. Whichever version leads, it decides by its own credentials file. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'
import { PREVIOUS, releasedProgram } from './released-program.ts'

const THIS = fileURLToPath(new URL('../..', import.meta.url))
const REFUSED = [401, 'remote Execute not authorized\n']

/** Anonymous callers have the permissions that the test cluster needs. */
const EVERYBODY = { username: '*', perms: ['status', 'ready', 'join', 'leader-ops'] }
const writer = (username: string, password: string) => ({ username, password, perms: ['execute'] })
const USERS = [EVERYBODY, writer('both', 'right'), writer('old', 'right'), writer('changed', 'before')]
const LATER_USERS = [EVERYBODY, writer('both', 'right'), writer('new', 'right'), writer('changed', 'after')]

async function write({ url }: ProcessNode, username: string, password = 'right'): Promise<unknown[]> {
  const response = await fetch(`${url}/db/execute`, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      authorization: `Basic ${btoa(`${username}:${password}`)}`,
    },
    body: '["CREATE TABLE IF NOT EXISTS t (v)"]',
  })
  return [response.status, await response.text()]
}

test('upgrades - users, while members differ', { tags: 'release' }, async ({ onTestFinished }) => {
  const { root, missing } = await releasedProgram(PREVIOUS)
  expect(missing).toBeUndefined()
  const directory = await temporaryDirectory('users')
  onTestFinished(() => removeDirectory(directory))
  // Nodes read the file when they start.
  const file = join(directory, 'users.json')
  await writeFile(file, JSON.stringify(USERS), { mode: 0o600 })
  await using cluster = await ProcessCluster.start({
    ...{ nodes: 2, root, flags: ['--auth-file', file, ...STEADY_LEADER] },
  })
  const [first, second] = cluster.nodes as [ProcessNode, ProcessNode]
  await cluster.lead(first)
  await second.stop()
  second.root = THIS
  await writeFile(file, JSON.stringify(LATER_USERS))
  cluster.restart(second)
  await cluster.ready()

  const done = [200, '{"results":[{}]}']
  // The old version leads.
  await cluster.lead(first)
  expect(await write(second, 'both')).toEqual(done)
  expect(await write(second, 'new')).toEqual(REFUSED)
  expect(await write(second, 'changed', 'after')).toEqual(REFUSED)
  // The new version leads.
  await cluster.lead(second)
  expect(await write(first, 'both')).toEqual(done)
  expect(await write(first, 'old')).toEqual(REFUSED)
  expect(await write(first, 'changed', 'before')).toEqual(REFUSED)

  await first.stop()
  first.root = THIS
  cluster.restart(first)
  await cluster.ready()
  for (const node of cluster.nodes) {
    expect(await write(node, 'new')).toEqual(done)
    expect(await write(node, 'changed', 'after')).toEqual(done)
  }
})
