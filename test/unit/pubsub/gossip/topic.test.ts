import { expect, test } from 'vitest'
import type { TopicEvent } from '../../../../src/api/index.ts'
import { Subscription } from '../../../../src/pubsub/gossip/subscription.ts'
import { Topic } from '../../../../src/pubsub/gossip/topic.ts'

const RUN = 7

/** Messages with these numbers, which are also their only byte. */
const batch = (...numbers: number[]) => ({
  ...{ run: RUN, messages: numbers.at(-1) ?? 0, changes: 0 },
  items: numbers.map((number) => ({ post: { data: Uint8Array.of(number), publishedMs: 0 } })),
})

const whatArrived = (events: readonly TopicEvent[]) =>
  events.map((event) =>
    event.type === 'message' ? event.data[0] : event.type === 'lost' ? `lost ${event.messages}` : event.type,
  )

function subscribed(): { readonly topic: Topic; readonly subscription: Subscription } {
  const topic = new Topic('a')
  const subscription = new Subscription({ presence: false, onUpdate: () => {} })
  topic.subscriptions.add(subscription)
  return { topic, subscription }
}

test('topic - a node asked again for its members answers ahead of messages, which still arrive', async () => {
  const { topic, subscription } = subscribed()
  topic.registered('node', { run: RUN, messages: 1, changes: 0, members: [] }, { isSameStream: true })
  topic.receive('node', batch(2))
  topic.registered('node', { run: RUN, messages: 4, changes: 0, members: [] }, { isSameStream: true })
  topic.receive('node', batch(3, 4))
  topic.receive('node', batch(6))
  expect(whatArrived(await subscription.read())).toEqual([2, 3, 4, 'lost 1', 6])
})

test('topic - messages on a stream that has ended are lost, and subscribers learn it', async () => {
  const { topic, subscription } = subscribed()
  topic.isLive = true
  topic.receive('node', batch(1))
  topic.registered('node', { run: RUN, messages: 3, changes: 0, members: [] }, { isSameStream: false })
  topic.receive('node', batch(3))
  topic.receive('node', batch(4))
  expect(whatArrived(await subscription.read())).toEqual([1, 'lost 2', 4])
})

test('topic - a first batch from a node that was unreachable at the start reveals its earlier messages', async () => {
  const { topic, subscription } = subscribed()
  topic.isLive = true
  topic.receive('node', batch(3))
  expect(whatArrived(await subscription.read())).toEqual(['lost undefined', 3])
})

test('topic - messages that a node has not counted are a gap only where no position covers them', async () => {
  const { topic, subscription } = subscribed()
  const reply = { run: RUN, messages: 0, changes: 0, members: [], hasUncounted: true }
  topic.registered('early', reply, { isSameStream: true })
  topic.isLive = true
  topic.registered('early', reply, { isSameStream: false })
  topic.receive('late', { ...batch(1), hasUncounted: true })
  topic.registered('late', { ...reply, messages: 1 }, { isSameStream: false })
  topic.receive('late', batch(2))
  topic.registered('early', { ...reply, run: RUN + 1 }, { isSameStream: false })
  expect(whatArrived(await subscription.read())).toEqual(['lost undefined', 1, 2, 'lost undefined'])
})

test('topic - a first reply that arrives after the topic went live reveals earlier messages', async () => {
  const { topic, subscription } = subscribed()
  topic.isLive = true
  topic.registered('node', { run: RUN, messages: 3, changes: 0, members: [] }, { isSameStream: true })
  topic.receive('node', batch(4))
  expect(whatArrived(await subscription.read())).toEqual(['lost undefined', 4])
})
