/**
 * Multiplexes many connections or streams between two threads. Sockets cannot be sent to another thread, so an I/O
 * worker owns them and handles encryption, and the main thread gets the plaintext.
 *
 * All writes in one turn of the event loop are batched into one packet, which wakes the other thread once. Each
 * connection has a flow control window per direction, so a slow reader applies backpressure only to its own writer.
 */

/** The flow control window: a writer should wait when this many bytes are unacknowledged. */
const WINDOW_BYTES = 128 * 1024
/** Consumed bytes are acknowledged in steps of this size. */
const CREDIT_BYTES = WINDOW_BYTES / 4
const PACKET_BYTES = 128 * 1024
/** A frame header holds the kind (1 byte), the connection id (4), and the payload length or flow control credit (4). */
const HEADER_BYTES = 9
const KIND = { data: 0, credit: 1, close: 2, end: 3 } as const
const NOTHING = new Uint8Array(0)

export interface RelayListener {
  /** Receives data. After a pause, data keeps arriving until the writer has used up its flow control window. */
  readonly onData: (bytes: Uint8Array) => void
  /** Called when backpressure ends and writing may resume. */
  readonly onDrain: () => void
  /** The other end has half-closed: it has stopped writing, but still reads. */
  readonly onEnd?: () => void
  /**
   * Called when the other end has closed, after all its data has been delivered. The error's `code` is preserved. Not
   * called after a local `close`.
   */
  readonly onClosed: (error: Error | undefined) => void
}

/** One thread's end of a connection. */
export interface RelayEnd {
  /**
   * Sends a copy of the bytes. Returns false if the writer should wait for `onDrain`. Does nothing once the connection
   * is closed.
   */
  write(bytes: Uint8Array): boolean
  pause(): void
  resume(): void
  /** Half-closes the connection: this end stops writing, but still reads. */
  end(): void
  /** Closes both directions. Data already written is still delivered. */
  close(error?: Error): void
}

interface Flow {
  readonly listener: RelayListener
  unconfirmedBytes: number
  owedBytes: number
  isPaused: boolean
}

export class Relay {
  readonly #post: (packet: Uint8Array<ArrayBuffer>) => void
  readonly #flows = new Map<number, Flow>()
  /** The buffer for the outgoing packet, allocated once there is a connection. */
  #packet: Buffer | undefined
  #length = 0

  /** `post` sends a packet to the other thread, which must pass it to `receive`. It may transfer the packet's buffer. */
  constructor(post: (packet: Uint8Array<ArrayBuffer>) => void) {
    this.#post = post
  }

  /**
   * Opens this thread's end of the connection with the 32-bit `id`. The other thread must open the same id before it
   * receives the next packet.
   */
  open(id: number, listener: RelayListener): RelayEnd {
    const flow: Flow = { listener, unconfirmedBytes: 0, owedBytes: 0, isPaused: false }
    this.#flows.set(id, flow)
    return {
      write: (bytes) => !this.#flows.has(id) || this.#write(id, flow, bytes),
      pause: () => {
        flow.isPaused = true
      },
      resume: () => {
        flow.isPaused = false
        this.#confirm(id, flow)
      },
      end: () => {
        if (this.#flows.has(id)) this.#add(KIND.end, id, 0, NOTHING)
      },
      close: (error) => {
        if (!this.#flows.delete(id)) return
        const code = error === undefined ? NOTHING : Buffer.from(codeOf(error))
        this.#add(KIND.close, id, code.length, code)
      },
    }
  }

  receive(packet: Uint8Array): void {
    const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength)
    for (let at = 0; at < packet.length; ) {
      const kind = view.getUint8(at)
      const id = view.getUint32(at + 1)
      const count = view.getUint32(at + 5)
      const from = at + HEADER_BYTES
      at = kind === KIND.credit ? from : from + count
      const flow = this.#flows.get(id)
      if (flow === undefined) continue // this end has already closed
      if (kind === KIND.credit) credit(flow, count)
      else if (kind === KIND.end) flow.listener.onEnd?.()
      else if (kind === KIND.close) this.#closed(id, flow, packet.subarray(from, at))
      // Copy small payloads, so that they do not keep the whole packet in memory.
      else
        this.#deliver(
          id,
          flow,
          2 * count > packet.length ? packet.subarray(from, at) : packet.slice(from, at),
        )
    }
  }

  /** Sends buffered writes now, instead of at the end of this event loop turn. */
  flush(): void {
    if (this.#packet === undefined || this.#length === 0) return
    const packet = new Uint8Array(this.#packet.subarray(0, this.#length))
    this.#length = 0
    this.#post(packet)
  }

  /** Closes all relayed connections. Call this when the other thread has exited. */
  close(): void {
    const flows = [...this.#flows.values()]
    this.#flows.clear()
    for (const { listener } of flows) listener.onClosed(lost('ABORTED'))
  }

  #write(id: number, flow: Flow, bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length; at += PACKET_BYTES - HEADER_BYTES) {
      const piece = bytes.subarray(at, at + PACKET_BYTES - HEADER_BYTES)
      this.#add(KIND.data, id, piece.length, piece)
    }
    flow.unconfirmedBytes += bytes.length
    return flow.unconfirmedBytes < WINDOW_BYTES
  }

  #deliver(id: number, flow: Flow, bytes: Uint8Array): void {
    flow.owedBytes += bytes.length
    flow.listener.onData(bytes)
    this.#confirm(id, flow)
  }

  #confirm(id: number, flow: Flow): void {
    if (flow.isPaused || flow.owedBytes < CREDIT_BYTES) return
    this.#add(KIND.credit, id, flow.owedBytes, NOTHING)
    flow.owedBytes = 0
  }

  #closed(id: number, { listener }: Flow, code: Uint8Array): void {
    this.#flows.delete(id)
    listener.onClosed(code.length === 0 ? undefined : lost(Buffer.from(code).toString()))
  }

  #add(kind: number, id: number, count: number, bytes: Uint8Array): void {
    this.#packet ??= Buffer.alloc(PACKET_BYTES)
    if (this.#length + HEADER_BYTES + bytes.length > PACKET_BYTES) this.flush()
    if (this.#length === 0) setImmediate(() => this.flush())
    const at = this.#length
    this.#packet[at] = kind
    this.#packet.writeUInt32BE(id, at + 1)
    this.#packet.writeUInt32BE(count, at + 5)
    this.#packet.set(bytes, at + HEADER_BYTES)
    this.#length += HEADER_BYTES + bytes.length
  }
}

function credit(flow: Flow, bytes: number): void {
  const wasFull = flow.unconfirmedBytes >= WINDOW_BYTES
  flow.unconfirmedBytes -= bytes
  if (wasFull && flow.unconfirmedBytes < WINDOW_BYTES) flow.listener.onDrain()
}

function codeOf(error: Error): string {
  return ('code' in error && typeof error.code === 'string' && error.code) || 'ABORTED'
}

function lost(code: string): Error {
  return Object.assign(new Error(`the connection was lost (${code})`), { code })
}
