/** The network between one device and the nodes: it can be off, silent or slow. */
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

/** `silent`: connections stay open, but nothing arrives, as behind a lost signal. */
export type Quality = 'good' | 'slow' | 'silent' | 'off'

const SLOW_MS = 200

export class PoorNetwork {
  /** In the order of the ports given. */
  readonly ports: readonly number[]
  /** Attempts to connect, and bytes. */
  readonly traffic = { dials: 0, up: 0, down: 0 }
  readonly #servers: readonly Server[]
  readonly #sockets = new Set<Socket>()
  #quality: Quality = 'good'

  private constructor(servers: readonly Server[], sockets: Set<Socket>) {
    this.#servers = servers
    this.#sockets = sockets
    this.ports = servers.map((server) => (server.address() as AddressInfo).port)
  }

  static async start(ports: readonly number[]): Promise<PoorNetwork> {
    const sockets = new Set<Socket>()
    let network: PoorNetwork
    const servers = ports.map((port) =>
      createServer((page) => {
        network.traffic.dials++
        if (network.quality === 'off') page.destroy()
        else network.#join(page, connect(port, '127.0.0.1'))
      }),
    )
    await Promise.all(servers.map((one) => new Promise<void>((done) => one.listen(0, '127.0.0.1', done))))
    network = new PoorNetwork(servers, sockets)
    return network
  }

  get quality(): Quality {
    return this.#quality
  }

  set quality(quality: Quality) {
    // What was lost in the silence does not come later.
    if (quality === 'off' || this.#quality === 'silent') for (const socket of this.#sockets) socket.destroy()
    this.#quality = quality
  }

  #join(page: Socket, node: Socket): void {
    const pass = async (from: Socket, to: Socket): Promise<void> => {
      for await (const bytes of from) {
        if (this.#quality === 'silent') continue
        if (this.#quality === 'slow') await sleep(SLOW_MS)
        this.traffic[from === page ? 'up' : 'down'] += bytes.length
        to.write(bytes)
      }
    }
    for (const [from, to] of [
      [page, node],
      [node, page],
    ] as const) {
      this.#sockets.add(from)
      from.on('error', () => {})
      from.on('close', () => {
        this.#sockets.delete(from)
        to.destroy()
      })
      pass(from, to).catch(() => to.destroy())
    }
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const socket of this.#sockets) socket.destroy()
  }
}
