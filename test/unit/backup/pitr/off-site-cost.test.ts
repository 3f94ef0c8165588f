/** What the off-site archive costs in bytes and requests. The clock is simulated, and so is the size of encryption. */
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { Catalog, uniqueName } from '../../../../src/backup/pitr/catalog.ts'
import { packEntries } from '../../../../src/backup/pitr/frames.ts'
import type { ObjectStore } from '../../../../src/backup/stores/object-store.ts'
import { archiveIn, DAY_MS, entryOf, range, START_MS } from './fake-archive.ts'
import { copyOf, signal } from './fake-off-site.ts'

async function* encrypt(chunks: AsyncIterable<Uint8Array>) {
  yield Buffer.alloc(200) // the header of age, its nonce, and a tag
  yield* chunks
}

/** A cluster that keeps everything it is given, none of which can be compressed much. */
function metered() {
  const objects = new Map<string, { content: Buffer; version: string }>()
  const cost = { logBytes: 0, bytes: 0, puts: 0, reads: 0 }
  const store: ObjectStore = {
    url: 'memory',
    versionOf: async (name) => {
      cost.reads++
      return objects.get(name)?.version ?? null
    },
    checkReadable: async () => {},
    read: (name, save) => save(Readable.from([objects.get(name)!.content])),
    write: async (name, chunks) => {
      const content = await buffer(Readable.from(chunks))
      cost.bytes += content.length
      objects.set(name, { content, version: String(++cost.puts) })
      return String(cost.puts)
    },
    remove: async (name) => objects.delete(name) || true,
    close: () => {},
  }
  let [nowMs, index] = [START_MS, 0]
  const now = () => nowMs
  const archive = archiveIn({ now })
  const copy = copyOf(archive, store, { now, encrypt })
  const state: Uint8Array[] = []
  archive.takeStates(async () => ({ index, chunks: Readable.from([...state]), release: () => {} }))
  const run = async (looks: number, { everyMs = 3_000, bytes = 0 }) => {
    for (let look = 0; look < looks; look++) {
      nowMs += everyMs
      const entry = entryOf(++index, { timeMs: nowMs, sql: randomBytes(bytes * 0.75).toString('base64') })
      cost.logBytes += packEntries([entry]).length
      state.push(entry.data)
      archive.applied([entry])
      await copy.look()
      expect(copy.status?.problem).toBeUndefined()
      expect(copy.status?.behindMs).toBeLessThanOrEqual(15_000)
    }
  }
  return { store, objects, cost, run }
}

test('archive copy - 0.8 MB in five minutes', async () => {
  const { cost, run } = metered()
  await run(100, { bytes: 8_000 })
  expect(cost.bytes).toBeLessThan(cost.logBytes)
  expect(cost.puts).toBeLessThanOrEqual(2 * 100 + 1)
})

test('archive copy - a week costs less than four times its log, with base snapshots and catalogs', async () => {
  const { cost, objects, run } = metered()
  const looks = 7 * 96 + 8
  await run(looks, { everyMs: DAY_MS / 96, bytes: 2_000 })
  expect([...objects.keys()].filter((name) => name.startsWith('base'))).toHaveLength(2)
  expect(cost.bytes).toBeLessThan(4 * cost.logBytes)
  expect(cost.puts).toBeLessThan(2.05 * looks)
  expect(cost.reads).toBeLessThan(2.05 * looks)
  expect(objects.size).toBeLessThan(300)
})

test('archive copy - so does every upload once the catalog has the files of the whole retention period', async () => {
  const { store, cost, objects, run } = metered()
  await run(1, { bytes: 600 })
  // One file for every 256 uploads in 10.5 days.
  const logs = range(1, 1_182).map((at) => ({
    ...{
      kind: 'log',
      name: uniqueName(`log-${at * 7_919}`, '.age'),
      from: at * 7_919,
      to: at * 7_919 + 7_918,
    },
    ...{
      term: 1,
      times: [START_MS + at * 768_311, START_MS + at * 768_313],
      bytes: 150_000 + at * 37,
      frames: 1,
    },
  })) as never
  const catalog = new Catalog(store)
  await catalog.read(signal)
  const full = { id: 9, cluster: 'another', ancestors: [], sinceMs: 0, bases: [], logs }
  await catalog.write([full, ...catalog.timelines], signal)
  await run(255, { bytes: 600 })
  Object.assign(cost, { logBytes: 0, bytes: 0 })
  await run(256, { bytes: 600 })
  expect(cost.bytes).toBeLessThan(4 * cost.logBytes)
  await run(1, { bytes: 600 })
  expect([...objects.keys()].filter((name) => name.startsWith('log'))).toHaveLength(3)
})

test('archive copy - a steady trickle of tiny writes is uploaded in batches', async () => {
  const { cost, run } = metered()
  await run(350, { bytes: 40 })
  Object.assign(cost, { logBytes: 0, bytes: 0 })
  await run(100, { bytes: 40 })
  expect(cost.bytes).toBeLessThan(4 * cost.logBytes)
})
