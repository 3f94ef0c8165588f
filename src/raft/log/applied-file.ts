/**
 * Records how far a node has applied its log, in a file that is overwritten in place and never fsynced. Writing it
 * takes 5 to 12 µs per batch, and the data survives a process crash. After a power failure, the file may be about half
 * a minute out of date, or corrupt. A corrupt file is ignored.
 *
 * Two alternatives were rejected. Storing the commit index with the term and vote would cost nothing, but it would not
 * cover the last writes before a crash, which clients have already seen. Writing the file from another thread takes 50
 * µs, or milliseconds while other fsyncs are running.
 */
import { closeSync, constants, ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs'

import type { LogPosition } from '../core/types.ts'
import type { AppliedNote } from '../types.ts'
import { decodeAppliedNote, encodeAppliedNote } from './codec.ts'
import { storageFailed } from './errors.ts'

export interface AppliedFile extends AppliedNote {
  /** Ends all writing. Idempotent. */
  close(): void
}

interface AppliedFileInit {
  readonly path: string
  /**
   * The current cluster id. A record with a different id is ignored, because a manual recovery (which changes the id)
   * may undo commits.
   */
  readonly clusterId: string
}

/**
 * Opens the file that records the applied position, creating it if necessary. Both this and `write` throw
 * `RAFT_STORAGE_FAILED`.
 */
export function openAppliedFile({ path, clusterId }: AppliedFileInit): AppliedFile {
  const attempt = <T>(run: () => T): T => {
    try {
      return run()
    } catch (cause) {
      throw storageFailed(`cannot keep note in ${path} of what is applied`, path, cause)
    }
  }
  let file: number | undefined = attempt(() => openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600))
  const descriptor = file
  const stored = attempt(() => readFileSync(descriptor))
  const left = readNote(stored, clusterId)
  // Truncate an unusable record, or its tail would remain after a shorter new one.
  if (left === undefined) attempt(() => ftruncateSync(descriptor))
  return {
    left,
    write: (position: LogPosition): void => {
      if (file === undefined) return
      const bytes = encodeAppliedNote({ position, clusterId })
      attempt(() => writeSync(descriptor, bytes, 0, bytes.byteLength, 0))
    },
    close: () => {
      if (file !== undefined) closeSync(file)
      file = undefined
    },
  }
}

/** Decodes the recorded applied position. Undefined if the record is corrupt or belongs to another cluster. */
export function readNote(bytes: Uint8Array, clusterId: string): LogPosition | undefined {
  try {
    const stored = decodeAppliedNote(bytes)
    return stored.clusterId === clusterId ? stored.position : undefined
  } catch {
    return undefined // safe to ignore, because the leader will send the commit index
  }
}
