import { errorMessage, type Logger } from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { SqlMachine } from '../../sql/index.ts'

/** The pause between scrub steps. A step reads 256 KiB, so the scrub reads at most 8 MiB per second. */
const STEP_PAUSE_MS = 32
/** Delays the first pass, so that it does not compete with log replay for the disk. */
const FIRST_DELAY_MS = 10_000
/** The pause after a pass is at least this many times as long as the pass. */
const IDLE_FACTOR = 10

export interface ScrubVerdict {
  /** Whether a full scrub pass has completed since the node started. */
  readonly isScrubbed: boolean
  readonly isCorrupt: boolean
}

interface ScrubComponents {
  readonly sql: Pick<SqlMachine, 'scrub'>
  readonly archive: { scrub(signal: AbortSignal): Promise<void> } | undefined
  readonly logger: Logger
}

export class Scrub {
  readonly #components: ScrubComponents
  #isScrubbed = false
  #corrupt: readonly string[] = []

  constructor(components: ScrubComponents) {
    this.#components = components
  }

  /** Runs until the signal aborts. `intervalMs`: the shortest pause between two passes. */
  async run(intervalMs: number, signal: AbortSignal): Promise<void> {
    const { archive, logger } = this.#components
    for (let pauseMs = Math.min(intervalMs, FIRST_DELAY_MS); await pause(pauseMs, signal); ) {
      const beganMs = performance.now()
      while (!(await this.#step())) if (!(await pause(STEP_PAUSE_MS, signal))) return
      await archive
        ?.scrub(signal)
        .catch((error: unknown) =>
          logger.warn(
            { error: errorMessage(error) },
            'could not verify the archive; retrying in the next scrub',
          ),
        )
      logger.debug({}, 'scrub completed')
      pauseMs = Math.max(intervalMs, IDLE_FACTOR * (performance.now() - beganMs))
    }
  }

  async verdict(): Promise<ScrubVerdict> {
    if (this.#corrupt.length > 0) await this.#step() // the databases may have been replaced since the last pass
    return { isScrubbed: this.#isScrubbed, isCorrupt: this.#corrupt.length > 0 }
  }

  /** Runs one scrub step. Returns whether the pass has ended. */
  async #step(): Promise<boolean> {
    const { sql, logger } = this.#components
    try {
      const { isLast = true, rewritten = 0, corrupt = [] } = (await sql.scrub?.()) ?? {}
      if (rewritten > 0)
        logger.warn(
          { pages: rewritten },
          'repairing corrupt pages on disk from the page cache; check the disk',
        )
      const found = corrupt.filter((name) => !this.#corrupt.includes(name))
      if (found.length > 0)
        logger.error(
          { namespaces: found },
          'DATA CORRUPT: pages do not match their hashes; check the disk, and see docs/operating/recovery.md',
        )
      this.#corrupt = corrupt
      this.#isScrubbed ||= isLast
      return isLast
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'cannot scrub') // the engine reports its own failure
      return true
    }
  }
}
