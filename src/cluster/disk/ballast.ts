/** The ballast file reserves disk space. Deleting it lets a node run after another process has filled the disk. */
import { randomBytes } from 'node:crypto'
import { rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ifExists } from '../../base/index.ts'
import { diskSpaceOf } from '../../base/system/index.ts'

const CHUNK_BYTES = 1024 * 1024
const BALLAST_BYTES = 32 * CHUNK_BYTES

/**
 * Deletes the ballast file to free space if the disk is almost full. Creates the file if there is plenty of space and
 * `mayCreate` is set.
 */
export async function adjustBallast(directory: string, { mayCreate = false } = {}): Promise<void> {
  const path = join(directory, 'ballast')
  const { availableBytes, reserveBytes } = await diskSpaceOf(directory)
  if (availableBytes < BALLAST_BYTES / 2) return await rm(path, { force: true })
  if (!mayCreate || availableBytes < 2 * reserveBytes + BALLAST_BYTES) return
  if ((await ifExists(stat(path)))?.size === BALLAST_BYTES) return
  await writeFile(path, content(), { mode: 0o600 })
}

/** The ballast's content. It is random, so that file system compression or deduplication cannot shrink it. */
function* content(): Generator<Uint8Array> {
  for (let at = 0; at < BALLAST_BYTES; at += CHUNK_BYTES) yield randomBytes(CHUNK_BYTES)
}
