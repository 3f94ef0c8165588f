/**
 * Database backups. Replicas that have applied the same entries are byte-identical, so any node can make a backup: it
 * gets a read index, waits until it has applied the log up to that index, and takes a copy-on-write snapshot of its own
 * database.
 */

import { type Authorization, type Reauthorizer, reauthorize, reauthorized } from '../../api/access/index.ts'
import type { Backup, BackupOptions } from '../../api/index.ts'
import {
  assert,
  type Counters,
  checkNamespace,
  DEFAULT_NAMESPACE,
  DebrosError,
  NEWEST_LEVEL,
  paced,
} from '../../base/index.ts'
import { type Consensus, callAborted, limitsOf, type Router, untilResumed } from '../../cluster/index.ts'
import { type SqlMachine, type SqlScratch, withJournalMode } from '../../sql/index.ts'
import type { Scratches } from '../imports/scratches.ts'
import { checkKnown, type LeftOutComponents, leftOutOf } from './namespace-contents.ts'

/** The maximum number of concurrent backups per node. Pages written while a backup is open take twice the memory. */
const BACKUPS_MAX = 8
/** A backup that nobody has read from for this long is abandoned. */
export const BACKUP_IDLE_MS = 300_000
/** Throttles backups, to leave time for writes and the network. */
const BACKUP_PACE = { parts: 4, usingIsWork: false }

export interface BackupsComponents {
  readonly consensus: Consensus
  readonly identity: Reauthorizer
  readonly router: Router
  readonly sql: SqlMachine
  readonly kv: LeftOutComponents['kv']
  readonly scratches: Scratches
  readonly counters: Counters
}

export class Backups {
  readonly #components: BackupsComponents
  readonly #servedBy: () => string
  #open = 0

  constructor(components: BackupsComponents, { servedBy }: { servedBy: () => string }) {
    this.#components = components
    this.#servedBy = servedBy
    components.counters.declare('store', ['num_backups'])
  }

  /** See {@link DatabaseService.backup}. */
  async take(options: BackupOptions, authorization: Authorization): Promise<Backup> {
    const { identity } = this.#components
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const { format = 'binary', vacuum = false } = options
    if (vacuum && format !== 'binary') {
      throw new DebrosError(
        'BACKUP_INVALID',
        'invalid backup format: vacuum goes with the binary format only',
      )
    }
    if (options.local === true) await untilResumed(this.#components.consensus, limitsOf(options))
    else await this.#catchUp(options)
    await reauthorize(identity, authorization)
    if (options.mustExist === true) await checkKnown(this.#components, namespace)
    const chunks = await this.#openCounted(authorization, () => {
      if (format === 'sql')
        return this.#fromScratchCopy(namespace, options, async (copy) => copy.dump(options.tables))
      if (vacuum) return this.#fromScratchCopy(namespace, options, vacuumed)
      return this.#image(namespace, format)
    })
    this.#components.counters.add('store', 'num_backups')
    try {
      const leftOut = options.tables ? [] : await leftOutOf(this.#components, { namespace, showsNames: true })
      await reauthorize(identity, authorization)
      return { servedBy: this.#servedBy(), leftOut, chunks }
    } catch (error) {
      await chunks.return()
      throw error
    }
  }

  async #catchUp(options: BackupOptions): Promise<void> {
    const { consensus, router } = this.#components
    await router.attempt((remaining) => consensus.readIndex(remaining), limitsOf(options), 'read')
  }

  /**
   * Opens a backup, enforcing {@link BACKUPS_MAX}. A backup counts towards that limit from the start of this call until
   * it is released.
   */
  async #openCounted(authorization: Authorization, open: () => Promise<Opened>): Promise<LentChunks> {
    if (this.#open >= BACKUPS_MAX) {
      throw new DebrosError('BACKUP_BUSY', 'too many backups are being taken; try again later', {
        retryable: true,
      })
    }
    this.#open++
    const giveBack = (): void => {
      assert(this.#open > 0, 'a backup is released once')
      this.#open--
    }
    try {
      const { chunks, release } = await open()
      const expired = (): DebrosError =>
        new DebrosError('BACKUP_EXPIRED', 'the backup was not read for too long')
      const releaseBoth = (): void => {
        giveBack()
        release()
      }
      const source = chunks[Symbol.asyncIterator]()
      const checked: AsyncIterator<Uint8Array> = {
        next: () => reauthorized(this.#components.identity, authorization, source.next()),
        return: source.return?.bind(source),
      }
      return new LentChunks(
        { [Symbol.asyncIterator]: () => checked },
        { release: releaseBoth, idleMs: BACKUP_IDLE_MS, expired },
      )
    } catch (error) {
      giveBack()
      throw error
    }
  }

  async #image(namespace: string, format: 'binary' | 'delete'): Promise<Opened> {
    const snapshot = await this.#components.sql.snapshotDatabase(namespace)
    const mode = format === 'binary' ? 'wal' : 'delete'
    return {
      chunks: withJournalMode(paced(snapshot.chunks(), BACKUP_PACE), mode),
      release: () => snapshot.release(),
    }
  }

  /** Runs `work` on a scratch copy, which keeps its thread until the result has been read to the end. */
  async #fromScratchCopy(
    namespace: string,
    options: BackupOptions,
    work: (copy: SqlScratch) => Promise<AsyncIterable<Uint8Array>>,
  ): Promise<Opened> {
    const { sql, scratches } = this.#components
    const { signal } = options
    // The copy is not replicated, so its VACUUM can keep rowids even before an upgrade is final.
    const { copy, end } = await scratches.lend(limitsOf(options), options.vacuum ? NEWEST_LEVEL : undefined)
    try {
      const snapshot = await sql.snapshotDatabase(namespace)
      try {
        await copy.write(snapshot.chunks())
      } finally {
        snapshot.release()
      }
      return { chunks: await work(copy), release: () => void end() }
    } catch (error) {
      await end()
      if (signal?.aborted === true) throw callAborted('not-applied', signal.reason)
      throw error
    }
  }
}

async function vacuumed(copy: SqlScratch): Promise<AsyncIterable<Uint8Array>> {
  await copy.vacuum()
  return copy.file()
}

interface Opened {
  readonly chunks: AsyncIterable<Uint8Array>
  readonly release: () => void
}

interface LentChunksInit {
  /** Releases the source. Called once. */
  readonly release: () => void
  readonly idleMs: number
  /** Creates the error for reads after the idle timeout. */
  readonly expired: () => Error
}

/**
 * Iterates over the chunks of a source, and releases the source at its end, on a read error, when the reader stops, or
 * after an idle timeout.
 */
export class LentChunks implements AsyncIterableIterator<Uint8Array> {
  readonly #source: AsyncIterator<Uint8Array>
  readonly #init: LentChunksInit
  #idle: NodeJS.Timeout | undefined
  #isOver = false
  #isExpired = false

  constructor(source: AsyncIterable<Uint8Array>, init: LentChunksInit) {
    this.#source = source[Symbol.asyncIterator]()
    this.#init = init
    this.#watch()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#isExpired) throw this.#init.expired()
    if (this.#isOver) return { done: true, value: undefined }
    clearTimeout(this.#idle)
    try {
      const result = await this.#source.next()
      if (result.done === true) this.#end()
      else this.#watch()
      return result
    } catch (error) {
      this.#end()
      throw error
    }
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    if (!this.#isOver) {
      this.#end()
      await this.#source.return?.()
    }
    return { done: true, value: undefined }
  }

  #watch(): void {
    if (this.#isOver) return // released while the last chunk was in flight
    this.#idle = setTimeout(() => {
      this.#isExpired = true
      this.#end()
    }, this.#init.idleMs)
    this.#idle.unref()
  }

  #end(): void {
    if (this.#isOver) return
    this.#isOver = true
    clearTimeout(this.#idle)
    this.#init.release()
  }
}
