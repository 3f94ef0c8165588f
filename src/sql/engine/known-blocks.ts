/**
 * Looks up database blocks by SHA-256 in this node's last checkpoint. When another member sends a snapshot, blocks
 * found here need not be transferred.
 *
 * Every block is rehashed before it is returned, because a page may have been replaced or corrupted since the
 * checkpoint.
 */
import { sha256 } from '../pages/block-file.ts'
import { BLOCK_PAGES, PLACE_BYTES, readPlaces } from '../pages/block-places.ts'
import type { DurableDisk } from '../pages/page-disk.ts'
import { FILE_BLOCK_BYTES, NO_SLOT, SLOT_BYTES } from '../pages/pages.ts'
import { type StateFile, StateReader } from './state-reader.ts'

export interface WantedBlock {
  /** The block's length in bytes, at most {@link FILE_BLOCK_BYTES}. */
  readonly length: number
  /** The SHA-256 of the zero-padded block. */
  readonly digest: Uint8Array
}

export class CheckpointBlocks {
  readonly #disk: Pick<DurableDisk, 'read' | 'adopt'>
  readonly #reader: StateReader<StateFile>
  /** For each block, the page store slots that hold its pages. */
  #slots = new Int32Array(1024 * BLOCK_PAGES)
  /** The first four bytes of each block's digest, used as its hash table key. */
  #keys = new Uint32Array(1024)
  #count = 0
  /** Blocks whose digests the checkpoint does not have. */
  readonly #unhashed: number[] = []
  /** An open-addressing hash table. Each bucket holds a block number plus 1, or 0 if empty. */
  #index = new Int32Array(0)

  constructor(disk: Pick<DurableDisk, 'read' | 'adopt'>) {
    this.#disk = disk
    this.#reader = new StateReader({ newFile: () => this.#newFile(), adopt: (id) => disk.adopt(id) })
  }

  /**
   * Adds the next chunk of the checkpoint. Throws if it is invalid (`SQL_SNAPSHOT_INVALID`) or its page file is
   * missing.
   */
  push(chunk: Uint8Array): void {
    this.#reader.push(chunk)
  }

  /** Call this after the last chunk. Reads blocks whose digests are not known yet. */
  finish(): void {
    this.#reader.finish()
    for (const block of this.#unhashed.splice(0)) this.#keys[block] = keyOf(sha256(this.#read(block)))
    this.#index = new Int32Array(2 ** Math.ceil(Math.log2(2 * this.#count + 1)))
    for (let block = 0; block < this.#count; block++) {
      const place = this.#placeOf(this.#keys[block] as number)
      if (this.#index[place] === 0) this.#index[place] = block + 1
    }
  }

  find({ length, digest }: WantedBlock): Uint8Array<ArrayBuffer> | undefined {
    const found = this.#index[this.#placeOf(keyOf(digest))] ?? 0
    if (found === 0 || length > FILE_BLOCK_BYTES) return undefined
    const bytes = this.#read(found - 1)
    return Buffer.compare(sha256(bytes), digest) === 0 ? bytes.subarray(0, length) : undefined
  }

  /** The hash table bucket that holds this key, or the empty bucket where it would go. */
  #placeOf(key: number): number {
    const last = this.#index.length - 1
    let place = key & last
    for (let found = this.#index[place] ?? 0; found !== 0; found = this.#index[place] as number) {
      if (this.#keys[found - 1] === key) break
      place = (place + 1) & last
    }
    return place
  }

  #read(block: number): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(FILE_BLOCK_BYTES)
    const slots = this.#slots.subarray(block * BLOCK_PAGES, (block + 1) * BLOCK_PAGES)
    for (let first = 0; first < BLOCK_PAGES; ) {
      const slot = slots[first] as number
      let end = first + 1
      if (slot !== NO_SLOT) {
        while (end < BLOCK_PAGES && slots[end] === slot + end - first) end++
        this.#disk.read(bytes.subarray(first * SLOT_BYTES, end * SLOT_BYTES), slot * SLOT_BYTES)
      }
      first = end
    }
    return bytes
  }

  #newFile(): StateFile {
    let size = 0
    const refuse = (): never => {
      throw new Error('a checkpoint only says where its pages are')
    }
    return {
      get size() {
        return size
      },
      read: refuse,
      write: refuse,
      adopt: (places, to) => {
        this.#add(places, Math.ceil((to - size) / SLOT_BYTES))
        size = to
      },
    }
  }

  /** Adds blocks from their checkpoint records. `pages` is the total page count, because the last block may be partial. */
  #add(places: Uint8Array, pages: number): void {
    this.#reserve(this.#count + places.length / PLACE_BYTES)
    let at = this.#count * BLOCK_PAGES
    const end = at + pages
    readPlaces(
      places,
      (slot) => {
        this.#slots[at] = at < end ? slot : NO_SLOT
        at++
      },
      (hash) => {
        if (hash === undefined) this.#unhashed.push(this.#count)
        else this.#keys[this.#count] = keyOf(hash)
        this.#count++
      },
    )
  }

  #reserve(blocks: number): void {
    if (blocks <= this.#keys.length) return
    const length = Math.max(blocks, 2 * this.#keys.length)
    const [slots, keys] = [new Int32Array(length * BLOCK_PAGES), new Uint32Array(length)]
    slots.set(this.#slots)
    keys.set(this.#keys)
    this.#slots = slots
    this.#keys = keys
  }
}

function keyOf(digest: Uint8Array): number {
  return new DataView(digest.buffer, digest.byteOffset).getUint32(0)
}
