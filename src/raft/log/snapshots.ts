/**
 * Common to the snapshot stores on disk (snapshot-files.ts) and in memory (snapshot-memory.ts): their interface, and
 * the receiving of a transfer.
 */
import type { SnapshotMeta } from '../core/types.ts'
import type { SnapshotStore } from '../types.ts'
import type { TransferCheck } from './snapshot-format.ts'

/**
 * The sender's announcement of a transfer. An attempt may only continue an earlier one if all of this is equal, because
 * two leaders may hold different bytes for the same index and term.
 */
export interface SnapshotTransfer {
  readonly snapshot: SnapshotMeta
  /** Size of payload and trailer. */
  readonly sizeBytes: number
  /** CRC-32 of the payload. */
  readonly checksum: number
}

export type SnapshotName = Pick<SnapshotMeta, 'index' | 'term'>

export function bySnapshotAge(a: SnapshotName, b: SnapshotName): number {
  return a.index - b.index || a.term - b.term
}

export interface SnapshotReader {
  readonly sizeBytes: number
  /** CRC-32 of the payload. */
  readonly checksum: number
  /** Pieces of at most 64 KiB, beginning at `offset`. @default 0 */
  chunks(offset?: number): AsyncIterable<Uint8Array>
  /**
   * The same bytes in blocks of at most 32 KiB, cut so that equal parts of two states become equal blocks.
   * @default they are sent as a whole
   */
  blocks?(offset: number): AsyncIterable<Uint8Array>
}

/** A block of a snapshot that another member has. */
export interface ListedBlock {
  readonly length: number
  /** SHA-256 of the block, filled up with zeros to 32 KiB. Undefined for short blocks. */
  readonly digest: Uint8Array | undefined
}

/** The blocks of an incoming snapshot that this node already has. For one caller, one call at a time. */
export interface KnownBlocks {
  /** For each listed block, the local bytes with that digest, or undefined if there are none. */
  find(listed: readonly ListedBlock[]): Promise<readonly (Uint8Array | undefined)[]>
  end(): void
}

/**
 * Stores snapshots for the driver and for the transport (p2p/types.ts), and state machines restore from it. A
 * snapshot's bytes have two forms:
 * - the payload: what `save` took from the state, and what `openForRestore` returns;
 * - the transfer: payload and checksum trailer, which `open` gives to the sender and `receive` checks.
 *
 * The received part of one interrupted transfer is kept, even across a restart, until another transfer begins, a newer
 * snapshot is stored, or it turns out to be corrupt. It is never trusted: after a crash of the machine, unsynced bytes
 * may contain anything, so only the checksum of the whole transfer counts.
 */
export interface Snapshots extends SnapshotStore {
  start(): Promise<void>
  /** Ends saving and receiving with `RAFT_STOPPED`, and waits for these and for deletions. */
  stop(): Promise<void>
  /** Rejects with `RAFT_SNAPSHOT_MISSING` or, after reading all of it, `RAFT_SNAPSHOT_DAMAGED`. */
  open(snapshot: SnapshotMeta): Promise<SnapshotReader>
  openForRestore(snapshot: SnapshotMeta): Promise<SnapshotReader>
  /** All complete snapshots, oldest first. */
  list(): Promise<readonly SnapshotName[]>
  /** Like `retain`, but waits for the deletions. Resolves with their number. */
  reap(snapshot: SnapshotMeta, inUse: readonly SnapshotMeta[]): Promise<number>
  /** How many bytes of this very transfer an earlier attempt has left. 0 if there are none. */
  receivedBytes(transfer: SnapshotTransfer): Promise<number>
  /**
   * Receives a transfer from `offset` on, which is at most {@link receivedBytes}. Drops kept bytes after `offset`. When
   * it resolves, the snapshot is durable and verified.
   *
   * If `chunks` throws, or the store is stopped, it rejects with that error and keeps the received part, in place of
   * the part of any other transfer. If the bytes differ from the announcement (`RAFT_SNAPSHOT_REJECTED`), or the disk
   * fails, it keeps nothing. It also refuses to start with this code, and changes nothing, if there are fewer than
   * `offset` bytes or another transfer is in progress.
   */
  receive(transfer: SnapshotTransfer, offset: number, chunks: AsyncIterable<Uint8Array>): Promise<void>
}

/** The largest piece that `chunks` yields, so that a stream shared with other traffic stays responsive. */
export const SNAPSHOT_CHUNK_BYTES = 64 * 1024

/** Protects the disk from a peer that announces nonsense. @default for `maxBytes` */
export const SNAPSHOT_BYTES_MAX = 1024 ** 4

/** Collects the bytes of one transfer until they are a complete snapshot. */
export interface TransferSink {
  /** The part that an earlier attempt received and that this one continues. Read once, before the first `append`. */
  kept(): AsyncIterable<Uint8Array>
  append(chunk: Uint8Array): Promise<void>
  /** Call this when everything has arrived. Makes it a durable snapshot. */
  complete(): Promise<void>
  /** Keeps the received part for another attempt. */
  leave(): Promise<void>
  /** Removes the received part. */
  discard(): Promise<void>
}

interface ReceiveInit {
  readonly check: TransferCheck
  /** Continues after the part that the sink has kept. */
  readonly chunks: AsyncIterable<Uint8Array>
  /** Whether the transfer has become useless. */
  readonly superseded: () => boolean
  readonly signal: AbortSignal
}

/**
 * Moves the chunks into the sink, and verifies them together with the part that the sink has kept. If the source fails
 * or the signal is aborted, the received part is kept for another attempt, because there is no sign that it is wrong.
 */
export async function receiveTransfer(sink: TransferSink, init: ReceiveInit): Promise<void> {
  const { check, chunks, superseded, signal } = init
  let broken = false
  const source = reportSourceErrors(until(signal, chunks), () => {
    broken = true
  })
  try {
    for await (const piece of until(signal, sink.kept())) check.add(piece)
    for await (const chunk of source) {
      check.add(chunk)
      await sink.append(chunk)
    }
    check.finish()
    await sink.complete()
  } catch (error) {
    const interrupted = broken || (signal.aborted && error === signal.reason)
    const useful = interrupted && check.receivedBytes > 0 && !superseded()
    // The next start removes it if this fails. The first error is the one to report.
    await (useful ? sink.leave() : sink.discard()).catch(() => {})
    throw error
  }
}

/** Whether the snapshot `here` makes the partial transfer useless. */
export function supersedes(here: SnapshotMeta, partial: Pick<SnapshotMeta, 'index'>): boolean {
  return partial.index <= here.index
}

/** Passes the chunks on, and reports if their source throws, but not if their reader does. */
async function* reportSourceErrors(
  chunks: AsyncIterable<Uint8Array>,
  onThrow: () => void,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* chunks
  } catch (error) {
    onThrow()
    throw error
  }
}

/** Passes the chunks on until the signal aborts. It then throws the signal's reason, even if the source hangs. */
export async function* until(
  signal: AbortSignal,
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const source = chunks[Symbol.asyncIterator]()
  let interrupt: (reason: unknown) => void = () => {}
  const onAbort = () => interrupt(signal.reason)
  signal.addEventListener('abort', onAbort)
  try {
    for (;;) {
      signal.throwIfAborted()
      // Racing against one long-lived abort promise would retain every chunk until that promise settles.
      const next = await new Promise<IteratorResult<Uint8Array>>((resolve, reject) => {
        interrupt = reject
        source.next().then(resolve, reject)
      })
      if (next.done === true) return
      yield next.value
    }
  } finally {
    signal.removeEventListener('abort', onAbort)
    // Not awaited, because a source that hangs would not respond.
    source.return?.().then(undefined, () => {})
  }
}
