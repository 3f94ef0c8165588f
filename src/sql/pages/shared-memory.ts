/**
 * Manages the memory of slabs, which threads share, and forces a garbage collection once enough memory is unused.
 *
 * Shared memory is freed only when every thread has collected its references, but it does not count towards V8's GC
 * pressure. A thread that allocates little else would thus retain replaced databases forever. The slot tables of large
 * files do count, but V8 lets a thread's memory triple before it collects them.
 */
import { noteGarbage } from '../../base/garbage/index.ts'
import type { Versions } from './versions.ts'

export type Slab = Uint8Array<ArrayBuffer> | Uint8Array<SharedArrayBuffer>

const TABLE_BYTES_MIN = 1024 * 1024

/** Call this for memory that the thread no longer uses. */
export function noteUnused(slabs: readonly (Slab | undefined)[]): void {
  for (const slab of slabs) if (slab?.buffer instanceof SharedArrayBuffer) noteGarbage(slab.byteLength)
}

/**
 * Call this for an array, such as a slot table, that the thread no longer uses. Small arrays are ignored, because V8
 * collects them soon anyway.
 */
export function noteUnusedTable({ byteLength }: ArrayBufferView): void {
  if (byteLength >= TABLE_BYTES_MIN) noteGarbage(byteLength)
}

/** The number of evicted slabs whose memory is kept for reuse. */
const SPARE_MAX = 16

/** The memory of an evicted slab. Readers of versions in `[born, died)` may still use it. */
interface Spare {
  readonly memory: Slab
  readonly born: number
  readonly died: number
}

/** Allocates slabs. The memory of an evicted slab is reused once no thread reads it. */
export class SlabMemory {
  readonly #versions: Versions
  readonly #isShared: boolean
  readonly #spare: Spare[] = []

  /** With `isShared`, slabs are allocated in memory that other threads can read. */
  constructor(versions: Versions, isShared: boolean) {
    this.#versions = versions
    this.#isShared = isShared
  }

  take(bytes: number): Slab {
    const versions = this.#versions
    const unused = this.#spare.findIndex(
      ({ memory, born, died }) => memory.length === bytes && !versions.isRead(born, died),
    )
    const [spare] = unused < 0 ? [] : this.#spare.splice(unused, 1)
    if (spare !== undefined) return spare.memory
    return this.#isShared ? new Uint8Array(new SharedArrayBuffer(bytes)) : new Uint8Array(bytes)
  }

  giveBack(spare: Spare): void {
    this.#spare.push(spare)
    if (this.#spare.length > SPARE_MAX) noteUnused([this.#spare.shift()?.memory])
  }
}

/** A copy of the table with room for `length` entries. It at least doubles, so that growing takes amortized constant time. */
export function grown<Table extends Uint8Array | Uint16Array | Int32Array | Float64Array>(
  table: Table,
  length: number,
): Table {
  const larger = new (table.constructor as new (length: number) => Table)(Math.max(length, 2 * table.length))
  larger.set(table)
  return larger
}
