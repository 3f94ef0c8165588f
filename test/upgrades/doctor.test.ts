/** What members of the previous release do not report is unknown: neither fine nor broken. */
import { expect, test } from 'vitest'
import { commitOf } from '../../scripts/releases.ts'
import { findingsAt } from '../operations/remedies.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { releasedProgram } from './released-program.ts'

const { root, missing } = await releasedProgram(commitOf('0.4.0')!)

test.skipIf(missing)('status and doctor - with members of 0.4.0', async () => {
  await using cluster = await ProcessCluster.start({ root })
  const [first, , third] = cluster.nodes
  const quorum = async (node) =>
    JSON.parse((await debros(['status', '--json', '--api', node.url])).out).quorum
  const upgrade = async (node) => {
    await node.stop()
    node.root = `${import.meta.dirname}/../..`
    cluster.restart(node)
    await cluster.ready()
  }
  expect(await quorum(first)).toEqual({ can_fail: null, can_stop: [], broken_links: [] })
  expect((await debros(['status', '--api', first.url])).out).toContain('how many can fail is unknown')
  await expect
    .poll(() => debros(['doctor', '--peers', first.clientAddress]))
    .toMatchObject({
      code: 0,
      out: expect.stringMatching(/^No problem was found.*Unknown: the reachability/s),
    })
  expect(await findingsAt('--api', first.url)).toMatchObject([{ kind: 'unknown', next: 'use --peers' }])

  await upgrade(third)
  await expect.poll(() => quorum(third)).toMatchObject({ can_fail: null, can_stop: ['node1', 'node2'] })
  const others = async () =>
    (await findingsAt('--unknown', '--api', third.url)).filter(({ kind }) => kind !== 'versions')
  await expect
    .poll(others)
    .toMatchObject([{ kind: 'unknown', problem: expect.stringMatching(/address of node3$/) }])
  await upgrade(first)
  await expect.poll(() => quorum(third)).toMatchObject({ can_fail: 1 })
})
