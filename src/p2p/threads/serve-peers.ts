/**
 * In a front thread: accepts connections of clients, makes their Noise handshakes, and encrypts and decrypts. The main
 * thread gets the plain bytes, with the peer that the handshake has proven.
 */
import type { MessagePort } from 'node:worker_threads'
import { privateKeyFromProtobuf } from '@libp2p/crypto/keys'
import type {
  ConnectionEncrypter,
  Listener,
  MessageStream,
  MultiaddrConnection,
  StreamMuxerFactory,
  Upgrader,
} from '@libp2p/interface'
import { handle } from '@libp2p/multistream-select'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { type TCPCreateListenerOptions, tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { errorMessage, toError } from '../../base/index.ts'
import { encryption, NO_LOGS } from '../../rpc/index.ts'
import { Relay } from '../../threads/index.ts'
import { HOST_DEFAULTS, TCP_OPTIONS } from '../defaults.ts'
import type { PeerFrontData, PeerFrontMessage, PeerMainMessage } from './messages.ts'

/** The handshake only names it. The main thread runs it. */
const YAMUX = { protocol: '/yamux/1.0.0' } as StreamMuxerFactory

export function servePeers(port: MessagePort, data: PeerFrontData): void {
  const post = (message: PeerFrontMessage): void => port.postMessage(message)
  const relay = new Relay((packet) => port.postMessage(packet, [packet.buffer]))
  const { upgrader } = new Handshakes({ relay, post }, data)
  const transport = tcp(TCP_OPTIONS)({ logger: NO_LOGS })
  const listeners: Listener[] = []
  const listening = Promise.allSettled(
    data.addresses.map((address) => {
      const listener = transport.createListener({ upgrader, reusePort: true } as TCPCreateListenerOptions)
      listeners.push(listener)
      return listener
        .listen(multiaddr(address))
        .catch((error: unknown) => post({ kind: 'cannot-listen', error: errorMessage(error) }))
    }),
  )
  const stop = async (): Promise<void> => {
    await listening
    await Promise.allSettled(listeners.splice(0).map((listener) => listener.close()))
    post({ kind: 'stopped' })
  }
  port.on('message', (message: PeerMainMessage) => {
    if (message instanceof Uint8Array) relay.receive(message)
    else void stop()
  })
  port.on('close', () => void stop())
}

interface HandshakesComponents {
  readonly relay: Relay
  readonly post: (message: PeerFrontMessage) => void
}

class Handshakes {
  /** All that libp2p's listener and Noise use of one. */
  readonly upgrader = {
    getStreamMuxers: () => new Map([[YAMUX.protocol, YAMUX]]),
    upgradeInbound: (socket: MultiaddrConnection) => this.#accept(socket),
  } as Partial<Upgrader> as Upgrader
  readonly #components: HandshakesComponents
  readonly #encrypter: ConnectionEncrypter
  readonly #counts: Int32Array
  readonly #own: number
  #lastId = 0

  constructor(components: HandshakesComponents, data: PeerFrontData) {
    this.#components = components
    this.#counts = data.handshakes
    this.#own = data.thread - 1
    const privateKey = privateKeyFromProtobuf(data.privateKey)
    const peerId = peerIdFromPrivateKey(privateKey)
    this.#encrypter = encryption({ privateKey, peerId, logger: NO_LOGS, upgrader: this.upgrader })
  }

  /** If it rejects, the listener resets the connection. */
  async #accept(socket: MultiaddrConnection): Promise<void> {
    const remoteAddress = socket.remoteAddr.toString()
    // As in the main thread; see `unlimitedFrom`.
    const isLocal = /^\/ip4\/127\.|^\/ip6\/::1\//.test(remoteAddress)
    const count = this.#counts.reduce((sum, _, i) => sum + Atomics.load(this.#counts, i), 0)
    if (count >= HOST_DEFAULTS.inboundPendingConnectionsMax && !isLocal)
      throw new Error('too many handshakes are under way')
    Atomics.add(this.#counts, this.#own, 1)
    try {
      const signal = AbortSignal.timeout(HOST_DEFAULTS.handshakeTimeoutMs)
      await handle(socket, this.#encrypter.protocol, { signal })
      const { connection, remotePeer, streamMuxer } = await this.#encrypter.secureInbound(socket, { signal })
      if (socket.status !== 'open') throw new Error('the peer has left')
      const id = (this.#lastId + 1) >>> 0
      this.#lastId = id
      const peerId = remotePeer.toString()
      this.#components.post({ kind: 'secured', id, remoteAddress, peerId, muxer: streamMuxer?.protocol })
      relayStream(connection, this.#components.relay, id)
    } finally {
      Atomics.sub(this.#counts, this.#own, 1)
    }
  }
}

function relayStream(stream: MessageStream, relay: Relay, id: number): void {
  const end = relay.open(id, {
    onData: (bytes) => {
      if (!stream.send(bytes)) end.pause()
    },
    onDrain: () => pauseOrResume(stream, 'resume'),
    onClosed: (error) => {
      if (error !== undefined) stream.abort(error)
      else setImmediate(() => void finish(stream)) // after the writes of this turn
    },
  })
  stream.addEventListener('message', ({ data }) => {
    if (!end.write(data.subarray())) pauseOrResume(stream, 'pause')
  })
  stream.addEventListener('drain', () => end.resume())
  stream.addEventListener('close', ({ error }) => end.close(error))
}

/** libp2p throws if the stream, or the socket below it, is being closed. Then there is nothing more to read. */
function pauseOrResume(stream: MessageStream, method: 'pause' | 'resume'): void {
  try {
    stream[method]()
  } catch (error) {
    stream.abort(toError(error))
  }
}

async function finish(stream: MessageStream): Promise<void> {
  try {
    await stream.close({ signal: AbortSignal.timeout(HOST_DEFAULTS.socketInactivityMs) })
  } catch (error) {
    stream.abort(toError(error))
  }
}
