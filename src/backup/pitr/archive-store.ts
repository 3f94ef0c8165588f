/** The files of an archive on disk. Calls must not overlap, except for `writeBase`. */
import { type FileHandle, mkdir, open, readdir, rm, stat, truncate } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { FoundMoment } from '../../api/index.ts'
import { assert, hasErrorCode, paced, syncDirectory, toError } from '../../base/index.ts'
import type { Entry } from '../../raft/index.ts'
import {
  type ArchiveFile,
  type ArchiveLogFile,
  archiveFileName,
  type BaseFile,
  PART,
  readArchiveFile,
  writeWhole,
} from './archive-file.ts'
import { ArchiveLog, type EntryChange, entriesIn } from './archive-log.ts'
import {
  type ArchiveFiles,
  baseSnapshotFor,
  erasable,
  lastIndexIn,
  logsBetween,
  outdated,
  type Retention,
  surplus,
  totalBytes,
} from './base-snapshots.ts'
import {
  type ArchiveAbout,
  type ArchiveFrame,
  damaged,
  entriesOf,
  readFrames,
  serializeFrame,
} from './frames.ts'
import { findRestorePoint } from './restore-points.ts'

/** The size of each frame of a base snapshot. */
const STATE_FRAME_BYTES = 1024 * 1024
const READ_BYTES = 256 * 1024
/** Throttles the writing of a base snapshot, to leave time for other work. */
const BASE_PACE = { parts: 8, usingIsWork: false }

/** The complete state of a node after one log entry: the content of a base snapshot. */
export interface FullState {
  readonly index: number
  /** The serialized state, as `NodeStateMachine.restore` takes it. Can be read only once. */
  readonly chunks: AsyncIterable<Uint8Array>
  readonly release: () => void
}

export interface ArchiveStoreInit {
  readonly directory: string
  readonly about: ArchiveAbout
  /** Never modify files, and accept files from any cluster. */
  readonly isReadOnly?: boolean
  /** Called after a corrupt file was dropped or shortened. */
  readonly onCorrupt?: (name: string, error: unknown) => void
  /**
   * Runs `call` with exclusive access to the store. A stream of {@link OpenFiles} runs concurrently with other calls,
   * so it must use this whenever it changes the store. @default runs `call` immediately
   */
  readonly inTurn?: (call: () => Promise<void>) => Promise<void>
}

/** The files for a restore point, already open, so that they can be read while the archive changes. */
export interface OpenFiles {
  readonly bytes: number
  /**
   * The files' contents, readable once. The files are closed when the stream ends. It ends early at a corrupt frame,
   * which is then dropped from the archive.
   */
  readonly chunks: AsyncIterable<Uint8Array>
  /** Closes the files. Call this if you will not read `chunks`. */
  readonly close: () => Promise<void>
}

export class ArchiveStore {
  readonly #init: ArchiveStoreInit
  readonly #log: ArchiveLog
  #bases: readonly BaseFile[] = []
  /**
   * The highest log index covered by any log file that was corrupt or could not be rewritten. Entries up to this index are
   * known to have existed, even if the archived log now ends earlier.
   */
  lostThrough = 0
  /** How many times the archive was emptied or rewritten because it conflicted with the node's log. */
  resets = 0

  private constructor(init: ArchiveStoreInit) {
    this.#init = init
    this.#log = new ArchiveLog(init.directory, init.about)
  }

  /** Opens the archive, deleting the files of other clusters and everything after log index `through`. */
  static async open(init: ArchiveStoreInit, through?: number): Promise<ArchiveStore> {
    const { directory, about, isReadOnly = false } = init
    const store = new ArchiveStore(init)
    if (!isReadOnly) await mkdir(directory, { recursive: true, mode: 0o700 })
    const names = (await readdir(directory)).sort()
    const lastLog = names.findLast((name) => name.startsWith('log-') && !name.endsWith(PART))
    const logs: ArchiveLogFile[] = []
    const bases: BaseFile[] = []
    const { id, ancestors } = about.cluster
    for (const name of names) {
      const found = await readArchiveFile(directory, name, name === lastLog, through)
      const isOurs =
        found !== undefined && (isReadOnly || [id, ...ancestors].includes(found.about.cluster.id))
      await store.#cut(name, isOurs ? found.file.bytes : 0)
      if (!isOurs) continue
      if (found.file.kind === 'log') logs.push(found.file)
      else bases.push(found.file)
    }
    if (!isReadOnly) await syncInherited(directory, logs.at(-1))
    store.#log.files = logs
    store.#bases = bases
    return store
  }

  get files(): ArchiveFiles {
    return { bases: this.#bases, logs: this.#log.files }
  }

  get bytes(): number {
    return totalBytes(this.files)
  }

  /**
   * Appends entries, skipping duplicates and those already archived, as happens after a restart. New entries may follow
   * a gap.
   */
  async append(entries: readonly Entry[]): Promise<void> {
    assert(this.#init.isReadOnly !== true, 'a read-only archive gets no entries')
    const last = this.#log.last?.to ?? 0
    const known = entries.findLast(({ index }) => index <= last)
    if (known !== undefined && (await this.#contradicts(known))) {
      this.resets++
      await this.#remove([...this.#bases, ...this.#log.files])
    }
    let end = this.#log.last?.to ?? lastIndexIn(this.files)
    const added: Entry[] = []
    for (const entry of entries) {
      if (entry.index <= end) continue
      added.push(entry)
      end = entry.index
    }
    await this.#log.append(added)
  }

  async replace(entry: Entry): Promise<Error | undefined> {
    return await this.#rewrite(entry.index, (one) => (one.index === entry.index ? entry : one))
  }

  /** Removes everything from this index on. */
  async truncate(index: number): Promise<Error | undefined> {
    return await this.#rewrite(index, (one) => (one.index < index ? one : undefined), index)
  }

  /**
   * Rewrites the file with the entry at `index`, and removes the files that begin at `removesFrom` or later. If the
   * rewrite fails, as on a full disk, this removes the file too, and returns the error. Rejects if the old data may remain.
   */
  async #rewrite(
    index: number,
    change: EntryChange,
    removesFrom = Number.POSITIVE_INFINITY,
  ): Promise<Error | undefined> {
    if (index > lastIndexIn(this.files)) return undefined
    this.resets++
    await this.#remove(this.#bases.filter((base) => base.index >= index))
    await this.#remove(this.#log.files.filter(({ from }) => from >= removesFrom))
    const error = await this.#log.rewrite(index, change).then(() => undefined, toError)
    if (error !== undefined) {
      this.lostThrough = Math.max(this.lostThrough, Math.min(lastIndexIn(this.files), removesFrom - 1))
      await this.#remove(this.#log.files.filter(({ to }) => to >= index))
    }
    await syncDirectory(this.#init.directory)
    return error
  }

  /**
   * Whether the archive has a different entry at this index, which means that the Raft log was replaced. Comparing
   * terms is not enough, because they may still match.
   */
  async #contradicts({ index, term, data }: Entry): Promise<boolean> {
    const [frame] = (await this.framesAfter(index - 1, 1)) ?? []
    const stored = frame && (await entriesOf(frame)).find((entry) => entry.index === index)
    return stored !== undefined && (stored.term !== term || Buffer.compare(stored.data, data) !== 0)
  }

  /**
   * Writes a base snapshot, and may run concurrently with other calls. Rejects with `ARCHIVE_TOO_LARGE` if the snapshot
   * exceeds `bytesMax`.
   */
  async writeBase(
    state: FullState,
    { timeMs, bytesMax, signal }: { timeMs: number; bytesMax: number; signal: AbortSignal },
  ): Promise<BaseFile> {
    const { directory, about, isReadOnly } = this.#init
    assert(isReadOnly !== true, 'a read-only archive gets no base snapshots')
    const { index } = state
    const name = archiveFileName('base', index)
    const frames = framesOf(state, timeMs, signal)
    const bytes = await writeWhole(directory, name, about, frames, bytesMax)
    return { kind: 'base', name, index, timeMs, bytes }
  }

  async addBase(base: BaseFile): Promise<void> {
    await this.#log.endFile()
    const others = this.#bases.filter(({ name }) => name !== base.name)
    this.#bases = [...others, base].sort((a, b) => a.index - b.index)
  }

  /** Deletes expired files, and the oldest ones while the archive is too large. */
  async prune(limits: Retention): Promise<void> {
    await this.#remove(unlessHeld(outdated(this.files, limits), limits))
  }

  /**
   * Deletes all data up to this index. If a newer base snapshot is needed first, deletes nothing and returns the
   * minimum index for that snapshot.
   */
  async erase(index: number): Promise<number | undefined> {
    await this.#log.close()
    const { files, base, isReady } = erasable(this.files, index)
    if (!isReady) return base
    await this.#remove(files)
    await syncDirectory(this.#init.directory)
    return undefined
  }

  /** Enforces the limits even if no restore point is left afterwards. */
  async enforce(limits: Retention): Promise<void> {
    await this.#remove(unlessHeld(surplus(this.files, limits), limits))
  }

  async #remove(files: readonly ArchiveFile[]): Promise<void> {
    const names = new Set(files.map(({ name }) => name))
    if (names.has(this.#log.last?.name ?? '')) await this.#log.close()
    this.#bases = this.#bases.filter(({ name }) => !names.has(name))
    this.#log.files = this.#log.files.filter(({ name }) => !names.has(name))
    for (const name of names) await this.#cut(name, 0)
  }

  /** Truncates a file, or deletes it if `bytes` is 0. */
  async #cut(name: string, bytes: number): Promise<void> {
    if (this.#init.isReadOnly === true) return
    const path = join(this.#init.directory, name)
    if (bytes === 0) await rm(path, { recursive: true, force: true })
    else if ((await stat(path)).size > bytes) await truncate(path, bytes)
  }

  /** Drops a corrupt base snapshot, or truncates a log file at its first corrupt frame. */
  async #salvage(file: ArchiveFile, error: unknown): Promise<void> {
    const { directory, onCorrupt } = this.#init
    let intact: ArchiveFile | undefined
    if (file.kind === 'log') {
      if (file.name === this.#log.last?.name) await this.#log.close()
      intact = (await readArchiveFile(directory, file.name, true).catch(ifUnreadable))?.file
      this.lostThrough = Math.max(this.lostThrough, file.to)
    }
    if (intact?.kind === 'log') {
      this.#log.files = this.#log.files.map((one) => (one.name === file.name ? intact : one))
      await this.#cut(file.name, intact.bytes)
    } else await this.#remove([file])
    onCorrupt?.(file.name, error)
  }

  /** Deletes all base snapshots. Call this if the node's state has diverged, because the snapshots may be wrong too. */
  async dropBases(): Promise<void> {
    await this.#remove(this.#bases)
  }

  /**
   * The last restore point at or before `atMs`. Undefined if the archive has nothing that old, or the matching entry
   * may be missing.
   */
  async findRestorePoint(atMs: number, bases = this.#bases): Promise<FoundMoment | undefined> {
    const { files, last } = this.#log
    const isCut = (last?.to ?? 0) < this.lostThrough
    if (isCut && files.every(({ times }) => (times?.[1] ?? 0) <= atMs)) return undefined
    let read: ArchiveLogFile | undefined
    try {
      return await findRestorePoint({ logs: files, bases }, atMs, (file, wanted) => {
        read = file
        return entriesIn(join(this.#init.directory, file.name), file.bytes, wanted)
      })
    } catch (error) {
      if (read === undefined || !isUnreadable(error)) throw error
      const { bytes } = this
      await this.#salvage(read, error)
      return this.bytes < bytes ? await this.findRestorePoint(atMs, bases) : undefined
    }
  }

  /** Opens the files that rebuild the state at this index. Undefined if the archive cannot rebuild it. */
  async openThrough(index: number): Promise<OpenFiles | undefined> {
    const snapshot = baseSnapshotFor(this.files, index)
    if (snapshot === undefined) return undefined
    const logs = logsBetween(this.files, snapshot, index)
    return await this.openFiles(snapshot.base === undefined ? logs : [snapshot.base, ...logs])
  }

  async openFiles(files: readonly ArchiveFile[]): Promise<OpenFiles> {
    const { directory, inTurn = (call) => call() } = this.#init
    const salvage = (file: ArchiveFile, error: unknown) => inTurn(() => this.#salvage(file, error))
    const opened: { readonly file: ArchiveFile; readonly handle: FileHandle | undefined }[] = []
    const close = async (): Promise<void> => {
      for (const { handle } of opened.splice(0)) await handle?.close()
    }
    try {
      for (const file of files) {
        const handle = await open(join(directory, file.name), 'r').catch(ifUnreadable)
        opened.push({ file: { ...file }, handle }) // a copy, because the last log file keeps growing
      }
    } catch (error) {
      await close()
      throw error
    }
    const chunks = async function* () {
      try {
        for (const { file, handle } of opened) {
          try {
            yield* checkedFrames(handle, file.bytes)
          } catch (error) {
            if (!isUnreadable(error)) throw error
            return await salvage(file, error)
          }
        }
      } finally {
        await close()
      }
    }
    return { bytes: files.reduce((sum, { bytes }) => sum + bytes, 0), chunks: chunks(), close }
  }

  /**
   * The first frames with entries after `index`, about `bytesMax` in total. Undefined if the next entry is missing from
   * the archive; empty if there is no later entry yet.
   */
  async framesAfter(index: number, bytesMax: number): Promise<readonly ArchiveFrame[] | undefined> {
    const { files } = this.#log
    const [first, ...rest] = files.filter(({ to }) => to > index)
    if (first === undefined) return lastIndexIn(this.files) === index ? [] : undefined
    if (first.from > index + 1) return undefined
    const frames: ArchiveFrame[] = []
    let bytes = 0
    let end = index
    for (const log of [first, ...rest]) {
      if (bytes >= bytesMax || log.from > end + 1) break
      try {
        await using file = await open(join(this.#init.directory, log.name), 'r')
        const chunks = file.createReadStream({ end: log.bytes - 1, autoClose: false })
        for await (const frame of readFrames(chunks)) {
          const { header } = frame
          if (header.kind !== 'log' || header.to <= end) continue
          frames.push(frame)
          end = header.to
          bytes += frame.content.length
          if (bytes >= bytesMax) break
        }
      } catch (error) {
        if (!isUnreadable(error)) throw error
        await this.#salvage(log, error)
      }
    }
    return frames.length > 0 ? frames : undefined
  }

  /** The newest base snapshot, with a function that reads it. Undefined if there is none. */
  newestBase(): { readonly base: BaseFile; readonly open: () => AsyncIterable<Uint8Array> } | undefined {
    const base = this.#bases.at(-1)
    if (base === undefined) return undefined
    return { base, open: () => this.#readWhole(base) }
  }

  async *#readWhole(base: BaseFile): AsyncGenerator<Uint8Array> {
    yield* (await this.openFiles([base])).chunks
    if (!this.#bases.includes(base)) throw damaged(`${base.name} is corrupt`)
  }

  async sync(): Promise<void> {
    await this.#log.sync()
  }

  async close(): Promise<void> {
    await this.#log.close()
  }
}

function unlessHeld(files: readonly ArchiveFile[], { heldAfter = Infinity }: Retention): ArchiveFile[] {
  return files.filter((file) => file.kind === 'base' || file.to <= heldAfter)
}

/**
 * Fsyncs the last log file and the directories, which a killed process may have left unsynced. That file must be
 * durable before a newer one is created, because only the newest log file is verified at startup.
 */
async function syncInherited(directory: string, lastLog: ArchiveLogFile | undefined): Promise<void> {
  await using file = lastLog && (await open(join(directory, lastLog.name), 'r+'))
  await file?.datasync()
  for (const path of [directory, dirname(directory)]) await syncDirectory(path)
}

async function* checkedFrames(file: FileHandle | undefined, bytes: number): AsyncGenerator<Buffer> {
  if (file === undefined) throw damaged('a file is missing')
  const stream = file.createReadStream({ end: bytes - 1, autoClose: false, highWaterMark: READ_BYTES })
  for await (const frame of readFrames(stream)) yield serializeFrame(frame)
  if (stream.bytesRead < bytes) throw damaged('it ends too early')
}

/** Whether the error means a corrupt, missing or unreadable file, rather than a problem in this process. */
function isUnreadable(error: unknown): boolean {
  return ['ARCHIVE_DAMAGED', 'ENOENT', 'EIO'].some((code) => hasErrorCode(error, code))
}

function ifUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error
}

export async function* framesOf({ index, chunks }: FullState, timeMs: number, signal: AbortSignal) {
  const parts: Uint8Array[] = []
  const frame = (isComplete: boolean) => {
    return {
      header: { kind: 'base', index, timeMs, isComplete } as const,
      content: Buffer.concat(parts.splice(0)),
    }
  }
  let bytes = 0
  for await (const chunk of paced(chunks, BASE_PACE)) {
    signal.throwIfAborted()
    parts.push(chunk)
    bytes += chunk.byteLength
    if (bytes < STATE_FRAME_BYTES) continue
    yield frame(false)
    bytes = 0
  }
  yield frame(true)
}
