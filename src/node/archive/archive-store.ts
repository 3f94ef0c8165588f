/** The files of an archive: which there are, and what is in them. One call at a time, except for `writeBase`. */
import { createReadStream } from 'node:fs'
import { type FileHandle, mkdir, open, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { FoundMoment } from '../../api/index.ts'
import { paced } from '../../base/index.ts'
import type { Entry } from '../../raft/index.ts'
import {
  type ArchiveFiles,
  anchorFor,
  type Limits,
  logsBetween,
  outdated,
  sizeOf,
  surplus,
} from './anchors.ts'
import { type BaseFile, type LogFile, nameOf, PART, readArchiveFile, writeWhole } from './archive-file.ts'
import { ArchiveLog } from './archive-log.ts'
import { type ArchiveAbout, type Frame, readFrames } from './frames.ts'
import type { FullState } from './full-state.ts'
import { findMoment } from './moments.ts'

/** So much of a state is in one frame. */
const STATE_FRAME_BYTES = 1024 * 1024
const READ_BYTES = 256 * 1024
/** The rest of the time is left for everything else. */
const BASE_PACE = { parts: 8, usingIsWork: false }

export interface ArchiveStoreInit {
  readonly directory: string
  readonly about: ArchiveAbout
}

/** Files that lead to a moment, opened, so that they can be read while the archive changes. */
export interface LentFiles {
  readonly bytes: number
  /** To be read once. Closes the files at its end. */
  readonly chunks: AsyncIterable<Uint8Array>
  /** For callers who do not read them. */
  readonly close: () => Promise<void>
}

export class ArchiveStore {
  readonly #init: ArchiveStoreInit
  #log: ArchiveLog
  #bases: readonly BaseFile[] = []

  private constructor(init: ArchiveStoreInit) {
    this.#init = init
    this.#log = new ArchiveLog({ ...init, files: [] })
  }

  /** What belongs to another cluster is deleted. */
  static async open(init: ArchiveStoreInit): Promise<ArchiveStore> {
    const { directory, about } = init
    const store = new ArchiveStore(init)
    await mkdir(directory, { recursive: true, mode: 0o700 })
    const names = (await readdir(directory)).sort()
    const lastLog = names.findLast((name) => name.startsWith('log-') && !name.endsWith(PART))
    const logs: LogFile[] = []
    const bases: BaseFile[] = []
    const { id, ancestors } = about.cluster
    for (const name of names) {
      const found = await readArchiveFile(directory, name, { isLast: name === lastLog })
      const isOurs = found !== undefined && [id, ...ancestors].includes(found.about.cluster.id)
      if (!isOurs) await rm(join(directory, name), { recursive: true, force: true })
      else if (found.file.kind === 'log') logs.push(found.file)
      else bases.push(found.file)
    }
    store.#log = new ArchiveLog({ ...init, files: logs })
    store.#bases = bases
    return store
  }

  get files(): ArchiveFiles {
    return { bases: this.#bases, logs: this.#log.files }
  }

  get bytes(): number {
    return sizeOf(this.files)
  }

  /** Leaves out what it has. Some entries may be missing before them. */
  async append(entries: readonly Entry[]): Promise<void> {
    const { last } = this.#log
    if (last !== undefined) {
      const known = entries.find(({ index }) => index === last.to)
      // Somebody has put another log into the data directory.
      if (known !== undefined && known.term !== last.term) await this.clear()
    }
    const end = this.#log.last?.to ?? 0
    await this.#log.append(end === 0 ? entries : entries.filter(({ index }) => index > end))
  }

  async clear(): Promise<void> {
    await this.#log.close()
    await this.#remove([...this.#bases, ...this.#log.files])
  }

  /** Can run during other calls. Rejects with `ARCHIVE_TOO_LARGE` if the base has more bytes than that. */
  async writeBase(
    state: FullState,
    { timeMs, bytesMax, signal }: { timeMs: number; bytesMax: number; signal: AbortSignal },
  ): Promise<BaseFile> {
    const { directory, about } = this.#init
    const { index } = state
    const name = nameOf('base', index)
    const frames = framesOf(state, timeMs, signal)
    const bytes = await writeWhole(directory, name, about, frames, bytesMax)
    return { kind: 'base', name, index, timeMs, bytes }
  }

  async addBase(base: BaseFile): Promise<void> {
    await this.#log.endFile()
    const others = this.#bases.filter(({ name }) => name !== base.name)
    this.#bases = [...others, base].sort((a, b) => a.index - b.index)
  }

  /** Deletes what is not needed to reach the moments since then, or what is too much. */
  async prune(limits: Limits): Promise<void> {
    await this.#remove(outdated(this.files, limits))
  }

  /** Keeps the limits even if no moment can be reached afterwards. */
  async enforce(limits: Limits): Promise<void> {
    await this.#remove(surplus(this.files, limits))
  }

  async #remove(files: readonly (BaseFile | LogFile)[]): Promise<void> {
    const names = new Set(files.map(({ name }) => name))
    this.#bases = this.#bases.filter(({ name }) => !names.has(name))
    this.#log.files = this.#log.files.filter(({ name }) => !names.has(name))
    for (const name of names) await rm(join(this.#init.directory, name), { force: true })
  }

  /** Undefined if there is nothing from before that time. */
  async findMoment(atMs: number): Promise<FoundMoment | undefined> {
    return await findMoment(this.#init.directory, this.#log.files, atMs)
  }

  /** Undefined if that index cannot be reached from here. */
  async lend(index: number): Promise<LentFiles | undefined> {
    const anchor = anchorFor(this.files, index)
    if (anchor === undefined) return undefined
    const files = [
      ...(anchor.base === undefined ? [] : [anchor.base]),
      ...logsBetween(this.files, anchor, index),
    ]
    const opened: { readonly handle: FileHandle; readonly bytes: number }[] = []
    const close = async (): Promise<void> => {
      for (const { handle } of opened.splice(0)) await handle.close()
    }
    try {
      for (const { name, bytes } of files)
        opened.push({ handle: await open(join(this.#init.directory, name), 'r'), bytes })
    } catch (error) {
      await close()
      throw error
    }
    const chunks = async function* () {
      try {
        for (const { handle, bytes } of opened)
          yield* handle.createReadStream({ end: bytes - 1, autoClose: false, highWaterMark: READ_BYTES })
      } finally {
        await close()
      }
    }
    return { bytes: files.reduce((sum, { bytes }) => sum + bytes, 0), chunks: chunks(), close }
  }

  /**
   * The first frames with entries after the one at this index, about as much as that. Undefined if the next entry is not
   * here; empty if there is none yet.
   */
  async framesAfter(index: number, bytesMax: number): Promise<readonly Frame[] | undefined> {
    const { files } = this.#log
    const [first, ...rest] = files.filter(({ to }) => to > index)
    if (first === undefined) return (files.at(-1)?.to ?? index) < index ? undefined : []
    if (first.from > index + 1) return undefined
    const frames: Frame[] = []
    let bytes = 0
    let end = index
    for (const { name, from, bytes: size } of [first, ...rest]) {
      if (bytes >= bytesMax || from > end + 1) break
      await using file = await open(join(this.#init.directory, name), 'r')
      for await (const frame of readFrames(file.createReadStream({ end: size - 1, autoClose: false }))) {
        const { header } = frame
        if (header.kind !== 'log' || header.to <= end) continue
        frames.push(frame)
        end = header.to
        bytes += frame.content.length
        if (bytes >= bytesMax) break
      }
    }
    return frames
  }

  /** The newest base, with its content. Undefined if there is none. */
  newestBase(): { readonly base: BaseFile; readonly open: () => AsyncIterable<Uint8Array> } | undefined {
    const base = this.#bases.at(-1)
    if (base === undefined) return undefined
    return { base, open: () => createReadStream(join(this.#init.directory, base.name)) }
  }

  async sync(): Promise<void> {
    await this.#log.sync()
  }

  async close(): Promise<void> {
    await this.#log.close()
  }
}

async function* framesOf({ index, chunks }: FullState, timeMs: number, signal: AbortSignal) {
  let parts: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of paced(chunks, BASE_PACE)) {
    signal.throwIfAborted()
    parts.push(chunk)
    bytes += chunk.byteLength
    if (bytes < STATE_FRAME_BYTES) continue
    yield {
      header: { kind: 'base', index, timeMs, isComplete: false } as const,
      content: Buffer.concat(parts),
    }
    parts = []
    bytes = 0
  }
  yield { header: { kind: 'base', index, timeMs, isComplete: true } as const, content: Buffer.concat(parts) }
}
