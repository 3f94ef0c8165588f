/** Opens a node's log directory, either with an exclusive lock or read-only without a lock. */

import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Entry } from '../core/types.ts'
import { promised, type StoredLog } from '../types.ts'
import { readNote } from './applied-file.ts'
import { damagedLog } from './errors.ts'
import { LevelDirectory } from './legacy/level-log.ts'
import { finishMove, moveFromLevel } from './level-migration.ts'
import { createLevelStore, type LevelStore } from './level-store.ts'
import { type LogDirectory, type LogDirectoryInit, SegmentDirectory } from './log-directory.ts'
import { readIdentity } from './node-records.ts'
import { createDiskFiles } from './segments/disk-files.ts'
import type { LogFile, LogFiles } from './segments/files.ts'

export interface OpenDirectory<T extends LogDirectory> {
  readonly directory: T
  /** Whether the data was converted from an older release's format. That release can then no longer open it. */
  readonly isConverted: boolean
  /** Waits for operations in progress. Idempotent. */
  close(): Promise<void>
}

/**
 * Opens the log directory, creating it if necessary and migrating data from older versions. Errors: `DATA_DIR_IN_USE`,
 * `DATA_DIR_UNREADABLE`, `RAFT_LOG_DAMAGED`, `RAFT_STORAGE_FAILED`.
 */
export async function openLogDirectory(
  path: string,
  init: LogDirectoryInit,
): Promise<OpenDirectory<SegmentDirectory>> {
  return await withLock(path, init, async (directory, level) => {
    const isNew = !(await directory.open())
    if (!isNew) await finishMove(level)
    return { directory, isConverted: isNew && (await moveFromLevel(level, directory, init)) }
  })
}

/**
 * Opens the log directory for reading only, without converting data from older versions. Errors as for {@link
 * openLogDirectory}.
 */
export async function inspectLogDirectory(
  path: string,
  init: LogDirectoryInit,
): Promise<OpenDirectory<LogDirectory>> {
  return await withLock(path, init, async (directory, level) => {
    const isOpen = await directory.open()
    return { directory: isOpen ? directory : new LevelDirectory(level, init), isConverted: false }
  })
}

/** Opens the log directory without a lock, so a running node may change it meanwhile. Undefined if there is no log yet. */
export async function peekLogDirectory(
  path: string,
  init: LogDirectoryInit,
): Promise<LogDirectory | undefined> {
  const directory = new SegmentDirectory({ files: withoutWrites(path) }, init)
  return (await directory.open()) ? directory : undefined
}

async function withLock<T extends LogDirectory>(
  path: string,
  init: LogDirectoryInit,
  open: (directory: SegmentDirectory, level: LevelStore) => Promise<Omit<OpenDirectory<T>, 'close'>>,
): Promise<OpenDirectory<T>> {
  const level = createLevelStore(path)
  await level.open()
  const files = createDiskFiles(path)
  const close = async (): Promise<void> => {
    await files.close()
    await level.close()
  }
  try {
    return { ...(await open(new SegmentDirectory({ files }, init), level)), close }
  } catch (error) {
    await close()
    throw error
  }
}

export interface PeekedLog {
  readonly entries: readonly Entry[]
  /** The highest index that is known to be committed, or that would be committed on the node's next startup. */
  readonly committed: number
}

/**
 * Reads the log of a stopped node. It takes no lock and changes no file, so the disk may be read-only. Rejects if the
 * log is missing, corrupt, or ends before the applied index recorded at `appliedPath`.
 */
export async function peekLog(path: string, appliedPath: string, groupId: number): Promise<PeekedLog> {
  const directory = new SegmentDirectory({ files: withoutWrites(path) }, { groupId })
  await directory.open()
  const identity = await readIdentity(directory.records)
  const applied = readNote(
    await readFile(appliedPath).catch(() => Buffer.alloc(0)),
    identity?.clusterId ?? '',
  )
  const stored = await promised<StoredLog | undefined>((done) => directory.openLog(applied?.index).load(done))
  if (stored === undefined) throw damagedLog(path, 1, 'nothing of it is left')
  const { entries, snapshot } = stored
  const config = entries.findLast((entry) => entry.config !== undefined)?.config ?? snapshot?.config
  const isSoleVoter = config && [...config.voters, ...config.outgoing].every((id) => id === identity?.nodeId)
  const last = entries.findLast(
    ({ index, term }) => isSoleVoter || (index === applied?.index && term === applied.term),
  )
  return { entries, committed: Math.max(snapshot?.index ?? 0, last?.index ?? 0) }
}

/**
 * A view of the log files that silently discards writes. Loading a log normally modifies its files to clean up after a
 * crash, which a read-only caller must not do.
 */
function withoutWrites(location: string): LogFiles {
  const skip = async (): Promise<void> => {}
  const fileOf = (bytes: Buffer): LogFile => ({
    size: bytes.length,
    read: async (position, target) => void bytes.copy(target, 0, position),
    write: (_position, _bytes, done) => done(undefined),
    sync: skip,
    close: skip,
  })
  return {
    location,
    names: () => readdir(location),
    open: async (name) => fileOf(await readFile(join(location, name))),
    create: async (_name, size) => fileOf(Buffer.alloc(size)),
    replace: skip,
    rename: skip,
    remove: skip,
    close: skip,
  }
}
