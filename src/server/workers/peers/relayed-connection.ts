/** In the main thread: libp2p's view of a connection whose socket, encryption and multiplexer are in an I/O worker. */
import type { MessageStreamDirection, StreamMuxerFactory } from '@libp2p/interface'
import {
  AbstractMultiaddrConnection,
  AbstractStream,
  AbstractStreamMuxer,
  type SendResult,
} from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { Relay, RelayEnd } from '../../../base/system/index.ts'
import {
  HOST_DEFAULTS,
  keepingRequests,
  trustPage,
  YAMUX_OPTIONS,
  YAMUX_PROTOCOL,
} from '../../../p2p/index.ts'
import { NO_LOGS } from '../../../wire/rpc/index.ts'
import type { SecuredPeer } from './messages.ts'

const log = NO_LOGS.forComponent('relayed')

interface RelayedComponents {
  readonly relay: Relay
  /** Tells the I/O worker to open a stream on this connection. Returns its id. */
  readonly openStream: () => number
}

export class RelayedConnection extends AbstractMultiaddrConnection {
  readonly #end: RelayEnd
  readonly #muxer: RelayedMuxer
  readonly muxerFactory: StreamMuxerFactory = {
    protocol: YAMUX_PROTOCOL,
    createStreamMuxer: () => this.#muxer,
  }

  constructor(components: RelayedComponents, { id, remoteAddress, isUntrustedPage }: SecuredPeer) {
    super({ remoteAddr: multiaddr(remoteAddress), direction: 'inbound', log })
    if (!isUntrustedPage) trustPage(this)
    this.#end = components.relay.open(id, {
      onData: () => {},
      onDrain: () => {},
      onClosed: (error) => this.onTransportClosed(error),
    })
    this.#muxer = new RelayedMuxer(components, this)
    keepingRequests(this.#muxer)
  }

  /** Accepts a stream that the peer has opened. */
  acceptStream(id: number): void {
    this.#muxer.accept(id)
  }

  sendData(): SendResult {
    throw new Error('only the streams of this connection carry data')
  }

  async sendClose(): Promise<void> {
    this.#end.close()
  }

  sendReset(error: Error): void {
    this.#end.close(error)
  }

  sendPause(): void {}

  sendResume(): void {}
}

class RelayedMuxer extends AbstractStreamMuxer<RelayedStream> {
  readonly #components: RelayedComponents

  constructor(components: RelayedComponents, connection: RelayedConnection) {
    // Streams may arrive before libp2p has accepted the connection.
    super(connection, {
      protocol: YAMUX_PROTOCOL,
      name: 'relayed',
      maxEarlyStreams: HOST_DEFAULTS.muxerStreamsMax,
    })
    this.#components = components
  }

  accept(id: number): void {
    this.onRemoteStream(new RelayedStream(this.#components.relay, id, 'inbound'))
  }

  onCreateStream(): RelayedStream {
    const { relay, openStream } = this.#components
    return new RelayedStream(relay, openStream(), 'outbound')
  }

  onData(): void {}
}

class RelayedStream extends AbstractStream {
  readonly #end: RelayEnd

  constructor(relay: Relay, id: number, direction: MessageStreamDirection) {
    super({ ...YAMUX_OPTIONS.streamOptions, id: String(id), direction, log })
    this.#end = relay.open(id, {
      onData: (bytes) => this.onData(bytes),
      onDrain: () => this.safeDispatchEvent('drain'),
      onEnd: () => this.onRemoteCloseWrite(),
      onClosed: (error) => (error === undefined ? this.onTransportClosed() : this.onRemoteReset()),
    })
    this.addEventListener('close', () => this.#end.close())
  }

  sendData(data: Uint8ArrayList): SendResult {
    let canSendMore = true
    for (const piece of data) canSendMore = this.#end.write(piece)
    return { sentBytes: data.byteLength, canSendMore }
  }

  async sendCloseWrite(): Promise<void> {
    this.#end.end()
  }

  /** A no-op, because Yamux cannot signal a closed read side. */
  async sendCloseRead(): Promise<void> {}

  sendReset(error: Error): void {
    this.#end.close(error)
  }

  sendPause(): void {
    this.#end.pause()
  }

  sendResume(): void {
    this.#end.resume()
  }
}
