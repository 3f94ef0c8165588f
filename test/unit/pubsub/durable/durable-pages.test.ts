/** Streams remove old messages in groups, so they hold more than a topic keeps. Nobody gets to see the rest. */
import { expect, test } from 'vitest'
import type { StreamQuery } from '../../../../src/kv/types.ts'
import { DurablePages } from '../../../../src/pubsub/durable/durable-pages.ts'

/** A topic that keeps the last five of twenty messages. Two are read at a time. */
function pages() {
  const read = async (_: unknown, { after }: StreamQuery) => {
    const from = (after?.offset ?? after?.index ?? 0) + 1
    const offsets = [from, from + 1].filter((offset) => offset <= 20)
    return {
      ...{ first: 1, next: 21, since: 0, limits: { count: 5, bytes: 1e6 }, isComplete: true, through: 20 },
      records: offsets.map((offset) => ({ index: offset, offset, timeMs: 0, data: Uint8Array.of(offset) })),
    }
  }
  return new DurablePages({ appliedIndex: 20, streams: { read } } as never, { log: 'l' })
}

test('kept pages - a subscriber from the start gets as many messages as the topic keeps', async () => {
  const topic = { namespace: 'n', topic: 't' }
  const seen: number[] = []
  for (let page = await pages().read(topic, undefined); page?.last !== undefined; ) {
    seen.push(...page.messages.map(({ data }) => data[0] ?? 0))
    page = await pages().read(topic, page.last)
  }
  expect(seen).toEqual([16, 17, 18, 19, 20])
})

test('durable pages - subscribers share a read in flight, unless an entry has been applied since it began', () => {
  const kv = { appliedIndex: 5, streams: { read: () => new Promise(() => {}) } }
  const shared = new DurablePages(kv, { log: 'l' })
  const read = () => shared.read({ namespace: 'n', topic: 't' }, { index: 5, offset: 1 })
  const first = read()
  expect(read()).toBe(first)
  kv.appliedIndex = 6
  expect(read()).not.toBe(first)
})
