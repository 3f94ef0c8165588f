/** A subscriber that falls behind loses messages, and hears how many. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { PUBSUB_LIMITS } from '../../../../src/pubsub/gossip/limits.ts'
import { Subscription } from '../../../../src/pubsub/gossip/subscription.ts'
import { ownMemory } from '../../../caller-memory.ts'

const { unreadEventsMax, unreadBytesMax } = PUBSUB_LIMITS

function subscriber() {
  const subscription = new Subscription({ presence: false, onUpdate: () => {} })
  const push = (count: number, bytes = 1) => {
    for (let i = 0; i < count; i++)
      subscription.push([{ type: 'message', data: new Uint8Array(bytes) } as never])
  }
  return { subscription, push }
}

test('subscription - one that falls behind hears how many messages it has lost, and continues', async () => {
  const account = ownMemory(1e8)
  const { subscription, push } = subscriber()
  push(unreadEventsMax + 3)
  subscription.lose(4) // on their way
  const events = await subscription.read()
  expect(events).toHaveLength(unreadEventsMax + 1)
  expect(events.at(-1)).toEqual({ type: 'lost', messages: 7 })
  expect(account.usedBytes).toBe(0)
  push(1)
  expect(await subscription.read()).toMatchObject([{ type: 'message' }])
})

test('subscription - on a full node, one that has stopped reading gives way, and one that keeps up loses nothing', async () => {
  const account = ownMemory(2e6)
  vi.useFakeTimers()
  onTestFinished(() => vi.useRealTimers())
  const [stalled, reading] = [subscriber(), subscriber()]
  stalled.push(4, 1e6)
  reading.push(1, 1.5e6)
  expect(await reading.subscription.read()).toMatchObject([{ type: 'message' }])
  const room = account.reserve(2e6, { use: 'results' })
  await vi.advanceTimersByTimeAsync(10_000)
  await room
  expect(await stalled.subscription.read()).toEqual([{ type: 'lost', messages: undefined }])
})

test('subscription - if a part of the loss is unknown, so is the whole', async () => {
  const { subscription, push } = subscriber()
  push(2, unreadBytesMax)
  subscription.lose(undefined)
  subscription.lose(1)
  expect(await subscription.read()).toEqual([{ type: 'lost', messages: undefined }])
})
