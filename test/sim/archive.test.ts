/**
 * The archive of a node on a simulated file system. Appends, base snapshots, pruning, the scrub and restores run at the same time,
 * the disk fills up, and the process or the system crashes at any wait.
 */
import { afterEach, expect, test, vi } from 'vitest'
import { Archive } from '../../src/backup/pitr/archive.ts'
import { type ArchiveFrame, contentOf, readFrames, unpackEntries } from '../../src/backup/pitr/frames.ts'
import { createPrng, silentLogger } from '../../src/base/index.ts'
import { runs } from '../runs.ts'
import { entriesFrom, entryOf, range, START_MS, stateAt } from '../unit/backup/pitr/fake-archive.ts'
import { ROOT, SimFileSystem } from './storage/file-system.ts'
import { Scheduler, seedsOf, simulate } from './storage/scheduler.ts'

vi.mock('node:zlib', async () => (await import('./storage/zlib.ts')).ZLIB_WITHOUT_THREADS)
afterEach(() => vi.useRealTimers())

const PROCESSES = 6
/** One entry is proposed every second. */
const KEPT_ENTRIES = 40
const timeOf = (index: number) => START_MS + index * 1_000

/** Applies the frames to the state at `from`, and returns the index that they lead to. */
async function replay(
  frames: AsyncIterable<ArchiveFrame> | Iterable<ArchiveFrame>,
  from: number,
  until: number,
) {
  let index = from
  for await (const frame of frames) {
    const { header } = frame
    const content = await contentOf(frame)
    if (header.kind === 'base') {
      expect(content.toString()).toBe(`state ${header.index}`)
      expect(header.index).toBeLessThanOrEqual(until)
      index = header.index
    }
    for (const entry of header.kind === 'log' ? unpackEntries(content) : []) {
      if (entry.index <= index || index >= until) continue
      if (entry.index !== ++index || Buffer.compare(entry.data, entryOf(index).data) !== 0)
        throw new Error(`entry ${index} is missing or wrong`)
    }
  }
  return index
}

/** Returns false if the archive says that it lacks this restore point. Whatever it hands out must be right. */
async function restores(archive: Archive, index: number): Promise<boolean> {
  const lent = await archive.openThrough(index)
  if (lent !== undefined) expect(await replay(readFrames(lent.chunks), 0, index)).toBe(index)
  return lent !== undefined
}

async function simulateArchive(seed: number, happened: (what: string) => void): Promise<void> {
  const prng = createPrng(seed)
  const scheduler = new Scheduler(prng.fork())
  const files = new SimFileSystem()
  /** Only in these runs may the archive have gaps. */
  const fillsUp = seed % 3 === 0
  /** The last entry of the log, and the last that has left it: a start applies those after it again. */
  let committed = 0
  let compacted = 0
  /** The last entry that the current process has applied. */
  let applied = 0

  // Nothing damages the files here, so the archive must never report corruption.
  const error = (fields: object, message: string) =>
    scheduler.spawn(() => Promise.reject(new Error(`${message} ${JSON.stringify(fields)}`)))
  const logger = { ...silentLogger, error }

  const start = () => {
    const cluster = { id: 'c', ancestors: [] }
    const init = { directory: `${ROOT}/archive`, cluster, foreignKeys: false, diskPercent: 90 }
    const now = () => timeOf(committed)
    const archive = new Archive({ logger, now }, { ...init, keepMs: KEPT_ENTRIES * 1_000 })
    archive.applied(entriesFrom(compacted + 1, committed))
    applied = committed
    archive.takeStates(async () => {
      await files.wait()
      happened('base snapshot')
      return await stateAt(applied)()
    })
    return archive
  }

  const restore = async (archive: Archive, index: number) => {
    const isRestored = await restores(archive, index)
    if (!isRestored && !fillsUp)
      expect(index, 'a missing restore point').toBeLessThan(committed - KEPT_ENTRIES)
    happened(isRestored ? 'restored' : 'restore point gone')
  }

  const tasksOf = (archive: Archive): [waitsMax: number, step: () => unknown][] => {
    const someIndex = () => prng.between(Math.max(0, applied - 2 * KEPT_ENTRIES), applied) + 1
    const write = () => {
      committed += prng.between(1, 4)
      archive.applied(entriesFrom(applied + 1, committed))
      applied = committed
      vi.advanceTimersByTime(1_000)
    }
    write()
    const compact = async () => {
      const index = applied
      await archive.sync()
      compacted = index
    }
    const find = async () => {
      const index = someIndex()
      const found = await archive.restorePointAt(timeOf(index))
      if (found !== undefined && !fillsUp) expect(found.index).toBe(index)
    }
    const copy = async () => {
      const index = someIndex() - 1
      await replay((await archive.framesAfter(index, 500)) ?? [], index, Number.POSITIVE_INFINITY)
    }
    return [
      [20, write],
      [60, compact],
      [60, () => restore(archive, someIndex())],
      [200, find],
      [200, copy],
      [400, () => archive.scrub(new AbortController().signal)],
    ]
  }

  /** Every restore point that the status promises exists. */
  const checkSpans = async () => {
    const archive = start()
    await archive.stop()
    for (const { from, to } of archive.status.spans) {
      for (const index of [Math.max(1, from.index), to.index])
        expect(await restores(archive, index)).toBe(true)
    }
    for (const index of range(1, committed).slice(-KEPT_ENTRIES))
      if (index % 8 === 0) await restore(archive, index)
  }

  const unmount = files.mount()
  try {
    files.isFull = () => fillsUp && prng.chance(0.05)
    for (let number = 1; number <= PROCESSES; number++) {
      const wait = scheduler.process()
      files.wait = wait
      if (number === PROCESSES) return await scheduler.finish(checkSpans)
      for (const [waitsMax, step] of tasksOf(start())) {
        scheduler.spawn(async () => {
          for (;;) {
            for (let waits = prng.between(0, waitsMax); waits >= 0; waits--) await wait()
            await step()
          }
        })
      }
      await scheduler.run(prng.between(1, prng.pick([300, 3_000])))
      scheduler.crash()
      vi.clearAllTimers()
      if (prng.chance(0.5)) files.powerLost(prng)
    }
  } finally {
    unmount()
  }
}

test('archive - every restore is true, and no crash at any wait loses what was synced', {
  tags: 'ci',
}, async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  const happened = await simulate(seedsOf(runs(40)), simulateArchive)
  if (process.env.SEEDS !== undefined) return
  expect(Object.keys(happened).sort()).toEqual(['base snapshot', 'restore point gone', 'restored'])
})
