/**
 * A replica in the browser's private file system (OPFS). Each replica is a directory. A file can have one handle at a time, in all
 * tabs together.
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
/** The worker of a tab that was just closed may still be ending. */
const RELEASE_MS = 10_000
const RETRY_MS = 20
const VERIFY_MS = 5_000
/** The errors for a file that has another handle: the standard's, and Safari's. */
const HELD = ['NoModificationAllowedError', 'InvalidStateError']
/** Chromium can return its error number -8, unsigned, as the count of bytes written. */
const NO_SPACE = 2 ** 32 - 8

type Files = Readonly<Record<DeviceFileName, DeviceFile>>

/** Undefined if this browser or window has no private files. `onCleared`: the browser has deleted them. */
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
    // Closing the handle of a deleted file blocks Chromium's worker for good.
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
      files: files as Files, // all of them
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

/** An empty file whose name distinguishes this directory from one that another tab creates after site data was cleared. */
async function markerIn(directory: FileSystemDirectoryHandle): Promise<string> {
  for await (const name of directory.keys()) if (name.startsWith(MARKER)) return name
  return await directory.getFileHandle(MARKER + crypto.randomUUID(), { create: true }).then(
    ({ name }) => name,
    (): DeviceFileName => 'pages', // a full device must still open its replica
  )
}

async function parentDirectory(): Promise<FileSystemDirectoryHandle | undefined> {
  if (!('createSyncAccessHandle' in (globalThis.FileSystemFileHandle?.prototype ?? {}))) return undefined
  try {
    const root = await navigator.storage.getDirectory()
    return await root.getDirectoryHandle(DIRECTORY, { create: true })
  } catch {
    return undefined // in private windows of some browsers
  }
}

/** Any name is allowed for a replica, but not for a file. */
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

/** Browsers do not always throw when a call fails, so every result is checked. */
class PrivateFile implements DeviceFile {
  readonly #handle: FileSystemSyncAccessHandle
  readonly #verify: () => Promise<void>
  /** Cached, because `getSize` is slow. */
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
    // A short read would pass for a file that a crash has cut off, and its pending writes would be dropped.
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

  /** Growing a file checks the quota, which `navigator.storage.estimate` may disguise. */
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
