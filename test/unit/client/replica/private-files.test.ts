/** The browser's private files, with the faults that real browsers have. `test/browser` uses the real ones. */
import { afterEach, expect, test, vi } from 'vitest'
import { openPrivateFiles } from '../../../../src/client/replica/worker/private-files.ts'

afterEach(() => void vi.unstubAllGlobals())

/** Files of 10 bytes. Opening fails with each of `errors` first. */
async function open(calls: object, errors: string[] = []) {
  const createSyncAccessHandle = async () => {
    if (errors.length > 0) throw new DOMException('no', errors.shift())
    return { getSize: () => 10, truncate() {}, close() {}, ...calls }
  }
  const directory = {
    keys: () => [],
    getDirectoryHandle: async () => directory,
    getFileHandle: async () => ({ createSyncAccessHandle }),
  }
  vi.stubGlobal('FileSystemFileHandle', { prototype: { createSyncAccessHandle } })
  vi.stubGlobal('navigator', { storage: { getDirectory: async () => directory } })
  return (await openPrivateFiles('test'))!.files.pages
}

const withCode = (code: string) => expect.objectContaining({ code })

test.each([
  [4294967288, 'REPLICA_STORAGE_FULL'],
  [0, 'REPLICA_STORAGE_FULL'],
  [3, 'REPLICA_STORAGE_FULL'],
  [4294967295, 'REPLICA_STORAGE_FAILED'],
  [undefined, 'REPLICA_STORAGE_FAILED'],
])('a write of 4 bytes that returns %s - fails with %s', async (count, code) => {
  const file = await open({ write: () => count })
  expect(() => file.write(new Uint8Array(4), 10)).toThrow(withCode(code))
  expect(file.size).toBe(10)
})

test.each([4294967288, 3, 0, undefined])('a read of 4 bytes that returns %s - fails', async (count) => {
  const file = await open({ read: () => count })
  expect(() => file.read(new Uint8Array(4), 0)).toThrow(withCode('REPLICA_STORAGE_FAILED'))
})

test('a truncation that does nothing, and a size that is none - fail', async () => {
  const file = await open({})
  expect(() => file.truncate(0)).toThrow(withCode('REPLICA_STORAGE_FAILED'))
  await expect(open({ getSize: () => -1 })).rejects.toEqual(withCode('REPLICA_STORAGE_FAILED'))
})

test('a file that another worker still has - is opened later, in Safari too', async () => {
  expect((await open({}, ['NoModificationAllowedError', 'InvalidStateError'])).size).toBe(10)
  await expect(open({}, ['SecurityError'])).rejects.toEqual(withCode('REPLICA_STORAGE_FAILED'))
})
