/**
 * Limits the calls in flight to what a node accepts from one connection. Further calls wait in a FIFO queue, so an
 * application can start any number of calls concurrently.
 */
import { DebrosError, timerMs } from '../../base/index.ts'

/**
 * The most calls in flight. This is half of a node's per-connection limit, to leave room for long polls and
 * subscriptions.
 */
const CALLS_IN_FLIGHT_MAX = 512
const BYTES_IN_FLIGHT_MAX = 32 * 1024 * 1024

interface Waiting {
  readonly bytes: number
  readonly admit: () => void
}

export class CallWindow {
  #calls = 0
  #bytes = 0
  readonly #waiting = new Set<Waiting>()

  /**
   * Acquires a slot for a call. Returns a promise only if the call has to wait; it rejects with `RPC_BUSY` on timeout,
   * or with the signal's reason. Once the slot is acquired, call `leave` when the call ends.
   */
  enter(
    bytes: number,
    { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<void> | undefined {
    if (this.#waiting.size === 0 && this.#fits(bytes)) {
      this.#take(bytes)
      return undefined
    }
    return new Promise((resolve, reject) => {
      const end = (): void => {
        this.#waiting.delete(waiting)
        clearTimeout(timer)
        signal?.removeEventListener('abort', onAbort)
      }
      const giveUp = (reason: unknown): void => {
        end()
        reject(reason)
        // A smaller call that was queued behind this one may fit now.
        this.#admit()
      }
      const onAbort = (): void => giveUp(signal?.reason)
      const waiting: Waiting = {
        bytes,
        admit: () => {
          end()
          resolve()
        },
      }
      const timer = setTimeout(() => giveUp(busy()), timerMs(timeoutMs))
      signal?.addEventListener('abort', onAbort)
      this.#waiting.add(waiting)
    })
  }

  leave(bytes: number): void {
    this.#calls -= 1
    this.#bytes -= bytes
    this.#admit()
  }

  #admit(): void {
    for (const { bytes, admit } of this.#waiting) {
      if (!this.#fits(bytes)) return
      this.#take(bytes)
      admit()
    }
  }

  /** Whether there is room for another call. A call may exceed the byte limit if it is the only one in flight. */
  #fits(bytes: number): boolean {
    return (
      this.#calls < CALLS_IN_FLIGHT_MAX && (this.#calls === 0 || this.#bytes + bytes <= BYTES_IN_FLIGHT_MAX)
    )
  }

  #take(bytes: number): void {
    this.#calls += 1
    this.#bytes += bytes
  }
}

function busy(): DebrosError {
  const message =
    'the call timed out before it was sent, because this client had too many other calls in progress'
  return new DebrosError('RPC_BUSY', message, { retryable: true })
}
