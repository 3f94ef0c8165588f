/** A stream over a transport that libp2p knows nothing about, such as a gateway's WebSocket. It cannot be half-closed. */
import { AbstractStream, type SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { NO_LOGS } from './libp2p/no-logs.ts'

interface ByteTransport {
  /** Writes the bytes. Returns false to signal backpressure: the next write must wait for `onMuxerDrain`. */
  write(bytes: Uint8Array): boolean
  close(): void
}

/**
 * Adapts a transport to a libp2p stream. The transport's owner must call `onData`, `onMuxerDrain` and
 * `onTransportClosed`.
 */
export class ByteStream extends AbstractStream {
  readonly #transport: ByteTransport

  constructor(transport: ByteTransport) {
    super({ id: 'bytes', log: NO_LOGS.forComponent('bytes') })
    this.#transport = transport
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.#transport.write(data.subarray()) }
  }

  async sendCloseWrite(): Promise<void> {
    this.#transport.close()
  }

  sendReset(): void {
    this.#transport.close()
  }

  // These are no-ops, because `FrameStream` never stops reading.
  async sendCloseRead(): Promise<void> {}
  sendPause(): void {}
  sendResume(): void {}
}
