/**
 * Stores a replica in the browser's private file system (OPFS), one directory per replica. A file can have only one
 * open handle across all tabs.
 */
import {
  DEVICE_FILES,
  type DeviceFile,
  type DeviceFileName,
  type DeviceStorage,
  replicaRemoved,
  storageFailure,
} from '../device-storage.ts'

const DIRECTORY = 'debros'
const MARKER = 'id-'
/** How long to wait for a file to be released. The worker of a tab that was just closed may still hold it. */
const RELEASE_MS = 10_000
const RETRY_MS = 20
const VERIFY_MS = 5_000
/** The errors for a file that is already open elsewhere: the standard one, and Safari's. */
const HELD = ['NoModificationAllowedError', 'InvalidStateError']
/** Chromium's out-of-space error, -8, which a write can return as an unsigned byte count. */
const NO_SPACE = 2 ** 32 - 8

type Files = Readonly<Record<DeviceFileName, DeviceFile>>

/**
 * Opens a replica's files in OPFS. Resolves with undefined if OPFS is unavailable. `onCleared` is called if the browser
 * deletes the files.
 */
export async function openPrivateFiles(
  name: string,
  onCleared = (): void => {},
): Promise<DeviceStorage | undefined> {
  const parent = await parentDirectory()
  if (parent === undefined) return undefined
  const handles: FileSystemSyncAccessHandle[] = []
  let isCleared = false
  let marker = ''
  // Chromium's handles keep writing to files that were deleted, so only a lookup by path detects the deletion.
  const verify = async (): Promise<void> => {
    if (isCleared) throw replicaRemoved()
    if (handles.length === 0) return // closed, and perhaps removed on purpose
    try {
      const root = await navigator.storage.getDirectory()
      const directory = await (await root.getDirectoryHandle(DIRECTORY)).getDirectoryHandle(
        directoryName(name),
      )
      await directory.getFileHandle(marker)
    } catch (error) {
      if (error instanceof DOMException && error.name === 'NotFoundError') {
        isCleared = true
        onCleared()
      }
      throw isCleared ? replicaRemoved() : storageFailure(error)
    }
  }
  let watch: ReturnType<typeof setInterval> | undefined
  const close = async (): Promise<void> => {
    clearInterval(watch)
    // Check for deletion first: in Chromium, closing the handle of a deleted file hangs the worker forever.
    await verify().catch(() => {})
    if (!isCleared) for (const handle of handles.splice(0)) handle.close()
  }
  try {
    const directory = await parent.getDirectoryHandle(directoryName(name), { create: true })
    marker = await markerIn(directory)
    const files: Partial<Record<DeviceFileName, DeviceFile>> = {}
    for (const file of DEVICE_FILES) {
      const handle = await openExclusively(await directory.getFileHandle(file, { create: true }))
      handles.push(handle)
      files[file] = new PrivateFile(handle, verify)
    }
    watch = setInterval(() => verify().catch(() => {}), VERIFY_MS) // the next flush reports other errors
    return {
      files: files as Files, // every file is open by now
      verify,
      close,
      remove: async () => {
        await close()
        if (!isCleared) await parent.removeEntry(directoryName(name), { recursive: true })
      },
    }
  } catch (error) {
    await close()
    throw storageFailure(error)
  }
}

/**
 * Finds or creates the directory's marker, an empty file with a random name. If site data is cleared and another tab
 * recreates the directory, the missing marker reveals that it is not the same directory.
 */
async function markerIn(directory: FileSystemDirectoryHandle): Promise<string> {
  for await (const name of directory.keys()) if (name.startsWith(MARKER)) return name
  return await directory.getFileHandle(MARKER + crypto.randomUUID(), { create: true }).then(
    ({ name }) => name,
    (): DeviceFileName => 'pages', // fall back to a regular file, so that a full device can still open its replica
  )
}

async function parentDirectory(): Promise<FileSystemDirectoryHandle | undefined> {
  if (!('createSyncAccessHandle' in (globalThis.FileSystemFileHandle?.prototype ?? {}))) return undefined
  try {
    const root = await navigator.storage.getDirectory()
    return await root.getDirectoryHandle(DIRECTORY, { create: true })
  } catch {
    return undefined // some browsers deny OPFS in private windows
  }
}

/** Escapes a replica's name, which may contain characters that file names cannot. */
function directoryName(name: string): string {
  return encodeURIComponent(name).replaceAll('.', '%2E').replaceAll('*', '%2A')
}

async function openExclusively(file: FileSystemFileHandle): Promise<FileSystemSyncAccessHandle> {
  const end = performance.now() + RELEASE_MS
  for (;;) {
    try {
      return await file.createSyncAccessHandle()
    } catch (error) {
      const isHeld = error instanceof DOMException && HELD.includes(error.name)
      if (!isHeld || performance.now() > end) throw error
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
    }
  }
}

/** A file in OPFS. Browsers do not always throw when a call fails, so every result is checked. */
class PrivateFile implements DeviceFile {
  readonly #handle: FileSystemSyncAccessHandle
  readonly #verify: () => Promise<void>
  /** The file's size, cached because `getSize` is slow. */
  #size: number

  constructor(handle: FileSystemSyncAccessHandle, verify: () => Promise<void>) {
    this.#verify = verify
    this.#handle = handle
    this.#size = handle.getSize()
    if (!Number.isSafeInteger(this.#size) || this.#size < 0) throw storageFailure(`a size is ${this.#size}`)
  }

  get size(): number {
    return this.#size
  }

  read(target: Uint8Array<ArrayBuffer>, position: number): number {
    const count = attempt(() => this.#handle.read(target, { at: position }))
    // Treat a short read as an error. It would otherwise look like a file truncated by a crash, and pending writes
    // would be dropped.
    const expected = Math.max(0, Math.min(target.length, this.#size - position))
    if (count >= expected && count <= target.length) return expected
    throw storageFailure(`read ${count} of ${expected} bytes`)
  }

  write(bytes: Uint8Array<ArrayBuffer>, position: number): void {
    if (bytes.length === 0) return
    const count = attempt(() => this.#handle.write(bytes, { at: position }))
    if (count !== bytes.length) {
      const name = count < bytes.length || count === NO_SPACE ? 'QuotaExceededError' : 'UnknownError'
      throw storageFailure(new DOMException(`wrote ${count} of ${bytes.length} bytes`, name))
    }
    this.#size = Math.max(this.#size, position + count)
  }

  truncate(size: number): void {
    attempt(() => this.#handle.truncate(size))
    this.#size = attempt(() => this.#handle.getSize())
    if (this.#size !== size) throw storageFailure(`a file has ${this.#size} bytes instead of ${size}`)
  }

  /**
   * Tests the quota by growing the file temporarily, because `navigator.storage.estimate` may not report the real
   * quota.
   */
  hasRoom(bytes: number): boolean {
    const { size } = this
    try {
      this.truncate(size + bytes)
      return true
    } catch {
      return false
    } finally {
      this.truncate(size)
    }
  }

  async flush(): Promise<void> {
    attempt(() => this.#handle.flush())
    await this.#verify()
  }
}

function attempt<T>(run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw storageFailure(error)
  }
}
