/** Data of 5bd3c95 is moved out of LevelDB completely, wherever the first starts are interrupted. */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { MemoryLevel } from 'memory-level'
import { describe, expect, it } from 'vitest'
import {
  createMemoryFiles,
  MemoryDisk,
  openLogDirectory,
  readFounding,
  readIdentity,
  readRecovery,
  SegmentDirectory,
  writeFounding,
} from '../../../../../src/raft/index.ts'
import { LevelDirectory } from '../../../../../src/raft/log/legacy/level-log.ts'
import { finishMove, moveFromLevel } from '../../../../../src/raft/log/level-migration.ts'
import { createLevelStore, type LevelStore, levelStoreOver } from '../../../../../src/raft/log/level-store.ts'
import { DATA_FORMAT_VERSION, identityKey } from '../../../../../src/raft/log/node-records.ts'
import type { StoreRecord } from '../../../../../src/raft/log/record-store.ts'
import type { LogFiles } from '../../../../../src/raft/log/segments/files.ts'
import { copied } from '../../../../fixtures/released/copied.ts'
import { GROUP } from './level-records.ts'

const RELEASED = join(import.meta.dirname, '../../../../fixtures/released/5bd3c95')
const INIT = { groupId: GROUP }

const scanAll = (level: LevelStore) => level.scan(new Uint8Array(0), new Uint8Array(6).fill(0xff))

/** The records that 5bd3c95 stored next to its snapshots. */
async function releasedRecords(name: string): Promise<readonly StoreRecord[]> {
  return await copied(join(RELEASED, name), async (copy) => {
    const level = createLevelStore(join(copy, 'raft'))
    await level.open()
    const records = await scanAll(level)
    await level.close()
    return records
  })
}

/** A LevelDB and a disk that outlive the processes that use them. */
class Machine {
  readonly #database = new MemoryLevel<Uint8Array, Uint8Array>({ keyEncoding: 'view', valueEncoding: 'view' })
  readonly #disk = new MemoryDisk()
  /** How many operations the current process may still do, and whether the last one takes effect. */
  #left = Number.POSITIVE_INFINITY
  #isDone = true
  #killed = Promise.withResolvers<'killed'>()

  async level(): Promise<LevelStore> {
    const level = levelStoreOver({ database: () => this.#database }, { location: 'there' })
    await level.open()
    return {
      ...level,
      batch: (operations) => this.#operate(() => level.batch(operations)),
    }
  }

  directory(): SegmentDirectory {
    const files = createMemoryFiles({ disk: this.#disk })
    const counted = <A extends unknown[], T>(run: (...args: A) => Promise<T>) => {
      return (...args: A) => this.#operate(() => run(...args))
    }
    const watched: LogFiles = {
      ...files,
      create: counted(files.create),
      replace: counted(files.replace),
      remove: counted(files.remove),
    }
    return new SegmentDirectory({ files: watched }, INIT)
  }

  async #operate<T>(run: () => Promise<T>): Promise<T> {
    this.#left--
    const result = this.#left > 0 || this.#isDone ? await run() : undefined
    if (this.#left > 0) return result as T // it ran
    this.#killed.resolve('killed')
    return await new Promise<never>(() => {})
  }

  /** Runs the start of a process, and kills it at its nth change of the stored data. */
  async start(operations = Number.POSITIVE_INFINITY, isDone = true): Promise<SegmentDirectory | 'killed'> {
    this.#left = operations
    this.#isDone = isDone
    this.#killed = Promise.withResolvers()
    const level = await this.level()
    const directory = this.directory()
    const starting = async () => {
      if (await directory.open()) await finishMove(level)
      else await moveFromLevel(level, directory, INIT)
      return directory
    }
    return await Promise.race([starting(), this.#killed.promise])
  }
}

async function machineWith(records: readonly StoreRecord[]): Promise<Machine> {
  const machine = new Machine()
  const level = await machine.level()
  const puts = records.map(({ key, value }) => ({ type: 'put', key, value }) as const)
  if (puts.length > 0) await level.batch(puts)
  return machine
}

async function contentsOf(directory: SegmentDirectory | LevelDirectory): Promise<unknown> {
  const { records } = directory
  return {
    log: await directory.readLog(),
    identity: await readIdentity(records),
    founding: await readFounding(records),
    recovery: await readRecovery(records),
  }
}

const withFormat = (contents: unknown) => {
  const { identity, ...rest } = contents as { identity: object | undefined }
  return { ...rest, identity: identity && { ...identity, formatVersion: DATA_FORMAT_VERSION } }
}

describe('migration from LevelDB', () => {
  it.each(['log', 'snapshot', 'clocks'])(
    '%s of 5bd3c95 - everything is moved, wherever the migration is interrupted',
    async (name) => {
      const records = await releasedRecords(name)
      const founding = { clusterId: 'c', founder: 'p', address: 'a:1' }
      const prepare = async () => {
        const machine = await machineWith(records)
        const level = await machine.level()
        await writeFounding(level, founding)
        return { machine, before: await scanAll(level) }
      }
      const { machine } = await prepare()
      const old = withFormat(await contentsOf(new LevelDirectory(await machine.level(), INIT)))
      expect(old).toMatchObject({ founding, log: { hardState: { term: expect.any(Number) } } })

      let interrupted = 0
      for (let operations = 1; ; operations++) {
        const outcomes = new Set<unknown>()
        for (const isDone of [false, true]) {
          const { machine, before } = await prepare()
          const started = await machine.start(operations, isDone)
          outcomes.add(started === 'killed')
          const level = await machine.level()
          const left = await scanAll(level)
          const marked = await readIdentity(level)
          // As long as 5bd3c95 accepts the directory, it finds everything that it wrote.
          if (marked?.formatVersion === 1) expect(left).toEqual(before)
          const directory = started === 'killed' ? await machine.start() : started
          expect(directory).toBeInstanceOf(SegmentDirectory)
          expect(await contentsOf(directory as SegmentDirectory)).toEqual(old)
          expect((await scanAll(level)).map(({ key }) => key)).toEqual([identityKey()])
        }
        if (!outcomes.has(true)) break
        interrupted++
      }
      expect(interrupted).toBeGreaterThan(5)
    },
  )

  it('a new directory - is created wherever that is interrupted, and 5bd3c95 refuses it', async () => {
    for (let operations = 1; operations < 10; operations++) {
      const machine = await machineWith([])
      await machine.start(operations)
      const directory = (await machine.start()) as SegmentDirectory
      expect(await contentsOf(directory)).toEqual({})
      const level = await machine.level()
      const identity = readIdentity(level)
      expect(await identity).toMatchObject({ formatVersion: DATA_FORMAT_VERSION })
    }
  })

  it('a missing file of records - the directory does not pass for a new one', async () => {
    await copied(join(RELEASED, 'log'), async (copy) => {
      const path = join(copy, 'raft')
      for (const isFirst of [true, false]) {
        const { isConverted, close } = await openLogDirectory(path, INIT)
        expect(isConverted).toBe(isFirst)
        await close()
      }
      expect(await readdir(path)).toContain('records')
      await rm(join(path, 'records'))
      await expect(openLogDirectory(path, INIT)).rejects.toMatchObject({
        code: 'RAFT_LOG_DAMAGED',
        path,
        message: expect.stringContaining('the file records'),
      })
    })
  })

  it('a damaged log - is refused, and left unchanged', async () => {
    const records = await releasedRecords('log')
    const damaged = records.map(({ key, value }, i) => {
      const bytes = value.slice()
      if (i === 20) bytes[30] = (bytes[30] ?? 0) ^ 1
      return { key, value: bytes }
    })
    const machine = await machineWith(damaged)
    await expect(machine.start()).rejects.toMatchObject({ code: 'RAFT_LOG_DAMAGED' })
    expect(await scanAll(await machine.level())).toEqual(damaged)
  })
})
