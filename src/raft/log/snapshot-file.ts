/** A single snapshot file, taken locally or received. It is written durably, and verified in full before use. */

import { constants } from 'node:fs'
import { type FileHandle, open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { assert, hasErrorCode, syncDirectory } from '../../base/index.ts'
import type { SnapshotMeta } from '../core/types.ts'
import { readAt, readInto } from './file-io.ts'
import type { SnapshotTransfer } from './snapshot-format.ts'
import {
  checkSnapshotMeta,
  checksumIn,
  damagedSnapshot,
  encodeSnapshotHeader,
  PayloadSum,
  readSnapshotPreamble,
  rejectedSnapshot,
  SNAPSHOT_PREAMBLE_BYTES,
  SNAPSHOT_TRAILER_BYTES,
} from './snapshot-format.ts'
import { SNAPSHOT_CHUNK_BYTES, type TransferSink } from './snapshots.ts'

/**
 * Snapshot files are fsynced each time this many bytes are written, so that a large final fsync does not stall the
 * log's fsyncs.
 */
const SYNC_STEP_BYTES = 1024 * 1024
/** Bytes per read, small enough that checksumming them takes a fraction of a millisecond. */
const READ_BYTES = 512 * 1024

interface SnapshotWrite {
  readonly path: string
  /** The file's name until it is complete. */
  readonly temporaryPath: string
  /** An unused file to write over; see {@link OverwritingWriter}. @default a new file */
  readonly sparePath?: string | undefined
}

/**
 * Writes `chunks` to the temporary path, and renames the file once it is on disk. If the disk or `chunks` fails,
 * removes the temporary file and rejects with that error.
 */
export async function writeSnapshotFile(
  { path, temporaryPath, sparePath }: SnapshotWrite,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  try {
    const file = await openToWrite(temporaryPath, sparePath)
    try {
      const { size: oldBytes } = await file.stat()
      const writer = new OverwritingWriter(file, { oldBytes, stepBytes: SYNC_STEP_BYTES })
      for await (const chunk of chunks) await writer.write(chunk)
      await writer.end()
      await file.sync()
    } finally {
      await file.close()
    }
    await rename(temporaryPath, path)
    await syncDirectory(dirname(path))
  } catch (error) {
    // Ignore cleanup errors, so that the original error is reported. The next startup removes any leftover file.
    await rm(temporaryPath, { force: true }).catch(() => {})
    throw error
  }
}

async function openToWrite(temporaryPath: string, sparePath: string | undefined): Promise<FileHandle> {
  if (sparePath === undefined) return await open(temporaryPath, 'wx+', 0o600)
  await rename(sparePath, temporaryPath)
  const spare = await open(temporaryPath, 'r+')
  if ((await spare.stat()).nlink === 1) return spare
  // The spare file has other hard links, such as from a hard-link copy, so it must not be overwritten.
  await spare.close()
  await rm(temporaryPath)
  return await open(temporaryPath, 'wx+', 0o600)
}

/**
 * The form in which a snapshot is read: the payload alone, or the payload plus the trailer that lets a receiver verify
 * it.
 */
export type SnapshotForm = 'payload' | 'transfer'

/** An open snapshot file. */
export class SnapshotFile {
  readonly #file: FileHandle
  readonly #path: string
  readonly #meta: SnapshotMeta
  readonly #payloadStart: number
  readonly #end: number

  private constructor(file: FileHandle, path: string, meta: SnapshotMeta, payloadStart: number, end: number) {
    this.#file = file
    this.#path = path
    this.#meta = meta
    this.#payloadStart = payloadStart
    this.#end = end
  }

  /** Checks the header. Throws `RAFT_SNAPSHOT_DAMAGED` unless the file belongs to `meta`. */
  static async open(path: string, meta: SnapshotMeta): Promise<SnapshotFile> {
    const file = await open(path, 'r')
    try {
      const { size } = await file.stat()
      const metaBytes = readSnapshotPreamble(await readAt(file, 0, Math.min(size, SNAPSHOT_PREAMBLE_BYTES)))
      const payloadStart = SNAPSHOT_PREAMBLE_BYTES + (metaBytes ?? 0)
      if (metaBytes === undefined || payloadStart + SNAPSHOT_TRAILER_BYTES > size) {
        throw damagedSnapshot(path, meta.index, 'its header is not that of a snapshot')
      }
      const record = await readAt(file, SNAPSHOT_PREAMBLE_BYTES, metaBytes)
      try {
        checkSnapshotMeta(record, meta)
      } catch (error) {
        throw damagedSnapshot(path, meta.index, error)
      }
      return new SnapshotFile(file, path, meta, payloadStart, size)
    } catch (error) {
      await file.close()
      throw error
    }
  }

  sizeBytes(form: SnapshotForm): number {
    return this.#formEnd(form) - this.#payloadStart
  }

  /** The payload's checksum when it was written. */
  async checksum(): Promise<number> {
    return checksumIn(await readAt(this.#file, this.#formEnd('payload'), SNAPSHOT_TRAILER_BYTES))
  }

  /**
   * Yields the snapshot in chunks. The `transfer` form may start at `offset`, and is verified by the receiver. The
   * `payload` form is verified here, and throws `RAFT_SNAPSHOT_DAMAGED` at the end on a checksum mismatch.
   */
  async *chunks(form: SnapshotForm, offset = 0): AsyncGenerator<Uint8Array, void> {
    assert(form === 'transfer' || offset === 0, 'a payload is checked as a whole')
    const end = this.#formEnd(form)
    const sum = new PayloadSum()
    for (let position = this.#payloadStart + offset; position < end; ) {
      const piece = await readAt(this.#file, position, Math.min(READ_BYTES, end - position))
      if (piece.byteLength === 0) throw this.#damaged('it became shorter')
      position += piece.byteLength
      if (form === 'payload') sum.add(piece)
      for (let at = 0; at < piece.byteLength; at += SNAPSHOT_CHUNK_BYTES) {
        yield piece.subarray(at, at + SNAPSHOT_CHUNK_BYTES)
      }
    }
    if (form === 'payload') await this.#check(sum)
  }

  /** Reads the whole file once. Throws `RAFT_SNAPSHOT_DAMAGED` on a length or checksum mismatch. */
  async verify(): Promise<void> {
    const end = this.#formEnd('payload')
    const sum = new PayloadSum()
    const piece = new Uint8Array(READ_BYTES)
    for (let position = this.#payloadStart; position < end; ) {
      const count = await readInto(this.#file, position, piece.subarray(0, end - position))
      if (count === 0) throw this.#damaged('it became shorter')
      position += count
      sum.add(piece.subarray(0, count))
    }
    await this.#check(sum)
  }

  async #check(sum: PayloadSum): Promise<void> {
    const trailer = await readAt(this.#file, this.#formEnd('payload'), SNAPSHOT_TRAILER_BYTES)
    const mismatch = sum.findMismatch(trailer)
    if (mismatch !== undefined) throw this.#damaged(mismatch)
  }

  #damaged(why: string): Error {
    return damagedSnapshot(this.#path, this.#meta.index, why)
  }

  close(): Promise<void> {
    return this.#file.close()
  }

  #formEnd(form: SnapshotForm): number {
    return form === 'transfer' ? this.#end : this.#end - SNAPSHOT_TRAILER_BYTES
  }
}

/** How many bytes are buffered and compared with the old file at a time. */
const PIECE_BYTES = 1024 * 1024
/** The write granularity: a block is rewritten in full if any byte differs from the old file. */
const BLOCK_BYTES = 16 * 1024

/**
 * Overwrites an older snapshot file in place, skipping unchanged blocks; successive snapshots differ in few places.
 * Overwriting allocates no space, so fsyncs (and the log's fsyncs queued behind them) do not wait for the file system's
 * journal.
 *
 * Unchanged blocks are found by reading the old file, which is cheaper than writing and needs no error-prone change
 * tracking. The old file must have been fully fsynced without error. Otherwise a block could look unchanged in the page
 * cache and be skipped, although it never reached the disk.
 *
 * The alternative, a chain of deltas, would complicate transfers, restores and deletions, and startup would have to
 * read the whole chain.
 */
export class OverwritingWriter {
  readonly #file: FileHandle
  readonly #oldBytes: number
  readonly #stepBytes: number
  readonly #piece = new Uint8Array(PIECE_BYTES)
  /** The old file's content at the offset of the buffered chunk. */
  readonly #old: Uint8Array
  #filled = 0
  /** The file offset of the buffered chunk. */
  #position = 0
  #unsyncedBytes = 0
  writtenBytes = 0

  /** `oldBytes` is the file's size before overwriting. The file is fsynced after every `stepBytes` written. */
  constructor(file: FileHandle, init: { readonly oldBytes: number; readonly stepBytes: number }) {
    this.#file = file
    this.#oldBytes = init.oldBytes
    this.#old = new Uint8Array(Math.min(PIECE_BYTES, init.oldBytes))
    this.#stepBytes = init.stepBytes
  }

  async write(chunk: Uint8Array): Promise<void> {
    for (let from = 0; from < chunk.byteLength; ) {
      const part = chunk.subarray(from, from + PIECE_BYTES - this.#filled)
      this.#piece.set(part, this.#filled)
      this.#filled += part.byteLength
      from += part.byteLength
      if (this.#filled === PIECE_BYTES) await this.#putPiece()
    }
  }

  /** Flushes the buffered chunk, and truncates any old content after it. The caller must fsync the file. */
  async end(): Promise<void> {
    await this.#putPiece()
    if (this.#oldBytes > this.#position) await this.#file.truncate(this.#position)
  }

  async #putPiece(): Promise<void> {
    const piece = this.#piece.subarray(0, this.#filled)
    const old = await this.#oldBytesOf(piece.byteLength)
    for (const { from, to } of differences(piece, old)) await this.#put(piece.subarray(from, to), from)
    this.#position += piece.byteLength
    this.#filled = 0
    if (this.#unsyncedBytes < this.#stepBytes) return
    await this.#file.datasync()
    this.#unsyncedBytes = 0
  }

  async #oldBytesOf(length: number): Promise<Uint8Array> {
    const there = Math.max(0, Math.min(length, this.#oldBytes - this.#position))
    return this.#old.subarray(0, await readInto(this.#file, this.#position, this.#old.subarray(0, there)))
  }

  async #put(bytes: Uint8Array, offset: number): Promise<void> {
    for (let done = 0; done < bytes.byteLength; ) {
      const left = bytes.byteLength - done
      const { bytesWritten } = await this.#file.write(bytes, done, left, this.#position + offset + done)
      done += bytesWritten
    }
    this.#unsyncedBytes += bytes.byteLength
    this.writtenBytes += bytes.byteLength
  }
}

/** Runs of blocks that differ from `old` or lie beyond its end. */
function* differences(bytes: Uint8Array, old: Uint8Array): Generator<{ from: number; to: number }> {
  let from: number | undefined
  for (let at = 0; at < bytes.byteLength; at += BLOCK_BYTES) {
    const end = Math.min(at + BLOCK_BYTES, bytes.byteLength)
    const isSame = Buffer.compare(bytes.subarray(at, end), old.subarray(at, end)) === 0
    if (!isSame) from ??= at
    else if (from !== undefined) {
      yield { from, to: at }
      from = undefined
    }
  }
  if (from !== undefined) yield { from, to: bytes.byteLength }
}

/** Random-access reads and append-only writes. */
const OPEN_FLAGS = constants.O_RDWR | constants.O_APPEND

const PARTIAL_NAME = /^(\d+)-(\d+)\.(\d+)-([0-9a-f]{8})\.part$/

/**
 * The file name for a partial transfer. It encodes everything that the sender announced except the configuration, which
 * is in the file's header.
 */
export function partialName({ snapshot, sizeBytes, checksum }: SnapshotTransfer): string {
  const sum = checksum.toString(16).padStart(8, '0')
  return `${snapshot.index}-${snapshot.term}.${sizeBytes}-${sum}.part`
}

/** Parses the snapshot's index and term from the file name of a partial transfer. Undefined for other files. */
export function parsePartialName(
  name: string,
): { readonly index: number; readonly term: number } | undefined {
  const match = PARTIAL_NAME.exec(name)
  return match === null ? undefined : { index: Number(match[1]), term: Number(match[2]) }
}

/** How much of the transfer the file contains. 0 if it does not exist or belongs to another transfer. */
export async function partialBytes(path: string, transfer: SnapshotTransfer): Promise<number> {
  let file: FileHandle
  try {
    file = await open(path, 'r')
  } catch {
    return 0 // if the partial file is unreadable, the transfer starts over
  }
  try {
    return await bytesBehindHeader(file, transfer)
  } finally {
    await file.close()
  }
}

interface PartialFileInit {
  readonly path: string
  readonly transfer: SnapshotTransfer
  /** The offset at which the transfer resumes. Bytes before it are kept, and 0 starts a new file. */
  readonly offset: number
  /** The path of the complete snapshot. */
  readonly finalPath: string
}

/**
 * A partially received snapshot, stored next to the complete ones. The file is a prefix of the final snapshot file, and
 * its name identifies the transfer. Once complete, it only has to be renamed.
 */
export class PartialFile implements TransferSink {
  readonly #file: FileHandle
  readonly #init: PartialFileInit
  readonly #headerBytes: number
  #unsyncedBytes = 0

  private constructor(file: FileHandle, init: PartialFileInit, headerBytes: number) {
    this.#file = file
    this.#init = init
    this.#headerBytes = headerBytes
  }

  /** Rejects with `RAFT_SNAPSHOT_REJECTED` if the file has fewer than `offset` bytes of the transfer. */
  static async open(init: PartialFileInit): Promise<PartialFile> {
    const { path, transfer, offset } = init
    const header = encodeSnapshotHeader(transfer.snapshot)
    const file =
      offset > 0 ? await openExisting(path) : await open(path, OPEN_FLAGS | constants.O_CREAT, 0o600)
    try {
      if (offset > 0) {
        if ((await bytesBehindHeader(file, transfer)) < offset)
          throw rejectedSnapshot(`its first ${offset} bytes are not here`)
        await file.truncate(header.byteLength + offset)
      } else {
        await file.truncate(0)
        await file.writeFile(header)
      }
      return new PartialFile(file, init, header.byteLength)
    } catch (error) {
      await file.close()
      throw error
    }
  }

  async *kept(): AsyncGenerator<Uint8Array, void> {
    const end = this.#headerBytes + this.#init.offset
    for (let position = this.#headerBytes; position < end; ) {
      const piece = await readAt(this.#file, position, Math.min(SNAPSHOT_CHUNK_BYTES, end - position))
      if (piece.byteLength === 0) throw rejectedSnapshot('what was kept of it became shorter')
      position += piece.byteLength
      yield piece
    }
  }

  /** Appends a chunk, with an fsync after every {@link SYNC_STEP_BYTES}. */
  async append(chunk: Uint8Array): Promise<void> {
    await this.#file.writeFile(chunk) // appends, and retries short writes
    this.#unsyncedBytes += chunk.byteLength
    if (this.#unsyncedBytes < SYNC_STEP_BYTES) return
    await this.#file.datasync()
    this.#unsyncedBytes = 0
  }

  async complete(): Promise<void> {
    const { path, finalPath } = this.#init
    // This fsync also covers data written by an earlier attempt or process.
    await this.#file.sync()
    await this.#file.close()
    await rename(path, finalPath)
    await syncDirectory(dirname(finalPath))
  }

  leave(): Promise<void> {
    return this.#file.close()
  }

  async discard(): Promise<void> {
    try {
      await this.#file.close()
    } finally {
      await rm(this.#init.path, { force: true })
    }
  }
}

async function openExisting(path: string): Promise<FileHandle> {
  try {
    return await open(path, OPEN_FLAGS)
  } catch (error) {
    throw hasErrorCode(error, 'ENOENT') ? rejectedSnapshot('its first bytes are no longer here') : error
  }
}

async function bytesBehindHeader(file: FileHandle, transfer: SnapshotTransfer): Promise<number> {
  const header = encodeSnapshotHeader(transfer.snapshot)
  const { size } = await file.stat()
  const bytes = size - header.byteLength
  if (bytes <= 0 || bytes > transfer.sizeBytes) return 0
  const found = await readAt(file, 0, header.byteLength)
  return Buffer.compare(found, header) === 0 ? bytes : 0
}
