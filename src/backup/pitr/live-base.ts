/**
 * A base snapshot that is encoded from the node's state while it is uploaded. It has the format of a base file, but is
 * never on the node's disk, so neither the local archive's quota nor the free space limits its size.
 */
import { diskSpaceOf } from '../../base/system/index.ts'
import type { StreamedFile } from '../stores/object-store.ts'
import { archiveFileName, type BaseFile } from './archive-file.ts'
import { type ArchiveStoreInit, type FullState, framesOf } from './archive-store.ts'
import { encodeFrame } from './frames.ts'

/** If the disk is already within its reserve, the upload continues while this share of the free space remains. */
const FREE_SHARE_MIN = 7 / 8
/** The size is estimated from the disk's usage. Others may share the disk, so this keeps S3's parts within 32 MiB. */
const ESTIMATE_BYTES_MAX = 300 * 1024 ** 3

/** A base snapshot to upload. `base.bytes` is final once `chunks` has ended. Always call `close`. */
export interface OpenBase extends StreamedFile {
  readonly base: BaseFile
  readonly close: () => Promise<void>
}

export async function openLiveBase(
  take: () => Promise<FullState>,
  { directory, about }: ArchiveStoreInit,
  { now, signal }: { readonly now: () => number; readonly signal: AbortSignal },
): Promise<OpenBase> {
  const { totalBytes, availableBytes, reserveBytes } = await diskSpaceOf(directory)
  const freeBytesMin = Math.min(reserveBytes, availableBytes * FREE_SHARE_MIN)
  const state = await take()
  const { index } = state
  const base = { kind: 'base' as const, name: archiveFileName('base', index), index, timeMs: now(), bytes: 0 }
  const chunks = (async function* () {
    yield await encodeFrame(about, Buffer.alloc(0))
    for await (const { header, content } of framesOf(state, base.timeMs, signal)) {
      // The state is copy-on-write, so it keeps every page that is overwritten or deleted meanwhile on disk.
      if ((await diskSpaceOf(directory)).availableBytes < freeBytesMin)
        throw new Error('the disk filled up while a base snapshot was uploaded')
      const frame = await encodeFrame(header, content)
      base.bytes += frame.length
      yield frame
    }
  })()
  // A failed upload may still be reading ahead. `return` waits for that read, which needs the state.
  const close = async (): Promise<void> => void (await chunks.return().finally(() => state.release()))
  return { base, chunks, bytesMax: Math.min(totalBytes - availableBytes, ESTIMATE_BYTES_MAX), close }
}
