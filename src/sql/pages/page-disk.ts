/**
 * The file `pages` in the data directory, which holds the pages of all databases: a header page with the file's id,
 * then the slots. Only a checkpoint says which slots are in use, and has their checksums.
 */
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  constants,
  fdatasync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readSync,
  statfsSync,
  unlinkSync,
  write,
  writeSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { errorMessage, hasErrorCode, syncDirectorySync } from '../../base/index.ts'
import { databaseDamaged, EngineFailure } from '../errors.ts'

/** The maximum number of 1 MiB slabs, enough for 4 TiB. Each slab has a one-byte read counter. */
const SLABS_MAX = 4 * 1024 * 1024

const MAGIC = 'DBPAGES1'
const ID_BYTES = 16
const PAGE_BYTES = 4096
/** The first slot's position. */
const HEADER_BYTES = 4096
const USES_MAX = 255
/** The most bytes that one call truncates. */
const TRUNCATED_BYTES_MAX = 4 * 1024 * 1024

/** Free disk space below this counts as scarce. Twice the largest disk reserve. */
const SCARCE_BYTES = 1024 ** 3
/** Temporary files leave this much for the Raft log, without which the node would stop. */
const LOG_BYTES = 24 * 1024 * 1024

/** The descriptor and shared counters through which several threads use the same file. */
export interface SharedPageFile {
  readonly path: string
  readonly fd: number
  readonly uses: SharedArrayBuffer
  /**
   * A word of shared memory through which any thread reports a checksum mismatch: the slot number plus 1, or 0 for
   * none.
   */
  readonly damage: SharedArrayBuffer
  /** Shared counter of pages freed or written since the last checkpoint. */
  readonly stale: SharedArrayBuffer
}

/** Backing storage for pages that do not fit in memory. Positions are byte offsets from the first slot. */
export interface PageDisk {
  /** Fills the target, with zeros where nothing was written. */
  read(target: Uint8Array, position: number): void
  write(bytes: Uint8Array, position: number): void
  /** Shortens the file, possibly in several steps. Returns true if it must be called again. */
  truncate(size: number): boolean
  /** Notes that a slab was read. */
  noteUse(slab: number): void
  /** The slab's read count since {@link forgetUses}. It may saturate. */
  usesOf(slab: number): number
  forgetUses(slab: number): void
  /** Tells all threads that a page is corrupt. */
  noteDamage?(slot: number): void
  /** Publishes the number of slots freed or written since the last checkpoint. */
  noteStale?(slots: number): void
  /** Whether the file system has so little room that even a small compaction is worthwhile. */
  isScarce?(): boolean
  sync?(): Promise<void>
  /** Creates backing storage for one of SQLite's temporary files. @default temporary files stay in memory */
  temporary?(): PageDisk
}

/** Backing storage that can also hold checkpoints. */
export interface DurableDisk extends PageDisk {
  /** Writes asynchronously. The bytes must not change until the promise settles. */
  writeLater(bytes: Uint8Array, position: number): Promise<void>
  /** Makes everything durable that was written before. */
  sync(): Promise<void>
  /** The slot in which any thread has found a corrupt page. */
  readonly damagedSlot: number | undefined
  /** The file's id. The first write resets the file and generates an id, unless {@link adopt} was called. */
  readonly id: Uint8Array
  /** Reuses the existing file instead of resetting it. Throws if the file's id is not `id`. */
  adopt(id: Uint8Array): void
}

export interface OpenPageFile {
  readonly shared: SharedPageFile
  /** Call this after the last thread has ended. */
  close(): void
}

/** Creates the directory and the file if necessary, but leaves existing content alone. */
export function openPageFile(directory: string): OpenPageFile {
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const path = join(directory, 'pages')
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600)
  return {
    shared: {
      path,
      fd,
      uses: new SharedArrayBuffer(SLABS_MAX),
      damage: new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT),
      stale: new SharedArrayBuffer(Uint32Array.BYTES_PER_ELEMENT),
    },
    close: () => closeSync(fd),
  }
}

export function staleBytesOf(file: SharedPageFile | undefined): number {
  return file === undefined ? 0 : (new Uint32Array(file.stale)[0] as number) * PAGE_BYTES
}

export class PageFile implements DurableDisk {
  readonly #path: string
  readonly #fd: number
  readonly #uses: Uint8Array
  readonly #damage: Int32Array
  readonly #stale: Uint32Array
  #id: Uint8Array | undefined

  constructor({ path, fd, uses, damage, stale }: SharedPageFile) {
    this.#path = path
    this.#fd = fd
    this.#uses = new Uint8Array(uses)
    this.#damage = new Int32Array(damage)
    this.#stale = new Uint32Array(stale)
  }

  read(target: Uint8Array, position: number): void {
    readAt(this.#fd, target, HEADER_BYTES + position)
  }

  write(bytes: Uint8Array, position: number): void {
    this.#begin()
    writeAt(this.#fd, bytes, HEADER_BYTES + position)
  }

  temporary(): PageDisk {
    return new TemporaryFile(dirname(this.#path))
  }

  isScarce(): boolean {
    return freeBytesAt(this.#path) < SCARCE_BYTES
  }

  async writeLater(bytes: Uint8Array, position: number): Promise<void> {
    this.#begin()
    for (let done = 0; done < bytes.length; ) {
      done += await new Promise<number>((resolve, reject) => {
        write(this.#fd, bytes, done, bytes.length - done, HEADER_BYTES + position + done, (error, count) => {
          if (error === null) resolve(count)
          else reject(failed('write', error))
        })
      })
    }
  }

  sync(): Promise<void> {
    return new Promise((resolve, reject) => {
      fdatasync(this.#fd, (error) => {
        if (error === null) resolve()
        else reject(failed('sync', error))
      })
    })
  }

  /**
   * Truncates in steps, because a disk that TRIMs freed blocks takes seconds for a few gigabytes, which would delay the
   * Raft log's fsyncs.
   */
  truncate(size: number): boolean {
    if (this.#id === undefined) return false
    const end = HEADER_BYTES + size
    return attempt('truncate', () => {
      const now = fstatSync(this.#fd).size
      if (now > end) ftruncateSync(this.#fd, Math.max(end, now - TRUNCATED_BYTES_MAX))
      return now - TRUNCATED_BYTES_MAX > end
    })
  }

  noteUse(slab: number): void {
    const uses = this.#uses[slab] as number
    if (uses < USES_MAX) this.#uses[slab] = uses + 1
  }

  usesOf(slab: number): number {
    return this.#uses[slab] as number
  }

  forgetUses(slab: number): void {
    this.#uses[slab] = 0
  }

  noteDamage(slot: number): void {
    this.#damage[0] = slot + 1
  }

  noteStale(slots: number): void {
    this.#stale[0] = slots
  }

  get damagedSlot(): number | undefined {
    const [noted = 0] = this.#damage
    return noted === 0 ? undefined : noted - 1
  }

  get id(): Uint8Array {
    return this.#begin()
  }

  /** Resets the file. The new id keeps an old checkpoint from being applied to the new content. */
  #begin(): Uint8Array {
    if (this.#id !== undefined) return this.#id
    const id = new Uint8Array(randomBytes(ID_BYTES))
    attempt('write', () => {
      ftruncateSync(this.#fd, 0)
      syncDirectorySync(dirname(this.#path))
    })
    const header = Buffer.alloc(HEADER_BYTES)
    header.write(MAGIC)
    header.set(id, MAGIC.length)
    writeAt(this.#fd, header, 0)
    this.#id = id
    return id
  }

  adopt(id: Uint8Array): void {
    const header = Buffer.alloc(MAGIC.length + ID_BYTES)
    attempt('read', () => readSync(this.#fd, header, 0, header.length, 0))
    if (!header.equals(Buffer.concat([Buffer.from(MAGIC), id]))) {
      const cause = `the file ${this.#path} is missing, or from another time than the snapshot`
      throw databaseDamaged([], cause)
    }
    this.#id = id
  }
}

/** A temporary file that is created on first use and unlinked immediately, so it never outlives the process. */
export class TemporaryFile implements PageDisk {
  readonly #directory: string
  readonly #failsWhenFull: boolean
  readonly #uses = new Map<number, number>()
  #fd: number | undefined

  /**
   * With `failsWhenFull`, a full disk is an error. By default, pages then stay in memory instead, because a log entry
   * must not fail on just one node.
   */
  constructor(directory: string, { failsWhenFull = false } = {}) {
    this.#directory = directory
    this.#failsWhenFull = failsWhenFull
  }

  temporary(): PageDisk {
    return new TemporaryFile(this.#directory, { failsWhenFull: this.#failsWhenFull })
  }

  read(target: Uint8Array, position: number): void {
    readAt(this.#open(), target, position)
  }

  write(bytes: Uint8Array, position: number): void {
    try {
      if (freeBytesAt(this.#directory) < LOG_BYTES)
        throw failed('write', Object.assign(new Error('no space'), { code: 'ENOSPC' }))
      writeAt(this.#open(), bytes, position)
    } catch (error) {
      if (!this.#failsWhenFull || !isDiskFull(error)) throw error
      throw new EngineFailure(`the disk of ${this.#directory} has no room for a copy of the database`)
    }
  }

  truncate(size: number): boolean {
    if (this.#fd !== undefined) ftruncateSync(this.#fd, size)
    return false
  }

  #open(): number {
    if (this.#fd !== undefined) return this.#fd
    const path = join(this.#directory, `temporary-${randomBytes(8).toString('hex')}`)
    const fd = attempt('write', () => {
      const opened = openSync(path, 'wx+', 0o600)
      unlinkSync(path)
      return opened
    })
    unused.register(this, fd)
    this.#fd = fd
    return fd
  }

  noteUse(slab: number): void {
    this.#uses.set(slab, this.usesOf(slab) + 1)
  }

  usesOf(slab: number): number {
    return this.#uses.get(slab) ?? 0
  }

  forgetUses(slab: number): void {
    this.#uses.delete(slab)
  }
}

/** Closes temporary files on garbage collection, because SQLite instances are dropped without closing them. */
const unused = new FinalizationRegistry((fd: number) => closeSync(fd))

function freeBytesAt(path: string): number {
  try {
    const { bavail, bsize, blocks } = statfsSync(path)
    return blocks > 0 ? bavail * bsize : Infinity
  } catch {
    return Infinity // the path may be gone, but an open file still works
  }
}

/** Fills the target, with zeros where the file has ended. */
function readAt(fd: number, target: Uint8Array, position: number): void {
  for (let done = 0; done < target.length; ) {
    const count = attempt('read', () => readSync(fd, target, done, target.length - done, position + done))
    if (count === 0) {
      target.fill(0, done)
      return
    }
    done += count
  }
}

function writeAt(fd: number, bytes: Uint8Array, position: number): void {
  for (let done = 0; done < bytes.length; ) {
    done += attempt('write', () => writeSync(fd, bytes, done, bytes.length - done, position + done))
  }
}

/** Whether a write failed for lack of space. Other operations still work, and a retry may succeed. */
export function isDiskFull(error: unknown): boolean {
  const cause = error instanceof EngineFailure ? error.cause : undefined
  return hasErrorCode(cause, 'ENOSPC') || hasErrorCode(cause, 'EDQUOT')
}

function attempt<T>(what: string, run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw failed(what, error)
  }
}

function failed(what: string, error: unknown): EngineFailure {
  return new EngineFailure(`cannot ${what} pages of the databases on disk: ${errorMessage(error)}`, {
    cause: error,
  })
}
