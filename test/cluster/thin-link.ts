/** A TCP proxy on loopback that limits the rate in both directions, and can drop each connection after some bytes. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

const TICK_MS = 20

export async function thinLink(address: string) {
  const sockets = new Set<Socket>()
  const pass = async (from: Socket, to: Socket, direction: 'up' | 'down'): Promise<void> => {
    sockets.add(from)
    from.on('error', () => {})
    let carried = 0
    try {
      for await (const chunk of from) {
        for (let at = 0; at < chunk.length; ) {
          const step = Math.min((link.bytesPerSecond * TICK_MS) / 1_000, link.dropsAfter[direction] - carried)
          if (step <= 0) return void link.drops++
          const bytes = chunk.subarray(at, at + step)
          await new Promise((resolve) => to.write(bytes, resolve))
          at += bytes.length
          carried += bytes.length
          link.carried[direction] += bytes.length
          if (link.bytesPerSecond < Infinity) await sleep((1_000 * bytes.length) / link.bytesPerSecond)
        }
      }
    } catch {
      // The other direction has ended the connection.
    } finally {
      sockets.delete(from)
      to.destroy()
    }
  }
  const server = createServer({ noDelay: true }, (client) => {
    const node = connect({ port: Number(address.split('/')[4]), host: '127.0.0.1', noDelay: true })
    void pass(client, node, 'up')
    void pass(node, client, 'down')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const link = {
    address: address.replace(/tcp\/\d+/, `tcp/${(server.address() as AddressInfo).port}`),
    bytesPerSecond: Infinity,
    /** Bytes per connection. */
    dropsAfter: { up: Infinity, down: Infinity },
    carried: { up: 0, down: 0 },
    drops: 0,
    close(): void {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
  return link
}
