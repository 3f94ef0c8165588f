/** `debros status` and `debros doctor` claim only what they know. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'
import { findingsAt } from './remedies.ts'

const statusOf = async (node) => (await debros(['status', '--api', node.url])).out
const quorumOf = async (node) =>
  JSON.parse((await debros(['status', '--json', '--api', node.url])).out).quorum

test('stale addresses - one is a finding, and with two, no node can fail', async () => {
  const flags = [...STEADY_LEADER]
  await using cluster = await ProcessCluster.start({ flags })
  const [first, second, third] = cluster.nodes
  /** As if its machine had got another IP address, but the node its old flags. */
  const move = async (node) => {
    await node.stop()
    const [port] = await freePorts(1)
    flags.push('--rqlite-raft-port', String(port), '--raft-adv-address', node.raftAddress)
    cluster.restart(node)
    flags.length = STEADY_LEADER.length
    await cluster.ready()
  }
  const all = ['node1', 'node2', 'node3']
  await expect.poll(() => quorumOf(first)).toEqual({ can_fail: 1, can_stop: all, broken_links: [] })

  // The doctor's dials must not look like failures to Raft.
  const before = {
    term: (await first.status()).store.raft.term,
    logs: cluster.nodes.map((n) => n.output.length),
  }
  for (const { url } of [...cluster.nodes, ...cluster.nodes])
    await expect.poll(() => findingsAt('--unknown', '--api', url)).toEqual([])
  expect((await first.status()).store.raft.term).toBe(before.term)
  expect(cluster.nodes.map((node, i) => node.output.slice(before.logs[i])).join('')).toBe('')

  await move(third)
  const stale = {
    kind: 'address',
    problem: expect.stringMatching(/^node3 is running, but cannot be reached/),
  }
  for (const node of [first, third])
    await expect.poll(() => findingsAt('--peers', node.clientAddress)).toMatchObject([stale])
  expect(await statusOf(first)).toContain('3 of 3 voters are reachable; 1 can fail')

  await move(second)
  await expect
    .poll(() => statusOf(first))
    .toContain('3 of 3 voters are reachable, but node2 and node3 do not reach each other; none can fail')
  expect(await quorumOf(first)).toEqual({
    can_fail: 0,
    can_stop: ['node2', 'node3'],
    broken_links: [['node2', 'node3']],
  })
  expect((await debros(['cluster', 'nodes', '--api', first.url])).out).toContain('none can fail')
  // Here, node3 seems to be down.
  expect((await debros(['doctor', '--api', second.url])).out).toContain('node1 is still connected to it')

  for (const node of [second, third]) {
    await node.stop()
    cluster.restart(node)
    await cluster.ready()
  }
  await expect.poll(() => findingsAt('--api', first.url)).toEqual([])
  expect(await quorumOf(first)).toMatchObject({ can_fail: 1 })
})

test('without a leader - backups and silent members are unknown, by --api as by --peers', async () => {
  const directory = temporaryDirectory()
  const config = join(directory, 'backup.json')
  const sub = { dir: join(directory, 'backups'), name: 'db.sqlite.gz' }
  writeFileSync(config, JSON.stringify({ version: 1, type: 'file', interval: '1s', sub }))
  await using cluster = await ProcessCluster.start({ flags: ['--auto-backup', config, ...STEADY_LEADER] })
  const [first, second, third] = cluster.nodes
  await debros(['exec', 'CREATE TABLE t (v)', '--peers', first.clientAddress])
  await expect
    .poll(async () => (await debros(['doctor', '--api', third.url])).out)
    .toContain('The last good backup')

  await Promise.all([first.kill(), second.kill()])
  for (const at of [
    ['--peers', third.clientAddress],
    ['--api', `${first.url},${third.url}`],
  ]) {
    const { code, out } = await debros(['doctor', ...at])
    expect([code, out]).toEqual([1, expect.not.stringContaining('no backup')])
    expect(out).toMatch(/^Unknown: the state of backups/m)
    expect(out).toMatch(/^Unknown: the data, disk, .* of node1, node2 /m)
    expect(out).toMatch(/^Unknown: whether the silent voters have a quorum/m)
    const kinds = async (...args) => [...new Set((await findingsAt(...at, ...args)).map(({ kind }) => kind))]
    expect([await kinds(), await kinds('--unknown')]).toEqual([
      ['quorum', 'silent'],
      ['quorum', 'silent', 'unknown'],
    ])
  }
  expect(await findingsAt('--api', first.url)).toMatchObject([{ kind: 'silent' }])
})
