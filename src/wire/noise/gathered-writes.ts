/**
 * Coalesces socket writes. libp2p writes every buffer separately: each yamux frame becomes a Noise record, each record
 * takes two writes, and each received frame triggers a window update frame. Every write costs a system call here, and a
 * packet and a wakeup at the other end.
 *
 * So all data that a connection gets in one turn of the event loop is encrypted and written together. Small window
 * updates cause no write: they are piggybacked on the next data.
 *
 * This only overrides public methods of libp2p's streams. Remove it once `@libp2p/tcp` corks its sockets until the end
 * of a turn, and yamux piggybacks window updates.
 */
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { toError } from '../../base/index.ts'
import { takeShortcuts } from '../rpc/index.ts'

/** This much buffered data is flushed immediately, which bounds the buffer. */
const GATHERED_BYTES_MAX = 64 * 1024

/**
 * The maximum flow-control credit to hold back for piggybacking. It is far below a stream's smallest window (256 KiB),
 * so no sender stalls, however long the credit is held.
 */
const CREDIT_HELD_MAX = 32 * 1024

const YAMUX_HEADER_BYTES = 12
const YAMUX_WINDOW_UPDATE = 1

/** Patches the encrypter so that its connections coalesce their writes. */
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

/** Makes each `send` a single write, instead of one write per buffer in its list. */
function joinPieces(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = (data) => send(data.subarray())
}

/** Makes `secured` coalesce its writes. `transport` is the underlying connection. */
function gatherWrites(secured: MessageStream, transport: Pick<MessageStream, 'status'>): void {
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
   * Sends data, swallowing the error from a closed connection. Yamux opens streams in places where nothing would catch
   * that error, so it would crash the process. The streams themselves still report the closure to their users.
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
      // If the stream has queued the data, it still references the scratch buffer, so allocate a new one.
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

  /** Flushes the buffered data, unless the connection has closed and can no longer deliver it. */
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
 * The size of the scratch buffer for coalescing writes. The buffer can be reused, because its contents are immediately
 * encrypted into other memory. Without reuse, large messages would pile up off-heap memory that only a major garbage
 * collection frees.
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

/** Returns the credit granted by a yamux frame that is purely a window update, or 0 for any other frame. */
function creditIn(data: Uint8Array | Uint8ArrayList): number {
  if (!(data instanceof Uint8Array) || data.byteLength !== YAMUX_HEADER_BYTES) return 0
  const isUpdate = data[1] === YAMUX_WINDOW_UPDATE && data[2] === 0 && data[3] === 0
  return isUpdate ? new DataView(data.buffer, data.byteOffset).getUint32(8) : 0
}
