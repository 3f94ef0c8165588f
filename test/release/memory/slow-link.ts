/** A TCP proxy on loopback that makes any client a slow or stalled reader, or sender. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

interface Options {
  /** 0 stalls. */
  bytesPerSecond: number
  /** What each connection carries at full speed first, so that handshakes succeed. */
  freeBytes: number
  /** Slow down what the client sends, instead of what it receives. */
  isUpload: boolean
}

export async function openSlowLink(port: number, { bytesPerSecond, freeBytes, isUpload }: Options) {
  const sockets = new Set<Socket>()
  const released = Promise.withResolvers<void>()
  let [isReleased, hasSlowed] = [false, false]

  function carry(from: Socket, to: Socket, free: number) {
    let bytes = 0
    sockets.add(from)
    from.on('error', () => {}) // the client notices that its connection closes
    from.on('close', () => {
      sockets.delete(from)
      to.destroySoon()
    })
    from.on('data', async (chunk) => {
      bytes += chunk.length
      const waits: Promise<unknown>[] = []
      if (!to.write(chunk)) waits.push(new Promise((resolve) => to.once('drain', resolve)))
      if (bytes > free && !isReleased) {
        hasSlowed = true
        const ms = (1000 * chunk.length) / bytesPerSecond
        waits.push(bytesPerSecond > 0 ? new Promise((resolve) => setTimeout(resolve, ms)) : released.promise)
      }
      if (waits.length === 0) return
      from.pause()
      await Promise.all(waits)
      from.resume()
    })
  }

  const server = createServer({ noDelay: true }, (client) => {
    const node = connect({ port, host: '127.0.0.1', noDelay: true })
    carry(client, node, isUpload ? freeBytes : Number.POSITIVE_INFINITY)
    carry(node, client, isUpload ? Number.POSITIVE_INFINITY : freeBytes)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    /** Whether a connection has used up its free bytes. */
    hasSlowed: () => hasSlowed,
    /** Continues at full speed. */
    release() {
      isReleased = true
      released.resolve()
    },
    close() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
