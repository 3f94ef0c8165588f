/** Where scheduled backups and the off-site archive go: a directory, or a bucket of S3 or Google Cloud Storage. */
import { hasErrorCode } from '../../base/index.ts'

/** Methods reject with an Error that has the store's response, or the reason why there was none, but no secrets. */
export interface ObjectStore {
  /** For display. */
  readonly url: string
  /** Where to prepare a file for {@link putBackup}. */
  readonly stagingDirectory: string
  /** Changes with the content; '' if unknown. Null if the object is missing, or seems so: see {@link checkReadable}. */
  versionOf(name: string, signal: AbortSignal): Promise<string | null>
  /** Rejects unless this node can read what it writes. Until then, a missing object may just be forbidden. */
  checkReadable(signal: AbortSignal): Promise<void>
  /** If the connection breaks, calls `save` again from the beginning. */
  read(name: string, save: SaveChunks, signal: AbortSignal): Promise<void>
  /** Atomic. With `expected`, returns the new version, or rejects with {@link WriteConflict}. */
  write(name: string, chunks: Chunks, signal: AbortSignal, expected?: Precondition): Promise<string>
  /** False if the credentials may not delete. The object need not exist. */
  remove(name: string, signal: AbortSignal): Promise<boolean>
  /** Buckets lack this, because credentials need not be allowed to list. */
  list?(): Promise<readonly string[]>
  /** Stores a file, with its label where rqlite looks for it. May move the file. The old object stays until then. */
  putBackup(name: string, file: StagedFile, label: BackupLabel, signal: AbortSignal): Promise<void>
  /** The label of the last {@link putBackup} of any node. Only a store that can {@link list} finds it under another name. */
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

export interface BackupLabel {
  /** Identifies the contents: the index of the last log entry that changed the database. */
  readonly id: string
  /** When it was made, in milliseconds since the epoch. Undefined: unknown. */
  readonly timeMs?: number | undefined
  /** The id of the cluster that made it. Undefined: an earlier version or rqlite made it. */
  readonly cluster?: string | undefined
}

export interface StoredBackup extends BackupLabel {
  /** Only the label is left: the file is missing or empty. */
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
