import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DebrosError, errorMessage } from '../../base/index.ts'

/**
 * Matches the "disk full" messages of Node, LevelDB and SQLite. An error from another thread keeps only its message, so
 * codes cannot be used.
 */
const NO_SPACE = /ENOSPC|EDQUOT|no space left|not enough space|quota exceeded|disk is full/i

/** Runs `use` with a directory that only this user can read. If it cannot be made or fills up, the error says what to do. */
export async function withTemporaryDirectory<T>(use: (directory: string) => Promise<T>): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'debros-')).catch((error: unknown) => {
    throw unusable(isFull(error) ? 'is full' : `cannot be used (${errorMessage(error)})`, error)
  })
  try {
    return await use(directory)
  } catch (error) {
    throw isFull(error) ? unusable('is full', error) : error
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

function isFull(error: unknown): boolean {
  // `SHELL_*` errors are not about the temporary directory, but about a node's disk or the user's output file.
  if (!(error instanceof Error) || (error instanceof DebrosError && error.code.startsWith('SHELL_')))
    return false
  return NO_SPACE.test(error.message) || isFull(error.cause)
}

function unusable(why: string, cause: unknown): DebrosError {
  const variable = process.platform === 'win32' ? 'TEMP' : 'TMPDIR'
  const message = `the temporary directory ${tmpdir()} ${why}. Set ${variable} to a directory with room for a copy of the data, and try again`
  return new DebrosError('TEMPORARY_DIRECTORY_UNUSABLE', message, { cause })
}
