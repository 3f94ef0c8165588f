import { expect, onTestFinished, test, vi } from 'vitest'
import { DiskReserve } from '../../../src/cluster/disk/disk-reserve.ts'
import { diagnose } from '../../../src/cluster/doctor/index.ts'

const MIB = 2 ** 20
const space = vi.hoisted(() => ({ totalBytes: 2 ** 28, reserveBytes: 48 * 2 ** 20, availableBytes: 0 }))
const keys = vi.hoisted(() => ({ reserveBytes: 0 }))
vi.mock('../../../src/base/system/index.ts', async (original) => ({
  ...(await original()),
  diskSpaceOf: async () => space,
  pause: (ms) => new Promise((resolve) => setTimeout(resolve, ms, true)),
}))
vi.mock('../../../src/cluster/disk/ballast.ts', () => ({ adjustBallast: async () => {} }))
vi.mock('../../../src/cluster/disk/key-space.ts', () => ({
  KeySpace: class {
    reserveBytes = keys.reserveBytes
    update = async () => false
  },
}))

async function diskWith(freeMib: number, { archive = undefined, keysMib = 0 } = {}) {
  keys.reserveBytes = keysMib * MIB
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  space.availableBytes = freeMib * MIB
  const [takeSnapshot, touch] = [vi.fn(), vi.fn()]
  const consensus = {
    isLeader: true,
    config: { members: [], voters: [] },
    status: { applied: 1 },
    takeSnapshot,
  }
  const logger = { debug() {}, warn() {}, error() {} }
  const disk = new DiskReserve(
    { consensus, logger, archive, dataDir: {}, rpc: { handle() {} } },
    { cacheBytes: 0 },
  )
  await disk.watch({ touch })
  return { disk, takeSnapshot, touch }
}

test('disk reserve - doctor and health agree while writes are not on disk yet', async () => {
  const { disk } = await diskWith(180)
  disk.spend(130 * MIB)
  expect(disk.isFull).toBe(true)
  const found = { disk: disk.remainingSpace, connected: [] }
  const [{ problem }] = diagnose([{ id: 'a', address: 'a:1', voter: true, leader: true, found }])
  expect(problem).toContain('the disk of a is full: 50 MiB')
})

test("disk reserve - keeps room for the archive's backlog", async () => {
  const archive = { backlogBytes: 60 * MIB }
  const { disk } = await diskWith(110, { archive })
  expect(() => disk.take(10 * MIB)).toThrow('too full')
  archive.backlogBytes = 0
  await vi.advanceTimersByTimeAsync(100)
  expect(disk.roomBytes).toBe(62 * MIB)
})

test.each([
  { freeMib: 25, keysMib: 0, backlogMib: 0, onlyDeletions: false },
  { freeMib: 23, keysMib: 0, backlogMib: 0, onlyDeletions: true },
  { freeMib: 125, keysMib: 100, backlogMib: 0, onlyDeletions: false },
  { freeMib: 123, keysMib: 100, backlogMib: 0, onlyDeletions: true },
  { freeMib: 45, keysMib: 0, backlogMib: 22, onlyDeletions: true },
])('disk reserve - overwrites leave the room for compactions and the archive: %o', async (one) => {
  const archive = { backlogBytes: one.backlogMib * MIB }
  const { disk } = await diskWith(one.freeMib, { archive, keysMib: one.keysMib })
  expect(disk.allowsOnlyDeletions).toBe(one.onlyDeletions)
})

test('disk reserve - backs off while snapshots fail', async () => {
  const { disk, takeSnapshot } = await diskWith(0)
  takeSnapshot.mockRejectedValue(new Error('no space left'))
  disk.spend(20 * MIB)
  await vi.advanceTimersByTimeAsync(30_000)
  expect(takeSnapshot).toHaveBeenCalledTimes(6)
})

test('disk reserve - a nearly full disk takes the snapshots that free deleted pages, and then rests', async () => {
  const { disk, takeSnapshot, touch } = await diskWith(85)
  disk.spend(0)
  await vi.advanceTimersByTimeAsync(30_000)
  expect(touch).toHaveBeenCalledTimes(8)
  expect(takeSnapshot).toHaveBeenCalledTimes(8)
})

test('disk reserve - steady writes to a nearly full disk cause one series of snapshots per minute', async () => {
  const { disk, takeSnapshot } = await diskWith(85)
  for (let second = 0; second < 50; second++) {
    disk.spend(0)
    await vi.advanceTimersByTimeAsync(1_000)
  }
  expect(takeSnapshot).toHaveBeenCalledTimes(8)
  await vi.advanceTimersByTimeAsync(100_000)
  expect(takeSnapshot).toHaveBeenCalledTimes(16)
})

test('disk reserve - failed snapshots free nothing, so they are repeated', async () => {
  const { takeSnapshot } = await diskWith(85)
  takeSnapshot.mockRejectedValue(new Error('busy'))
  await vi.advanceTimersByTimeAsync(120_000)
  takeSnapshot.mockClear().mockResolvedValue(undefined)
  await vi.advanceTimersByTimeAsync(30_000)
  expect(takeSnapshot).toHaveBeenCalledTimes(8)
})

test('disk reserve - a full disk that cannot commit an entry still compacts its log, and frees pages later', async () => {
  const { takeSnapshot, touch } = await diskWith(0)
  touch.mockImplementation(
    ({ timeoutMs }) => new Promise((_, reject) => setTimeout(reject, timeoutMs, new Error('timed out'))),
  )
  await vi.advanceTimersByTimeAsync(30_000)
  expect(takeSnapshot).toHaveBeenCalled()
  touch.mockReset()
  await vi.advanceTimersByTimeAsync(30_000)
  expect(touch).toHaveBeenCalledTimes(8)
})
