import type { Counters, Remote } from '../../../base/index.ts'
import type { Bridge } from './bridge.ts'
import type { WorkerServices } from './services.ts'

/** The part of a `CallServer`'s root object through which workers reach the node's services. */
export interface HasServices {
  /** Returns the bridge to the node's services. Throws while the node is not open. */
  readonly services: () => Bridge
}

/** In an I/O worker: opens the node's services on demand, because the worker may serve before the node is open. */
export class BridgedNode {
  readonly #root: Pick<Remote<HasServices>, 'open'>
  readonly #counters: Counters
  /** The node's services. Undefined until `open` has succeeded. */
  services: WorkerServices | undefined

  constructor(root: Pick<Remote<HasServices>, 'open'>, counters: Counters) {
    this.#root = root
    this.#counters = counters
  }

  /** Connects to the node's services. Resolves with undefined if the node was not open at the time of the call. */
  async open(): Promise<WorkerServices | undefined> {
    if (this.services !== undefined) return this.services
    const bridge = await this.#root.open('services', undefined).catch(() => undefined)
    if (bridge === undefined) return undefined
    // Imported lazily, because the SQL modules and codecs are slow to load, and a worker may never need them.
    const { servicesOf } = await import('./services.ts')
    const description = await bridge.call('describe', undefined)
    if (this.services === undefined) this.services = servicesOf(bridge, description, this.#counters)
    else bridge.close() // a concurrent call has already connected
    return this.services
  }

  close(): void {
    this.services?.lookups?.close()
  }
}
