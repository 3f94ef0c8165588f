import { MemoryLevel } from 'memory-level'
import { describe, expect, test } from 'vitest'
import { createPrng } from '../../../../src/base/index.ts'
import { ALL_NAMESPACES, EVERYTHING } from '../../../../src/kv/keys.ts'
import {
  KV_ENCODINGS,
  type KvDatabase,
  type KvDatabaseOperation,
} from '../../../../src/kv/leveldb/database.ts'
import { buffered, KeyFilter } from '../../../../src/kv/leveldb/write-buffer.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const put = (key: string, value: string): KvDatabaseOperation => ({
  type: 'put',
  key: bytes(`ns::a::${key}`),
  value: bytes(value),
})
const del = (key: string): KvDatabaseOperation => ({ type: 'del', key: bytes(`ns::a::${key}`) })
/** Values as texts. */
async function read(db: KvDatabase, ...keys: string[]): Promise<(string | undefined)[]> {
  const values = await db.getMany(keys.map((key) => bytes(`ns::a::${key}`)))
  return values.map((value) => value && Buffer.from(value).toString())
}

/** A database that counts visits. */
function counted() {
  const db = new MemoryLevel(KV_ENCODINGS) as unknown as KvDatabase
  const visits = { batch: 0, getMany: 0 }
  for (const name of ['batch', 'getMany'] as const) {
    const run = db[name].bind(db) as (...args: unknown[]) => Promise<unknown>
    Object.assign(db, {
      [name]: (...args: unknown[]) => {
        visits[name]++
        return run(...args)
      },
    })
  }
  return { db, visits }
}

async function contentOf(db: KvDatabase, snapshot?: ReturnType<KvDatabase['snapshot']>): Promise<string[]> {
  const iterator = db.iterator({ ...ALL_NAMESPACES, snapshot })
  const found: string[] = []
  for (;;) {
    const step = await iterator.nextv(7)
    if (step.length === 0) break
    for (const [key, value] of step) found.push(`${Buffer.from(key)}=${Buffer.from(value)}`)
  }
  await iterator.close()
  return found
}

describe('write buffer', () => {
  const get = async (db, key) => (await db.get(bytes(`ns::a::${key}`), {}))?.length

  test('cache - a small value is read from the database once, until its key changes', async () => {
    const { db, visits } = counted()
    const store = buffered(() => db)()
    await store.open()
    await store.batch([put('small', 'tea'), put('large', 'x'.repeat(5_000))], { sync: true })
    for (const _ of [1, 2]) expect([await get(store, 'small'), await get(store, 'large')]).toEqual([3, 5_000])
    expect(visits.getMany).toBe(3)
    await store.batch([put('small', 'milk')], { sync: true })
    expect(await get(store, 'small')).toBe(4)
    await store.clear(ALL_NAMESPACES)
    expect(await get(store, 'small')).toBeUndefined()
  })

  test('cache - a read that a write has overtaken is not cached, nor one that failed', async () => {
    const { db } = counted()
    const store = buffered(() => db)()
    await store.open()
    await store.batch([put('x', 'tea')], { sync: true })
    const { getMany } = db
    db.getMany = () => Promise.reject(new Error('no disk'))
    await expect(get(store, 'x')).rejects.toThrow('no disk')
    db.getMany = async (keys) => {
      const values = await getMany(keys)
      await store.batch([put('x', 'milk')], { sync: false })
      return values
    }
    expect([await get(store, 'x'), await get(store, 'x')]).toEqual([3, 4])
  })

  test('a caller may change a value that it has read', async () => {
    const store = buffered(() => counted().db)()
    await store.open()
    await store.batch([put('x', 'tea')], { sync: false })
    const value = await store.get(bytes('ns::a::x'), {})
    value?.fill(0)
    expect(await read(store, 'x')).toEqual(['tea'])
    expect(await contentOf(store)).toEqual(['ns::a::x=tea'])
  })

  test('reads and snapshots see what was written when they began', async () => {
    const { db } = counted()
    const store = buffered(() => db)()
    await store.open()
    await store.batch([put('x', '1'), put('y', '1')], { sync: false })
    const first = store.snapshot()
    await store.batch([put('x', '2'), del('y')], { sync: false })
    expect(await read(store, 'x', 'y')).toEqual(['2', undefined])
    expect(await store.hasMany([bytes('ns::a::x'), bytes('ns::a::y')])).toEqual([true, false])
    expect(Buffer.from((await store.get(bytes('ns::a::y'), { snapshot: first })) ?? '').toString()).toBe('1')
    expect(await contentOf(store, first)).toEqual(['ns::a::x=1', 'ns::a::y=1'])
    expect(await contentOf(store)).toEqual(['ns::a::x=2'])
    await first.close()
    await store.close()
  })

  test('new keys and small writes need no visit, and closing stores everything', async () => {
    const { db, visits } = counted()
    const store = buffered(() => db)()
    await store.open()
    await store.clear(ALL_NAMESPACES)
    for (let i = 0; i < 1_000; i++) {
      expect(await read(store, `${i}`)).toEqual([undefined])
      await store.batch([put(`${i}`, `${i}`)], { sync: false })
    }
    expect(visits.batch).toBeLessThan(10)
    expect(visits.getMany).toBeLessThan(20)
    await store.close()
    await db.open()
    expect(await contentOf(db)).toHaveLength(1_000)
    await db.close()
  })

  test('after a restart, keys are unknown until somebody has gone through all', async () => {
    const { db, visits } = counted()
    await db.open()
    await db.batch([put('old', '1')], { sync: false })
    const store = buffered(() => db)()
    expect(await read(store, 'old', 'new')).toEqual(['1', undefined])
    await contentOf(store, store.snapshot())
    visits.getMany = 0
    expect(await read(store, 'new')).toEqual([undefined])
    expect(visits.getMany).toBe(0)
    expect(await read(store, 'old')).toEqual(['1'])
    await store.close()
  })

  test('a failed write is reported to the next who writes, and to those who need it', async () => {
    const { db } = counted()
    const store = buffered(() => db)()
    await store.open()
    db.batch = () => Promise.reject(new Error('disk full'))
    await store.batch([put('x', '1')], { sync: false })
    await expect(contentOf(store)).rejects.toThrow('disk full')
    await expect(store.batch([put('y', '1')], { sync: false })).rejects.toThrow('disk full')
    await store.close()
  })

  test('random writes and reads give what they would without it', async () => {
    const prng = createPrng(3)
    const [plain, { db }] = [new MemoryLevel(KV_ENCODINGS) as unknown as KvDatabase, counted()]
    const store = buffered(() => db)()
    await Promise.all([plain.open(), store.open()])
    for (let round = 0; round < 300; round++) {
      const operations = Array.from({ length: prng.between(1, 20) }, () => {
        const key = `${prng.between(0, 500)}`
        return prng.chance(0.3) ? del(key) : put(key, 'v'.repeat(prng.between(0, 3_000)) + round)
      })
      for (const each of [plain, store]) await each.batch(operations, { sync: prng.chance(0.05) })
      const keys = Array.from({ length: 20 }, () => `${prng.between(0, 500)}`)
      expect(await read(store, ...keys)).toEqual(await read(plain, ...keys))
      if (prng.chance(0.1)) expect(await contentOf(store)).toEqual(await contentOf(plain))
    }
    await store.clear(EVERYTHING)
    expect(await contentOf(store)).toEqual([])
    await Promise.all([plain.close(), store.close()])
  })
})

describe('key filter', () => {
  test('knows every key that was added, and few others', () => {
    const filter = new KeyFilter()
    for (let i = 0; i < 100_000; i++) filter.add(`ns::default::key${i}`)
    let [missed, mistaken] = [0, 0]
    for (let i = 0; i < 100_000; i++) {
      if (!filter.has(`ns::default::key${i}`)) missed++
      if (filter.has(`ns::default::other${i}`)) mistaken++
    }
    expect(missed).toBe(0)
    expect(mistaken).toBeLessThan(500)
  })
})

test('single keys that are asked for at the same moment take one visit, and each gets its own value', async () => {
  const { db, visits } = counted()
  await db.batch([put('a', '1'), put('b', '2')], { sync: false })
  const buffer = buffered(() => db)()
  await buffer.batch([put('c', '3')], { sync: false })
  const get = async (key) => (await buffer.get(bytes(`ns::a::${key}`), {}))?.at(0)
  expect(await Promise.all(['b', 'none', 'c', 'a', 'b'].map(get))).toEqual([50, undefined, 51, 49, 50])
  expect(visits.getMany).toBe(1)
  expect(await get('a')).toBe(49)
})
