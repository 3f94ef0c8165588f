/**
 * Locks a replica's directory with a file lock, which the OS releases however the process exits. Node has no call for
 * that, so an empty database holds the lock. The runtime's SQLite and LevelDB, which Node 22.12 uses, lock the same
 * file, and so exclude each other's processes.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { errorMessage, hasErrorCode } from '../../../base/index.ts'

export type Unlock = () => Promise<void>

/** In a variable, so that bundlers do not follow the import to native code. */
const LEVEL: string = 'level'

/** Returns undefined if somebody else holds the lock. */
export async function tryLock(directory: string): Promise<Unlock | undefined> {
  const sqlite = process.getBuiltinModule('node:sqlite')
  if (sqlite === undefined) return await lockWithLevel(directory)
  mkdirSync(join(directory, 'lock'), { recursive: true })
  const database = new sqlite.DatabaseSync(join(directory, 'lock', 'LOCK'))
  try {
    database.exec('PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE')
    return async () => database.close()
  } catch (error) {
    database.close()
    if (errorMessage(error).includes('database is locked')) return undefined // Deno reports no error number
    throw error
  }
}

/**
 * For Node 22.12, which lacks SQLite. One lock would not be enough: POSIX drops a process's file lock when any
 * descriptor of the file is closed, so a failed second open in this process would release the first opener's lock.
 *
 * `gate` is taken first. It excludes other openers in this process, through LevelDB's list of locked paths, which all
 * threads share. Only the holder of `gate` takes `lock`, which excludes other processes.
 */
async function lockWithLevel(directory: string): Promise<Unlock | undefined> {
  const { Level } = (await import(
    /* webpackIgnore: true */ /* @vite-ignore */ LEVEL
  )) as typeof import('level')
  const gate = new Level(join(directory, 'gate'))
  try {
    await gate.open()
    const lock = new Level(join(directory, 'lock'))
    await lock.open()
    return () => lock.close().finally(() => gate.close())
  } catch (error) {
    await gate.close()
    const reason = error instanceof Error && error.cause instanceof Error ? error.cause : error
    if (hasErrorCode(reason, 'LEVEL_LOCKED')) return undefined
    throw reason
  }
}
