/** Limits the number of scratch databases, each of which has its own thread, and makes sure that the threads exit. */
import { type CallLimits, DebrosError, FairScheduler } from '../../base/index.ts'
import { createSqlScratch, type SqlMachine, type SqlScratch } from '../../sql/index.ts'

/** The most database copies in use on one node at a time. Each has its own thread and all its pages in memory. */
const SCRATCHES_MAX = 2
/** The most callers waiting for such a copy. */
const SCRATCHES_WAITING_MAX = 16

interface LentScratch {
  readonly copy: SqlScratch
  /** Ends the thread, whatever it is doing, and makes room for the next caller. Idempotent. */
  readonly end: () => Promise<void>
}

export class Scratches {
  readonly #slots = new FairScheduler({
    capacity: SCRATCHES_MAX,
    shareCapacity: SCRATCHES_MAX,
    waitingMax: 4 * SCRATCHES_WAITING_MAX, // all are one caller, who gets a quarter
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

  /** Waits for its turn, then returns an empty scratch. The scratch ends when the signal aborts. */
  async lend(limits: CallLimits): Promise<LentScratch> {
    const giveBack = await this.#slots.take({ share: '', caller: '' }, limits)
    if (this.#isClosed) {
      giveBack(0)
      throw new DebrosError('NODE_STOPPED', 'the node is stopping', { retryable: true })
    }
    const copy = createSqlScratch({ featureLevel: this.#sql.featureLevel, directory: this.#sql.directory })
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

  /** Ends all scratches. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#open].map((copy) => copy.end()))
  }
}
