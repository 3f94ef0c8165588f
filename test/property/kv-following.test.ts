/**
 * A copy that is only updated from the history of keys equals the keys: after random commands in random batches, keys
 * that expire, restarts, and moves to another machine.
 */
import { MemoryLevel } from 'memory-level'
import { expect, test } from 'vitest'
import { createPrng, silentLogger } from '../../src/base/index.ts'
import { createKvMachine, decodeKeyChanges, historyOfKeys } from '../../src/kv/index.ts'
import { KV_ENCODINGS } from '../../src/kv/leveldb/database.ts'
import { collect } from '../conformance/kv.ts'
import { runs } from '../runs.ts'

const KEYS = 6
const STEPS = 60
const LIMITS = { count: 1_000, bytes: 1e6 }

test('the history of keys reports every change', { tags: 'ci' }, async () => {
  for (let seed = 1; seed <= runs(200); seed++) await follow(seed)
})

test('the history of keys ends with its lease', async () => {
  const { machine } = await newMachine()
  const at = (index, item) =>
    machine.apply([{ index, stamp: { source: 1, readingMs: 100 * index, seenIndex: 0, seenMs: 0 }, ...item }])
  const followed = { namespace: 'a', leaseMs: 250, limits: LIMITS }
  const put = { operations: [{ kind: 'put', key: Buffer.from('k'), value: Buffer.from('v') }] }
  const records = async () =>
    (await machine.streams.read(historyOfKeys('a'), { limit: 10, bytesMax: 1e6 }))?.records.length
  await at(1, { command: { namespace: 'a', ...put } })
  expect(await records()).toBeUndefined()
  await at(2, { followed })
  await at(3, { command: { namespace: 'a', ...put } })
  await at(4, { followed })
  await at(5, { command: undefined })
  expect(await records()).toBe(1)
  await at(7, { command: undefined })
  expect(await records()).toBeUndefined()
  await machine.stop()
})

async function newMachine(level = new MemoryLevel(KV_ENCODINGS)) {
  const components = { database: () => level, logger: silentLogger, bootId: async () => 'boot' }
  const machine = createKvMachine(components, { location: 'memory' })
  await machine.start()
  return { machine, level }
}

async function follow(seed) {
  const random = createPrng(seed)
  let { machine, level } = await newMachine()
  let index = 0
  const stamp = () => ({ source: 1, readingMs: 10 * index, seenIndex: 0, seenMs: 0 })
  const followed = { namespace: 'a', leaseMs: 1e6, limits: LIMITS }
  await machine.apply([{ index: ++index, command: undefined, followed, stamp: stamp() }])
  for (let step = 0; step < STEPS; step++) {
    const items = Array.from({ length: random.between(1, 4) }, () => {
      index++
      if (random.chance(0.3)) return { index, command: undefined, stamp: stamp(), timeMs: index }
      const operations = Array.from({ length: random.between(1, 4) }, () => operationOf(random))
      const namespace = random.chance(0.9) ? 'a' : 'b'
      return { index, command: { namespace, operations }, stamp: stamp(), timeMs: index }
    })
    await machine.apply(items)
    if (random.chance(0.1)) {
      await machine.stop()
      ;({ machine, level } = await newMachine(level))
    }
    if (random.chance(0.1)) {
      const snapshot = await machine.snapshot()
      const chunks = await collect(snapshot.chunks())
      snapshot.release()
      await machine.stop()
      ;({ machine, level } = await newMachine())
      await machine.restore(
        (async function* () {
          yield* chunks
        })(),
        snapshot.appliedIndex,
      )
    }
  }
  const copy = new Map()
  const { records } = await machine.streams.read(historyOfKeys('a'), { limit: 1_000, bytesMax: 1e9 })
  let last = 0
  for (const { index: at, timeMs, data } of records) {
    expect(at).toBeGreaterThan(last)
    expect(timeMs).toBe(at)
    last = at
    for (const { kind, key, value } of decodeKeyChanges(data)) {
      const name = Buffer.from(key).toString()
      if (kind === 'put') copy.set(name, [Buffer.from(value).toString(), at])
      else expect(copy.delete(name), `seed ${seed}: ${name} was there`).toBe(true)
    }
  }
  const view = await machine.view('a', new Uint8Array())
  const entries = (await collect(view.pages)).flat()
  view.release()
  const found = entries.map(({ key, value, revision }) => [
    Buffer.from(key).toString(),
    [Buffer.from(value).toString(), revision],
  ])
  expect([...copy].sort(), `seed ${seed}`).toEqual(found)
  await machine.stop()
}

function operationOf(random) {
  const key = Buffer.from(`k${random.between(0, KEYS)}`)
  const value = Buffer.from(`${random.between(0, 3)}`)
  const lifetime = random.chance(0.3) ? { ttlMs: random.between(1, 200) } : {}
  return random.pick([
    { kind: 'put', key, value, ...lifetime },
    { kind: 'delete', key },
    { kind: 'touch', key, ...lifetime },
    { kind: 'increment', key, by: 1, ...lifetime },
    { kind: 'compare-and-swap', key, expected: { kind: 'absent' }, value, ...lifetime },
    { kind: 'compare-and-swap', key, expected: { kind: 'value', value }, value: undefined },
  ])
}
