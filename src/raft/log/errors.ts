import { DebrosError, type DebrosErrorOptions, errorMessage } from '../../base/index.ts'

interface RaftStorageErrorOptions extends DebrosErrorOptions {
  /** Index of the log entry that the error is about. */
  readonly index?: number | undefined
  /** File or directory that the error is about. */
  readonly path?: string | undefined
}

/**
 * The errors of storing the log and snapshots. Codes:
 * - `RAFT_RECORD_DAMAGED`: the bytes of a record are not those that were written;
 * - `RAFT_LOG_DAMAGED`: the stored log as a whole can no longer be trusted;
 * - `RAFT_SNAPSHOT_DAMAGED`: the content of a snapshot file is not what was written;
 * - `RAFT_SNAPSHOT_OWN`: the snapshot is local-only and cannot be sent; other members need a full snapshot;
 * - `RAFT_SNAPSHOT_MISSING`: no such snapshot is stored;
 * - `RAFT_SNAPSHOT_REJECTED`: a snapshot being received is too large or arrived incomplete;
 * - `RAFT_STORAGE_FAILED`: reading or writing failed; it is unknown what a failed write left behind;
 * - `DATA_DIR_IN_USE`, `DATA_DIR_UNREADABLE`, `DATA_DIR_MISMATCH`: the directory cannot serve this node.
 */
export class RaftStorageError extends DebrosError {
  override name = 'RaftStorageError'
  readonly index: number | undefined
  readonly path: string | undefined

  constructor(code: string, message: string, options: RaftStorageErrorOptions = {}) {
    super(code, message, options)
    this.index = options.index
    this.path = options.path
  }
}

export const IF_ALONE =
  'If it was the only node, keep that directory, start a new cluster, and run: debros restore --from OLD_DATA_DIRECTORY (docs/operating/recovery.md)'

/** Builds a `RAFT_LOG_DAMAGED` error. `index` identifies the first unreadable entry, if known. */
export function damagedLog(
  location: string,
  index: number | undefined,
  reason: string,
  cause?: unknown,
): RaftStorageError {
  const where = index === undefined ? '' : ` at index ${index}`
  const message =
    `the Raft log in ${location} is damaged${where}: ${reason}. It may have held acknowledged entries, so this node ` +
    'must not continue with it: move its data directory away, and start it with an empty one and the address of a ' +
    `member to join; its name may stay the same. ${IF_ALONE}`
  return new RaftStorageError('RAFT_LOG_DAMAGED', message, { index, path: location, cause })
}

export function storageFailed(problem: string, path: string, cause: unknown): RaftStorageError {
  const message = `${problem}: ${errorMessage(cause)}`
  return new RaftStorageError('RAFT_STORAGE_FAILED', message, { path, outcome: 'unknown', cause })
}
