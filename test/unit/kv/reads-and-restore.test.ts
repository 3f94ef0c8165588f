import { MemoryLevel } from 'memory-level'
import { expect, it, onTestFinished, vi } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { createKvMachine, type KvApplyItem, type KvMachine } from '../../../src/kv/index.ts'
import { KV_ENCODINGS } from '../../../src/kv/leveldb/database.ts'

const STREAM = { namespace: 'n', name: 'topic:t' }

async function replica(database = new MemoryLevel<Uint8Array, Uint8Array>(KV_ENCODINGS)): Promise<KvMachine> {
  const machine = createKvMachine({ database: () => database, logger: silentLogger }, { location: 'memory' })
  await machine.start()
  onTestFinished(() => machine.stop())
  return machine
}

/** The log. Each entry adds a message. */
function entry(index: number): KvApplyItem {
  const orKeep = { count: 100, bytes: 1_000 }
  const append = { kind: 'append', stream: STREAM.name, data: Uint8Array.of(index), orKeep } as const
  const stamp = { source: 1, readingMs: index, seenIndex: 0, seenMs: 0 }
  return {
    index,
    command: undefined,
    streams: { namespace: 'n', operations: [append] },
    stamp,
    timeMs: index,
  }
}

it('streams - after a restore, nothing is read from what was remembered before', async () => {
  const [ahead, behind] = [await replica(), await replica()]
  const readAfter = async (index: number) => {
    const page = await behind.streams.read(STREAM, { after: { index }, limit: 10, bytesMax: 1_000 })
    return page?.records.map((record) => record.index)
  }
  await behind.apply([entry(1)])
  await readAfter(1)
  await behind.apply([entry(2)])
  expect(await readAfter(1)).toEqual([2])
  await ahead.apply([1, 2, 3, 4].map(entry))
  const snapshot = await ahead.snapshot()
  await behind.restore(snapshot.chunks(), snapshot.appliedIndex)
  snapshot.release()
  expect(await readAfter(1)).toEqual([2, 3, 4])
  await behind.apply([entry(5)])
  expect(await readAfter(2)).toEqual([3, 4, 5])
})

/** A replica with a key and 3 messages, in the middle of a restore that adds a message and lacks the key. */
async function restoring() {
  const database = new MemoryLevel<Uint8Array, Uint8Array>(KV_ENCODINGS)
  const [ahead, behind] = [await replica(), await replica(database)]
  const put = { kind: 'put', key: Uint8Array.of(1), value: Uint8Array.of(2) }
  await behind.apply([...[1, 2, 3].map(entry), { index: 4, command: { namespace: 'n', operations: [put] } }])
  await ahead.apply([1, 2, 3, 5].map(entry))
  const snapshot = await ahead.snapshot()
  const [cleared, resumed] = [Promise.withResolvers(), Promise.withResolvers()]
  async function* chunks() {
    cleared.resolve()
    await resumed.promise
    yield* snapshot.chunks()
  }
  const pinning = vi.spyOn(database, 'snapshot')
  const restored = behind.restore(chunks(), 5).finally(snapshot.release)
  await cleared.promise
  const finish = async () => {
    resumed.resolve()
    await restored
  }
  return { database, behind, finish, closing: vi.spyOn(pinning.mock.results[0].value, 'close') }
}

it('streams - a read that begins during a restore may end after it', async () => {
  const { database, behind, finish, closing } = await restoring()
  const get = database.get.bind(database)
  vi.spyOn(database, 'get').mockImplementationOnce(async (...args) => {
    const head = await get(...args)
    await finish()
    return head
  })
  const page = await behind.streams.read(STREAM, { after: { index: 1 }, limit: 10, bytesMax: 1_000 })
  expect(page.records.map(({ index }) => index)).toEqual([2, 3])
  expect(closing).toHaveBeenCalledOnce()
})

it('view - that is taken during a restore stays readable until it is released', async () => {
  const { behind, finish, closing } = await restoring()
  const [view, other] = [await behind.view('n', new Uint8Array(0)), await behind.view('n', new Uint8Array(0))]
  await finish()
  other.release()
  other.release()
  expect(await Array.fromAsync(view.pages)).toMatchObject([[{ key: Uint8Array.of(1) }]])
  expect(closing).not.toHaveBeenCalled()
  view.release()
  expect(closing).toHaveBeenCalledOnce()
})

it('sizes - that are first counted during a restore are those of the previous state', async () => {
  const { behind, finish } = await restoring()
  const sizes = await behind.sizes(false)
  await finish()
  expect(sizes.get('n')).toMatchObject({ keys: 66 })
})
