/**
 * Follows every raise of the feature level with a snapshot, and with a base snapshot for the archive. Restarts and later
 * restore points then replay no entry of the old level, and need no old build of SQLite. The snapshot comes last, so
 * a node that stops earlier replays the raise, and starts over.
 */
import { errorMessage, type Logger, SERVED_LEVEL_MIN } from '../../base/index.ts'
import { abortable, BackgroundJob, pause } from '../../base/system/index.ts'
import type { Consensus } from '../consensus.ts'
import { SNAPSHOT_TIMEOUT_MS } from '../defaults.ts'

/** The pause after a snapshot that could not yet include the raise. */
const BEHIND_MS = 250
const RETRY_MS = 60_000

interface ArchiveBases {
  renew(index: number): Promise<void>
  readonly newestBase: { readonly base: { readonly index: number } } | undefined
  readonly status: { readonly problem?: string | undefined }
}

interface RaiseSnapshotsComponents {
  readonly consensus: Pick<Consensus, 'status' | 'takeSnapshot'>
  readonly stateMachine: { readonly featureLevel: number; readonly raisedAt: number }
  readonly archive: ArchiveBases | undefined
  readonly logger: Logger
}

export class RaiseSnapshots extends BackgroundJob {
  readonly #components: RaiseSnapshotsComponents
  #changed = Promise.withResolvers<void>()

  constructor(components: RaiseSnapshotsComponents) {
    super()
    this.#components = components
  }

  /** Call this when the state machine has applied a level. */
  applied(): void {
    this.#changed.resolve()
  }

  protected async run(): Promise<void> {
    const { stateMachine } = this.#components
    for (let done = 0; !this.signal.aborted; ) {
      const { featureLevel, raisedAt } = stateMachine
      // A raise to a level that is not served is only a step, or is being replayed.
      if (raisedAt === done || featureLevel < SERVED_LEVEL_MIN) {
        this.#changed = Promise.withResolvers()
        await abortable(this.#changed.promise, this.signal).catch(() => {})
      } else if (await this.#cover(raisedAt)) done = raisedAt
    }
  }

  /** Returns false, after a pause, if it must be tried again. */
  async #cover(index: number): Promise<boolean> {
    const { consensus, archive, logger } = this.#components
    const { signal } = this
    if (archive !== undefined) {
      // The archive reports its own failures, and retries them. It takes no base snapshot before the node is ready.
      await abortable(archive.renew(index), signal).catch(() => {})
      if ((archive.newestBase?.base.index ?? 0) < index && archive.status.problem === undefined) {
        await pause(BEHIND_MS, signal)
        return false
      }
    }
    try {
      await consensus.takeSnapshot(undefined, { timeoutMs: SNAPSHOT_TIMEOUT_MS, signal })
      if ((consensus.status.snapshot?.index ?? 0) >= index) return true
      await pause(BEHIND_MS, signal)
    } catch (error) {
      if (!signal.aborted)
        logger.warn({ error: errorMessage(error) }, 'could not take a snapshot after an upgrade; retrying')
      await pause(RETRY_MS, signal)
    }
    return false
  }
}
