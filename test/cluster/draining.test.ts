/** `drain` ends a subscription without dropping what has arrived. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'
import { sharedCluster } from './shared.ts'
import { startRig } from './withdrawal/rig.ts'

const cluster = await sharedCluster()
const { namespace } = cluster
const NUMBERS = Array.from({ length: 100 }, (_, i) => String(i))
const textOf = (data) => new TextDecoder().decode(data)

describe.each(['plain', 'durable'])('on a %s topic', (kind) => {
  async function topicOf(pubsub, name: string) {
    const topic = `${kind}-${name}`
    if (kind === 'durable') await pubsub.keep(topic, { count: 100_000 }, { namespace })
    return topic
  }

  test('drain - resolves after the handler has finished every message that had arrived', async () => {
    const pubsub = cluster.client().pubsub()
    const topic = await topicOf(pubsub, 'handled')
    const handled = []
    const subscription = await pubsub.subscribe(topic, async (_, data) => {
      await sleep(1)
      handled.push(textOf(data))
    })
    await Promise.all(NUMBERS.map((text) => pubsub.publish(topic, text)))
    await Promise.all([subscription.drain(), subscription.drain()])
    expect(handled).toEqual(NUMBERS)
    await pubsub.publish(topic, 'late')
    await subscription.ended
    await subscription.drain()
    expect([handled.length, await pubsub.topics()]).toEqual([100, expect.not.arrayContaining([topic])])
  })

  test.for(['a client', 'an embedded node'])(
    'drain - ends the iteration on %s after the last message',
    async (who) => {
      const pubsub = who === 'a client' ? cluster.client().pubsub() : cluster.nodes[1].node.pubsub
      const topic = await topicOf(pubsub, who)
      const options = { namespace }
      const subscription = await pubsub.subscribe(
        topic,
        ...(who === 'a client' ? [undefined, options] : [options]),
      )
      await Promise.all(NUMBERS.map((text) => pubsub.publish(topic, Buffer.from(text), options)))
      await subscription.drain()
      expect((await Array.fromAsync(subscription)).map(({ data }) => textOf(data))).toEqual(NUMBERS)
    },
  )

  test('drain - rejects if unsubscribe cuts it short', async () => {
    const pubsub = cluster.client().pubsub()
    const topic = await topicOf(pubsub, 'cut')
    const gate = Promise.withResolvers()
    const subscription = await pubsub.subscribe(topic, () => gate.promise)
    await Promise.all(NUMBERS.map((text) => pubsub.publish(topic, text)))
    const drained = expect(subscription.drain()).rejects.toMatchObject({ code: 'CLIENT_DISCONNECTED' })
    await subscription.unsubscribe()
    gate.resolve()
    await drained
  })

  test('drain - ends although others keep publishing', async () => {
    const pubsub = cluster.client().pubsub()
    const topic = await topicOf(pubsub, 'busy')
    const seen = []
    const subscription = await pubsub.subscribe(
      topic,
      async (_, data) => void seen.push(await sleep(2, textOf(data))),
    )
    let [isDrained, sent] = [false, 0]
    const publishing = (async () => {
      while (!isDrained) await Promise.all([1, 2, 3].map(() => pubsub.publish(topic, String(sent++))))
    })()
    await expect.poll(() => seen.length).toBeGreaterThan(0)
    await subscription.drain()
    isDrained = true
    await publishing
    expect(seen).toEqual(seen.map((_, i) => String(i)))
  })
})

describe('when the node fails', () => {
  async function start() {
    const cluster = await startCluster()
    onTestFinished(() => cluster.close())
    const leader = await cluster.leader()
    const follower = (leader + 1) % 3
    const bootstrapPeers = [follower, leader].map((i) => cluster.nodes[i].node.multiaddrs[0])
    const pubsub = cluster.client({ bootstrapPeers }).pubsub()
    await pubsub.keep('jobs', { count: 1_000, bytes: 60_000_000 })
    return { pubsub, kill: () => cluster.kill(follower) }
  }

  test('drain - continues on another node', async () => {
    const { pubsub, kill } = await start()
    const gate = Promise.withResolvers()
    const handled = []
    const subscription = await pubsub.subscribe('jobs', async (_, data) => {
      await gate.promise
      handled.push(textOf(data).trim())
    })
    // More than the connection buffers.
    for (const text of NUMBERS) await pubsub.publish('jobs', text.padEnd(200_000))
    const drained = subscription.drain()
    await pubsub.topics()
    await kill()
    gate.resolve()
    await drained
    expect(handled).toEqual(NUMBERS)
  })

  test('drain - may be called before the subscription has resumed', async () => {
    const { pubsub, kill } = await start()
    const subscription = await pubsub.subscribe('jobs')
    await pubsub.publish('jobs', 'stored')
    await kill()
    await subscription.drain()
    expect((await Array.fromAsync(subscription)).map(({ data }) => textOf(data))).toEqual(['stored'])
  })
})

test('drain - a lagging node learns that the topic is durable, and drains a plain namespace without waiting', async () => {
  const rig = await startRig(0)
  onTestFinished(() => rig.stop())
  const { leader, follower } = rig.nodes
  await leader.pubsub.keep('first', { count: 10 })
  const durable = await follower.pubsub.subscribe('jobs')
  const plain = await follower.pubsub.subscribe('news', { namespace: 'plain' })
  const resume = await rig.pause()
  await plain.drain()
  expect(await Array.fromAsync(plain)).toEqual([])
  await leader.pubsub.keep('jobs', { count: 10 })
  await leader.pubsub.publish('jobs', Buffer.from('stored'), { mustBeKept: true })
  const drained = durable.drain()
  resume()
  await drained
  expect((await Array.fromAsync(durable)).map(({ data }) => textOf(data))).toEqual(['stored'])
})
