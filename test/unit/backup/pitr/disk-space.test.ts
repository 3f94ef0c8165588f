/** How base snapshots react to the free space of the disk. */
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test, vi } from 'vitest'
import { archiveIn, entriesFrom, START_MS, stateAt } from './fake-archive.ts'

const disk = vi.hoisted(() => ({ totalBytes: 1e9, availableBytes: 0, reserveBytes: 1e8 }))
vi.mock('../../../../src/base/system/disk-space.ts', () => ({ diskSpaceOf: async () => ({ ...disk }) }))
const { signal } = new AbortController()

test('archive - a base snapshot that did not fit is retried as soon as there is more room', async () => {
  let nowMs = START_MS
  disk.availableBytes = 100
  const archive = archiveIn({ now: () => nowMs })
  const take = vi.fn(stateAt(22))
  archive.applied(entriesFrom(20, 22))
  archive.takeStates(take)
  const later = async () => {
    nowMs += 2_000
    await archive.upkeep()
    await archive.renew(0)
    return [take.mock.calls.length, archive.status.problem]
  }
  await later()
  expect(await later()).toEqual([1, expect.stringContaining('does not fit')])
  disk.availableBytes = 5e8
  expect(await later()).toEqual([2, undefined])
})

test.each([
  ['continues while there is room', 5e8, 2e8, true],
  ['ends when the disk reaches its reserve', 5e8, 9e7, false],
  ['continues on a disk that was already full', 5e7, 5e7, true],
  ['ends when a full disk keeps filling', 5e7, 4e7, false],
])('archive - the upload of the state %s', async (_, before, after, isRead) => {
  disk.availableBytes = before
  const archive = archiveIn()
  archive.takeStates(stateAt(22))
  const base = (await archive.openBase(22, signal))!
  disk.availableBytes = after
  const read = buffer(Readable.from(base.chunks)).finally(base.close)
  if (isRead) expect((await read).toString('latin1')).toContain('"isComplete":true')
  else await expect(read).rejects.toThrow('the disk filled up')
})
