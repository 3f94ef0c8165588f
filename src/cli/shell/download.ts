/** Saves a response to a file atomically. */

import { chmod, type FileHandle, open, realpath, rename, rm, stat } from 'node:fs/promises'
import { DebrosError, errorMessage, ifExists } from '../../base/index.ts'
import { checkSqliteFile, SQLITE_HEADER_BYTES } from './sqlite-file.ts'

/** Checks whether a file has arrived completely. */
export interface CompletenessCheck {
  add(chunk: Buffer): void
  /** The error. Undefined if the file is complete. */
  problem(): string | undefined
}

/**
 * Writes a new file next to `path` and renames it at the end, so that an incomplete backup never replaces a
 * good one. Anything that is not a regular file (a pipe, a device) is written directly. Error
 * `SHELL_FILE_INVALID` if the download is incomplete. `mode`: the permissions of the file. @default those of the old one
 */
export async function saveWhole(
  path: string,
  chunks: AsyncIterable<Buffer>,
  check: CompletenessCheck,
  { mode }: { readonly mode?: number } = {},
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
    await rm(partial, { force: true }) // `mode` only applies to a new file
    const file = await open(partial, 'w', mode)
    try {
      await fill(file, chunks, check, path)
      await file.sync().catch(cannotWrite(path))
    } finally {
      await file.close()
    }
    if (existing !== undefined && mode === undefined) await chmod(partial, existing.mode)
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

/** The system's message for a full disk names no file. */
function cannotWrite(path: string): (cause: unknown) => never {
  return (cause) => {
    throw new DebrosError('SHELL_FILE_INVALID', `cannot write ${path}: ${errorMessage(cause)}`, { cause })
  }
}

/** For a SQLite file: its header, and the size that the header states. */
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

/** For a SQL dump: its last statement. */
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
