/** Limits the number of scratch databases, each of which has its own thread, and makes sure that the threads exit. */
import { type CallLimits, DebrosError, FairScheduler } from '../../base/index.ts'
import { createSqlScratch, type SqlMachine, type SqlScratch } from '../../sql/index.ts'

/**
 * The maximum number of concurrent scratch databases per node. Each has its own thread, and keeps all its pages in
 * memory.
 */
const SCRATCHES_MAX = 2
/** The maximum number of callers waiting for a scratch database. */
const SCRATCHES_WAITING_MAX = 16

interface LentScratch {
  readonly copy: SqlScratch
  /** Terminates the scratch database's thread, even if it is busy, and frees its slot. Idempotent. */
  readonly end: () => Promise<void>
}

export class Scratches {
  readonly #slots = new FairScheduler({
    capacity: SCRATCHES_MAX,
    shareCapacity: SCRATCHES_MAX,
    waitingMax: 4 * SCRATCHES_WAITING_MAX, // all waiters count as one caller, which may fill a quarter of the queue
    busy: () =>
      new DebrosError('SCRATCH_BUSY', 'too many backups and loads are in progress; try again later', {
        retryable: true,
      }),
  })
  readonly #sql: Pick<SqlMachine, 'featureLevel' | 'directory'>
  readonly #open = new Set<SqlScratch>()
  #isClosed = false

  constructor(sql: Pick<SqlMachine, 'featureLevel' | 'directory'>) {
    this.#sql = sql
  }

  /**
   * Waits for a free slot, then returns an empty scratch database, which is closed if the signal aborts. It has the SQLite
   * of `featureLevel`, by default the one in force.
   */
  async lend(limits: CallLimits, featureLevel?: number): Promise<LentScratch> {
    const giveBack = await this.#slots.take({ share: '', caller: '' }, limits)
    if (this.#isClosed) {
      giveBack(0)
      throw new DebrosError('NODE_STOPPED', 'the node is stopping', { retryable: true })
    }
    const copy = createSqlScratch({
      featureLevel: featureLevel ?? this.#sql.featureLevel,
      directory: this.#sql.directory,
    })
    this.#open.add(copy)
    const end = async (): Promise<void> => {
      limits.signal?.removeEventListener('abort', onAbort)
      const wasOpen = this.#open.delete(copy)
      await copy.end()
      if (wasOpen) giveBack(0)
    }
    const onAbort = (): void => void end()
    limits.signal?.addEventListener('abort', onAbort)
    return { copy, end }
  }

  /** Closes all scratch databases. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#open].map((copy) => copy.end()))
  }
}
