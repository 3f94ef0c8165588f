/** Saves a response to a file atomically. */

import { chmod, type FileHandle, open, realpath, rename, rm, stat } from 'node:fs/promises'
import { DebrosError, errorMessage, ifExists } from '../../base/index.ts'
import { checkSqliteFile, SQLITE_HEADER_BYTES } from './sqlite-file.ts'

/** Checks whether a file has arrived completely. */
export interface CompletenessCheck {
  add(chunk: Buffer): void
  /** Returns an error message, or undefined if the file is complete. */
  problem(): string | undefined
}

/**
 * Saves a download atomically, through a temporary file next to `path`, so that an incomplete backup never replaces a
 * good one. If `path` is not a regular file (a pipe, a device), it is written directly. Throws `SHELL_FILE_INVALID` if
 * the download is incomplete.
 *
 * Only its owner may read the file, unless `isPrivate` is false. It then keeps the permissions of the file that it replaces.
 */
export async function saveWhole(
  path: string,
  chunks: AsyncIterable<Buffer>,
  check: CompletenessCheck,
  { isPrivate = true }: { readonly isPrivate?: boolean } = {},
): Promise<void> {
  const existing = await ifExists(stat(path))
  if (existing !== undefined && !existing.isFile()) {
    await using file = await open(path, 'w')
    return await fill(file, chunks, check, path)
  }
  // Replace a symlink's target, not the symlink.
  const target = (await ifExists(realpath(path))) ?? path
  const partial = `${target}.${process.pid}.partial`
  try {
    await rm(partial, { force: true }) // a mode only applies to a new file
    const file = await open(partial, 'w', isPrivate ? 0o600 : 0o666)
    try {
      await fill(file, chunks, check, path)
      await file.sync().catch(cannotWrite(path))
    } finally {
      await file.close()
    }
    if (existing !== undefined && !isPrivate) await chmod(partial, existing.mode)
    await rename(partial, target)
  } catch (error) {
    await rm(partial, { force: true })
    throw error
  }
}

async function fill(
  file: FileHandle,
  chunks: AsyncIterable<Buffer>,
  check: CompletenessCheck,
  path: string,
): Promise<void> {
  for await (const chunk of chunks) {
    check.add(chunk)
    await file.writeFile(chunk).catch(cannotWrite(path))
  }
  const problem = check.problem()
  if (problem !== undefined)
    throw new DebrosError('SHELL_FILE_INVALID', `the server's response ${problem}; ${path} was not written`)
}

/**
 * Returns a handler that rethrows an error with the path, because the system's "disk full" message does not name the
 * file.
 */
function cannotWrite(path: string): (cause: unknown) => never {
  return (cause) => {
    throw new DebrosError('SHELL_FILE_INVALID', `cannot write ${path}: ${errorMessage(cause)}`, { cause })
  }
}

/** Checks that a SQLite file is complete: it has a valid header, and the size that the header states. */
export function sqliteCheck(): CompletenessCheck {
  let header = Buffer.alloc(0)
  let size = 0
  return {
    add: (chunk) => {
      if (header.length < SQLITE_HEADER_BYTES)
        header = Buffer.concat([header, chunk.subarray(0, SQLITE_HEADER_BYTES)])
      size += chunk.length
    },
    problem: () => checkSqliteFile(header, size),
  }
}

const DUMP_END = 'COMMIT;'

/** Checks that a SQL dump is complete, by looking at its last statement. */
export function dumpCheck(): CompletenessCheck {
  let tail = ''
  return {
    add: (chunk) => {
      tail = (tail + chunk.subarray(-64).toString('latin1')).slice(-64)
    },
    problem: () =>
      tail.trimEnd().endsWith(DUMP_END) ? undefined : `is not a complete dump: it lacks ${DUMP_END}`,
  }
}
