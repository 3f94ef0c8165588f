/** The ordered stores beneath the log: one contract, two implementations, and LevelDB's own failures. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { AssertionError } from '../../../../src/base/assert.ts'
import { createMemoryFiles, MemoryDisk } from '../../../../src/raft/index.ts'
import { createLevelStore, levelStoreOver } from '../../../../src/raft/log/level-store.ts'
import {
  type OrderedStore,
  SealedStore,
  type StoreOperation,
  type StoreRecord,
} from '../../../../src/raft/log/record-store.ts'
import { createDiskFiles } from '../../../../src/raft/log/segments/disk-files.ts'
import { recordsOn } from './records.ts'

function batch(store: OrderedStore, operations: StoreOperation[]): Promise<void> {
  return store.batch(operations)
}

function scan(store: OrderedStore, from: number[], to: number[]): Promise<readonly StoreRecord[]> {
  return store.scan(Uint8Array.of(...from), Uint8Array.of(...to))
}

const put = (key: number[], value: number): StoreOperation => ({
  type: 'put',
  key: Uint8Array.of(...key),
  value: Uint8Array.of(value),
})
const del = (key: number[]): StoreOperation => ({ type: 'delete', key: Uint8Array.of(...key) })
const range = (from: number[], to: number[]): StoreOperation => ({
  type: 'delete-range',
  from: Uint8Array.of(...from),
  to: Uint8Array.of(...to),
})
const shown = (records: readonly StoreRecord[]) =>
  records.map(({ key, value }) => `${[...key].join('.')}=${[...value].join('.')}`)

let dir: string
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'debros-store-'))
})
afterEach(() => rm(dir, { recursive: true }))

const kinds: Record<string, () => Promise<{ store: OrderedStore; close(): Promise<void> }>> = {
  'a sealed file': async () => ({ store: await recordsOn(new MemoryDisk()), close: async () => {} }),
  LevelDB: async () => {
    const store = createLevelStore(dir)
    await store.open()
    return { store, close: () => store.close() }
  },
}

describe.each(Object.keys(kinds))('ordered store on %s', (kind) => {
  let store: OrderedStore
  let close: () => Promise<void>
  beforeEach(async () => {
    const made = await kinds[kind]?.()
    store = made?.store ?? expect.unreachable('a known kind')
    close = made?.close ?? (async () => {})
  })
  afterEach(() => close())

  it('scan - half-open, in byte order', async () => {
    await batch(store, [
      put([1, 255], 1),
      put([2], 2),
      put([1], 3),
      put([128, 0], 4),
      put([0, 9], 5),
      put([3], 6),
    ])
    expect(shown(await scan(store, [1], [3]))).toEqual(['1=3', '1.255=1', '2=2'])
    expect(shown(await scan(store, [], [255]))).toEqual(['0.9=5', '1=3', '1.255=1', '2=2', '3=6', '128.0=4'])
  })

  it('batch - operations take effect in order', async () => {
    await batch(store, [put([1], 1), put([2], 1), put([3], 1)])
    await batch(store, [put([5], 1), range([2], [6]), put([3], 2), put([4], 2), del([4]), put([1], 2)])
    expect(shown(await scan(store, [], [255]))).toEqual(['1=2', '3=2'])
  })

  it('batch - copies the written data', async () => {
    const value = Uint8Array.of(1)
    await batch(store, [{ type: 'put', key: Uint8Array.of(1), value }])
    value[0] = 2
    const [record] = await scan(store, [], [255])
    if (record !== undefined) record.value[0] = 3
    expect(shown(await scan(store, [], [255]))).toEqual(['1=1'])
  })

  it('scan - takes several steps', async () => {
    const operations = Array.from({ length: 5000 }, (_, i) => put([i >> 8, i & 255], i & 255))
    await batch(store, operations)
    const records = await scan(store, [], [255])
    expect(records).toHaveLength(5000)
    expect(records[4999]?.key).toEqual(Uint8Array.of(4999 >> 8, 4999 & 255))
  })
})

describe('sealed file', () => {
  const one = put([1], 1)

  it('batch - is there at the next start, on disk as well', async () => {
    const files = createDiskFiles(dir)
    const store = new SealedStore(files, 'records')
    expect(await store.open()).toBe(false)
    await batch(store, [one, put([2], 2)])
    const again = new SealedStore(files, 'records')
    expect(await again.open()).toBe(true)
    expect(shown(await scan(again, [], [255]))).toEqual(['1=1', '2=2'])
    await files.close()
    await expect(batch(store, [one])).rejects.toMatchObject({ code: 'RAFT_STORAGE_FAILED', path: dir })
    expect(shown(await scan(store, [], [255]))).toEqual(['1=1', '2=2'])
  })

  it('batch - a crash leaves the records before it', async () => {
    const disk = new MemoryDisk()
    await batch(await recordsOn(disk), [one])
    const store = await recordsOn(disk)
    void store.batch([put([1], 2)]).finally(() => expect.unreachable('nobody is left to hear of it'))
    disk.crash()
    expect(shown(await scan(await recordsOn(disk), [], [255]))).toEqual(['1=1'])
  })

  it('open - any flipped bit, and any missing end, is noticed', async () => {
    const disk = new MemoryDisk()
    await batch(await recordsOn(disk), [one])
    const whole = disk.files.get('records') ?? expect.unreachable('the file is there')
    const damaged = {
      code: 'RAFT_LOG_DAMAGED',
      path: 'memory',
      message: expect.stringMatching(/file records/),
    }
    for (let i = 0; i < whole.length; i++) {
      const flipped = whole.slice()
      flipped[i] = (flipped[i] ?? 0) ^ (1 << (i % 8))
      for (const bytes of [flipped, whole.slice(0, i)]) {
        disk.files.set('records', bytes)
        await expect(new SealedStore(createMemoryFiles({ disk }), 'records').open()).rejects.toMatchObject(
          damaged,
        )
      }
    }
  })
})

describe('LevelDB store - failures', () => {
  it('open - a directory that another process holds', async () => {
    const script = `
      const { Level } = require('level')
      new Level(process.argv[1]).open().then(() => { process.stdout.write('held'); process.stdin.resume() })`
    const child = spawn(process.execPath, ['-e', script, dir], { stdio: ['pipe', 'pipe', 'inherit'] })
    try {
      await once(child.stdout, 'data')
      await expect(createLevelStore(dir).open()).rejects.toMatchObject({
        code: 'DATA_DIR_IN_USE',
        path: dir,
        message: expect.stringContaining(`${dir} is used by another process`),
      })
    } finally {
      child.stdin.end()
      child.kill()
      await once(child, 'exit')
    }
  })

  it('open - an impossible directory', async () => {
    const path = join(dir, 'file')
    await writeFile(path, 'not a directory')
    await expect(createLevelStore(path).open()).rejects.toMatchObject({
      code: 'DATA_DIR_UNREADABLE',
      path,
      message: expect.stringContaining(`cannot open ${path}`),
    })
  })

  it('open - a database that lost a file', async () => {
    const store = createLevelStore(dir)
    await store.open()
    await store.close()
    for (const name of await readdir(dir)) if (name.startsWith('MANIFEST')) await rm(join(dir, name))
    await expect(createLevelStore(dir).open()).rejects.toMatchObject({ code: 'DATA_DIR_UNREADABLE' })
  })

  it('batch and scan - an error reaches the callback with the place', async () => {
    const store = createLevelStore(dir)
    await store.open()
    await store.close()
    const failed = { code: 'RAFT_STORAGE_FAILED', path: dir, outcome: 'unknown' }
    await expect(batch(store, [put([1], 1)])).rejects.toMatchObject(failed)
    await expect(scan(store, [0], [1])).rejects.toMatchObject(failed)
  })

  it('batch - is synced, and not repeated when it failed', async () => {
    const synced: boolean[] = []
    let failure: Error | undefined
    const database = {
      open: async () => {},
      close: async () => {},
      batch: async (_: unknown, { sync }: { sync: boolean }) => {
        synced.push(sync)
        if (failure !== undefined) throw failure
      },
      iterator: () => ({ nextv: async () => [], close: async () => {} }),
      keys: () => ({ all: async () => [] }),
    }
    const store = levelStoreOver({ database: () => database }, { location: 'nowhere' })
    await store.open()
    await batch(store, [put([1], 1), range([2], [3])])
    expect(synced).toEqual([true])
    failure = new Error('EIO: i/o error')
    await expect(batch(store, [put([1], 2)])).rejects.toMatchObject({ code: 'RAFT_STORAGE_FAILED' })
    expect(synced).toEqual([true, true])
  })

  it('lifecycle - nothing is touched before open', async () => {
    const path = join(dir, 'untouched')
    const store = createLevelStore(path)
    expect(() => store.scan(Uint8Array.of(0), Uint8Array.of(1))).toThrow(AssertionError)
    await store.close()
    expect(await readdir(dir)).toEqual([])
  })

  it('lifecycle - open creates the directory, and both calls may be repeated', async () => {
    const path = join(dir, 'deep', 'down')
    const store = createLevelStore(path)
    await Promise.all([store.open(), store.open()])
    await store.open()
    await batch(store, [put([1], 1)])
    await Promise.all([store.close(), store.close()])
    await store.close()
    const again = createLevelStore(path)
    await again.open()
    expect(shown(await scan(again, [], [255]))).toEqual(['1=1'])
    await again.close()
  })
})
