/**
 * A browser's libp2p peer, which dials nodes over WebSockets. It uses only libp2p's wire protocols: peer and connection
 * management would make up a third of the code that the browser loads.
 */
import { yamux } from '@chainsafe/libp2p-yamux'
import { generateKeyPair } from '@libp2p/crypto/keys'
import {
  type ConnectionEncrypter,
  InvalidMultiaddrError,
  type MultiaddrConnection,
  TypedEventEmitter,
  type Upgrader,
} from '@libp2p/interface'
import { select } from '@libp2p/multistream-select'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { webSockets } from '@libp2p/websockets'
import { toError } from '../../base/index.ts'
import { encryption } from '../../wire/noise/index.ts'
import { NO_LOGS } from '../../wire/rpc/index.ts'
import type { DialedConnection, DialingPeer } from './dialing.ts'

export async function createWebPeer(): Promise<DialingPeer> {
  const privateKey = await generateKeyPair('Ed25519')
  const peerId = peerIdFromPrivateKey(privateKey)
  const muxers = yamux({ enableKeepAlive: false })()
  const upgrader = {
    getStreamMuxers: () => new Map([[muxers.protocol, muxers]]),
  } as Partial<Upgrader> as Upgrader
  const encrypter = encryption({ privateKey, peerId, logger: NO_LOGS, upgrader })
  const transport = webSockets()({ logger: NO_LOGS, events: new TypedEventEmitter() })
  const open = new Set<DialedConnection>()
  return {
    async dial(place, signal) {
      if (transport.dialFilter([place]).length === 0) throw new InvalidMultiaddrError()
      const dialed = Promise.withResolvers<DialedConnection>()
      const upgradeOutbound = async (socket: MultiaddrConnection): Promise<void> => {
        const connection = await upgrade(socket, { encrypter, muxers, signal })
        open.add(connection)
        socket.addEventListener('close', () => open.delete(connection))
        dialed.resolve(connection)
      }
      await transport.dial(place, { signal, upgrader: { upgradeOutbound } as never }) // `dial` needs only this method
      return await dialed.promise
    },
    async stop() {
      for (const connection of open) await connection.close()
    },
  }
}

interface Protocols {
  readonly encrypter: ConnectionEncrypter
  readonly muxers: ReturnType<ReturnType<typeof yamux>>
  readonly signal: AbortSignal
}

async function upgrade(
  socket: MultiaddrConnection,
  { encrypter, muxers, signal }: Protocols,
): Promise<DialedConnection> {
  // Override the reset: libp2p would use a close code that browsers reject, so the socket would stay open.
  const { websocket } = socket as unknown as { websocket: WebSocket }
  Object.assign(socket, { sendReset: () => websocket.close() })
  try {
    await select(socket, encrypter.protocol, { signal })
    const { connection, remotePeer, streamMuxer } = await encrypter.secureOutbound(socket, { signal })
    if (streamMuxer === undefined) await select(connection, muxers.protocol, { signal })
    const muxer = muxers.createStreamMuxer(connection)
    // Reject incoming streams. Nodes open them to identify their peers, but a client serves no protocols.
    muxer.addEventListener('stream', ({ detail }) => detail.abort(new Error('this is a client')))
    return {
      remotePeer,
      async newStream(protocol, options) {
        const stream = await muxer.createStream(options)
        stream.protocol = await select(stream, protocol, options)
        return stream
      },
      async close() {
        await muxer.close()
        await socket.close()
      },
      abort: (error) => socket.abort(error),
    }
  } catch (error) {
    socket.abort(toError(error))
    throw error
  }
}
