/**
 * Finds an app's Node server by intercepting `listen()`, as Phusion Passenger does. Whatever TCP address the code names,
 * it gets a free loopback port, so that two versions can run side by side. The port is real because Next.js fetches it.
 */
import { once } from 'node:events'
import { Server as HttpServer } from 'node:http'
import { Server as HttpsServer } from 'node:https'
import { type AddressInfo, createServer, Server } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

const LOOPBACK = { host: '127.0.0.1', port: 0 }
/** A server that ignores PORT may be a side server, for metrics say, so the main one gets this long to appear. */
const SETTLE_MS = 500

export class AppServers {
  /** The value for the variable PORT. */
  readonly port: number
  /** Holds that port until the app asks for it. */
  readonly #reserved: Server
  readonly #first = Promise.withResolvers<void>()
  /** The servers that ignore PORT, with the ports that they named. */
  readonly #others = new Map<Server, number>()
  #onPort: Server | undefined

  static async intercept(): Promise<AppServers> {
    const reserved = createServer((socket) => socket.destroy()).unref()
    await once(reserved.listen(LOOPBACK), 'listening')
    return new AppServers(reserved)
  }

  private constructor(reserved: Server) {
    this.#reserved = reserved
    this.port = portOf(reserved)
    const { listen } = Server.prototype
    const addressFor = this.#addressFor.bind(this)
    Server.prototype.listen = function (this: Server, ...args: unknown[]) {
      const port = namedPort(args[0])
      if (port === undefined) return Reflect.apply(listen, this, args)
      return Reflect.apply(listen, this, [
        addressFor(this, port),
        ...args.filter((one) => typeof one === 'function'),
      ])
    }
  }

  #addressFor(server: Server, port: number): object {
    if (!(server instanceof HttpServer || server instanceof HttpsServer)) return LOOPBACK
    server.once('listening', () => this.#first.resolve())
    if (port === Number(process.env.PORT) && !this.#onPort?.listening) {
      const isFirst = this.#onPort === undefined
      this.#onPort = server
      return isFirst ? this.#reserved : { ...LOOPBACK, port: this.port }
    }
    // Fastify repeats its first server's port for each address of `localhost`.
    const isRepeated = [...this.#others.keys()].some((other) => other.listening && portOf(other) === port)
    if (!isRepeated) this.#others.set(server, port)
    server.once('close', () => this.#others.delete(server))
    return LOOPBACK
  }

  get usesPort(): boolean {
    return this.#onPort !== undefined
  }

  /** The server for visitors. Throws instead of guessing, which could publish an internal one. */
  get main(): Server {
    if (this.#onPort?.listening) return this.#onPort
    const [only, ...more] = this.#others.keys()
    if (this.usesPort || only === undefined) throw new Error('the server has stopped listening')
    if (more.length === 0) return only
    const ports = [...this.#others.values()].join(', ')
    throw new Error(`the code listens on several ports (${ports}); use process.env.PORT for the public one`)
  }

  async untilListening(): Promise<Server> {
    await this.#first.promise
    if (!this.#onPort?.listening) await sleep(SETTLE_MS)
    return this.main
  }

  /** Keeps open ports from delaying the end of a process that has nothing else to do. */
  unref(): void {
    for (const server of [this.#onPort, ...this.#others.keys()]) server?.unref()
  }
}

export function portOf(server: Server): number {
  return (server.address() as AddressInfo).port // always an AddressInfo for a TCP server
}

/** The TCP port in the first argument of `listen()`. Undefined for a path or a handle. */
function namedPort(first: unknown): number | undefined {
  if (first === undefined || first === null || typeof first === 'function') return 0
  const port = Number(typeof first === 'object' && 'port' in first ? (first.port ?? 0) : first)
  return Number.isInteger(port) ? port : undefined
}
