/**
 * A SQLite VFS (sqlite.org/c3ref/vfs.html) that keeps files in page stores and supplies controlled time and entropy.
 *
 * Our SQLite builds contain an empty VFS, whose methods are filled in here. Only one database name can be opened, so a
 * connection cannot reach other databases. Snapshots cost nothing, and commits are cheap.
 */

import { assert, toError } from '../../base/index.ts'
import { EngineFailure } from '../errors.ts'
import { SQL_TEMPORARY_BYTES_MAX } from '../limits.ts'
import { BlockFile, type VfsFile } from '../pages/block-file.ts'
import { JournalFile } from '../pages/journal-file.ts'
import type { SqliteInstance } from './sqlite-binary.ts'

/** The only names that can be opened: the database and its journal. */
export const DATABASE_NAME = 'db'
const JOURNAL_NAME = `${DATABASE_NAME}-journal`

const OK = 0
const IOERR = 10
const FULL = 13
const CANTOPEN = 14
const READONLY = 8
const IOERR_SHORT_READ = IOERR | (2 << 8)
const NOTFOUND = 12

/** Byte offsets of the 32-bit fields of `sqlite3_vfs`. */
const VFS = {
  fileSize: 4,
  open: 24,
  delete: 28,
  access: 32,
  fullPathname: 36,
  randomness: 56,
  currentTimeInt64: 72,
} as const

/**
 * Temporary files may grow to this multiple of the database size, or to {@link SQL_TEMPORARY_BYTES_MAX} if that is
 * larger.
 */
const TEMPORARY_DATABASES = 2
/**
 * The size limit for temporary files while several commands share a transaction. It is lower than any single command's
 * limit, so a command that needs more runs alone.
 */
const SHARED_TEMPORARY_BYTES_MAX = 64 * 1024 * 1024

/** `sqlite3_file` is a pointer to its methods, followed by our number for the file. */
const FILE_METHODS = 0
const FILE_NUMBER = 4
const FILE_SIZE = 8
const SECTOR_BYTES = 4096

/** The Unix epoch on SQLite's clock, which counts milliseconds from noon in Greenwich on November 24, 4714 B.C. */
const UNIX_EPOCH_MS = 210_866_760_000_000n

/**
 * The size of the database header, and the offsets of its fields that count writes and record SQLite's version. These
 * fields would differ between replicas, so they are overwritten with constants. That is safe because only this process
 * writes the file.
 */
const HEADER_BYTES = 100
const CHANGE_COUNTER = 24
const VERSION_VALID_FOR = 92
const VERSION_NUMBER = 96

/** The journal header: the first of its eight magic bytes, and the offset of its random checksum nonce. */
const JOURNAL = { magic: 0xd9, drawn: 12 } as const

/** The file of a database. */
export interface DatabaseFile extends VfsFile {
  /**
   * For files that other threads write: a number that changes with every write. SQLite sees it as the
   * header's change counter, and reloads its cache.
   */
  readonly changeCounter?: number
  /** Creates a file for data that does not fit in SQLite's cache. @default one in memory */
  newTemporary?(): BlockFile
}

export class MemoryVfs {
  readonly #instance: SqliteInstance
  #database: DatabaseFile
  /** SQLite's open files, by number. Numbers are reused. */
  readonly #files: (VfsFile | undefined)[] = []
  readonly #temporary = new Set<VfsFile>()
  #temporaryBytes = 0
  #temporaryBytesMax = 0
  #failure: Error | undefined
  /** The time that statements see. */
  timeMs = 0
  #readOnly = false
  #refusedWrite = false
  #writes = 0
  #journal: VfsFile | undefined
  /**
   * The end of the current transaction's journal. Beyond it, the file holds stale pages from earlier transactions.
   * SQLite normally recognizes those by a random checksum nonce, but our nonces repeat if two log entries have the same
   * seed, so the end is tracked here.
   */
  #journalEnd = 0
  /**
   * Called at a transaction's first write, with the random checksum nonce that SQLite has generated for the journal.
   * The callback can then rewind the random generator. Otherwise, a statement's random numbers would depend on whether
   * it is the transaction's first write.
   */
  onJournal: ((drawn: number) => void) | undefined

  /** Installs this VFS in the instance, for the instance's lifetime, with `database` as the database file. */
  constructor(instance: SqliteInstance, database: DatabaseFile) {
    this.#instance = instance
    this.#database = database
    this.#install()
  }

  /** Switches to another database file. No file may be open. */
  moveTo(database: DatabaseFile): void {
    assert(!this.hasOpenFiles, 'the files of the previous database are closed')
    this.#database = database
    this.#journal = undefined
    this.#refusedWrite = false
  }

  /**
   * Sets the time that SQLite sees, in milliseconds since the epoch, and whether the database can be written. Only
   * `shared write` may be set while a transaction is open.
   */
  begin(timeMs: number, access: 'read' | 'write' | 'shared write'): void {
    this.timeMs = timeMs
    this.#readOnly = access === 'read'
    if (access === 'shared write') {
      this.#temporaryBytesMax = SHARED_TEMPORARY_BYTES_MAX
      return
    }
    // Compute the limit now, before the transaction: during it, the file size depends on which pages SQLite has flushed
    // from its cache.
    this.#temporaryBytesMax = Math.max(SQL_TEMPORARY_BYTES_MAX, TEMPORARY_DATABASES * this.#database.size)
  }

  /** Whether the instance has any file open, which can happen even after its connection was closed. */
  get hasOpenFiles(): boolean {
    return this.#files.some((file) => file !== undefined)
  }

  /** The size of the open temporary files. */
  get temporaryBytes(): number {
    return this.#temporaryBytes
  }

  /** Whether something tried to write to a read-only database. */
  get refusedWrite(): boolean {
    return this.#refusedWrite
  }

  /** Changes whenever another thread has written the database. */
  get version(): number | undefined {
    return this.#database.changeCounter
  }

  /** The number of writes to the database file. */
  get writes(): number {
    return this.#writes
  }

  /** The internal error, if there was one. SQLite only sees an I/O error. */
  get failure(): Error | undefined {
    return this.#failure
  }

  #install(): void {
    const { api, memory } = this.#instance
    const add = (signature: string, method: (...values: never[]) => number): number =>
      api.addFunction((...values: never[]) => this.#guard(() => method(...values)), signature)
    const ok2 = api.addFunction(() => OK, 'iii')
    const methods = [
      1, // the version of this structure
      add('ii', (file: number) => this.#close(file)),
      add('iiiij', (file: number, to: number, count: number, at: bigint) => this.#read(file, to, count, at)),
      add('iiiij', (file: number, from: number, count: number, at: bigint) =>
        this.#write(file, from, count, at),
      ),
      add('iij', (file: number, size: bigint) => this.#truncate(file, size)),
      ok2, // sync
      add('iii', (file: number, out: number) => this.#fileSize(file, out)),
      ok2, // lock
      ok2, // unlock
      add('iii', (_file: number, out: number) => this.#setOutput(out, 0)), // check reserved lock
      api.addFunction(() => NOTFOUND, 'iiii'), // file control
      api.addFunction(() => SECTOR_BYTES, 'ii'),
      api.addFunction(() => 0, 'ii'), // device characteristics
    ]
    const table = api._malloc(methods.length * 4)
    for (const [i, method] of methods.entries()) memory.setUint32(table + i * 4, method)

    const vfs = api._sqlite3_vfs_find(0)
    memory.setUint32(vfs + VFS.fileSize, FILE_SIZE)
    const set = (offset: number, signature: string, method: (...values: never[]) => number): void =>
      memory.setUint32(vfs + offset, add(signature, method))
    set(VFS.open, 'iiiiii', (_vfs: number, name: number, file: number, flags: number, out: number) =>
      this.#open(table, name, file, flags, out),
    )
    set(VFS.delete, 'iiii', () => OK)
    // Report that the file does not exist. Files exist only while open, so there is never a leftover journal to roll
    // back.
    set(VFS.access, 'iiiii', (_vfs: number, _name: number, _flags: number, out: number) =>
      this.#setOutput(out, 0),
    )
    set(VFS.fullPathname, 'iiiii', (_vfs: number, name: number, size: number, out: number) =>
      this.#copyName(name, size, out),
    )
    // Constant entropy is fine: SQLite only uses it to seed its random generator, which we reseed before every use.
    set(VFS.randomness, 'iiii', (_vfs: number, count: number, out: number) => this.#entropy(count, out))
    set(VFS.currentTimeInt64, 'iii', (_vfs: number, out: number) => this.#time(out))
  }

  /** Catches exceptions from a VFS method. Unwinding through SQLite would leave its state inconsistent. */
  #guard(method: () => number): number {
    try {
      return method()
    } catch (error) {
      this.#failure ??= toError(error)
      return IOERR
    }
  }

  #open(table: number, name: number, file: number, flags: number, flagsOut: number): number {
    const { memory } = this.#instance
    memory.setUint32(file + FILE_METHODS, 0) // if opening fails, SQLite must not call xClose
    const opened = this.#fileNamed(name)
    if (opened === undefined) return CANTOPEN
    const free = this.#files.indexOf(undefined)
    const number = free < 0 ? this.#files.length : free
    this.#files[number] = opened
    memory.setUint32(file + FILE_NUMBER, number)
    memory.setUint32(file + FILE_METHODS, table)
    if (flagsOut !== 0) memory.setUint32(flagsOut, flags)
    return OK
  }

  #fileNamed(name: number): VfsFile | undefined {
    // A temporary file has no name. SQLite uses it for data that does not fit in its cache.
    if (name === 0) {
      const temporary = this.#newTemporary()
      this.#temporary.add(temporary)
      return temporary
    }
    switch (this.#instance.memory.string(name)) {
      case DATABASE_NAME:
        return this.#database
      case JOURNAL_NAME:
        this.#journal =
          this.#database instanceof BlockFile ? new JournalFile(this.#database) : this.#newTemporary()
        this.#journalEnd = 0
        return this.#journal
      default:
        return undefined
    }
  }

  #newTemporary(): BlockFile {
    return this.#database.newTemporary?.() ?? new BlockFile()
  }

  #close(file: number): number {
    const closed = this.#file(file)
    if (this.#temporary.delete(closed)) this.#temporaryBytes -= closed.size
    this.#files[this.#instance.memory.getUint32(file + FILE_NUMBER)] = undefined
    return OK
  }

  #read(file: number, to: number, count: number, at: bigint): number {
    const target = this.#instance.memory.bytes.subarray(to, to + count)
    const source = this.#file(file)
    const found = source.read(target, Number(at))
    if (source === this.#database && at <= CHANGE_COUNTER)
      this.#injectChangeCounter(target.subarray(0, found), at)
    if (found === count) return OK
    target.fill(0, found)
    return IOERR_SHORT_READ
  }

  #injectChangeCounter(bytes: Buffer, at: bigint): void {
    const { changeCounter } = this.#database
    const counter = CHANGE_COUNTER - Number(at)
    if (changeCounter !== undefined && counter + 4 <= bytes.length)
      bytes.writeUInt32BE(changeCounter, counter)
  }

  #write(file: number, from: number, count: number, at: bigint): number {
    const written = this.#file(file)
    const isDatabase = written === this.#database
    if (isDatabase && this.#readOnly) return this.#refuse()
    const offset = Number(at)
    if (this.#temporary.has(written) && !this.#takeTemporary(offset + count - written.size)) return FULL
    if (isDatabase) this.#writes++
    written.write(this.#instance.memory.bytes.subarray(from, from + count), offset)
    if (isDatabase && offset === 0 && count >= HEADER_BYTES) writeNeutralHeader(written)
    if (written === this.#journal) this.#noteJournal(from, count, offset)
    return OK
  }

  /**
   * Tracks a write to the journal. A header with the magic byte starts a new journal, unlike the zeros that overwrite
   * the header when a transaction ends.
   */
  #noteJournal(from: number, count: number, offset: number): void {
    const { view } = this.#instance.memory
    if (offset === 0 && view.getUint8(from) === JOURNAL.magic) {
      this.#journalEnd = 0
      this.onJournal?.(view.getUint32(from + JOURNAL.drawn))
    }
    this.#journalEnd = Math.max(this.#journalEnd, offset + count)
  }

  #refuse(): number {
    this.#refusedWrite = true
    return READONLY
  }

  /**
   * Reserves temporary file space. Returns false if that would exceed the limit, which fails the statement identically
   * on every replica.
   */
  #takeTemporary(growth: number): boolean {
    if (growth <= 0) return true
    if (this.#temporaryBytes + growth > this.#temporaryBytesMax) return false
    this.#temporaryBytes += growth
    return true
  }

  #truncate(file: number, size: bigint): number {
    const truncated = this.#file(file)
    const before = truncated.size
    const isDatabase = truncated === this.#database
    if (isDatabase && this.#readOnly) return this.#refuse()
    truncated.truncate(Number(size))
    if (truncated === this.#journal) this.#journalEnd = Math.min(this.#journalEnd, Number(size))
    if (this.#temporary.has(truncated)) this.#temporaryBytes -= before - truncated.size
    return OK
  }

  #fileSize(file: number, out: number): number {
    const asked = this.#file(file)
    this.#instance.memory.setInt64(out, BigInt(asked === this.#journal ? this.#journalEnd : asked.size))
    return OK
  }

  #setOutput(out: number, value: number): number {
    this.#instance.memory.setUint32(out, value)
    return OK
  }

  #copyName(name: number, size: number, out: number): number {
    const { memory } = this.#instance
    const text = memory.string(name)
    if (Buffer.byteLength(text) >= size) return CANTOPEN
    memory.writeString(out, text)
    return OK
  }

  #entropy(count: number, out: number): number {
    this.#instance.memory.bytes.fill(SEED_BYTE, out, out + count)
    return count
  }

  #time(out: number): number {
    this.#instance.memory.setInt64(out, BigInt(Math.trunc(this.timeMs)) + UNIX_EPOCH_MS)
    return OK
  }

  #file(file: number): VfsFile {
    const opened = this.#files[this.#instance.memory.getUint32(file + FILE_NUMBER)]
    if (opened === undefined) throw new EngineFailure('SQLite uses a file it has not opened')
    return opened
  }
}

/** The byte returned whenever SQLite asks the VFS for entropy. It is constant to keep execution deterministic. */
const SEED_BYTE = 0xa7

const ONE = Uint8Array.of(0, 0, 0, 1)
const ZERO = Uint8Array.of(0, 0, 0, 0)

function writeNeutralHeader(file: VfsFile): void {
  file.write(ONE, CHANGE_COUNTER)
  file.write(ONE, VERSION_VALID_FOR)
  file.write(ZERO, VERSION_NUMBER)
}
