/**
 * Periodically backs up the database to an object store while this node is the leader, if data has changed or the last
 * backup is missing. Failures are logged and counted, and affect nothing else.
 */
import { hash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import type { AutoBackupStatus, Backup, BackupState } from '../../api/index.ts'
import { type Counters, errorMessage, formatDuration, type Logger } from '../../base/index.ts'
import { repeat } from '../../base/system/index.ts'
import { gzipped } from '../format/index.ts'
import { objectNameOf } from '../stores/config.ts'
import type { ObjectStore, StoredBackup } from '../stores/object-store.ts'
import { withStagingFile, writeDurably } from '../stores/staging.ts'
import type { AutoBackupConfig } from './config.ts'

const GROUP = 'uploader'
const NAMES = [
  'num_uploads_ok',
  'num_uploads_fail',
  'num_uploads_skipped',
  'num_uploads_skipped_id',
  'total_upload_bytes',
  'last_upload_bytes',
] as const
type Name = (typeof NAMES)[number]

interface AutoBackupComponents {
  readonly store: ObjectStore
  /** Rejects if the file is not a database that could be loaded. */
  readonly check: (path: string, signal: AbortSignal) => Promise<void>
  readonly isLeader: () => boolean
  /** Index of the last log entry that may have changed a database; 0: none has. */
  readonly dbAppliedIndex: () => number
  /**
   * Returns the last log index. It can be ahead of the applied index on a node that has just started.
   * @default dbAppliedIndex
   */
  readonly logIndex?: () => number
  /** Makes a SQLite file of everything that was acknowledged before the call. */
  readonly backup: (options: {
    vacuum: boolean
    signal: AbortSignal
  }) => Promise<Pick<Backup, 'chunks' | 'leftOut'>>
  readonly counters: Counters
  readonly logger: Logger
  /** Returns the current time in milliseconds since the epoch. @default Date.now */
  readonly now?: () => number
}

export interface AutoBackupInit extends AutoBackupConfig {
  readonly nodeId: string
  /** The clusters whose backups may be overwritten. @default any cluster */
  readonly owners?: Owners
}

/**
 * The clusters whose backups this node may overwrite. Without this check, a node that starts with an empty disk would
 * replace the only good backup with an empty one.
 */
export interface Owners {
  /** The id of this cluster. */
  readonly self: string
  /** The cluster's ids before earlier recoveries. */
  readonly ancestors: readonly string[]
  /** The id of another cluster whose backups may be replaced. */
  readonly takeOver: string | undefined
}

/** How often to check whether a backup is due. */
const POLL_MS = 5_000

/**
 * Bounds on the grace period before a late backup counts as overdue. The grace period is one backup interval, clamped
 * to these bounds.
 */
const LATE_MS_MIN = 10 * 60_000
const LATE_MS_MAX = 60 * 60_000

/** Declares the backup counters, so that they are shown from startup even if automatic backups are off. */
export function declareUploaderCounters(counters: Counters): void {
  counters.declare(GROUP, NAMES)
}

export class AutoBackup {
  readonly #components: AutoBackupComponents
  readonly #init: AutoBackupInit
  readonly #name: string
  /**
   * True if backups go to a bucket under timestamped names. Buckets are never listed, so the newest backup cannot be
   * found. No backup is ever overwritten in this mode.
   */
  readonly #cannotFindNewest: boolean
  readonly #lifetime = new AbortController()
  #running: Promise<void> | undefined
  /** The log index that the newest backup covers. Undefined if unknown, as when another node may have made that backup. */
  #lastIndex: number | undefined
  #last: AutoBackupStatus['last']
  /** When the newest backup was made, by any node. Undefined if unknown, or if there is none. */
  #newestMs: number | undefined
  /** When the next backup is due, on the monotonic clock. Undefined until this node has looked for the newest one. */
  #dueMs: number | undefined
  /**
   * The monotonic time by which the next backup should succeed, if data has changed. Failed attempts do not postpone
   * it.
   */
  #expectedMs = 0
  /** When to check again that the newest backup still exists, on the monotonic clock. */
  #recheckMs = 0
  #leftOut: readonly string[] = []
  #failure: string | undefined

  constructor(components: AutoBackupComponents, init: AutoBackupInit) {
    this.#components = components
    this.#init = init
    this.#name = init.storage === undefined ? init.name : objectNameOf(init.storage)
    this.#cannotFindNewest = init.timestamp && components.store.list === undefined
  }

  start(): void {
    const { intervalMs } = this.#init
    this.#running ??= repeat(Math.min(intervalMs, POLL_MS), this.#lifetime.signal, () => this.lookIfDue())
  }

  /**
   * Makes a backup if one is due. The interval counts from the last backup, even if another node or an earlier process
   * made it.
   */
  async lookIfDue(): Promise<void> {
    const { isLeader, now = Date.now } = this.#components
    if (!isLeader()) this.#dueMs = undefined
    else if (this.#dueMs === undefined) {
      this.#newestMs = this.#ifOurs(await this.#newest().catch(() => undefined))?.timeMs
      // Clamp the age to 0, because a wrong clock may have dated the backup in the future.
      const ageMs = this.#newestMs === undefined ? Infinity : Math.max(0, now() - this.#newestMs)
      this.#wait(Math.max(0, this.#init.intervalMs - ageMs))
      this.#expectedMs = this.#dueMs ?? 0
    }
    if (this.#isCurrent) this.#expectedMs = Math.max(this.#expectedMs, performance.now())
    if (performance.now() >= (this.#dueMs ?? 0)) await this.look()
  }

  async #newest(): Promise<StoredBackup | undefined> {
    if (this.#cannotFindNewest) return undefined
    return await this.#components.store.newestBackup(this.#name, this.#lifetime.signal)
  }

  #ifOurs(backup: StoredBackup | undefined): StoredBackup | undefined {
    return backup?.isLost !== true && backup?.cluster === this.#init.owners?.self ? backup : undefined
  }

  #wait(ms: number): void {
    this.#dueMs = performance.now() + ms
  }

  /** Aborts a backup that is under way. */
  async stop(): Promise<void> {
    this.#lifetime.abort(new Error('the node is stopping'))
    await this.#running
    this.#components.store.close()
  }

  /** Whether the newest backup has everything that was written. */
  get #isCurrent(): boolean {
    return this.#components.dbAppliedIndex() <= (this.#lastIndex ?? 0)
  }

  get state(): Omit<BackupState, 'isFull'> {
    const { isLeader, store } = this.#components
    const leads = isLeader() && this.#dueMs !== undefined
    const lateMs = performance.now() - this.#expectedMs
    const allowedMs = Math.min(Math.max(this.#init.intervalMs, LATE_MS_MIN), LATE_MS_MAX)
    return {
      destination: store.url,
      newestMs: this.#newestMs ?? 0,
      isCurrent: leads && this.#isCurrent,
      overdueMs: leads && !this.#isCurrent && lateMs > allowedMs ? Math.round(lateMs) : 0,
    }
  }

  get status(): AutoBackupStatus {
    const { directory, name, intervalMs, compress, timestamp, vacuum } = this.#init
    const lastIndex = this.#lastIndex ?? 0
    const { url: destination } = this.#components.store
    const settings = { destination, directory, name, intervalMs, compress, timestamp, vacuum }
    const made = { last: this.#last, newestMs: this.#newestMs, leftOut: this.#leftOut }
    return { ...settings, ...made, lastIndex, failure: this.#failure }
  }

  /** Makes a backup if this node leads and something has changed. Never rejects. */
  async look(): Promise<void> {
    const { isLeader, logger, store } = this.#components
    if (!isLeader()) {
      this.#lastIndex = undefined
      this.#failure = undefined // only the leader's result matters now
      return
    }
    try {
      await this.#backUpIfChanged()
      this.#failure = undefined
    } catch (error) {
      if (this.#lifetime.signal.aborted) return
      this.#wait(this.#init.intervalMs)
      this.#failure = errorMessage(error)
      this.#count('num_uploads_fail')
      logger.error(
        { to: store.url, error: this.#failure },
        'automatic backup failed; retrying at the next interval',
      )
    }
  }

  async #backUpIfChanged(): Promise<void> {
    // Read the index before taking the backup, so that the backup covers at least this index.
    const { dbAppliedIndex, logIndex = dbAppliedIndex } = this.#components
    const index = dbAppliedIndex()
    const wasCurrent = this.#isCurrent
    if (wasCurrent && (index === 0 || this.#cannotFindNewest || performance.now() < this.#recheckMs))
      return this.#count('num_uploads_skipped')
    this.#recheckMs = performance.now() + this.#init.intervalMs
    const newest = await this.#newest()
    const ours = this.#ifOurs(newest)
    if (ours?.id === String(index)) {
      this.#lastIndex = index
      this.#newestMs ??= ours.timeMs
      return this.#count(wasCurrent ? 'num_uploads_skipped' : 'num_uploads_skipped_id')
    }
    if (wasCurrent) this.#lastIndex = undefined
    if (ours === undefined && !this.#cannotFindNewest) this.#newestMs = undefined
    const foreign = newest && foreignOwner(newest, this.#init.owners, logIndex())
    if (foreign !== undefined) throw new Error(foreign)
    // Back up even if the newest backup might already be current: a redundant backup is harmless.
    await this.#backUp(index)
  }

  async #backUp(index: number): Promise<void> {
    const { counters, logger, store, now = Date.now } = this.#components
    const startedMs = now()
    const since = performance.now()
    const bytes = await this.#upload(index, startedMs)
    this.#lastIndex = index
    this.#newestMs = startedMs
    this.#dueMs = since + this.#init.intervalMs
    this.#expectedMs = this.#dueMs
    const durationMs = now() - startedMs
    this.#last = { timeMs: startedMs, durationMs, bytes }
    this.#count('num_uploads_ok')
    this.#count('total_upload_bytes', bytes)
    this.#count('last_upload_bytes', bytes - counters.get(GROUP, 'last_upload_bytes'))
    const without = this.#leftOut.length > 0 ? { without: this.#leftOut.join(', ') } : {}
    logger.info(
      { to: store.url, index, bytes, took: formatDuration(durationMs), ...without },
      'automatic backup completed',
    )
  }

  /**
   * Writes the backup to a staging file, verifies it with SQLite, and only then replaces the previous backup. Returns
   * the size in bytes.
   */
  async #upload(index: number, timeMs: number): Promise<number> {
    const { store, check } = this.#components
    const { compress, timestamp, nodeId, owners } = this.#init
    const { signal } = this.#lifetime
    // Derive the file name from the node id, because other nodes may use the same staging directory.
    const stem = join(store.stagingDirectory, `.${hash('sha256', nodeId).slice(0, 16)}`)
    const upload = async (path: string): Promise<number> => {
      const chunks = compress ? gzipped(this.#chunks()) : this.#chunks()
      const bytes = await writeDurably(path, untilAborted(chunks, signal))
      if (!compress) await check(path, signal)
      // Decompress the staged backup, to verify exactly the file that is stored.
      else
        await withStagingFile(`${stem}.check`, async (unpacked) => {
          const file = await open(unpacked, 'w', 0o600)
          await pipeline(createReadStream(path), createGunzip(), file.createWriteStream(), { signal })
          await check(unpacked, signal)
        })
      const name = timestamp ? timestampedKey(this.#name, timeMs) : this.#name
      const label = { id: String(index), timeMs, cluster: owners?.self }
      await store.putBackup(name, { path, bytes }, label, signal)
      await this.#rotate(basename(name))
      return bytes
    }
    return await withStagingFile(`${stem}.part`, upload, 0o755)
  }

  /**
   * Streams the backup. The backup is not requested until the output file is open and reading begins, because a node
   * limits how many unread backups it holds.
   */
  async *#chunks(): AsyncGenerator<Uint8Array> {
    const { vacuum } = this.#init
    const { chunks, leftOut } = await this.#components.backup({ vacuum, signal: this.#lifetime.signal })
    this.#leftOut = leftOut
    yield* chunks
  }

  /** Deletes the oldest backups of this name. Other files, and the newest backup, stay. */
  async #rotate(newest: string): Promise<void> {
    const { store } = this.#components
    const { name, keep } = this.#init
    if (keep === undefined || store.list === undefined) return
    const older = (await store.list())
      .filter((each) => each.endsWith(`_${name}`) && /^\d{14}$/.test(each.slice(0, -name.length - 1)))
      .filter((each) => each !== newest)
      .sort()
    for (const old of older.slice(0, Math.max(0, older.length + 1 - keep)))
      await store.remove(old, this.#lifetime.signal)
  }

  #count(name: Name, count = 1): void {
    this.#components.counters.add(GROUP, name, count)
  }
}

/**
 * Returns why the newest backup must not be overwritten, or undefined if it may be. Backups by earlier versions do not
 * record their cluster. Such a backup is assumed to be another cluster's if its log index exceeds `index`, the end of
 * this cluster's log.
 */
function foreignOwner(newest: StoredBackup, owners: Owners | undefined, index: number): string | undefined {
  const { id, cluster } = newest
  if (owners === undefined) return undefined
  const { self, ancestors, takeOver } = owners
  const isOwn = cluster === undefined ? !(Number(id) > index) : [self, ...ancestors].includes(cluster)
  const name = cluster ?? 'unknown'
  if (isOwn || name === takeOver) return undefined
  const whose =
    cluster === undefined ? 'has more than this cluster' : `belongs to another cluster, ${cluster}`
  return `the backup that is there ${whose}, so it is not replaced. If this cluster lost its data, restore that backup; else use another place, or start the nodes with --take-over ${name}`
}

/** Puts the time before the last part of an object's name: `backups/20240131235959_db`, in UTC. */
export function timestampedKey(key: string, timeMs: number): string {
  const digits = new Date(timeMs).toISOString().replace(/\D/g, '').slice(0, 'YYYYMMDDHHMMSS'.length)
  const start = key.lastIndexOf('/') + 1
  return `${key.slice(0, start)}${digits}_${key.slice(start)}`
}

async function* untilAborted(
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    signal.throwIfAborted()
    yield chunk
  }
}
