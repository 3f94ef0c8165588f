/** `drain` ends a subscription without dropping what has arrived. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { sharedCluster } from './shared.ts'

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
