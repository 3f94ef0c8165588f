/** WebSockets whose connections are in a front thread. That does the work of TCP and TLS, and relays the bytes. */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { Relay, RelayEnd } from '../../threads/index.ts'
import type { HttpUpgrade } from '../types.ts'
import type { UpgradeListener } from '../upgrade.ts'
import type { PassedUpgrade } from './messages.ts'

/** How long a caller may take to read the rest after the main thread has closed its connection. */
const FAREWELL_MS = 30_000
const NOTHING = Buffer.alloc(0)

/** In a front thread. `post` tells the main thread, which answers the request. */
export function passUpgrades(
  relay: Relay,
  post: (upgrade: PassedUpgrade) => void,
): (upgrade: HttpUpgrade) => void {
  let lastId = 0
  return ({ request: { method, url, headers }, socket: duplex, head, remoteAddress }) => {
    const socket = duplex as Socket // this thread has accepted it
    lastId = (lastId + 1) >>> 0
    post({ id: lastId, request: { method, url, headers }, remoteAddress })
    const end = relay.open(lastId, {
      onData: (bytes) => {
        if (!socket.write(bytes)) end.pause()
      },
      onDrain: () => socket.resume(),
      onClosed: (error) => (error === undefined ? finish() : socket.destroy()),
    })
    const finish = (): void =>
      void socket
        .setTimeout(FAREWELL_MS, () => socket.destroy())
        .resume()
        .end()
    end.write(head)
    socket.setTimeout(0).setNoDelay()
    socket.on('data', (bytes: Buffer) => {
      if (!end.write(bytes)) socket.pause()
    })
    socket.on('drain', () => end.resume())
    socket.on('end', () => {
      end.close()
      finish()
    })
    socket.on('error', (error) => end.close(error))
    socket.on('close', () => end.close())
  }
}

/** In the main thread: answers the request as if its connection were here. */
export function acceptUpgrade(relay: Relay, passed: PassedUpgrade, onUpgrade: UpgradeListener): void {
  onUpgrade(passed.request, new RelayedSocket(relay, passed), NOTHING)
}

class RelayedSocket extends Duplex {
  readonly remoteAddress: string
  readonly #end: RelayEnd
  /** Lets the next write begin. */
  #written: (() => void) | undefined

  constructor(relay: Relay, { id, remoteAddress }: PassedUpgrade) {
    super({ allowHalfOpen: false })
    this.remoteAddress = remoteAddress
    this.#end = relay.open(id, {
      onData: ({ buffer, byteOffset, byteLength }) => {
        if (!this.push(Buffer.from(buffer, byteOffset, byteLength))) this.#end.pause()
      },
      onDrain: () => this.#drained(),
      onClosed: (error) => {
        if (error === undefined) this.push(null)
        else this.destroy()
        this.#drained()
      },
    })
  }

  override _read(): void {
    this.#end.resume()
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    if (this.#end.write(chunk)) done()
    else this.#written = done
  }

  override _final(done: () => void): void {
    this.#end.close()
    this.push(null)
    this.resume() // it only closes once it was read to the end, which nobody does after a refusal
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#end.close(error ?? new Error('the connection was destroyed'))
    done(error)
  }

  #drained(): void {
    const written = this.#written
    this.#written = undefined
    written?.()
  }
}
