/**
 * The log's file names and file system interface. The interface is small, so that tests and the simulator can implement
 * it with a faulty disk. After an error, it is unknown what was written, and the caller must not write again.
 */

import { assert } from '../../../base/index.ts'
import type { Callback } from '../../types.ts'

/** The unit that a disk writes atomically. */
export const SECTOR_BYTES = 512
/** Writes are aligned to file system blocks, which avoids a read-modify-write. */
export const BLOCK_BYTES = 4096

/** A file of a fixed size. There is one write at a time. */
export interface LogFile {
  readonly size: number
  /** Calls back when the bytes are on disk. */
  write(position: number, bytes: Uint8Array, done: Callback): void
  /** Fills `target` with the bytes at `position`. The range must lie within the file. */
  read(position: number, target: Uint8Array): Promise<void>
  /** Flushes data that a killed process left in the page cache, so that later reads return only durable data. */
  sync(): Promise<void>
  close(): Promise<void>
}

/** A directory of log files. Changes to directory entries are durable once the call resolves. */
export interface LogFiles {
  /** The directory's name, for display in messages. */
  readonly location: string
  /** Lists the file names, including files that a killed process created but did not fsync. */
  names(): Promise<readonly string[]>
  open(name: string): Promise<LogFile>
  /**
   * Creates a zero-filled file, replacing any existing one. The zeros are physically written, so that later writes
   * allocate no space. `writeBytes` is the typical size of those later writes.
   */
  create(name: string, size: number, writeBytes: number): Promise<LogFile>
  /** Replaces a small file. After a crash, it has either the old content or the new. */
  replace(name: string, bytes: Uint8Array): Promise<void>
  rename(from: string, to: string): Promise<void>
  /** Removes files in this order. Missing ones are ignored. */
  remove(names: readonly string[]): Promise<void>
  /** Waits for operations in progress. Later ones fail. Idempotent. */
  close(): Promise<void>
}

export async function readWhole(file: LogFile): Promise<Uint8Array> {
  const bytes = Buffer.allocUnsafeSlow(file.size)
  await file.read(0, bytes)
  return bytes
}

/** Suffix of a file that is still being created. */
export const TEMPORARY_ENDING = '.new'

/** Identifies a log. A directory can hold the logs of several Raft groups, and several versions of one log. */
export interface LogName {
  readonly groupId: number
  /** Increases whenever the whole log is rewritten, see log-directory.ts. */
  readonly version: number
}

/** Returns the number that identifies this log in its sector tags; see frame.ts. */
export function logNumber({ groupId, version }: LogName): number {
  assert(groupId >= 0 && groupId < 0x1_0000 && version >= 0 && version < 0x1_0000, 'a log has a small number')
  return groupId * 0x1_0000 + version
}

export function segmentName(log: LogName, number: number): string {
  return `${prefixOf(log)}${String(number).padStart(8, '0')}.segment`
}

export function voteName(log: LogName): string {
  return `${prefixOf(log)}vote`
}

/** The numbers of the log's files, in order. */
export function segmentNumbers(log: LogName, names: readonly string[]): number[] {
  const prefix = prefixOf(log)
  return names
    .filter((name) => name.startsWith(prefix) && name.endsWith('.segment'))
    .map((name) => Number.parseInt(name.slice(prefix.length), 10))
    .sort((a, b) => a - b)
}

/** All files of the log. */
export function logFiles(log: LogName, names: readonly string[]): string[] {
  return names.filter((name) => name.startsWith(prefixOf(log)))
}

/** Whether the file was still being created when a process ended. */
export function isTemporary(name: string): boolean {
  return name.endsWith(TEMPORARY_ENDING)
}

/** The files that belong to other versions of this Raft group's log. */
export function otherLogs(log: LogName, names: readonly string[]): string[] {
  return names.filter((name) => name.startsWith(`log-${log.groupId}-`) && !name.startsWith(prefixOf(log)))
}

function prefixOf({ groupId, version }: LogName): string {
  return `log-${groupId}-${version}-`
}
