/**
 * The key-value machine with its real checkpoints, on a simulated file system. Writes, reads, compactions, checkpoints
 * and restores run at the same time, and the process or the system crashes at any wait, also while it recovers.
 */
import { expect, test, vi } from 'vitest'
import { createPrng, hasErrorCode, silentLogger } from '../../src/base/index.ts'
import { buffered, createKvMachine, type KvMachine, levelDatabase } from '../../src/kv/index.ts'
import { del, item, put } from '../conformance/kv.ts'
import { runs } from '../runs.ts'
import { ROOT, SimFileSystem } from './storage/file-system.ts'
import { Scheduler, seedsOf, simulate } from './storage/scheduler.ts'

const disk = vi.hoisted(() => ({ wait: async () => {} }))
vi.mock('level', async () => ({ Level: (await import('./storage/level.ts')).SimLevel }))
vi.mock('../../src/kv/leveldb/table-file.ts', () => ({ checkTableFile: () => disk.wait() }))
vi.mock('node:timers/promises', () => ({ setTimeout: () => disk.wait(), setImmediate: () => disk.wait() }))

const PATH = `${ROOT}/kv`
const KEYS = 30
const PROCESSES = 8

/** Entry `index` of the log writes one key and deletes another. */
const changesOf = (index: number) => ({
  written: `k${(index * 7) % KEYS}`,
  deleted: `k${(index * 3 + 1) % KEYS}`,
})

function itemAt(index: number) {
  const { written, deleted } = changesOf(index)
  return item(index, [del(deleted), put(written, String(index))])
}

function modelAt(last: number): Record<string, string> {
  const model: Record<string, string> = {}
  for (let index = Math.max(1, last - KEYS); index <= last; index++) {
    const { written, deleted } = changesOf(index)
    delete model[deleted]
    model[written] = String(index)
  }
  return model
}

async function check(machine: KvMachine): Promise<void> {
  const index = machine.appliedIndex
  const { entries } = await machine.list('default')
  const found = entries.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()])
  expect(Object.fromEntries(found), `the keys at index ${index}`).toEqual(modelAt(index))
}

async function simulateKv(seed: number, happened: (what: string) => void): Promise<void> {
  const prng = createPrng(seed)
  const scheduler = new Scheduler(prng.fork())
  const files = new SimFileSystem()
  files.hasLinks = prng.chance(0.7)
  let boots = 0
  /** The log before this index may be gone. */
  let durable = 0

  const start = async () => {
    const bootId = async () => `boot ${boots}`
    const database = buffered(levelDatabase(PATH, { bootId }))
    const info = (_: object, message: string) => happened(message)
    const machine = createKvMachine(
      { database, logger: { ...silentLogger, info }, bootId },
      { location: PATH },
    )
    await machine.start()
    expect(machine.appliedIndex, 'the index after a start').toBeGreaterThanOrEqual(durable)
    await check(machine)
    return machine
  }

  const checkpoint = async (machine: KvMachine) => {
    try {
      const index = await machine.checkpoint()
      durable = Math.max(durable, index)
      if (machine.appliedIndex > index) happened('write during a checkpoint')
    } catch (error) {
      if (!(error instanceof Error && hasErrorCode(error.cause, 'ENOSPC'))) throw error
      happened('checkpoint on a full disk')
    }
  }

  const work = async (wait: () => Promise<void>) => {
    let machine = await start()
    let checkpoints = 0
    for (;;) {
      await wait()
      const kind = prng.between(0, 40)
      if (kind < 5 && checkpoints < 2) {
        checkpoints++
        scheduler.spawn(() => checkpoint(machine).then(() => checkpoints--))
      } else if (kind < 18) await check(machine)
      else if (kind === 18) {
        const snapshot = await machine.snapshot()
        await machine.restore(await Array.fromAsync(snapshot.chunks()).then(streamed), machine.appliedIndex)
        snapshot.release()
        happened('snapshot installed')
      } else if (kind === 19) {
        await machine.stop()
        machine = await start()
      } else {
        const first = machine.appliedIndex + 1
        await machine.apply(Array.from({ length: prng.between(1, 5) }, (_, i) => itemAt(first + i)))
      }
    }
  }

  const unmount = files.mount()
  try {
    files.isFull = (path) => path.includes('.checkpoint/') && prng.chance(0.02)
    for (let number = 1; number <= PROCESSES; number++) {
      const wait = scheduler.process()
      files.wait = disk.wait = wait
      if (number === PROCESSES) return await scheduler.finish(start)
      scheduler.spawn(() => work(wait))
      await scheduler.run(prng.between(1, prng.pick([150, 1_500])))
      scheduler.crash()
      if (prng.chance(0.5)) continue
      files.powerLost(prng)
      boots++
    }
  } finally {
    unmount()
  }
}

async function* streamed(chunks: readonly Uint8Array[]) {
  for (const chunk of chunks) {
    await disk.wait()
    yield chunk
  }
}

test('key-value checkpoints - no crash at any wait loses what a checkpoint has stored', async () => {
  const happened = await simulate(seedsOf(runs(60, 30)), simulateKv)
  if (process.env.SEEDS !== undefined) return
  expect(Object.keys(happened)).toEqual(
    expect.arrayContaining([
      'checkpoint on a full disk',
      'snapshot installed',
      'reverted the key-value store to its last checkpoint',
      'write during a checkpoint',
    ]),
  )
})
