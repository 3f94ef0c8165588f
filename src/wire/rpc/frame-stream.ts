import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { concat } from 'uint8arrays/concat'
import { DebrosError, toError } from '../../base/index.ts'
import { FrameDecoder, framePrefix } from '../framing.ts'
import { takeShortcuts } from './libp2p/shortcuts.ts'

/**
 * How much is passed to libp2p at a time: small enough for the streams of a connection to alternate quickly, and large
 * enough to make the cost of a write negligible.
 */
const WRITE_BYTES = 128 * 1024

/**
 * Keeps writes small on slow links. A receiver sees nothing of a write until all of it has arrived, so a large write on
 * a slow link would make the sender seem silent. In each second, the first `bytesPerSecond` bytes are therefore sent in
 * writes of at most `bytes`. Flow control keeps a slow link below that rate, so only fast links get larger writes.
 */
const SMALL_WRITES = { bytes: 16 * 1024, bytesPerSecond: 512 * 1024 }

/** Once this much is queued, it is written without waiting to batch more. */
const LARGE_BYTES = 16 * 1024

/** Writes smaller than this are copied into one buffer, instead of being passed as a buffer list. */
const COPIED_BYTES = 4 * 1024

const CLOSE_TIMEOUT_MS = 1_000

/** Runs a callback after the event loop has polled for I/O. Falls back to `setTimeout` in browsers. */
const afterReads: (callback: () => void) => void = globalThis.setImmediate ?? setTimeout

/** The part of a libp2p stream that frames need. */
export interface FrameTransport
  extends Pick<
    Stream,
    'status' | 'remoteWriteStatus' | 'writableNeedsDrain' | 'writeBufferLength' | 'send' | 'close' | 'abort'
  > {
  addEventListener(type: string, listener: unknown): void
  removeEventListener(type: string, listener: unknown): void
}

export interface FrameStreamComponents {
  readonly stream: FrameTransport
  /** A fault injection hook. Returns whether frames may pass to or from this peer. */
  readonly allows: (direction: 'inbound' | 'outbound') => boolean
}

export interface FrameStreamInit {
  readonly frameBytesMax: number
  /** Receives each frame. An error thrown here resets the stream. */
  readonly onFrame: (frame: Uint8Array) => void
  /** Called once, whichever side has ended the stream. `error` is undefined after an orderly end. */
  readonly onClosed: (error: Error | undefined) => void
  /** Called whenever the send queue has drained and libp2p accepts more. */
  readonly onDrained?: () => void
  /**
   * Delay small frames until the event loop has read all sockets, so that frames for many callers are coalesced into
   * one write. @default false: flush when the current callback ends
   */
  readonly waitsForTurn?: boolean
}

/**
 * Length-prefixed frames over a libp2p stream. Frames sent together are coalesced into as few writes as possible. Under
 * backpressure they queue here without limit, so the sender must keep `queuedBytes` bounded.
 */
export class FrameStream {
  onFrame: (frame: Uint8Array) => void
  /** What to do when fault injection blocks a frame: drop the frame, or abort the stream if gaps are not allowed. */
  onBlocked: 'abort' | 'drop' = 'abort'

  readonly #stream: FrameTransport
  readonly #allows: FrameStreamComponents['allows']
  readonly #closeListeners: FrameStreamInit['onClosed'][]
  readonly #onDrained: FrameStreamInit['onDrained']
  readonly #waitsForTurn: boolean
  readonly #decoder: FrameDecoder
  readonly #queue: Uint8Array[] = []
  #queuedBytes = 0
  #bytesSent = 0
  #bytesReceived = 0
  #second = { number: -1, bytesBefore: 0 }
  #writeScheduled = false
  #writing = false
  #closing: PromiseWithResolvers<void> | undefined
  #closed = false

  constructor(components: FrameStreamComponents, init: FrameStreamInit) {
    this.#stream = components.stream
    this.#allows = components.allows
    this.#decoder = new FrameDecoder(init)
    this.onFrame = init.onFrame
    this.#closeListeners = [init.onClosed]
    this.#onDrained = init.onDrained
    this.#waitsForTurn = init.waitsForTurn ?? false
    takeShortcuts(components.stream)
    this.#stream.addEventListener('message', this.#onMessage)
    this.#stream.addEventListener('drain', this.#scheduleWrite)
    this.#stream.addEventListener('close', this.#onStreamClosed)
    this.#stream.addEventListener('remoteCloseWrite', this.#onRemoteEnd)
    // The stream may have been closed or half-closed before the listeners were added. Handle that in a microtask, so
    // that data already received is delivered first.
    if (this.#stream.status !== 'open' || this.#stream.remoteWriteStatus === 'closed') {
      queueMicrotask(this.#onRemoteEnd)
    }
  }

  /** The number of bytes in the send queue, not yet passed to libp2p. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  get bytesSent(): number {
    return this.#bytesSent
  }

  get bytesReceived(): number {
    return this.#bytesReceived
  }

  get isWithinFrame(): boolean {
    return !this.#decoder.idle
  }

  get closed(): boolean {
    return this.#closed
  }

  /** Adds a listener that is called like `onClosed`. It is never called if the stream is already closed. */
  addCloseListener(listener: (error: Error | undefined) => void): void {
    this.#closeListeners.push(listener)
  }

  /** Sends one frame, given as one or more pieces, which must not be changed afterwards. */
  send(...pieces: readonly Uint8Array[]): void {
    if (this.#closed || this.#closing !== undefined) return
    if (!this.#allows('outbound')) {
      this.#blocked()
      return
    }
    const frameBytes = pieces.reduce((sum, piece) => sum + piece.length, 0)
    const prefix = framePrefix(frameBytes)
    this.#queue.push(prefix, ...pieces)
    this.#queuedBytes += prefix.length + frameBytes
    this.#scheduleWrite()
  }

  /** Resets the stream, which the other side notices immediately. */
  abort(reason: Error): void {
    if (this.#closed) return
    this.#finish(reason)
    this.#stream.abort(reason)
  }

  /**
   * Sends what is queued, then ends the stream. If the peer does not read it in time, the stream is reset.
   */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closing ??= Promise.withResolvers()
    const timer = setTimeout(() => this.abort(streamError('it was not read in time')), CLOSE_TIMEOUT_MS)
    this.#scheduleWrite()
    await this.#closing.promise
    clearTimeout(timer)
    this.#finish(undefined)
    await this.#end()
  }

  readonly #onMessage = (event: StreamMessageEvent): void => {
    this.#bytesReceived += event.data.byteLength
    try {
      this.#decoder.push(event.data, (frame) => {
        if (this.#closed) return
        if (!this.#allows('inbound')) this.#blocked()
        else this.onFrame(frame)
      })
    } catch (error) {
      this.abort(toError(error))
    }
  }

  readonly #onStreamClosed = (event: StreamCloseEvent): void => {
    this.#finish(event.error ?? this.#endError())
  }

  /** The other side has stopped sending, so this side stops, too. */
  readonly #onRemoteEnd = (): void => {
    if (this.#closed) return
    this.#finish(this.#endError())
    void this.#end()
  }

  #endError(): Error | undefined {
    return this.#decoder.idle ? undefined : streamError('it ended within a frame')
  }

  readonly #scheduleWrite = (): void => {
    if (this.#writeScheduled) return
    this.#writeScheduled = true
    if (this.#waitsForTurn && !this.#writing && this.#queuedBytes < LARGE_BYTES) afterReads(this.#write)
    else queueMicrotask(this.#write)
  }

  /** Called when libp2p's write buffer has drained. */
  readonly #onIdle = (): void => {
    this.#stream.removeEventListener('idle', this.#onIdle)
    if (!this.#writing && this.#queuedBytes > 0) this.#scheduleWrite()
  }

  readonly #write = (): void => {
    this.#writeScheduled = false
    if (!this.#closed && this.#queuedBytes > 0) {
      // libp2p's write buffer has not drained yet. Its 'drain' or 'idle' event resumes writing.
      if (this.#stream.writableNeedsDrain || this.#stream.writeBufferLength > 0) {
        this.#stream.addEventListener('idle', this.#onIdle)
        return
      }
      this.#writing = true
      try {
        this.#stream.send(this.#takeBytes())
        // Send the rest in another microtask. If it were sent now, the connection would merge it with this write.
        if (this.#queuedBytes > 0) this.#scheduleWrite()
      } catch (error) {
        this.abort(toError(error))
      } finally {
        this.#writing = false
      }
    }
    if (this.#closed || this.#queuedBytes > 0) return
    this.#closing?.resolve()
    this.#onDrained?.()
  }

  /** Takes the next bytes of the queue as one write, so that encryption runs per write instead of per frame. */
  #takeBytes(): Uint8Array | Uint8ArrayList {
    const number = Math.floor(performance.now() / 1_000)
    if (number !== this.#second.number) this.#second = { number, bytesBefore: this.#bytesSent }
    const isSmall = this.#bytesSent - this.#second.bytesBefore < SMALL_WRITES.bytesPerSecond
    const length = Math.min(isSmall ? SMALL_WRITES.bytes : WRITE_BYTES, this.#queuedBytes)
    const pieces: Uint8Array[] = []
    let missing = length
    for (const piece of this.#queue) {
      if (piece.length > missing) {
        if (missing > 0) pieces.push(piece.subarray(0, missing))
        break
      }
      pieces.push(piece)
      missing -= piece.length
    }
    const last = this.#queue[pieces.length - 1]
    const isSplit = last !== undefined && last !== pieces.at(-1)
    if (isSplit) this.#queue[pieces.length - 1] = last.subarray(pieces.at(-1)?.length)
    this.#queue.splice(0, isSplit ? pieces.length - 1 : pieces.length)
    this.#queuedBytes -= length
    this.#bytesSent += length
    // Avoid copying the buffers, because encryption concatenates them anyway. Small writes are the exception: copying
    // them is cheaper than building a list.
    return length < COPIED_BYTES ? concat(pieces, length) : new Uint8ArrayList(...pieces)
  }

  #blocked(): void {
    if (this.onBlocked === 'abort') this.abort(streamError('the link is cut'))
  }

  #finish(error: Error | undefined): void {
    if (this.#closed) return
    this.#closed = true
    this.#queue.length = 0
    this.#queuedBytes = 0
    this.#stream.removeEventListener('message', this.#onMessage)
    this.#stream.removeEventListener('drain', this.#scheduleWrite)
    this.#stream.removeEventListener('idle', this.#onIdle)
    this.#stream.removeEventListener('close', this.#onStreamClosed)
    this.#stream.removeEventListener('remoteCloseWrite', this.#onRemoteEnd)
    this.#closing?.resolve()
    for (const listener of this.#closeListeners) listener(error)
  }

  async #end(): Promise<void> {
    try {
      await this.#stream.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
    } catch (error) {
      this.#stream.abort(toError(error))
    }
  }
}

function streamError(why: string): DebrosError {
  return new DebrosError('P2P_STREAM_LOST', `the stream was lost: ${why}`, { retryable: true })
}
