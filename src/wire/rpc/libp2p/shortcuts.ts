/**
 * Fast paths through libp2p's streams. Data passes through four layers on each side: socket, Noise, yamux, and the
 * stream itself. Each layer queues the data, dequeues it and dispatches an event, which for a small message costs far
 * more than encryption. If nothing is queued and there is a single listener, the fast path calls that listener
 * directly. All other cases, such as a paused or full stream, use libp2p's own path.
 *
 * Remove this once `AbstractMessageStream` of `@libp2p/utils` skips its buffers while they are empty, and yamux's
 * streams grant credit only after a part of the window has been used.
 */
import type { MessageStream } from '@libp2p/interface'
import type { AbstractMessageStream } from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'
import { toError } from '../../../base/index.ts'

const YAMUX_ESTABLISHED = 3
const CREDIT_HELD_MAX = 32 * 1024

type Data = Uint8Array | Uint8ArrayList
type Listener = (event: { readonly data: Data }) => void

type Public =
  | ('readStatus' | 'writeStatus' | 'remoteWriteStatus' | 'writableNeedsDrain' | 'maxMessageSize')
  | ('onData' | 'sendData' | 'send' | 'abort')

/** A libp2p stream, including its private members. */
interface Internals extends Pick<AbstractMessageStream, Public> {
  readonly readBuffer: Uint8ArrayList
  readonly writeBuffer: Uint8ArrayList
  sendingData: boolean
  /** The members from here to `sendWindowUpdate` exist only on yamux streams. */
  readonly state?: number
  readonly recvWindow?: number
  readonly recvWindowCapacity?: number
  readonly streamId?: number
  sendWindowCapacity?: number
  sendFrame?(header: object, data: Data): boolean
  sendWindowUpdate?(): void
  listenerCount(type: string): number
  addEventListener(type: string, listener: unknown, options?: unknown): void
  removeEventListener(type: string, listener: unknown, options?: unknown): void
}

/** Installs the fast paths on a stream. Does nothing if libp2p's internals change, which only costs speed. */
export function takeShortcuts(stream: Pick<MessageStream, 'send'>): void {
  const inside = stream as unknown as Internals
  if (!isKnown(inside)) return
  grantRarely(stream)
  receiveDirectly(inside)
  sendDirectly(inside)
}

function isKnown(stream: Internals): boolean {
  const { onData, sendData, send, abort, listenerCount } = stream
  const { readStatus, writeStatus, remoteWriteStatus, sendingData, writableNeedsDrain } = stream
  return (
    [onData, sendData, send, abort, listenerCount].every((method) => typeof method === 'function') &&
    [readStatus, writeStatus, remoteWriteStatus].every((status) => typeof status === 'string') &&
    [sendingData, writableNeedsDrain].every((flag) => typeof flag === 'boolean') &&
    [stream.readBuffer, stream.writeBuffer].every((buffer) => buffer instanceof Uint8ArrayList)
  )
}

/**
 * Batches window updates, which yamux would send for each piece of data. The withheld credit stays well below the
 * smallest window (64 KiB), so no sender stalls.
 */
export function grantRarely(ofYamux: Pick<MessageStream, 'send'>): void {
  const stream = ofYamux as unknown as Internals
  const grant = stream.sendWindowUpdate?.bind(stream)
  const numbers = [stream.state, stream.recvWindow, stream.recvWindowCapacity]
  if (grant === undefined || !numbers.every(Number.isSafeInteger)) return
  stream.sendWindowUpdate = () => {
    const { state, recvWindow = 0, recvWindowCapacity = 0 } = stream
    if (state !== YAMUX_ESTABLISHED || recvWindow - recvWindowCapacity >= CREDIT_HELD_MAX) grant()
  }
}

function receiveDirectly(stream: Internals): void {
  const listeners = new Set<Listener>()
  const add = stream.addEventListener.bind(stream)
  const remove = stream.removeEventListener.bind(stream)
  const onData = stream.onData.bind(stream)
  stream.addEventListener = (type, listener, options) => {
    if (type === 'message' && typeof listener === 'function' && options === undefined) {
      listeners.add(listener as Listener)
    }
    add(type, listener, options)
  }
  stream.removeEventListener = (type, listener, options) => {
    if (type === 'message') listeners.delete(listener as Listener)
    remove(type, listener, options)
  }
  stream.onData = (data) => {
    const isReading = stream.readStatus === 'readable' && stream.remoteWriteStatus === 'writable'
    const isAlone = listeners.size === 1 && stream.listenerCount('message') === 1
    if (!isReading || !isAlone || stream.readBuffer.byteLength > 0 || data.byteLength === 0) onData(data)
    else for (const listener of listeners) listener({ data })
  }
}

function sendDirectly(stream: Internals): void {
  const send = stream.send.bind(stream)
  stream.send = (data) => {
    const isFree = stream.writeStatus === 'writable' && !stream.writableNeedsDrain && !stream.sendingData
    const { maxMessageSize = Number.POSITIVE_INFINITY } = stream
    if (!isFree || stream.writeBuffer.byteLength > 0 || data.byteLength > maxMessageSize) return send(data)
    stream.sendingData = true
    try {
      const { sentBytes, canSendMore } = sendData(stream, data)
      if (sentBytes < data.byteLength) stream.writeBuffer.append(new Uint8ArrayList(data).sublist(sentBytes))
      if (!canSendMore) stream.writableNeedsDrain = true
      return canSendMore
    } catch (error) {
      stream.abort(toError(error))
      throw error
    } finally {
      stream.sendingData = false
    }
  }
}

/** Sends data that fits in one yamux frame directly, avoiding the buffer lists that yamux allocates to split it. */
function sendData(stream: Internals, data: Data): ReturnType<Internals['sendData']> {
  const { state, streamId: streamID, sendWindowCapacity = 0 } = stream
  const length = data.byteLength
  const fits = state === YAMUX_ESTABLISHED && length > 0 && length <= sendWindowCapacity
  if (!fits || stream.sendFrame === undefined) return stream.sendData(new Uint8ArrayList(data))
  stream.sendWindowCapacity = sendWindowCapacity - length
  return { sentBytes: length, canSendMore: stream.sendFrame({ type: 0, flag: 0, streamID, length }, data) }
}
