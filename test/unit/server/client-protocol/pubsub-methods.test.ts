import { expect, test } from 'vitest'
import type { ClientCall, MethodComponents } from '../../../../src/server/client-protocol/client-call.ts'
import { PUBSUB_METHODS } from '../../../../src/server/client-protocol/pubsub-methods.ts'
import {
  ClientPresenceUpdate,
  ClientPresenceUpdated,
  ClientPublishAll,
  ClientSubscribe,
  PUBLISHED_TOGETHER_MAX,
} from '../../../../src/wire/index.ts'

test('a member - can be updated after another subscription with the same id has ended', async () => {
  const services = {
    pubsub: { subscribe: async () => ({ read: async () => [], close: async () => {}, update: () => {} }) },
  }
  const components = { services } as unknown as MethodComponents // the methods use nothing else
  const call = {
    principal: { kind: 'anonymous' },
    namespace: 'n',
    signal: new AbortController().signal,
    may: () => true,
    check: () => {},
  }
  const run = async (name: string, request: Uint8Array) =>
    await PUBSUB_METHODS[name]?.(components, request, call as unknown as ClientCall)
  const subscribe = (member?: string) =>
    run('pubsub/subscribe', ClientSubscribe.encode({ topic: 't', presence: true, subscription: '1', member }))

  await subscribe('anna')
  for await (const _ of (await subscribe()) as AsyncIterable<Uint8Array>) {
    // Until it ends.
  }
  const updated = await run('pubsub/update', ClientPresenceUpdate.encode({ subscription: '1' }))
  expect(ClientPresenceUpdated.decode(updated as Uint8Array).known).toBe(true)
})

test('messages published together - more than a node takes at once are refused', async () => {
  const published: number[] = []
  const pubsub = {
    publishAllWithReceipt: async (_: string, messages: unknown[]) => ({
      stored: !published.push(messages.length),
    }),
  }
  const publish = async (count: number) => {
    const request = ClientPublishAll.encode({ topic: 't', data: Array(count).fill(new Uint8Array()) })
    const components = { services: { pubsub } } as unknown as MethodComponents
    await PUBSUB_METHODS['pubsub/publish-all']?.(components, request, {} as ClientCall)
  }
  await publish(PUBLISHED_TOGETHER_MAX)
  await expect(publish(PUBLISHED_TOGETHER_MAX + 1)).rejects.toMatchObject({ code: 'WIRE_MALFORMED' })
  expect(published).toEqual([PUBLISHED_TOGETHER_MAX])
})
