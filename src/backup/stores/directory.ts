/**
 * An object store in a directory. Files are complete whenever they are visible, even after a crash. As in rqlite, the
 * label of the newest backup is in METADATA.json.
 */
import { createHash, randomUUID } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { DebrosError, errorMessage, hasErrorCode, syncDirectory } from '../../base/index.ts'
import {
  type BackupLabel,
  type Chunks,
  nullIfMissing,
  type ObjectStore,
  type Precondition,
  type SaveChunks,
  type StagedFile,
  type StoredBackup,
  WriteConflict,
} from './object-store.ts'
import { withStagingFile, writeDurably } from './staging.ts'

const METADATA_NAME = 'METADATA.json'
/** The age at which a lock is stale. A lock is held for only one rename, so an older lock was left by a crash. */
const LOCK_MS = 10_000

export class DirectoryStore implements ObjectStore {
  readonly url: string
  readonly stagingDirectory: string
  readonly #directory: string
  readonly #metadataName: string

  constructor(directory: string, metadataName = METADATA_NAME) {
    this.url = `dir:${directory}`
    this.stagingDirectory = directory // same file system, so that the rename is atomic
    this.#directory = directory
    this.#metadataName = metadataName
  }

  async versionOf(name: string): Promise<string | null> {
    const path = join(this.#directory, name)
    // Only JSON files are written conditionally, so only they need a version. The version is a content hash, because
    // modification times are too coarse.
    if (!name.endsWith('.json')) return await stat(path).then(() => '', nullIfMissing)
    return await readFile(path).then(digestOf, nullIfMissing)
  }

  async checkReadable(): Promise<void> {}

  async read(name: string, save: SaveChunks): Promise<void> {
    await save(createReadStream(join(this.#directory, name)))
  }

  async write(name: string, chunks: Chunks, _signal: AbortSignal, expected?: Precondition): Promise<string> {
    const path = join(this.#directory, name)
    return await withStagingFile(`${path}.${randomUUID().slice(0, 8)}.part`, async (part) => {
      await writeDurably(part, chunks)
      const version = expected === undefined ? '' : digestOf(await readFile(part))
      await using _lock = expected === undefined ? undefined : await lock(`${path}.lock`)
      if (expected !== undefined && (await this.versionOf(name)) !== expected) throw new WriteConflict()
      await rename(part, path)
      await syncDirectory(this.#directory)
      return version
    })
  }

  async remove(name: string): Promise<boolean> {
    await rm(join(this.#directory, name), { force: true })
    return true
  }

  async list(): Promise<readonly string[]> {
    return await readdir(this.#directory)
  }

  async putBackup(name: string, file: StagedFile, { id, timeMs, cluster }: BackupLabel): Promise<void> {
    const path = join(this.#directory, name)
    await rename(file.path, path)
    // `cluster` is an extension; rqlite ignores it.
    const metadata = { id, timestamp: timeMs, name: path, cluster }
    await writeDurably(file.path, [Buffer.from(JSON.stringify(metadata))])
    await rename(file.path, join(this.#directory, this.#metadataName))
    await syncDirectory(this.#directory)
  }

  /**
   * Returns the newest backup's label. Unreadable metadata counts as "no backup yet", so that it does not block the
   * next backup.
   */
  async newestBackup(): Promise<StoredBackup | undefined> {
    const newest = await this.readMetadata().catch(() => undefined)
    if (newest === undefined) return undefined
    const { path, ...label } = newest
    return { ...label, isLost: !(await stat(path).catch(() => undefined))?.size }
  }

  /**
   * Returns the label and path of the newest backup, or undefined if there is no backup. The path is correct even if
   * the directory has been moved. Throws `BACKUP_DIRECTORY_INVALID`, or a file system error.
   */
  async readMetadata(): Promise<(BackupLabel & { readonly path: string }) | undefined> {
    const text = await readFile(join(this.#directory, this.#metadataName), 'utf8').catch(nullIfMissing)
    if (text === null) return undefined
    try {
      const { id, timestamp, name, cluster } = JSON.parse(text) as Record<string, unknown>
      if (typeof id !== 'string' || typeof name !== 'string') throw new Error('it has no id or no name')
      return {
        id,
        timeMs: (typeof timestamp === 'number' && timestamp) || undefined,
        cluster: typeof cluster === 'string' ? cluster : undefined,
        path: join(this.#directory, basename(name)),
      }
    } catch (error) {
      const message = `${this.#metadataName} cannot be read: ${errorMessage(error)}`
      throw new DebrosError('BACKUP_DIRECTORY_INVALID', message)
    }
  }

  close(): void {}
}

function digestOf(content: Buffer): string {
  return createHash('sha256').update(content).digest('hex')
}

async function lock(path: string): Promise<AsyncDisposable> {
  const release = (): Promise<void> => rm(path, { force: true })
  try {
    await writeFile(path, '', { flag: 'wx', mode: 0o600 })
    return { [Symbol.asyncDispose]: release }
  } catch (error) {
    if (!hasErrorCode(error, 'EEXIST')) throw error
    const held = await stat(path).catch(nullIfMissing)
    if (held !== null && Math.abs(Date.now() - held.mtimeMs) > LOCK_MS) await release()
    throw new WriteConflict()
  }
}
