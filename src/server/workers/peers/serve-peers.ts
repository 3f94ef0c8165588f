/**
 * In an I/O worker: accepts client connections, and handles their Noise handshakes and encryption. The main thread gets
 * their streams, with the authenticated peer id.
 */
import type { MessagePort } from 'node:worker_threads'
import { privateKeyFromProtobuf } from '@libp2p/crypto/keys'
import type { ConnectionEncrypter, Listener, MultiaddrConnection, Upgrader } from '@libp2p/interface'
import { handle } from '@libp2p/multistream-select'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { type TCPCreateListenerOptions, tcp } from '@libp2p/tcp'
import type { WebSocketsComponents } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { CallClient, errorMessage, type Logger, silentLogger } from '../../../base/index.ts'
import { Outbox, Relay } from '../../../base/system/index.ts'
import {
  HandshakeQueue,
  HOST_DEFAULTS,
  isWebAddress,
  muxer,
  pageTransport,
  TCP_OPTIONS,
} from '../../../p2p/index.ts'
import { encryption } from '../../../wire/noise/index.ts'
import { NO_LOGS } from '../../../wire/rpc/index.ts'
import type { PeerMainMessage, PeerWorkerData, PeerWorkerMessage } from './messages.ts'
import { type WorkerProtocol, WorkerStreams } from './worker-streams.ts'

/**
 * The number of listeners that each worker opens per TCP address. The kernel spreads connections evenly over all
 * listeners, and the main thread has only one, so this steers most connections to workers. Closing the main thread's
 * listener is not an option, because the connections in its accept queue would be reset.
 */
const LISTENERS = 16

export interface PeerWorkerContext {
  /** Calls the methods of the host's `callable` on the main thread. */
  readonly calls: CallClient
  /** A logger that discards everything except errors. */
  readonly logger: Logger
}

export function servePeers(
  port: MessagePort,
  data: PeerWorkerData,
  createProtocol: (context: PeerWorkerContext) => WorkerProtocol,
): void {
  const outbox = new Outbox<PeerWorkerMessage>((messages, transfer) => port.postMessage(messages, transfer))
  const post = outbox.add
  const relay = new Relay((packet) => outbox.send({ kind: 'relay', packet }, packet.buffer))
  const calls = new CallClient(post)
  const logger: Logger = {
    ...silentLogger,
    error: (fields, message) => post({ kind: 'failed', fields, message }),
  }
  const streams = new WorkerStreams({ relay, post, protocol: createProtocol({ calls, logger }) })
  const { upgrader } = new Handshakes(streams, data)
  const listening = listen(upgrader, data, (error) =>
    post({ kind: 'cannot-listen', error: errorMessage(error) }),
  )
  const stop = async (): Promise<void> => {
    await Promise.allSettled((await listening).splice(0).map((listener) => listener.close()))
    post({ kind: 'stopped' })
  }
  port.on('message', (messages: readonly PeerMainMessage[]) => {
    for (const message of messages) {
      if (message.kind === 'relay') relay.receive(message.packet)
      else if (message.kind === 'answer') calls.receive(message.answer)
      else if (message.kind === 'stream') streams.open(message)
      else void stop()
    }
  })
  port.on('close', () => void stop())
}

/** Listens on the addresses, stopping at the first failure. Returns the listeners opened so far. */
async function listen(
  upgrader: Upgrader,
  { addresses, trustedOrigins }: PeerWorkerData,
  onFailed: (error: unknown) => void,
): Promise<Listener[]> {
  const listeners: Listener[] = []
  const components = { logger: NO_LOGS, events: new EventTarget() } as WebSocketsComponents // the transport only subscribes to these events
  try {
    for (const address of addresses.map((text) => multiaddr(text))) {
      const isWeb = isWebAddress(address)
      const transport = isWeb
        ? (await pageTransport(trustedOrigins))(components)
        : tcp(TCP_OPTIONS)(components)
      // Open only one WebSocket listener: limits apply per listener, so more would multiply them.
      for (let i = 0; i < (isWeb ? 1 : LISTENERS); i++) {
        const listener = transport.createListener({ upgrader, reusePort: true } as TCPCreateListenerOptions)
        await listener.listen(address)
        listeners.push(listener)
      }
    }
  } catch (error) {
    onFailed(error)
  }
  return listeners
}

class Handshakes {
  readonly #yamux = muxer()
  /** The subset of `Upgrader` that libp2p's listener and Noise use. */
  readonly upgrader = {
    getStreamMuxers: () => new Map([[this.#yamux.protocol, this.#yamux]]),
    upgradeInbound: (socket: MultiaddrConnection) => this.#queue.run(socket, () => this.#accept(socket)),
  } as Partial<Upgrader> as Upgrader
  readonly #streams: WorkerStreams
  readonly #encrypter: ConnectionEncrypter
  readonly #queue: HandshakeQueue

  constructor(streams: WorkerStreams, data: PeerWorkerData) {
    this.#streams = streams
    this.#queue = new HandshakeQueue(data.threads)
    const privateKey = privateKeyFromProtobuf(data.privateKey)
    const peerId = peerIdFromPrivateKey(privateKey)
    this.#encrypter = encryption({ privateKey, peerId, logger: NO_LOGS, upgrader: this.upgrader })
  }

  /** Performs the handshake on a new connection. If this rejects, the listener resets the connection. */
  async #accept(socket: MultiaddrConnection): Promise<void> {
    const signal = AbortSignal.timeout(HOST_DEFAULTS.handshakeTimeoutMs)
    await handle(socket, this.#encrypter.protocol, { signal })
    const { connection, remotePeer, streamMuxer } = await this.#encrypter.secureInbound(socket, { signal })
    // Negotiate the multiplexer separately if needed, because not every libp2p implementation does so in the Noise
    // handshake.
    if (streamMuxer === undefined) await handle(connection, this.#yamux.protocol, { signal })
    if (socket.status !== 'open') throw new Error('the peer has left')
    const peer = { source: socket, peerId: remotePeer.toString() }
    this.#streams.add(connection, this.#yamux.createStreamMuxer(connection), peer)
  }
}
