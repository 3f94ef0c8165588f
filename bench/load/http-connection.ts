/** A keep-alive connection with one request at a time, which costs far less CPU than `fetch`. */
import { connect, type Socket } from 'node:net'
import { AnswerReader } from './answer-reader.ts'

export class HttpConnection {
  readonly #address: string
  readonly #headers: string
  readonly #reader = new AnswerReader()
  readonly #buffer = Buffer.allocUnsafe(64 * 1024)
  #socket: Socket | undefined
  #pending: PromiseWithResolvers<Buffer> | undefined

  constructor(address: string, apiKey?: string) {
    this.#address = address
    const credential = apiKey === undefined ? '' : `Authorization: Bearer ${apiKey}\r\n`
    this.#headers = `Host: localhost\r\nContent-Type: application/json\r\n${credential}`
  }

  /** @param body In ASCII */
  post(path: string, body: string): Promise<Buffer> {
    return this.send(`POST ${path} HTTP/1.1\r\n${this.#headers}Content-Length: ${body.length}\r\n\r\n${body}`)
  }

  /** Resolves with a successful response, whose bytes are valid until the next request. */
  send(request: string | Buffer): Promise<Buffer> {
    this.#pending = Promise.withResolvers()
    this.#socket ??= this.#open()
    this.#socket.write(request, 'latin1')
    return this.#pending.promise
  }

  close(): void {
    this.#socket?.destroy()
    this.#socket = undefined
    this.#reader.reset()
  }

  #open(): Socket {
    const [host, port] = this.#address.split(':') as [string, string]
    const callback = (bytes: number): boolean => {
      this.#arrived(this.#buffer.subarray(0, bytes))
      return true
    }
    const lost = (error: Error): void => {
      this.close()
      this.#pending?.reject(error)
    }
    return connect({ host, port: Number(port), noDelay: true, onread: { buffer: this.#buffer, callback } })
      .on('error', lost)
      .on('end', () => lost(new Error('connection closed')))
  }

  #arrived(bytes: Buffer): void {
    const verdict = this.#reader.take(bytes)
    if (verdict === undefined) return
    if (verdict === '') this.#pending?.resolve(this.#reader.last)
    else this.#pending?.reject(new Error(verdict))
    if (this.#reader.wasLast) this.close()
  }
}
