/**
 * A scratch database in a dedicated thread, which exits when the database is disposed of. See `scratch.ts` for its
 * operations.
 */
import { NEWEST_LEVEL } from '../../base/index.ts'
import type { TableSize } from '../dump/scratch.ts'
import { scratchFailed } from '../errors.ts'
import { callWorker, untilEmpty } from './protocol.ts'
import { spawnWorker } from './spawn-worker.ts'
import type { ScratchCalls } from './worker.ts'

/**
 * A handle to a scratch database, for one caller and one call at a time. Calls reject with `SQL_IMAGE_INVALID` if the
 * file cannot be used as a database here, or with `SQL_SCRATCH_FAILED` if the work failed or the thread exited.
 */
export interface SqlScratch extends AsyncDisposable {
  /** Appends to the file. */
  write(chunks: AsyncIterable<Uint8Array>): Promise<void>
  /** Checks whether the file can replace a replicated database, and prepares it for that. */
  check(isBackup?: boolean): Promise<void>
  /** Like `check`, for a file on disk, which is neither changed nor loaded into memory. */
  checkAt(path: string): Promise<void>
  /** The virtual tables that fail their own integrity check, which `check` leaves out. */
  damagedTables(): Promise<readonly string[]>
  vacuum(): Promise<void>
  /** The tables in the file. */
  contents(): Promise<readonly TableSize[]>
  /** The current file, with zeros in its free pages. */
  file(): AsyncIterable<Uint8Array>
  /**
   * Converts the file, a SQL script, for replication. Rejects with `LOAD_INVALID` if the script creates tables that
   * nobody could write to, or, unless `trustsIndexes` is set, an index that points at other rows.
   */
  text(trustsIndexes?: boolean): Promise<AsyncIterable<Uint8Array>>
  /** Rejects like `text`, and also if the script is blank, is cut off or has a syntax error. */
  checkText(trustsIndexes: boolean): Promise<void>
  /**
   * The database, or some of its tables, as SQL text. Rejects with `BACKUP_INVALID` if a table does not
   * exist.
   */
  dump(tables?: readonly string[]): Promise<AsyncIterable<Uint8Array>>
  /** Ends the thread, whatever it is doing. */
  end(): Promise<void>
}

interface SqlScratchInit {
  /** Selects the build of SQLite. @default the newest */
  readonly featureLevel?: number
  /**
   * The directory in which a large scratch database is stored, as an unlinked file.
   * @default it stays in memory
   */
  readonly directory?: string | undefined
  readonly worker?: URL
}

export function createSqlScratch({
  featureLevel = NEWEST_LEVEL,
  directory,
  worker: module,
}: SqlScratchInit = {}): SqlScratch {
  const worker = spawnWorker({ role: 'scratch', featureLevel, directory }, module)
  const { call } = callWorker<ScratchCalls>(worker, (cause) => scratchFailed('work on a copy', cause))
  const readChunks = () => untilEmpty(() => call('next', undefined))
  const end = async (): Promise<void> => void (await worker.terminate())
  return {
    async write(chunks) {
      for await (const chunk of chunks) {
        const copy = new Uint8Array(chunk) // the chunk belongs to the caller, and may be part of a larger buffer
        await call('write', copy, undefined, copy.buffer)
      }
    },
    check: (isBackup = false) => call('check', isBackup),
    damagedTables: () => call('damagedTables', undefined),
    checkAt: (path) => call('checkAt', path),
    vacuum: () => call('vacuum', undefined),
    async *file() {
      yield* await call('file', undefined).then(readChunks)
    },
    text: (trustsIndexes = false) => call('text', trustsIndexes).then(readChunks),
    checkText: (trustsIndexes) => call('checkText', trustsIndexes),
    dump: (tables) => call('dump', tables).then(readChunks),
    async contents() {
      const chunks: Uint8Array[] = []
      for await (const chunk of await call('contents', undefined).then(readChunks)) chunks.push(chunk)
      return JSON.parse(Buffer.concat(chunks).toString('utf8')) as TableSize[] // as `Scratch` writes it
    },
    end,
    [Symbol.asyncDispose]: end,
  }
}
