/** Where scheduled backups and the off-site archive go: a directory, or a bucket of S3 or Google Cloud Storage. */
import { hasErrorCode } from '../../base/index.ts'

/**
 * A directory or bucket of named objects. Errors include the store's response, or the reason why it did not respond,
 * but never secrets.
 */
export interface ObjectStore {
  /** The store's location, for display. */
  readonly url: string
  /** Where to prepare a file for {@link putBackup}. */
  readonly stagingDirectory: string
  /**
   * Returns the object's version, which changes with its content, or '' if the version is unknown. Returns null if the
   * object is missing, or appears missing because access is denied: see {@link checkReadable}.
   */
  versionOf(name: string, signal: AbortSignal): Promise<string | null>
  /**
   * Rejects unless this node can read back what it writes. Call this before concluding that an object is missing,
   * because denied access can look the same.
   */
  checkReadable(signal: AbortSignal): Promise<void>
  /** Streams the object to `save`. If the connection breaks, calls `save` again, starting from the first byte. */
  read(name: string, save: SaveChunks, signal: AbortSignal): Promise<void>
  /**
   * Writes the object atomically. With `expected`, the write is conditional: it returns the new version, or rejects
   * with {@link WriteConflict}.
   */
  write(name: string, chunks: Chunks, signal: AbortSignal, expected?: Precondition): Promise<string>
  /** Like {@link write}, but needs no local disk space. Only stores whose `write` stages a local file implement this. */
  stream?(name: string, content: StreamedFile, signal: AbortSignal): Promise<string>
  /** Deletes the object if it exists. Returns false if the credentials lack delete permission. */
  remove(name: string, signal: AbortSignal): Promise<boolean>
  /** Lists the object names. Buckets do not implement this, so that their credentials need no list permission. */
  list?(): Promise<readonly string[]>
  /**
   * Stores a backup file, and records its label where rqlite looks for it. May move the file. The previous backup stays
   * in place until the new one is stored.
   */
  putBackup(name: string, file: StagedFile, label: BackupLabel, signal: AbortSignal): Promise<void>
  /**
   * Returns the label (backup id, time and cluster) from the latest {@link putBackup} by any node. A bucket checks only
   * the object called `name`. A store that supports {@link list} finds the newest backup whatever its name.
   */
  newestBackup(name: string, signal: AbortSignal): Promise<StoredBackup | undefined>
  close(): void
}

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

export type SaveChunks = (chunks: AsyncIterable<Uint8Array>) => Promise<void>

/** The version that an object must have for a write to succeed, or null if it must not exist. */
export type Precondition = string | null

/** A file that does not change while it is uploaded. */
export interface StagedFile {
  readonly path: string
  readonly bytes: number
}

/** Content that is produced while it is uploaded. It can be read only once. */
export interface StreamedFile {
  readonly chunks: AsyncIterable<Uint8Array>
  /** A generous estimate of the size. S3 limits the number of parts, so their size must be chosen beforehand. */
  readonly bytesMax: number
}

export type UploadedFile = StagedFile | StreamedFile

export interface BackupLabel {
  /** Identifies the contents: the index of the last log entry that changed the database. */
  readonly id: string
  /** When the backup was made, in milliseconds since the epoch, if known. */
  readonly timeMs?: number | undefined
  /** The id of the cluster that made the backup. Undefined for backups made by rqlite or an earlier version. */
  readonly cluster?: string | undefined
}

export interface StoredBackup extends BackupLabel {
  /** True if the backup's metadata (its label) still exists, but the backup file is missing or empty. */
  readonly isLost?: boolean
}

/** A conditional write failed: another node changed the object, or a retry conflicted with its own first attempt. */
export class WriteConflict extends Error {
  constructor() {
    super('another node keeps changing the catalog')
  }
}

/** A bucket responded with an HTTP error. */
export class StorageRejection extends Error {
  readonly status: number

  constructor(status: number, reason: string) {
    super(`the object store responded with ${status} ${reason}`.trimEnd())
    this.status = status
  }
}

export function hasStatus(error: unknown, ...statuses: readonly number[]): boolean {
  return error instanceof StorageRejection && statuses.includes(error.status)
}

export function isMissing(error: unknown): boolean {
  // Credentials that may not list the bucket get 403 for a missing object.
  return hasErrorCode(error, 'ENOENT') || hasStatus(error, 403, 404)
}

export function nullIfMissing(error: unknown): null {
  if (isMissing(error)) return null
  throw error
}
