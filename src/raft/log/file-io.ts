/** Reads, deletes and syncs snapshot files. */

import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { ifExists } from '../../base/index.ts'

/** When deleting a large file, the maximum bytes freed per truncation. */
const FREE_STEP_BYTES = 8 * 1024 * 1024
/** The pause between truncations of a file being deleted, which lets the log fsync. */
const FREE_PAUSE_MS = 5

/** Reads up to `length` bytes. Returns fewer only at the end of the file. */
export async function readAt(file: FileHandle, position: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length)
  return bytes.subarray(0, await readInto(file, position, bytes))
}

/** Fills `target` unless the file ends earlier. Returns the number of bytes read. */
export async function readInto(file: FileHandle, position: number, target: Uint8Array): Promise<number> {
  let filled = 0
  while (filled < target.byteLength) {
    const { bytesRead } = await file.read(target, filled, target.byteLength - filled, position + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return filled
}

/**
 * Deletes a file, if it exists. A large file is renamed and truncated in steps, because freeing all its space in one go
 * would block every fsync on the disk.
 */
export async function removeFile(path: string, temporaryPath: string): Promise<void> {
  if ((await sizeOf(path)) <= FREE_STEP_BYTES) return await rm(path, { force: true })
  await rename(path, temporaryPath)
  const file = await open(temporaryPath, 'r+')
  try {
    const { size, nlink } = await file.stat()
    // Do not truncate a file that has other hard links, such as from a hard-link copy: its data is still in use.
    for (let left = nlink > 1 ? 0 : size - FREE_STEP_BYTES; left > 0; left -= FREE_STEP_BYTES) {
      await file.truncate(left)
      await sleep(FREE_PAUSE_MS)
    }
  } finally {
    await file.close()
  }
  await rm(temporaryPath, { force: true })
}

/** The file's size in bytes, or 0 if it does not exist. */
export async function sizeOf(path: string): Promise<number> {
  return (await ifExists(stat(path)))?.size ?? 0
}
