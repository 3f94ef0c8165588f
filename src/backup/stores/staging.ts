/** Temporary local files for uploads to and downloads from an object store. */
import { mkdir, open, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Chunks } from './object-store.ts'

/**
 * Runs `use` with a temporary file at `path`, creating the directory first and deleting the file afterwards. Reuse the
 * same path, so that files left by a crash are overwritten instead of accumulating.
 */
export async function withStagingFile<T>(
  path: string,
  use: (path: string) => Promise<T>,
  directoryMode = 0o700,
): Promise<T> {
  await mkdir(dirname(path), { recursive: true, mode: directoryMode })
  try {
    return await use(path)
  } finally {
    await rm(path, { force: true })
  }
}

/** Writes and fsyncs the file. Returns the number of bytes written. */
export async function writeDurably(path: string, chunks: Chunks): Promise<number> {
  // Restrict the file to its owner, because a backup is as sensitive as the data directory.
  await using file = await open(path, 'w', 0o600)
  let bytes = 0
  for await (const chunk of chunks) {
    await file.writeFile(chunk)
    bytes += chunk.length
  }
  await file.sync()
  return bytes
}
