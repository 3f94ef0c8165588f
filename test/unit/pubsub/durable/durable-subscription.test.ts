/** Subscribers of a kept topic miss no message, and hear of those that are gone. */
import { expect, test } from 'vitest'
import type { TopicSubscription } from '../../../../src/api/index.ts'
import type { StreamPosition } from '../../../../src/kv/index.ts'
import type { DurablePage, DurablePages } from '../../../../src/pubsub/durable/durable-pages.ts'
import { DurableSubscription } from '../../../../src/pubsub/durable/durable-subscription.ts'

/** The test answers each read, and says when a message is stored. */
function keptTopic(from: StreamPosition) {
  const reads: {
    readonly after: StreamPosition | undefined
    readonly answer: (page: DurablePage) => void
  }[] = []
  const topic = { stored: () => {} }
  const pages = {
    ...{ log: 'l', appliedIndex: from.index, has: () => true },
    read: (_: unknown, after: StreamPosition | undefined) =>
      new Promise((answer) => reads.push({ after, answer })),
    watch: (_: unknown, wake: () => void) => {
      topic.stored = wake
      return () => {}
    },
  }
  const live = { read: () => new Promise(() => {}), close: async () => {} }
  const subscription = new DurableSubscription(
    pages as unknown as DurablePages,
    live as unknown as TopicSubscription,
    { name: { namespace: 'n', topic: 't' }, from, liveAt: undefined, reauthorize: () => undefined },
  )
  return { subscription, reads, topic }
}

/** The messages from one offset up to another, which is not included. Each has an entry of its own. */
function page(from: number, next: number, about: Partial<DurablePage> = {}): DurablePage {
  const offsets = Array.from({ length: next - from }, (_, i) => from + i)
  return {
    ...{ first: 1, next, since: 0, limits: { count: 100, bytes: 1e6 }, isComplete: true, through: next },
    messages: offsets.map((offset) => ({ type: 'message', data: Buffer.from(`${offset}`) }) as never),
    last: offsets.length === 0 ? undefined : { index: next - 1, offset: next - 1 },
    ...about,
  }
}

test('kept subscription - a message that is stored during a read is read next', async () => {
  const { subscription, reads, topic } = keptTopic({ index: 4, offset: 4 })
  const events = subscription.read()
  await expect.poll(() => reads.length).toBe(1)
  topic.stored()
  reads[0]?.answer(page(5, 5))
  await expect.poll(() => reads.length).toBe(2)
  expect(reads[1]?.after).toMatchObject({ offset: 4 })
  reads[1]?.answer(page(5, 6))
  expect(await events).toMatchObject([{ type: 'message', data: Buffer.from('5') }])
})

test('kept subscription - one that was too slow hears how many messages it has lost, and gets the rest', async () => {
  const { subscription, reads } = keptTopic({ index: 4, offset: 4 })
  const events = subscription.read()
  await expect.poll(() => reads.length).toBe(1)
  reads[0]?.answer(page(10, 11, { first: 10, since: 9, isComplete: false }))
  expect(await events).toMatchObject([{ type: 'lost', messages: 5 }, { type: 'message' }])
})
