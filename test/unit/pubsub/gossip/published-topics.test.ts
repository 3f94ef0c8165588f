import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { memoryStore } from '../../../../src/cluster/data-dir.ts'
import { PublishedTopics, RECORDED_MAX } from '../../../../src/pubsub/gossip/published-topics.ts'
import { parseScopedName } from '../../../../src/pubsub/index.ts'

async function open(store, logger = silentLogger) {
  const topics = new PublishedTopics({ store, logger, isDurable: (name) => name === 'durable' })
  await topics.load()
  return topics
}

function publish(topics, name) {
  topics.add(name)
  return topics.record(name)
}

test('published topics - survive restarts until a stop at which every member is accounted for', async () => {
  const store = memoryStore()
  await publish(await open(store), 'a')
  const second = await open(store)
  await publish(second, 'b')
  await second.close({ isAccountedFor: false })
  const third = await open(store)
  expect(['a', 'b', 'c'].map((name) => third.has(name))).toEqual([true, true, false])
  await third.close({ isAccountedFor: true })
  expect((await open(store)).isEmpty).toBe(true)
})

test('published topics - a topic that is added during a write waits for the next one', async () => {
  const store = memoryStore()
  const topics = await open(store)
  const { write } = store
  let later: Promise<unknown>
  const writes = vi.spyOn(store, 'write').mockImplementationOnce((text) => {
    later = Promise.all([publish(topics, 'b'), publish(topics, 'c')])
    return write(text)
  })
  await publish(topics, 'a')
  await later
  expect(writes).toHaveBeenCalledTimes(2)
  expect((await open(store)).has('c')).toBe(true)
})

test('published topics - many topics cost a bounded number of writes, and then stand for all but durable ones', async () => {
  const store = memoryStore()
  const writes = vi.spyOn(store, 'write')
  const topics = await open(store)
  for (let i = 0; i < 10 * RECORDED_MAX; i++) await publish(topics, `user ${i}`)
  expect(writes).toHaveBeenCalledTimes(RECORDED_MAX + 1)
  const next = await open(store)
  expect([topics.has('other'), next.has('other'), next.has('durable')]).toEqual([false, true, false])
})

test.each([
  ['unreadable', () => Promise.reject(new Error('EIO'))],
  ['corrupt', async () => '12 \0\0'],
])('published topics - a record that is %s stands for all topics', async (_what, read) => {
  expect((await open({ ...memoryStore(), read })).has('a')).toBe(true)
})

test('published topics - a failed write rejects, is logged once, and is retried by the next publish and at the stop', async () => {
  const store = memoryStore()
  const warn = vi.fn()
  const topics = await open(store, { warn })
  const writes = vi.spyOn(store, 'write').mockRejectedValue(new Error('ENOSPC'))
  for (let i = 0; i < 2; i++) {
    await expect(publish(topics, 'a')).rejects.toMatchObject({ code: 'RAFT_STORAGE_FAILED' })
  }
  expect([writes.mock.calls.length, warn.mock.calls.length]).toEqual([2, 1])
  writes.mockRestore()
  await topics.close({ isAccountedFor: false })
  expect((await open(store)).has('a')).toBe(true)
})

test('published topics - a topic may contain the separator of its scoped name', () => {
  expect(parseScopedName('ns::shop:::a::b')).toEqual({ namespace: 'shop', topic: ':a::b' })
})
