/**
 * Delta transfer of snapshots: a member with an earlier state needs only the blocks that differ. The sender cuts the
 * snapshot into blocks whose boundaries do not depend on what precedes them, and lists their digests before it sends
 * any. The receiver responds with the blocks that it lacks. The assembled snapshot has the same bytes as one that was
 * sent whole, and is verified in the same way.
 *
 * A list has for each block:
 *    4  its length
 *   32  SHA-256 of the block, filled up with zeros to 32 KiB; not for short blocks, which are always sent
 */
import { createHash } from 'node:crypto'
import { ChunkReader } from '../../base/index.ts'
import type { KnownBlocks, ListedBlock } from '../../raft/index.ts'
import { malformed } from '../../wire/index.ts'

const SNAPSHOT_BLOCK_BYTES = 32 * 1024
const DIGEST_BYTES = 32
/** Blocks shorter than this are always sent, because listing their digest would cost as much. */
const DIGESTED_BYTES_MIN = 256
/**
 * The maximum bytes and blocks that one block list covers. The sender holds these blocks in memory until the receiver
 * says which ones it needs.
 */
const LISTED_BYTES = 4 * 1024 * 1024
const LISTED_MAX = 2048

interface BlockList {
  readonly list: Uint8Array
  readonly blocks: readonly Uint8Array[]
}

/**
 * Groups blocks into batches, each with its encoded list of lengths and digests. No block may be longer than {@link
 * SNAPSHOT_BLOCK_BYTES}.
 */
export async function* listBlocks(blocks: AsyncIterable<Uint8Array>): AsyncGenerator<BlockList, void> {
  let listed: Uint8Array[] = []
  let entries: Uint8Array[] = []
  let bytes = 0
  for await (const block of blocks) {
    listed.push(block)
    entries.push(entryOf(block)) // hash incrementally, to avoid blocking the event loop
    bytes += block.length
    if (bytes < LISTED_BYTES && listed.length < LISTED_MAX) continue
    yield { list: Buffer.concat(entries), blocks: listed }
    listed = []
    entries = []
    bytes = 0
  }
  if (listed.length > 0) yield { list: Buffer.concat(entries), blocks: listed }
}

function entryOf(block: Uint8Array): Uint8Array {
  const length = Buffer.alloc(4)
  length.writeUInt32BE(block.length)
  return block.length < DIGESTED_BYTES_MIN ? length : Buffer.concat([length, digestOf(block)])
}

const ZEROS = new Uint8Array(SNAPSHOT_BLOCK_BYTES)

function digestOf(block: Uint8Array): Uint8Array {
  return createHash('sha256').update(block).update(ZEROS.subarray(block.length)).digest()
}

/** Decodes a list of block lengths and digests. Throws `WIRE_MALFORMED`. */
function decodeList(bytes: Uint8Array): readonly ListedBlock[] {
  const list = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const blocks: ListedBlock[] = []
  for (let at = 0; at < list.length; ) {
    const length = at + 4 <= list.length ? list.readUInt32BE(at) : 0
    at += 4
    if (length === 0 || length > SNAPSHOT_BLOCK_BYTES) throw malformed(`a snapshot block of ${length} bytes`)
    const digest = length < DIGESTED_BYTES_MIN ? undefined : list.subarray(at, at + DIGEST_BYTES)
    if (digest !== undefined) at += DIGEST_BYTES
    if (at > list.length) throw malformed('an incomplete list of snapshot blocks')
    blocks.push({ length, digest })
  }
  if (blocks.length > LISTED_MAX) throw malformed(`a list of ${blocks.length} snapshot blocks`)
  return blocks
}

/** Encodes the bitmap of missing blocks: a set bit means that the block must be sent. */
function encodeLacking(isLacking: readonly boolean[]): Uint8Array {
  const bits = new Uint8Array(Math.ceil(isLacking.length / 8))
  for (const [i, lacks] of isLacking.entries())
    if (lacks) bits[i >> 3] = (bits[i >> 3] as number) | (1 << (i & 7))
  return bits
}

export function isLacking(bits: Uint8Array, i: number): boolean {
  return (((bits[i >> 3] ?? 0) >> (i & 7)) & 1) === 1
}

interface AssemblyComponents {
  /** The incoming block lists. The sender sends the next list only after the missing blocks of the previous list. */
  readonly lists: AsyncIterable<Uint8Array>
  /** The data of the missing blocks, in chunks of any size. */
  readonly arriving: AsyncIterable<Uint8Array>
  readonly known: KnownBlocks
  /** Replies to a block list with the bitmap of missing blocks. `bytes` is their total size. */
  readonly ask: (lacking: Uint8Array, bytes: number) => void
}

/**
 * Assembles the next `bytes` bytes of the snapshot from local and received blocks. Throws `WIRE_MALFORMED` if the
 * listed blocks add up to more than `bytes`.
 */
export async function* assemble(
  bytes: number,
  { lists, arriving, known, ask }: AssemblyComponents,
): AsyncGenerator<Uint8Array, void> {
  const rest = new ChunkReader(arriving, () => malformed('less snapshot data than listed'))
  let left = bytes
  for await (const list of lists) {
    const blocks = decodeList(list)
    left -= sizeOf(blocks)
    if (left < 0) throw malformed('more snapshot data than announced')
    const found = await known.find(blocks)
    ask(
      encodeLacking(blocks.map((_, i) => found[i] === undefined)),
      sizeOf(blocks.filter((_, i) => found[i] === undefined)),
    )
    for (const [i, { length }] of blocks.entries()) {
      const block = found[i]
      if (block === undefined) yield* rest.parts(length)
      else yield block
    }
    if (left === 0) return
  }
}

function sizeOf(blocks: readonly ListedBlock[]): number {
  return blocks.reduce((sum, { length }) => sum + length, 0)
}
