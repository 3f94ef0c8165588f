/**
 * Restores a backup into the empty database of a new cluster, through the log, so that every node has it like
 * any other data. A cluster that already has data is not changed.
 */
import { createReadStream } from 'node:fs'
import { open, readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import {
  type Counters,
  DebrosError,
  decodeKeyFile,
  errorMessage,
  formatDuration,
  hasErrorCode,
  type Logger,
} from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import { isBackup, openLayers } from '../format/index.ts'
import { objectNameOf } from '../stores/config.ts'
import { DirectoryStore } from '../stores/directory.ts'
import { nullIfMissing, type ObjectStore } from '../stores/object-store.ts'
import { withStagingFile, writeDurably } from '../stores/staging.ts'
import type { AutoRestoreConfig } from './config.ts'

const GROUP = 'downloader'
const NAMES = ['num_downloads_ok', 'num_downloads_fail', 'num_downloads_skipped', 'num_bytes'] as const

const RETRY_MS = 100

const GZIP_MAGIC = Buffer.from([0x1f, 0x8b])
const SQLITE_MAGIC = Buffer.from('SQLite format 3\0')

/**
 * Lifts the import size limit, which only guards against oversized uploads. The operator's own backup may be as large
 * as any database.
 */
const ANY_SIZE = { bytesMax: Number.POSITIVE_INFINITY }

type Source = AsyncIterable<Uint8Array>

interface AutoRestoreComponents {
  /** Whether any namespace has a database, keys or topics, as far as this node has applied the log. */
  readonly hasData: () => Promise<boolean>
  readonly isLeader: () => boolean
  /** Replaces the database on all nodes. */
  readonly load: (source: Source, options: { timeoutMs: number; signal: AbortSignal }) => Promise<unknown>
  /** Restores a backup of the whole cluster. */
  readonly restoreAll: (source: Source, options: { signal: AbortSignal }) => Promise<unknown>
  readonly store: Pick<ObjectStore, 'url' | 'stagingDirectory' | 'read'>
  readonly counters: Counters
  readonly logger: Logger
}

export function declareDownloaderCounters(counters: Counters): void {
  counters.declare(GROUP, NAMES)
}

/**
 * Restores the configured backup if the cluster is empty. Call this once a leader is known and everything committed is
 * applied here. Rejects with `AUTO_RESTORE_FAILED` if the backup cannot be restored and the node is not allowed to
 * start without it.
 */
export async function restoreOnce(
  components: AutoRestoreComponents,
  config: AutoRestoreConfig,
  signal: AbortSignal,
): Promise<void> {
  const { hasData, isLeader, load, counters, logger } = components
  if (!isLeader() || (await hasData())) {
    counters.add(GROUP, 'num_downloads_skipped')
    logger.info(
      {},
      'skipping automatic restore: the cluster already has data, or this node is not the leader',
    )
    return
  }
  const startedMs = performance.now()
  try {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(config.timeoutMs)])
    await withBackupFile(components, config, limit, async (path, from) => {
      const count = (bytes: number): void => counters.add(GROUP, 'num_bytes', bytes)
      const key = config.keyFile === undefined ? undefined : decodeKeyFile(await readFile(config.keyFile))
      const { start, chunks } = await openLayers(createReadStream(path), key)
      const isFull = isBackup(start)
      await chunks[Symbol.asyncIterator]().return?.()
      // The time limit covers only reading the backup, not importing it, because import time grows with the file's
      // size.
      const read = async () => (await openLayers(createReadStream(path), key)).chunks
      if (isFull) await restoreFull(components, read, { timeoutMs: config.timeoutMs, signal })
      else await load(databaseIn(path, limit, count), { ...ANY_SIZE, timeoutMs: config.timeoutMs, signal })
      counters.add(GROUP, 'num_downloads_ok')
      logger.info(
        { from, took: formatDuration(Math.round(performance.now() - startedMs)) },
        'automatic restore completed',
      )
    })
  } catch (error) {
    signal.throwIfAborted()
    counters.add(GROUP, 'num_downloads_fail')
    const reason = errorMessage(error)
    if (!config.continueOnFailure) {
      const message = `the backup to start with cannot be restored: ${reason}`
      throw new DebrosError('AUTO_RESTORE_FAILED', message, { cause: error })
    }
    logger.error(
      { error: reason },
      'automatic restore failed; starting anyway, because continue_on_failure is set',
    )
  }
}

/** A backup with durable topics needs every member, and those of a new cluster may still be starting. */
async function restoreFull(
  { restoreAll, logger }: AutoRestoreComponents,
  read: () => Promise<Source>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<unknown> {
  const untilMs = performance.now() + timeoutMs
  for (;;) {
    try {
      return await restoreAll(await read(), { signal })
    } catch (error) {
      // A restore that has changed data fails with another code.
      if (!hasErrorCode(error, 'NODE_UNREACHABLE') || performance.now() >= untilMs) throw error
      logger.warn({ error: errorMessage(error) }, 'automatic restore is waiting for a member')
      if (!(await pause(RETRY_MS, signal))) throw error
    }
  }
}

/**
 * Provides the backup as a local file: in place if it is in a directory, or downloaded if it is in a bucket. `from`
 * describes the source for display.
 */
async function withBackupFile(
  { store, logger }: AutoRestoreComponents,
  config: AutoRestoreConfig,
  signal: AbortSignal,
  use: (path: string, from: string) => Promise<void>,
): Promise<void> {
  const { storage } = config
  if (storage === undefined) {
    const path = await pathOf(config)
    await checkLogs(path)
    logger.info({ from: path }, 'restoring a backup')
    return await use(path, path)
  }
  logger.info({ from: store.url }, 'downloading a backup to restore')
  await withStagingFile(join(store.stagingDirectory, '.restore.part'), async (path) => {
    const save = async (chunks: Source) => void (await writeDurably(path, chunks))
    try {
      await store.read(objectNameOf(storage), save, signal)
    } catch (error) {
      const limit = formatDuration(config.timeoutMs)
      const why = signal.aborted ? `it took longer than ${limit}; "timeout" allows more` : errorMessage(error)
      throw new Error(`${store.url}: ${why}`, { cause: error })
    }
    await use(path, store.url)
  })
}

async function pathOf({ directory, name }: AutoRestoreConfig): Promise<string> {
  if (name !== undefined) return join(directory, name)
  const described = (await new DirectoryStore(directory).readMetadata())?.path
  const isThere = described !== undefined && (await stat(described).catch(nullIfMissing)) !== null
  const newest = isThere ? described : await newestFile(directory)
  if (newest !== undefined) return newest
  const message = `${directory} has no backup: neither METADATA.json nor *.sqlite.gz`
  throw new DebrosError('BACKUP_DIRECTORY_INVALID', message)
}

/**
 * Finds the newest backup in a directory that was copied without METADATA.json. A timestamp in the name takes
 * precedence over the file system's.
 */
async function newestFile(directory: string): Promise<string | undefined> {
  const names = (await readdir(directory)).filter((name) => /^[^.].*\.(sqlite3?|db)(\.gz)?$/.test(name))
  const files = await Promise.all(
    names.map(async (name) => {
      const [, year, ...rest] = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)_/.exec(name) ?? []
      const [month, day, hours, minutes, seconds] = rest.map(Number)
      const named = year && Date.UTC(Number(year), Number(month) - 1, day, hours, minutes, seconds)
      return { path: join(directory, name), timeMs: named || (await stat(join(directory, name))).mtimeMs }
    }),
  )
  return files.sort((a, b) => b.timeMs - a.timeMs)[0]?.path
}

/**
 * Rejects a file that has a write-ahead log or journal next to it, because rows in that log would be lost. Such a log
 * exists while a process has the file open, or after it was killed.
 */
async function checkLogs(path: string): Promise<void> {
  for (const log of [`${path}-wal`, `${path}-journal`]) {
    const { size } = await stat(log).catch(() => ({ size: 0 }))
    if (size === 0) continue
    const remedy = `make a complete copy: sqlite3 ${path} ".backup copy.db"`
    throw new DebrosError('BACKUP_DIRECTORY_INVALID', `${log} holds changes to ${path}: ${remedy}`)
  }
}

/** Reads the SQLite file at a path, which may be compressed with gzip. */
async function* databaseIn(
  path: string,
  signal: AbortSignal,
  count: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  const chunks = (await beginsWith(path, GZIP_MAGIC))
    ? unzipped(path, signal)
    : createReadStream(path, { signal })
  let start = Buffer.alloc(0)
  let isChecked = false
  for await (const chunk of chunks as AsyncIterable<Uint8Array>) {
    count(chunk.length)
    if (isChecked) {
      yield chunk
      continue
    }
    start = Buffer.concat([start, chunk])
    if (start.length < SQLITE_MAGIC.length) continue
    checkMagic(path, start)
    isChecked = true
    yield start
  }
  if (!isChecked) checkMagic(path, start)
}

function checkMagic(path: string, start: Buffer): void {
  if (start.subarray(0, SQLITE_MAGIC.length).equals(SQLITE_MAGIC)) return
  throw new DebrosError('BACKUP_DIRECTORY_INVALID', `${path} is not a SQLite file`)
}

async function beginsWith(path: string, magic: Buffer): Promise<boolean> {
  await using file = await open(path, 'r')
  const { bytesRead, buffer } = await file.read(Buffer.alloc(magic.length), 0, magic.length, 0)
  return bytesRead === magic.length && buffer.equals(magic)
}

async function* unzipped(path: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const out = new PassThrough()
  const done = pipeline(createReadStream(path), createGunzip(), out, { signal })
  done.catch(() => {}) // the reader of `out` gets the error
  yield* out as AsyncIterable<Uint8Array>
  await done
}
