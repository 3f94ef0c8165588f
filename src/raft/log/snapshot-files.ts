/**
 * Stores snapshots as `<index>-<term>.snap` files in one directory. There is also at most one of each of these:
 * - `.part`: a partial transfer (see snapshot-file.ts).
 * - `.spare`: a large obsolete snapshot for the next one to overwrite (see `OverwritingWriter`).
 *
 * No spare is needed if the next snapshot will be local-only. Such a snapshot is small, because it only refers to other
 * files on this disk.
 */
import { mkdir, readdir, rename } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import {
  assert,
  DebrosError,
  errorMessage,
  hasErrorCode,
  type Logger,
  paced,
  syncDirectory,
  toError,
} from '../../base/index.ts'
import type { SnapshotMeta } from '../core/types.ts'
import type { Callback, StateSnapshot } from '../types.ts'
import { removeFile, sizeOf } from './file-io.ts'
import {
  PartialFile,
  parsePartialName,
  partialBytes,
  partialName,
  SnapshotFile,
  type SnapshotForm,
  writeSnapshotFile,
} from './snapshot-file.ts'
import type { SnapshotTransfer } from './snapshot-format.ts'
import {
  missingSnapshot,
  PayloadSum,
  rejectedSnapshot,
  TransferCheck,
  withHeader,
} from './snapshot-format.ts'
import {
  bySnapshotAge,
  receiveTransfer,
  SNAPSHOT_BYTES_MAX,
  type SnapshotName,
  type SnapshotReader,
  type Snapshots,
  supersedes,
  until,
} from './snapshots.ts'

interface SnapshotFilesInit {
  /** The snapshot directory, which `start` creates if necessary. */
  readonly dir: string
  /** Largest transfer `receive` accepts, in bytes. @default 1 TiB */
  readonly maxBytes?: number
}

/**
 * Snapshots in the directory `dir`. A file gets its final name only once it is complete and durable. `start` removes
 * incomplete files that a crash has left.
 */
export function createSnapshotFiles(
  components: { readonly logger: Logger },
  init: SnapshotFilesInit,
): Snapshots {
  return new SnapshotDirectory(components, init)
}

const SNAPSHOT_NAME = /^(\d+)-(\d+)\.snap$/
const TEMPORARY_SUFFIX = '.tmp'
const PARTIAL_SUFFIX = '.part'
const SPARE_SUFFIX = '.spare'
/** An obsolete snapshot file of at least this size is kept as a spare, for the next snapshot to overwrite. */
const SPARE_BYTES_MIN = 4 * 1024 * 1024
/** Throttles snapshot saving to a 25% duty cycle, leaving the rest of the time for other writes. */
const SAVING_PACE = { parts: 4, usingIsWork: true }

class SnapshotDirectory implements Snapshots {
  readonly #logger: Logger
  readonly #dir: string
  readonly #maxBytes: number
  /** Name of the file that receives a transfer. */
  #receiving: string | undefined
  /** The newest snapshot passed to `retain` or `reap`. */
  #retained: SnapshotMeta | undefined
  /**
   * The sizes of snapshots that have been fully verified since they were stored, by name. They need no further
   * verification before sending.
   */
  readonly #verified = new Map<string, number>()
  /** Number of open readers, by file name. */
  readonly #readers = new Map<string, number>()
  /** Files to delete when their last reader has finished. */
  readonly #condemned = new Set<string>()
  /** Deletions and snapshot writes in progress. */
  readonly #tasks = new Set<Promise<unknown>>()
  #reaping: Promise<unknown> = Promise.resolve()
  #lifetime = new AbortController()
  #temporaries = 0
  /** Whether to write the current snapshot without throttling. */
  #isUrgent = false
  /** Name of the file that the next snapshot will be written over. */
  #spare: string | undefined
  /** Whether to keep a spare file to overwrite, because the next snapshot may be large. */
  #needsSpare = true

  constructor(
    { logger }: { readonly logger: Logger },
    { dir, maxBytes = SNAPSHOT_BYTES_MAX }: SnapshotFilesInit,
  ) {
    this.#logger = logger
    this.#dir = dir
    this.#maxBytes = maxBytes
  }

  async start(): Promise<void> {
    this.#lifetime = new AbortController()
    const created = await mkdir(this.#dir, { recursive: true })
    if (created !== undefined) await syncDirectory(dirname(this.#dir))
    const names = await readdir(this.#dir)
    for (const name of names) if (name.endsWith(TEMPORARY_SUFFIX)) await this.#delete(name)
    await this.#deletePartialsBut(newestPartial(names))
    const [spare, ...others] = names.filter((name) => name.endsWith(SPARE_SUFFIX))
    this.#spare = spare
    for (const name of others) await this.#delete(name)
  }

  async stop(): Promise<void> {
    this.#lifetime.abort(new DebrosError('RAFT_STOPPED', 'the node is stopping', { retryable: true }))
    await Promise.allSettled(this.#tasks) // their callers get the errors
  }

  save(snapshot: SnapshotMeta, state: StateSnapshot, done: Callback<number>): void {
    const sum = new PayloadSum()
    this.#isUrgent = false
    this.#needsSpare = state.isOwn !== true
    const pace = { ...SAVING_PACE, isUrgent: () => this.#isUrgent }
    this.#write(snapshot, paced(withTrailer(state, sum), pace)).then(
      () => done(undefined, sum.sizeBytes),
      (error: unknown) => done(toError(error), 0),
    )
  }

  hurry(): void {
    this.#isUrgent = true
  }

  sizeOf(snapshot: SnapshotMeta): number | undefined {
    return this.#verified.get(nameOf(snapshot))
  }

  async receivedBytes(transfer: SnapshotTransfer): Promise<number> {
    return await partialBytes(join(this.#dir, partialName(transfer)), transfer)
  }

  async receive(
    transfer: SnapshotTransfer,
    offset: number,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const check = new TransferCheck(transfer, this.#maxBytes)
    if (this.#receiving !== undefined) throw rejectedSnapshot('another one is being received')
    this.#lifetime.signal.throwIfAborted()
    this.#receiving = partialName(transfer)
    try {
      await this.#track(this.#receive(transfer, offset, check, chunks))
    } finally {
      this.#receiving = undefined
    }
  }

  async #receive(
    transfer: SnapshotTransfer,
    offset: number,
    check: TransferCheck,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const name = nameOf(transfer.snapshot)
    const partial = partialName(transfer)
    await this.#dropSpare() // free disk space for the incoming snapshot next to the current one
    const file = await PartialFile.open({
      path: join(this.#dir, partial),
      transfer,
      offset,
      finalPath: join(this.#dir, name),
    })
    try {
      await this.#deletePartialsBut(partial)
    } catch (error) {
      await file.leave()
      throw error
    }
    const superseded = () => this.#retained !== undefined && supersedes(this.#retained, transfer.snapshot)
    await receiveTransfer(file, { check, chunks, superseded, signal: this.#lifetime.signal })
    this.#stored(name)
  }

  open(snapshot: SnapshotMeta): Promise<SnapshotReader> {
    return this.#openVerified(snapshot, 'transfer')
  }

  openForRestore(snapshot: SnapshotMeta): Promise<SnapshotReader> {
    return this.#openVerified(snapshot, 'payload')
  }

  /**
   * Deletes all snapshots superseded by `snapshot`, except those in use. Newer snapshots stay, because they were just
   * received or saved and are about to become the log's base.
   */
  retain(snapshot: SnapshotMeta, inUse: readonly SnapshotMeta[]): void {
    this.#inBackground(async () => {
      await this.reap(snapshot, inUse)
    })
  }

  /**
   * Deletes obsolete snapshots, and returns how many. Calls are serialized, because concurrent ones would race to
   * delete the same file.
   */
  async reap(snapshot: SnapshotMeta, inUse: readonly SnapshotMeta[]): Promise<number> {
    if (snapshot.index >= (this.#retained?.index ?? 0)) this.#retained = snapshot
    const used = new Set(inUse.map(nameOf))
    const reaping = this.#reaping.then(() => this.#reap(snapshot, used))
    this.#reaping = reaping.catch(() => {})
    return await reaping
  }

  async #reap(snapshot: SnapshotMeta, used: ReadonlySet<string>): Promise<number> {
    let deleted = 0
    for (const name of await readdir(this.#dir)) {
      if (!isSuperseded(name, snapshot) || used.has(name) || name === this.#receiving) continue
      if (this.#readers.has(name)) this.#condemned.add(name)
      else {
        await this.#discard(name)
        if (parseName(name) !== undefined) deleted++
      }
    }
    return deleted
  }

  async dropUnrecorded(recorded: SnapshotMeta | undefined): Promise<void> {
    try {
      const unrecorded = (await this.list()).filter(({ index }) => index > (recorded?.index ?? 0))
      // Throws if the recorded one is missing or corrupt. The others then stay: they may be the last copy of the data.
      if (unrecorded.length > 0 && recorded !== undefined) await this.open(recorded)
      for (const name of unrecorded.map(nameOf)) {
        // Deleting a large file is slow. Free its name first, because the same snapshot may soon be stored again.
        const temporaryPath = this.#temporaryPath(name)
        await rename(join(this.#dir, name), temporaryPath)
        this.#inBackground(() => this.#delete(basename(temporaryPath)))
      }
    } catch (error) {
      this.#warnNotDeleted(error)
    }
  }

  async list(): Promise<readonly SnapshotName[]> {
    const names = await readdir(this.#dir)
    return names.flatMap((name) => parseName(name) ?? []).sort(bySnapshotAge)
  }

  async #write(snapshot: SnapshotMeta, body: AsyncIterable<Uint8Array>): Promise<void> {
    const name = nameOf(snapshot)
    const path = join(this.#dir, name)
    const temporaryPath = this.#temporaryPath(name)
    const sparePath = this.#spare && join(this.#dir, this.#spare)
    this.#spare = undefined
    const chunks = until(this.#lifetime.signal, withHeader(snapshot, body))
    await this.#track(writeSnapshotFile({ path, temporaryPath, sparePath }, chunks))
    this.#stored(name)
  }

  #stored(name: string): void {
    this.#condemned.delete(name)
    this.#verified.delete(name)
  }

  /**
   * Verifies a snapshot and returns a reader. The reader reopens the file for each read, so no handle stays open. For
   * sending, a snapshot is verified only the first time it is opened. That saves rereading the whole file on every
   * retry, and is safe because the receiver verifies it too.
   */
  async #openVerified(snapshot: SnapshotMeta, form: SnapshotForm): Promise<SnapshotReader> {
    const name = nameOf(snapshot)
    const openFile = () => this.#openFile(name, snapshot)
    const closeFile = (file: SnapshotFile) => this.#closeFile(name, file)
    const file = await openFile()
    let checksum: number
    try {
      if (form === 'payload' || !this.#verified.has(name)) await file.verify()
      this.#verified.set(name, file.sizeBytes('payload'))
      checksum = await file.checksum()
    } finally {
      await closeFile(file)
    }
    return {
      sizeBytes: file.sizeBytes(form),
      checksum,
      async *chunks(offset) {
        const file = await openFile()
        try {
          yield* file.chunks(form, offset)
        } finally {
          await closeFile(file)
        }
      },
    }
  }

  async #openFile(name: string, snapshot: SnapshotMeta): Promise<SnapshotFile> {
    this.#readers.set(name, (this.#readers.get(name) ?? 0) + 1)
    try {
      return await SnapshotFile.open(join(this.#dir, name), snapshot)
    } catch (error) {
      this.#forgetReader(name)
      throw hasErrorCode(error, 'ENOENT') ? missingSnapshot(snapshot, this.#dir) : error
    }
  }

  async #closeFile(name: string, file: SnapshotFile): Promise<void> {
    try {
      await file.close()
    } finally {
      this.#forgetReader(name)
    }
  }

  #forgetReader(name: string): void {
    const left = (this.#readers.get(name) ?? 0) - 1
    assert(left >= 0, 'readers are counted')
    if (left > 0) {
      this.#readers.set(name, left)
      return
    }
    this.#readers.delete(name)
    if (this.#condemned.delete(name)) this.#inBackground(() => this.#discard(name))
  }

  async #deletePartialsBut(useful: string | undefined): Promise<void> {
    for (const name of await readdir(this.#dir)) {
      if (name.endsWith(PARTIAL_SUFFIX) && name !== useful) await this.#delete(name)
    }
  }

  /**
   * Removes an obsolete snapshot or partial transfer. A large snapshot may instead be kept as the spare file for the
   * next one to overwrite.
   */
  async #discard(name: string): Promise<void> {
    const path = join(this.#dir, name)
    const isLarge = parseName(name) !== undefined && (await sizeOf(path)) >= SPARE_BYTES_MIN
    if (!this.#needsSpare) await this.#dropSpare()
    if (!isLarge || !this.#needsSpare || this.#spare !== undefined) return await this.#delete(name)
    const spare = `${name}${SPARE_SUFFIX}`
    await rename(path, join(this.#dir, spare))
    this.#verified.delete(name)
    // Make the rename durable before the file is overwritten. Otherwise a crash could leave new content under the old
    // snapshot's name.
    await syncDirectory(this.#dir)
    if (this.#spare === undefined) this.#spare = spare
    else await this.#delete(spare)
  }

  async #dropSpare(): Promise<void> {
    const spare = this.#spare
    this.#spare = undefined
    if (spare !== undefined) await this.#delete(spare)
  }

  async #delete(name: string): Promise<void> {
    this.#verified.delete(name)
    await removeFile(join(this.#dir, name), this.#temporaryPath(name))
  }

  /**
   * A unique temporary path. It includes a counter because the same snapshot may be saved or deleted twice
   * concurrently.
   */
  #temporaryPath(name: string): string {
    return join(this.#dir, `${name}.${++this.#temporaries}${TEMPORARY_SUFFIX}`)
  }

  #inBackground(run: () => Promise<void>): void {
    this.#track(run()).catch((error: unknown) => this.#warnNotDeleted(error))
  }

  /** A failed deletion only costs disk space, and a later `retain` retries it. */
  #warnNotDeleted(error: unknown): void {
    this.#logger.warn(
      { dir: this.#dir, error: errorMessage(error) },
      'could not delete old snapshots; will retry after the next snapshot',
    )
  }

  async #track<T>(task: Promise<T>): Promise<T> {
    this.#tasks.add(task)
    try {
      return await task
    } finally {
      this.#tasks.delete(task)
    }
  }
}

function nameOf({ index, term }: SnapshotName): string {
  return `${index}-${term}.snap`
}

function isSuperseded(name: string, by: SnapshotMeta): boolean {
  const partial = parsePartialName(name)
  if (partial !== undefined) return supersedes(by, partial)
  const snapshot = parseName(name)
  if (snapshot === undefined) return false
  return snapshot.index < by.index || (snapshot.index === by.index && snapshot.term !== by.term)
}

function parseName(name: string): SnapshotName | undefined {
  const match = SNAPSHOT_NAME.exec(name)
  return match === null ? undefined : { index: Number(match[1]), term: Number(match[2]) }
}

/** The only partial transfer worth keeping: the newest one, provided that it is newer than every complete snapshot. */
function newestPartial(names: readonly string[]): string | undefined {
  const newestSnapshot = Math.max(0, ...names.map((name) => parseName(name)?.index ?? 0))
  const partials = names.flatMap((name) => {
    const part = parsePartialName(name)
    return part !== undefined && part.index > newestSnapshot ? [{ name, ...part }] : []
  })
  return partials.sort((a, b) => b.index - a.index || b.term - a.term)[0]?.name
}

async function* withTrailer(state: StateSnapshot, sum: PayloadSum): AsyncGenerator<Uint8Array> {
  for await (const chunk of state.chunks()) {
    sum.add(chunk)
    yield chunk
  }
  yield sum.trailer()
}
