/** Subscribers of a kept topic that continue after a cursor. */
import { expect, test } from 'vitest'
import { PubSub } from '../../../../src/pubsub/pubsub-service.ts'
import { TopicAccess } from '../../../../src/pubsub/topic-access.ts'

const LOG = '0123abcd'

/** Everything up to index 7 was acknowledged. The topic has had no messages since. */
function node() {
  const live = { read: () => new Promise(() => {}), close: async () => {}, onClosed: () => {} }
  const page = {
    ...{ first: 1, next: 3, since: 0, limits: { count: 10, bytes: 1e6 }, isComplete: true, through: 7 },
    ...{ messages: [], last: undefined },
  }
  const pages = { log: LOG, appliedIndex: 7, has: () => true, read: async () => page, watch: () => () => {} }
  const allowed = {
    admit: () => {},
    decide: () => ({ allowed: true }),
    watch: () => () => {},
    watchRight: () => () => {},
  }
  return new PubSub({
    access: new TopicAccess({ identity: { decide: () => ({ allowed: true }) } }),
    topics: { subscribe: async () => live },
    durable: { pages, catchUp: async () => 7, restoredPosition: async () => undefined },
    identity: allowed,
  } as never)
}

test.each<[string, string, readonly string[]]>([
  ['of this cluster continues', `5.2-${LOG}`, ['live']],
  ['of an earlier version, without a log, continues', '5.2', ['live']],
  ['of another cluster, or from before a recovery, begins anew', '5.2-ffffffff', ['reset', 'live']],
  ['that the log does not reach begins anew', `8.2-${LOG}`, ['reset', 'live']],
])('topics - a cursor %s', async (_, from, expected) => {
  const subscription = await node().subscribe('t', { from })
  const types: string[] = []
  while (types.at(-1) !== 'live') types.push(...(await subscription.read()).map(({ type }) => type))
  expect(types).toEqual(expected)
})
