/**
 * Metadata of the blocks of a file: their cached hashes, and the records by which checkpoints locate them in the store.
 * See snapshot-format.ts for the format.
 */
import type { StoredSnapshot } from './file-snapshot.ts'
import { FILE_BLOCK_BYTES, SLOT_BYTES } from './pages.ts'
import { grown } from './shared-memory.ts'

const HASH_BYTES = 32
/** The size of an entry: a flag byte that says whether the hash is known, followed by the hash. */
const ENTRY_BYTES = 1 + HASH_BYTES
const NONE = new Uint8Array(0)

/**
 * The cached hashes of a file's blocks. They are packed into one array, because an object per hash would take 10 MB of
 * memory per gigabyte of file.
 */
export class BlockHashes {
  #entries = NONE

  /** The block's hash, if known, as a view that is valid until that hash changes. */
  get(block: number): Uint8Array | undefined {
    const at = block * ENTRY_BYTES
    return this.#entries[at] === 1 ? this.#entries.subarray(at + 1, at + ENTRY_BYTES) : undefined
  }

  set(block: number, hash: Uint8Array | undefined): void {
    const at = block * ENTRY_BYTES
    if (hash === undefined) {
      if (at < this.#entries.length) this.#entries[at] = 0
      return
    }
    if (at >= this.#entries.length) this.#entries = grown(this.#entries, at + ENTRY_BYTES)
    this.#entries[at] = 1
    this.#entries.set(hash, at + 1)
  }

  copy(): BlockHashes {
    const copy = new BlockHashes()
    copy.#entries = this.#entries.slice()
    return copy
  }
}

export const BLOCK_PAGES = FILE_BLOCK_BYTES / SLOT_BYTES
export const PLACE_BYTES = 2 * 4 * BLOCK_PAGES + HASH_BYTES
/** The number of block records per chunk. They are grouped because each is small. */
export const PLACES_PART = 64

/** Encodes the slots, checksums and hash of each block of a file, in chunks. */
export function* placesOf(file: StoredSnapshot): Generator<Uint8Array> {
  const blocks = Math.ceil(file.size / FILE_BLOCK_BYTES)
  for (let from = 0; from < blocks; from += PLACES_PART) {
    yield partOf(file, from, Math.min(PLACES_PART, blocks - from))
  }
}

function partOf(file: StoredSnapshot, from: number, count: number): Uint8Array {
  const bytes = new Uint8Array(count * PLACE_BYTES)
  const view = new DataView(bytes.buffer)
  const pages = Math.ceil(file.size / SLOT_BYTES)
  for (let block = from, at = 0; at < bytes.length; block++, at += PLACE_BYTES) {
    for (let i = 0; i < BLOCK_PAGES && block * BLOCK_PAGES + i < pages; i++) {
      const slot = file.slotAt(block * BLOCK_PAGES + i)
      view.setInt32(at + 4 * i, slot)
      view.setUint32(at + 4 * (BLOCK_PAGES + i), file.sumOf(slot))
    }
    const hash = file.knownHash(block)
    if (hash !== undefined) bytes.set(hash, at + PLACE_BYTES - HASH_BYTES)
  }
  return bytes
}

/**
 * Decodes a chunk. For each block, reports its pages in order, then its hash if known. The hash is a view of `bytes`.
 */
export function readPlaces(
  bytes: Uint8Array,
  takePart: (slot: number, sum: number) => void,
  takeHash: (hash: Uint8Array | undefined) => void,
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let at = 0; at < bytes.length; at += PLACE_BYTES) {
    for (let i = 0; i < BLOCK_PAGES; i++) {
      takePart(view.getInt32(at + 4 * i), view.getUint32(at + 4 * (BLOCK_PAGES + i)))
    }
    const end = at + PLACE_BYTES
    let first = end - HASH_BYTES
    while (first < end && view.getUint32(first) === 0) first += 4
    takeHash(first < end ? bytes.subarray(end - HASH_BYTES, end) : undefined)
  }
}
