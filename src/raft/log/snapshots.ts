/**
 * Common to the snapshot stores on disk (snapshot-files.ts) and in memory (snapshot-memory.ts): their interface, and
 * the receiving of a transfer.
 */

import type { SnapshotMeta } from '../core/types.ts'
import type { SnapshotStore } from '../types.ts'
import type { SnapshotTransfer, TransferCheck } from './snapshot-format.ts'

export type SnapshotName = Pick<SnapshotMeta, 'index' | 'term'>

export function bySnapshotAge(a: SnapshotName, b: SnapshotName): number {
  return a.index - b.index || a.term - b.term
}

export interface SnapshotReader {
  readonly sizeBytes: number
  /** CRC-32 of the payload. */
  readonly checksum: number
  /** Yields chunks of at most 64 KiB, beginning at `offset`. @default 0 */
  chunks(offset?: number): AsyncIterable<Uint8Array>
  /**
   * Yields the same bytes as `chunks`, in blocks of at most 32 KiB for delta transfer. Boundaries are chosen so that
   * data common to two states produces identical blocks.
   * @default the whole snapshot is sent
   */
  blocks?(offset: number): AsyncIterable<Uint8Array>
}

/** A block of a snapshot that another member has. */
export interface ListedBlock {
  readonly length: number
  /** SHA-256 of the block, zero-padded to 32 KiB before hashing. Undefined for short blocks. */
  readonly digest: Uint8Array | undefined
}

/**
 * Looks up the blocks of an incoming snapshot that this node already has. Supports a single caller, with no concurrent
 * calls.
 */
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
  /** Aborts saves and incoming transfers with `RAFT_STOPPED`, then waits for them and for pending deletions to end. */
  stop(): Promise<void>
  /**
   * Opens a snapshot for sending. Rejects with `RAFT_SNAPSHOT_MISSING`, or with `RAFT_SNAPSHOT_DAMAGED` if verifying
   * its full content fails.
   */
  open(snapshot: SnapshotMeta): Promise<SnapshotReader>
  openForRestore(snapshot: SnapshotMeta): Promise<SnapshotReader>
  /** All complete snapshots, oldest first. */
  list(): Promise<readonly SnapshotName[]>
  /** Like `retain`, but waits for the deletions. Resolves with their number. */
  reap(snapshot: SnapshotMeta, inUse: readonly SnapshotMeta[]): Promise<number>
  /**
   * Frees the disk of snapshots newer than `recorded`, the stored log's. An earlier process ended before it could record
   * them, so nothing will read them. Await this at startup, before anything is saved or received. Never rejects.
   */
  dropUnrecorded?(recorded: SnapshotMeta | undefined): Promise<void>
  /** How many bytes an earlier attempt at this exact transfer has stored, or 0. */
  receivedBytes(transfer: SnapshotTransfer): Promise<number>
  /**
   * Receives a transfer starting at `offset`, which must not exceed {@link receivedBytes}. Stored bytes after `offset`
   * are dropped. Resolves once the snapshot is durable and verified.
   *
   * If `chunks` throws or the store is stopped, rejects with that error and keeps the partial transfer, replacing any
   * other. If the bytes do not match what was announced (`RAFT_SNAPSHOT_REJECTED`) or the disk fails, keeps nothing. If
   * fewer than `offset` bytes are stored or another transfer is in progress, rejects with `RAFT_SNAPSHOT_REJECTED` and
   * changes nothing.
   */
  receive(transfer: SnapshotTransfer, offset: number, chunks: AsyncIterable<Uint8Array>): Promise<void>
}

/** The maximum chunk size, small enough that a stream shared with other traffic stays responsive. */
export const SNAPSHOT_CHUNK_BYTES = 64 * 1024

/** Protects the disk from a peer that announces an absurd snapshot size. @default for `maxBytes` */
export const SNAPSHOT_BYTES_MAX = 1024 ** 4

/** Collects the bytes of one transfer until they are a complete snapshot. */
export interface TransferSink {
  /** The bytes stored by the earlier attempt that is being resumed. Read once, before the first `append`. */
  kept(): AsyncIterable<Uint8Array>
  append(chunk: Uint8Array): Promise<void>
  /** Turns the received bytes into a durable snapshot. Call this after the last chunk. */
  complete(): Promise<void>
  /** Keeps the partial transfer, so that a later attempt can resume it. */
  leave(): Promise<void>
  /** Deletes the partial transfer. */
  discard(): Promise<void>
}

interface ReceiveInit {
  readonly check: TransferCheck
  /** The incoming data, starting after the bytes that the sink already has. */
  readonly chunks: AsyncIterable<Uint8Array>
  /** Whether a local snapshot has made this transfer obsolete. */
  readonly superseded: () => boolean
  readonly signal: AbortSignal
}

/**
 * Writes the chunks to the sink, and verifies them together with any bytes from an earlier attempt. If the source fails
 * or the signal aborts, the partial data is kept for resuming, since nothing suggests that it is corrupt.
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
    // Ignore cleanup errors, so that the original error is reported. The next startup removes any leftover file.
    await (useful ? sink.leave() : sink.discard()).catch(() => {})
    throw error
  }
}

/** Whether the local snapshot `here` makes the partial transfer obsolete. */
export function supersedes(here: SnapshotMeta, partial: Pick<SnapshotMeta, 'index'>): boolean {
  return partial.index <= here.index
}

/** Forwards the chunks. Calls `onThrow` if the source throws, but not if the consumer does. */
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
      // Use a new promise per chunk. Racing against one long-lived abort promise would keep every chunk in memory until
      // that promise settles.
      const next = await new Promise<IteratorResult<Uint8Array>>((resolve, reject) => {
        interrupt = reject
        source.next().then(resolve, reject)
      })
      if (next.done === true) return
      yield next.value
    }
  } finally {
    signal.removeEventListener('abort', onAbort)
    // Not awaited, because `return` would never settle if the source is hung.
    source.return?.().then(undefined, () => {})
  }
}
