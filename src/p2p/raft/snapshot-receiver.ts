import { assert, errorMessage, type Logger } from '../../base/index.ts'
import type { KnownBlocks, Message, SnapshotTransfer } from '../../raft/index.ts'
import {
  checkInteger,
  decodeFrame,
  MEMBER_WINDOW_BYTES_MAX,
  malformed,
  SNAPSHOT_CHUNK_BYTES_MAX,
  SnapshotChunk,
  SnapshotHeader,
  StreamReply,
} from '../../wire/index.ts'
import { ChunkQueue, type FrameStream } from '../../wire/rpc/index.ts'
import type { SnapshotTransferStore } from '../types.ts'
import { CONFIG_LIMITS, checkGroup, type StreamContext, snapshotMetaFromWire } from './raft-codec.ts'
import { assemble } from './snapshot-blocks.ts'

/**
 * Receives snapshots, one at a time. If two leaders are sending, the higher term wins. If the same leader starts a new
 * transfer, its previous attempt must have failed, and the new transfer resumes after the bytes already stored.
 */
export class SnapshotReceiver {
  readonly #store: SnapshotTransferStore
  readonly #logger: Logger
  readonly #deliver: (message: Message) => void
  #current: Transfer | undefined
  /** Settles when the store has finished all transfers that were started. */
  #idle: Promise<void> = Promise.resolve()

  constructor(store: SnapshotTransferStore, logger: Logger, deliver: (message: Message) => void) {
    this.#store = store
    this.#logger = logger
    this.#deliver = deliver
  }

  /** Returns the frame handler for a snapshot stream, which expects a header followed by chunks. */
  accept(frames: FrameStream, context: StreamContext): (frame: Uint8Array) => void {
    let transfer: Transfer | undefined
    return (frame) => {
      if (transfer === undefined) transfer = this.#begin(frames, context, frame)
      else transfer.takeChunk(frame)
    }
  }

  #begin(frames: FrameStream, context: StreamContext, frame: Uint8Array): Transfer {
    const header = decodeFrame('snapshot header', () =>
      SnapshotHeader.decode(frame, { limits: { snapshot: { config: CONFIG_LIMITS } } }),
    )
    checkGroup(header.group, context)
    const transfer = new Transfer(frames, {
      context,
      term: checkInteger(header.term, 'term'),
      canList: header.canList,
      announced: {
        snapshot: snapshotMetaFromWire(header.snapshot),
        sizeBytes: checkInteger(header.sizeBytes, 'snapshot size'),
        checksum: header.checksum,
      },
    })
    const current = this.#current?.header
    if (
      current !== undefined &&
      current.context.from !== context.from &&
      current.term >= transfer.header.term
    ) {
      throw new Error('another snapshot is being received')
    }
    this.#current?.abort(new Error('a newer snapshot transfer began'))
    this.#current = transfer
    this.#idle = this.#receive(transfer, this.#idle)
    return transfer
  }

  async #receive(transfer: Transfer, previous: Promise<void>): Promise<void> {
    const [store, logger] = [this.#store, this.#logger]
    const { context, canList, announced } = transfer.header
    const { snapshot, sizeBytes } = announced
    const fields = { from: context.from, index: snapshot.index, sizeBytes }
    await previous
    let known: KnownBlocks | undefined
    try {
      const offset = await store.receivedBytes(announced)
      if (canList && offset < sizeBytes) known = await store.known?.()
      // Both calls throw if this transfer ended during the awaits above. That keeps it from overwriting another
      // transfer's partial snapshot.
      const chunks = known === undefined ? transfer.askFrom(offset) : transfer.askForList(offset, known)
      logger.info({ ...fields, offset }, 'receiving a snapshot')
      await store.receive(announced, offset, chunks)
      transfer.checkComplete()
      logger.info({ ...fields, receivedBytes: transfer.receivedBytes }, 'received a snapshot')
      this.#deliver(transfer.message())
      transfer.reply({ snapshotStored: {} })
    } catch (error) {
      logger.warn(
        { ...fields, error: errorMessage(error) },
        'failed to receive a snapshot; the leader will retry',
      )
      transfer.reply({ snapshotRefused: errorMessage(error).slice(0, 1_000) })
    } finally {
      known?.end()
      if (this.#current === transfer) this.#current = undefined
    }
  }
}

interface TransferHeader {
  readonly context: StreamContext
  readonly term: number
  /** Whether the sender supports delta transfer by listing block digests. */
  readonly canList: boolean
  readonly announced: SnapshotTransfer
}

class Transfer {
  readonly #chunks = new ChunkQueue({ onTaken: (chunk) => this.#onTaken(chunk) })
  readonly #lists = new ChunkQueue({ onTaken: () => {} })
  readonly #frames: FrameStream
  readonly header: TransferHeader
  /** Bytes requested but not yet received. Undefined until the sender has been told the start offset. */
  #leftBytes: number | undefined
  /** Whether the sender may send its next block list now. */
  #awaitsList = false
  receivedBytes = 0
  #takenBytes = 0
  #ended: Error | undefined

  constructor(frames: FrameStream, header: TransferHeader) {
    this.#frames = frames
    this.header = header
    frames.addCloseListener((error) => this.#end(error ?? new Error('the sender ended the stream')))
  }

  /** Requests the bytes from `offset` on, and returns them. Throws if the sender has left. */
  askFrom(offset: number): AsyncIterable<Uint8Array> {
    if (this.#ended !== undefined) throw this.#ended
    this.#leftBytes = this.header.announced.sizeBytes - offset
    this.reply({ snapshotOffset: offset })
    if (this.#leftBytes === 0) this.#chunks.end()
    return this.#chunks
  }

  /** Like `askFrom`, but requests only the blocks that this node is missing. */
  askForList(offset: number, known: KnownBlocks): AsyncIterable<Uint8Array> {
    if (this.#ended !== undefined) throw this.#ended
    this.#leftBytes = 0
    this.#awaitsList = true
    this.reply({ snapshotListedFrom: offset })
    return assemble(this.header.announced.sizeBytes - offset, {
      lists: this.#lists,
      arriving: this.#chunks,
      known,
      ask: (lacking, bytes) => {
        this.#leftBytes = bytes
        this.#awaitsList = true
        this.reply({ snapshotLacking: lacking })
      },
    })
  }

  takeChunk(frame: Uint8Array): void {
    const { data, list } = decodeFrame('snapshot chunk', () => SnapshotChunk.decode(frame))
    if (list.length > 0) {
      if (!this.#awaitsList || this.#leftBytes !== 0)
        throw malformed('a list of blocks before it was asked for')
      this.#awaitsList = false
      this.#lists.push(list)
      return
    }
    if (data.length === 0 || data.length > SNAPSHOT_CHUNK_BYTES_MAX) {
      throw malformed(`a snapshot chunk of ${data.length} bytes`)
    }
    if (this.#leftBytes === undefined) throw malformed('snapshot data before it was asked for')
    if (data.length > this.#leftBytes) throw malformed('more snapshot data than announced')
    this.receivedBytes += data.length
    this.#leftBytes -= data.length
    if (this.receivedBytes - this.#takenBytes > MEMBER_WINDOW_BYTES_MAX) {
      throw malformed('more snapshot data than asked for')
    }
    this.#chunks.push(data)
    if (this.#leftBytes === 0 && !this.#awaitsList) this.#chunks.end()
  }

  #onTaken(chunk: Uint8Array): void {
    this.#takenBytes += chunk.length
    assert(this.#takenBytes <= this.receivedBytes, 'only received bytes are consumed')
    this.reply({ snapshotConsumed: this.#takenBytes })
  }

  checkComplete(): void {
    if (this.#leftBytes !== 0) throw new Error('the store stopped reading before the end')
  }

  message(): Message {
    const { context, term, announced } = this.header
    return { type: 'snapshot', from: context.from, to: context.to, term, snapshot: announced.snapshot }
  }

  reply(reply: Partial<StreamReply>): void {
    this.#frames.send(StreamReply.encode(reply))
  }

  abort(reason: Error): void {
    this.#end(reason)
    this.#frames.abort(reason)
  }

  #end(reason: Error): void {
    this.#ended ??= reason
    this.#chunks.fail(reason)
    this.#lists.fail(reason)
  }
}
