/** Restores from the off-site archive, without any node. */

import { mkdir, open, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { ArchiveStatus, FoundMoment } from '../../api/index.ts'
import { DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { environmentProxy } from '../../base/proxy/index.ts'
import type { Environment } from '../../base/system/index.ts'
import type { ArchiveEnd } from '../format/index.ts'
import { openLayers } from '../format/index.ts'
import { readAutoBackupConfig } from '../scheduled/config.ts'
import { DirectoryStore } from '../stores/directory.ts'
import { isMissing, type ObjectStore } from '../stores/object-store.ts'
import { openOffSiteStore } from '../stores/open-store.ts'
import { type BaseFile, PART, SECRET_MODE } from './archive-file.ts'
import { ArchiveStore, type OpenFiles } from './archive-store.ts'
import { baseSnapshotFor, baseSnapshotsOf, lastIndexIn, spansOf } from './base-snapshots.ts'
import { Catalog, type OffSiteFile, type OffSiteLog, objectsOf, type Timeline } from './catalog.ts'
import { archiveAbout, damaged } from './frames.ts'
import { consentFor } from './stranded.ts'

/**
 * The maximum number of download attempts. Retries are needed because a running cluster may merge files during the
 * download.
 */
const ATTEMPTS = 3

interface OffSiteArchiveInit {
  /** The download directory. It must be empty, and unreadable by other users. */
  readonly directory: string
  /** The decryption key: the content of an age identity file, or of `cluster.secret`. */
  readonly key: string | undefined
  /** Use only the timeline with this id. @default the newest one that has the restore point */
  readonly timeline?: number | undefined
  /** Ignore the timelines of the cluster with this id. */
  readonly except?: string
  readonly signal: AbortSignal
}

/** The last state in an archive or a backup. */
export interface NewestState {
  readonly cluster: string
  readonly index: number
  readonly timeMs: number
  /** When its timeline began, or 0. An older state with the same index may belong to another history. */
  readonly sinceMs: number
}

/** Opens the off-site archive. `source` is its directory, or the configuration file of automatic backups. */
export async function openOffSiteArchive(
  source: string,
  env: Environment,
  init: OffSiteArchiveInit,
): Promise<OffSiteArchive> {
  const isDirectory = (await stat(source)).isDirectory()
  const store = isDirectory
    ? new DirectoryStore(source)
    : openOffSiteStore(await readAutoBackupConfig(source, env), {
        stagingDirectory: init.directory,
        proxy: environmentProxy(),
      })
  return await openArchiveIn(store, init)
}

/** Opens the off-site archive in `store`, which it then owns. */
export async function openArchiveIn(store: ObjectStore, init: OffSiteArchiveInit): Promise<OffSiteArchive> {
  const catalog = new Catalog(store)
  try {
    // Retry, because a running cluster may replace the list of timelines during the read, and a 403 may be transient.
    for (let count = 1; count <= ATTEMPTS && catalog.timelines.length === 0; count++)
      await catalog.read(init.signal).catch((error: unknown) => {
        if (count === ATTEMPTS) throw error
      })
    const ids = catalog.timelines.map(({ id }) => id)
    if (ids.length === 0)
      throw missing(`there is no off-site archive at ${store.url}, or access to it is denied`)
    if (init.timeline !== undefined && !ids.includes(init.timeline))
      throw missing(`the archive at ${store.url} has no timeline ${init.timeline}, only ${ids.join(', ')}`)
  } catch (error) {
    store.close()
    throw error
  }
  return new OffSiteArchive(store, catalog, init)
}

export class OffSiteArchive {
  readonly #store: ObjectStore
  readonly #catalog: Catalog
  readonly #init: OffSiteArchiveInit
  /** Maps each downloaded file's local path to the name of the last remote object that it was assembled from. */
  readonly #fetched = new Map<string, string | undefined>()
  #chosen: number | undefined
  /** The object that is being downloaded. */
  #reading:
    | { readonly timeline: Timeline; readonly file: BaseFile | OffSiteLog; readonly name: string }
    | undefined
  #hasKeyWorked = false

  constructor(store: ObjectStore, catalog: Catalog, init: OffSiteArchiveInit) {
    this.#store = store
    this.#catalog = catalog
    this.#init = init
    this.#chosen = init.timeline
  }

  /** The timelines, newest last, each with its ranges of restore points (`spans`). */
  get timelines(): readonly (Pick<Timeline, 'id' | 'cluster' | 'isStranded'> &
    Pick<ArchiveStatus, 'spans'>)[] {
    return this.#catalog.timelines.map((one) => {
      const { id, cluster, isStranded } = one
      return { id, cluster, isStranded, spans: spansOf(one) }
    })
  }

  /**
   * The id of the selected timeline: the one that was requested, or in which a restore point was last found. Defaults
   * to the newest timeline.
   */
  get timeline(): number | undefined {
    return this.#candidates[0]?.id
  }

  /** The timelines to search, newest first. If a timeline has been chosen, only that one is searched. */
  get #candidates(): readonly Timeline[] {
    return this.#catalog.timelines
      .filter(({ id, cluster }) => id === (this.#chosen ?? id) && cluster !== this.#init.except)
      .toReversed()
  }

  /** The last restorable index of the selected timeline. */
  get newestIndex(): number {
    const snapshots = this.#candidates.slice(0, 1).flatMap(baseSnapshotsOf)
    return Math.max(0, ...snapshots.map(({ through }) => through))
  }

  get end(): ArchiveEnd {
    const [newest] = this.#candidates
    return {
      clusters: this.#catalog.timelines.map(({ cluster }) => cluster),
      newestIndex: this.newestIndex,
      newestTerm: newest?.logs.at(-1)?.term,
      newestTimeMs: newest && spansOf(newest).at(-1)?.to.timeMs,
    }
  }

  /** The end of the selected timeline. */
  get newest(): NewestState | undefined {
    const [timeline] = this.#candidates
    if (timeline === undefined) return undefined
    const { cluster, sinceMs } = timeline
    const timeMs = Math.max(sinceMs, spansOf(timeline).at(-1)?.to.timeMs ?? 0)
    return { cluster, index: this.newestIndex, timeMs, sinceMs }
  }

  /**
   * Finds the restore point in the timeline that was current at `atMs`. Later `openThrough` calls use the same
   * timeline.
   */
  async restorePointAt(atMs: number): Promise<FoundMoment> {
    const snapshotIn = (timeline: Timeline) =>
      baseSnapshotsOf(timeline).findLast(({ timeMs }) => (timeMs ?? 0) <= atMs)
    return await this.#retrying(async () => {
      const reaching = this.#candidates.filter(snapshotIn)
      const timeline = reaching.find(({ sinceMs }) => sinceMs <= atMs) ?? reaching.at(-1)
      if (timeline === undefined) throw this.#missing('that time')
      if (this.#init.timeline === undefined) this.#checkNoGap(timeline, atMs)
      const after = snapshotIn(timeline)?.index ?? 0
      const { logs, bases } = timeline
      const last = logs.find(({ from, times }) => from > after && (times?.[0] ?? 0) > atMs)
      const wanted = logs.filter(({ from, to }) => to > after && from <= (last?.from ?? Infinity))
      const point = await (await this.#fetch(timeline, wanted)).findRestorePoint(atMs, bases)
      if (point === undefined) throw this.#missing('that time')
      this.#chosen = timeline.id
      return point
    })
  }

  /**
   * Throws if `atMs` may fall in a gap after the timeline's end, where the cluster committed entries that were never
   * uploaded.
   */
  #checkNoGap(timeline: Timeline, atMs: number): void {
    const later = this.#catalog.timelines.filter(
      ({ id, cluster }) => id > timeline.id && cluster === timeline.cluster,
    )
    const [next] = later.sort((a, b) => a.id - b.id)
    const start = (next && baseSnapshotsOf(next)[0]?.index) ?? 0
    const end = lastIndexIn(timeline)
    if (start > end + 1 && atMs > (spansOf(timeline).at(-1)?.to.timeMs ?? 0))
      throw missing(
        `that time is in a gap of the archive at ${this.#store.url}: timeline ${timeline.id} ends at log entry ${end}, and timeline ${next?.id} starts at ${start}. Use --timeline ${timeline.id} for the state before the gap, or --timeline ${next?.id} --at ${start} for the one after it`,
      )
  }

  /** Opens the files that rebuild the state at this log index. */
  async openThrough(index: number): Promise<OpenFiles> {
    return await this.#retrying(async () => {
      const timeline = this.#candidates.find((one) => baseSnapshotFor(one, index))
      // Prefer a base snapshot exactly at the index, because it depends on no older file.
      const snapshot =
        timeline && baseSnapshotsOf(timeline).findLast((one) => one.index <= index && index <= one.through)
      if (timeline === undefined || snapshot === undefined) throw this.#missing(`log entry ${index}`)
      const logs = timeline.logs.filter(({ from, to }) => to > snapshot.index && from <= Math.max(index, 1))
      const local = await this.#fetch(timeline, [...(snapshot.base ? [snapshot.base] : []), ...logs])
      const openFiles = await local.openThrough(index)
      if (openFiles === undefined) throw this.#missing(`log entry ${index}`)
      this.#chosen = timeline.id
      return openFiles
    })
  }

  /** Lets the leader expire a stranded timeline. */
  async giveUp(id: number): Promise<void> {
    const timeline = this.#catalog.timelines.find((one) => one.id === id && one.isStranded)
    if (timeline === undefined)
      throw missing(`the archive at ${this.#store.url} has no stranded timeline ${id}; see --list-timelines`)
    await this.#store.write(consentFor(timeline), [Buffer.from(new Date().toISOString())], this.#init.signal)
  }

  [Symbol.dispose](): void {
    this.#store.close()
  }

  #missing(what: string): DebrosError {
    const where =
      this.#chosen !== undefined && this.timelines.length > 1 ? ` in timeline ${this.#chosen}` : ''
    return missing(`the archive at ${this.#store.url} does not have ${what}${where}`)
  }

  async #retrying<T>(run: () => Promise<T>): Promise<T> {
    for (let count = 1; ; count++) {
      try {
        return await run()
      } catch (error) {
        if (!isMissing(error) || count === ATTEMPTS) throw this.#explained(error)
        await this.#catalog.read(this.#init.signal)
      }
    }
  }

  /** Rewrites a read error to name the unreadable file, and the last restore point before it. */
  #explained(error: unknown): unknown {
    // A corrupt encryption header gives the same error as a wrong key.
    const isKey = hasErrorCode(error, 'BACKUP_KEY_INVALID')
    const isCorrupt = isKey || hasErrorCode(error, 'BACKUP_FILE_INVALID')
    if (this.#reading === undefined || !(isCorrupt || isMissing(error))) return error
    const { timeline, file, name } = this.#reading
    const what = `${name} of timeline ${timeline.id} at ${this.#store.url}`
    if (isKey && !this.#hasKeyWorked)
      return new DebrosError('BACKUP_KEY_INVALID', `${errorMessage(error)} (${what})`)
    const before = (file.kind === 'base' ? file.index : file.from) - 1
    const last = Math.min(
      before,
      baseSnapshotsOf(timeline).findLast(({ index }) => index <= before)?.through ?? 0,
    )
    const advice =
      last > 0
        ? `The last restore point before it is --timeline ${timeline.id} --at ${last}`
        : 'This timeline has no restore point before it'
    return damaged(`${what} is ${isCorrupt ? 'corrupt' : 'missing'} (${errorMessage(error)}). ${advice}`)
  }

  /**
   * Downloads these files, and opens them as a local archive that contains nothing else. Files already present are not
   * downloaded again.
   */
  async #fetch(timeline: Timeline, files: readonly (BaseFile | OffSiteLog)[]): Promise<ArchiveStore> {
    const { key, signal } = this.#init
    const directory = join(this.#init.directory, `timeline-${timeline.id}`)
    await mkdir(directory, { recursive: true, mode: 0o700 })
    const wanted = new Map(files.map((file) => [join(directory, localName(file)), file]))
    for (const [path, last] of this.#fetched) {
      const file = wanted.get(path)
      if (file && objectsOf(file).at(-1) === last) continue
      this.#fetched.delete(path)
      await rm(path, { force: true })
    }
    for (const [path, copied] of wanted) {
      if (this.#fetched.has(path)) continue
      const objects = objectsOf(copied)
      await using file = await open(`${path}${PART}`, 'w', SECRET_MODE)
      let size = 0
      for (const name of objects) {
        const start = size
        const save = async (chunks: AsyncIterable<Uint8Array>): Promise<void> => {
          size = start
          const opened = await openLayers(chunks, key)
          // Require the encryption header, or an object truncated to zero bytes would pass as a valid one without
          // entries.
          if (key !== undefined && !opened.isEncrypted)
            throw new DebrosError('BACKUP_FILE_INVALID', 'it has no age header')
          this.#hasKeyWorked = true
          for await (const chunk of opened.chunks)
            size += (await file.write(chunk, 0, chunk.length, size)).bytesWritten
        }
        this.#reading = { timeline, file: copied, name }
        await this.#store.read(name, save, signal)
        this.#reading = undefined
      }
      await rename(`${path}${PART}`, path)
      this.#fetched.set(path, objects.at(-1))
    }
    const about = archiveAbout({ id: timeline.cluster, ancestors: timeline.ancestors })
    return await ArchiveStore.open({ directory, about })
  }
}

function localName({ name }: OffSiteFile): string {
  const [local] = /^(base|log)-\d+/.exec(name) ?? []
  if (local === undefined) throw damaged(`its catalog names the file ${JSON.stringify(name)}`)
  return local
}

function missing(message: string): DebrosError {
  return new DebrosError('ARCHIVE_MOMENT_MISSING', message)
}
