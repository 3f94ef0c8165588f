/** Carries frames over a WebSocket. libp2p's base class for streams would add a tenth to the code that a page loads. */
import type { Uint8ArrayList } from 'uint8arraylist'
import type { FrameTransport } from '../../wire/rpc/index.ts'

const UNSENT_BYTES_MAX = 256 * 1024
/** How often to poll the send buffer, because WebSockets have no drain event. */
const DRAIN_POLL_MS = 10

export class SocketStream extends EventTarget implements FrameTransport {
  readonly #socket: WebSocket
  readonly remoteWriteStatus = 'writable' // a WebSocket cannot be half-closed
  readonly writeBufferLength = 0
  writableNeedsDrain = false

  constructor(socket: WebSocket) {
    super()
    this.#socket = socket
    socket.binaryType = 'arraybuffer'
    socket.onmessage = ({ data }) => this.#emit('message', { data: new Uint8Array(data) })
    socket.onclose = ({ reason }) =>
      this.#emit('close', { error: new Error(reason || 'the WebSocket was closed') })
  }

  get status(): 'open' | 'closed' {
    return this.#socket.readyState === this.#socket.OPEN ? 'open' : 'closed'
  }

  send(data: Uint8Array | Uint8ArrayList): boolean {
    this.#socket.send(data.subarray() as Uint8Array<ArrayBuffer>)
    return this.#hasRoom()
  }

  async close(): Promise<void> {
    this.#socket.close()
  }

  abort(): void {
    this.#socket.close()
  }

  #hasRoom(): boolean {
    this.writableNeedsDrain = this.#socket.bufferedAmount >= UNSENT_BYTES_MAX // never in workerd, which lacks it
    if (this.writableNeedsDrain && this.status === 'open')
      setTimeout(() => this.#hasRoom() && this.#emit('drain'), DRAIN_POLL_MS)
    return !this.writableNeedsDrain
  }

  #emit(type: string, fields?: object): void {
    this.dispatchEvent(Object.assign(new Event(type), fields))
  }
}
