/**
 * Connects a gateway's client to a node. A gateway that runs inside a node passes the bytes in memory. A standalone
 * gateway relays them: it opens a connection for each client, and sends the client's address first. Relaying uses a
 * separate protocol, so that the node cannot mistake the client for the gateway.
 */

import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { isLoopback, withoutPrefix } from '../../api/access/index.ts'
import type { ClientTunnel, TunnelCaller } from '../../api/index.ts'
import { errorMessage, type Logger, PacedWarning, toError, Waker } from '../../base/index.ts'
import { environmentProxy } from '../../base/proxy/index.ts'
import { muxer, TCP_OPTIONS, tcpTransport } from '../../p2p/index.ts'
import { encryption } from '../../wire/noise/index.ts'
import { ByteStream, ChunkQueue, pauseReading, resumeReading, unreachable } from '../../wire/rpc/index.ts'

export const RELAY_PROTOCOL = '/debros/client-relay/1.0.0'
/** Timeout for opening a relay to one node. Clients wait five seconds, so there is time left to try a second node. */
const RELAY_OPEN_MS = 3_000
const HEADER = { maxDataLength: 512 }

/** Creates an in-memory tunnel, and passes the node's end of it to `serve`. */
export function localTunnel(serve: (stream: Stream) => void): ClientTunnel {
  const chunks = new ChunkQueue({ onTaken: () => stream.onMuxerDrain() })
  const stream = new ByteStream({
    write: (bytes) => {
      chunks.push(bytes)
      return false // backpressure: further responses wait in the session's bounded queue
    },
    close: () => chunks.end(),
  })
  serve(stream)
  return tunnelOf(stream, chunks, async (bytes) => stream.onData(bytes))
}

function remoteTunnel(stream: Stream): ClientTunnel {
  let unread = 0
  const chunks = new ChunkQueue({ onTaken: () => --unread === 0 && resumeReading(stream) })
  stream.addEventListener('message', ({ data }) => {
    chunks.push(data.subarray())
    if (++unread > 1) pauseReading(stream)
  })
  stream.addEventListener('end', () => chunks.end())
  const drained = new Waker()
  for (const event of ['idle', 'close'] as const) stream.addEventListener(event, () => drained.wake())
  return tunnelOf(stream, chunks, async (bytes) => {
    stream.send(bytes)
    if (stream.writeBufferLength > 0) await drained.next()
  })
}

function tunnelOf(stream: Stream, chunks: ChunkQueue, write: ClientTunnel['write']): ClientTunnel {
  const reader = chunks[Symbol.asyncIterator]()
  stream.addEventListener('close', () => chunks.end())
  return {
    write,
    read: async () => (await reader.next()).value,
    close: () => stream.abort(new Error('the client has left the gateway')),
  }
}

/**
 * Performs the node's side of the relay handshake. Returns the client's address, whether it is on the gateway's
 * machine, and the gateway's namespace, all as claimed by the gateway.
 */
export async function readRelayHeader(stream: Stream): Promise<TunnelCaller & { isLocal: boolean }> {
  const [frames, signal] = [lpStream(stream, HEADER), AbortSignal.timeout(RELAY_OPEN_MS)]
  const header = new TextDecoder().decode((await frames.read({ signal })).subarray())
  await frames.write(Uint8Array.of(1), { signal })
  frames.unwrap()
  const [gatewayNamespace = '', address = '', place] = header.split(' ')
  return { address, gatewayNamespace, isLocal: place === 'local' }
}

/**
 * Opens the tunnels of a standalone gateway. Nodes are chosen round-robin, so a client that reconnects reaches another
 * one.
 */
export async function createRelay(addresses: readonly string[], logger: Logger) {
  const failures = new PacedWarning(
    logger,
    'failed to relay a client connection to a node; trying the next node, if any',
  )
  const libp2p = await createLibp2p({
    transports: [tcpTransport(TCP_OPTIONS, environmentProxy())],
    connectionEncrypters: [encryption],
    streamMuxers: [muxer],
    connectionManager: { maxConnections: Number.POSITIVE_INFINITY },
    connectionMonitor: { enabled: false },
    // Expose the transport manager to dial directly, because `libp2p.dial` would give concurrent clients the same
    // connection.
    services: {
      direct: ({ transportManager }: { transportManager: Pick<Libp2p, 'dial'> }) => ({ transportManager }),
    },
  })
  const openAt = async (address: string, header: string, signal: AbortSignal): Promise<ClientTunnel> => {
    const connection = await libp2p.services.direct.transportManager.dial(multiaddr(address), { signal })
    try {
      const stream = await connection.newStream(RELAY_PROTOCOL, { signal })
      stream.addEventListener('close', () => void connection.close().catch(() => {}))
      const frames = lpStream(stream, HEADER)
      await frames.write(Buffer.from(header), { signal })
      await frames.read({ signal })
      return remoteTunnel(frames.unwrap())
    } catch (error) {
      connection.abort(toError(error))
      throw error
    }
  }
  let turn = 0
  return {
    async open(caller: TunnelCaller): Promise<ClientTunnel> {
      const place = isLoopback(caller.address) ? 'local' : 'remote'
      const header = `${caller.gatewayNamespace} ${withoutPrefix(caller.address)} ${place}`
      const first = turn++ % addresses.length
      for (const address of [...addresses.slice(first), ...addresses.slice(0, first)]) {
        // Use a timer that can be cancelled once the tunnel is open. The socket keeps listening to the abort signal
        // after connecting, so a timeout that fired later would close the tunnel.
        const late = new AbortController()
        const timer = setTimeout(
          () => late.abort(new Error('the node did not respond in time')),
          RELAY_OPEN_MS,
        )
        try {
          return await openAt(address, header, late.signal)
        } catch (error) {
          failures.note({ address, error: errorMessage(error) })
        } finally {
          clearTimeout(timer)
        }
      }
      throw unreachable('no node is responding')
    },
    stop: async () => await libp2p.stop(),
  }
}
