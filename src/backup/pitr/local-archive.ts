/**
 * Restores from the `archive/` of a node that is not running, and from its Raft log, which has the writes that a killed
 * node had not archived yet. No file is changed.
 */
import { existsSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { FoundMoment } from '../../api/index.ts'
import { DebrosError, errorMessage, ifExists } from '../../base/index.ts'
import { FAILED_ENTRY_FILE_NAME, GROUP, readNotes, withoutSkipped } from '../../cluster/index.ts'
import { type PeekedLog, peekLog } from '../../raft/index.ts'
import { isArchiveName } from './archive-file.ts'
import { encodeEntries, groupsOf } from './archive-log.ts'
import { ArchiveStore, type OpenFiles } from './archive-store.ts'
import { lastIndexIn, spansOf } from './base-snapshots.ts'
import { archiveAbout } from './frames.ts'
import { firstLaterIn, lastPointIn } from './restore-points.ts'

/** The tail of the Raft log. */
interface Tail extends PeekedLog {
  /** Why the last writes may be missing, as a fragment of an error message. */
  readonly doubt?: string
  /** The first entry that other members may have skipped, while this node still has the original. */
  readonly unsettledFrom?: number
}

const NO_LOG: Tail = { entries: [], committed: 0 }

/** Opens the archive at `source`, which is a node's data directory or its `archive/`. Undefined if it is neither. */
export async function openLocalArchive(source: string): Promise<LocalArchive | undefined> {
  for (const directory of [source, join(source, 'archive')]) {
    const names = (await readdir(directory).catch(() => [])).filter(isArchiveName).sort()
    const last = names.at(-1)
    if (last === undefined) continue
    const about = archiveAbout({ id: '', ancestors: [] })
    const store = await ArchiveStore.open({ directory, about, isReadOnly: true })
    const { size } = await stat(join(directory, last))
    const { bases, logs } = store.files
    const isCut = [...bases, ...logs].find(({ name }) => name === last)?.bytes !== size
    const tail = (await logBeside(directory)) ?? (isCut ? { ...NO_LOG, doubt: 'an intact end' } : NO_LOG)
    return new LocalArchive(directory, store, tail)
  }
  return undefined
}

/** Reads the Raft log next to the archive. Undefined if the archive is not in a data directory. */
async function logBeside(archive: string): Promise<Tail | undefined> {
  const [raft, applied] = [join(archive, '..', 'raft'), join(archive, '..', 'applied')]
  if (basename(resolve(archive)) !== 'archive' || ![raft, applied].some(existsSync)) return undefined
  const { skipped, promised = [] } = await readNotes({
    read: () => ifExists(readFile(join(archive, '..', FAILED_ENTRY_FILE_NAME), 'utf8')),
  })
  const tail: Tail = await peekLog(raft, applied, GROUP).catch((error: unknown) => {
    const [reason] = errorMessage(error).split('. ') // the rest is advice for a node that does not start
    const doubt = `a readable Raft log next to it, so the last writes may be missing (${reason})`
    return { ...NO_LOG, doubt }
  })
  const unsettled = promised.filter((one) => !skipped.some((made) => isDeepStrictEqual(made, one)))
  const unsettledFrom = Math.min(...unsettled.map(({ index }) => index))
  return { ...tail, entries: withoutSkipped(tail.entries, skipped), unsettledFrom }
}

class LocalArchive {
  readonly #directory: string
  readonly #store: ArchiveStore
  readonly #tail: Tail
  readonly #archived: number
  readonly #committed: number

  constructor(directory: string, store: ArchiveStore, tail: Tail) {
    this.#directory = directory
    this.#store = store
    this.#tail = tail
    this.#archived = lastIndexIn(store.files)
    this.#committed = Math.max(this.#archived, tail.committed)
    const hasGap =
      this.#committed > this.#archived && !tail.entries.some(({ index }) => index === this.#archived + 1)
    if (tail.doubt !== undefined || hasGap) store.lostThrough = this.#archived + 1
  }

  /**
   * The highest log index known to have existed, even if it cannot be restored. If this were the highest restorable
   * index instead, restoring the latest state could silently produce an older one.
   */
  get newestIndex(): number {
    const { doubt, entries } = this.#tail
    if (doubt !== undefined) throw this.#missing(doubt)
    this.#checkCommitted(entries.findLast(({ kind }) => kind === 'command')?.index ?? 0)
    return this.#committed
  }

  async restorePointAt(atMs: number): Promise<FoundMoment> {
    const tail = this.#tail.entries.filter(({ index }) => index > this.#archived)
    const isPast = this.#store.files.logs.some(({ times }) => times !== undefined && times[1] > atMs)
    const found = lastPointIn(tail, atMs, isPast ? 0 : firstLaterIn(tail, atMs)?.index)
    if (found !== undefined) {
      this.#checkCommitted(found.index)
      return found
    }
    return (await this.#store.findRestorePoint(atMs)) ?? Promise.reject(this.#missing('that time'))
  }

  async openThrough(index: number): Promise<OpenFiles> {
    const { unsettledFrom = Number.POSITIVE_INFINITY } = this.#tail
    if (index >= unsettledFrom)
      throw new DebrosError(
        'ARCHIVE_MOMENT_MISSING',
        `this node did not learn whether log entry ${unsettledFrom} was skipped. Use another member's data directory, start the cluster and finish the skip, or omit it and later writes with --at ${unsettledFrom - 1}`,
      )
    const end = Math.min(index, lastIndexIn(this.#store.files))
    const rest = this.#tail.entries.filter((entry) => entry.index > end && entry.index <= index)
    const opened = rest.length === index - end ? await this.#store.openThrough(end) : undefined
    if (opened === undefined) throw this.#missing(`an intact log entry ${index}`)
    const chunks = async function* () {
      yield* opened.chunks
      for (const group of groupsOf(rest)) yield (await encodeEntries(group)).bytes
    }
    return { ...opened, chunks: chunks() }
  }

  #checkCommitted(index: number): void {
    if (index <= this.#committed) return
    throw new DebrosError(
      'ARCHIVE_MOMENT_MISSING',
      `this node did not know whether its last writes were committed: --at ${index} includes them, and --at ${this.#committed} omits them`,
    )
  }

  #missing(what: string): DebrosError {
    const spans = spansOf(this.#store.files).map(({ from, to }) => `${from.index} to ${to.index}`)
    const has =
      spans.length === 0
        ? 'It has no restore points'
        : `With --at, it restores log entries ${spans.join(', ')}`
    return new DebrosError(
      'ARCHIVE_MOMENT_MISSING',
      `the archive in ${this.#directory} does not have ${what}. ${has}`,
    )
  }
}
