/** The system calls of the log's files, and the handling of their results. */
import type * as FsModule from 'node:fs'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { readWhole } from '../../../../src/raft/log/segments/files.ts'

function writeTo(file, position: number, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    file.write(position, bytes, (error) => (error === undefined ? resolve() : reject(error)))
  })
}

type Write = (
  fd: number,
  bytes: Uint8Array,
  offset: number,
  length: number,
  position: number,
  done: (error: Error | null, written: number) => void,
) => void

const system = vi.hoisted(() => ({ write: undefined as Write | undefined, calls: 0 }))

vi.mock('node:fs', async (importOriginal) => {
  const original = await importOriginal<typeof FsModule>()
  const write: Write = (...args) => {
    system.calls++
    ;(system.write ?? (original.write as Write))(...args)
  }
  return { ...original, write }
})

const { createDiskFiles } = await import('../../../../src/raft/log/segments/disk-files.ts')
const { write: realWrite } = await vi.importActual<typeof FsModule>('node:fs')

let dir: string
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'debros-files-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  system.write = undefined
  system.calls = 0
})

const BYTES = Uint8Array.from({ length: 4096 }, (_, i) => i % 251)

// Zeros bypass the system's cache if the size allows it.
test.each([3 * 1024 * 1024 + 4096, 1024 * 1024 + 1])(
  'create - %i zeros, and no partial file',
  async (size) => {
    const files = createDiskFiles(dir)
    const file = await files.create('a', size, 10_000)
    expect(file.size).toBe(size)
    expect((await readWhole(file)).every((byte) => byte === 0)).toBe(true)
    expect(await files.names()).toEqual(['a'])
    await files.close()
  },
)

test('write - one call, and the data can be read', async () => {
  const files = createDiskFiles(dir)
  const file = await files.create('a', 3 * 4096, 4096)
  await writeTo(file, 4096, BYTES)
  expect(system.calls).toBe(1)
  const found = new Uint8Array(4096)
  await file.read(4096, found)
  expect(found).toEqual(BYTES)
  await expect(file.read(2 * 4096 + 1, found)).rejects.toMatchObject({ code: 'RAFT_STORAGE_FAILED' })
  await files.close()
})

test('write - the system writes less than it was given: the rest follows', async () => {
  const files = createDiskFiles(dir)
  const file = await files.create('a', 4096, 4096)
  system.write = (fd, bytes, offset, length, position, done) =>
    realWrite(fd, bytes, offset, Math.min(length, 1000), position, done)
  await writeTo(file, 0, BYTES)
  expect(system.calls).toBe(5)
  expect(await readWhole(file)).toEqual(Buffer.from(BYTES))
  await files.close()
})

const FAILURES: [string, Write][] = [
  ['an error', (_fd, _bytes, _offset, _length, _position, done) => setImmediate(done, new Error('EIO'), 0)],
  ['nothing was taken', (_fd, _bytes, _offset, _length, _position, done) => setImmediate(done, null, 0)],
]

test.each(FAILURES)('write - %s is passed on, and the write not tried again', async (_, write) => {
  const files = createDiskFiles(dir)
  const file = await files.create('a', 4096, 4096)
  system.write = write
  await expect(writeTo(file, 0, BYTES)).rejects.toMatchObject({
    code: 'RAFT_STORAGE_FAILED',
    path: join(dir, 'a'),
    outcome: 'unknown',
  })
  expect(system.calls).toBe(1)
  await files.close()
})

test('replace, rename, remove - by name', async () => {
  const files = createDiskFiles(dir)
  await files.replace('a', BYTES)
  await files.replace('a', BYTES.subarray(1))
  expect(await readFile(join(dir, 'a'))).toEqual(Buffer.from(BYTES.subarray(1)))
  await files.rename('a', 'b')
  await writeFile(join(dir, 'c'), '')
  await files.remove(['none', 'b'])
  expect(await readdir(dir)).toEqual(['c'])
  await files.close()
})

test('close - waits for a write in progress; after it everything fails', async () => {
  const files = createDiskFiles(dir)
  const file = await files.create('a', 4096, 4096)
  const steps: string[] = []
  system.write = (...args) => setTimeout(() => (realWrite as Write)(...args), 20)
  const writing = writeTo(file, 0, BYTES).then(() => steps.push('written'))
  await files.close()
  steps.push('closed')
  await writing
  expect(steps).toEqual(['written', 'closed'])
  await files.close()
  await expect(writeTo(file, 0, BYTES)).rejects.toMatchObject({ code: 'RAFT_STORAGE_FAILED' })
  await expect(files.names()).rejects.toMatchObject({ code: 'RAFT_STORAGE_FAILED' })
})
