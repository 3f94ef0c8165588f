import { MemoryLevel } from 'memory-level'
import { describe, expect, test, vi } from 'vitest'
import { createPrng, silentLogger } from '../../../../src/base/index.ts'
import { buffered, createKvMachine } from '../../../../src/kv/index.ts'
import { ALL_NAMESPACES, SIZES } from '../../../../src/kv/keys.ts'
import { KV_ENCODINGS } from '../../../../src/kv/leveldb/database.ts'

const bytes = (text) => new TextEncoder().encode(text)
const stampAt = (readingMs) => ({ source: 1, readingMs, seenIndex: 0, seenMs: 0 })
const put = (key, size, ttlMs) => ({ kind: 'put', key: bytes(key), value: new Uint8Array(size), ttlMs })
const append = (size) => ({
  kind: 'append',
  stream: 'topic:t',
  data: new Uint8Array(size),
  orKeep: { count: 2, bytes: 10_000, ageMs: 500 },
})

async function open(db = new MemoryLevel(KV_ENCODINGS), database = () => db) {
  const machine = createKvMachine(
    { database, logger: silentLogger, bootId: async () => '1' },
    { location: 'memory' },
  )
  await machine.start()
  const apply = (item, nowMs = 0) =>
    machine.apply([{ index: machine.appliedIndex + 1, stamp: stampAt(nowMs), ...item }])
  return {
    db,
    machine,
    apply,
    keys: (namespace, ...operations) => apply({ command: { namespace, operations } }),
    topics: (namespace, ...operations) => apply({ streams: { namespace, operations } }),
    sizes: async (maySave = true) => Object.fromEntries(await machine.sizes(maySave)),
  }
}

describe('sizes of namespaces', () => {
  test('follow writes, deletions, trimming and expiry, without the history for change feeds', async () => {
    const { apply, keys, topics, sizes } = await open()
    await keys('a', put('k', 100))
    expect(await sizes()).toEqual({ a: { keys: 165, topics: 0 } })
    await apply({ followed: { namespace: 'a', leaseMs: 9_000, limits: { count: 10, bytes: 10_000 } } })
    await keys('a', put('k', 10), put('brief', 31, 100), { kind: 'increment', key: bytes('n'), by: 100 })
    await topics('b', append(1_000), append(100), append(10))
    expect(await sizes()).toEqual({
      a: { keys: 75 + 100 + 68, topics: 0 },
      b: { keys: 0, topics: 3 * 64 + 110 },
    })
    await apply({}, 1_000)
    expect(await sizes()).toEqual({ a: { keys: 75 + 68, topics: 0 }, b: { keys: 0, topics: 64 } })
    await keys('a', { kind: 'delete', key: bytes('k') }, { kind: 'delete', key: bytes('n') })
    await topics('b', { kind: 'keep', stream: 'topic:t', limits: undefined })
    expect(await sizes()).toEqual({})
  })

  test('are not saved before that is allowed; afterwards a start does not count again', async () => {
    const first = await open()
    await first.sizes(false)
    await first.keys('a', put('k', 100))
    expect(await first.db.keys(SIZES).all()).toEqual([])
    await first.sizes()
    await first.keys('b', put('k', 200))
    await first.machine.stop()

    const iterator = vi.spyOn(first.db, 'iterator')
    const second = await open(first.db)
    await second.keys('a', put('k', 1))
    expect(await second.sizes()).toEqual({ a: { keys: 66, topics: 0 }, b: { keys: 265, topics: 0 } })
    expect(iterator).not.toHaveBeenCalledWith(expect.objectContaining(ALL_NAMESPACES))
  })

  test('are replaced by a restore, also after the next start', async () => {
    const [source, target] = [await open(), await open()]
    await target.sizes()
    await target.keys('old', put('k', 100))
    await source.keys('new', put('k', 200))
    await target.machine.restore((await source.machine.snapshot()).chunks(), 1)
    expect(await target.sizes()).toEqual({ new: { keys: 265, topics: 0 } })
    await target.machine.stop()
    expect(await (await open(target.db)).sizes()).toEqual({ new: { keys: 265, topics: 0 } })
  })

  test.each([false, true])(
    'are exact if they are counted during writes (buffered: %s)',
    async (isBuffered) => {
      for (let seed = 1; seed <= 30; seed++) {
        const prng = createPrng(seed)
        const db = new MemoryLevel(KV_ENCODINGS)
        const batch = db.batch.bind(db)
        const store = await open(db, isBuffered ? buffered(() => db) : () => db)
        let [counting, batches] = [undefined, 0]
        vi.spyOn(db, 'batch').mockImplementation(async (...args) => {
          await new Promise(setImmediate)
          if (++batches === 1 + (seed % 5)) counting = store.sizes()
          await new Promise(setImmediate)
          return batch(...args)
        })
        const model = new Map()
        for (let i = 0; i < 10; i++) {
          const [key, size] = [`k${prng.between(0, 3)}`, prng.between(0, 999)]
          model.set(key, 66 + size)
          await store.keys('a', put(key, size))
        }
        await counting
        expect((await store.sizes()).a.keys).toBe([...model.values()].reduce((sum, size) => sum + size))
        await store.machine.stop()
      }
    },
  )
})
