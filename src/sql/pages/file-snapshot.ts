/** The views of a file that snapshots, checkpoints and digests read while the file changes. */

/** An immutable view of a file. Release it after use, and do not read it afterwards. */
export interface FileSnapshot {
  readonly size: number
  /** Copies up to `target.length` bytes from `offset`. Returns the number of bytes. */
  read(target: Uint8Array, offset: number): number
  /**
   * Returns the SHA-256 of block number `position`. A block has {@link FILE_BLOCK_BYTES}, padded with zeros past the
   * end of the file. The result is valid until the next call.
   */
  blockHash(position: number): Uint8Array
  release(): void
}

/** A snapshot of a file whose pages are in a `PageStore`. */
export interface StoredSnapshot extends FileSnapshot {
  /** The slot of the file's page at this index. */
  slotAt(at: number): number
  /** The checksum of a slot. Call this when the pages are durable, see `PageStore.checkpoint`. */
  sumOf(slot: number): number
  /** The block's cached hash, or undefined if `blockHash` has not computed it yet. */
  knownHash(position: number): Uint8Array | undefined
}
