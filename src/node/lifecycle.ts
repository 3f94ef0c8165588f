/** Stops a node's parts in reverse order of their start. */

import type { NodeServices } from '../api/index.ts'
import { errorMessage, type Logger } from '../base/index.ts'

type Undo = () => Promise<void> | void

/** A stack of cleanup steps, and the errors of any that failed. */
export class Cleanup {
  readonly #logger: Logger
  readonly #steps: { readonly what: string; readonly undo: Undo }[] = []
  readonly #failures: unknown[] = []

  constructor({ logger }: { readonly logger: Logger }) {
    this.#logger = logger
  }

  /** `what` names the component in log messages. */
  add(what: string, undo: Undo): void {
    this.#steps.push({ what, undo })
  }

  /** Runs all cleanup steps in reverse order, continuing after a failure. Can be called again. */
  async run(): Promise<void> {
    for (let step = this.#steps.pop(); step !== undefined; step = this.#steps.pop()) {
      await this.attempt(step.what, step.undo)
    }
  }

  /** Runs one cleanup step now, and records its error if it fails. */
  async attempt(what: string, undo: Undo): Promise<void> {
    try {
      await undo()
    } catch (error) {
      this.#logger.error({ error: errorMessage(error) }, `failed to close the ${what}; continuing shutdown`)
      this.#failures.push(error)
    }
  }

  /** Errors of steps that failed. */
  get failures(): readonly unknown[] {
    return this.#failures
  }
}

/** Exposes a node to clients, as the HTTP API does. */
export interface Server {
  /** Starts to serve, possibly while the node is still opening; see {@link NodeAccess}. */
  start(): Promise<void>
  /** Base URL for clients, once started. */
  readonly url: string | undefined
  /** Accepts no new requests, and finishes those in progress. */
  stop(): Promise<void>
}

/** Gives access to the node. Undefined until its store is open. */
type NodeAccess = () => NodeServices | undefined

export type CreateServer = (node: NodeAccess) => Server

/** The servers of one node. */
export class Servers {
  readonly #cleanup: Cleanup
  readonly #started: Server[] = []
  #first: Server | undefined

  constructor({ cleanup }: { readonly cleanup: Cleanup }) {
    this.#cleanup = cleanup
  }

  /** Starts the servers in order. If one fails, rejects with its error; those already started run until `stop`. */
  async start(servers: readonly CreateServer[], node: NodeAccess): Promise<void> {
    for (const create of servers) {
      const server = create(node)
      await server.start()
      this.#started.push(server)
      this.#first ??= server
    }
  }

  /** The URL of the first server. Undefined while it is not running. */
  get url(): string | undefined {
    return this.#first?.url
  }

  /** The URL of the server that was started last. */
  get lastUrl(): string | undefined {
    return this.#started.at(-1)?.url
  }

  /** Stops the servers in reverse order, continuing after a failure. */
  async stop(): Promise<void> {
    for (const server of this.#started.splice(0).reverse()) {
      await this.#cleanup.attempt('server', () => server.stop())
    }
  }
}
