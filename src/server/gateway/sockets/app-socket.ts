/** Serves the connections of a deployed app's process, see `base/system/app-link.ts`. */
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import type { OpenTunnel } from '../../../api/index.ts'
import { APP_CONNECTION } from '../../../base/system/index.ts'
import { HranaLink } from '../hrana/link.ts'
import type { GatewayContext } from '../route.ts'
import type { ServeAppSocket } from '../types.ts'

export function appSocketServer(gateway: GatewayContext, openTunnel: OpenTunnel): ServeAppSocket {
  const relay = async (socket: Socket): Promise<void> => {
    const tunnel = await openTunnel({ address: '127.0.0.1', gatewayNamespace: gateway.namespace })
    const fromNode = async function* (): AsyncGenerator<Uint8Array> {
      for (let bytes = await tunnel.read(); bytes !== undefined; bytes = await tunnel.read()) yield bytes
    }
    const toNode = async (): Promise<void> => {
      for await (const bytes of socket) await tunnel.write(bytes)
    }
    await Promise.race([pipeline(fromNode, socket), toNode()]).finally(() => tunnel.close())
  }
  return (socket, onUse) => {
    socket.on('error', () => {})
    socket.once('data', (chunk: Buffer) => {
      const kind = chunk.toString('latin1', 0, 1)
      socket.pause().unshift(chunk.subarray(1))
      if (kind === APP_CONNECTION.link) {
        new HranaLink(gateway, socket, onUse).run()
        socket.resume()
      } else if (kind === APP_CONNECTION.tunnel) {
        onUse(kind)
        void relay(socket)
          .catch(() => {}) // the client sees the connection end
          .then(() => socket.destroy())
      } else socket.destroy()
    })
  }
}
