/** The memory of a WebSocket's incoming messages, from their first bytes until they are handled. */
import type { WebSocket } from 'ws'
import type { Holder } from '../../../base/index.ts'
import { callerMemory, Usage } from '../../../base/system/index.ts'
import { SOCKET_MESSAGE_BYTES, SOCKET_UNACCEPTED_BYTES } from '../limits.ts'

/** This much of a message is received without asking for memory. */
const FREE_BYTES = 64 * 1024
const RETRY_MS = 100

export class IncomingMessages {
  readonly #socket: WebSocket
  readonly #memory: Usage
  #partialBytes = 0
  #unhandledBytes = 0
  #isCounted = false
  #retry: NodeJS.Timeout | undefined

  constructor(socket: WebSocket, holder: () => Holder | undefined) {
    this.#socket = socket
    const caller = {
      progress: () => (this.#unhandledBytes > 0 ? undefined : Math.floor(this.#partialBytes / FREE_BYTES)),
      giveWay: () => socket.terminate(),
    }
    // Like a partial upload, because the handler may wait for more memory while this is held.
    this.#memory = new Usage(callerMemory, () => ({ use: 'transactions', holder: holder(), caller }))
    const complete = (): void => {
      this.#partialBytes = 0
    }
    socket.on('message', complete).on('close', () => this.#regulate())
    // These are small, but would add up.
    for (const event of ['ping', 'pong']) socket.on(event, () => this.#isCounted || complete())
  }

  /** Call this for the connection's raw bytes, before the WebSocket gets them. */
  received(bytes: number): void {
    this.#partialBytes += bytes
    if (this.#partialBytes > FREE_BYTES) this.#regulate()
  }

  /** Call this with a message's size when it has arrived, and with its negative when it is handled. */
  unhandled(bytes: number): void {
    this.#unhandledBytes += bytes
    this.#regulate()
  }

  #regulate(): void {
    const socket = this.#socket
    const bytes = socket.readyState === socket.CLOSED ? 0 : this.#partialBytes + this.#unhandledBytes
    // The size of a message is known only at its end, and it is then copied.
    this.#isCounted =
      this.#memory.trySet(bytes > FREE_BYTES ? 2 * SOCKET_MESSAGE_BYTES : 0) && bytes > FREE_BYTES
    const lacksMemory = bytes > FREE_BYTES && !this.#isCounted
    clearTimeout(this.#retry)
    if (lacksMemory) this.#retry = setTimeout(() => this.#regulate(), RETRY_MS).unref()
    const isFull = this.#unhandledBytes > 0 && bytes > SOCKET_UNACCEPTED_BYTES
    if (lacksMemory || isFull) socket.pause()
    else if (socket.isPaused) socket.resume()
  }
}
