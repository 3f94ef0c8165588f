/** A log entry at which SQLite traps keeps no cluster down, and costs no acknowledged write. */

import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { archivedIn } from '../cluster/archived.ts'
import { rowsOf } from '../cluster/replicas.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { followRemedy } from './remedies.ts'

const ROOT = join(import.meta.dirname, '../..')
const POISON = 'INSERT INTO t VALUES (-1) -- TRAP'

beforeEach(() => void vi.stubEnv('NODE_OPTIONS', `--require ${join(ROOT, 'test/processes/trap.cjs')}`))
afterEach(() => void vi.unstubAllEnvs())

const arm = (...nodes: ProcessNode[]) => {
  for (const { dataDir } of nodes) writeFileSync(join(dataDir, 'trap'), '')
}

async function post(node: ProcessNode, sql: string, key?: string) {
  const response = await fetch(`${node.url}/db/execute`, {
    method: 'POST',
    body: JSON.stringify([sql]),
    headers: key === undefined ? {} : { 'idempotency-key': key },
    signal: AbortSignal.timeout(10_000),
  })
  const text = await response.text()
  return { status: response.status, text, isDone: response.ok && !text.includes('"error"') }
}

/** Writes through every node until it is stopped, and remembers what was acknowledged. */
async function startWriters(cluster: ProcessCluster) {
  await post(cluster.nodes[0]!, 'CREATE TABLE t (n INTEGER PRIMARY KEY)')
  const acknowledged: number[] = []
  let next = 0
  let isOn = true
  const writing = cluster.nodes.map(async (node) => {
    while (isOn && next < 100_000) {
      const n = next++
      const { isDone } = await post(node, `INSERT INTO t VALUES (${n})`).catch(() => ({ isDone: false }))
      if (isDone) acknowledged.push(n)
      await new Promise((resolve) => setTimeout(resolve, isDone ? 2 : 100))
    }
  })
  const more = async () => {
    const count = acknowledged.length
    await vi.waitFor(() => expect(acknowledged.length).toBeGreaterThan(count + 20))
  }
  await more()
  const stop = async () => {
    isOn = false
    await Promise.all(writing)
  }
  /** Checks that writes succeed again, and returns the rows, which are the same on all nodes. */
  const finish = async () => {
    await more()
    await stop()
    await cluster.converged()
    const [rows = [], ...others] = await Promise.all(
      cluster.nodes.map(async (node) => (await rowsOf(node, 't')).flat()),
    )
    for (const other of others) expect(other).toEqual(rows)
    expect(new Set(acknowledged).difference(new Set(rows))).toEqual(new Set())
    return rows
  }
  return { finish, [Symbol.asyncDispose]: stop }
}

/** Restarts nodes that have stopped, as a service manager does, until the condition holds. */
async function supervise(cluster: ProcessCluster, holds: () => boolean) {
  await vi.waitFor(
    () => {
      for (const node of cluster.nodes) if (!node.running) cluster.restart(node)
      expect(holds()).toBe(true)
    },
    { timeout: 120_000, interval: 100 },
  )
}

const isStuck = (node: ProcessNode) => node.output.includes('waiting before a failed log entry')
const indexIn = (text: string) => /debros cluster skip-entry (\d+)/.exec(text)?.[1] ?? 'none'
const skip = (node: ProcessNode, ...args: string[]) =>
  debros(['cluster', 'skip-entry', ...args, '--api', node.url])

/** Runs the command in a process in which every replay traps. */
const trapping = (...args: string[]) =>
  promisify(execFile)(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...args], {
    env: { ...process.env, TRAP_ALWAYS: '1' },
  }).then(
    ({ stdout, stderr }) => ({ isDone: true, text: stdout + stderr }),
    ({ stderr }) => ({ isDone: false, text: String(stderr) }),
  )

test('on all replicas - one command brings the cluster back without the entry', {
  timeout: 300_000,
}, async () => {
  await using cluster = await ProcessCluster.start()
  const [first, second, third] = cluster.nodes as [ProcessNode, ProcessNode, ProcessNode]
  await using writers = await startWriters(cluster)
  arm(first, second, third)
  expect((await post(second, POISON, 'poison').catch(() => undefined))?.isDone).not.toBe(true)
  await supervise(cluster, () => cluster.nodes.every(isStuck))
  const index = indexIn(first.output)
  for (const { output } of cluster.nodes) {
    expect(output).toContain(
      `log entry ${index} (SQL of an unrestricted caller in the namespace default) has failed twice`,
    )
  }
  await expect.poll(() => post(third, 'DELETE FROM t')).toMatchObject({ status: 503 })
  await expect
    .poll(async () => (await debros(['doctor', '--peers', first.clientAddress])).out)
    .toContain(`debros cluster skip-entry ${index}`)

  expect(await skip(first, '999999')).toMatchObject({
    code: 1,
    error: expect.stringContaining(`is waiting at entry ${index}, not 999999`),
  })
  await third.kill()
  expect(await skip(first, index)).toMatchObject({
    code: 1,
    error: expect.stringContaining('may have been applied by node3'),
  })
  third.output = ''
  await supervise(cluster, () => isStuck(third))
  await followRemedy('debros cluster skip-entry …', { at: ['--api', second.url] })
  expect(await writers.finish()).not.toContain(-1)
  expect(await post(first, POISON, 'poison')).toMatchObject({
    text: expect.stringContaining('operator has skipped'),
  })

  // Neither a restart, nor a new member, nor a replay of the archive meets the entry again.
  const rows = await rowsOf(first, 't')
  await second.kill()
  cluster.restart(second)
  await third.kill()
  await third.wipe()
  cluster.restart(third)
  await cluster.ready()
  await cluster.converged()
  for (const node of [second, third]) expect(await rowsOf(node, 't')).toEqual(rows)
  const at = String((await first.status()).store.raft!.applied_index)
  expect(await trapping('restore', '--at', at, '--as', 'copy', '--api', first.url)).toMatchObject({
    isDone: true,
  })
})

test('an entry that ends the process - the nodes wait before it, and it can be skipped', {
  timeout: 300_000,
}, async () => {
  await using cluster = await ProcessCluster.start()
  const [first, second, third] = cluster.nodes as [ProcessNode, ProcessNode, ProcessNode]
  await using writers = await startWriters(cluster)
  arm(...cluster.nodes)
  await post(second, `${POISON} AND DIE`).catch(() => {})
  await supervise(cluster, () => cluster.nodes.every(isStuck))
  const index = indexIn(first.output)
  const problem = `times in a row in log entry ${index} (SQL of an unrestricted caller in the namespace default)`
  for (const { output, dataDir } of cluster.nodes) {
    expect(output).toContain(problem)
    // The off-site archive is a copy of this one.
    await expect.poll(async () => Math.max(...(await archivedIn(dataDir)))).toBe(Number(index) - 1)
  }
  const doctor = async () => (await debros(['doctor', '--peers', first.clientAddress])).out
  await expect.poll(doctor).toContain(`debros cluster skip-entry ${index}`)
  expect(await doctor()).toMatch(/skip-entry\s+needs\s+--force/)

  await expect.poll(async () => (await skip(second, index)).error).toContain('may have been acknowledged')
  await expect.poll(async () => (await skip(second, index, '--force')).code).toBe(0)
  expect(await writers.finish()).not.toContain(-1)

  await third.kill()
  cluster.restart(third)
  await cluster.ready()
  await cluster.converged()
  expect(await rowsOf(third, 't')).toEqual(await rowsOf(first, 't'))
})

test('in a batch of queued writes - only those that fail are skipped', { timeout: 300_000 }, async () => {
  await using cluster = await ProcessCluster.start({ flags: ['--write-queue-timeout', '1m'] })
  const leader = await cluster.leader()
  const follower = cluster.nodes.find((node) => node !== leader)!
  await post(leader, 'CREATE TABLE t (n INTEGER PRIMARY KEY)')
  arm(...cluster.nodes)
  const queue = (statements: string[], more = '') =>
    fetch(`${follower.url}/db/execute?queue${more}`, { method: 'POST', body: JSON.stringify(statements) })
  const insert = (n: number) => `INSERT INTO t VALUES (${n})`
  for (const request of [[insert(1)], [insert(2), POISON], [insert(3)], [POISON], [insert(5)]])
    expect((await queue(request)).status).toBe(200)
  await queue([], '&wait').catch(() => {})

  for (const part of [2, 4]) {
    const failure = new RegExp(`number ${part} of 5 queued writes.*waiting before a failed log entry`)
    await supervise(cluster, () => cluster.nodes.every(({ output }) => failure.test(output)))
    await vi.waitFor(async () => {
      if (!leader.output.includes(`${part}]`)) await skip(leader, indexIn(leader.output))
      expect(leader.output).toMatch(new RegExp(`${part}].*skipped the failed log entry`))
    })
  }
  await cluster.ready()
  await follower.kill()
  cluster.restart(follower)
  await cluster.ready()
  await cluster.converged()
  for (const node of cluster.nodes) expect(await rowsOf(node, 't')).toEqual([[1], [3], [5]])
  const at = String((await leader.status()).store.raft!.applied_index)
  expect(await trapping('restore', '--at', at, '--as', 'copy', '--api', leader.url)).toMatchObject({
    isDone: true,
  })
  const history = await trapping('history', 't', '--api', leader.url)
  expect(history.text).toContain('VALUES (1) (and 2 more)')
  expect((await skip(leader, indexIn(leader.output), '--whole')).error).toContain('only the failed writes')
  const copy = await fetch(`${leader.url}/namespaces/copy/db/query?q=SELECT+n+FROM+t`)
  expect((await copy.json()).results[0].values).toEqual([[1], [3], [5]])
})

test('in an offline write of several entries - the device learns of the skip, and keeps its other writes', {
  timeout: 300_000,
}, async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  const node = cluster.nodes[0]!
  await post(node, 'CREATE TABLE t (n INTEGER PRIMARY KEY)')
  await using client = newClient({ appName: 'default', bootstrapPeers: [node.clientAddress] })
  await using local = await client.replica({ tables: ['t'], owner: 'anna', inMemory: true })
  await local.synced()
  await node.stop()
  await local.write('INSERT INTO t VALUES (1)')
  await local.write('INSERT INTO t VALUES (length(?)) -- TRAP', ['x'.repeat(9_000_000)])
  await local.write('INSERT INTO t VALUES (3)')
  arm(node)
  await supervise(cluster, () => isStuck(node))
  await expect.poll(async () => (await skip(node, indexIn(node.output))).code).toBe(0)
  await expect.poll(() => local.status).toMatchObject({ waiting: 0, refused: 1 })
  expect(await rowsOf(node, 't')).toEqual([[1], [3]])
})

test.each([
  ['the followers only', 2],
  ['one node', 1],
])('on %s - the others take the state that has the entry', { timeout: 300_000 }, async (_, count) => {
  await using cluster = await ProcessCluster.start({ flags: STEADY_LEADER })
  const leader = await cluster.leader()
  const failing = cluster.nodes.filter((node) => node !== leader).slice(0, count)
  await using writers = await startWriters(cluster)
  arm(...failing)
  expect(await post(leader, POISON)).toMatchObject({ isDone: true })
  await supervise(cluster, () => failing.every(isStuck))
  expect(await skip(leader, indexIn(failing[0]!.output), '--force')).toMatchObject({
    code: 1,
    error: expect.stringContaining(`was applied by`),
  })
  await cluster.ready()
  expect(await writers.finish()).toContain(-1)
})

test('a restore from the directory of a stuck node - names the entry, and gets past it', {
  timeout: 300_000,
}, async () => {
  await using old = await ProcessCluster.start({ nodes: 1 })
  const stuck = old.nodes[0]!
  await post(stuck, 'CREATE TABLE t (n INTEGER PRIMARY KEY)')
  for (const sql of ['INSERT INTO t VALUES (1)', POISON, 'INSERT INTO t VALUES (2)'])
    expect(await post(stuck, sql)).toMatchObject({ isDone: true })
  await stuck.kill()
  arm(stuck)
  await supervise(old, () => isStuck(stuck))
  const index = indexIn(stuck.output)
  await expect.poll(async () => (await skip(stuck, index)).error).toContain('may have been acknowledged')
  await stuck.kill()

  await using fresh = await ProcessCluster.start({ nodes: 1 })
  const restore = ['restore', '--from', stuck.dataDir, '--api', fresh.nodes[0]!.url]
  expect(await trapping(...restore)).toEqual({
    isDone: false,
    text: expect.stringContaining(`--skip-entry ${index}.`),
  })
  const healthy = String(Number(index) + 1)
  expect(await trapping(...restore, '--skip-entry', index, '--skip-entry', healthy)).toEqual({
    isDone: false,
    text: expect.stringContaining(`does not fail at log entry ${healthy}`),
  })
  expect(await trapping(...restore, '--skip-entry', index)).toMatchObject({
    isDone: true,
    text: expect.stringContaining('Continuing without the entry'),
  })
  expect(await rowsOf(fresh.nodes[0]!, 't')).toEqual([[1], [2]])
})
