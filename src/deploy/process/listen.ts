/**
 * Finds an app's Node server by intercepting `listen()`, as Phusion Passenger does. Whatever TCP address the code names,
 * it gets a free loopback port, so that two versions can run side by side. The port is real because Next.js fetches it.
 */

import { once } from 'node:events'
import { Server as HttpServer } from 'node:http'
import { Server as HttpsServer } from 'node:https'
import { type AddressInfo, createServer, Server } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { unlessIdle } from './lifetime.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }
/**
 * A server that ignores PORT may be an internal one, for metrics say, so it is only published once the code is idle and
 * can start no other. The start fails after this long.
 */
const IDLE_MS_MAX = 20_000

export class AppServers {
  /** The value for the variable PORT. */
  readonly port: number
  /** Holds that port until the app asks for it. */
  readonly #reserved: Server
  /** Ports that are bound in advance, because code may call `address()` right after `listen()`. */
  readonly #spares: Server[]
  readonly #public = Promise.withResolvers<void>()
  readonly #first = Promise.withResolvers<void>()
  /** The servers that ignore PORT, with the ports that they named. */
  readonly #others = new Map<Server, number>()
  #onPort: Server | undefined
  /** The `port` of debros.json. */
  readonly #configured: number | undefined

  static async intercept(configured: number | undefined): Promise<AppServers> {
    return new AppServers(await reservePort(), [await reservePort(), await reservePort()], configured)
  }

  private constructor(reserved: Server, spares: Server[], configured: number | undefined) {
    this.#configured = configured
    this.#reserved = reserved
    this.#spares = spares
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
    server.unref().once('listening', () => this.#first.resolve())
    const isPublic = port === this.#configured || port === Number(process.env.PORT)
    if (isPublic && !this.#onPort?.listening) {
      const isFirst = this.#onPort === undefined
      this.#onPort = server.once('listening', () => this.#public.resolve())
      return isFirst ? this.#reserved : { ...LOOPBACK, port: this.port }
    }
    // Fastify repeats its first server's port for each address of `localhost`.
    const isRepeated = [...this.#others.keys()].some((other) => other.listening && portOf(other) === port)
    if (!isRepeated) this.#others.set(server, port)
    server.once('close', () => this.#others.delete(server))
    return this.#spares.pop() ?? LOOPBACK
  }

  get usesPort(): boolean {
    return this.#onPort !== undefined
  }

  /** The server for visitors. Throws instead of guessing, which could publish an internal one. */
  get main(): Server {
    if (this.#onPort?.listening) return this.#onPort
    const [only, ...more] = this.#others.keys()
    if (this.usesPort || only === undefined) throw new Error('the server has stopped listening')
    if (more.length === 0 && this.#configured === undefined) return only
    throw this.#unknownPort()
  }

  #unknownPort(): Error {
    const ports = [...this.#others.values()].join(', ')
    return new Error(
      `the public port is unknown: the code listens on ${ports}. Set "port" in debros.json, or listen on process.env.PORT`,
    )
  }

  /** Resolves with undefined if the code starts no server. */
  async untilListening(): Promise<Server | undefined> {
    await unlessIdle(Promise.race([this.#public.promise, this.#first.promise.then(() => this.#timeOut())]))
    if (!this.usesPort && this.#others.size === 0) return undefined
    const { main } = this
    // Code that has ignored PORT may still fetch itself there.
    this.#reserved
      .removeAllListeners('connection')
      .on('connection', (socket) => main.emit('connection', socket))
    return main
  }

  async #timeOut(): Promise<never> {
    await sleep(IDLE_MS_MAX, undefined, { ref: false })
    throw this.#unknownPort()
  }
}

async function reservePort(): Promise<Server> {
  const server = createServer((socket) => socket.destroy()).unref()
  await once(server.listen(LOOPBACK), 'listening')
  return server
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
