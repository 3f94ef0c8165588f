/** After a crash of the whole system, a machine continues exactly from the state that it made durable last. */
import {
  cp,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MemoryLevel } from 'memory-level'
import { afterEach, beforeEach, describe, expect, it, test } from 'vitest'
import { createPrng, type Logger, silentLogger } from '../../../src/base/index.ts'
import {
  buffered,
  createKvMachine,
  hasCheckpointAt,
  type KvDatabase,
  type KvMachine,
  levelDatabase,
  MemoryKvDatabase,
} from '../../../src/kv/index.ts'
import { KV_ENCODINGS } from '../../../src/kv/leveldb/database.ts'
import type { KvDigest } from '../../../src/kv/types.ts'
import { item, put, recut, run, shown, snapshotOf, tag } from '../../conformance/kv.ts'
import { runs } from '../../runs.ts'

let dir: string
let path: string
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'debros-kv-'))
  path = join(dir, 'kv')
})
afterEach(() => rm(dir, { recursive: true }))

async function started(database: () => KvDatabase, boot: string, logger: Logger = silentLogger) {
  const machine = createKvMachine({ database, logger, bootId: async () => boot }, { location: path })
  await machine.start()
  return machine
}
const levelDatabaseHere = () => levelDatabase(path, { bootId: async () => 'first' })()
const onDisk = (boot: string, at = path) =>
  started(buffered(levelDatabase(at, { bootId: async () => boot })), boot)

/** What the machine has after the given crash, which is that of the system. */
async function afterCrash(crash: () => Promise<unknown> = async () => {}) {
  await crash()
  const machine = await onDisk('later')
  const state = await machine.digest()
  await machine.stop()
  return state
}

const large = 'x'.repeat(10_000)
/** Writes enough that LevelDB writes tables. */
async function fill(machine: KvMachine, entries = 600): Promise<void> {
  for (let step = 0; step < entries; step += 50) {
    const first = machine.appliedIndex + 1
    const items = Array.from({ length: 50 }, (_, i) =>
      item(first + i, [put(`k${(step + i) % 400}`, `${first + i} ${large}`)]),
    )
    await machine.apply(items)
  }
}

const memory = new MemoryKvDatabase()
describe.each([
  ['LevelDB', (boot: string) => levelDatabase(path, { bootId: async () => boot })],
  ['LevelDB with a write buffer', () => buffered(levelDatabase(path))],
  ['a database in memory', () => () => memory],
])('checkpoint - %s', (_, database) => {
  it('a system crash takes back what came after it, and the log brings that again', async () => {
    const machine = await started(database('first'), 'first')
    await machine.apply(
      [1, 2, 3].map((index) => item(index, [put(`k${index}`, '1')], tag(`r${index}`, index - 1))),
    )
    expect(await machine.checkpoint()).toBe(3)
    const then = await snapshotOf(machine)
    const later = [4, 5].map((index) => item(index, [put('k1', `${index}`)], tag(`r${index}`, index - 1)))
    const outcomes = await machine.apply(later)
    const end = await snapshotOf(machine)
    await machine.stop()

    for (const boot of ['second', 'third']) {
      const rebooted = await started(database(boot), boot)
      expect(rebooted.appliedIndex).toBe(3)
      expect(await snapshotOf(rebooted)).toEqual(then)
      expect(await rebooted.apply(later)).toEqual(outcomes)
      expect(await snapshotOf(rebooted)).toEqual(end)
      await rebooted.stop()
    }
    // Without a crash, everything is still there.
    const restarted = await started(database('third'), 'third')
    expect(restarted.appliedIndex).toBe(5)
    await restarted.stop()
  })
})

describe('checkpoint', () => {
  it('nothing outlives the system in a database that cannot do it', async () => {
    const db = new MemoryLevel<Uint8Array, Uint8Array>(KV_ENCODINGS)
    const machine = await started(() => db, 'first')
    await run(machine, [put('a', '1')])
    expect(await machine.checkpoint()).toBe(1)
    await machine.stop()
    const rebooted = await started(() => db, 'second')
    expect(rebooted.appliedIndex).toBe(0)
    await rebooted.stop()
  })

  it.each([
    ['gathered', buffered(levelDatabaseHere)],
    ['written at once', levelDatabaseHere],
  ])('has exactly what was applied when it was asked for, whatever is %s meanwhile', async (_, database) => {
    const prng = createPrng(7)
    const machine = await started(database, 'first')
    for (let round = 0; round < runs(12, 4); round++) {
      await fill(machine, prng.between(1, 8) * 50)
      const { appliedIndex } = machine
      const [taken, digest] = [machine.checkpoint(), machine.digest()]
      await fill(machine, prng.between(1, 8) * 50)
      expect(await taken).toBe(appliedIndex)
      expect(await hasCheckpointAt(path, appliedIndex)).toBe(true)
      const copy = join(dir, `copy-${round}`)
      await cp(`${path}.checkpoint`, `${copy}.checkpoint`, { recursive: true })
      const reopened = await onDisk('second', copy)
      expect(await reopened.digest()).toEqual(await digest)
      await reopened.stop()
      await rm(copy, { recursive: true })
      await rm(`${copy}.checkpoint`, { recursive: true })
    }
    await machine.stop()
  })

  it('shares tables with the database, and replaces the earlier one', async () => {
    const machine = await onDisk('first')
    await fill(machine)
    for (const name of ['1', '2']) {
      const index = await machine.checkpoint()
      expect(await readdir(`${path}.checkpoint`)).toContain(`${name}-${index}`)
      const files = join(`${path}.checkpoint`, `${name}-${index}`)
      const tables = (await readdir(files)).filter((one) => one.endsWith('.ldb'))
      expect(tables.length).toBeGreaterThan(0)
      for (const table of tables) expect((await stat(join(files, table))).nlink).toBeGreaterThan(1)
      await run(machine, [put('a', '1')])
    }
    await machine.stop()
  })

  it('several at once - each has its own state, and the last one stays', async () => {
    const machine = await onDisk('first')
    const taken: Promise<number>[] = []
    for (let i = 0; i < 5; i++) {
      await run(machine, [put(`k${i}`, '1')])
      taken.push(machine.checkpoint())
    }
    // The database is only closed when they are done.
    await machine.stop()
    expect(await Promise.all(taken)).toEqual([1, 2, 3, 4, 5])
    const rebooted = await onDisk('second')
    expect(await shown(rebooted)).toHaveLength(5)
    await rebooted.stop()
  })

  describe('a power cut', () => {
    let machine: KvMachine
    let whole: KvDigest
    beforeEach(async () => {
      machine = await onDisk('first')
      await fill(machine)
      whole = await machine.digest()
      await machine.checkpoint()
      await fill(machine, 100)
      await machine.stop()
    })

    it.each(['.log', 'MANIFEST', 'CURRENT', '.ldb'])('tears unsynced files: %s', async (kind) => {
      const torn = async () => {
        for (const name of await readdir(path)) {
          if (!name.includes(kind)) continue
          // The tables that it shares with the checkpoint are synced. Only others can be torn.
          const { nlink, size } = await stat(join(path, name))
          if (nlink === 1) await truncate(join(path, name), Math.floor(size / 2))
        }
        await writeFile(join(path, 'open'), '')
      }
      expect(await afterCrash(torn)).toEqual(whole)
    })

    it('loses the whole directory', async () => {
      expect(await afterCrash(() => rm(path, { recursive: true }))).toEqual(whole)
    })

    it('comes while the next checkpoint is made', async () => {
      const unfinished = async () => {
        const staging = join(`${path}.checkpoint`, 'new')
        await mkdir(staging)
        await writeFile(join(staging, 'CURRENT'), 'MANIF')
      }
      expect(await afterCrash(unfinished)).toEqual(whole)
      expect(await readdir(`${path}.checkpoint`)).toEqual([`1-${whole.index}`])
    })

    it('comes before the one before the last is deleted', async () => {
      const names = async () => {
        const newest = join(`${path}.checkpoint`, `10-${whole.index}`)
        await rename(join(`${path}.checkpoint`, `1-${whole.index}`), newest)
        for (const name of ['8-10', '9-17']) await mkdir(join(`${path}.checkpoint`, name))
      }
      expect(await afterCrash(names)).toEqual(whole)
      expect(await readdir(`${path}.checkpoint`)).toEqual([`10-${whole.index}`, '9-17'])
    })

    it('comes while the database is replaced by the checkpoint', async () => {
      const halfReplaced = async () => {
        const names = await readdir(path)
        for (const name of names.filter((one) => one.endsWith('.log'))) await rm(join(path, name))
        await writeFile(join(path, 'replacing'), '')
      }
      await halfReplaced()
      // Although the system has not been restarted, the rest is not trusted.
      const restarted = await onDisk('first')
      expect(await restarted.digest()).toEqual(whole)
      await restarted.stop()
    })

    it('a restore that was interrupted - continues from the checkpoint', async () => {
      const again = await onDisk('first')
      const part = (await snapshotOf(again)).subarray(0, 100_000)
      await expect(again.restore(recut([part], 1_000), again.appliedIndex)).rejects.toMatchObject({
        code: 'KV_SNAPSHOT_INVALID',
      })
      await again.stop()
      const restarted = await onDisk('first')
      expect(restarted.appliedIndex).toBe(whole.index)
      await restarted.stop()
    })
  })

  test('damaged tables that the database shares with it - are not continued from', async () => {
    const machine = await onDisk('first')
    await fill(machine)
    await machine.checkpoint()
    await machine.stop()
    const table = (await readdir(path)).find((name) => name.endsWith('.ldb')) ?? expect.unreachable()
    const bytes = await readFile(join(path, table))
    bytes[500] = (bytes[500] ?? 0) ^ 1
    await writeFile(join(path, table), bytes)
    await writeFile(join(path, 'open'), 'unchecked') // as after two crashes
    const messages: string[] = []
    const logger: Logger = { ...silentLogger, error: (_, message) => void messages.push(message) }
    const restarted = await started(
      buffered(levelDatabase(path, { bootId: async () => 'first' })),
      'first',
      logger,
    )
    expect(restarted.appliedIndex).toBe(0)
    expect(messages).toEqual([
      'the key-value store is corrupt; reverting to its checkpoint, if there is one',
      'the key-value checkpoint is corrupt; discarding it and rebuilding the store',
    ])
    await expect(readdir(`${path}.checkpoint`)).rejects.toThrow('ENOENT')
    // It is as good as new.
    await run(restarted, [put('a', '1')])
    await restarted.checkpoint()
    await restarted.stop()
    const rebooted = await onDisk('second')
    expect(await shown(rebooted)).toEqual(['a=1@1'])
    await rebooted.stop()
  })
})
