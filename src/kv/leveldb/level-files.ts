/**
 * LevelDB in a directory of its own, with protection against corruption that LevelDB does not notice or does not
 * survive.
 */
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Level } from 'level'
import { assert, hasErrorCode } from '../../base/index.ts'
import type { KeyRange } from '../keys.ts'
import { SystemRestarted } from '../record.ts'
import {
  KV_ENCODINGS,
  type KvCheckpoints,
  type KvDatabase,
  type KvDatabaseIteratorOptions,
  type KvDatabaseOperation,
  type KvDatabaseReadOptions,
  type KvDatabaseSnapshot,
} from './database.ts'
import { LevelCheckpoints } from './level-checkpoints.ts'
import { checkTableFile } from './table-file.ts'

/**
 * A marker file that exists while the database is open, and so remains after a crash. A corrupt table may have caused
 * that crash, because LevelDB aborts the process on some kinds of corruption. So after a first crash, the tables are
 * checked in the background, and the file contains {@link UNCHECKED} until the check is done. If the process crashes
 * again before then, the next start checks the tables before using the database.
 */
const OPEN_MARK = 'open'
const UNCHECKED = 'unchecked'
/** The pause between checking two table files, so that the event loop can run other work. */
const CHECK_REST_MS = 10
/**
 * The file that records the OS boot id under which LevelDB was written. If the id has changed, writes that were not
 * fsynced may be missing.
 */
const BOOT_FILE = 'boot'
/** A marker file that exists while the database's other files are being deleted or replaced. */
const REPLACING_MARK = 'replacing'

/** Creates databases in the directory `path`, which is created when the database is opened. */
export function levelDatabase(path: string, { bootId = readBootId } = {}): () => KvDatabase {
  return () => new LevelFiles(path, bootId)
}

/** Methods that the types of `level` omit, because they do not exist in browsers. */
interface LevelOfNode extends Level<Uint8Array, Uint8Array> {
  getProperty(name: 'leveldb.sstables'): string
  compactRange(first: Uint8Array, last: Uint8Array): Promise<void>
}

class LevelFiles implements KvDatabase {
  readonly #path: string
  readonly #bootId: () => Promise<string | undefined>
  readonly #copies: LevelCheckpoints
  #level: LevelOfNode | undefined
  /**
   * The background check of the table files. Any corruption it finds is stored in `#damage`, and then reads and writes
   * fail.
   */
  #checking: Promise<void> | undefined
  #isChecked = true
  #damage: unknown
  /** Resolves when the checkpoint in progress has finished copying files. */
  #copied: Promise<void> | undefined

  constructor(path: string, bootId: () => Promise<string | undefined>) {
    this.#path = path
    this.#bootId = bootId
    this.#copies = new LevelCheckpoints(path)
  }

  /** Opens the database. Throws `Damage`, or the errors of `Level`. */
  async open(): Promise<void> {
    await mkdir(this.#path, { recursive: true })
    let names = await readdir(this.#path)
    if (names.includes(REPLACING_MARK)) {
      await this.destroy()
      names = []
    }
    await this.#copies.clean()
    // Do not open the database after a reboot, because its manifest may have lost the newest table files. LevelDB would
    // reuse their names, and so overwrite files that are hard-linked into the checkpoint.
    if (names.length > 0 && (await this.#copies.exists()) && !(await this.#isOfThisBoot())) {
      throw new SystemRestarted()
    }
    const mark = names.includes(OPEN_MARK) ? await readFile(join(this.#path, OPEN_MARK), 'utf8') : undefined
    if (mark === UNCHECKED) for (const name of names) await this.#check(name, { mayBePart: true })
    const level = new Level<Uint8Array, Uint8Array>(this.#path, KV_ENCODINGS) as LevelOfNode
    await level.open()
    this.#level = level
    this.#damage = undefined
    this.#isChecked = mark === undefined || mark === UNCHECKED
    await writeFile(join(this.#path, OPEN_MARK), this.#isChecked ? '' : UNCHECKED)
    await this.#noteBoot()
    if (!this.#isChecked) this.#checking = this.#checkLater(level, names)
  }

  async #checkLater(level: LevelOfNode, names: readonly string[]): Promise<void> {
    try {
      for (const name of names) {
        await this.#check(name, { mayBePart: true })
        await sleep(CHECK_REST_MS)
        if (this.#level !== level) return
      }
      await writeFile(join(this.#path, OPEN_MARK), '')
      this.#isChecked = true
    } catch (error) {
      this.#damage = error
    }
  }

  async #isOfThisBoot(): Promise<boolean> {
    const bootId = await this.#bootId()
    const noted = await readFile(join(this.#path, BOOT_FILE), 'utf8').catch(() => undefined)
    return bootId !== undefined && noted === bootId
  }

  async #noteBoot(): Promise<void> {
    await writeFile(join(this.#path, BOOT_FILE), (await this.#bootId()) ?? '')
  }

  async close(): Promise<void> {
    const level = this.#level
    this.#level = undefined
    if (level === undefined) return
    await Promise.all([this.#copied, this.#checking])
    await level.close()
    if (this.#damage !== undefined) return // leave the marker file, so that the next start checks the tables first
    if (this.#isChecked) await rm(join(this.#path, OPEN_MARK), { force: true })
    else await writeFile(join(this.#path, OPEN_MARK), '')
  }

  /** Reopens the database to replace its manifest and LevelDB's info log, both of which may still contain deleted keys. */
  async reopen(): Promise<void> {
    const level = this.#trusted
    await this.#copied
    await level.close()
    for (const name of ['LOG', 'LOG.old']) await rm(join(this.#path, name), { force: true })
    if (this.#level === level) await level.open()
  }

  compact(first: Uint8Array, last: Uint8Array): Promise<void> {
    return this.#trusted.compactRange(first, last)
  }

  destroy(): Promise<void> {
    return this.#replaceBy(async () => {})
  }

  /** Replaces the database's files with those that `fill` writes. An interruption leaves an empty database. */
  async #replaceBy(fill: () => Promise<void>): Promise<void> {
    await mkdir(this.#path, { recursive: true })
    await writeFile(join(this.#path, REPLACING_MARK), '')
    for (const name of await readdir(this.#path)) {
      if (name !== REPLACING_MARK) await rm(join(this.#path, name), { recursive: true })
    }
    await fill()
    await this.#noteBoot()
    await rm(join(this.#path, REPLACING_MARK))
  }

  readonly checkpoints: KvCheckpoints = {
    take: (index) => {
      if (this.#damage !== undefined) throw this.#damage // keep the last checkpoint, which may be intact
      const taken = this.#copies.take(index)
      const copied = taken.copied.finally(() => {
        if (this.#copied === copied) this.#copied = undefined
      })
      this.#copied = copied
      return taken
    },
    exists: () => this.#copies.exists(),
    check: () => this.#copies.check(),
    revert: () => this.#replaceBy(() => this.#copies.copyBack()),
    drop: () => this.#copies.drop(),
  }

  async checkFiles(): Promise<void> {
    // One line per table, ` 17:123['a' .. 'd']`: number, size and keys. Line feeds in keys are escaped.
    const tables = this.#opened.getProperty('leveldb.sstables').matchAll(/^ (\d+):/gm)
    for (const [, number = ''] of tables) {
      await this.#check(`${number.padStart(6, '0')}.ldb`, { mayBePart: false })
    }
  }

  async #check(name: string, options: { readonly mayBePart: boolean }): Promise<void> {
    if (!name.endsWith('.ldb')) return
    try {
      await checkTableFile(join(this.#path, name), options)
    } catch (error) {
      // A missing file is no error: LevelDB has replaced it in the meantime.
      if (!hasErrorCode(error, 'ENOENT')) throw error
    }
  }

  get #opened(): LevelOfNode {
    assert(this.#level !== undefined, 'a database is opened before it is used')
    return this.#level
  }

  get #trusted(): LevelOfNode {
    if (this.#damage !== undefined) throw this.#damage
    return this.#opened
  }

  get(key: Uint8Array, options: KvDatabaseReadOptions): Promise<Uint8Array | undefined> {
    return this.#trusted.get(key, options as object)
  }

  getMany(keys: Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#trusted.getMany(keys)
  }

  hasMany(keys: Uint8Array[]): Promise<boolean[]> {
    return this.#trusted.hasMany(keys)
  }

  async batch(operations: KvDatabaseOperation[], options: { sync: boolean }): Promise<void> {
    if (this.#copied !== undefined) await this.#copied
    await this.#trusted.batch(operations, options)
  }

  async clear(range: KeyRange): Promise<void> {
    if (this.#copied !== undefined) await this.#copied
    await this.#trusted.clear(range)
  }

  snapshot(): KvDatabaseSnapshot {
    return this.#opened.snapshot()
  }

  iterator(options: KvDatabaseIteratorOptions): ReturnType<KvDatabase['iterator']> {
    return this.#trusted.iterator(options as object)
  }
}

/** The operating system's boot id, or undefined if it has none. */
export async function readBootId(): Promise<string | undefined> {
  try {
    return (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()
  } catch {
    return undefined // no boot id outside Linux, so every start is treated as following a reboot
  }
}
