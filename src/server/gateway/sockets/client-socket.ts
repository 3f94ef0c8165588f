/**
 * `/v1/client`: the client library's protocol over a WebSocket. The gateway only relays bytes. The node authenticates
 * the client, and applies the same limits as to any other client.
 */
import type { ClientTunnel } from '../../../api/index.ts'
import type { OpenedSocket } from './connection.ts'

export const CLIENT_PATH = '/v1/client'

/** Relays between a WebSocket and a tunnel. The caller must close the tunnel when the socket closes. */
export function clientSocket(tunnel: ClientTunnel): OpenedSocket {
  return {
    async serve(connection) {
      connection.onMessage(async (data, isText) => {
        if (isText || data.length === 0) connection.terminate()
        else await tunnel.write(data)
      })
      for (;;) {
        const bytes = await tunnel.read().catch(() => undefined)
        if (bytes === undefined) break
        connection.send(bytes)
        await connection.hasRoom()
      }
      connection.close({ code: 1000, reason: 'the node has closed the connection' })
    },
    cancel: () => {},
  }
}
