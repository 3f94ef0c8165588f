import { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Connections } from './connections.ts'
import type { RequestHeads } from './request-heads.ts'
import { asksForWebSocket } from './upgrade.ts'

/**
 * Returns the class for a server's requests, which tells each connection where its parser is. Node's parser constructs
 * a request at the end of its head, and then pushes its body and null. The `data` and `end` events would be too late,
 * because they wait for a reader.
 */
export function createRequestClass(connections: Connections): typeof IncomingMessage {
  return class Request extends IncomingMessage {
    /** `socket` is no substitute: `pipeline` and `for await` set it to null when they destroy a request. */
    readonly #socket: Socket
    readonly #heads: RequestHeads
    /** Not private, because the base class sets `upgrade` before private fields exist. */
    declare offersUpgrade: boolean | null

    constructor(socket: Socket) {
      super(socket)
      this.#socket = socket
      this.#heads = connections.of(socket).heads
      this.#heads.onHead(this, socket.bytesRead)
    }

    override push(chunk: unknown, encoding?: BufferEncoding): boolean {
      const socket = this.#socket
      if (chunk === null) this.#heads.onEnd(this, socket.bytesRead)
      else this.#heads.onBody(socket.bytesRead)
      // A client that was sent a rejection may retry, so the rest of its request must not reach the handler.
      return socket.writableEnded || super.push(chunk, encoding)
    }

    /** Makes Node ignore an offer of another protocol, such as h2c. Node 22.12 lacks `shouldUpgradeCallback`. */
    get upgrade(): boolean {
      return this.offersUpgrade === true && (this.method === 'CONNECT' || asksForWebSocket(this))
    }

    set upgrade(isOffered: boolean | null) {
      this.offersUpgrade = isOffered
    }
  }
}
