/**
 * Transfers snapshots block by block. Each database file starts a new frame (snapshot-sections.ts), so its block
 * boundaries do not depend on its offset in the snapshot. The receiver can therefore reuse blocks that it already has.
 */

import { errorMessage, type Logger } from '../../base/index.ts'
import type { KnownBlocks, ListedBlock, SnapshotMeta, SnapshotReader, Snapshots } from '../../raft/index.ts'
import { findKnownBlocks, type SqlKnownBlocks, type WantedBlock } from '../../sql/index.ts'
import { frameLength, HEADER_BYTES, SectionReader } from './snapshot-sections.ts'

/** Matches the block size used to hash databases. */
const BLOCK_BYTES = 32 * 1024

interface BlocksInit {
  /** How many leading bytes to skip. */
  readonly offset: number
  /** How many bytes precede the first frame. @default 0 */
  readonly before?: number
}

/** Splits `chunks`, the whole snapshot, into blocks. No byte is dropped, even if the content is malformed. */
export async function* blocksOf(
  chunks: AsyncIterable<Uint8Array>,
  { offset, before = 0 }: BlocksInit,
): AsyncGenerator<Uint8Array, void> {
  let isHeader = before === 0
  let block = Buffer.allocUnsafe(isHeader ? HEADER_BYTES : before)
  let filled = 0
  /** Bytes of the current frame after this block. */
  let frameLeft = 0
  let skipped = 0
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; ) {
      const part = chunk.subarray(at, at + block.length - filled)
      block.set(part, filled)
      filled += part.length
      at += part.length
      if (filled < block.length) break
      if (isHeader) frameLeft = frameLength(block)
      const wanted = block.subarray(offset - skipped)
      skipped += block.length - wanted.length
      if (wanted.length > 0) yield wanted
      isHeader = frameLeft === 0
      block = Buffer.allocUnsafe(isHeader ? HEADER_BYTES : Math.min(frameLeft, BLOCK_BYTES))
      if (!isHeader) frameLeft -= block.length
      filled = 0
    }
  }
  const last = block.subarray(offset - skipped, filled)
  if (last.length > 0) yield last
}

/**
 * Opens a lookup that finds blocks of an incoming snapshot among the local database pages in `directory`, so that they
 * need not be transferred. Returns undefined if `snapshot`, this node's latest, has no page checkpoint. If the lookup
 * fails, every block is simply transferred.
 */
export async function openKnownBlocks(
  { snapshots, logger }: { readonly snapshots: Pick<Snapshots, 'open'>; readonly logger: Logger },
  snapshot: SnapshotMeta,
  directory: string,
): Promise<KnownBlocks | undefined> {
  let blocks: SqlKnownBlocks
  try {
    const checkpoint = await checkpointIn(await snapshots.open(snapshot))
    if (checkpoint === undefined) return undefined
    blocks = findKnownBlocks(checkpoint, directory)
  } catch (error) {
    logger.warn(
      { error: errorMessage(error) },
      'could not read the local snapshot for an incremental transfer; fetching the full snapshot',
    )
    return undefined
  }
  let isUsable = true
  return {
    find: async (listed) => {
      const wanted = listed.filter(isWanted)
      if (!isUsable || wanted.length === 0) return []
      try {
        const found = (await blocks.find(wanted)).values()
        return listed.map((block) => (isWanted(block) ? found.next().value : undefined))
      } catch (error) {
        isUsable = false
        logger.warn(
          { error: errorMessage(error) },
          'could not compare local databases with the incoming snapshot; fetching all remaining blocks',
        )
        return []
      }
    },
    end: () => {
      blocks.end().catch(() => {}) // fails only if the lookup has already ended
    },
  }
}

/** The page checkpoint in a local-only snapshot. Undefined if the snapshot contains the databases themselves. */
async function checkpointIn(stored: SnapshotReader): Promise<AsyncIterable<Uint8Array> | undefined> {
  const reader = new SectionReader(stored.chunks())
  let isOwn = false
  try {
    isOwn = (await reader.about()).isOwn === true
  } finally {
    if (!isOwn) await reader.close()
  }
  return isOwn ? closing(reader) : undefined
}

async function* closing(reader: SectionReader): AsyncGenerator<Uint8Array> {
  try {
    yield* reader.section('sql')
  } finally {
    await reader.close()
  }
}

function isWanted(block: ListedBlock): block is WantedBlock {
  return block.digest !== undefined
}
