import { IN_FLIGHT_BYTES } from './limits.ts'

/** Limits the bytes that all topics together write before the streams have drained. Batches are admitted in order. */
export class SendWindow {
  #bytes = 0
  readonly #waiting = new Set<{ readonly bytes: number; readonly admit: () => void }>()

  /** Resolves with the function that releases these bytes. */
  async acquire(bytes: number): Promise<() => void> {
    await new Promise<void>((admit) => {
      this.#waiting.add({ bytes, admit })
      this.#admit()
    })
    return () => {
      this.#bytes -= bytes
      this.#admit()
    }
  }

  #admit(): void {
    for (const batch of this.#waiting) {
      if (this.#bytes >= IN_FLIGHT_BYTES) return
      this.#waiting.delete(batch)
      this.#bytes += batch.bytes
      batch.admit()
    }
  }
}
