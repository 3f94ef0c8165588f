/**
 * Reduces the number of writes to a socket. libp2p makes one for every piece it is given: two for each Noise
 * record, a record for each yamux frame, and for each frame received, a frame that grants the sender new
 * credit. Each of them is a system call here, and a packet and a wakeup at the other end.
 *
 * So all data that a connection gets in one turn of the event loop is encrypted and written together. Small window
 * updates cause no write: they are piggybacked on the next data.
 *
 * This only overrides public methods of libp2p's streams. Remove it once `@libp2p/tcp` corks its sockets until the end
 * of a turn, and yamux piggybacks window updates.
 */
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { toError } from '../../../base/index.ts'
import { takeShortcuts } from './shortcuts.ts'

/** This much buffered data is flushed immediately, which bounds the buffer. */
const GATHERED_BYTES_MAX = 64 * 1024

/**
 * Far below a stream's smallest window (256 KiB), so no sender ever waits for credit that is held back here,
 * however long that is.
 */
const CREDIT_HELD_MAX = 32 * 1024

const YAMUX_HEADER_BYTES = 12
const YAMUX_WINDOW_UPDATE = 1

/** The same encrypter, but its connections collect their writes. */
export function gatheringWrites(encrypter: ConnectionEncrypter): ConnectionEncrypter {
  const gathering = (secure: ConnectionEncrypter['secureInbound']): ConnectionEncrypter['secureInbound'] => {
    const original = secure.bind(encrypter)
    return async (connection, options) => {
      takeShortcuts(connection)
      joinPieces(connection)
      const secured = await original(connection, options)
      takeShortcuts(secured.connection)
      gatherWrites(secured.connection, connection)
      return secured
    }
  }
  encrypter.secureInbound = gathering(encrypter.secureInbound)
  encrypter.secureOutbound = gathering(encrypter.secureOutbound)
  return encrypter
}

/** One write for each call of `send`, instead of one for each piece of its data. */
function joinPieces(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = (data) => send(data.subarray())
}

/** Makes `secured` collect its writes. `transport` is the connection below it. */
export function gatherWrites(secured: MessageStream, transport: Pick<MessageStream, 'status'>): void {
  const writes = new GatheredWrites(secured, transport)
  secured.send = (data) => writes.send(data)
}

class GatheredWrites {
  readonly #secured: MessageStream
  readonly #transport: Pick<MessageStream, 'status'>
  readonly #send: MessageStream['send']
  #gathered = new Uint8ArrayList()
  #creditHeld = 0
  #turn = false

  constructor(secured: MessageStream, transport: Pick<MessageStream, 'status'>) {
    this.#secured = secured
    this.#transport = transport
    this.#send = secured.send.bind(secured)
  }

  send(data: Uint8Array | Uint8ArrayList): boolean {
    if (!this.#open) return this.#sendIgnoringErrors(data)
    this.#gathered.append(data)
    if (this.#gathered.byteLength >= GATHERED_BYTES_MAX) return this.#flush()
    const credit = creditIn(data)
    this.#creditHeld += credit
    if (credit === 0 || this.#creditHeld >= CREDIT_HELD_MAX) this.#flushAfterTurn()
    return !this.#secured.writableNeedsDrain
  }

  /**
   * Writing to a closed connection throws. Yamux opens streams where nobody would catch that, and the process would
   * end. Users of the streams learn of the end from the streams themselves.
   */
  #sendIgnoringErrors(data: Uint8Array | Uint8ArrayList): boolean {
    try {
      return this.#send(data)
    } catch {
      return true
    }
  }

  get #open(): boolean {
    return this.#secured.status === 'open' && this.#transport.status === 'open'
  }

  #flush(): boolean {
    const gathered = this.#gathered
    this.#gathered = new Uint8ArrayList()
    this.#creditHeld = 0
    const isTaken = this.#secured.writeBufferLength === 0 && !this.#secured.writableNeedsDrain
    if (!isTaken || gathered.byteLength > scratch.length) return this.#send(gathered.subarray())
    try {
      return this.#send(joinInScratch(gathered))
    } finally {
      // The stream still refers to the buffer.
      if (this.#secured.writeBufferLength > 0) scratch = new Uint8Array(SCRATCH_BYTES)
    }
  }

  #flushAfterTurn(): void {
    if (this.#turn) return
    this.#turn = true
    queueMicrotask(() => {
      this.#turn = false
      this.#flushIfOpen()
    })
  }

  /** When the connection ends, the remaining data cannot be delivered. */
  #flushIfOpen(): void {
    if (this.#gathered.byteLength === 0 || !this.#open) return
    try {
      this.#flush()
    } catch (error) {
      this.#secured.abort(toError(error))
    }
  }
}

/**
 * The buffer in which pieces are joined. They are encrypted into other memory immediately, so it can be reused.
 * Otherwise large messages would soon fill the memory outside of the heap, which takes a major garbage collection to
 * empty.
 */
const SCRATCH_BYTES = 2 * GATHERED_BYTES_MAX
let scratch = new Uint8Array(SCRATCH_BYTES)

function joinInScratch(pieces: Uint8ArrayList): Uint8Array {
  let at = 0
  for (const piece of pieces) {
    if (piece.length === pieces.byteLength) return piece
    scratch.set(piece, at)
    at += piece.length
  }
  return scratch.subarray(0, at)
}

/** The credit that a yamux frame grants, if it does nothing else. 0 for all other frames. */
function creditIn(data: Uint8Array | Uint8ArrayList): number {
  if (!(data instanceof Uint8Array) || data.byteLength !== YAMUX_HEADER_BYTES) return 0
  const isUpdate = data[1] === YAMUX_WINDOW_UPDATE && data[2] === 0 && data[3] === 0
  return isUpdate ? new DataView(data.buffer, data.byteOffset).getUint32(8) : 0
}
