/**
 * The index of the off-site archive. Credentials need not be able to list a bucket, so the catalog names every file. It is
 * not encrypted, unlike the files: the next leader has to read it, even if only somebody else can decrypt backups.
 *
 * `catalog.json` is the only file that is ever replaced, and only on condition that it is still what was read.
 *
 * ```
 *   version 1  the newest timeline at the top level, where versions without timelines expect it, and `earlier` ones
 *   version 2  the name of an immutable `list` of all timelines, and what changes with each upload: `tail` and `mark`.
 *              `cluster` is that of the newest timeline, so that the owner is known even if the list cannot be read
 * ```
 */
import { randomUUID } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { errorMessage } from '../../base/index.ts'
import { isMissing, type ObjectStore, WriteConflict } from '../stores/object-store.ts'
import type { ArchiveLogFile, BaseFile } from './archive-file.ts'
import { lastIndexIn } from './base-snapshots.ts'
import { damaged } from './frames.ts'

export const CATALOG_NAME = 'catalog.json'
const DELETE_CONCURRENCY = 16
const UNDELETABLE_MAX = 10_000
/**
 * How many consecutive times the object that lists the timelines must appear missing before it counts as lost. Once is
 * not enough, because a transient 403 looks like a missing object.
 */
const LIST_MISSES = 5

/**
 * A logical file in the off-site archive, stored as `parts` immutable objects. Appending to it adds an object; see
 * {@link objectsOf}.
 */
export interface OffSiteFile {
  readonly name: string
  readonly parts?: number | undefined
}

export type OffSiteLog = Readonly<ArchiveLogFile> & OffSiteFile

/** A hash of the last entries of a timeline, see `history-mark.ts`. */
export interface Mark {
  readonly from: number
  readonly to: number
  readonly hash: string
}

/** One linear history of a cluster's log. It is self-contained, and needs no file of another timeline. */
export interface Timeline {
  readonly id: number
  readonly cluster: string
  /** The ids that the cluster had before it was recovered. */
  readonly ancestors: readonly string[]
  /** When the timeline began, and when it was superseded. */
  readonly sinceMs: number
  readonly untilMs?: number | undefined
  /** See `stranded.ts`. */
  readonly isStranded?: boolean | undefined
  /** Identifies the encryption key of the timeline's files. Absent if written by a version that predates timelines. */
  readonly keyId?: string | undefined
  /**
   * The base snapshots, sorted by log index, as `logs` is. `storedMs` and `node` record when each was uploaded, and by
   * which member.
   */
  readonly bases: readonly (BaseFile & { readonly storedMs?: number; readonly node?: string | undefined })[]
  readonly logs: readonly OffSiteLog[]
  readonly mark?: Mark | undefined
}

interface Contents {
  /** The most recently written timeline comes last. */
  readonly timelines: readonly Timeline[]
  /** Unreferenced files that may not have been deleted yet. */
  readonly trash: readonly OffSiteFile[]
}

type Head =
  | ({ readonly version: 1; readonly earlier?: readonly Timeline[] } & Timeline & Partial<Contents>)
  | {
      readonly version: 2
      readonly cluster: string
      readonly list: string
      readonly tail?: OffSiteLog
      readonly mark?: Mark
    }

/** The objects that make up a file, in order. Each one is encrypted by itself. */
export function objectsOf({ name, parts = 1 }: OffSiteFile): string[] {
  return Array.from({ length: parts }, (_, part) => (part === 0 ? name : `${name}.${part}`))
}

/** An object name with a random component, so that writers never collide. */
export function uniqueName(start: string, ending: string): string {
  return `${start}-${randomUUID().slice(0, 8)}${ending}`
}

export function filesOf(timelines: readonly Timeline[]): OffSiteFile[] {
  return timelines.flatMap(({ bases, logs }) => [...bases, ...logs])
}

export class Catalog {
  readonly #store: ObjectStore
  /** The object version of `catalog.json`. Null if it does not exist; undefined if it must be read again. */
  #version: string | null | undefined
  #text: string | undefined
  #list: { readonly name: string; readonly timelines: string } | undefined
  #trash: readonly OffSiteFile[] = []
  /**
   * Objects whose deletion was denied. They are tracked only in memory, because the catalog would otherwise grow
   * forever if the credentials lack delete permission.
   */
  #undeletable: readonly string[] = []
  #listMisses = 0
  /**
   * Uploaded files that are not yet known to be listed in the catalog. `version` is the catalog version expected by the
   * conditional write that would list the file.
   */
  #uncommitted: { readonly name: string; readonly version: string | null | undefined }[] = []
  timelines: readonly Timeline[] = []

  constructor(store: ObjectStore) {
    this.#store = store
  }

  /** The catalog's objects other than `catalog.json`. They can expire or be lost independently of it. */
  get objects(): readonly string[] {
    return this.#list === undefined ? [] : [this.#list.name]
  }

  get hasUndeletable(): boolean {
    return this.#undeletable.length > 0
  }

  /** Makes the next `read` download everything. */
  forget(): void {
    this.#version = undefined
    this.#text = undefined
  }

  /**
   * Reads the catalog, and returns whether it has changed since the last read or write.
   *
   * Writers pass `mayReplace`, the ids of the clusters whose catalog they may overwrite. It has two effects:
   * - If such a catalog has lost its list of timelines, it is treated as empty instead of corrupt.
   * - An object counts as missing only after read access to the store has been verified.
   */
  async read(signal: AbortSignal, mayReplace?: readonly string[]): Promise<boolean> {
    const find = async (name: string): Promise<string | null> => {
      const version = await this.#store.versionOf(name, signal)
      if (version !== null || mayReplace === undefined) return version
      await this.#store.checkReadable(signal)
      return await this.#store.versionOf(name, signal)
    }
    // Read the version before the content. If the catalog changes in between, the version is stale, so the next
    // conditional write fails instead of overwriting unseen changes.
    const version = await find(CATALOG_NAME)
    if (version === this.#version && version) return false
    const text = version === null ? '' : (await this.#download(CATALOG_NAME, signal)).toString()
    const isChanged = text !== this.#text
    if (isChanged) {
      const head = version === null ? undefined : parseHead(text)
      let contents: Contents = { timelines: [], trash: [] }
      this.#list = undefined
      if (head?.version === 1) contents = flatContents(head)
      else if (head !== undefined && (await find(head.list)) !== null)
        contents = await this.#readList(head, signal)
      else if (head !== undefined) {
        const isReplaceable = mayReplace && ['', ...mayReplace].includes(head.cluster)
        if (!isReplaceable || ++this.#listMisses < LIST_MISSES)
          throw damaged(`${head.list} of cluster ${head.cluster} is missing, or may not be read`)
      }
      if (contents.timelines.length > 0) this.#listMisses = 0
      this.timelines = contents.timelines
      this.#trash = contents.trash
    }
    this.#version = version
    this.#text = text
    return isChanged
  }

  async #readList({ list, tail, mark }: Head & { version: 2 }, signal: AbortSignal): Promise<Contents> {
    const packed = await this.#download(list, signal)
    const text = await promisify(gunzip)(packed).catch((error: unknown) => {
      throw damaged(`${list}: ${errorMessage(error)}`)
    })
    const { timelines, trash } = JSON.parse(text.toString()) as Contents // gzip has a checksum
    this.#list = { name: list, timelines: JSON.stringify(timelines) }
    const whole = (last: Timeline): Timeline => ({
      ...last,
      mark,
      logs: [...last.logs, ...(tail ? [tail] : [])],
    })
    return { timelines: [...timelines.slice(0, -1), ...timelines.slice(-1).map(whole)], trash }
  }

  async #download(name: string, signal: AbortSignal): Promise<Buffer> {
    let content = Buffer.alloc(0)
    const save = async (chunks: AsyncIterable<Uint8Array>): Promise<void> => {
      content = await buffer(chunks)
    }
    await this.#store.read(name, save, signal).catch((error: unknown) => {
      throw isMissing(error) && name !== CATALOG_NAME ? new WriteConflict() : error
    })
    return content
  }

  /** Uploads a file for the next `write`. If it never gets into the catalog, it is deleted later. */
  async upload(
    name: string,
    chunks: AsyncIterable<Uint8Array> | readonly Uint8Array[],
    signal: AbortSignal,
  ): Promise<void> {
    this.adopt(name)
    await this.#store.write(name, chunks, signal)
  }

  /** Registers a file that was uploaded in the background, as if `upload` had stored it. */
  adopt(name: string): void {
    // Cap the list, because every failed attempt adds an entry.
    this.#uncommitted = [...this.#uncommitted.slice(-255), { name, version: this.#version }]
  }

  /**
   * Deletes orphaned uploads: files that never got into the catalog, because another writer changed it first. Call this
   * after `read`.
   *
   * The cleanup cannot wait for this node's next catalog write, which may never come. No other node knows of these
   * files, so they would never be expired or erased.
   */
  async deleteOvertaken(signal: AbortSignal): Promise<void> {
    const settled = this.#uncommitted.filter(
      ({ version }) => version !== this.#version && (version || version === null),
    )
    if (!this.#version || settled.length === 0) return
    const named = new Set([...filesOf(this.timelines).flatMap(objectsOf), ...this.objects])
    for (const file of settled) {
      if (!named.has(file.name) && !(await this.#store.remove(file.name, signal).catch(() => false))) return // the next `write` moves it to the trash
      this.#uncommitted = this.#uncommitted.filter((one) => one !== file)
    }
  }

  /** Deletes what crashed uploads have left from before this log index, if the store can list its objects. */
  async deleteUnlisted(index: number, signal: AbortSignal): Promise<void> {
    const named = new Set(filesOf(this.timelines).flatMap(objectsOf))
    for (const name of (await this.#store.list?.()) ?? []) {
      const from = Number(/^(?:base|log)-(\d{12})-/.exec(name)?.[1])
      if (from < index && !named.has(name)) await this.#store.remove(name, signal)
    }
  }

  /**
   * Replaces the catalog, or throws `WriteConflict` if it has changed since it was read. Unreferenced files are queued
   * for deletion.
   */
  async write(timelines: readonly Timeline[], signal: AbortSignal): Promise<void> {
    if (this.#version === undefined) throw new WriteConflict()
    const names = new Set(filesOf(timelines).map(({ name }) => name))
    const dropped = filesOf(this.timelines).filter(({ name }) => !names.has(name))
    const trash = [...this.#trash, ...dropped.map(({ name, parts }) => ({ name, parts }))]
    const earlier = timelines.slice(0, -1)
    const last = timelines.at(-1)
    let list = this.#list
    const tail = last?.logs.at(-1)?.parts === undefined ? undefined : last.logs.at(-1)
    const stable = last && { ...last, mark: undefined, logs: last.logs.filter((log) => log !== tail) }
    const listed = JSON.stringify(stable ? [...earlier, stable] : [])
    if (list?.timelines !== listed || dropped.length > 0) {
      if (list !== undefined) trash.push({ name: list.name })
      list = { name: uniqueName('list', '.json.gz'), timelines: listed }
      const packed = await promisify(gzip)(`{"timelines":${listed},"trash":${JSON.stringify(trash)}}`)
      await this.upload(list.name, [packed], signal)
    }
    const head = { version: 2, cluster: last?.cluster ?? '', list: list.name, tail, mark: last?.mark }
    const text = `${JSON.stringify(head)}\n`
    this.#version = await this.#store.write(CATALOG_NAME, [Buffer.from(text)], signal, this.#version)
    this.#text = text
    this.#list = list
    this.#listMisses = 0
    this.timelines = timelines
    // Only now is it safe to queue unreferenced uploads for deletion. Before this write succeeded, an earlier catalog
    // write that was still in flight could have added them to the catalog.
    const named = new Set([...filesOf(timelines).flatMap(objectsOf), ...this.objects])
    this.#trash = [
      ...trash,
      ...this.#uncommitted.splice(0).flatMap(({ name }) => (named.has(name) ? [] : { name })),
    ]
  }

  /**
   * Deletes the files that were dropped from the catalog. Returns undefined if there are none, and false if deletion is
   * denied. Denied deletions are retried the next time there is something to delete, or if `retryNow` is set.
   */
  async emptyTrash(signal: AbortSignal, { retryNow = false } = {}): Promise<boolean | undefined> {
    const names = this.#trash.flatMap(objectsOf)
    if (names.length > 0 || retryNow) names.push(...this.#undeletable)
    if (names.length === 0) return undefined
    const refused: string[] = []
    let mayDelete = true
    while (mayDelete && names.length > 0) {
      const some = names.splice(0, DELETE_CONCURRENCY)
      const removed = await Promise.all(some.map((name) => this.#store.remove(name, signal)))
      refused.push(...some.filter((_, at) => !removed[at]))
      mayDelete = removed.includes(true)
    }
    this.#undeletable = [...names, ...refused].slice(0, UNDELETABLE_MAX)
    this.#trash = []
    return mayDelete
  }
}

function parseHead(text: string): Head {
  let head: Head
  try {
    head = Object(JSON.parse(text)) as Head // written by a node; the files are verified separately
  } catch (error) {
    throw damaged(`${CATALOG_NAME}: ${errorMessage(error)}`)
  }
  const { version } = head as { readonly version: unknown }
  if (version !== 1 && version !== 2)
    throw damaged(`it has version ${version}; use a later version of debros`)
  return head
}

function flatContents({ version: _, earlier = [], trash = [], ...top }: Head & { version: 1 }): Contents {
  const last = { ...top, id: top.id ?? 1, sinceMs: top.sinceMs ?? 0 } // versions without timelines write neither
  return { timelines: lastIndexIn(last) > 0 ? [...earlier, last] : earlier, trash }
}
