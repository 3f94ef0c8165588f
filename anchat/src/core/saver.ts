/** Saves data that changes often: soon after a change, one save at a time, and again after a failure. */
import { pause } from './retry.ts'

/** Changes within this time are saved together. */
const GATHER_MS = 50

export interface SaverInit {
  readonly save: (timeoutMs: number) => Promise<void>
  /** The pause between two saves. */
  readonly pauseMs: number
  readonly timeoutMs: number
}

export class Saver {
  readonly #init: SaverInit
  readonly #closing = new AbortController()
  #isChanged = false
  #running: Promise<void> | undefined

  constructor(init: SaverInit) {
    this.#init = init
  }

  changed(): void {
    this.#isChanged = true
    if (!this.#closing.signal.aborted) this.#running ??= this.#run()
  }

  /** Saves a last time, and gives up after this time. */
  async stop(timeoutMs: number): Promise<void> {
    this.#closing.abort()
    // A save that is still running could otherwise finish later, and restore older data.
    await Promise.race([this.#running, pause(timeoutMs)])
    await this.#init.save(timeoutMs).catch(() => {})
  }

  async #run(): Promise<void> {
    const { save, pauseMs, timeoutMs } = this.#init
    const { signal } = this.#closing
    await pause(GATHER_MS, signal)
    while (this.#isChanged && !signal.aborted) {
      this.#isChanged = false
      await save(timeoutMs).catch(() => {
        this.#isChanged = true
      })
      await pause(pauseMs, signal)
    }
    this.#running = undefined
  }
}
