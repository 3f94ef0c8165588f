/**
 * A node's log and the records next to it, in one directory:
 *
 *    records       identity, promises, and which version of the log is valid
 *    log-0-1-…     version 1 of group 0's log, see segments/
 *
 * To replace a log, a new version is written next to it. Then `records` is replaced by one that names the new version.
 * This single step can also change other records.
 */
import { promised, type StoredLog } from '../types.ts'
import { decodeLogVersion, encodeLogVersion } from './codec.ts'
import { checkGroupId, logKey } from './node-records.ts'
import { type OrderedStore, SealedStore, type StoreOperation } from './record-store.ts'
import { isTemporary, type LogFiles, type LogName, logFiles, otherLogs } from './segments/files.ts'
import { SegmentLog } from './segments/segment-log.ts'

/** A stored log, with the operations that manual recovery needs. */
export interface LogDirectory {
  /** The node's metadata records, such as its identity, stored alongside the log. */
  readonly records: OrderedStore
  /** Reads the whole log; undefined if there is none. Errors: `RAFT_LOG_DAMAGED`, `RAFT_STORAGE_FAILED`. */
  readLog(): Promise<StoredLog | undefined>
  /** Atomically replaces the log and applies `changes` to the records, even across a crash. */
  replaceLog(log: StoredLog, changes: readonly StoreOperation[]): Promise<void>
}

export interface LogDirectoryInit {
  readonly groupId: number
}

const RECORDS_NAME = 'records'

export class SegmentDirectory implements LogDirectory {
  readonly #files: LogFiles
  readonly #groupId: number
  readonly #records: SealedStore
  #version = 0

  constructor({ files }: { readonly files: LogFiles }, { groupId }: LogDirectoryInit) {
    this.#files = files
    this.#groupId = checkGroupId(groupId)
    this.#records = new SealedStore(files, RECORDS_NAME)
  }

  get records(): OrderedStore {
    return this.#records
  }

  /**
   * Opens the directory. Returns false if it is new, in which case the caller must call {@link commitLog}. Rejects with
   * `RAFT_LOG_DAMAGED`.
   */
  async open(): Promise<boolean> {
    if (!(await this.#records.open())) return false
    const key = logKey(this.#groupId)
    const [stored] = await this.#records.scan(key, Uint8Array.of(...key, 0))
    this.#version = stored === undefined ? 0 : decodeLogVersion(stored.value)
    await this.#removeOthers()
    return true
  }

  async replaceLog(log: StoredLog, changes: readonly StoreOperation[]): Promise<void> {
    await this.prepareLog(log)
    await this.commitLog(changes)
  }

  /** Writes `log`, if given, as the next log version. The current version stays in effect until {@link commitLog}. */
  async prepareLog(log: StoredLog | undefined): Promise<void> {
    const { groupId, version } = this.#next
    // Remove any files left by an interrupted attempt.
    await this.#files.remove(logFiles({ groupId, version }, await this.#files.names()))
    if (log !== undefined) await new SegmentLog({ files: this.#files }, { groupId, version }).adopt(log)
  }

  /** Switches to the log version written by {@link prepareLog}, and applies `changes` to the records. */
  async commitLog(changes: readonly StoreOperation[]): Promise<void> {
    const { version } = this.#next
    const value = encodeLogVersion(version)
    const change = { type: 'put', key: logKey(this.#groupId), value } as const
    await this.#records.batch([...changes, change])
    this.#version = version
    await this.#removeOthers()
  }

  /** Returns the log for loading and writing. `reached` is a known lower bound on its last index. */
  openLog(reached = 0): SegmentLog {
    return new SegmentLog({ files: this.#files }, { ...this.#name, reached })
  }

  async readLog(): Promise<StoredLog | undefined> {
    const log = this.openLog()
    const stored = await promised<StoredLog | undefined>((done) => log.load(done))
    await log.close()
    return stored
  }

  async #removeOthers(): Promise<void> {
    const names = await this.#files.names()
    await this.#files.remove([...names.filter(isTemporary), ...otherLogs(this.#name, names)])
  }

  get #name(): LogName {
    return { groupId: this.#groupId, version: this.#version }
  }

  get #next(): LogName {
    return { groupId: this.#groupId, version: this.#version + 1 }
  }
}
