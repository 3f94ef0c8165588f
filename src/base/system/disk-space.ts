import { statfs } from 'node:fs/promises'

const MIB = 1024 * 1024
/**
 * Disk space to keep free: a fraction of the disk, within bounds. The minimum fits a few log segments, plus the pages
 * written when data is deleted.
 */
const RESERVE = { share: 1 / 10, bytesMin: 48 * MIB, bytesMax: 512 * MIB }

/** The space on a directory's file system. Data must not grow into the last `reserveBytes`. */
export async function diskSpaceOf(
  directory: string,
): Promise<Record<'totalBytes' | 'availableBytes' | 'reserveBytes', number>> {
  const { bsize, blocks, bavail } = await statfs(directory)
  const totalBytes = blocks * bsize
  const reserve = Math.min(
    Math.max(totalBytes * RESERVE.share, RESERVE.bytesMin),
    RESERVE.bytesMax,
    totalBytes / 2,
  )
  return { totalBytes, availableBytes: bavail * bsize, reserveBytes: Math.floor(reserve) }
}
