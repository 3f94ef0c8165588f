import type { Connection } from '@libp2p/interface'
import { assert, DebrosError, errorMessage, hasErrorCode, toError } from '../../base/index.ts'
import type { Clock, Message } from '../../raft/index.ts'
import {
  checkInteger,
  malformed,
  SNAPSHOT_CHUNK_BYTES_MAX,
  SNAPSHOT_WINDOW_BYTES,
  SnapshotChunk,
  SnapshotHeader,
  type StreamReply,
} from '../../wire/index.ts'
import type { FrameStream } from '../../wire/rpc/index.ts'
import { SNAPSHOT_REREAD_BYTES_PER_SECOND } from '../defaults.ts'
import type { PeerHost } from '../host.ts'
import type { SnapshotTransferStore } from '../types.ts'
import { AdaptiveWindow, measureRoundTrip } from '../windows.ts'
import { snapshotMetaToWire } from './raft-codec.ts'
import { openRaftStream, RAFT_PROTOCOLS, type StreamIdentity } from './raft-stream.ts'
import { isLacking, listBlocks } from './snapshot-blocks.ts'

interface SnapshotSenderComponents {
  readonly host: PeerHost
  readonly store: SnapshotTransferStore
  readonly clock: Clock
  /** The rate limiter, shared by all snapshot transfers from this node. */
  readonly pacer: BytePacer
}

interface SnapshotSendInit {
  readonly connection: Connection
  readonly identity: StreamIdentity
  readonly group: number
  readonly message: Extract<Message, { type: 'snapshot' }>
  /** The size to which the window may grow. */
  readonly windowBytesMax: number
  readonly openTimeoutMs: number
  /** How long the receiver may go without progress. */
  readonly stallMs: number
  /** Called when the receiver reports the offset from which to resume. */
  readonly onOffset: (offset: number) => void
  /** Called with the number of bytes skipped because the receiver's state already contains them. */
  readonly onKnown: (bytes: number) => void
  readonly signal: AbortSignal
}

/**
 * Streams a stored snapshot to a member, resuming an interrupted attempt if the member still has the partial snapshot.
 * Resolves once the member has all of it on disk. The pacer limits the rate, and a window limits the data in flight so
 * that heartbeats are not delayed. There is no overall timeout: the transfer fails if the connection closes, the signal
 * aborts or the member stalls.
 *
 * Errors: `SNAPSHOT_INTERRUPTED` if it failed after the member had sent its start offset, in which case the member
 * keeps what arrived; otherwise `SNAPSHOT_NOT_SENT`. Both are retryable.
 */
export async function sendSnapshot(
  components: SnapshotSenderComponents,
  init: SnapshotSendInit,
): Promise<void> {
  const { host, store, pacer } = components
  const { term, snapshot } = init.message
  try {
    const reader = await store.open(snapshot)
    const { sizeBytes, checksum } = reader
    const transfer = new OutboundTransfer(components, { ...init, sizeBytes })
    const frames = await openRaftStream(host, {
      connection: init.connection,
      protocol: RAFT_PROTOCOLS.snapshot,
      identity: init.identity,
      onReply: (reply) => transfer.onReply(reply),
      onClosed: (error) => transfer.end(error ?? new Error('the receiver ended the stream')),
      signal: AbortSignal.any([init.signal, AbortSignal.timeout(init.openTimeoutMs)]),
    })
    const onAbort = (): void => frames.abort(new Error('the transfer was aborted'))
    init.signal.addEventListener('abort', onAbort)
    if (init.signal.aborted) onAbort()
    try {
      const meta = snapshotMetaToWire(snapshot)
      const canList = reader.blocks !== undefined
      frames.send(
        SnapshotHeader.encode({ group: init.group, term, snapshot: meta, sizeBytes, checksum, canList }),
      )
      const offset = await transfer.offset()
      init.onOffset(offset)
      const listed = transfer.isListed ? reader.blocks?.(offset) : undefined
      const needed =
        listed === undefined ? reader.chunks(offset) : lackingOf(listed, frames, transfer, init.onKnown)
      for await (const piece of cutToSize(needed)) {
        await transfer.roomFor(piece.length)
        await pacer.take(piece.length, transfer.ended)
        transfer.send(frames, piece)
      }
      await transfer.stored()
      await frames.close()
    } catch (error) {
      const { interrupted } = transfer
      frames.abort(toError(error))
      throw interrupted ? snapshotInterrupted(error) : error
    } finally {
      init.signal.removeEventListener('abort', onAbort)
    }
  } catch (error) {
    if (hasErrorCode(error, 'SNAPSHOT_INTERRUPTED')) throw error
    throw snapshotNotSent(errorMessage(error), error)
  }
}

function snapshotInterrupted(cause: unknown): DebrosError {
  const message = `a snapshot transfer was interrupted: ${errorMessage(cause)}`
  return new DebrosError('SNAPSHOT_INTERRUPTED', message, { retryable: true, cause })
}

export function snapshotNotSent(why: string, cause?: unknown): DebrosError {
  return new DebrosError('SNAPSHOT_NOT_SENT', `the snapshot was not sent: ${why}`, { retryable: true, cause })
}

/** The blocks that the receiver does not have. */
async function* lackingOf(
  blocks: AsyncIterable<Uint8Array>,
  frames: FrameStream,
  transfer: OutboundTransfer,
  onKnown: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  for await (const { list, blocks: listed } of listBlocks(blocks)) {
    frames.send(SnapshotChunk.encode({ list }))
    const lacking = await transfer.lacking()
    const known = listed.filter((_, i) => !isLacking(lacking, i)).reduce((sum, { length }) => sum + length, 0)
    transfer.skip(known)
    onKnown(known)
    // Concatenate the missing blocks, so that many short blocks are not sent one by one.
    yield Buffer.concat(listed.filter((_, i) => isLacking(lacking, i)))
  }
}

/** Splits chunks that are larger than a frame may be, and skips empty ones. */
async function* cutToSize(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += SNAPSHOT_CHUNK_BYTES_MAX) {
      yield chunk.subarray(at, at + SNAPSHOT_CHUNK_BYTES_MAX)
    }
  }
}

interface OutboundTransferInit extends Pick<SnapshotSendInit, 'connection' | 'windowBytesMax' | 'stallMs'> {
  /** The snapshot's size, as announced to the receiver. */
  readonly sizeBytes: number
}

/**
 * Tracks a snapshot transfer's progress from the bytes sent and the receiver's replies. Every wait for the receiver has
 * a timeout.
 */
class OutboundTransfer {
  readonly #clock: Clock
  readonly #init: OutboundTransferInit
  readonly #window: AdaptiveWindow
  readonly #ended = new AbortController()
  /** The resume offset: how many bytes the receiver already had. Undefined until the receiver reports it. */
  #offset: number | undefined
  /** Bytes after the resume offset that were skipped because the receiver's state already contained them. */
  #skippedBytes = 0
  /** Whether the receiver asked for a delta transfer, in which block digests are listed before any data is sent. */
  isListed = false
  /** The receiver's bitmap of missing blocks for the last list. */
  #lacking: Uint8Array | undefined
  #sentBytes = 0
  #consumedBytes = 0
  #stored = false
  #refused = false
  /** Wakes the waiting sender. */
  #changed: () => void = () => {}

  constructor({ clock }: Pick<SnapshotSenderComponents, 'clock'>, init: OutboundTransferInit) {
    this.#clock = clock
    this.#init = init
    this.#window = new AdaptiveWindow({
      bytesMin: SNAPSHOT_WINDOW_BYTES,
      bytesMax: init.windowBytesMax,
      roundTripMs: measureRoundTrip(init.connection),
    })
  }

  /** Aborted, with the reason, when there will be no more replies. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /**
   * Whether the transfer was cut off by a connection failure, as opposed to malformed data or a rejection by the
   * receiver.
   */
  get interrupted(): boolean {
    if (!this.ended.aborted || this.#offset === undefined) return false
    return !this.#refused && !hasErrorCode(this.ended.reason, 'WIRE_MALFORMED')
  }

  async offset(): Promise<number> {
    await this.#waitFor(() => this.#offset !== undefined)
    return this.#offset ?? 0
  }

  /** Waits for the receiver's bitmap of missing blocks for the last list. Read it with `isLacking`. */
  async lacking(): Promise<Uint8Array> {
    await this.#waitFor(() => this.#lacking !== undefined)
    const lacking = this.#lacking as Uint8Array // set, because the wait above has ended
    this.#lacking = undefined
    return lacking
  }

  /** Counts bytes that need not be sent. */
  skip(bytes: number): void {
    this.#skippedBytes += bytes
  }

  /** Resolves when this many more bytes fit in the window. */
  async roomFor(bytes: number): Promise<void> {
    await this.#waitFor(() => this.#sentBytes + bytes - this.#consumedBytes <= this.#window.bytes)
  }

  send(frames: FrameStream, piece: Uint8Array): void {
    this.ended.throwIfAborted()
    if (piece.length > this.#leftBytes) throw new Error('the snapshot is larger than it says')
    this.#sentBytes += piece.length
    assert(
      this.#sentBytes - this.#consumedBytes <= this.#init.windowBytesMax,
      'the data in flight fits the window',
    )
    frames.send(SnapshotChunk.encode({ data: piece }))
  }

  /** Call this after sending the last byte. Resolves once the receiver has stored everything. */
  async stored(): Promise<void> {
    if (this.#leftBytes !== 0) throw new Error(`the snapshot ends ${this.#leftBytes} bytes early`)
    await this.#waitFor(() => this.#stored)
  }

  get #leftBytes(): number {
    return this.#init.sizeBytes - (this.#offset ?? 0) - this.#skippedBytes - this.#sentBytes
  }

  onReply(reply: StreamReply): void {
    const from = reply.snapshotOffset ?? reply.snapshotListedFrom
    if (from !== undefined) {
      const offset = checkInteger(from, 'snapshot offset')
      if (this.#offset !== undefined) throw malformed('a second snapshot offset')
      if (offset > this.#init.sizeBytes) throw malformed(`snapshot offset ${offset} is beyond its end`)
      this.#offset = offset
      this.isListed = reply.snapshotListedFrom !== undefined
    }
    if (reply.snapshotLacking !== undefined) this.#lacking = reply.snapshotLacking
    if (reply.snapshotConsumed !== undefined) {
      const consumed = checkInteger(reply.snapshotConsumed, 'snapshot bytes consumed')
      if (consumed <= this.#consumedBytes || consumed > this.#sentBytes) {
        throw malformed(`${consumed} snapshot bytes consumed, of ${this.#sentBytes} sent`)
      }
      this.#window.delivered(consumed - this.#consumedBytes, this.#clock.now())
      this.#consumedBytes = consumed
    }
    if (reply.snapshotStored !== undefined) {
      if (this.#offset === undefined || this.#leftBytes !== 0) throw malformed('stored before all was sent')
      this.#stored = true
    }
    if (reply.snapshotRefused !== undefined) {
      this.#refused = true
      this.end(new Error(reply.snapshotRefused))
    }
    this.#changed()
  }

  end(reason: Error): void {
    this.#ended.abort(reason)
    this.#changed()
  }

  /**
   * Waits until `holds` returns true. Throws when the transfer has ended, or the receiver makes no progress.
   */
  async #waitFor(holds: () => boolean): Promise<void> {
    while (!holds()) {
      this.ended.throwIfAborted()
      const timeoutMs = this.#timeoutMs
      const stalled = this.#clock.after(timeoutMs, () => {
        this.end(new Error(`the receiver read nothing for ${timeoutMs / 1_000} s`))
      })
      await new Promise<void>((resolve) => {
        this.#changed = resolve
      })
      stalled.cancel()
    }
  }

  /**
   * How long the receiver may go without making progress. It gets extra time until it accepts the first byte, because
   * it must first reread its partial snapshot and its current state.
   */
  get #timeoutMs(): number {
    const isBeginning = this.#consumedBytes + this.#skippedBytes === 0
    const reread = isBeginning ? (this.isListed ? this.#init.sizeBytes : (this.#offset ?? 0)) : 0
    return this.#init.stallMs + Math.ceil((1_000 * reread) / SNAPSHOT_REREAD_BYTES_PER_SECOND)
  }
}

interface BytePacerInit {
  /** The rate limit. 0 means unlimited, but `take` still yields to the event loop. */
  readonly bytesPerSecond: number
  /** How much can be sent at once after a pause. */
  readonly burstBytes: number
}

/**
 * A token bucket that limits bytes per second, with a capacity of one burst. Its state is just the time at which the
 * bucket was or will be empty, so refilling needs no timer. If there are too few tokens, callers wait for the refill,
 * in FIFO order.
 */
export class BytePacer {
  readonly #clock: Clock
  readonly #bytesPerMs: number
  readonly #burstMs: number
  /** The time at which the bucket's token balance was, or will be, exactly zero. */
  #emptyAt: number

  constructor({ clock }: { readonly clock: Clock }, { bytesPerSecond, burstBytes }: BytePacerInit) {
    this.#clock = clock
    this.#bytesPerMs = bytesPerSecond === 0 ? Number.POSITIVE_INFINITY : bytesPerSecond / 1_000
    this.#burstMs = burstBytes / this.#bytesPerMs
    this.#emptyAt = clock.now() - this.#burstMs
  }

  /**
   * Resolves when this many bytes may be sent, never within the same turn of the event loop. An abort rejects
   * with the signal's reason, and refunds the tokens.
   */
  take(bytes: number, signal: AbortSignal): Promise<void> {
    const costMs = bytes / this.#bytesPerMs
    const now = this.#clock.now()
    this.#emptyAt = Math.max(this.#emptyAt, now - this.#burstMs) + costMs
    const waitMs = this.#emptyAt - now
    return new Promise((resolve, reject) => {
      const end = (): void => {
        signal.removeEventListener('abort', end)
        timer?.cancel()
        if (!signal.aborted) {
          resolve()
          return
        }
        this.#emptyAt -= costMs
        reject(signal.reason)
      }
      const timer = waitMs > 0 && !signal.aborted ? this.#clock.after(waitMs, end) : undefined
      if (timer === undefined) this.#clock.defer(end)
      else signal.addEventListener('abort', end)
    })
  }
}
