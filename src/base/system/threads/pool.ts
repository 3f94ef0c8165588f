/**
 * The pool of a node's I/O workers. A worker runs one server, called a part, for each port that it serves. Each part
 * has its own channel to the main thread. A worker starts when its first part opens, and exits when its last part
 * closes.
 */
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads'
import { assert } from '../../assert.ts'
import { Backoff } from '../../backoff.ts'
import { toError } from '../../errors.ts'

/** Startup data for a part: the server that an I/O worker runs for one port. Each kind of server adds its own fields. */
export interface PartData {
  /** The name of the server function that the worker should run; see {@link serveParts}. */
  readonly part: string
  /** The worker's number, starting at 1. */
  readonly thread: number
}

export interface WorkerListener {
  readonly onMessage: (message: unknown) => void
  /** Called once, when the worker's server has been closed or its thread has exited. */
  readonly onEnded: (failure: Error | undefined) => void
}

/** The main thread's end of the channel to one server in an I/O worker. */
export interface WorkerLink {
  post(message: unknown, transfer?: readonly ArrayBuffer[]): void
  /** Stops the server in the worker. Call this once it has no connections left. */
  close(): void
  /** Terminates the whole thread. Use it when the thread is unresponsive. */
  terminate(): void
}

export type OpenIoWorker = <Data extends PartData>(data: Data, listener: WorkerListener) => WorkerLink

interface Opening {
  readonly data: PartData
  readonly port: MessagePort
}

/** `spawn` starts a thread that calls {@link serveParts}. */
export function createIoWorkerPool(spawn: () => Worker): OpenIoWorker {
  const threads = new Map<number, PoolThread>()
  return (data, listener) => {
    let thread = threads.get(data.thread)
    if (thread === undefined || thread.isEnding) {
      thread = new PoolThread(spawn())
      threads.set(data.thread, thread)
    }
    return thread.open(data, listener)
  }
}

class PoolThread {
  readonly #worker: Worker
  readonly #parts = new Map<MessagePort, WorkerListener>()
  #failure: Error | undefined
  isEnding = false

  constructor(worker: Worker) {
    this.#worker = worker
    worker.on('error', (error) => {
      this.isEnding = true
      this.#failure = toError(error)
    })
    worker.on('exit', () => {
      this.isEnding = true
      for (const port of [...this.#parts.keys()]) this.#end(port)
    })
  }

  open(data: PartData, listener: WorkerListener): WorkerLink {
    const { port1: port, port2 } = new MessageChannel()
    this.#parts.set(port, listener)
    port.on('message', listener.onMessage)
    this.#worker.postMessage({ data, port: port2 } satisfies Opening, [port2])
    return {
      post: (message, transfer = []) => port.postMessage(message, transfer),
      close: () => {
        if (!this.#parts.has(port)) return
        if (this.#parts.size === 1) this.#terminate()
        else this.#end(port)
      },
      terminate: () => this.#terminate(),
    }
  }

  #terminate(): void {
    this.isEnding = true
    void this.#worker.terminate()
  }

  #end(port: MessagePort): void {
    const listener = this.#parts.get(port)
    this.#parts.delete(port)
    port.removeAllListeners('message').close()
    listener?.onEnded(this.#failure)
  }
}

/**
 * Runs in an I/O worker, and starts a server from `parts` whenever the main thread asks for one. Each server must stop
 * when its message port closes.
 */
export function serveParts(
  parent: MessagePort,
  parts: Readonly<Record<string, (port: MessagePort, data: never) => void>>,
): void {
  parent.on('message', ({ data, port }: Opening) => {
    const serve = parts[data.part]
    assert(serve !== undefined, `there is a part "${data.part}"`)
    serve(port, data as never) // the main thread sends the data type that this server expects
  })
}

const BACKOFF = { delayMs: 100, delayMaxMs: 30_000, jitter: false }
/** The backoff resets once a thread has run for this long. */
const LONG_LIFE_MS = 60_000

/** Replaces threads that have died, with exponential backoff if they keep dying. */
export class Replacements {
  readonly #timers = new Set<NodeJS.Timeout>()
  readonly #backoff = new Backoff(BACKOFF)

  /**
   * Schedules `replace` after a backoff, and returns the delay. `sinceMs` is the dead thread's start time on the
   * monotonic clock.
   */
  schedule(sinceMs: number, replace: () => void): number {
    if (performance.now() - sinceMs > LONG_LIFE_MS) this.#backoff.reset()
    const delayMs = this.#backoff.next()
    const timer = setTimeout(() => {
      this.#timers.delete(timer)
      replace()
    }, delayMs)
    this.#timers.add(timer)
    return delayMs
  }

  cancel(): void {
    for (const timer of this.#timers) clearTimeout(timer)
    this.#timers.clear()
  }
}
