/**
 * The file store of a local replica. It is modelled on the most limited backend, OPFS (`FileSystemSyncAccessHandle`): a
 * fixed set of files, synchronous I/O, no renaming. For atomic replacement, data alternates between two files, and the
 * newer valid one wins (`record-file.ts`).
 */
import { DebrosError, errorMessage } from '../../base/index.ts'

/** The files of a replica. */
export const DEVICE_FILES = ['pages', 'state-0', 'state-1', 'writes-0', 'writes-1'] as const

export type DeviceFileName = (typeof DEVICE_FILES)[number]

/**
 * A file on the device. Writes before the last completed `flush` survive a crash; later writes may be lost or torn.
 * Reads must see all writes immediately, even unflushed ones.
 */
export interface DeviceFile {
  readonly size: number
  /**
   * Reads into `target`, starting at `position`. Returns the number of bytes read, which is short at the end of the
   * file.
   */
  read(target: Uint8Array, position: number): number
  /**
   * Writes all bytes, extending the file if necessary. The caller may reuse the buffer afterwards. Throws
   * `REPLICA_STORAGE_FULL` if the device has no room; the file is then unchanged, except that it may be longer.
   */
  write(bytes: Uint8Array, position: number): void
  truncate(size: number): void
  /** Whether the file could grow by `bytes`. Missing if the platform cannot tell. */
  hasRoom?(bytes: number): boolean
  /** Makes earlier writes durable (fsync). Rejects with `REPLICA_STORAGE_FULL` if the device has no room. */
  flush(): Promise<void>
}

/** All files of one replica, opened exclusively. Missing files are created empty. */
export interface DeviceStorage {
  readonly files: Readonly<Record<DeviceFileName, DeviceFile>>
  /** Releases the files for others. Does not flush. Idempotent. */
  close(): Promise<void>
  /** Deletes the files, and closes the storage. */
  remove(): Promise<void>
  /** Rejects if the files were deleted. Implemented only by backends that are not notified of a deletion. */
  verify?(): Promise<void>
}

/** Opens each of a replica's files with `open`. */
export function deviceFiles<File extends DeviceFile>(
  open: (name: DeviceFileName) => File,
): Readonly<Record<DeviceFileName, File>> {
  return Object.fromEntries(DEVICE_FILES.map((name) => [name, open(name)])) as Record<DeviceFileName, File>
}

/** Converts a browser storage error to a `DebrosError`. */
export function storageFailure(error: unknown): DebrosError {
  if (error instanceof DebrosError) return error
  if (error instanceof DOMException && error.name === 'QuotaExceededError') {
    const message = 'the storage quota of this site is exhausted; free some space, or sync fewer rows'
    return new DebrosError('REPLICA_STORAGE_FULL', message, { retryable: true, cause: error })
  }
  const reason = errorMessage(error).replace(/\.$/, '')
  const message = `the browser's storage failed, or was cleared: ${reason}. Load the page again`
  return new DebrosError('REPLICA_STORAGE_FAILED', message, { cause: error })
}

export class MemoryFile implements DeviceFile {
  #bytes = new Uint8Array(0)
  #size = 0

  get size(): number {
    return this.#size
  }

  read(target: Uint8Array, position: number): number {
    const found = this.#bytes.subarray(position, Math.min(this.#size, position + target.length))
    target.set(found)
    return found.length
  }

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(end, 2 * this.#bytes.length))
      larger.set(this.#bytes.subarray(0, this.#size))
      this.#bytes = larger
    }
    this.#bytes.set(bytes, position)
    this.#size = Math.max(this.#size, end)
  }

  truncate(size: number): void {
    this.#bytes.fill(0, size, this.#size)
    this.#size = size
  }

  async flush(): Promise<void> {}
}

/** In-memory storage, which is lost when the process exits. */
export function memoryStorage(): DeviceStorage {
  const close = async (): Promise<void> => {}
  return { files: deviceFiles(() => new MemoryFile()), close, remove: close }
}

export function replicaRemoved(): DebrosError {
  const message =
    'the local replica was removed from this device, by a logout or because site data was cleared'
  return new DebrosError('REPLICA_REMOVED', message)
}
