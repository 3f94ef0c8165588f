/**
 * Records when API keys were last used. Each node batches its updates into one write every few minutes, and updates
 * each key at most once an hour, so no request triggers a write.
 */
import { errorMessage, type Logger } from '../../base/index.ts'
import { BackgroundJob, repeat } from '../../base/system/index.ts'
import { KEY_USE_PRECISION_MS, KEY_USES_WRITTEN_MS } from '../limits.ts'

interface KeyUsesComponents {
  /** Returns the key's stored last-use time, if any. */
  readonly stored: (id: string) => number | undefined
  readonly write: (uses: Readonly<Record<string, number>>, signal: AbortSignal) => Promise<void>
  readonly logger: Logger
}

export class KeyUses extends BackgroundJob {
  readonly #components: KeyUsesComponents
  #used = new Map<string, number>()

  constructor(components: KeyUsesComponents) {
    super()
    this.#components = components
  }

  note(id: string, nowMs: number): void {
    const storedMs = this.#components.stored(id) ?? 0
    if (nowMs - storedMs >= KEY_USE_PRECISION_MS) this.#used.set(id, nowMs)
  }

  protected run(): Promise<void> {
    return repeat(KEY_USES_WRITTEN_MS, this.signal, () => this.flush())
  }

  /** Writes the pending last-use times. Never rejects: failed updates are retried later. */
  async flush(): Promise<void> {
    if (this.#used.size === 0) return
    const used = this.#used
    this.#used = new Map()
    try {
      await this.#components.write(Object.fromEntries(used), this.signal)
    } catch (error) {
      this.#used = new Map([...used, ...this.#used])
      this.#components.logger.debug(
        { error: errorMessage(error) },
        'the last use of API keys is not recorded yet',
      )
    }
  }
}
