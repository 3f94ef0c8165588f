import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import { gatherWrites, NO_LOGS, takeShortcuts } from '../../rpc/index.ts'
import type { Relay, RelayEnd } from '../../threads/index.ts'
import type { SecuredPeer } from './messages.ts'

/** In the main thread: the plain bytes of a connection whose socket and encryption are in a front thread. */
export class RelayedConnection extends AbstractMultiaddrConnection {
  readonly #end: RelayEnd

  constructor(relay: Relay, { id, remoteAddress }: SecuredPeer) {
    super({
      remoteAddr: multiaddr(remoteAddress),
      direction: 'inbound',
      log: NO_LOGS.forComponent('relayed'),
    })
    this.#end = relay.open(id, {
      onData: (bytes) => this.onData(bytes),
      onDrain: () => this.safeDispatchEvent('drain'),
      onClosed: (error) => this.onTransportClosed(error),
    })
    takeShortcuts(this)
    gatherWrites(this, this)
  }

  sendData(data: Uint8ArrayList): SendResult {
    let canSendMore = true
    for (const piece of data) canSendMore = this.#end.write(piece)
    return { sentBytes: data.byteLength, canSendMore }
  }

  async sendClose(): Promise<void> {
    this.#end.close()
  }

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
