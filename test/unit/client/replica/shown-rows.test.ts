/** Rows that an app has read must be on the device. A crash stands for a reload, which gives no time to save. */
import { expect, test, vi } from 'vitest'
import type { ChannelReplica } from '../../../../src/client/replica/local-replica.ts'
import { inStep, run, texts, world } from './world.ts'

async function openInStep(): Promise<ChannelReplica> {
  const replica = world.open()
  await world.until(replica, inStep)
  return replica
}

async function receive(text: string): Promise<void> {
  world.cluster.execute(`INSERT INTO notes (text) VALUES ('${text}')`)
  await world.time.sleep(300, new AbortController().signal)
}

async function textsAfterReload(): Promise<unknown[]> {
  world.cluster.isReachable = false
  await world.crash()
  return await texts(world.open())
}

test('replica - rows that a query has returned survive a reload', () =>
  run(async () => {
    const replica = await openInStep()
    for (const text of ['a', 'b']) await receive(text)
    expect(await texts(replica)).toEqual(['a', 'b'])
    expect(await textsAfterReload()).toEqual(['a', 'b'])
  }))

test('replica - rows that a live query has shown survive a reload', () =>
  run(async () => {
    const replica = await openInStep()
    for (const text of ['a', 'b']) await receive(text)
    for await (const rows of replica.live('SELECT text FROM notes').lists()) {
      expect(rows).toHaveLength(2)
      break
    }
    expect(await textsAfterReload()).toEqual(['a', 'b'])
  }))

test('replica - changes that nobody reads are saved together', () =>
  run(async ({ storage }) => {
    await openInStep()
    const flush = vi.spyOn(storage.files.pages, 'flush')
    for (const text of 'abcdef') await receive(text)
    expect(flush.mock.calls.length).toBeLessThanOrEqual(2)
  }))

test('replica - a full device still shows new rows, and reports that it cannot store them', () =>
  run(async ({ storage }) => {
    const replica = await openInStep()
    await receive('a')
    storage.isFull = true
    await receive('b')
    expect(await texts(replica)).toEqual(['a', 'b'])
    await world.until(replica, ({ problem }) => problem?.code === 'REPLICA_STORAGE_FULL')
  }))

test('replica - stalled storage delays a query, but does not block it', () =>
  run(async ({ storage }) => {
    const replica = await openInStep()
    const stall = Promise.withResolvers<void>()
    vi.spyOn(storage.files.pages, 'flush').mockReturnValue(stall.promise)
    await receive('a')
    expect(await texts(replica)).toEqual(['a'])
    stall.resolve()
  }))
