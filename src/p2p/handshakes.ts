/**
 * Paces the handshakes of inbound connections. Each takes milliseconds of CPU time, so thousands of clients that
 * reconnect together would stall the event loop for longer than an election timeout.
 *
 * Source addresses are served round-robin, so that no address can starve the others. Each address's queue is LIFO:
 * under overload, older connections are about to time out, and their handshakes would be wasted. Queueing is cheaper
 * than a rejection, which the client would retry within a second.
 */
import { readFileSync } from 'node:fs'
import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { HOST_DEFAULTS } from './defaults.ts'

const { handshakeGapMs, handshakesMax, handshakesUnpaced, handshakeTimeoutMs, strangersMax } = HOST_DEFAULTS
/**
 * The read buffer limit of a connection whose handshake is queued. A well-behaved peer sends far less before it gets
 * our first response.
 */
const WAITING_BYTES_MAX = 4_096

/**
 * Returns the process's file descriptor limit, which Node.js raises to the hard limit. It can only be read on Linux;
 * elsewhere, this returns Infinity.
 */
export function openFilesMax(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? Infinity)
  } catch {
    return Infinity
  }
}

/**
 * Paces the transport's inbound handshakes. Each listener has a separate queue, so that cluster members do not wait
 * behind clients that connect to another port.
 */
export function pacingHandshakes(transport: Transport): Transport {
  const createListener = transport.createListener.bind(transport)
  transport.createListener = ({ upgrader, ...options }) => {
    const queue = new HandshakeQueue()
    const value: Upgrader['upgradeInbound'] = (socket, init) =>
      queue.run(socket, () => upgrader.upgradeInbound(socket, init))
    return createListener({ ...options, upgrader: Object.create(upgrader, { upgradeInbound: { value } }) })
  }
  return transport
}

export class HandshakeQueue {
  readonly #gapMs: number
  readonly #waitingMax: number
  /** For each address, the functions that start its handshakes, oldest first. */
  readonly #addresses = new Map<string, (() => void)[]>()
  #waiting = 0
  #running = 0
  #timer: NodeJS.Timeout | undefined

  /**
   * `threads` is the number of threads that accept connections on the port. The more threads there are, the longer each
   * waits between handshakes, because every new connection also creates work for the main thread.
   */
  constructor(threads = 1) {
    this.#gapMs = handshakeGapMs * Math.ceil(threads / 4)
    this.#waitingMax = Math.min(strangersMax, openFilesMax() / 4) / threads
  }

  /** Runs the handshake, after queueing it if necessary. If this rejects, the listener resets the connection. */
  async run(socket: MultiaddrConnection, handshake: () => Promise<void>): Promise<void> {
    if (this.#waiting > 0 || this.#running >= handshakesUnpaced) await this.#untilTurn(socket)
    this.#running++
    const done = handshake()
    const slot = Promise.withResolvers<void>()
    const timer = setTimeout(slot.resolve, HOST_DEFAULTS.handshakeSlotMs)
    await Promise.race([done, slot.promise]).finally(() => {
      clearTimeout(timer)
      this.#running--
    })
    await done
  }

  async #untilTurn(socket: MultiaddrConnection): Promise<void> {
    const address = socket.remoteAddr.getComponents()[0]?.value ?? ''
    const starts = this.#addresses.get(address) ?? []
    // The queue limit is lower for an address that already has many connections queued, so a single address cannot take
    // the last slots.
    if (this.#waiting + starts.length / 8 >= this.#waitingMax) throw new Error('too many handshakes wait')
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const leave = (): void => reject(new Error('the connection ended while its handshake waited'))
    const timer = setTimeout(leave, handshakeTimeoutMs)
    const { maxReadBufferLength } = socket
    socket.maxReadBufferLength = WAITING_BYTES_MAX
    socket.addEventListener('close', leave)
    this.#addresses.set(address, starts)
    starts.push(resolve)
    this.#waiting++
    this.#timer ??= setTimeout(() => this.#startNext(), this.#gapMs)
    try {
      await promise
    } finally {
      clearTimeout(timer)
      socket.removeEventListener('close', leave)
      socket.maxReadBufferLength = maxReadBufferLength
      this.#waiting--
      starts.splice(starts.indexOf(resolve), 1)
      if (starts.length === 0) this.#addresses.delete(address)
    }
  }

  /** Starts at most one handshake per turn of the event loop, so a busy thread starts fewer. */
  #startNext(): void {
    const [next] = this.#addresses
    this.#timer = next && setTimeout(() => this.#startNext(), this.#gapMs)
    if (next === undefined || this.#running >= handshakesMax) return
    const [address, starts] = next
    this.#addresses.delete(address)
    this.#addresses.set(address, starts)
    starts.at(-1)?.()
  }
}
