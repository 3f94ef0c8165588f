/** A caller only sees the topics that its key is for, and only as long as the key is valid. */
import { expect, test } from 'vitest'
import { PubSub } from '../../../../src/pubsub/pubsub-service.ts'
import { TopicAccess } from '../../../../src/pubsub/topic-access.ts'

const REVOKED = new Error('the API key was revoked')

/** The caller's key is for the topics `public*`. */
function node() {
  const endings: ((reason: Error) => void)[] = []
  const arrived = Promise.withResolvers<unknown[]>()
  const live = { read: () => arrived.promise, close: async () => {}, onClosed: () => {} }
  const pages = {
    ...{ log: 'l', appliedIndex: 5, has: () => false, topics: () => ['public-kept', 'secret-kept'] },
    ...{ read: async () => undefined, watch: () => () => {} },
  }
  const components = {
    topics: {
      subscribe: async () => live,
      names: async (prefix: string) => [`${prefix}public`, `${prefix}secret`],
    },
    durable: { pages },
    lease: { isNeeded: () => false },
    identity: {
      admit: () => {},
      decide: (_: unknown, _right: string, { topic }: { topic: string }) =>
        topic?.startsWith('public') ? { allowed: true } : { allowed: false, reason: 'another part' },
      watch: (_: unknown, ended: (reason: Error) => void) => {
        endings.push(ended)
        return () => {}
      },
      watchRight: () => () => {},
    },
  }
  return {
    pubsub: new PubSub({ ...components, access: new TopicAccess(components) } as never),
    endings,
    arrived,
  }
}

test('topics - a subscription ends with its key, without what had not been read', async () => {
  const { pubsub, endings, arrived } = node()
  const subscription = await pubsub.subscribe('public')
  arrived.resolve([{ type: 'message', data: new Uint8Array(1) }])
  await new Promise(setImmediate)
  expect(endings).toHaveLength(1)
  endings[0]?.(REVOKED)
  await expect(subscription.read()).rejects.toBe(REVOKED)
})

test('topics - a key does not reveal those that it is not for', async () => {
  const { pubsub } = node()
  expect(await pubsub.topics({ kept: true })).toEqual(['public', 'public-kept'])
  await expect(pubsub.subscribe('secret')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
})
