import { errorMessage, Waker } from '../../base/index.ts'
import { BackgroundJob, pause } from '../../base/system/index.ts'
import type { ChangeSenderComponents } from './change-sender.ts'

const RETRY_DELAY_MS = 1_000

export class ChangeSwitch extends BackgroundJob {
  readonly #components: Omit<ChangeSenderComponents, 'endpoint' | 'counters'>
  readonly #waker = new Waker()
  readonly failure = undefined

  constructor(components: Omit<ChangeSenderComponents, 'endpoint' | 'counters'>) {
    super()
    this.#components = components
  }

  roleChanged(): void {
    this.#waker.wake()
  }

  applied(): void {}

  async pause(): Promise<void> {}

  resume(): void {}

  protected async run(): Promise<void> {
    const { isLeader, logger } = this.#components
    const { signal } = this
    while (!signal.aborted) {
      const seen = this.#waker.count
      if (isLeader()) {
        try {
          await this.#switchOff(signal)
        } catch (error) {
          logger.debug({ error: errorMessage(error) }, 'disabling CDC failed; retrying')
          await pause(RETRY_DELAY_MS, signal)
          continue
        }
      }
      await this.#waker.woken(seen, signal)
    }
  }

  async #switchOff(signal: AbortSignal): Promise<void> {
    const { caughtUp, sql, propose, logger } = this.#components
    await caughtUp(signal)
    const { settings, waiting } = await sql.changes(Number.MAX_SAFE_INTEGER, { bytesMax: 0, messagesMax: 0 })
    if (settings === undefined) return
    await propose({ kind: 'changes-configure', settings: undefined }, signal)
    logger.info(
      { forgotten: waiting },
      'disabled CDC and discarded undelivered events, because the leader has no CDC configuration',
    )
  }
}
