/**
 * Durable copies of a LevelDB database, in a directory beside it:
 *
 *    kv.checkpoint/7-1200/   the seventh copy, with everything up to log index 1200
 *    kv.checkpoint/6-900/    the one before, until the node's snapshot needs it no longer
 *    kv.checkpoint/new/      a copy in progress
 *
 * LevelDB syncs a table file before it uses it, and never changes it afterwards. So a copy has hard links to the tables.
 * Only the manifest, which lists them, and the journal are copied and synced. The manifest grows with each change of the
 * list, and tables are deleted after that. So if it has not grown while the files were copied, they belong together. See
 * `LogAndApply` in leveldb/db/version_set.cc, and `DeleteObsoleteFiles` in db/db_impl.cc.
 */

import {
  copyFile,
  constants as flags,
  link,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
} from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { hasErrorCode, ifExists, syncDirectory } from '../../base/index.ts'
import type { KvCheckpoint } from './database.ts'
import { checkTableFile } from './table-file.ts'

const STAGING = 'new'
const CURRENT = 'CURRENT'
/** The most attempts to get a consistent copy of the files. Retries are cheap, because each copies only what is new. */
const ATTEMPTS_MAX = 1_000
/** How many files are copied concurrently. Matches the size of Node's thread pool for file I/O. */
const PARALLEL_COPIES = 4

const isTable = (name: string): boolean => /\.(ldb|sst)$/.test(name)
const isJournal = (name: string): boolean => name.endsWith('.log')

interface Checkpoint {
  readonly path: string
  readonly number: number
  readonly index: number
}

export class LevelCheckpoints {
  readonly #path: string
  readonly #dir: string
  #last: Promise<void> = Promise.resolve()

  /** `path` is the database's directory. */
  constructor(path: string) {
    this.#path = path
    this.#dir = directoryOf(path)
  }

  /**
   * Takes a checkpoint. Nothing may be written to the database until `copied` resolves; that promise never rejects.
   * Waits for any previous checkpoint that is still being fsynced.
   */
  take(index: number): KvCheckpoint {
    const staging = join(this.#dir, STAGING)
    const copying = this.#last.then(async () => {
      await rm(staging, { recursive: true, force: true })
      await mkdir(staging, { recursive: true })
      return await this.#copyInto(staging)
    })
    const durable = copying
      .then((unsynced) => this.#keep(staging, unsynced, index))
      .catch(async (error: unknown) => {
        // Free the space now. Any leftovers are deleted by the next checkpoint.
        await rm(staging, { recursive: true, force: true }).catch(() => {})
        throw error
      })
    this.#last = settled(durable)
    return { copied: settled(copying), durable }
  }

  /** Links or copies the database's files into `staging`, and returns the names of the files that still need an fsync. */
  async #copyInto(staging: string): Promise<readonly string[]> {
    const links = new Set<string>()
    /**
     * The size of each copied file. LevelDB may still be writing a table, so a file whose size has changed is copied
     * again.
     */
    const copies = new Map<string, number>()
    const copy = async (name: string): Promise<void> => {
      const [from, to] = [join(this.#path, name), join(staging, name)]
      if (links.has(name)) return
      if (isTable(name) && !copies.has(name) && (await linkFile(from, to))) {
        links.add(name)
        return
      }
      if (copies.get(name) === (await sizeOf(from))) return
      await copyFile(from, to, flags.COPYFILE_FICLONE)
      copies.set(name, await sizeOf(to))
    }
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const manifest = (await readFile(join(this.#path, CURRENT), 'utf8')).trim()
      const sizeBytes = await sizeOf(join(this.#path, manifest))
      const names = [
        CURRENT,
        manifest,
        ...(await readdir(this.#path)).filter((one) => isTable(one) || isJournal(one)),
      ]
      const rest = names.values()
      const copyRest = async (): Promise<void> => {
        for (const name of rest) await copy(name).catch(unlessMissing) // LevelDB may have deleted the file
      }
      const copying = Array.from({ length: PARALLEL_COPIES }, copyRest)
      await Promise.allSettled(copying) // drain all copies, or one could write into the next checkpoint
      await Promise.all(copying)
      if ((await sizeOf(join(this.#path, manifest))) !== sizeBytes) continue
      const unneeded = new Set([...links, ...copies.keys()]).difference(new Set(names))
      for (const name of unneeded) await rm(join(staging, name))
      return [...copies.keys()].filter((name) => !unneeded.has(name))
    }
    throw new Error(`the files in ${this.#path} keep changing`)
  }

  async #keep(staging: string, unsynced: readonly string[], index: number): Promise<void> {
    for (const name of unsynced) await sync(join(staging, name))
    await syncDirectory(staging)
    const earlier = await checkpointsIn(this.#dir)
    const number = (earlier.at(-1)?.number ?? 0) + 1
    await rename(staging, join(this.#dir, `${number}-${index}`))
    await syncDirectory(this.#dir)
    await syncDirectory(dirname(this.#dir)) // the checkpoint directory may be new
    // Keep the previous checkpoint. The node's current Raft snapshot may still refer to it, until the snapshot for the
    // new checkpoint is stored.
    for (const { path } of earlier.slice(0, -1)) {
      await rm(path, { recursive: true, force: true }).catch(() => {}) // retried next time
    }
  }

  async exists(): Promise<boolean> {
    return (await checkpointsIn(this.#dir)).length > 0
  }

  /** Throws `Damage` if a table of the newest checkpoint is corrupt. */
  async check(): Promise<void> {
    const newest = await this.#newest()
    for (const name of await readdir(newest)) {
      if (isTable(name)) await checkTableFile(join(newest, name), { mayBePart: true })
    }
  }

  /** Copies the newest checkpoint to the database's directory, which must be empty. */
  async copyBack(): Promise<void> {
    const newest = await this.#newest()
    for (const name of await readdir(newest)) {
      const [from, to] = [join(newest, name), join(this.#path, name)]
      const isLinked = isTable(name) && (await linkFile(from, to))
      if (!isLinked) await copyFile(from, to, flags.COPYFILE_FICLONE)
    }
  }

  async #newest(): Promise<string> {
    const newest = (await checkpointsIn(this.#dir)).at(-1)
    if (newest === undefined) throw new Error(`there is no checkpoint in ${this.#dir}`)
    return newest.path
  }

  async drop(): Promise<void> {
    const staging = join(this.#dir, STAGING)
    for (const { path } of await checkpointsIn(this.#dir)) {
      // Rename first, so that a partly deleted checkpoint is never mistaken for a complete one.
      await rm(staging, { recursive: true, force: true })
      await rename(path, staging)
      await syncDirectory(this.#dir)
    }
    await rm(this.#dir, { recursive: true, force: true })
  }

  /** Deletes the incomplete and obsolete checkpoints that an interrupted process has left behind. */
  async clean(): Promise<void> {
    const earlier = (await checkpointsIn(this.#dir)).slice(0, -2).map(({ path }) => path)
    for (const path of [join(this.#dir, STAGING), ...earlier])
      await rm(path, { recursive: true, force: true })
  }
}

/** Whether the database in the directory `path` has a checkpoint at this log index. */
export async function hasCheckpointAt(path: string, index: number): Promise<boolean> {
  return (await checkpointsIn(directoryOf(path))).some((each) => each.index === index)
}

/** Deletes the database in the directory `path`, so that the next start continues from the checkpoint at this log index. */
export async function revertToCheckpointAt(path: string, index: number): Promise<void> {
  for (const each of await checkpointsIn(directoryOf(path))) {
    if (each.index !== index) await rm(each.path, { recursive: true, force: true })
  }
  await rm(path, { recursive: true, force: true })
}

/** Returns the checkpoint directory of the database at `path`. */
function directoryOf(path: string): string {
  return `${path}.checkpoint`
}

/** Lists the complete checkpoints, oldest first. */
async function checkpointsIn(dir: string): Promise<readonly Checkpoint[]> {
  const names = (await ifExists(readdir(dir))) ?? []
  const found = names.flatMap((name) => {
    const [, number, index] = /^(\d+)-(\d+)$/.exec(name) ?? []
    return number === undefined ? [] : { path: join(dir, name), number: Number(number), index: Number(index) }
  })
  return found.sort((a, b) => a.number - b.number)
}

function settled(promise: Promise<unknown>): Promise<void> {
  return promise.then(
    () => {},
    () => {},
  )
}

/** Creates a hard link. Returns false if that fails, as on file systems without them. */
async function linkFile(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to)
    return true
  } catch (error) {
    if (hasErrorCode(error, 'ENOENT')) throw error
    return false // the fallback copy reports any other problem
  }
}

async function sizeOf(path: string): Promise<number> {
  return (await stat(path)).size
}

function unlessMissing(error: unknown): void {
  if (!hasErrorCode(error, 'ENOENT')) throw error
}

async function sync(path: string): Promise<void> {
  const file = await open(path, 'r+')
  await file.sync().finally(() => file.close())
}
