import { randomBytes } from 'node:crypto'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { diskSpaceOf } from '../../../src/base/system/disk-space.ts'
import { UnpackedChunks } from '../../../src/deploy/unpacked-chunks.ts'
import { folderWith, siteWith } from './site.ts'

vi.mock('../../../src/base/system/disk-space.ts', { spy: true })

const MIB = 1024 * 1024
const big = randomBytes(12 * MIB + 5)

test('downloads - unpack each chunk once, and leave no file, even after a crash', async () => {
  const site = await siteWith({ big })
  writeFileSync(`${site.dataDir}/unpacked.tmp`, 'left by a crash')
  const check = async (_, i) => {
    const [start, end] = [i * 500_001, i * 500_001 + MIB]
    const { body } = await site.load('/big', { range: `bytes=${start}-${end}` })
    expect(body.equals(big.subarray(start, end + 1))).toBe(true)
  }
  await Promise.all(Array.from({ length: 25 }, check))
  expect(site.chunk).toHaveBeenCalledTimes(13)
  expect(readdirSync(site.dataDir)).toEqual([])
})

test('a paused download - survives the loss of the cache and its folder, or ends when its caller leaves', async () => {
  const site = await siteWith({ big })
  const [resumed, left] = await Promise.all([site.open('/big'), site.open('/big')])
  site.contents.dropUnpacked()
  rmSync(site.dataDir, { recursive: true })
  expect((await buffer(resumed)).equals(big)).toBe(true)
  left.destroy()
  await expect.poll(() => site.serving.size).toBe(0)
})

test('an unreadable chunk - fails the download, and is read again for the next', async () => {
  const site = await siteWith({ big })
  site.chunk.mockResolvedValueOnce(undefined)
  expect((await site.load('/big')).status).toBe(503)
  site.chunk.mockResolvedValueOnce(big.subarray(0, MIB)).mockRejectedValueOnce(new Error('unreadable'))
  await expect(site.load('/big')).rejects.toThrow('aborted')
  expect((await site.load('/big')).body.equals(big)).toBe(true)
})

test('a nearly full disk - gets its space back, and is used again later', async () => {
  const chunks = new UnpackedChunks(`${await folderWith({})}/cache`, async () => Buffer.from('abc'))
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
  onTestFinished(() => {
    chunks.drop()
    vi.useRealTimers()
  })
  const isOnDisk = () => chunks.read('a', 0, Buffer.alloc(3))
  expect(await isOnDisk()).toBe(true)
  vi.mocked(diskSpaceOf).mockResolvedValueOnce({ totalBytes: 100, availableBytes: 15, reserveBytes: 10 })
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await isOnDisk()).toBe(false)
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await isOnDisk()).toBe(true)
})
