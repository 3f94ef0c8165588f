/** A copy-on-write overlay on an immutable file. Written pages go to a temporary file, in order of first write. */
import { BlockFile } from '../pages/block-file.ts'
import { SLOT_BYTES } from '../pages/pages.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'

export type OverlayBase = Pick<DatabaseFile, 'size' | 'read' | 'newTemporary'>

export class OverlayFile implements DatabaseFile {
  size: number
  /** Set for a connection that may outlive its draft. It then drops its page cache when this changes. */
  changeCounter?: number
  #base: OverlayBase
  #written: BlockFile
  #onGrowth: (writtenBytes: number) => void
  /** The offset in `#written` of each written page. */
  readonly #offsets = new Map<number, number>()

  /** `onGrowth` is called before another page is added, and may throw. */
  constructor(base: OverlayBase, onGrowth: (writtenBytes: number) => void) {
    this.size = base.size
    this.#base = base
    this.#written = this.newTemporary()
    this.#onGrowth = onGrowth
  }

  /** Becomes an unwritten overlay on another base. No transaction may be open. */
  restart(base: OverlayBase, onGrowth: (writtenBytes: number) => void): void {
    this.size = base.size
    this.#base = base
    this.#written = this.newTemporary()
    this.#onGrowth = onGrowth
    this.#offsets.clear()
    // By two, because SQLite has added one at its commit.
    this.changeCounter = ((this.changeCounter ?? 0) + 2) >>> 0
  }

  get writtenBytes(): number {
    return this.#written.size
  }

  newTemporary(): BlockFile {
    return this.#base.newTemporary?.() ?? new BlockFile()
  }

  read(target: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(target.length, this.size - offset))
    byPage(target.subarray(0, count), offset, (part, page, within) => {
      const at = this.#offsets.get(page)
      if (at === undefined) part.fill(0, this.#base.read(part, page * SLOT_BYTES + within))
      else this.#written.read(part, at + within)
    })
    return count
  }

  write(source: Uint8Array, offset: number): void {
    byPage(source, offset, (part, page, within) => {
      const at = this.#offsets.get(page) ?? this.#add(page, part.length === SLOT_BYTES)
      this.#written.write(part, at + within)
    })
    this.size = Math.max(this.size, offset + source.length)
  }

  /**
   * Truncates by lowering `size`, without erasing any bytes. That is safe because SQLite truncates only when a
   * transaction ends, so the file never grows back over the stale bytes.
   */
  truncate(size: number): void {
    this.size = Math.min(this.size, size)
  }

  /** Frees the written pages. Do not use the file afterwards. */
  discard(): void {
    this.#written.truncate(0)
  }

  /** Detaches the overlay from its base file. From now on, pages that were not written read as zeros. */
  detach(): void {
    this.#base = new BlockFile()
  }

  #add(page: number, isOverwritten: boolean): number {
    const at = this.#written.size
    this.#onGrowth(at + SLOT_BYTES)
    if (!isOverwritten) {
      const bytes = new Uint8Array(SLOT_BYTES)
      this.read(bytes, page * SLOT_BYTES)
      this.#written.write(bytes, at)
    }
    this.#offsets.set(page, at)
    return at
  }
}

/** Splits `bytes`, which belong at `offset` of the file, at the page boundaries. */
function byPage(
  bytes: Uint8Array,
  offset: number,
  visit: (part: Uint8Array, page: number, within: number) => void,
): void {
  for (let done = 0; done < bytes.length; ) {
    const within = (offset + done) % SLOT_BYTES
    const part = bytes.subarray(done, done + SLOT_BYTES - within)
    visit(part, Math.floor((offset + done) / SLOT_BYTES), within)
    done += part.length
  }
}
