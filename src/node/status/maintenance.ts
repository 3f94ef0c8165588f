/**
 * Scheduled maintenance: the leader proposes VACUUM and ANALYZE, so that every replica runs them at the same log index.
 * Each node's timer starts with its process, so after a leader change, the new leader's timer applies.
 */
import type { DatabaseService } from '../../api/index.ts'
import { type Counters, errorMessage, type Logger } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'

export interface MaintenanceIntervals {
  /** Time between two VACUUMs, which free the space of deleted data. 0: never. @default 0 */
  readonly vacuumMs?: number
  /**
   * Time between two ANALYZEs, which update the statistics of SQLite's query planner. 0: never. @default 0
   */
  readonly optimizeMs?: number
}

interface MaintenanceComponents {
  readonly database: Pick<DatabaseService, 'execute'>
  readonly isLeader: () => boolean
  readonly namespaces: () => Promise<readonly string[]>
  /** Grows with every entry that changed a database. */
  readonly dbAppliedIndex: () => number
  readonly counters: Counters
  readonly logger: Logger
}

interface Task {
  readonly statement: string
  readonly intervalMs: number
  readonly counter: string
}

/**
 * How long to wait for a maintenance statement. Once it is in the log, it runs regardless, so waiting longer gains
 * nothing.
 */
const STATEMENT_TIMEOUT_MS = 60_000

export class Maintenance extends BackgroundJob {
  readonly #components: MaintenanceComponents
  readonly #tasks: readonly Task[]

  constructor(components: MaintenanceComponents, { vacuumMs = 0, optimizeMs = 0 }: MaintenanceIntervals) {
    super()
    this.#components = components
    this.#tasks = [
      { statement: 'VACUUM', intervalMs: vacuumMs, counter: 'num_auto_vacuums' },
      { statement: 'ANALYZE', intervalMs: optimizeMs, counter: 'num_auto_optimizes' },
    ]
    components.counters.declare(
      'store',
      this.#tasks.flatMap(({ counter }) => [counter, `${counter}_failed`]),
    )
  }

  protected async run(): Promise<void> {
    await Promise.all(
      this.#tasks.filter(({ intervalMs }) => intervalMs > 0).map((task) => this.#repeat(task)),
    )
  }

  async #repeat(task: Task): Promise<void> {
    const { signal } = this
    let doneAt: number | undefined
    await repeat(task.intervalMs, signal, async () => {
      const { isLeader, dbAppliedIndex } = this.#components
      // Skip on followers, and if nothing was written since the last run.
      if (!isLeader() || dbAppliedIndex() === doneAt) return
      if (await this.#run(task, signal)) doneAt = dbAppliedIndex()
    })
  }

  async #run({ statement, counter }: Task, signal: AbortSignal): Promise<boolean> {
    const { database, namespaces, counters, logger } = this.#components
    const startedAt = performance.now()
    try {
      for (const namespace of await namespaces()) {
        const options = { namespace, signal, timeoutMs: STATEMENT_TIMEOUT_MS }
        const { results } = await database.execute([statement], options)
        const failed = results.find((result) => result.kind === 'error')
        if (failed !== undefined) throw new Error(`${namespace}: ${failed.message}`)
      }
      counters.add('store', counter)
      logger.info({ ms: Math.round(performance.now() - startedAt) }, `automatic ${statement} done`)
      return true
    } catch (error) {
      if (signal.aborted) return false
      counters.add('store', `${counter}_failed`)
      logger.warn(
        { error: errorMessage(error) },
        `automatic ${statement} failed; retrying at the next interval`,
      )
      return false
    }
  }
}
