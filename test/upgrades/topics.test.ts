/** Topics that are not durable travel outside the log, so the feature level does not protect a mixed cluster. */
import { expect, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { EXECUTABLE } from './loaded-cluster.ts'
import { RELEASE_0_3, releasedProgram } from './released-program.ts'

const PATIENCE = { timeout: 60_000 }

async function subscriberAt(node) {
  const client = newClient({ appName: 'default', bootstrapPeers: [node.clientAddress] })
  const events: string[] = []
  await client.pubsub().subscribe('news', (_topic, data) => events.push(new TextDecoder().decode(data)), {
    onEvent: ({ type }) => events.push(type),
  })
  return { events, [Symbol.asyncDispose]: () => client.disconnect() }
}

async function publishAt(node, message) {
  await using client = newClient({ appName: 'default', bootstrapPeers: [node.clientAddress] })
  await client.pubsub().publish('news', message)
}

test(`upgrades - topics between nodes of ${RELEASE_0_3} and of this version`, { timeout: 300_000 }, async ({
  skip,
}) => {
  const released = await releasedProgram(RELEASE_0_3)
  if (released.missing !== undefined) return skip(released.missing)
  await using cluster = await ProcessCluster.start({ root: released.root })
  const [old, upgraded, publisher] = cluster.nodes
  for (const node of [upgraded, publisher]) {
    await node.stop()
    node.executable = EXECUTABLE
    cluster.restart(node)
    await cluster.ready()
  }
  await using atOld = await subscriberAt(old)
  await using atUpgraded = await subscriberAt(upgraded)
  const expected: string[] = []
  for (const node of cluster.nodes) {
    await publishAt(node, node.id)
    expected.push(node.id)
    await expect.poll(() => [atOld.events, atUpgraded.events], PATIENCE).toEqual([expected, expected])
  }

  await publisher.kill()
  cluster.restart(publisher)
  await cluster.ready()
  await expect.poll(() => atUpgraded.events, PATIENCE).toContain('lost')
  await publishAt(publisher, 'after')
  for (const { events } of [atOld, atUpgraded]) {
    await expect
      .poll(() => events.filter((event) => event !== 'lost'), PATIENCE)
      .toEqual([...expected, 'after'])
  }
})
