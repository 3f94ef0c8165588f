/** The log's files on disk. */
import { fdatasync, constants as flags, write } from 'node:fs'
import { type FileHandle, open, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { hasErrorCode, syncDirectory } from '../../../base/index.ts'
import type { Callback } from '../../types.ts'
import { storageFailed } from '../errors.ts'
import { readInto } from '../file-io.ts'
import { BLOCK_BYTES, type LogFile, type LogFiles, TEMPORARY_ENDING } from './files.ts'

/**
 * Whether writes are durable without a separate sync. On Linux, O_DSYNC acts "as though each write(2) was followed by a
 * call to fdatasync(2)" (man page open(2)). On other systems, we call fdatasync explicitly.
 */
const WRITES_THROUGH = process.platform === 'linux'
const FILE_FLAGS = flags.O_RDWR | (WRITES_THROUGH ? flags.O_DSYNC : 0)
const NEW_FILE_FLAGS = flags.O_WRONLY | flags.O_CREAT | flags.O_TRUNC

/** New files are fsynced in steps of this size, so that no single large fsync stalls log writes. */
const SYNC_BYTES = 1024 * 1024

/** Declared here because TypeScript only declares `WebAssembly` for browsers. */
declare const WebAssembly: {
  readonly Memory: new (pages: { readonly initial: number }) => { readonly buffer: ArrayBuffer }
}

/**
 * The buffer for zero-filling files with O_DIRECT. It must be aligned, so it is a WebAssembly page (64 KiB).
 *
 * O_DIRECT keeps the zeros out of the page cache. Linux (6.18) would cache a large write of zeros as one unit, and
 * every small log write would later dirty that whole unit. Where O_DIRECT is unavailable, the zeros are written in
 * chunks as small as a log write, which costs as much as writing the log itself.
 */
let zeros: Uint8Array | undefined
function alignedZeros(): Uint8Array {
  zeros ??= new Uint8Array(new WebAssembly.Memory({ initial: 1 }).buffer)
  return zeros
}

export function createDiskFiles(directory: string): LogFiles {
  return new DiskFiles(directory)
}

class DiskFiles implements LogFiles {
  readonly location: string
  readonly #open = new Set<DiskFile>()
  readonly #underWay = new Set<Promise<unknown>>()
  #closed = false

  constructor(directory: string) {
    this.location = directory
  }

  names(): Promise<readonly string[]> {
    return this.#run('read', async () => {
      await syncDirectory(this.location)
      return await readdir(this.location)
    })
  }

  open(name: string): Promise<LogFile> {
    return this.#run(`open ${name} in`, () => this.#openFile(name))
  }

  create(name: string, size: number, writeBytes: number): Promise<LogFile> {
    return this.#run(`make ${name} in`, async () => {
      if (!(await this.#fillDirect(name, size))) {
        const blocks = Math.max(1, Math.floor(writeBytes / BLOCK_BYTES))
        const piece = alignedZeros().subarray(0, blocks * BLOCK_BYTES)
        await this.#writeNew(name, (file) => this.#fill(file, size, piece))
      }
      return await this.#openFile(name)
    })
  }

  /** Zero-fills a new file with O_DIRECT. Returns false if the file system does not support that. */
  async #fillDirect(name: string, size: number): Promise<boolean> {
    if (process.platform !== 'linux' || size % BLOCK_BYTES !== 0) return false
    try {
      await this.#writeNew(
        name,
        (file) => this.#fill(file, size, alignedZeros()),
        NEW_FILE_FLAGS | flags.O_DIRECT,
      )
      return true
    } catch (error) {
      if (hasErrorCode(error, 'EINVAL')) return false
      throw error
    }
  }

  async #fill(file: FileHandle, size: number, piece: Uint8Array): Promise<void> {
    let syncAt = SYNC_BYTES
    for (let at = 0; at < size && !this.#closed; at += piece.byteLength) {
      if (at >= syncAt) {
        await file.datasync()
        syncAt += SYNC_BYTES
      }
      await writeAll(file, piece.subarray(0, size - at))
    }
  }

  replace(name: string, bytes: Uint8Array): Promise<void> {
    return this.#run(`write ${name} in`, () => this.#writeNew(name, (file) => writeAll(file, bytes)))
  }

  rename(from: string, to: string): Promise<void> {
    return this.#run(`rename ${from} in`, async () => {
      await rename(this.#pathOf(from), this.#pathOf(to))
      await syncDirectory(this.location)
    })
  }

  remove(names: readonly string[]): Promise<void> {
    return this.#run('remove files in', async () => {
      for (const name of names) await rm(this.#pathOf(name), { force: true })
      if (names.length > 0) await syncDirectory(this.location)
    })
  }

  async close(): Promise<void> {
    this.#closed = true
    await Promise.allSettled(this.#underWay)
    await Promise.all([...this.#open].map((file) => file.close()))
  }

  async #openFile(name: string): Promise<LogFile> {
    const handle = await open(this.#pathOf(name), FILE_FLAGS)
    const { size } = await handle.stat()
    const file = new DiskFile(handle, {
      size,
      path: this.#pathOf(name),
      onClose: () => this.#open.delete(file),
    })
    this.#open.add(file)
    return file
  }

  async #writeNew(
    name: string,
    write: (file: FileHandle) => Promise<void>,
    openFlags = NEW_FILE_FLAGS,
  ): Promise<void> {
    const temporary = this.#pathOf(`${name}${TEMPORARY_ENDING}`)
    const file = await open(temporary, openFlags, 0o600)
    try {
      await write(file)
      await file.sync()
    } finally {
      await file.close()
    }
    if (this.#closed) throw new Error('the directory is being closed')
    await rename(temporary, this.#pathOf(name))
    await syncDirectory(this.location)
  }

  #pathOf(name: string): string {
    return join(this.location, name)
  }

  async #run<T>(what: string, run: () => Promise<T>): Promise<T> {
    const running = this.#closed ? Promise.reject(new Error('the directory is closed')) : run()
    this.#underWay.add(running)
    try {
      return await running
    } catch (cause) {
      throw storageFailed(`cannot ${what} ${this.location}`, this.location, cause)
    } finally {
      this.#underWay.delete(running)
    }
  }
}

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.byteLength; ) {
    const { bytesWritten } = await file.write(bytes, at)
    if (bytesWritten === 0) throw new Error('the disk accepts no more data')
    at += bytesWritten
  }
}

class DiskFile implements LogFile {
  readonly size: number
  readonly #handle: FileHandle
  readonly #path: string
  readonly #onClose: () => void
  #writing: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(
    handle: FileHandle,
    init: { readonly size: number; readonly path: string; readonly onClose: () => void },
  ) {
    this.#handle = handle
    this.size = init.size
    this.#path = init.path
    this.#onClose = init.onClose
  }

  write(position: number, bytes: Uint8Array, done: Callback): void {
    const { fd } = this.#handle
    const writing = Promise.withResolvers<void>()
    this.#writing = writing.promise
    const finish = (error: Error | null): void => {
      writing.resolve()
      done(error === null ? undefined : storageFailed(`cannot write to ${this.#path}`, this.#path, error))
    }
    const step = (at: number): void => {
      write(fd, bytes, at, bytes.byteLength - at, position + at, (error, written) => {
        if (error !== null) finish(error)
        else if (written === 0) finish(new Error('the disk accepts no more data'))
        else if (at + written < bytes.byteLength) step(at + written)
        else if (WRITES_THROUGH) finish(null)
        else fdatasync(fd, finish)
      })
    }
    if (this.#closing === undefined) step(0)
    else setImmediate(finish, new Error('it is closed'))
  }

  async read(position: number, target: Uint8Array): Promise<void> {
    await this.#run('read', async () => {
      const bytes = await readInto(this.#handle, position, target)
      if (bytes < target.byteLength) throw new Error('it ends too early')
    })
  }

  async sync(): Promise<void> {
    await this.#run('sync', () => this.#handle.datasync())
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    // Wait for the write in flight. The OS may reuse a closed descriptor immediately, so the write could otherwise land
    // in another file.
    await this.#writing
    await this.#handle.close().finally(this.#onClose)
  }

  async #run(what: string, run: () => Promise<void>): Promise<void> {
    try {
      await run()
    } catch (cause) {
      throw storageFailed(`cannot ${what} ${this.#path}`, this.#path, cause)
    }
  }
}
