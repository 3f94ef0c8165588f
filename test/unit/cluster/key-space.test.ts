import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { KeySpace } from '../../../src/cluster/disk/key-space.ts'
import { buffered, createKvMachine, levelDatabase } from '../../../src/kv/index.ts'
import { temporaryDirectory } from '../cli/temporary-directory.ts'

const MIB = 2 ** 20

async function storeWithKeys() {
  const path = join(temporaryDirectory(), 'kv')
  const kv = createKvMachine(
    { database: buffered(levelDatabase(path)), logger: silentLogger },
    { location: path },
  )
  await kv.start()
  onTestFinished(() => kv.stop())
  const keys = Array.from({ length: 24 }, () => randomBytes(16))
  const forEachKey = async (operation) => {
    for (const key of keys)
      await kv.apply([
        { index: kv.appliedIndex + 1, command: { namespace: 'a', operations: [operation(key)] } },
      ])
  }
  await forEachKey((key) => ({ kind: 'put', key, value: randomBytes(MIB / 2) }))
  const space = new KeySpace(kv)
  await space.update(0)
  return {
    kv,
    space,
    deleteAll: () => forEachKey((key) => ({ kind: 'delete', key })),
    /** The first measurement only notices that the keys have shrunk. */
    compacts: async (usableBytes = Infinity) =>
      (await space.update(usableBytes)) || (await space.update(usableBytes)),
    diskBytes: () => readdirSync(path).reduce((sum, name) => sum + statSync(join(path, name)).size, 0),
    /** Counts a file once, however many checkpoints link to it. */
    bytesWithCheckpoints: () => {
      const files = [path, `${path}.checkpoint`].flatMap((directory) =>
        readdirSync(directory, { recursive: true }).map((name) => statSync(join(directory, name))),
      )
      return [...new Map(files.map(({ ino, size }) => [ino, size])).values()].reduce((a, b) => a + b)
    },
  }
}

test('key space - reserves room for the files that both checkpoints retain after compactions', async () => {
  const { kv, space, bytesWithCheckpoints } = await storeWithKeys()
  const compactAll = async () => {
    // The lowest and the highest key make a table that overlaps all others.
    const operations = [0, 255].map((byte) => ({
      kind: 'put',
      key: Buffer.alloc(17, byte),
      value: randomBytes(1),
    }))
    await kv.apply([{ index: kv.appliedIndex + 1, command: { namespace: 'a', operations } }])
    expect(await kv.freeSpace('compact', performance.now())).toBe(true)
  }
  await compactAll()
  await kv.checkpoint()
  const before = bytesWithCheckpoints()
  await compactAll()
  await kv.checkpoint()
  await compactAll()
  const growth = bytesWithCheckpoints() - before
  expect(growth).toBeGreaterThan(20 * MIB)
  expect(growth).toBeLessThan(space.reserveBytes + MIB)
})

test('key space - is freed once a backup that began before the deletion has ended', async () => {
  const { kv, deleteAll, compacts, diskBytes } = await storeWithKeys()
  const backup = await kv.snapshot()
  await deleteAll()
  expect(await compacts()).toBe(false)
  backup.release()
  await expect.poll(compacts).toBe(true)
  expect(diskBytes()).toBeLessThan(MIB)
  expect(await compacts()).toBe(false)
})

test('key space - is freed during a backup that began after the deletion', async () => {
  const { kv, deleteAll, compacts, diskBytes } = await storeWithKeys()
  const earlier = await kv.snapshot()
  await deleteAll()
  expect(await compacts()).toBe(false)
  const later = await kv.snapshot()
  earlier.release()
  await expect.poll(compacts).toBe(true)
  expect(diskBytes()).toBeLessThan(MIB)
  later.release()
})

test('key space - is freed once a backup that was reading during the compaction has ended', async () => {
  const { kv, deleteAll, compacts, diskBytes } = await storeWithKeys()
  await deleteAll()
  const operations = Array.from({ length: 8 }, () => ({
    kind: 'put',
    key: randomBytes(16),
    value: randomBytes(MIB / 2),
  }))
  for (const operation of operations)
    await kv.apply([{ index: kv.appliedIndex + 1, command: { namespace: 'a', operations: [operation] } }])
  await compacts(0)
  const backup = await kv.snapshot()
  const chunks = backup.chunks()[Symbol.asyncIterator]()
  for (let bytes = 0; bytes < MIB; ) bytes += (await chunks.next()).value.length
  const idle = await kv.view('a', new Uint8Array())
  onTestFinished(() => idle.release())
  expect(await compacts()).toBe(true)
  expect(diskBytes()).toBeGreaterThan(12 * MIB)
  await chunks.return()
  backup.release()
  await expect.poll(compacts).toBe(true)
  expect(diskBytes()).toBeLessThan(5 * MIB)
  expect(await compacts()).toBe(false)
})
