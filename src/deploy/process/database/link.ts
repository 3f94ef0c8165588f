/** The app's end of its link to the node. Nothing that was sent is ever sent again. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import {
  APP_CONNECTION,
  LINK_FRAME,
  LINK_LIMITS,
  type LinkFrame,
  linkFrameWriter,
  readLinkFrames,
} from '../../../base/system/index.ts'

interface Pending extends Omit<PromiseWithResolvers<LinkFrame>, 'promise'> {
  readonly chars: number
}

export class DatabaseLink {
  readonly #socket: Socket
  readonly #send: (...frame: LinkFrame) => void
  readonly #pending = new Map<string, Pending>()
  #pendingChars = 0
  #lastId = 0

  static async open(path: string, apiKey: string): Promise<DatabaseLink> {
    const socket = connect(path)
    await once(socket, 'connect')
    socket.write(`${APP_CONNECTION.link}${LINK_FRAME.key} ${apiKey}\n`)
    return new DatabaseLink(socket.unref())
  }

  private constructor(socket: Socket) {
    this.#socket = socket
    // One write for all requests that the app handles in a turn of its event loop.
    this.#send = linkFrameWriter(socket, setImmediate)
    readLinkFrames(socket, Infinity, (frames) => {
      for (const frame of frames) this.#settle(frame[1])?.resolve(frame)
    })
    socket.on('error', () => {})
    socket.once('close', () => {
      // As `fetch` fails if its connection is lost.
      const cause = new Error('the connection to the node was lost; the request may have been applied')
      for (const id of this.#pending.keys())
        this.#settle(id)?.reject(new TypeError('fetch failed', { cause }))
    })
  }

  /** Returns undefined, and sends nothing, if the request must go over HTTP. */
  call(kind: string, text: string): Promise<LinkFrame> | undefined {
    const { frameChars, pendingFrames, pendingChars } = LINK_LIMITS
    const chars = text.length
    if (!this.#socket.writable || chars > frameChars || text.includes('\n')) return undefined
    if (this.#pending.size >= pendingFrames || this.#pendingChars + chars > pendingChars) return undefined
    return new Promise((resolve, reject) => {
      const id = String(++this.#lastId)
      if (this.#pending.size === 0) this.#socket.ref()
      this.#pending.set(id, { resolve, reject, chars })
      this.#pendingChars += chars
      this.#send(kind, id, text)
    })
  }

  #settle(id: string): Pending | undefined {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    this.#pendingChars -= pending?.chars ?? 0
    if (this.#pending.size === 0) this.#socket.unref()
    return pending
  }
}

/** The `Response` of a frame of the kind `response`. */
export function responseIn([, , text]: LinkFrame): Response {
  const headers = { 'content-type': 'application/json' }
  return new Response(text.slice(3), { status: Number(text.slice(0, 3)), headers })
}
